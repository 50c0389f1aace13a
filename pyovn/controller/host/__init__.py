"""Maintains the host's database and its chassis rows: the bridge, tunnels, patch ports, queues, mirrors and conntrack
zones.

Each module has a query that returns the operations still needed, so a failed transaction is retried by itself. Rows and
keys that ovn-controller has not created are left unchanged.
"""
