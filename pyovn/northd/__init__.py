"""`ovn-northd`: compiles northbound rows into southbound rows.

The desired contents of the southbound database are the results of queries (`pyovn.query`) on the rows of both
databases:

- `topology.py` parses the northbound rows once: the ports of each switch, their addresses and their peers.
- `switch/` and `router/` generate logical flows, one feature in each file. `pipeline.py` names the stages, and
  `contents.py` lists the generators.
- `southbound/` generates the other rows, which `southbound/rows.py` lists.
- `problems/` reports mistakes in northbound rows.

Only `southbound/reconcile.py` and `southbound/flow_table.py` track changes. They hold the desired and the existing
rows, and send the difference until the database matches. Tunnel keys and dynamic addresses must keep their values once
assigned, so they cannot be computed from the rows alone: `allotments.py` assigns them, and feeds them to the queries as
further rows.

All this state is one `Compilation`, which is built from the databases. A standby keeps one too (`northd.py`).

Four invariants hold across restarts, takeovers and restores. `tests/histories/compiler.py` checks them.

- `ovn-northd` writes only while it holds the lock, both databases are connected, and each has answered a request since
  then (`Term` in `northd.py`).
- Keys, tags and addresses keep their values in the databases while they are valid, and none is assigned twice. So after
  a takeover, even from upstream's `ovn-northd`, the desired rows already exist and nothing is written
  (`compilation.py`, `allotments.py`).
- The order of rows in an update has no meaning. Columns that other clients write too are changed by key or under a
  condition (`corrections.py`).
- A refused transaction is never repeated unchanged. The rows at fault are skipped, and the rest is written
  (`writer.py`, `faults.py`).

Begin with `pipeline.py` and a small feature such as `switch/dns.py`.
"""
