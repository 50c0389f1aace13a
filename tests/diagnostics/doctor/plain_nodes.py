"""Nodes for `pyovn doctor` whose databases are plain rows."""

from pyovn.catalogue.hosts import Host
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.ovsdb.partial_rows import typed_rows
from pyovn.schemas import sb, vswitch
from tests.diagnostics.doctor.central_node import LOCAL, Central

DEVICE = {"flags": ["UP"], "addr_info": [{"local": "192.0.2.1", "scope": "global"}]}


def typed(table, rows):
    return [typed_rows(table, [row])[0] for row in rows]


def host_of(row):
    return Host(row.get("_uuid", ""), "", "", {}, (), set(), set())._replace(
        **{key: row[key] for key in row.keys() - {"_uuid"}}
    )


CONVERSIONS = {
    "chassis": host_of,
    "all_chassis": lambda rows: list(map(host_of, rows)),
    "bound_ports": lambda rows: typed(sb.PortBinding, rows),
    "bridges": lambda bridges: {name: typed(vswitch.Interface, rows) for name, rows in bridges.items()},
    "localnets": lambda switches: {uuid: typed(sb.PortBinding, rows) for uuid, rows in switches.items()},
    "gateway_ports": lambda pairs: [
        (*typed(sb.PortBinding, [port]), typed(sb.PortBinding, rows)) for port, rows in pairs
    ],
}


def fill(node, **cached):
    """Set cached properties of a node from plain rows. An interface has its Port row under `port`."""
    for name, value in cached.items():
        vars(node)[name] = CONVERSIONS[name](value) if name in CONVERSIONS else value
    for rows in cached.get("bridges", {}).values():
        node.port_of.update((row["name"], *typed(vswitch.Port, [row["port"]])) for row in rows if "port" in row)
    return node


def node_with(state, **cached):
    return fill(Node(Central(LOCAL | {"version": ""} | state), {}, {}), **cached)


def problems(check, node):
    return [finding.sentence for finding in check(node)]


def binding(name, kind, datapath, chassis=(), **options):
    return {
        "logical_port": name,
        "type": kind,
        "datapath": datapath,
        "chassis": chassis or [],
        "options": options,
        "ha_chassis_group": [],
    }
