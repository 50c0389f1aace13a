"""Connects containers to networks: the CNI plugin `ovn-cni` attaches them to a logical switch, and `ovs-docker` to a
bridge.

Both work on a `Host` (`host.py`), which is the real machine, or a simulated one in tests. Begin with `plugin.py`, which
has the commands of the Container Network Interface. `request.py` parses the container runtime's request, and
`wiring.py` creates and removes attachments (an attachment is one interface of a container in one network).
`northbound.py` and `dns.py` have the transactions on the northbound database, and `bridge.py` those on the Open_vSwitch
database. Like the command lines, these modules import nothing that slows start-up.
"""
