"""HA_Chassis_Group: the candidate chassis of a gateway or external port; the live one with the highest priority binds
it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.northd import topology
from pyovn.northd.southbound.port_options import chassis_called
from pyovn.northd.southbound.wanted import Key, Wanted, wanted
from pyovn.northd.southbound.watchers import watchers
from pyovn.query import Engine, some
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import HAChassisIds

Member = nb.HAChassis | nb.GatewayChassis

EXTERNAL_PORTS = some(nb.LogicalSwitchPort, lambda row: row.type == "external")
"""The switch ports of type `external`, the only ones that use an HA chassis group."""


def group_of_external_port(db: Engine, ref: str) -> Iterator[Wanted]:
    """The HA_Chassis_Group and HA_Chassis rows for an external port.

    A group that no port uses gets no southbound row.
    """
    port = topology.switch_port(db, ref)
    group = db.get(nb.HAChassisGroup, port.ha_chassis_group or "") if port and port.type == "external" else None
    if group is not None:
        yield from _group(db, group.name, group_members(db, group))


def group_of_gateway_port(db: Engine, ref: str) -> Iterator[Wanted]:
    """The HA chassis group of a distributed gateway port: its `ha_chassis_group`, or a group built from its
    `gateway_chassis`.
    """
    port = topology.router_port(db, ref)
    row = db.get(nb.LogicalRouterPort, ref)
    if port is None or row is None or not port.redirect:
        return
    group = db.get(nb.HAChassisGroup, row.ha_chassis_group or "")
    yield from _group(db, group.name if group else row.name, gateway_members(db, ref))


def gateway_members(db: Engine, ref: str) -> list[Member]:
    """The members of a router port's `ha_chassis_group`, or else its `gateway_chassis`."""
    row = db.get(nb.LogicalRouterPort, ref)
    if row is None:
        return []
    group = db.get(nb.HAChassisGroup, row.ha_chassis_group or "")
    if group is not None:
        return group_members(db, group)
    members = (db.get(nb.GatewayChassis, member) for member in row.gateway_chassis)
    return [member for member in members if member]


def group_members(db: Engine, group: nb.HAChassisGroup) -> list[Member]:
    members = (db.get(nb.HAChassis, member) for member in group.ha_chassis)
    return [member for member in members if member]


def _group(db: Engine, name: str, members: Iterable[Member]) -> Iterator[Wanted]:
    keys = []
    for member in members:
        key = (name, member.chassis_name, member.priority)
        keys.append(Key(sb.HAChassis, key))
        ids = {HAChassisIds.chassis_name: member.chassis_name}
        yield wanted(
            sb.HAChassis,
            key,
            chassis=chassis_called(db, member.chassis_name),
            priority=member.priority,
            external_ids=ids,
        )
    # Leave `ref_chassis` empty for a group with a single member, because there is no failover to monitor by BFD.
    watching = watchers(db, name) if len(keys) > 1 else ()
    yield wanted(sb.HAChassisGroup, name, name=name, ha_chassis=tuple(keys), ref_chassis=watching, external_ids={})
