"""Attaches containers: the CNI plugin `ovn-cni` to a logical switch, and `ovs-docker` to a bridge.

Both work on a `Host` (`host.py`), which is this machine in a program and a simulated one in tests. Begin with `plugin.py`, which has the
commands of the Container Network Interface. `request.py` parses the container runtime's request, `wiring.py` creates and removes
attachments, and `northbound.py`, `dns.py` and `bridge.py` have the transactions of the two databases. Like the command lines, these
modules import nothing that slows start-up.
"""
