"""Answers reachability questions. It translates users' names into the packet sets of `pyovn.diagnostics.reach`, and the results back
into northbound rows and commands. It only reads the databases, and sends no packets.

Begin with `answer.py`, which handles one packet. `endpoints.py` resolves the two endpoints, `packet_trace.py` traces the packet and
its reply, and `causes/` maps the table where a packet ended to the responsible row and a fix.

For groups of endpoints (`groups.py`), `survey.py` follows all ordinary traffic, and `listing.py` formats the result.
`expectations.py` uses that to check the `must` lines of a check file. For `never` lines it also calls `exposure.py`, in which
senders can spoof. `watched.py` explains why no packet is missed there, and `witness.py` picks an example packet.

`preview.py` commits a change to copies of the databases, and `consequences.py` collects its effects. `difference.py` and
`unusual.py` compare the networks before and after, `dependencies.py` lists the effects that flows do not show, and `gate.py` checks
the change against expectations. `assumptions.py` finds what a `must` line would newly need outside the databases, and
`gateways.py` decides whether a change moves a gateway to another host.

`ovn-nbctl --check` commits with `wait` operations on all rows that it has examined, so a concurrent change makes it start again. A
running `ovn-northd` computes the preview in a forked process, which it first updates to the rows that the command has read.

An answer that depends on anything outside the databases, on a feature in `unverified.py`, or on an address in `duplicates.py`, is
*unknown*. A question that cannot be understood raises `Unclear`.
"""
