"""Records the dependencies of megaflows, and the changes that the revalidator has not processed yet.

There are two kinds of dependency. Ports, groups, meters and learned addresses have keys, and a change *invalidates* all megaflows
that depend on the key (its `followers`). OpenFlow flows are too many for that. Instead, a megaflow depends on its *route*: the table
partitions (see `classifier.py`) that its translation searched. Many megaflows share a route. A change of flows records their
matches, so that the revalidator can skip the megaflows whose packets cannot match the changed flows (`datapath/overlap.py`).
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from dataclasses import dataclass, field
from typing import Any, Generic, TypeAlias, TypeVar

from pyovn.core.coverage import Counter, counter
from pyovn.openflow.match import Match
from pyovn.packet import slot
from pyovn.vswitch.model.bits import WIDTHS
from pyovn.vswitch.model.classifier import Classifier, Partition

RECONFIGURED, FLOWS_CHANGED, PORT_TOGGLED = counter("rev_reconfigure"), counter("rev_flow_table"), counter("rev_port_toggled")
MAC_LEARNED, BOND_CHANGED = counter("rev_mac_learning"), counter("rev_bond")
STP_CHANGED, RSTP_CHANGED = counter("rev_stp"), counter("rev_rstp")
"""Counters for the causes of revalidator sweeps."""

Follower = TypeVar("Follower")

Dependency: TypeAlias = Hashable
"""The key of an object that can change, such as a group or a port."""
Place: TypeAlias = tuple[Classifier, int | None]
"""A table and a value of `metadata`. For a flow that does not match one exact value, the latter is None."""

MAX_MATCHES = 256
"""If more flows than this change for one table and `metadata` value, every megaflow whose translation searched there counts as
affected.
"""


@dataclass(slots=True, eq=False)
class Route(Generic[Follower]):
    """A sequence of table partitions, with the megaflows whose translation searched exactly these partitions in this order."""

    partitions: tuple[Partition, ...]
    followers: dict[Follower, None] = field(default_factory=dict)


@dataclass(slots=True, eq=False)
class FlowChanges:
    """The matches of flows that were added or removed."""

    matches: dict[Classifier, dict[int | None, list[Match]]] = field(default_factory=dict)
    """The matches, keyed by table and then by `metadata`."""
    version: int = 0
    """`Changes.version` after the last of these changes."""
    by_route: dict[Any, Any] = field(default_factory=dict)
    """A cache for `datapath/overlap.py`."""

    def add(self, place: Place, match: Match) -> None:
        """Record a changed flow's match. Beyond `MAX_MATCHES`, record a match that covers all packets with this `metadata` instead."""
        table, metadata = place
        matches = self.matches.setdefault(table, {}).setdefault(metadata, [])
        if len(matches) < MAX_MATCHES:
            matches.append(match)
        else:
            matches[0] = Match(() if metadata is None else ((slot.METADATA, metadata, WIDTHS[slot.METADATA]),))


@dataclass(slots=True, eq=False)
class Changes(Generic[Follower]):
    """All megaflows with their dependencies. Dictionaries are used as ordered sets."""

    every: dict[Follower, None] = field(default_factory=dict)
    followers: dict[Dependency, dict[Follower, None]] = field(default_factory=dict)
    routes: dict[tuple[Partition, ...], Route[Follower]] = field(default_factory=dict)
    routes_by_table: dict[Classifier, dict[int | None, dict[Route[Follower], None]]] = field(default_factory=dict)
    """The routes, keyed by the table and `metadata` of each of their partitions."""
    invalidated: dict[Follower, None] = field(default_factory=dict)
    """The megaflows that must be translated again."""
    obsolete: dict[Follower, None] = field(default_factory=dict)
    """The megaflows that must be deleted, because their key or a port number in them may now have a different meaning."""
    flows: list[FlowChanges] = field(default_factory=lambda: [FlowChanges()])
    """Batches of flow changes. The last batch collects new changes; the revalidator works on the preceding batch, if any."""
    version: int = 0
    """Incremented for each change that may affect a megaflow."""
    revalidated: int = 0
    """All megaflows are correct for the changes up to this version."""
    causes: set[Counter] = field(default_factory=set)
    """The counters to increment when the next sweep starts, one for each cause."""


def invalidate(changes: Changes[Follower], what: Dependency, cause: Counter = RECONFIGURED, *, removes: bool = False) -> None:
    """Record a change of one dependency. With `removes`, its megaflows are deleted instead of translated again."""
    # Keep the megaflows in `followers`, so that a later change can still make them obsolete.
    if followers := changes.followers.get(what):
        (changes.obsolete if removes else changes.invalidated).update(followers)
        changes.causes.add(cause)
        changes.version += 1


def invalidate_all(changes: Changes[Follower], *, removes: bool = False) -> None:
    """Record a change that any megaflow may depend on. With `removes`, all are deleted instead of translated again."""
    if changes.every:
        (changes.obsolete if removes else changes.invalidated).update(changes.every)
        changes.causes.add(RECONFIGURED)
        changes.version += 1


def flows_changed(changes: Changes[Follower], new: FlowChanges) -> None:
    """Record flows that have just become visible or invisible."""
    pending = changes.flows[-1]
    for table, by_metadata in new.matches.items():
        routes = changes.routes_by_table.get(table, {})
        followed = [each for each in by_metadata if routes and (each is None or each in routes or None in routes)]
        for metadata in followed:
            for match in by_metadata[metadata]:
                pending.add((table, metadata), match)
            pending.version = changes.version = changes.version + 1
            pending.by_route.clear()
            changes.causes.add(FLOWS_CHANGED)


def routes_through(changes: Changes[Follower], flows: FlowChanges) -> dict[Route[Follower], None]:
    """The sequences of table partitions (`Route`) in which a lookup could find these changed flows.

    Routes through a table's common partition count too, because a value of `metadata` may have had no partition at the time of the
    lookup.
    """
    affected: dict[Route[Follower], None] = {}
    for table, matches in flows.matches.items():
        routes = changes.routes_by_table.get(table, {})
        for metadata in routes if None in matches else (None, *matches):
            affected |= routes.get(metadata, {})
    return affected


def follow(
    changes: Changes[Follower], follower: Follower, dependencies: Iterable[Dependency], partitions: tuple[Partition, ...]
) -> Route[Follower]:
    """Register a megaflow with its dependency keys and the table partitions that its translation searched. Returns its `Route`."""
    changes.every[follower] = None
    for dependency in dependencies:
        changes.followers.setdefault(dependency, {})[follower] = None
    route = changes.routes.get(partitions)
    if route is None:
        route = changes.routes[partitions] = Route(partitions)
        for partition in dict.fromkeys(partitions):
            changes.routes_by_table.setdefault(partition.table, {}).setdefault(partition.metadata, {})[route] = None
    route.followers[follower] = None
    return route


def unfollow(changes: Changes[Follower], follower: Follower, dependencies: Iterable[Dependency], partitions: tuple[Partition, ...]) -> None:
    """Remove a megaflow from all indexes. This reverses `follow`."""
    del changes.every[follower]
    changes.invalidated.pop(follower, None)
    changes.obsolete.pop(follower, None)
    for dependency in dependencies:
        unlist(changes.followers, dependency, follower)
    route = changes.routes[partitions]
    del route.followers[follower]
    if route.followers:
        return
    del changes.routes[partitions]
    for partition in set(partitions):
        unlist(changes.routes_by_table[partition.table], partition.metadata, route)
    for table in {partition.table for partition in partitions}:
        if not changes.routes_by_table[table]:
            del changes.routes_by_table[table]


def unlist(index: dict[Any, dict[Any, None]], key: object, member: object) -> None:
    """Remove `member` from the set `index[key]`, and delete the set if it is then empty."""
    del index[key][member]
    if not index[key]:
        del index[key]
