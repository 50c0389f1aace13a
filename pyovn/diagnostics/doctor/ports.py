"""Checks of each VM's device, `iface-id` and port binding."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.diagnostics.doctor.node import Node
from pyovn.diagnostics.doctor.system import Finding
from pyovn.diagnostics.reach.rows import only
from pyovn.diagnostics.trace.network import Row, as_list
from pyovn.diagnostics.why.words import atom, command, nearest, set_port, vsctl
from pyovn.schemas.sb_settings import PortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds


def devices(node: Node) -> Iterator[Finding]:
    """The device of each VM exists, is up, and is on the integration bridge."""
    for port, row in node.plugged.items():
        name = row["name"]
        if error := only(row["error"]):
            yield Finding(f"the device {name} of {port} cannot be used", error, vsctl("del-port", name) + "  # if its VM is gone", port)
        elif row["type"] != "internal" and "UP" not in node.devices.get(name, {"flags": ["UP"]})["flags"]:
            yield Finding(f"the device {name} of {port} is down", "it lacks the flag UP", command("ip", "link", "set", name, "up"), port)
        elif row["type"] != "internal" and only(row["link_state"]) == "down":
            yield Finding(
                f"the device {name} of {port} is down", "it has no carrier", "ip link set DEVICE up  # in the VM or container", port
            )
    for bridge, row in ((bridge, row) for bridge, rows in node.bridges.items() for row in rows if bridge != node.integration_bridge):
        if (port := InterfaceIds.iface_id(row["external_ids"])) and port not in node.plugged:
            plug = (
                "add-port",
                node.integration_bridge,
                row["name"],
                "--",
                "set",
                "Interface",
                row["name"],
                f"external_ids:iface-id={atom(port)}",
            )
            fix = vsctl("del-port", row["name"], "--", *plug)
            yield Finding(f"the device {row['name']} of {port} is not on {node.integration_bridge}", f"it is on {bridge}", fix, port)


def bindings(node: Node) -> Iterator[Finding]:
    """Each `iface-id` names a logical port that this host has bound."""
    rows = {row["logical_port"]: row for row in node.bindings("logical_port", node.plugged)}
    for port, interface in node.plugged.items():
        row = rows.get(port)
        if row is None:
            yield _unknown_port(node, port, interface["name"])
        elif not row["type"] and not only(interface["error"]) and (finding := _unbound(node, row, interface)):
            yield finding


def _unknown_port(node: Node, port: str, device: str) -> Finding:
    unbound = [row["logical_port"] for row in node.bindings("chassis", [["set", []]]) if not row["type"]]
    meant = [*nearest(port, unbound, 0.6), "PORT"][0]
    evidence = "no such port is in the southbound database; if it is in the northbound database, check ovn-northd"
    return Finding(f"the iface-id {port} of {device} names no logical port", evidence, _set_id(device, "iface-id", meant))


def _unbound(node: Node, row: Row, interface: Row) -> Finding | None:
    port, device, ours = row["logical_port"], interface["name"], node.chassis
    version, given = PortOptions.iface_id_ver(row["options"]), InterfaceIds.iface_id_ver(interface["external_ids"])
    requested, holder = PortOptions.requested_chassis(row["options"]), node.host_name(row["chassis"])
    if version and version != given:
        evidence = f"the port has {version}, and {device} has {given or 'none'}"
        return Finding(f"the iface-id-ver of {device} is not that of {port}", evidence, _set_id(device, "iface-id-ver", version))
    if ours["_uuid"] in (only(row["chassis"]), *as_list(row["additional_chassis"])):
        return None
    if requested and {ours["name"], ours["hostname"]}.isdisjoint(requested.split(",")):
        evidence = f"its requested-chassis is {requested}, and this host's system-id is {ours['name']}"
        return Finding(f"{port} may not be bound to this host", evidence, set_port(port, "options:requested-chassis", ours["name"]))
    if holder:
        return Finding(f"{port} is bound to another host", f"{holder} has it, too", vsctl("del-port", device) + "  # on the wrong host")
    return Finding(f"{port} is not bound", f"{device} names it, but its port binding has no chassis", "ovn-ctl restart_controller")


def _set_id(device: str, key: str, value: str) -> str:
    return vsctl("set", "Interface", device, f"external_ids:{key}={atom(value)}")
