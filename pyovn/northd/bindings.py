"""Maps southbound rows to northbound rows: a datapath to its switch or router, and a binding to its port."""

from __future__ import annotations

from pyovn.northd.allotted import PortKey
from pyovn.query import Engine, projection, query
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import DatapathIds

OWNERS = (DatapathIds.logical_switch, DatapathIds.logical_router)
"""Keys of `external_ids` by which datapaths of older releases name their switch or router."""


def owner_of(row: sb.DatapathBinding) -> str:
    """The uuid of a datapath's switch or router; empty if the row names none."""
    return row.nb_uuid or next((uuid for name, uuid in row.external_ids.items() if name in OWNERS), "")


@projection
def owner(db: Engine, datapath: str) -> str:
    """The uuid of a datapath's switch or router, by the datapath's uuid; empty if there is none."""
    row = db.get(sb.DatapathBinding, datapath)
    return owner_of(row) if row else ""


def port_key(db: Engine, switch_or_router: str, name: str) -> int | None:
    """A port's tunnel key; None if the keys are exhausted, or if the name belongs to a port of another datapath."""
    allotted = db.get(PortKey, name)
    return allotted.key if allotted is not None and allotted.scope == switch_or_router else None


@projection
def port_name(db: Engine, binding: str) -> str:
    """The logical port name of the Port_Binding with UUID `binding`; "" if there is no such row."""
    row = db.get(sb.PortBinding, binding)
    return row.logical_port if row else ""


@query
def virtual_parent(db: Engine, name: str) -> str | None:
    """The name of the port whose VM has claimed a virtual port."""
    found = (db.get(sb.PortBinding, ref) for ref in db.find(sb.PortBinding, "logical_port", name))
    return next((row.virtual_parent for row in found if row is not None), None)


@query
def is_claimed(db: Engine, name: str) -> bool:
    """Whether some chassis has bound the port of that name."""
    found = (db.get(sb.PortBinding, ref) for ref in db.find(sb.PortBinding, "logical_port", name))
    return any(row is not None and row.chassis is not None for row in found)
