"""Connection tracking and NAT for the Python datapath, and the connection records that all datapaths share. Begin with
`table.py`.

The tracker behaves like Linux's nf_conntrack; tests/conntrack_oracle/ compares the two packet by packet. The code for
TCP states, windows and timeouts is shared with the eBPF datapath, so the Python and eBPF trackers cannot differ. No two
connections of a zone share a tuple in either direction.

A packet that fails validation is marked invalid and changes no connection. When the table is full, connections that are
not assured are evicted from the zones and source addresses with the most connections. If there is still no room, the
commit fails and the packet is dropped.
"""
