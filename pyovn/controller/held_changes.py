"""Holds back the southbound changes of datapaths that wait for rows, so that each keeps its last complete state.

Datapaths share rows: one transaction may replace a flow of one switch by a flow that it shares with a waiting one. So a change is also held
if it has a subject in common with a held change. Subjects are the uuids of datapaths and their groups, and the names of ports and sets.

The state of hosts has no subjects and is never held: chassis, gateway groups, BFD, MAC bindings, health checks, and changes of existing
ports, such as claims.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from operator import attrgetter

from pyovn.controller.binding.local_datapaths import local_datapaths, local_members
from pyovn.controller.lflow.address_sets import SET_NAMES
from pyovn.controller.lflow.names import PORT_GROUP_NAMES
from pyovn.controller.lflow.variables import expanded
from pyovn.controller.needs import BALANCER_GROUPS, SET_USERS, Clause, names_sets
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.engine.history import NetChanges, add_to
from pyovn.query import Engine
from pyovn.schemas import sb

_identity = attrgetter("logical_port", "type", "datapath", "tunnel_key")


class HeldChanges:
    """The changes that the agent has not seen yet. `db` has the newest rows."""

    def __init__(self, db: Engine) -> None:
        self.subjects: set[str] = set()
        """The subjects whose changes are held."""
        self._db = db
        self._held: NetChanges = {}

    def hold(self, changes: Iterable[Change]) -> None:
        """Hold all of these changes, until the next `release`."""
        add_to(self._held, changes)

    def release(self, changes: list[Change], waiting: set[str]) -> list[Change]:
        """Given new changes and the datapaths that wait, return all changes that need not wait."""
        self.subjects = set(waiting)
        if not waiting and not self._held:
            return changes
        self.hold(changes)
        free, self._held = self._held, {}
        if waiting:
            for key in self._entangled(free):
                self._held[key] = free.pop(key)
        return list(free.values())

    def _entangled(self, changes: NetChanges) -> dict[tuple[str, str], None]:
        """The changes that are connected to the waiting subjects, whose subjects then wait too."""
        subjects = {key: tuple(_subjects(self._db, change)) for key, change in changes.items()}
        by_subject: dict[str, list[tuple[str, str]]] = {}
        for key, some in subjects.items():
            for subject in some:
                by_subject.setdefault(subject, []).append(key)
        found: dict[tuple[str, str], None] = {}
        unvisited = sorted(self.subjects)
        while unvisited:
            for key in by_subject.pop(unvisited.pop(), ()):
                if key not in found:
                    found[key] = None
                    unvisited += subjects[key]
                    self.subjects.update(subjects[key])
        return found


def _subjects(db: Engine, change: Change) -> Iterable[str]:
    table, uuid, old, new = change
    if table is sb.PortBinding and old and new and _identity(old) == _identity(new):
        return ()
    if table is sb.LogicalDPGroup:
        before, after = (set(row.datapaths) if isinstance(row, sb.LogicalDPGroup) else set() for row in (old, new))
        # A datapath that leaves the group is no longer among the users of its flows' sets.
        flows = (db.get(sb.LogicalFlow, ref) for ref in db.find(sb.LogicalFlow, "logical_dp_group", uuid)) if before - after else ()
        return (uuid, *sorted(before ^ after), *(name for flow in flows if flow for name in _names(expanded(db, flow.match))))
    if table in (sb.ACLID, sb.Meter, sb.MeterBand):
        # The flows of any datapath may still use a deleted row.
        return sorted(local_datapaths(db)) if new is None else ()
    return [subject for row in (old, new) for subject in _subjects_of(db, row)]


def _subjects_of(db: Engine, row: object) -> Iterator[str]:
    match row:
        case sb.LogicalFlow():
            yield from (row.logical_datapath,) if row.logical_datapath else _group(db, row.logical_dp_group)
            yield from _names(expanded(db, row.match)) if names_sets(row) else ()
        case sb.PortBinding():
            yield from (row.datapath, row.logical_port)
        case sb.MulticastGroup():
            yield row.datapath
        case sb.DatapathBinding():
            yield row.uuid
        case sb.AddressSet():
            yield from (row.name, *SET_USERS(db, Clause(sb.AddressSet, "name", "==", row.name)))
        case sb.PortGroup():
            # Flows name a datapath's part of a group without the datapath's key.
            key, _, name = row.name.partition("_")
            yield from (name if key.isdecimal() else row.name, *SET_USERS(db, Clause(sb.PortGroup, "name", "==", row.name)))
        case sb.LoadBalancer():
            yield from row.datapaths
            yield from (subject for column in BALANCER_GROUPS for subject in _group(db, getattr(row, column)))
        case sb.ChassisTemplateVar():
            yield from sorted(local_datapaths(db))
            yield from (name for value in row.variables.values() for name in (value, *_names(value)))


def _group(db: Engine, ref: str | None) -> tuple[str, ...]:
    return (ref, *local_members(db, ref)) if ref else ()


def _names(text: str) -> list[str]:
    return SET_NAMES.findall(text) + PORT_GROUP_NAMES.findall(text)
