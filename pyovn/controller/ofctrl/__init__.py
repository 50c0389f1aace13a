"""The OpenFlow session with ovs-vswitchd. `desired.py` holds the desired flows, and `installed.py` sends the
differences.

Each update is one atomic bundle, followed by a barrier whose reply confirms it. After a reconnection, the bridge's
flows are read and only the differences are sent. A flow that ovs-vswitchd refuses is logged and omitted, and the rest
of the bundle is sent again.
"""
