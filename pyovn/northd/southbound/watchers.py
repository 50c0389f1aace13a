"""Computes `ref_chassis`: the chassis that monitor the members of an HA chassis group by BFD.

These are the chassis that have a port on a switch which the gateway's router can reach. Switches and routers that reach
each other form a connected component, called an *island* here. All islands are computed together, but each query reads
only one island, so a new link recomputes only the queries for the islands that it joins.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.northd import topology
from pyovn.query import Engine, index, query
from pyovn.schemas import nb, sb

ALL = ""
"""The key of an index that is always read as a whole."""


def _users(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    port = topology.router_port(db, ref)
    row = db.get(nb.LogicalRouterPort, ref)
    if port is not None and row is not None and port.redirect:
        yield group_name(db, row), port.router


def group_name(db: Engine, row: nb.LogicalRouterPort) -> str:
    """The name of a gateway port's HA chassis group: its `ha_chassis_group`, or the group that is generated for the
    port.
    """
    group = db.get(nb.HAChassisGroup, row.ha_chassis_group or "")
    return group.name if group else row.name


_USERS = index((nb.LogicalRouterPort, _users))
"""The UUIDs of the routers whose gateway ports use an HA chassis group, by group name."""


def _links(db: Engine, ref: str) -> Iterator[tuple[str, tuple[str, str]]]:
    port = topology.router_port(db, ref)
    side = topology.switch_port(db, port.peer) if port and port.peer else None
    other = topology.router_port(db, port.peer_router_port) if port and port.peer_router_port else None
    if port is not None:
        yield from (
            (ALL, (port.router, end)) for end in (side.switch if side else "", other.router if other else "") if end
        )


_LINKS = index((nb.LogicalRouterPort, _links))
"""Connections between switches and routers."""


def _islands(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    return islands(_LINKS(db, ALL))


def islands(links: Iterable[tuple[str, str]]) -> Iterator[tuple[str, str]]:
    """Map each node of a graph to the smallest node of its connected component."""
    leader: dict[str, str] = {}

    def find(node: str) -> str:
        while (above := leader.setdefault(node, node)) != node:
            leader[node] = node = leader[above]
        return node

    for link in links:
        first, second = sorted(map(find, link))
        leader[second] = first
    for node in leader:
        yield node, find(node)


_ISLAND = index((nb.NBGlobal, _islands))
"""The island of each switch and router, identified by the smallest UUID in it."""


def _hosts(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    port = topology.switch_port(db, ref)
    if port is None:
        return
    for binding_ref in db.find(sb.PortBinding, "logical_port", port.name):
        binding = db.get(sb.PortBinding, binding_ref)
        if binding is None:
            continue
        for chassis in (binding.chassis, *binding.additional_chassis):
            if chassis:
                yield from ((island, str(chassis)) for island in _ISLAND(db, port.switch))


_HOSTS = index((nb.LogicalSwitchPort, _hosts))
"""The UUIDs of the chassis that have bound a port on one of an island's switches, by island."""


@query
def watchers(db: Engine, group: str) -> tuple[str, ...]:
    """The uuids of the chassis that monitor a group's members by BFD."""
    reached = {island for router in _USERS(db, group) for island in _ISLAND(db, router)}
    if len(reached) == 1:
        # All groups on a provider network then share the index's sorted tuple, which may name every host.
        return _HOSTS(db, reached.pop())
    return tuple(sorted({chassis for island in reached for chassis in _HOSTS(db, island)}))
