"""Lets a gateway *yield* its ports to a standby, because an uplink has failed or because the gateway is drained.

For example, gw1 and gw2 serve a router on the physical network `outside`, and gw1's cable is pulled:

1. `uplinks.py` finds that `outside` has had no carrier for half a second.
2. gw1 asks gw2 for its status, through their tunnel (`exchange.py`). gw2 answers that its uplinks are up.
3. `succession.py` finds that gw2 would serve the router better, and no router worse.
4. `yielding.py` sets the fact `Yielding`. gw1's BFD sessions stay up, but now carry the diagnostic "concatenated path
   down". So every host's switch sends to gw2, and gw2's ovn-controller claims the port (`binding/ha.py`).

No step needs the southbound database. The sessions stay up because a host without them looks dead: the standby would
consider itself isolated, and the gateway's own VMs would lose their routers.

The signal covers all ports of the host, and upstream's ovn-controller ignores it. Hence the invariant: a gateway yields
only while each of its ports has a *successor* that is alive, is no worse off, and has itself said that it obeys the
signal. Begin with `stages.py`.
"""
