"""Who reaches whom, and why: from the names that people use to the sets of `pyovn.reach`, and back to rows and commands.

Begin with `answer.py`, which answers for one packet: `endpoints.py` finds the two ends, `packet_trace.py` sends the packet and its reply,
and `causes/` goes from the table where it ended to the northbound row and a remedy.

For groups (`groups.py`), `survey.py` follows all traffic of well-behaved machines and `listing.py` makes lines of it. `expectations.py`
judges `must` by that. For `never` it also asks `exposure.py`, where senders forge; `watched.py` has the argument that nothing is missed
there, and `witness.py` picks a packet to show.

`preview.py` commits a change to copies of the databases, and `consequences.py` gathers what follows: `difference.py` and `unusual.py`
compare the networks before and after, and `dependencies.py` names what no flow tells. `gate.py` holds the change to expectations.
"""
