"""Maintains this zone's row in the Availability_Zone table, and the row's `nb_ic_cfg` sequence number
(ovn-ic-sb(5)).
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from pyovn.query import Engine, projection, query
from pyovn.query.edits.values import Edit, Remove, differing, new
from pyovn.schemas import ic_nb, ic_sb, nb
from pyovn.schemas.ic_nb_settings import InterconnectOptions

ADVERTISING_TABLES = (
    (ic_sb.Gateway, "availability_zone"),
    (ic_sb.PortBinding, "availability_zone"),
    (ic_sb.Route, "availability_zone"),
)
"""The IC southbound tables that hold the zones' advertisements, each with the column that names the
advertising zone.
"""


@dataclass(frozen=True, slots=True)
class Registered:
    """The Availability_Zone row of this zone, remembered across a rename."""

    uuid: str
    zone: str


REGISTERED = ""
"""The uuid of the only `Registered` row."""


@projection
def zone_name(db: Engine) -> str:
    """The zone's name from NB_Global; "" if the zone does not take part in interconnection."""
    rows = [db.get(nb.NBGlobal, ref) for ref in db.every(nb.NBGlobal)]
    return next((row.name for row in rows if row), "")


@projection
def probe_interval(db: Engine, table: type[nb.NBGlobal] | type[ic_nb.ICNBGlobal]) -> str:
    """The `ic_probe_interval` option in the global row of `table`; "" if it is not set."""
    rows = [db.get(table, ref) for ref in db.every(table)]
    return next((row.options.get(InterconnectOptions.ic_probe_interval, "") for row in rows if row), "")


@query
def my_zone(db: Engine) -> str | None:
    """The UUID of this zone's Availability_Zone row. None until the row exists; nothing is advertised before then.

    A zone that is given the name of another one keeps its own row, because both would undo each other's advertisements
    without end.
    """
    name = zone_name(db)
    registered = db.get(Registered, REGISTERED)
    found = db.find(ic_sb.AvailabilityZone, "name", name) if name else ()
    if found and registered and db.get(ic_sb.AvailabilityZone, registered.zone):
        return registered.zone
    return found[0] if found else None


def registration(db: Engine, _ref: str) -> Iterator[Edit]:
    """Creates the zone's Availability_Zone row and keeps its name up to date."""
    name = zone_name(db)
    registered = db.get(Registered, REGISTERED)
    row = db.get(ic_sb.AvailabilityZone, registered.zone) if registered else None
    if row is not None and not name:
        yield from withdrawal(db, row.uuid)
    elif row is not None and row.name != name and not db.find(ic_sb.AvailabilityZone, "name", name):
        yield from differing(row, name=name)
    elif row is None and name and my_zone(db) is None:
        yield new(ic_sb.AvailabilityZone, name=name)


def withdrawal(db: Engine, zone: str) -> Iterator[Edit]:
    """Removes the Availability_Zone row and all advertisements of a zone that has left the interconnection."""
    for table, column in ADVERTISING_TABLES:
        yield from (Remove(table, ref) for ref in db.find(table, column, zone))
    yield Remove(ic_sb.AvailabilityZone, zone)


def global_rows(db: Engine, _ref: str) -> Iterator[Edit]:
    """Creates the IC_NB_Global and IC_SB_Global rows if they are missing."""
    if my_zone(db) is not None:
        for table in (ic_nb.ICNBGlobal, ic_sb.ICSBGlobal):
            if not db.every(table):
                yield new(table)


def progress(db: Engine, ref: str) -> Iterator[Edit]:
    """Reports that this zone, and then all zones, have applied the IC northbound's `nb_ic_cfg`."""
    asked = db.get(ic_nb.ICNBGlobal, ref)
    zone = my_zone(db)
    mine = db.get(ic_sb.AvailabilityZone, zone) if zone else None
    if asked is None or mine is None:
        return
    goal = asked.nb_ic_cfg
    yield from differing(mine, nb_ic_cfg=goal)
    zones = [db.get(ic_sb.AvailabilityZone, other) for other in db.every(ic_sb.AvailabilityZone)]
    if all(row is not None and row.nb_ic_cfg == goal for row in zones):
        for other in db.every(ic_sb.ICSBGlobal):
            yield from differing(db.get(ic_sb.ICSBGlobal, other), nb_ic_cfg=goal)
        yield from differing(asked, sb_ic_cfg=goal)
