"""The datapath of Linux's openvswitch module, driven by generic netlink (linux/openvswitch.h).

The kernel passes a miss with the key that it has parsed. ovs-vswitchd translates exactly that key (`keys`), and
installs the flow with the same key bytes and a mask of the bits that were read. So a flow's match never depends on two
parsers agreeing. `guard` keeps a frame's offloads from changing the headers afterwards. Begin with `provider`.
"""
