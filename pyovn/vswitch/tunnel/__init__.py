"""Tunnels: their options (`options.py`), their headers (`encap.py`, `gre.py`), and the port that receives a packet (`arrivals.py`).

No two ports may describe the same tunnel, so a packet belongs to at most one. A packet with a malformed header, or without a matching port,
is dropped.
"""
