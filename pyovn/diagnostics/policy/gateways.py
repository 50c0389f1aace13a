"""Decides whether a change of gateway chassis or of an HA chassis group moves ports to another host."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import RouterPortOptions
from pyovn.schemas.sb_settings import PortOptions

_LISTS = ("gateway_chassis", "ha_chassis")


def members_by_port(after: Store, row: Any) -> dict[str, list[Any]]:
    """The router ports and `external` ports whose host depends on a row, each with its `HA_Chassis` or `Gateway_Chassis` rows."""
    groups: Mapping[Any, Any] = after.rows(nb.HAChassisGroup)
    external = (port for port in after.rows(nb.LogicalSwitchPort).values() if port.type == "external")
    ports: list[Any] = [*after.rows(nb.LogicalRouterPort).values(), *external]
    found = {}
    for port in ports:
        group, own = groups.get(port.ha_chassis_group), getattr(port, "gateway_chassis", ())
        if row.uuid in (port.uuid, *own, *((group.uuid, *group.ha_chassis) if group else ())):
            found[port.name] = _members(after, "ha_chassis", group.ha_chassis) if group else _members(after, "gateway_chassis", own)
    return found


def _members(after: Store, column: str, uuids: Collection[Any]) -> list[Any]:
    rows: Mapping[Any, Any] = after.rows(nb.GatewayChassis) if column == "gateway_chassis" else after.rows(nb.HAChassis)
    return [rows[uuid] for uuid in uuids]


def _active_chassis(southbound: Store) -> dict[str, str]:
    """The name of the chassis of each bound port. A distributed gateway port has that of its chassisredirect port."""
    names: Mapping[Any, str] = {row.uuid: row.name for row in southbound.rows(sb.Chassis).values()}
    bound = (row for row in southbound.rows(sb.PortBinding).values() if row.chassis in names)
    return {PortOptions.distributed_port(row.options) or row.logical_port: names[row.chassis] for row in bound}


def adds_standbys(after: Store, key: str, old: Any, new: Any) -> bool:
    """Whether a list of gateway chassis only gains members of lower priority than all existing ones. Such members cannot take over from
    a working gateway.
    """
    if key not in _LISTS or not old or not set(old) < set(new):
        return False
    return all(added.priority < kept.priority for added in _members(after, key, set(new) - set(old)) for kept in _members(after, key, old))


def removes_standbys(after: Store, southbound: Store, change: Change, key: str) -> bool:
    """Whether a list of gateway chassis only loses members, and each port that uses the list is bound to a chassis that stays."""
    if key not in _LISTS or not set(getattr(change.new, key)) < set(getattr(change.old, key, ())):
        return False
    ports, active = members_by_port(after, change.new), _active_chassis(southbound)
    return bool(ports) and all(active.get(port) in [each.chassis_name for each in members] for port, members in ports.items())


def keeps_active_chassis(after: Store, southbound: Store, row: Any) -> bool:
    """Whether each port that depends on a row is bound to the chassis that alone has the highest priority after the change."""
    ports, active = members_by_port(after, row), _active_chassis(southbound)
    return bool(ports) and all(_preferred(members) == [active.get(port)] for port, members in ports.items())


def _preferred(members: list[Any]) -> list[str]:
    highest = max((each.priority for each in members), default=0)
    return [each.chassis_name for each in members if each.priority == highest]


def centralized_with(after: Store, names: Collection[str]) -> set[str]:
    """The router ports with `reside-on-redirect-chassis` that move to another host together with some gateway ports."""
    rows = after.rows(nb.LogicalRouterPort)
    moved = {uuid for uuid, port in rows.items() if port.name in names}
    beside = (rows[uuid] for router in after.rows(nb.LogicalRouter).values() if not moved.isdisjoint(router.ports) for uuid in router.ports)
    return {port.name for port in beside if RouterPortOptions.reside_on_redirect_chassis(port.options)}
