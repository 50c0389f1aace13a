"""Checks a network, or a change of it, against `must` and `never` lines.

Begin with `expectations.py`. For `never` lines it calls `exposure.py`, in which senders can spoof. `watched.py`
explains why no packet is missed there, and `witness.py` picks an example packet.

`preview.py` commits a change to copies of the databases, and `consequences.py` collects its effects. `difference.py`
and `unusual.py` compare the networks before and after, `dependencies.py` lists the effects that flows do not show, and
`gate.py` checks the change against expectations. It refuses a change that alters the facts of a `must` line
(`new_facts.py`).

`ovn-nbctl --check` commits with `wait` operations on all rows that it has examined, so a concurrent change makes it
start again. A running `ovn-northd` computes the preview in a forked process, which it first updates to the rows that
the command has read.
"""
