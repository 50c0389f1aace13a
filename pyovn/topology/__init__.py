"""Topology files: one description of a network, for the lab and for real hosts.

A file stands for a script of `ovn-nbctl` commands. The lab runs that script on its central node. `pyovn apply` runs it
on an empty database in memory, and commits the difference between that database and the real one.

| Step | Code |
| --- | --- |
| Text becomes typed parts | `formats.py`, `file.py` |
| Ports get their addresses | `layout.py`, which keeps those that `in_use.py` finds, and avoids those of `reserved.py` |
| Keys become commands | `script.py`, `groups.py`, `spoofing.py`, `balancers.py` |
| Commands become rows | `wanted.py`, `rows.py` |
| Rows are paired with those of the database | `matching.py`, `owners.py`, `mentions.py` |
| The differences become one transaction, and lines for people | `plan.py`, `transaction.py`, `report.py` |
| Rows become a file again | `export/` |

Nothing here does I/O. Read `script.py`, then `plan.py`.
"""
