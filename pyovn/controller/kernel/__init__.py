"""Access to the kernel's routing and neighbor tables, which the agent shares with routing daemons.

The agent changes only entries that are marked as its own. A netlink error is logged and affects only that entry. Entries stay across a
restart of the agent.
"""
