"""Records the dependencies of megaflows, and the changes that the revalidator has not processed yet.

There are two kinds of dependency. Ports, groups, meters and learned addresses have keys, and a change *invalidates* all
megaflows that depend on the key (`dependents`). OpenFlow flows are too many for that. Instead, a megaflow depends on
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
from pyovn.vswitch.model.classifier import Classifier, Partition, drain

RECONFIGURED = counter("rev_reconfigure")
FLOWS_CHANGED = counter("rev_flow_table")
PORT_TOGGLED = counter("rev_port_toggled")
MAC_LEARNED = counter("rev_mac_learning")
BOND_CHANGED = counter("rev_bond")
GROUPS_LEARNED = counter("rev_mcast_snooping")
STP_CHANGED = counter("rev_stp")
RSTP_CHANGED = counter("rev_rstp")
"""Counters for the causes of revalidator sweeps."""

Dependent = TypeVar("Dependent")
"""The type of megaflows, which belongs to a higher layer."""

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


class Route(Generic[Dependent]):
    """A sequence of table partitions, and the megaflows whose translation searched exactly this sequence."""

    def __init__(self, partitions: tuple[Partition, ...]) -> None:
        self.partitions = partitions
        self.dependents: dict[Dependent, None] = {}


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
        by_metadata = _dict_at(self.matches, table)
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


class Changes(Generic[Dependent]):
    """All megaflows with their dependencies. Dictionaries are used as ordered sets."""

    def __init__(self) -> None:
        self.every: dict[Dependent, None] = {}
        self.dependents: dict[Dependency, dict[Dependent, None]] = {}
        self.routes: dict[tuple[Partition, ...], Route[Dependent]] = {}
        self.routes_by_table: dict[Classifier, dict[int | None, dict[Route[Dependent], None]]] = {}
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
    changes: Changes[Dependent], dependency: Dependency, cause: Counter = RECONFIGURED, *, removes: bool = False
) -> None:
    """Record a change of one dependency. With `removes`, its megaflows are deleted instead of translated again."""
    if not _dependents_of(changes, dependency):
        return
    changes.causes.add(cause)
    changes.version += 1
    if removes:
        changes.obsolete[dependency] = changes.version
    else:
        changes.invalidated[dependency] = changes.version


def invalidate_all(changes: Changes[Dependent], *, removes: bool = False) -> None:
    """Record a change that any megaflow may depend on. With `removes`, all are deleted instead of translated again."""
    invalidate(changes, EVERYTHING, removes=removes)


def _dependents_of(changes: Changes[Dependent], dependency: Dependency) -> dict[Dependent, None] | None:
    return changes.every if dependency == EVERYTHING else changes.dependents.get(dependency)


def has_changed(changed: dict[Dependency, int], dependencies: tuple[Dependency, ...], since: int) -> bool:
    """Whether one of the dependencies has changed after version `since`.

    `changed` is `Changes.invalidated` or `Changes.obsolete`.
    """
    if not changed:
        return False
    for dependency in dependencies:
        if changed.get(dependency, 0) > since:
            return True
    return changed.get(EVERYTHING, 0) > since


def flows_changed(changes: Changes[Dependent], new: FlowChanges) -> None:
    """Record flows that have just become visible or invisible. This may take the matches out of `new`."""
    if not _is_searched(changes, new):
        return

    if new.count > FEW_FLOWS:
        # Move the matches, because copying them would be a long step.
        batch = FlowChanges()
        batch.matches = new.matches
        batch.count = new.count
        new.matches = {}
        changes.flows.append(batch)
    else:
        batch = changes.flows[-1]
        batch.extend(new)

    changes.version += 1
    batch.version = changes.version
    changes.causes.add(FLOWS_CHANGED)


def _is_searched(changes: Changes[Dependent], flows: FlowChanges) -> bool:
    """Whether any megaflow's translation has searched where one of these flows is."""
    for table, by_metadata in flows.matches.items():
        routes = changes.routes_by_table.get(table)
        if not routes:
            continue
        # A route through the common partition, or a flow for any `metadata`, may concern every value.
        if None in routes or None in by_metadata:
            return True
        if not routes.keys().isdisjoint(by_metadata.keys()):
            return True
    return False


def dependents_of_keys(changes: Changes[Dependent], changed: dict[Dependency, int]) -> Iterator[Dependent | None]:
    """The megaflows of the dependencies in `changed`, which is `Changes.invalidated` or `Changes.obsolete`.

    The caller must deal with each, and may pause after each item. A dependency leaves `changed` after its last
    megaflow, unless it has changed again.
    """
    for dependency in list(changed):
        version = changed[dependency]
        megaflows = list(_dependents_of(changes, dependency) or ())
        yield from drain(megaflows)
        if changed[dependency] == version:
            del changed[dependency]
        yield None


def dependents_of_flows(changes: Changes[Dependent], flows: FlowChanges) -> Iterator[Dependent | None]:
    """The megaflows whose lookups could find these changed flows. The caller may pause after each item.

    Routes through a table's common partition count too, because a value of `metadata` may have had no partition at the
    time of the lookup.
    """
    visited: set[Route[Dependent]] = set()
    for table, matches in flows.matches.items():
        routes = changes.routes_by_table.get(table, {})
        if None in matches:
            metadata_values = list(routes)
        else:
            metadata_values = [None, *matches]
        for metadata in metadata_values:
            yield from _dependents_of_routes(list(routes.get(metadata, ())), visited)


def _dependents_of_routes(routes: list[Route[Dependent]], visited: set[Route[Dependent]]) -> Iterator[Dependent | None]:
    for route in routes:
        if route in visited:
            yield None
        else:
            visited.add(route)
            yield from drain(list(route.dependents))
    yield None


def register(
    changes: Changes[Dependent],
    megaflow: Dependent,
    dependencies: Iterable[Dependency],
    partitions: tuple[Partition, ...],
) -> Route[Dependent]:
    """Register a megaflow with its dependency keys and the table partitions that its translation searched.

    Returns its `Route`.
    """
    changes.every[megaflow] = None
    for dependency in dependencies:
        _dict_at(changes.dependents, dependency)[megaflow] = None

    route = changes.routes.get(partitions)
    if route is None:
        route = changes.routes[partitions] = Route(partitions)
        for partition in partitions:
            if not partition.routes:
                by_metadata = _dict_at(changes.routes_by_table, partition.table)
                partition.routes = _dict_at(by_metadata, partition.metadata)
            partition.routes[route] = None
    route.dependents[megaflow] = None
    return route


def _dict_at(index: dict[Any, Any], key: object) -> dict[Any, Any]:
    """Like `index.setdefault(key, {})`, which would make a dictionary every time."""
    inner: dict[Any, Any] | None = index.get(key)
    if inner is None:
        inner = index[key] = {}
    return inner


def unregister(
    changes: Changes[Dependent],
    megaflow: Dependent,
    dependencies: Iterable[Dependency],
    partitions: tuple[Partition, ...],
) -> None:
    """Remove a megaflow from all indexes. This reverses `register`."""
    del changes.every[megaflow]
    for dependency in dependencies:
        unlist(changes.dependents, dependency, megaflow)

    route = changes.routes[partitions]
    del route.dependents[megaflow]
    if route.dependents:
        return

    # The route has lost its last megaflow.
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
