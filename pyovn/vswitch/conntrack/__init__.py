"""Connection tracking and NAT for the Python datapath, and the connection records that all datapaths share. Begin with `table.py`.

It follows Linux's nf_conntrack, with which tests/conntrack_oracle/ compares it packet by packet. The TCP states, windows and time-outs
come from the source of the eBPF program, so the two cannot differ. No two connections of a zone share a tuple in either direction.
A packet that fails validation is marked invalid and changes no connection. When the table is full, the largest users lose their
connections that are not assured. If there is still no room, the commit fails and the packet is dropped.
"""
