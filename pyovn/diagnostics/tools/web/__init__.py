"""The parts that `pyovn map` and `pyovn metrics` share.

`server.py` is a read-only HTTP server, and `http.py` one of its connections. `prometheus.py` writes metrics in
Prometheus's text format, and defines those that both commands serve.
"""
