"""`ovn-ic`: joins availability zones, each an OVN of its own, through two shared databases.

Every zone advertises its gateways, ports and routes, and creates local rows for those of the other zones: gateways become remote chassis
(`gateways.py`), ports of transit switches become remote ports (`switch_ports.py`), and routes become static routes (`advertised.py`,
`learned.py`). Tunnel keys must be the same everywhere (`keys.py`). Each of these is a query that yields edits (`pyovn.query.edits`). Begin
with their list, `contents.py`.

Edits are written only while all four databases are connected and the southbound lock is held. A refused edit is logged and retried,
and delays no other.
"""
