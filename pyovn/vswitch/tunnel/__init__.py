"""Tunnels: their options (`options.py`), their headers (`encap.py`, `gre.py`), and the port that receives a packet
(`arrivals.py`).

No two ports may describe the same tunnel, so a packet belongs to at most one port. A packet with a malformed header, or
with no such port, is dropped.
"""
