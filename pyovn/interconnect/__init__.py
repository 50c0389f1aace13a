"""Interconnection (ovn-ic): joins availability zones, each an OVN of its own, by two databases that all share.

Every zone advertises what it has, and makes local rows of what the others advertise: gateways become remote chassis (`gateways.py`), ports
of transit switches remote ports (`switch_ports.py`), and routes static routes (`advertised.py`, `learned.py`). Tunnel keys must be the same
everywhere (`keys.py`). Each of these is a query that yields edits (`pyovn.edits`). Begin with their list, `contents.py`.
"""
