"""`ovn-ic`: connects availability zones, each a separate OVN deployment, through two shared interconnection (IC)
databases.

Every zone advertises its gateways, ports and routes, and creates local rows for those of the other zones: gateways
become remote chassis (`gateways.py`), ports of transit switches become remote ports (`switch_ports.py`), and routes
become static routes (`advertised.py`, `learned.py`). Tunnel keys must be the same in all zones (`keys.py`). Each of
these steps is a query that yields database edits (`pyovn.query.edits`). Begin with `contents.py`, which lists the
queries.

Edits are written only while all four databases are connected and the southbound lock is held. An edit that the server
refuses is logged and retried, and does not delay other edits.
"""
