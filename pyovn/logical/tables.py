"""The layout of an integration bridge's OpenFlow tables."""

from __future__ import annotations

from enum import IntEnum

from pyovn.logical.lexer import LogicalError


class Table(IntEnum):
    """The OpenFlow tables of the integration bridge. `Pipeline.openflow_table` places the logical tables."""

    PHYSICAL_TO_LOGICAL = 0
    INGRESS = 8
    OUTPUT_LARGE_PACKET_DETECT = 42
    OUTPUT_LARGE_PACKET_PROCESS = 43
    REMOTE_OUTPUT = 44
    REMOTE_VTEP_OUTPUT = 45
    LOCAL_OUTPUT = 46
    CHECK_LOOPBACK = 47
    EGRESS = 48
    SAVE_INPORT = 64
    LOGICAL_TO_PHYSICAL = 65
    MAC_BINDING = 66
    MAC_LOOKUP = 67
    CHECK_LB_HAIRPIN = 68
    CHECK_LB_HAIRPIN_REPLY = 69
    CT_SNAT_HAIRPIN = 70
    GET_FDB = 71
    LOOKUP_FDB = 72
    CHECK_IN_PORT_SECURITY = 73
    CHECK_IN_PORT_SECURITY_ND = 74
    CHECK_OUT_PORT_SECURITY = 75
    ECMP_NEXT_HOP_MAC = 76
    ECMP_NEXT_HOP = 77
    CHECK_LB_AFFINITY = 78
    MAC_CACHE_USE = 79
    CT_ZONE_LOOKUP = 80
    CT_ORIG_NW_DST_LOAD = 81
    CT_ORIG_IP6_DST_LOAD = 82
    CT_ORIG_TP_DST_LOAD = 83
    FLOOD_REMOTE_CHASSIS = 84
    CT_STATE_SAVE = 85
    CT_ORIG_PROTO_LOAD = 86
    GET_REMOTE_FDB = 87
    LEARN_REMOTE_FDB = 88
    LOAD_RESIDENCE = 120
    RELAY = 121
    RELAY_TO_STANDBY = 122
    """These three tables are pyovn's own, and only gateways use them."""
    MORE_INGRESS = 128
    MORE_EGRESS = 192


INGRESS_LENGTH = 34
EGRESS_LENGTH = 16
"""The lengths of the pipelines in OVN 26.03, for which there is room after `Table.INGRESS` and `Table.EGRESS`."""
LONGEST = 256
"""The longest pipeline whose flows parse. A host has room for fewer tables."""
_RESERVED = 254
"""The OpenFlow table that the switch keeps for itself."""


class Pipeline(IntEnum):
    """A datapath's pipelines; the value is the OpenFlow table of the first logical table."""

    INGRESS = Table.INGRESS
    EGRESS = Table.EGRESS

    @property
    def word(self) -> str:
        """The pipeline's name in actions and in the database."""
        return self.name.lower()

    def openflow_table(self, table: int) -> int:
        """The OpenFlow table of a logical one.

        Those that only a newer release has are placed apart, so that no other table moves when ovn-northd is upgraded.
        Raises `LogicalError` if no table is left.
        """
        length, more = _LAYOUT[self]
        if table < length:
            return self + table
        if table >= length + len(more):
            raise LogicalError(f"OpenFlow has room for only {length + len(more)} tables of the {self.word} pipeline")
        return more[table - length]


_LAYOUT = {
    Pipeline.INGRESS: (INGRESS_LENGTH, range(Table.MORE_INGRESS, Table.MORE_EGRESS)),
    Pipeline.EGRESS: (EGRESS_LENGTH, range(Table.MORE_EGRESS, _RESERVED)),
}


def pipeline_of(table: int) -> Pipeline | None:
    """The pipeline whose logical flows an OpenFlow table holds, if any."""
    if Table.INGRESS <= table < Table.INGRESS + INGRESS_LENGTH or Table.MORE_INGRESS <= table < Table.MORE_EGRESS:
        return Pipeline.INGRESS
    if Table.EGRESS <= table < Table.EGRESS + EGRESS_LENGTH or table >= Table.MORE_EGRESS:
        return Pipeline.EGRESS
    return None
