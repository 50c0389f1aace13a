"""Gives a host only the part of `HA_Chassis_Group.ref_chassis` that it needs.

On a provider network, every group lists every host, so the column has routers × hosts elements. A member of a group
needs the group's whole list. Any other host needs to know only whether it is in that list. A monitor cannot have
different columns for different rows, nor gain columns later. So the main monitor leaves out the column, and two further
monitors of the table deliver the classes below.

With `ovn-monitor-all` on upstream's server, `OwnGroup` has all groups instead, and `ListingGroup` none. That server
composes an update once for all monitors without conditions, but once for each other monitor.

The three monitors are updated in separate messages, and a new member gets the list a round trip after the group.
`binding/ha.py` keeps BFD sessions and gateway ports as they are until the rows agree.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from pyovn.controller.host.chassis import chassis_ref
from pyovn.ovsdb.client.copy import Interest
from pyovn.ovsdb.row import Ref, Table
from pyovn.query import Engine, index, query
from pyovn.schemas import sb


class ListingGroup(Table, table="HA_Chassis_Group"):
    """A group that has this host in `ref_chassis`.

    The column serves only for the monitor's condition, and is empty here.
    """

    ref_chassis: tuple[Ref[Any], ...]


class OwnGroup(Table, table="HA_Chassis_Group"):
    """A group of which this host is a member, or any group while the fact `WholeColumn` exists."""

    ref_chassis: tuple[Ref[Any], ...]


PARTS = (ListingGroup, OwnGroup)

INTERESTS: dict[type[Table], Interest] = {
    sb.HAChassisGroup: Interest(columns=tuple(name for name in sb.HAChassisGroup.__columns__ if name != "ref_chassis")),
    ListingGroup: Interest(columns=(), where=(), by_reference="ref_chassis"),
    OwnGroup: Interest(where=(), by_uuid=True),
}


class InParts(NamedTuple):
    """This fact exists if the southbound store has the monitors of `INTERESTS`.

    Otherwise the groups' own rows have the column.
    """

    is_on: bool = True


IN_PARTS = "in parts"


class WholeColumn(NamedTuple):
    """This fact exists, for the monitor conditions only, while the host should copy the column of all groups."""

    is_on: bool = True


WHOLE_COLUMN = "whole column"


def own_groups(db: Engine) -> Iterator[str]:
    """The HA chassis groups that this host is a member of."""
    chassis = chassis_ref(db)
    if not chassis:
        return
    for member in db.find(sb.HAChassis, "chassis", chassis):
        yield from db.find(sb.HAChassisGroup, "ha_chassis", member)


def ref_chassis(db: Engine, group: str) -> tuple[str, ...] | None:
    """A group's whole column, or None if this host does not have it."""
    row = db.get(OwnGroup, group) if db.get(InParts, IN_PARTS) else db.get(sb.HAChassisGroup, group)
    return None if row is None else row.ref_chassis


@query
def lists_host(db: Engine, group: str) -> bool:
    """Whether this host is in a group's `ref_chassis`."""
    listed = ref_chassis(db, group)
    return db.get(ListingGroup, group) is not None if listed is None else chassis_ref(db) in listed


def _if_unknown(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    if db.get(sb.HAChassisGroup, ref) is None:
        yield "", ref


def _if_incomplete(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    for group in own_groups(db):
        if ref_chassis(db, group) is None:
            yield "", group


DISAGREEING = index((ListingGroup, _if_unknown), (OwnGroup, _if_unknown), (InParts, _if_incomplete))
"""Under the key "", the groups about which the monitors do not agree yet."""
