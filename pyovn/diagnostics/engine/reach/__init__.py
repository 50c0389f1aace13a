"""Follows sets of packets through the logical flows of a southbound database (header space analysis).

A set of packets (`packets.py`) has one value for each field, and a list of boxes (`space.py`) that says which of the
original packets it contains. A box is a Cartesian product, with one set of values for each dimension, such as sender,
receiver and protocol. A field holds a number, or refers to bits of the original packet (`values.py`). A match therefore
splits the boxes (`condition.py`), and an action changes only the fields. A field's index in the list of fields is
called its slot. Nothing is sampled, so results are exact for the model.

Begin with `walk.py`. It splits a set among the flows of a table, runs their actions, and merges parts whose fields have
become equal. `assignments`, `lookups`, `neighbors`, `output` and `tracking` implement the actions. `registers` is a
fast path for the many tables that only test and set registers. `physical.py` models tunnels and physical networks, with
`segments.py`, `mac_hosts.py` and `physical_router.py`. There are two kinds of senders:

- Ordinary VMs (`exchange.py`) choose a route (`routing.py`), resolve their next hop, send, and reply. `passage.py`
  collects the result.
- Spoofing VMs (`forging.py`) choose every header field (`headers.py`), and replies are not followed.

`used_facts.py` lists the facts about the outside on which a result rests. A flow that does not parse matches nothing,
and is recorded in `WalkContext.unparsed`. An analysis that would be too large raises `Undecidable`.
"""
