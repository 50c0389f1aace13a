"""Lets a gateway *yield* ports to a standby, because an uplink has failed or because the gateway is drained.

For example, gw1 and gw2 serve a router on the physical network `outside`, and gw1's cable is pulled:

1. `uplinks.py` finds that `outside` has no carrier.
2. gw1 asks gw2 for its status, through their tunnel (`exchange.py`). gw2 answers that its uplinks are up.
3. `handovers.py` finds that gw2 would serve the ports on `outside` better, and tells it so in gw1's status.
4. Both now agree that gw2 serves the router (`binding/leader.py`). The other hosts still send to gw1, which relays
   their packets (`physical/redirect.py`). The routers of other networks stay where they are.

A drained gateway is about to be switched off, so the other hosts must stop sending to it. Its BFD sessions stay up, but
carry the diagnostic "concatenated path down" (`stages.py`). Every host's switch then skips it. Without the sessions,
the standby would consider itself isolated, and the gateway's own VMs would lose their routers.

That signal covers all ports of the host, and upstream's ovn-controller ignores it. Hence the invariant: a gateway
signals only while each of its ports has a *successor* that is alive, is no worse off, and has itself said that it obeys
the signal (`succession.py`).

No step needs the southbound database.
"""
