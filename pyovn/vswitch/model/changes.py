"""Records the dependencies of megaflows, and the changes that the revalidator has not processed yet.

There are two kinds of dependency. Ports, groups, meters and learned addresses have keys, and a change *invalidates* all
megaflows that depend on the key (`dependents`). OpenFlow flows are too many for that. Instead, a megaflow depends on
its *route*: the table partitions (see `classifier.py`) that its translation searched. Many megaflows share a route. A
change of flows records these flows, so that the revalidator can skip the megaflows whose packets cannot hit them
(`datapath/overlap.py`).

Recording a change visits no megaflow. The change gets a version, and concerns only the megaflows with a lower
`Megaflow.version`.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator
from typing import Any, Final, final

from pyovn.core.budget import Steps
from pyovn.core.coverage import Counter, counter
from pyovn.vswitch.model.classifier import Classifier, Partition, drain, metadata_of
from pyovn.vswitch.model.rule import Rule

RECONFIGURED = counter("rev_reconfigure")
FLOWS_CHANGED = counter("rev_flow_table")
PORT_TOGGLED = counter("rev_port_toggled")
MAC_LEARNED = counter("rev_mac_learning")
BOND_CHANGED = counter("rev_bond")
GROUPS_LEARNED = counter("rev_mcast_snooping")
STP_CHANGED = counter("rev_stp")
RSTP_CHANGED = counter("rev_rstp")
"""Counters for the causes of revalidator sweeps."""

type Dependency = Hashable
"""The key of an object that can change, such as a group or a port."""

EVERYTHING: Final = ("", "everything")
"""The dependency key that stands for all megaflows."""

MAX_MATCHES: Final = 10_000
"""If more flows than this change for one table and `metadata` value, every megaflow whose translation searched there
counts as affected.
"""
FEW_FLOWS: Final = 100
"""A change of at most this many flows joins the latest batch of changes. A larger one becomes a batch itself."""


@final
class Route[Dependent]:
    """A sequence of table partitions, and the megaflows whose translation searched exactly this sequence."""

    def __init__(self, partitions: tuple[Partition, ...]) -> None:
        self.partitions = partitions
        self.dependents: dict[Dependent, None] = {}


@final
class Routes[Dependent]:
    """The routes through one table and `metadata` value, each as often as it passes there.

    A new route joins dozens of these, and a list makes that much cheaper than a set would. So a route that has lost its
    megaflows stays listed, until there are more such routes than others.
    """

    def __init__(self) -> None:
        self.listed: list[Route[Dependent]] = []
        self.in_use = 0
        """The number of listed routes that have megaflows."""


class ChangedFlows:
    """The changed flows of one table and `metadata` value."""

    def __init__(self, table: Classifier, number: int) -> None:
        self.table = table
        self.number = number
        """The number of the table in its bridge."""
        self.count = 0
        self.unindexed: list[Rule] = []
        self.index: Any = {}
        """The flows that `datapath/overlap.py` has taken from `unindexed`."""


class FlowChanges:
    """The flows that were added or removed."""

    def __init__(self) -> None:
        self.matches: dict[Classifier, dict[int | None, ChangedFlows]] = {}
        """The flows, keyed by table and then by `metadata`. That is None for a flow that does not match one exact
        value.
        """
        self.count = 0
        self.version = 0
        """`Changes.version` after the last of these changes."""
        self.by_route: dict[int, Any] = {}
        """A cache for `datapath/overlap.py`."""

    def add(self, table: Classifier, rule: Rule) -> None:
        """Record a changed flow. Beyond `MAX_MATCHES`, only count it."""
        metadata = metadata_of(rule.match)
        by_metadata = _dict_at(self.matches, table)
        changed: ChangedFlows | None = by_metadata.get(metadata)
        if changed is None:
            changed = by_metadata[metadata] = ChangedFlows(table, rule.table)
            self.by_route.clear()
        self.count += 1
        changed.count += 1
        if changed.count <= MAX_MATCHES:
            changed.unindexed.append(rule)

    def extend(self, other: FlowChanges) -> None:
        """Record the flows of `other`, which has not been indexed."""
        for table, by_metadata in other.matches.items():
            for changed in by_metadata.values():
                for rule in changed.unindexed:
                    self.add(table, rule)

    def release(self) -> Steps:
        """Free the flows. Freeing many at once would be a long step."""
        if self.count > FEW_FLOWS or len(self.by_route) > FEW_FLOWS:
            indexes: list[dict[Any, Any]] = [self.by_route, *self.matches.values()]
            for index in indexes:
                while index:
                    index.popitem()
                    yield


class Changes[Dependent]:
    """All megaflows with their dependencies. Dictionaries are used as ordered sets.

    `Dependent` is the type of megaflows, which belongs to a higher layer.
    """

    def __init__(self) -> None:
        self.every: dict[Dependent, None] = {}
        self.dependents: dict[Dependency, dict[Dependent, None]] = {}
        self.routes: dict[tuple[Partition, ...], Route[Dependent]] = {}
        self.routes_by_table: dict[Classifier, dict[int | None, Routes[Dependent]]] = {}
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


def invalidate[Dependent](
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


def invalidate_all[Dependent](changes: Changes[Dependent], *, removes: bool = False) -> None:
    """Record a change that any megaflow may depend on. With `removes`, all are deleted instead of translated again."""
    invalidate(changes, EVERYTHING, removes=removes)


def _dependents_of[Dependent](changes: Changes[Dependent], dependency: Dependency) -> dict[Dependent, None] | None:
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


def flows_changed[Dependent](changes: Changes[Dependent], new: FlowChanges) -> None:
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


def _is_searched[Dependent](changes: Changes[Dependent], flows: FlowChanges) -> bool:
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


def dependents_of_keys[Dependent](
    changes: Changes[Dependent], changed: dict[Dependency, int]
) -> Iterator[Dependent | None]:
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


def dependents_of_flows[Dependent](changes: Changes[Dependent], flows: FlowChanges) -> Iterator[Dependent | None]:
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
            through = routes.get(metadata)
            yield from _dependents_of_routes([] if through is None else through.listed.copy(), visited)


def _dependents_of_routes[Dependent](
    routes: list[Route[Dependent]], visited: set[Route[Dependent]]
) -> Iterator[Dependent | None]:
    for route in routes:
        if route in visited:
            yield None
        else:
            visited.add(route)
            yield from drain(list(route.dependents))
    yield None


def register[Dependent](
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
            through = _routes_through(changes, partition)
            through.listed.append(route)
            through.in_use += 1
    route.dependents[megaflow] = None
    return route


def _routes_through[Dependent](changes: Changes[Dependent], partition: Partition) -> Routes[Dependent]:
    """A partition's entry of `Changes.routes_by_table`, which is created if necessary."""
    through: Routes[Dependent] | None = partition.routes
    if through is not None and through.in_use:
        return through
    by_metadata = _dict_at(changes.routes_by_table, partition.table)
    through = by_metadata.get(partition.metadata)
    if through is None:
        through = by_metadata[partition.metadata] = Routes()
    partition.routes = through
    return through


def _dict_at(index: dict[Any, Any], key: object) -> dict[Any, Any]:
    """Like `index.setdefault(key, {})`, which would make a dictionary every time."""
    inner: dict[Any, Any] | None = index.get(key)
    if inner is None:
        inner = index[key] = {}
    return inner


def unregister[Dependent](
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
    for partition in partitions:
        _leave(changes, partition)


def _leave[Dependent](changes: Changes[Dependent], partition: Partition) -> None:
    """Note that a route through a partition is no longer in use."""
    through = _routes_through(changes, partition)
    through.in_use -= 1
    if len(through.listed) > 2 * through.in_use:
        through.listed = [route for route in through.listed if route.dependents]
    if through.in_use:
        return
    by_metadata = changes.routes_by_table[partition.table]
    del by_metadata[partition.metadata]
    if not by_metadata:
        del changes.routes_by_table[partition.table]


def unlist(index: dict[Any, dict[Any, None]], key: object, member: object) -> None:
    """Remove `member` from the set `index[key]`, and delete the set if it is then empty."""
    members = index[key]
    del members[member]
    if not members:
        del index[key]
