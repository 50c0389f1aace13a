"""Finds the links between switches, routers and physical networks."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

from pyovn.diagnostics.tools.picture.picture import Link
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions

NETWORK = "network "
"""The prefix that turns the name of a physical network into its id in the picture."""

JOINTS = ("router", "switch", "localnet")
"""The types of switch ports that are drawn as links rather than as ports."""


def links(store: Store) -> list[Link]:
    """All links. Parallel links between two boxes are merged."""
    by_ends = defaultdict[tuple[str, str], list[str]](list)
    switches: dict[str, str] = {port: row.uuid for row in store.rows(nb.LogicalSwitch).values() for port in row.ports}
    routers: dict[str, str] = {port: row.uuid for row in store.rows(nb.LogicalRouter).values() for port in row.ports}
    for port in store.rows(nb.LogicalSwitchPort).values():
        if port.uuid in switches:
            for there, name in _of_switch(store, port, switches, routers):
                by_ends[there, switches[port.uuid]].append(name)
    for side in store.rows(nb.LogicalRouterPort).values():
        if side.uuid in routers:
            for there, name in _of_router(store, side, routers):
                by_ends[there, routers[side.uuid]].append(name)
    return [Link(ends, tuple(names)) for ends, names in by_ends.items()]


def _of_switch(
    store: Store, port: nb.LogicalSwitchPort, switches: Mapping[str, str], routers: Mapping[str, str]
) -> Iterator[tuple[str, str]]:
    """The box that a switch port connects to, and a title for the link."""
    if port.type == "localnet":
        yield f"{NETWORK}{SwitchPortOptions.network_name(port.options)}", port.name
    elif port.type == "switch":
        for peer in store.find(nb.LogicalSwitchPort, "name", port.peer):
            if peer.uuid in switches and port.name < peer.name:
                yield switches[peer.uuid], f"{port.name} – {peer.name}"
    elif port.type == "router":
        for other in store.find(nb.LogicalRouterPort, "name", SwitchPortOptions.router_port(port.options)):
            if other.uuid in routers:
                yield routers[other.uuid], f"{other.name} {' '.join(other.networks)}"


def _of_router(store: Store, port: nb.LogicalRouterPort, routers: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """The router that a router's port is connected to directly."""
    if port.peer:
        for peer in store.find(nb.LogicalRouterPort, "name", port.peer):
            if peer.uuid in routers and port.name < peer.name:
                yield routers[peer.uuid], f"{port.name} – {peer.name}"
