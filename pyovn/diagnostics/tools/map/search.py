"""The map's search: finds the groups, switches, routers, hosts, ports, services, ACLs and load balancers that contain
all search words.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any, NamedTuple

from pyovn.diagnostics.tools.map.parts import OWNERS, Parts
from pyovn.diagnostics.tools.picture.picture import RuleSet

MAX_LISTED = 200


class _Entry(NamedTuple):
    text: str
    """The text that search words are matched against."""
    title: str
    detail: str
    places: list[str]
    """The ids of the boxes in the drawing that show the entry."""
    view: dict[str, str]
    """The parameters of a view that shows the entry."""
    word: str = ""
    """For a port or a service, the name by which a reachability question refers to it."""
    owners: tuple[str, ...] = ()
    """The projects, namespaces and hosts that the entry belongs to, as `KIND TITLE`."""


class Index:
    """The search index of one picture."""

    def __init__(self, parts: Parts) -> None:
        self._entries = [entry._replace(text=entry.text.lower()) for entry in _entries(parts)]

    def search(self, text: str, *, only_ports: bool = False) -> dict[str, Any]:
        """The first `MAX_LISTED` matches and the total count, with the boxes, ports and owners of all matches."""
        matches = [entry for entry in self._entries if entry.word or not only_ports]
        for word in text.lower().split():
            matches = [entry for entry in matches if word in entry.text]
        listed = [
            {"title": each.title, "detail": each.detail, "view": each.view, "ask": each.word}
            for each in matches[:MAX_LISTED]
        ]
        if only_ports:
            return {"count": len(matches), "results": listed}
        places = {ref for each in matches for ref in each.places}
        ports = [each.view["row"] for each in matches if each.word]
        owners = {owner for each in matches for owner in each.owners}
        return {
            "count": len(matches),
            "results": listed,
            "places": sorted(places),
            "ports": ports,
            "owners": sorted(owners),
        }


def _entries(parts: Parts) -> Iterator[_Entry]:
    for by in OWNERS:
        for group in parts.groups(by).values():
            title = f"{group.kind} {group.title}"
            yield _Entry(title, title, "", [], {"by": group.kind, "group": group.title}, owners=(title,))
    sets = dict[str, RuleSet]()
    holders = defaultdict[str, list[str]](list)
    for place in parts.places.values():
        title = f"{place.kind} {place.title}"
        text = " ".join(
            (title, *place.notes, *place.dhcp_subnets, *place.keywords, *(problem.text for problem in place.problems))
        )
        yield _Entry(text, title, "", [place.id], {"box": place.id})
        for some in place.rules:
            sets[some.id] = some
            holders[some.id].append(place.id)
    for port, switch in parts.ports:
        text = " ".join((port.title, port.name, *port.addresses, *port.floating))
        detail = " ".join((port.switch, *port.addresses[:1]))
        owners = f"project {port.project}", f"namespace {port.namespace}", f"host {port.host}"
        yield _Entry(text, port.title, detail, [switch], {"box": switch, "row": port.name}, port.title, owners)
    services = dict[str, _Entry]()
    for some in sets.values():
        for rule in some.rules:
            text = f"{some.kind} {some.title} {rule.title} {rule.detail}"
            view = {"box": holders[some.id][0], "row": rule.uuid}
            yield _Entry(text, f"{some.kind} {rule.title}", rule.detail, holders[some.id], view)
            if rule.service:
                entry = _Entry(rule.service, rule.service, "", holders[some.id], view, rule.service)
                services.setdefault(rule.service, entry)
    yield from services.values()
