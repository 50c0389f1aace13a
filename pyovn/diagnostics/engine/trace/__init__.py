"""Traces one packet through the logical pipelines, for `ovn-trace`.

`engine.py` takes the first flow of each table that the packet matches, and runs its actions on a list of fields. Each
kind of action is a function in `fields.py`, `lookups.py`, `output.py`, `packets.py` or `tracking.py`. No host is
queried, so conntrack states and ovn-controller's replies are assumed. Floods and clones branch, and the result is a
tree (`tree.py`).

`pyovn.diagnostics.engine.reach` is a separate implementation, which follows sets of packets through the same flows.
"""
