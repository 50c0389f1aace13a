"""Divides a picture into parts: groups by router, project, namespace or host, and a box's surroundings.

A box is one drawn switch, router, host or physical network.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from pyovn.core.listing import counted
from pyovn.diagnostics.tools.picture.network import natural
from pyovn.diagnostics.tools.picture.picture import Element, Link, Picture, ShownPort

OWNERS = ("project", "namespace")
GROUPINGS = ("router", *OWNERS, "host")
MAX_NEIGHBORS = 6
"""A logical switch's routers are drawn beside it only if there are at most this many. The same limit applies to the
switches and routers that a router shares with others.
"""


class Group(NamedTuple):
    """The boxes that belong to one router, project, namespace or host."""

    id: str
    kind: str
    """One of `GROUPINGS`, or the kind of the group's only box."""
    title: str
    members: tuple[Element, ...]
    """The group's boxes. For a project or namespace, they list only the ports that it owns."""


class Parts:
    """Indexes a picture by box, link and owner, and extracts the smaller pictures that the page shows."""

    def __init__(self, whole: Picture) -> None:
        self.whole = whole
        self.places = {place.id: place for place in whole.places}
        self.ports = [(port, place.id) for place in whole.places if place.kind == "switch" for port in place.ports]
        """All ports, each with the id of its switch."""
        self._near = defaultdict[str, list[Element]](list)
        for one, other in (link.ends for link in whole.links):
            self._near[one].append(self.places[other])
            self._near[other].append(self.places[one])
        self._private = {ref for ref, place in self.places.items() if self._has_one_router(place)}
        """The ids of the logical switches that are linked to exactly one router and to no physical network."""
        self._groups: dict[str, dict[str, Group]] = {}

    def groupings(self) -> list[str]:
        """The entries of `GROUPINGS` by which this network has at least one group."""
        return [by for by in GROUPINGS if self.groups(by)]

    def groups(self, by: str) -> dict[str, Group]:
        """The groups of one of `GROUPINGS`, by their title, or by their id if several have the same title."""
        if by not in self._groups:
            found = list(self._grouped(by))
            titles = Counter(group.title for group in found)
            self._groups[by] = {group.title if titles[group.title] == 1 else group.id: group for group in found}
        return self._groups[by]

    def _grouped(self, by: str) -> Iterator[Group]:
        if by == "router":
            return self._by_router()
        if by == "host":
            return self._by_host()
        return self._by_owner(by)

    def _by_router(self) -> Iterator[Group]:
        """Each router with its own switches.

        A switch that has no router, several routers or a physical network is a group by itself.
        """
        for place in self.places.values():
            if place.kind == "router":
                switches = [neighbor for neighbor in self._near[place.id] if neighbor.id in self._private]
                yield Group(place.id, "router", place.title, (place, *switches))
            elif place.kind == "switch" and place.id not in self._private:
                yield alone(place)

    def _has_one_router(self, place: Element) -> bool:
        if place.kind != "switch":
            return False
        other_kinds = [neighbor.kind for neighbor in self._near[place.id] if neighbor.kind != "switch"]
        return other_kinds == ["router"]

    def _by_host(self) -> Iterator[Group]:
        return (alone(place) for place in self.places.values() if place.kind == "host")

    def _by_owner(self, by: str) -> Iterator[Group]:
        owned = defaultdict[str, dict[str, list[ShownPort]]](dict)
        for port, switch in self.ports:
            owner = port.project if by == "project" else port.namespace
            if owner:
                owned[owner].setdefault(switch, []).append(port)
        for owner in sorted(owned, key=natural):
            switches = [self.places[ref]._replace(ports=tuple(ports)) for ref, ports in owned[owner].items()]
            yield Group(owner, by, owner, tuple(switches))

    def around(self, members: Sequence[Element], pinned: Iterable[str] = ()) -> Picture:
        """The picture of the boxes `members` with their surroundings: the routers of their switches, the switches and
        routers that those routers share with others, and adjacent physical networks.
        """
        shown = {place.id: place for place in members}
        for switch in members:
            if switch.kind == "switch":
                routers = [each for each in self._near[switch.id] if each.kind == "router"]
                shown = {each.id: each for each in routers if len(routers) <= MAX_NEIGHBORS} | shown
        for router in [place for place in shown.values() if place.kind == "router"]:
            shared = [each for each in self._near[router.id] if each.id not in self._private]
            shown = {each.id: each for each in shared if len(shared) <= MAX_NEIGHBORS} | shown
        outside = {each.id: each for ref in shown for each in self._near[ref] if each.kind == "physical network"}
        return self.only(outside | shown, pinned)

    def only(self, shown: dict[str, Element], pinned: Iterable[str] = ()) -> Picture:
        """The picture of only the boxes in `shown`.

        Each box gets a note with the number of its links that are left out.
        """
        places = []
        for place in (shown[ref] for ref in self.places if ref in shown):
            hidden = sum(each.id not in shown for each in self._near[place.id])
            notes = (*place.notes, counted(hidden, "more link")) if hidden else place.notes
            places.append(place._replace(notes=notes))
        return Picture(tuple(places), self.links_among(shown), self.whole.problems, frozenset(pinned))

    def links_among(self, ids: Collection[str]) -> tuple[Link, ...]:
        return tuple(link for link in self.whole.links if link.ends[0] in ids and link.ends[1] in ids)

    def port(self, word: str, switches: Iterable[Element]) -> ShownPort | None:
        """The port with a name, or else the port of `switches` with an address. Other switches may reuse addresses."""
        for port, _ in self.ports:
            if word in (port.name, port.title):
                return port
        ports = (port for switch in switches for port in switch.ports)
        return next((port for port in ports if word in (*port.addresses, *port.floating)), None)


def alone(place: Element) -> Group:
    """The group of one box."""
    return Group(place.id, place.kind, place.title, (place,))
