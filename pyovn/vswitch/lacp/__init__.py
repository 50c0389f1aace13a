"""The Link Aggregation Control Protocol (IEEE 802.1AX-2014, 6.4), without I/O and without knowledge of bridges.

Each end of a link tells the other who it is (the *actor*: system, key, port) and what it has heard (the *partner*). A link carries traffic
once both ends have heard each other rightly, and have chosen it for their aggregator. So a cable to the wrong switch, or one that works in
one direction only, carries none.

    port.py         one link: the Receive, Periodic Transmission, Mux and Transmit machines, and the Marker Responder
    aggregator.py   the links of one row of `Port`: the Selection Logic, and the fallback for partners without LACP

A row of `Port` has one aggregator. If its links lead to several partners, those of the best priority are used and the others stay detached.
With one aggregator there is nothing to wait for, so the Mux machine has no state WAITING; its control of collecting and distributing
is coupled. Timers are deadlines.

`config/aggregators.py` connects this to the database and the ports. It tells `model/bonds.py` which members may be enabled, and
`xlate/output.py` divides connections among those.
"""
