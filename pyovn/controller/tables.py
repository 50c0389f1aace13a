"""The registers and flag bits that physical flows use; the tables are in `pyovn.logical.tables`."""

from __future__ import annotations

from enum import IntFlag

from pyovn.logical.tables import Table as OFTable


class LogicalFlag(IntFlag):
    """Bits of `flags` (ovn-sb(5), Logical_Flow) that physical flows read or write."""

    ALLOW_LOOPBACK = 1 << 0
    FROM_RAMP_SWITCH = 1 << 1
    LOCAL_ONLY = 1 << 4
    NESTED_CONTAINER = 1 << 5
    LOOKUP_MAC = 1 << 6
    LOOKUP_LB_HAIRPIN = 1 << 7
    LOOKUP_FDB = 1 << 8
    LOCALPORT = 1 << 10
    CHECK_PORT_SECURITY = 1 << 12
    LOCALNET = 1 << 15
    FROM_TUNNEL = 1 << 16
    NOT_LOCAL_ONLY = 1 << 18
    FROM_CONTROLLER = 1 << 19
    SNOOPED = 1 << 22
    LOOKED_UP_AGAIN = 1 << 24
    CENTRALIZED = 1 << 26
    """A pyovn extension: the packet is leaving a router through its chassisredirect port."""
    PHYSICAL_NETWORK_ONLY = 1 << 27
    """A pyovn extension: a broadcast from ovn-controller leaves only by the localnet port."""


FLAGS = "reg10"
DNAT_ZONE = "reg11"
SNAT_ZONE = "reg12"
"""The lower 16 bits of these two hold conntrack zones. A gateway uses the others for its hot standby."""
PORT_ZONE = "reg13"
"""The lower 16 bits hold the port's conntrack zone, and the upper 16 bits the index of its tunnel address."""
TUNNEL_PORT = "reg5"
"""The upper 16 bits hold the OpenFlow port of the tunnel that the packet came through."""
INPORT = "reg14"
OUTPORT = "reg15"
LOGICAL_REGISTERS = tuple(f"reg{n}" for n in range(10))

GENEVE_CLASS = 0x0102
GENEVE_TYPE = 0x80
"""The Geneve option with the logical ports: input port in bits 16 to 30, output port in the lowest 16
(ovn-architecture(7)).
"""

__all__ = [
    "DNAT_ZONE",
    "FLAGS",
    "GENEVE_CLASS",
    "GENEVE_TYPE",
    "INPORT",
    "LOGICAL_REGISTERS",
    "OUTPORT",
    "PORT_ZONE",
    "SNAT_ZONE",
    "TUNNEL_PORT",
    "LogicalFlag",
    "OFTable",
]
