"""Finds stale rows that chassis wrote for deleted ports and datapaths. Their references would block the deletion."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pyovn.northd.allotted import DatapathKey, PortKey
from pyovn.northd.bindings import owner, port_key
from pyovn.northd.multicast import reporting_switch
from pyovn.northd.router.learned_routes import learner
from pyovn.ovsdb.operation import Delete, by_uuid
from pyovn.ovsdb.row import Table
from pyovn.query import Engine, each, index
from pyovn.schemas import sb


class Leftover(NamedTuple):
    """A row to delete."""

    table: type[Table]
    row: str


def mac_binding(db: Engine, ref: str) -> Iterator[Leftover]:
    """Yields a MAC_Binding row as stale if its port or datapath is gone."""
    row = db.get(sb.MACBinding, ref)
    if row is not None and (db.get(PortKey, row.logical_port) is None or not _is_wanted(db, row.datapath)):
        yield Leftover(sb.MACBinding, ref)


def _is_wanted(db: Engine, datapath: str) -> bool:
    """Whether a datapath's switch or router still exists."""
    return db.get(DatapathKey, owner(db, datapath)) is not None


def learned_route(db: Engine, ref: str) -> Iterator[Leftover]:
    """Yields a Learned_Route row as stale if its router port is gone or can no longer learn routes."""
    row = db.get(sb.LearnedRoute, ref)
    if row is not None and learner(db, row.logical_port, row.datapath) is None:
        yield Leftover(sb.LearnedRoute, ref)


def _at(db: Engine, ref: str) -> Iterator[tuple[tuple[str, int], str]]:
    row = db.get(sb.PortBinding, ref)
    if row is not None:
        yield (row.datapath, row.tunnel_key), row.logical_port


_PORTS = index((sb.PortBinding, _at))
"""The names of ports, by datapath and tunnel key."""


def fdb(db: Engine, ref: str) -> Iterator[Leftover]:
    """Yields an FDB row as stale if its switch or port is gone or gets another tunnel key, so that the key's next owner
    does not inherit it.
    """
    row = db.get(sb.FDB, ref)
    if row is not None and not any(
        _keeps_keys(db, each, row) for each in db.find(sb.DatapathBinding, "tunnel_key", row.dp_key)
    ):
        yield Leftover(sb.FDB, ref)


def _keeps_keys(db: Engine, datapath: str, row: sb.FDB) -> bool:
    switch = owner(db, datapath)
    allotted = db.get(DatapathKey, switch)
    keys = [port_key(db, switch, name) for name in _PORTS(db, (datapath, row.port_key))]
    return allotted is not None and allotted.key == row.dp_key and keys == [row.port_key]


def igmp_group(db: Engine, ref: str) -> Iterator[Leftover]:
    """Yields an IGMP_Group row as stale if its chassis or switch is gone."""
    row = db.get(sb.IGMPGroup, ref)
    if row is not None and reporting_switch(db, row) is None:
        yield Leftover(sb.IGMPGroup, ref)


LEFTOVERS = each(
    (sb.MACBinding, mac_binding), (sb.FDB, fdb), (sb.IGMPGroup, igmp_group), (sb.LearnedRoute, learned_route)
)
"""Every stale row."""


def leftovers(db: Engine, duplicates: Iterable[str]) -> Iterator[Delete]:
    """The operations that delete stale rows, and rows that refer to one of the duplicate datapaths in `duplicates`."""
    yield from (Delete(row.table, by_uuid(row.row)) for row in db.items(LEFTOVERS))
    for uuid in duplicates:
        for table in (sb.MACBinding, sb.LearnedRoute):
            yield from (Delete(table, by_uuid(ref)) for ref in db.referrers(table, "datapath", uuid))
