"""Follows sets of packets through the logical flows of a southbound database.

A set of packets (`packets.py`) has fields, as one packet has, and a list of boxes (`space.py`) that says which of the packets that were
sent it contains. A field is a number, or bits of what was sent (`values.py`), so any match on it divides the boxes (`condition.py`).

Begin with `walk.py`: it takes a set through the tables, divides it among the flows, runs their actions, and joins the parts that have
become alike. `assignments`, `lookups`, `neighbors`, `output` and `tracking` say what each action does; `registers` is a short
way through the many tables that divide nothing. Two kinds of senders start walks:

- Well-behaved machines (`exchange.py`) ask for their next hop, send, and reply. `passage.py` has the outcome.
- Forgers (`forging.py`) choose every field (`headers.py`), and only arrival counts.

`network.py` fetches rows when a packet needs them, and `memory.py` knows which results to compute again when they change.
"""
