"""`pyovn metrics`: the Prometheus metrics of one host or central node, which runs pyovn's daemons or upstream's.

`collectors.py` reads the daemons through the interfaces of `pyovn doctor`, `traffic.py` names the counters of
`--traffic`, `exporter.py` serves the result, and `alerts.yml` has Prometheus alerting rules for these metrics.
"""
