"""Finds out whether other gateways can serve this host's routers, and whether they do."""

from __future__ import annotations

import os
import re
from collections.abc import Collection
from contextlib import closing, suppress
from functools import cached_property

from pyovn.catalogue.gateway_state import GatewayState
from pyovn.command_io.local_system import LocalSystem
from pyovn.commands.drain import await_move
from pyovn.commands.gateway_wait import missing_copies, states
from pyovn.commands.undrain import is_steady
from pyovn.core.management import HAND_OVER
from pyovn.diagnostics.tools.doctor.node import SWITCH, Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.diagnostics.tools.doctor.yielding import read_state
from pyovn.logical.hosts import GATEWAY_TYPES, Member, by_preference
from pyovn.schemas import sb, vswitch
from pyovn.schemas.vswitch_settings import PortIds

__all__ = ["CannotCheck", "Gateways", "await_return", "drain_for", "lacking_copies", "limit_drain"]

TIMEOUT_S = 5
REPLY_S = 30
"""The time for a reply of an ovn-controller that is busy with many routers."""


def limit_drain(seconds: int) -> bool:
    """Let ovn-controller yield for this long from now; returns whether it is able to."""
    with suppress(CannotCheck), closing(LocalSystem(REPLY_S)) as system:
        system.ask("ovn-controller", HAND_OVER, str(seconds))
        return True
    return False


def lacking_copies() -> int:
    """The number of connections whose copies do not fit the standbys."""
    with suppress(CannotCheck), closing(LocalSystem(REPLY_S)) as system:
        return missing_copies(read_state(system))
    return 0


def drain_for(seconds: int, timeout_s: int) -> GatewayState | None:
    """Drain this gateway for `seconds` after the move, unless it does not yield within the time-out.

    Returns its last state; None if its ovn-controller is not able to drain it.
    """
    if not limit_drain(timeout_s + seconds):
        return None
    state = None
    with suppress(CannotCheck), closing(LocalSystem(REPLY_S)) as system:
        state = await_move(system, timeout_s, _has_let_go)
    has_yielded = state is not None and state.is_yielding
    limit_drain(seconds if has_yielded else 0)
    return state


def _has_let_go(state: GatewayState) -> bool:
    return state.is_yielding and state.has_flows


def await_return(timeout_s: int) -> None:
    """Wait until a new ovn-controller has taken the ports back, unless it has a reason not to."""
    with suppress(CannotCheck), closing(LocalSystem(REPLY_S)) as system:
        for state in states(system, timeout_s):
            if is_steady(state):
                return


class Gateways:
    """This host's view of its HA chassis groups.

    The methods raise `CannotCheck` if a database does not answer in time.
    """

    def __init__(self, db_sock: str) -> None:
        self._node = Node(LocalSystem(TIMEOUT_S), os.environ, {})
        self._node.remotes[SWITCH] = f"unix:{db_sock}"

    def tunnels_to_standbys(self) -> list[str]:
        """The interfaces that lead to the gateways which would take over.

        Empty if any of this host's groups has no healthy standby.
        """
        if not self._live_tunnels:
            return []
        node = self._node
        names = {row.uuid: row.name for row in node.all_chassis}
        tunnels = {chassis: self._live_tunnels[name] for chassis, name in names.items() if name in self._live_tunnels}
        members = {row.uuid: row for row in node.current_rows(sb.HAChassis, "chassis priority")}
        found = set()
        for group in node.current_rows(sb.HAChassisGroup, "ha_chassis ref_chassis"):
            rows = [members[uuid] for uuid in group.ha_chassis if uuid in members]
            priorities = {row.chassis: row.priority for row in rows}
            # A group with one member does not depend on BFD.
            if node.chassis.uuid not in priorities or len(rows) < 2:
                continue
            standbys = [
                Member(priority, names[chassis], chassis)
                for chassis, priority in priorities.items()
                if chassis in tunnels
            ]
            # A gateway without any BFD session considers itself isolated, so the standby needs a third host.
            if not standbys or len(tunnels.keys() & {*priorities, *group.ref_chassis}) < 2:
                return []
            found.add(tunnels[by_preference(standbys)[0].chassis])
        return sorted(found)

    @cached_property
    def _live_tunnels(self) -> dict[str, str]:
        """The interface of a tunnel whose BFD session works, by the name of the chassis at its other end."""
        # Ask the switch, because `bfd_status` is empty for a moment after a restart of the database server.
        working = re.findall(r"---- (\S+) ----\s+Forwarding: true", self._node.system.ask("ovs-vswitchd", "bfd/show"))
        # ovn-controller gives a tunnel's port and interface the same name.
        ports = self._node.current_rows(vswitch.Port, "name external_ids", "name", working) if working else []
        ids = {port.name: PortIds.ovn_chassis_id(port.external_ids) for port in ports}
        return {tunnel_id.rpartition("@")[0]: name for name, tunnel_id in ids.items() if tunnel_id}

    def own_ports(self) -> list[str]:
        """The ports that are bound here, and that another gateway can claim."""
        groups = self._node.current_rows(sb.HAChassisGroup, "ha_chassis")
        shared = {group.uuid for group in groups if len(group.ha_chassis) > 1}
        bound_here = [port for port in self._ports() if port.chassis == self._node.chassis.uuid]
        return [port.logical_port for port in bound_here if port.ha_chassis_group in shared]

    def are_bound_elsewhere(self, names: Collection[str]) -> bool:
        """Whether other hosts have claimed those of the ports that still exist."""
        wanted = set(names)
        owners = [port.chassis for port in self._ports() if port.logical_port in wanted]
        return all(owners) and self._node.chassis.uuid not in owners

    def _ports(self) -> list[sb.PortBinding]:
        return self._node.current_rows(sb.PortBinding, "logical_port chassis ha_chassis_group", "type", GATEWAY_TYPES)

    def ask_controller(self, command: str) -> str:
        return self._node.system.ask("ovn-controller", command)
