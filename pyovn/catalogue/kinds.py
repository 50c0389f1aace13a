"""The kinds of faults that several tools report."""

from __future__ import annotations

from enum import Enum


class Kind(Enum):
    """Each value is the description in pyovn-checks(7)."""

    TUNNEL_TYPE = "Two hosts have no tunnel type in common."
    TRANSPORT_ZONE = "Two hosts have no transport zone in common."
    ADDRESS_FAMILY = "One host has only IPv4 tunnel endpoints, and another only IPv6 ones."
    LOOPBACK_ENDPOINT = "A tunnel endpoint is a loopback address, and another host's is not."
    TUNNEL_KEY = "The tunnel key of a switch, router or port is too large for VXLAN."
    BRIDGE_MAPPING = "A host has no bridge mapping for a physical network that it needs."
    MISSING_BRIDGE = "A bridge mapping names a bridge that does not exist."
    YIELDING_GATEWAY = "A gateway is drained or has lost an uplink. It has yielded its ports to a standby, or cannot."
    MISSING_LOCALNET = "The switch by which a gateway's traffic should leave has no localnet port."
    UNCLAIMED_PORT = "None of the hosts to which a gateway or VM is assigned has bound it."
    ABSENT_HOST = "The host that a port requests, or that it was bound to, is not registered."
    UNFINISHED_MIGRATION = "A port's interface is only on the host to which its VM migrates."
    EXTERNAL_PORT = "An external port has no HA chassis group, or one without members."
    CHANGED_HOSTNAME = "Ports request a host by a name that has gained or lost its domain."
    TWO_OWNERS = "Two VMs, routers or floating IPs answer for one IP or MAC address on a physical network."
    DUPLICATE_ADDRESS = "Two ports of one switch have the same IP or MAC address."
    REQUESTED_CHASSIS = "A port's requested-chassis excludes the host that has its interface or its parent port."
    MISSING_INTERFACE = "No host has claimed a VM's port. Its interface may lack the port's name as its iface-id."
    INTERFACE_VERSION = "The iface-id-ver of an interface is not that of its port."
    REMOTE_PORT = "A port of another availability zone has no host."
    TRANSIT_GATEWAY = "A distributed router has no gateway chassis on a transit switch."
    BFD_WITHOUT_HOST = "A BFD session is on a router port that has no gateway chassis."
    FORBIDDEN_VIRTUAL_IP = "The port security of a virtual port's parents does not allow its address."
    SENDER_GROUP = "A to-lport ACL selects senders by a port group, which has only the members on the receiver's host."
    UNMAPPED_BACKEND = (
        "A backend of a VIP with a health check has no entry in ip_port_mappings, or one for another port."
    )
    PROBE_SOURCE = "The source of a backend's health checks is not a free address of its subnet."
    MISSING_TYPE = "A port has the options of a localnet or router port, but not its type."
    OUTPUT_PORT = "The output_port of a static route is not a port of its router."
    PATCH_OF_FORK = "A fork of OVN compiles a row differently, and its logical flows were not given."
    MAC_ADDRESS = "A VM has another MAC address than its port."
