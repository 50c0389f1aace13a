"""Decides whether a change of gateway chassis or of an HA chassis group moves ports to another host.

For example, a gateway port has gw1 with the priority 20 and gw2 with 10, and gw1 has bound it. Adding gw3 with 5 moves
nothing, and neither does removing gw2. Adding gw3 with 30 may move the port.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import RouterPortOptions


def moved_ports(after: Store, network: ReadNetwork, change: Change, key: str) -> set[str]:
    """The ports that a change of a router's chassis, or of a list of gateway hosts, may move.

    Empty if it only affects standby hosts.
    """
    row: Any = change.new
    ports = after.rows(nb.LogicalRouterPort)
    if isinstance(row, nb.LogicalRouter):
        return {ports[uuid].name for uuid in row.ports}
    users = list(_users(after, row.uuid))
    former = set(getattr(change.old, key, ()) if key in ("gateway_chassis", "ha_chassis") else ())
    if all(_stays(network, port.name, members, former) for port, members in users):
        return set()
    names = {port.name for port, _ in users}
    uuids = {port.uuid for port, _ in users}
    for router in after.rows(nb.LogicalRouter).values():
        if not uuids.isdisjoint(router.ports):
            siblings = [ports[uuid] for uuid in router.ports]
            names |= {port.name for port in siblings if RouterPortOptions.reside_on_redirect_chassis(port.options)}
    return names


def _users(after: Store, uuid: str) -> Iterator[tuple[Any, list[Any]]]:
    """The router ports and `external` ports whose host depends on a row, each with its `HA_Chassis` or
    `Gateway_Chassis` rows.
    """
    external = (port for port in after.rows(nb.LogicalSwitchPort).values() if port.type == "external")
    ports: list[Any] = [*after.rows(nb.LogicalRouterPort).values(), *external]
    for port in ports:
        group = after.rows(nb.HAChassisGroup).get(port.ha_chassis_group)
        own = getattr(port, "gateway_chassis", ())
        rows: Mapping[Any, Any] = after.rows(nb.HAChassis) if group else after.rows(nb.GatewayChassis)
        members = group.ha_chassis if group else own
        if uuid in (port.uuid, port.ha_chassis_group, *own, *members):
            yield port, [rows[each] for each in members]


def _stays(network: ReadNetwork, name: str, members: list[Any], former: set[str]) -> bool:
    """Whether a port keeps its host.

    `former` has the UUIDs of the members before the change, if the change is one of their list.
    """
    port = network.port(f"cr-{name}") or network.port(name)
    uuids = {each.uuid for each in members}
    host = network.chassis(network.host_number(port.chassis)) if port else None
    active = {each.uuid for each in members if host and each.chassis_name == host.name}
    only_loses_standbys = bool(active) and uuids < former
    only_gains_standbys = former < uuids and _outrank(former, members)
    is_on_best_host = any(_outrank({each}, members) for each in active)
    return only_loses_standbys or only_gains_standbys or is_on_best_host


def _outrank(uuids: set[str], members: list[Any]) -> bool:
    """Whether some members have a higher priority than all others, which then cannot take over from a
    working gateway.
    """
    own = [each.priority for each in members if each.uuid in uuids]
    return bool(own) and all(each.priority < min(own) for each in members if each.uuid not in uuids)
