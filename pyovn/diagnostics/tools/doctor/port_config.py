"""Checks the settings of OpenFlow ports that `ovs-ofctl mod-port` changes. No database shows them."""

from __future__ import annotations

import re
from collections.abc import Iterator

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import command
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
)
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.physical import mapped_bridges, underlay_addresses, uplinks_of
from pyovn.diagnostics.tools.doctor.tunnel_faults import UDP_PORTS
from pyovn.openflow.ports import LOCAL
from pyovn.schemas import vswitch
from pyovn.schemas.vswitch_settings import InterfaceIds

_DROPPING = {"NO_FWD": "forward", "NO_RECV": "receive"}
"""The flags that drop a port's packets, each with the action that clears it. ovn-kubernetes sets NO_FLOOD
on purpose.
"""
_PORT = re.compile(r"^ *(\d+|LOCAL)\(.*\n +config: +(.*)", re.MULTILINE)


def dropping_ports(node: Node) -> Iterator[Fault]:
    """Check that the OpenFlow ports of VMs, tunnels and physical networks send and receive packets."""
    _ = node.switch_version
    underlay = {name for name, _ in underlay_addresses(node)}
    for bridge, interfaces in sorted(node.bridges.items()):
        endpoints = [row for row in interfaces if row.name in underlay]
        is_of_ovn = bridge in (node.integration_bridge, *mapped_bridges(node).values())
        if not is_of_ovn and not endpoints:
            continue
        actions = _clearing_actions(node, bridge)
        if not actions:
            continue
        for row in endpoints + _needed(node, bridge, set(actions)):
            for action in actions.get(row.ofport or 0, ()):
                yield _dropping(node, bridge, row, action)


def _clearing_actions(node: Node, bridge: str) -> dict[int, list[str]]:
    """For the number of each port that drops packets, the actions of `mod-port` that end it."""
    description = node.system.run(*node.ofctl(bridge), "dump-ports-desc", bridge)
    actions_of_port = {}
    for name, flags in _PORT.findall(description):
        number = LOCAL if name == "LOCAL" else int(name)
        if actions := [_DROPPING[flag] for flag in flags.split() if flag in _DROPPING]:
            actions_of_port[number] = actions
    return actions_of_port


def _needed(node: Node, bridge: str, dropping: set[int]) -> list[vswitch.Interface]:
    """The interfaces of a bridge that OVN's packets have to pass.

    One of several uplinks may be blocked to prevent a loop, but a bond does not avoid a blocked member.
    """
    interfaces = node.bridges[bridge]
    if bridge == node.integration_bridge:
        return [
            row for row in interfaces if row.type in ("patch", *UDP_PORTS) or InterfaceIds.iface_id(row.external_ids)
        ]
    uplinks = uplinks_of(node, bridge)
    to_ovn = [row for row in interfaces if row.type == "patch" and row not in uplinks]
    live = [row for row in uplinks if row.link_state != "down"]
    is_cut_off = all(row.ofport in dropping for row in live)
    return to_ovn + [row for row in live if is_cut_off or len(node.port_of[row.name].interfaces) > 1]


def _dropping(node: Node, bridge: str, interface: vswitch.Interface, action: str) -> Fault:
    number = interface.ofport
    port = InterfaceIds.iface_id(interface.external_ids)
    problem = f"{bridge} drops all packets {'to' if action == 'forward' else 'from'} {interface.name}"
    # Use the number, because OpenFlow truncates names. Upstream's `mod-port` finds the local port only by its name.
    fix = command(*node.ofctl(bridge), "mod-port", bridge, bridge if number == LOCAL else number, action)
    return host_fault(problem, f"its OpenFlow port has the setting no-{action}", fix, port)
