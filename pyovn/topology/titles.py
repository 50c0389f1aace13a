"""Names a row as a network engineer would, such as `VM web1 on switch shop`."""

from __future__ import annotations

from pyovn.core.listing import some_of
from pyovn.topology.rows import BALANCER, GLOBAL, GROUP, PORT, ROUTE, ROUTER, ROUTER_PORT, SWITCH, Row, Snapshot

NOUNS = {
    GLOBAL: "global settings",
    SWITCH: "switch",
    "DHCP_Options": "DHCP",
    "DNS": "DNS names",
    PORT: "port",
    "QoS": "QoS rule",
    ROUTER: "router",
    ROUTER_PORT: "port",
    "Gateway_Chassis": "gateway",
    ROUTE: "route",
    "Logical_Router_Policy": "policy",
    "NAT": "NAT",
    GROUP: "group",
    "ACL": "rule",
    BALANCER: "load balancer",
    "Load_Balancer_Health_Check": "health check",
    "Meter": "meter",
    "Meter_Band": "band",
}
"""In the order of a plan."""
TITLE_COLUMNS = {
    GLOBAL: (),
    "DHCP_Options": ("cidr",),
    "Gateway_Chassis": ("chassis_name",),
    "HA_Chassis": ("chassis_name",),
    "Load_Balancer_Health_Check": ("vip",),
    "Static_MAC_Binding": ("logical_port", "ip"),
    "BFD": ("logical_port", "dst_ip"),
    "Chassis_Template_Var": ("chassis",),
    "ACL": (),
}
"""The columns that follow the noun, if that is not `name`."""
RULE_COLUMNS = {
    "ACL": ("action", "direction", "priority", "match"),
    "QoS": ("direction", "priority", "match"),
    "Logical_Router_Policy": ("priority", "match", "action"),
    ROUTE: ("ip_prefix", "nexthop"),
    "NAT": ("type", "logical_ip", "external_ip"),
}
"""The columns that `rule_text` shows."""
NAT_KINDS = {"snat": "SNAT", "dnat": "DNAT", "dnat_and_snat": "floating IP"}


def title(database: Snapshot, row: Row) -> str:
    """The row's name, with that of its holder."""
    own = short_title(database, row)
    holders = [] if database.is_root(row) else database.holders(row)
    if not holders:
        return own
    place = f"{'on' if row.table == PORT else 'of'} {short_title(database, holders[0])}"
    if row.table in RULE_COLUMNS:
        return f"{_noun(row)} {place}: {rule_text(row)}"
    return f"{own} {place}"


def short_title(database: Snapshot, row: Row) -> str:
    if row.table in RULE_COLUMNS:
        return f"{_noun(row)} {rule_text(row)}"
    words = [str(row[column]) for column in TITLE_COLUMNS.get(row.table, ("name",)) if row[column]]
    if row.table == "DNS":
        names = [name for name in row.map("records") if not name.endswith(".arpa")]
        words = ["in", some_of(sorted({name.partition(".")[2] or name for name in names}), 2)]
    elif row.table == BALANCER and not words:
        words = [some_of(list(row.map("vips")), 2)]
    return " ".join([_noun(row), *words])


def _noun(row: Row) -> str:
    if row.table == PORT and not row["type"]:
        return "VM"
    if row.table == "NAT":
        return NAT_KINDS.get(row["type"], "NAT")
    return NOUNS.get(row.table, row.table)


def rule_text(row: Row) -> str:
    if row.table == ROUTE:
        return f"{row['ip_prefix']} via {row['nexthop']}"
    if row.table == "NAT":
        return f"{row['external_ip']} for {row['logical_ip']}"
    action = f"{row['action']} " if row.table != "QoS" else ""
    place = " ".join(str(each) for each in (row["direction"], row["priority"] or 0) if each is not None)
    return f"{action}{row['match']} ({place})"
