"""The Link Aggregation Control Protocol (IEEE 802.1AX-2014, 6.4), without I/O and without knowledge of bridges.

Each end of a link sends its own identity (the *actor*: system, key, port) and the identity that it has received (the
*partner*). A link carries traffic once both ends know each other's identity, and have selected it for their aggregator.
So a cable to the wrong switch, or one that works in only one direction, carries none.

- `port.py` is one link: the Receive, Periodic Transmission, Mux and Transmit machines, and the Marker Responder.
- `aggregator.py` has the links of one `Port` row: the Selection Logic, and the fallback for partners without LACP.

A `Port` row has one aggregator. If its links lead to several partners, those with the best priority are used, and the
others stay detached. With one aggregator there is nothing to wait for, so the Mux machine has no WAITING state, and its
control of collecting and distributing is coupled. Timers are deadlines.

`model/link_sessions.py` runs the aggregators, and `config/aggregators.py` connects them to the database and the ports.
It tells `model/bonds.py` which members may be enabled, and `xlate/output.py` distributes connections among the enabled
members.
"""
