"""The uses of `model/` and `engine/`.

- `policy/` checks a network or a change against `must` and `never` lines (`pyovn check` and `--preview`).
- `repair/` tests the fix of an answer on a copy, and `across_zones/` asks a question in several availability zones.
- `problems/` lists the faults that need no packet (`pyovn problems`).
- `history/` finds the transaction that broke a connection.
- `probe/` sends real packets from a VM's port, and finds where they are lost.
- `picture/` draws a network, and `map/` serves it to a browser.
- `observe/` reports ovs-vswitchd's drops and new connections in terms of the logical network.
- `traffic/` counts the packets of a host's ports, floating IPs, load balancers and ACLs.
- `doctor/` checks a host or central node, and `monitoring/` exports its metrics.
- `web/` has the HTTP server and the format of metrics, which `map/` and `monitoring/` share.
"""
