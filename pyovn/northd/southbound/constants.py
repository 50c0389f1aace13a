"""Southbound rows that are the same in every network: DHCP options, and permissions of chassis (RBAC)."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.logical.actions.options import DHCPV4_OPTIONS, DHCPV6_OPTIONS
from pyovn.northd.southbound.wanted import Key, Wanted, wanted
from pyovn.query import Engine
from pyovn.schemas import sb

DHCPV4 = tuple(DHCPV4_OPTIONS.values())
DHCPV6 = tuple(DHCPV6_OPTIONS.values())

PERMISSIONS: tuple[tuple[str, tuple[str, ...], bool, tuple[str, ...]], ...] = (
    ("BFD", ("chassis_name",), False, ("status",)),
    (
        "Chassis",
        ("name",),
        True,
        ("encaps", "external_ids", "nb_cfg", "other_config", "transport_zones", "vtep_logical_switches"),
    ),
    ("Chassis_Private", ("name",), True, ("chassis", "external_ids", "nb_cfg", "nb_cfg_timestamp")),
    ("Controller_Event", ("",), True, ("chassis", "event_info", "event_type", "seq_num")),
    ("Encap", ("chassis_name",), True, ("ip", "options", "type")),
    ("FDB", ("",), True, ("dp_key", "mac", "port_key", "timestamp")),
    ("IGMP_Group", ("chassis_name",), True, ("address", "chassis", "datapath", "ports", "protocol")),
    ("Learned_Route", ("",), True, ("datapath", "external_ids", "ip_prefix", "logical_port", "nexthop")),
    ("MAC_Binding", ("",), True, ("datapath", "ip", "logical_port", "mac", "timestamp")),
    (
        "Port_Binding",
        ("",),
        False,
        ("additional_chassis", "additional_encap", "chassis", "encap", "options", "up", "virtual_parent"),
    ),
    ("Service_Monitor", ("chassis_name",), False, ("status",)),
)
"""The RBAC permissions of chassis, as tuples: the table; the columns that must hold the chassis's name ("" for no
check); whether a chassis may insert and delete rows; the columns that it may update.
"""

ROLE = "ovn-controller"


def constant_rows(db: Engine, ref: str) -> Iterator[Wanted]:
    """The DHCP option and RBAC rows, which are wanted as soon as NB_Global exists."""
    for name, code, kind in DHCPV4:
        yield wanted(sb.DHCPOptions, name, name=name, code=code, type=kind)
    for name, code, kind in DHCPV6:
        yield wanted(sb.DHCPv6Options, name, name=name, code=code, type=kind)
    for table, authorization, may_insert, columns in PERMISSIONS:
        yield wanted(
            sb.RBACPermission, table, table=table, authorization=authorization, insert_delete=may_insert, update=columns
        )
    permissions = {table: Key(sb.RBACPermission, table) for table, *_ in PERMISSIONS}
    yield wanted(sb.RBACRole, ROLE, name=ROLE, permissions=permissions)
