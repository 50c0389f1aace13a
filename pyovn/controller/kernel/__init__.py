"""Access to the kernel's routing and neighbor tables, which ovn-controller shares with routing daemons.

ovn-controller changes only entries that are marked as its own. A netlink error is logged and affects only that entry.
Entries stay across a restart of ovn-controller.
"""
