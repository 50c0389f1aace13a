"""Runs one connection through the real `ovn-controller` and `ovs-vswitchd`, on a copy of the hosts that it involves (a
*twin*).

The copy is in this process and in simulated time, and no packet leaves it. It has no model of OVN: the hosts get their
settings from their `Chassis` rows, and compute their flows from the southbound rows.

`features.py` lists the paths that need a twin.
`connection.py` is the entry point. `rows.py` copies the part of the database that the connection needs, `host.py` runs
the two daemons, and `site.py` connects the hosts. `machine.py` stands for a VM or a machine outside, and `packets.py`
has the packets that they exchange.

The twin shows the outcomes of a few connections. It proves nothing about all packets.
"""
