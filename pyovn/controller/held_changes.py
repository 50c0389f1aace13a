"""Holds back the southbound changes of datapaths that wait for rows, so that each datapath keeps its last complete
state.

Datapaths share rows: one transaction may replace a flow of one logical switch by a flow that is shared with a waiting
switch. So a change is also held if it has a subject in common with a held change. The subjects of a change are the
objects that it concerns: the uuids of datapaths and groups, the tunnel keys of datapaths, and the names of ports,
address sets and port groups.

A packet crosses linked datapaths, and a transaction may move a filter from one to another. So linked datapaths wait
together. Provider networks link all tenants, so less is held across them: only the changes that came in the same update
as a held change. The server never splits a transaction, so each transaction takes effect as a whole.

Rows that describe the state of hosts have no subjects and are never held: chassis, HA chassis groups, BFD, MAC
bindings, health checks, and the claims of existing ports. There are two exceptions. The deletion of an HA chassis group
is held while a change to a port that used the group is held. And a VM's port that arrives on a waiting datapath is
postponed, because its ACLs may be among the held changes.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain, count

from pyovn.controller.binding.links import LINKS, peer_of
from pyovn.controller.binding.local_datapaths import is_local, local_datapaths, local_members
from pyovn.controller.binding.ports import VIF, is_here
from pyovn.controller.facts import Fact, Postponed
from pyovn.controller.host.interfaces import INTERFACES
from pyovn.controller.lflow.address_sets import SET_NAMES
from pyovn.controller.lflow.names import PORT_GROUP_NAMES
from pyovn.controller.lflow.variables import expand_variables, text_with_sets
from pyovn.controller.needs import BALANCER_GROUPS, NESTED, SET_USERS, Clause, names_sets
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.engine.history import NetChanges, add_to
from pyovn.query import Engine, each, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions

Key = tuple[str, str]
"""The table and uuid of a row."""


def _settings(row: sb.PortBinding) -> tuple[object, ...]:
    """The columns and options that decide which packets the port admits, and into which datapath."""
    return (
        row.logical_port,
        row.type,
        row.datapath,
        row.tunnel_key,
        row.port_security,
        row.parent_port,
        row.tag,
        PortOptions.peer(row.options),
        PortOptions.chassis_redirect_port(row.options),
    )


def _if_here(db: Engine, ref: str) -> Iterator[str]:
    if (row := db.get(sb.PortBinding, ref)) and row.type == VIF and is_here(db, ref):
        yield ref


def _plugged(db: Engine, name: str) -> Iterator[str]:
    for ref in db.find(sb.PortBinding, "logical_port", name):
        yield from _if_here(db, ref)


PLUGGED = each((INTERFACES, _plugged), (NESTED, _if_here))
"""The ports of this host's VMs, and those nested in them."""


def _localnet(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    if row := db.get(sb.PortBinding, ref):
        yield row.datapath, ref


LOCALNETS = index((some(sb.PortBinding, lambda row: row.type == "localnet"), _localnet))
"""The localnet ports, by datapath."""


@query
def _joined_to_providers(db: Engine) -> frozenset[str]:
    """The local provider networks, and all local datapaths that are linked to them, directly or indirectly."""
    joined = {datapath for datapath in local_datapaths(db) if LOCALNETS(db, datapath)}
    unvisited = list(joined)
    while unvisited:
        new = set(_peers(db, unvisited.pop())) - joined
        joined |= new
        unvisited += new
    return frozenset(joined)


class HeldChanges:
    """The southbound changes that are withheld from flow computation.

    `db` has the newest rows, including these changes.
    """

    def __init__(self, db: Engine) -> None:
        self.subjects: set[str] = set()
        """The uuids, keys and names of the objects whose changes are held. The module's docstring calls
        them subjects.
        """
        self._db = db
        self._held: NetChanges = {}
        self._updates: dict[Key, list[str]] = {}
        """For each held row, the monitor updates that changed it. Rows that one update changed are held together across
        provider networks.
        """
        self._numbers = count()
        self._postponed: dict[str, Postponed] = {}

    def hold(self, changes: Iterable[Change]) -> None:
        """Hold all of these changes, until the next `release`."""
        add_to(self._held, changes)

    def release(self, changes: list[Change], waiting: set[str]) -> list[Change]:
        """Take new changes and the datapaths that still wait for rows; return all new and held changes that can be
        applied now.
        """
        self.subjects = set(waiting)
        if not waiting and not self._held:
            return changes
        self.hold(changes)
        free, self._held = self._held, {}
        if waiting:
            update = f"update {next(self._numbers)}"
            for change in changes:
                self._updates.setdefault((change.table.__table__, change.uuid), []).append(update)
            for key in self._entangled(free):
                self._held[key] = free.pop(key)
        self._updates = {key: self._updates[key] for key in self._held if key in self._updates}
        return list(free.values())

    def postpone_ports(self) -> list[Fact]:
        """Postpone the binding of VM ports that arrive on a datapath with held changes, until those changes are
        released. Returns the changes to the `Postponed` facts.
        """
        ended = [ref for ref, fact in self._postponed.items() if fact.datapath not in self.subjects]
        facts = [Fact(Postponed, ref, self._postponed.pop(ref), None) for ref in ended]
        for ref in self._db.take(PLUGGED).gained:
            row = self._db.get(sb.PortBinding, ref)
            if row and row.datapath in self.subjects and ref not in self._postponed:
                self._postponed[ref] = Postponed(row.datapath)
                facts.append(Fact(Postponed, ref, None, self._postponed[ref]))
        return facts

    def _entangled(self, changes: NetChanges) -> dict[Key, None]:
        """The changes that must be held: those that share a subject with `self.subjects`, directly or through other
        changes. Adds their subjects to `self.subjects`.
        """
        subjects = {key: tuple(_subjects(self._db, change)) for key, change in changes.items()}
        by_subject: dict[str, list[Key]] = {}
        joined = _joined_to_providers(self._db)
        for key, own in subjects.items():
            if not joined.isdisjoint(own):
                subjects[key] = (*own, *self._updates.get(key, ()))
            for subject in subjects[key]:
                by_subject.setdefault(subject, []).append(key)
        connected: dict[Key, None] = {}
        unvisited = sorted(self.subjects)
        while unvisited:
            subject = unvisited.pop()
            keys = [key for key in by_subject.pop(subject, ()) if key not in connected]
            connected.update(dict.fromkeys(keys))
            for other in chain(_linked(self._db, subject), *(subjects[key] for key in keys)):
                if other not in self.subjects:
                    self.subjects.add(other)
                    unvisited.append(other)
        return connected


def _linked(db: Engine, subject: str) -> tuple[str, ...]:
    """The local datapaths whose changes must be held together with `subject` because they are linked to it. Provider
    networks are exempt.
    """
    return _linked_to(db, subject) if is_local(db, subject) else ()


@query
def _linked_to(db: Engine, datapath: str) -> tuple[str, ...]:
    return () if LOCALNETS(db, datapath) else tuple(peer for peer in _peers(db, datapath) if not LOCALNETS(db, peer))


def _peers(db: Engine, datapath: str) -> list[str]:
    """The datapaths in use here that are linked to this one."""
    peers = (db.get(sb.PortBinding, peer_of(db, ref) or "") for ref in LINKS(db, datapath))
    return [peer.datapath for peer in peers if peer and is_local(db, peer.datapath)]


def _subjects(db: Engine, change: Change) -> Iterable[str]:
    """The uuids, keys and names of the objects that a change concerns. A change without any is never held."""
    table, uuid, old, new = change
    if isinstance(old, sb.PortBinding) and isinstance(new, sb.PortBinding) and _settings(old) == _settings(new):
        return ()
    if table is sb.LogicalDPGroup:
        before, after = (set(row.datapaths) if isinstance(row, sb.LogicalDPGroup) else set() for row in (old, new))
        # If a datapath leaves the group, add the address sets and port groups of the group's flows here: the index no
        # longer links them to that datapath.
        flows = (
            (db.get(sb.LogicalFlow, ref) for ref in db.find(sb.LogicalFlow, "logical_dp_group", uuid))
            if before - after
            else ()
        )
        return (
            uuid,
            *sorted(before ^ after),
            *(name for flow in flows if flow for name in _names(expand_variables(db, flow.match))),
        )
    if new is None and isinstance(old, (sb.HAChassisGroup, sb.HAChassis)):
        return (uuid, *old.ha_chassis) if isinstance(old, sb.HAChassisGroup) else (uuid,)
    if table in (sb.ACLID, sb.Meter, sb.MeterBand):
        # Hold a deletion while any local datapath waits, because its installed flows may still use the row.
        return sorted(local_datapaths(db)) if new is None else ()
    subjects = [subject for row in (old, new) for subject in _subjects_of(db, row)]
    return [*subjects, old.ha_chassis_group] if isinstance(old, sb.PortBinding) and old.ha_chassis_group else subjects


def _subjects_of(db: Engine, row: object) -> Iterator[str]:
    match row:
        case sb.LogicalFlow():
            if row.logical_datapath:
                yield row.logical_datapath
            else:
                yield from _group(db, row.logical_dp_group)
            if names_sets(row):
                yield from _names(text_with_sets(db, row))
        case sb.PortBinding():
            yield from (row.datapath, row.logical_port)
        case sb.MulticastGroup():
            yield row.datapath
        case sb.DatapathBinding():
            yield from (row.uuid, f"key {row.tunnel_key}")
        case sb.AddressSet():
            yield from (row.name, *SET_USERS(db, Clause(sb.AddressSet, "name", "==", row.name)))
        case sb.PortGroup():
            # Flows refer to a port group by its name without the datapath's key.
            key, _, name = row.name.partition("_")
            yield from (name, f"key {key}") if key.isdecimal() else (row.name,)
            yield from SET_USERS(db, Clause(sb.PortGroup, "name", "==", row.name))
        case sb.LoadBalancer():
            yield from row.datapaths
            yield from (subject for column in BALANCER_GROUPS for subject in _group(db, getattr(row, column)))
        case sb.ChassisTemplateVar():
            yield from sorted(local_datapaths(db))
            yield from (name for value in row.variables.values() for name in (value, *_names(value)))


def _group(db: Engine, ref: str | None) -> tuple[str, ...]:
    if not ref:
        return ()
    # Do not query a deleted group. The result would never become outdated, so the engine would keep it for long.
    if db.get(sb.LogicalDPGroup, ref) is None:
        return (ref,)
    return (ref, *local_members(db, ref))


def _names(text: str) -> list[str]:
    return SET_NAMES.findall(text) + PORT_GROUP_NAMES.findall(text)
