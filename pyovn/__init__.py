"""Open Virtual Network in Python: ovsdb-server, ovn-northd, ovn-controller, ovs-vswitchd and their tools.

docs/api.md lists the interfaces that programs may rely on.
"""

__version__ = "26.3.13"
