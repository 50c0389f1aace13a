"""Waits until the simulated daemons have applied the latest change.

`ovn-nbctl --wait=hv` writes a row, and waits in vain for a host that is off. The lab can look into its daemons instead.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Any

from pyovn.lab.daemons.process import LabDaemon
from pyovn.lab.node import Node
from pyovn.lab.site import SYNC_S
from pyovn.lab.switches import rows_with
from pyovn.lab.world import World
from pyovn.schemas import sb

STEP_S = 0.005


class CatchingUp:
    """Waits for the daemons that can answer. It gives up on one after `SYNC_S`, until that one has caught up."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._given_up: set[LabDaemon[Any]] = set()

    def wait(self, nodes: Collection[Node]) -> None:
        end = self._world.now + SYNC_S
        self._world.run(0)
        behind = set(_daemons_behind(nodes))
        self._given_up &= behind
        while behind - self._given_up and self._world.now < end:
            self._world.run(STEP_S)
            behind = set(_daemons_behind(nodes))
        self._given_up = behind


def obstacle_of(node: Node) -> str:
    """Why a host's flows do not follow the southbound database; empty if they do."""
    if not node.running:
        return "it is off"
    for daemon in (node.databases, node.vswitchd, node.ovn_controller):
        if not daemon.is_responsive:
            return f"its {daemon.name} does not run"
    if node.agent.paused:
        return "its ovn-controller is paused"
    server = node.server(node.ovn_controller.remote)
    if server is None or not server.is_responsive or sb.SCHEMA not in server.server.databases:
        return "it does not reach the southbound database"
    return ""


def _daemons_behind(nodes: Collection[Node]) -> Iterator[LabDaemon[Any]]:
    for node in nodes:
        if node.central is not None and node.central.ovn_northd.host is node and _is_northd_behind(node):
            yield node.central.ovn_northd
        if not obstacle_of(node) and _is_controller_behind(node):
            yield node.ovn_controller


def _is_northd_behind(node: Node) -> bool:
    central = node.central
    assert central is not None
    if not central.ovn_northd.is_responsive or not central.databases.is_responsive or central.northd.paused:
        return False
    is_connected = central.northd.nb.connected and central.northd.sb.connected
    return not is_connected or central.northd.is_waiting or _has_data_in_flight(central.ovn_northd)


def _is_controller_behind(node: Node) -> bool:
    agent = node.agent
    is_current = agent.sb.store.connected and agent.sb.idle and agent.ovs.idle and agent.has_installed_flows
    if is_current and not _has_data_in_flight(node.ovn_controller):
        return False
    # A host with invalid settings never registers, so nobody waits for it.
    southbound = node.reach(node.ovn_controller.remote).named(sb.SCHEMA)
    return bool(rows_with(southbound, sb.Chassis, "name", node.ovn_controller.settings.get("system-id", "")))


def _has_data_in_flight(daemon: LabDaemon[Any]) -> bool:
    return any(stream.is_busy for stream in daemon.process.loop.streams)
