"""Records the dependencies of megaflows, and the changes that the revalidator has not processed yet.

There are two kinds of dependency. Ports, groups, meters and learned addresses have keys, and a change *invalidates* all
megaflows that depend on the key (its `followers`). OpenFlow flows are too many for that. Instead, a megaflow depends on
its *route*: the table partitions (see `classifier.py`) that its translation searched. Many megaflows share a route. A
change of flows records their matches, so that the revalidator can skip the megaflows whose packets cannot match the
changed flows (`datapath/overlap.py`).

Recording a change visits no megaflow. The change gets a version, and concerns only the megaflows with a lower
`Megaflow.version`.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator
from typing import Any, Final, Generic, TypeAlias, TypeVar

from pyovn.core.budget import Steps
from pyovn.core.coverage import Counter, counter
from pyovn.openflow.match import Match
from pyovn.vswitch.model.classifier import Classifier, Partition, taken

RECONFIGURED = counter("rev_reconfigure")
FLOWS_CHANGED = counter("rev_flow_table")
PORT_TOGGLED = counter("rev_port_toggled")
MAC_LEARNED = counter("rev_mac_learning")
BOND_CHANGED = counter("rev_bond")
GROUPS_LEARNED = counter("rev_mcast_snooping")
STP_CHANGED, RSTP_CHANGED = counter("rev_stp"), counter("rev_rstp")
"""Counters for the causes of revalidator sweeps."""

Follower = TypeVar("Follower")

Dependency: TypeAlias = Hashable
"""The key of an object that can change, such as a group or a port."""
Place: TypeAlias = tuple[Classifier, int | None]
"""A table and a value of `metadata`. For a flow that does not match one exact value, the latter is None."""

EVERYTHING: Final = ("", "everything")
"""The dependency key that stands for all megaflows."""

MAX_MATCHES: Final = 10_000
"""If more flows than this change for one table and `metadata` value, every megaflow whose translation searched there
counts as affected.
"""
FEW_FLOWS: Final = 100
"""A change of at most this many flows joins the latest batch of changes. A larger one becomes a batch itself."""


class Route(Generic[Follower]):
    """A sequence of table partitions, with the megaflows whose translation searched exactly these partitions in this
    order.
    """

    def __init__(self, partitions: tuple[Partition, ...]) -> None:
        self.partitions = partitions
        self.followers: dict[Follower, None] = {}


class ChangedMatches:
    """The matches of the changed flows of one table and `metadata` value."""

    def __init__(self) -> None:
        self.count = 0
        self.unindexed: list[Match] = []
        self.index: Any = {}
        """The matches that `datapath/overlap.py` has taken from `unindexed`."""


class FlowChanges:
    """The matches of flows that were added or removed."""

    def __init__(self) -> None:
        self.matches: dict[Classifier, dict[int | None, ChangedMatches]] = {}
        """The matches, keyed by table and then by `metadata`."""
        self.count = 0
        self.version = 0
        """`Changes.version` after the last of these changes."""
        self.by_route: dict[int, Any] = {}
        """A cache for `datapath/overlap.py`."""

    def add(self, place: Place, match: Match) -> None:
        """Record a changed flow's match. Beyond `MAX_MATCHES`, only count it."""
        table, metadata = place
        by_metadata = _inner(self.matches, table)
        changed: ChangedMatches | None = by_metadata.get(metadata)
        if changed is None:
            changed = by_metadata[metadata] = ChangedMatches()
            self.by_route.clear()
        self.count += 1
        changed.count += 1
        if changed.count <= MAX_MATCHES:
            changed.unindexed.append(match)

    def extend(self, other: FlowChanges) -> None:
        """Record the matches of `other`, which has not been indexed."""
        for table, by_metadata in other.matches.items():
            for metadata, changed in by_metadata.items():
                for match in changed.unindexed:
                    self.add((table, metadata), match)

    def release(self) -> Steps:
        """Free the matches. Freeing many at once would be a long step."""
        if self.count > FEW_FLOWS or len(self.by_route) > FEW_FLOWS:
            indexes: list[dict[Any, Any]] = [self.by_route, *self.matches.values()]
            for index in indexes:
                while index:
                    index.popitem()
                    yield


class Changes(Generic[Follower]):
    """All megaflows with their dependencies. Dictionaries are used as ordered sets."""

    def __init__(self) -> None:
        self.every: dict[Follower, None] = {}
        self.followers: dict[Dependency, dict[Follower, None]] = {}
        self.routes: dict[tuple[Partition, ...], Route[Follower]] = {}
        self.routes_by_table: dict[Classifier, dict[int | None, dict[Route[Follower], None]]] = {}
        """The routes, keyed by the table and `metadata` of each of their partitions."""
        self.invalidated: dict[Dependency, int] = {}
        """The dependencies whose megaflows must be translated again, each with the version of its last change."""
        self.obsolete: dict[Dependency, int] = {}
        """Likewise for the megaflows that must be deleted, because their key or a port number in them may now have
        another meaning.
        """
        self.flows = [FlowChanges()]
        """Batches of flow changes. The last batch collects new changes; the revalidator works on preceding batches, if
        any.
        """
        self.version = 0
        """Incremented for each change that may affect a megaflow."""
        self.revalidated = 0
        """All megaflows are correct for the changes up to this version."""
        self.causes: set[Counter] = set()
        """The counters to increment when the next sweep starts, one for each cause."""


def invalidate(
    changes: Changes[Follower], what: Dependency, cause: Counter = RECONFIGURED, *, removes: bool = False
) -> None:
    """Record a change of one dependency. With `removes`, its megaflows are deleted instead of translated again."""
    if _followers_of(changes, what):
        changes.causes.add(cause)
        changes.version += 1
        (changes.obsolete if removes else changes.invalidated)[what] = changes.version


def invalidate_all(changes: Changes[Follower], *, removes: bool = False) -> None:
    """Record a change that any megaflow may depend on. With `removes`, all are deleted instead of translated again."""
    invalidate(changes, EVERYTHING, removes=removes)


def _followers_of(changes: Changes[Follower], what: Dependency) -> dict[Follower, None] | None:
    return changes.every if what == EVERYTHING else changes.followers.get(what)


def has_changed(changed: dict[Dependency, int], dependencies: tuple[Dependency, ...], since: int) -> bool:
    """Whether `changed`, which is `Changes.invalidated` or `Changes.obsolete`, has one of these dependencies with a
    later version.
    """
    if not changed:
        return False
    for dependency in dependencies:
        if changed.get(dependency, 0) > since:
            return True
    return changed.get(EVERYTHING, 0) > since


def flows_changed(changes: Changes[Follower], new: FlowChanges) -> None:
    """Record flows that have just become visible or invisible. This may take the matches out of `new`."""
    if not _is_searched(changes, new):
        return
    if new.count > FEW_FLOWS:
        pending = FlowChanges()
        pending.matches, pending.count, new.matches = new.matches, new.count, {}
        changes.flows.append(pending)
    else:
        pending = changes.flows[-1]
        pending.extend(new)
    changes.version += 1
    pending.version = changes.version
    changes.causes.add(FLOWS_CHANGED)


def _is_searched(changes: Changes[Follower], flows: FlowChanges) -> bool:
    """Whether any megaflow's translation has searched where one of these flows is."""
    for table, by_metadata in flows.matches.items():
        routes = changes.routes_by_table.get(table)
        if routes and (None in routes or None in by_metadata or not routes.keys().isdisjoint(by_metadata.keys())):
            return True
    return False


def followers_of_keys(changes: Changes[Follower], changed: dict[Dependency, int]) -> Iterator[Follower | None]:
    """The megaflows of the dependencies in `changed`, which is `Changes.invalidated` or `Changes.obsolete`.

    The caller must deal with each, and may pause after each item. A dependency leaves `changed` after its last
    megaflow, unless it has changed again.
    """
    for what in list(changed):
        version = changed[what]
        yield from taken(list(_followers_of(changes, what) or ()))
        if changed[what] == version:
            del changed[what]
        yield None


def followers_of_flows(changes: Changes[Follower], flows: FlowChanges) -> Iterator[Follower | None]:
    """The megaflows whose lookups could find these changed flows. The caller may pause after each item.

    Routes through a table's common partition count too, because a value of `metadata` may have had no partition at the
    time of the lookup.
    """
    visited: set[Route[Follower]] = set()
    for table, matches in flows.matches.items():
        routes = changes.routes_by_table.get(table, {})
        for metadata in list(routes) if None in matches else [None, *matches]:
            yield from _followers_of_routes(list(routes.get(metadata, ())), visited)


def _followers_of_routes(routes: list[Route[Follower]], visited: set[Route[Follower]]) -> Iterator[Follower | None]:
    for route in routes:
        if route in visited:
            yield None
        else:
            visited.add(route)
            yield from taken(list(route.followers))
    yield None


def follow(
    changes: Changes[Follower],
    follower: Follower,
    dependencies: Iterable[Dependency],
    partitions: tuple[Partition, ...],
) -> Route[Follower]:
    """Register a megaflow with its dependency keys and the table partitions that its translation searched.

    Returns its `Route`.
    """
    changes.every[follower] = None
    for dependency in dependencies:
        _inner(changes.followers, dependency)[follower] = None
    route = changes.routes.get(partitions)
    if route is None:
        route = changes.routes[partitions] = Route(partitions)
        for partition in partitions:
            if not partition.routes:
                partition.routes = _inner(_inner(changes.routes_by_table, partition.table), partition.metadata)
            partition.routes[route] = None
    route.followers[follower] = None
    return route


def _inner(index: dict[Any, Any], key: object) -> dict[Any, Any]:
    """Like `index.setdefault(key, {})`, which would make a dictionary every time."""
    found: dict[Any, Any] | None = index.get(key)
    if found is None:
        found = index[key] = {}
    return found


def unfollow(
    changes: Changes[Follower],
    follower: Follower,
    dependencies: Iterable[Dependency],
    partitions: tuple[Partition, ...],
) -> None:
    """Remove a megaflow from all indexes. This reverses `follow`."""
    del changes.every[follower]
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
