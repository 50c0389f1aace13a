"""Builds the content of one view of the map's web page: a drawing, or a list of groups.

A box is a switch, router, physical network or host in the drawing. The query parameters of `/state` choose the view:

- `by`: the groups by `router`, `project`, `namespace` or `host`; `all` for the whole network; empty for the whole
  network if it is readable, and else a list of groups
- `by` and `group`: one group
- `box`: one box and its surroundings; `row` names a port, ACL or load balancer that must be listed
- `way`: the ids of the boxes on a packet's path, one on each line. `ends` has the names of the path's endpoints in the
  same form, and `row` the database row that decided the outcome
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from pyovn.catalogue.fix import labelled
from pyovn.diagnostics.clouds.naming import QUALIFIER
from pyovn.diagnostics.map.parts import GROUPINGS, OWNERS, Group, Parts, alone
from pyovn.diagnostics.picture.layout import Drawing, draw
from pyovn.diagnostics.picture.network import natural
from pyovn.diagnostics.picture.picture import FEW, SEVERAL, Element, Picture, RuleSet, ShownPort
from pyovn.diagnostics.picture.svg import svg
from pyovn.northd.flow import Problem

READABLE_WIDTH, READABLE_HEIGHT, READABLE_BOXES = 1600, 1250, 60
"""The size of the largest drawing that is legible in a typical window, and an upper bound for its number of boxes."""
MAX_WHOLE = 300
"""The page offers to draw the whole network up to this number of boxes."""

Content = dict[str, Any]


def content(parts: Parts, query: Mapping[str, str]) -> Content:
    """The view that a request asks for. Without parameters, it is the whole network."""
    counts = Counter[str](place.kind for place in parts.whole.places) + Counter(port=len(parts.ports))
    views = [*parts.groupings(), *(["all"] if len(parts.places) <= MAX_WHOLE else [])]
    mistakes = sum(not problem.is_idle for problem in parts.whole.problems)
    return {"counts": counts, "views": views, "mistakes": mistakes, "by": "", "title": "", "notice": ""} | _view(
        parts, query
    )


def _view(parts: Parts, query: Mapping[str, str]) -> Content:
    by = query.get("by", "all")
    key = query.get("group", "")
    box = query.get("box", "")
    row = query.get("row", "")
    if way := query.get("way", "").splitlines():
        path = parts.path(way, set(query.get("ends", "").splitlines()), row)
        return _drawn(parts, path, _readable(path) or draw(path, 0)) | {"title": "path"}
    if box in parts.places:
        members = next(
            (group.members for group in parts.groups("router").values() if group.id == box), (parts.places[box],)
        )
        return _group(parts, alone(parts.places[box])._replace(members=members), row)
    groups = parts.groups(by) if by in GROUPINGS else {}
    if key in groups:
        return _group(parts, groups[key]) | {"by": by}
    notice = {"notice": f"{box or key} is not in the network." if box or key else ""}
    if not groups:
        drawing = draw(parts.whole) if by == "all" or not parts.groupings() else _readable(parts.whole, (SEVERAL,))
        if drawing:
            return (
                _drawn(parts, parts.whole, drawing)
                | {"by": "all", "problems": _problems(parts.whole.places, parts.whole.problems)}
                | notice
            )
        by = "namespace" if parts.groups("namespace") else parts.groupings()[0]
    tiles = _tiles([(group, {"by": by, "group": key}) for key, group in parts.groups(by).items()])
    return _listed(tiles) | {"by": by, "problems": _problems(parts.whole.places, parts.whole.problems)} | notice


def _group(parts: Parts, group: Group, row: str = "") -> Content:
    """The view of one group. A group that is too large for the window becomes a list of its boxes."""
    picture = parts.around(group.members, [row])
    title = {"title": f"{group.kind} {group.title}"}
    if drawing := _readable(picture) or (len(group.members) == 1 and draw(picture, 0)):
        return _drawn(parts, picture, drawing) | title
    tiles = _tiles([(alone(place), {"box": place.id}) for place in group.members if place.id != group.id])
    own = parts.only({place.id: place for place in group.members if place.id == group.id}, [row])
    return _drawn(parts, own, draw(own)) | {"tiles": _ordered(tiles), "problems": _problems(group.members)} | title


def _readable(picture: Picture, limits: Iterable[int] = (SEVERAL, FEW, 0)) -> Drawing | None:
    """Try each limit on the lines per box, and return the first drawing that is legible in a window, or None."""
    drawings = (draw(picture, limit) for limit in limits if len(picture.places) <= READABLE_BOXES)
    return next((each for each in drawings if each.width <= READABLE_WIDTH and each.height <= READABLE_HEIGHT), None)


def _listed(tiles: list[Content]) -> Content:
    return {"tiles": _ordered(tiles), "picture": "", "ports": [], "rules": {}, "places": {}}


def _ordered(tiles: list[Content]) -> list[Content]:
    return sorted(tiles, key=lambda tile: not tile["mistakes"])


def _tiles(groups: list[tuple[Group, dict[str, str]]]) -> list[Content]:
    """The tiles of groups, each with the view that it leads to."""
    return [_tile(group, view) for group, view in groups]


def _tile(group: Group, view: dict[str, str]) -> Content:
    """One tile. If another has the same name, it also shows the names of its first ports."""
    ports = [port for place in group.members for port in place.ports]
    switches = sorted(
        (place.title for place in group.members if place.kind == "switch" and place.id != group.id), key=natural
    )
    notes = group.members[0].notes if group.kind in ("switch", "host") else _first(switches)
    note = ", ".join(notes)
    if QUALIFIER in group.title:
        names = ", ".join(_first(sorted((port.title for port in ports), key=natural)))
        note = ": ".join(filter(None, (note, names)))
    return {
        "kind": group.kind,
        "title": group.title,
        "view": view,
        "note": note,
        "places": [] if group.kind in OWNERS else [place.id for place in group.members],
        "counts": {"switch": len(switches), "port": len(ports)},
        "down": sum(port.state == "down" for port in ports),
        "mistakes": sum(not problem.is_idle for problem in dict(_located(group.members))),
    }


def _first(names: list[str]) -> list[str]:
    return names[:3] + ["…"] * (len(names) > 3)


def _drawn(parts: Parts, picture: Picture, drawing: Drawing) -> Content:
    shown = {port.name for place in picture.places for port in place.ports}
    hosts = {place.title: place.id for place in picture.places if place.kind == "host"}
    sets = {rule_set.id: rule_set for place in picture.places for rule_set in place.rules}
    return {
        "tiles": [],
        "picture": svg(drawing) if picture.places else "",
        "ports": [
            _port(port) | {"places": [switch, hosts.get(port.host, "")]}
            for port, switch in parts.ports
            if port.name in shown
        ],
        "rules": {ref: _rules(rule_set) for ref, rule_set in sets.items()},
        "places": {place.id: [rule_set.id for rule_set in place.rules] for place in picture.places if place.rules},
        "problems": _problems(picture.places),
    }


def _located(places: Iterable[Element]) -> Iterator[tuple[Problem, str]]:
    """The problems of boxes and of their ports, ACLs and load balancers, each with the box's id.

    A port is listed in its host's box and in its switch's box. Hosts come first, so that a dict built from the result
    maps the port's problem to the switch.
    """
    for place in sorted(places, key=lambda place: place.kind != "host"):
        own = (*place.problems, *(item for port in place.ports for item in port.problems))
        yield from (
            (problem, place.id) for problem in (*own, *(item for rule_set in place.rules for item in rule_set.problems))
        )


def _problems(places: Iterable[Element], problems: Iterable[Problem] | None = None) -> list[Content]:
    """The given problems, or by default all problems of the boxes, each with the box at which it is marked."""
    where = dict(_located(places))
    listed = where if problems is None else problems
    return [
        {"text": each.text, "remedy": labelled(each.remedy), "idle": each.is_idle, "place": where.get(each, "")}
        for each in listed
    ]


def _port(port: ShownPort) -> Content:
    """The JSON object for a port. `ask` is the name by which a reachability question refers to it."""
    return {
        "name": port.name,
        "title": port.title,
        "ask": port.title,
        "switch": port.switch,
        "state": port.state,
        "addresses": port.addresses,
    }


def _rules(some: RuleSet) -> Content:
    return {
        "kind": some.kind,
        "title": some.title,
        "rules": [{"title": rule.title, "detail": rule.detail} for rule in some.rules],
    }
