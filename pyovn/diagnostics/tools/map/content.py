"""Builds the content of one view of the map's web page: a picture, or tiles.

A box is a switch, router, physical network or host. The query parameters of `/state` choose the view:

- `by`: `overview` or empty for the picture of all boxes, or tiles if that is too large; `router`, `project`,
  `namespace` or `host` for tiles; `all` for the drawing of `pyovn graph`, with ports and rules
- `by` and `group`: one group
- `box`: one box and its surroundings; `row` names a port, ACL or load balancer that must be listed
- `way`: the ids of the boxes on a packet's path, one on each line. `back` has those of the reply, and `ends` the source
  and the destination. `row` is the deciding row, `hosts` the hosts that the answer names, and `width` the room in
  pixels. `stop` has the verdict, the leg and the position of the last card that is reached, as in `no reply 2`
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import commands_of, comments_of, guesses_of, offered
from pyovn.core.number import whole_number
from pyovn.diagnostics.tools.map.canvas import ROOM, Canvas
from pyovn.diagnostics.tools.map.cards import notes_of
from pyovn.diagnostics.tools.map.parts import GROUPINGS, Group, Parts, alone
from pyovn.diagnostics.tools.map.path import MARKS, Leg, Mark, draw_path
from pyovn.diagnostics.tools.map.tiles import tiles
from pyovn.diagnostics.tools.map.topology import draw_topology
from pyovn.diagnostics.tools.picture.layout import draw
from pyovn.diagnostics.tools.picture.network import part
from pyovn.diagnostics.tools.picture.picture import Element, Picture, RuleSet, ShownPort
from pyovn.diagnostics.tools.picture.svg import svg

WINDOW_HEIGHT = 820
"""The height in pixels of a picture that needs no scrolling in a typical window."""
MAX_BOXES = 60
MAX_HEIGHT = 2 * WINDOW_HEIGHT
"""Tiles replace a picture that exceeds one of these limits."""
MAX_HOSTS = 12
"""The overview includes the hosts up to this number."""
MAX_PORTS = 16
"""Switches list their ports if they have at most this many together."""
MAX_WHOLE = 300
"""The page offers the drawing with ports and rules up to this number of boxes."""

Content = dict[str, Any]


def content(parts: Parts, query: Mapping[str, str]) -> Content:
    """The view that a request asks for. Without parameters, it is the whole network with its ports and rules."""
    overview = _overview(parts)
    views = parts.groupings()
    if overview:
        views.insert(0, "overview")
    if len(parts.places) <= MAX_WHOLE:
        views.append("all")
    common = {
        "counts": Counter[str](place.kind for place in parts.whole.places) + Counter(port=len(parts.ports)),
        "views": views,
        "mistakes": sum(not problem.is_warning for problem in parts.whole.problems),
        "by": "",
        "title": "",
        "notice": "",
    }
    return common | _view(parts, query, overview)


def _overview(parts: Parts) -> tuple[Picture, Canvas] | None:
    picture = parts.whole
    if len(parts.groups("host")) > MAX_HOSTS and parts.groups("router"):
        picture = part(picture, hosts=False)
    canvas = _legible(picture, picture.places)
    return (picture, canvas) if canvas else None


def _view(parts: Parts, query: Mapping[str, str], overview: tuple[Picture, Canvas] | None) -> Content:
    if query.get("ends"):
        return _path(parts, query)
    box = query.get("box", "")
    if box in parts.places:
        routers = (group for group in parts.groups("router").values() if group.id == box)
        return _group(parts, next(routers, alone(parts.places[box])), query.get("row", ""))
    by = query.get("by", "all")
    key = query.get("group", "")
    groups = parts.groups(by) if by in GROUPINGS else {}
    if key in groups:
        return _group(parts, groups[key]) | {"by": by}

    if groups:
        view = _tiled(parts, by)
    elif by == "all":
        image = svg(draw(parts.whole, names_vms=True)) if parts.places else ""
        view = _drawn(parts, parts.whole, image) | {"by": "all"}
    elif overview:
        picture, canvas = overview
        view = _drawn(parts, picture, canvas.svg()) | {"by": "overview"}
    else:
        view = _tiled(parts, "namespace" if parts.groups("namespace") else parts.groupings()[0])
    if box or key:
        view["notice"] = f"{box or key} is not in the network."
    return view | {"problems": _problems(parts.whole.places, parts.whole.problems)}


def _tiled(parts: Parts, by: str) -> Content:
    groups = [(group, {"by": by, "group": key}) for key, group in parts.groups(by).items()]
    return _drawn(parts, Picture((), ()), "") | {"by": by, "tiles": tiles(groups)}


def _group(parts: Parts, group: Group, row: str = "") -> Content:
    """The view of one group. If it is too large for a picture, its switches become tiles."""
    title = f"{group.kind} {group.title}"
    picture = parts.around(group.members, [row])
    if canvas := _legible(picture, group.members):
        return _drawn(parts, picture, canvas.svg()) | {"title": title}
    own = parts.only({place.id: place for place in group.members if place.id == group.id}, [row])
    switches = [(alone(place), {"box": place.id}) for place in group.members if place.id != group.id]
    view = _drawn(parts, own, draw_topology(own).svg())
    return view | {"title": title, "tiles": tiles(switches), "problems": _problems(group.members)}


def _legible(picture: Picture, members: Sequence[Element]) -> Canvas | None:
    """Draw a picture, with the ports of `members` if there is room. Returns None if it is too large even without."""
    if len(picture.places) > MAX_BOXES:
        return None
    switches = [place for place in members if place.kind == "switch"]
    if sum(len(place.ports) for place in switches) <= MAX_PORTS:
        canvas = draw_topology(picture, {place.id for place in switches})
        if canvas.width <= ROOM and canvas.height <= WINDOW_HEIGHT:
            return canvas
    canvas = draw_topology(picture)
    return canvas if canvas.height <= MAX_HEIGHT else None


def _path(parts: Parts, query: Mapping[str, str]) -> Content:
    way = _passed(parts, query.get("way", ""))
    back = _passed(parts, query.get("back", ""))
    source, destination, *_ = *query.get("ends", "").splitlines(), "", ""
    request = Leg(parts.port(source, way[:1]) or source, way, parts.port(destination, way[-1:]) or destination)
    room = min(whole_number(query.get("width", "")) or ROOM, ROOM)
    canvas = draw_path(request, back, query.get("row", ""), _mark(query.get("stop", "")), room)
    ids = {place.id for place in (*way, *back)}
    places = tuple(place for place in parts.whole.places if place.id in ids)
    ends = [end.name for end in (request.source, request.destination) if isinstance(end, ShownPort)]
    picture = Picture(places, parts.links_among(ids), pinned=frozenset(ends))

    # The picture has no hosts, but their own problems may be the cause.
    names = query.get("hosts", "").splitlines()
    hosts = [
        place._replace(ports=())
        for place in parts.whole.places
        if place.kind == "host" and (place.title in names or place.id == query.get("row"))
    ]
    return _drawn(parts, picture, canvas.svg()) | {"title": "path", "problems": _problems([*hosts, *places])}


def _mark(text: str) -> Mark | None:
    match text.split():
        case verdict, leg, position if verdict in MARKS:
            return Mark(verdict, leg == "reply", whole_number(position))
    return None


def _passed(parts: Parts, ids: str) -> list[Element]:
    return [parts.places[ref] for ref in ids.splitlines() if ref in parts.places]


def _drawn(parts: Parts, picture: Picture, image: str) -> Content:
    """An SVG image, with the details that the page shows when one of its boxes is selected."""
    shown = picture.pinned | {port.name for place in picture.places for port in place.ports}
    hosts = {place.title: place.id for place in picture.places if place.kind == "host"}
    sets = {rule_set.id: rule_set for place in picture.places for rule_set in place.rules}
    return {
        "tiles": [],
        "picture": image,
        "boxes": {place.id: _box(place) for place in picture.places},
        "links": [link._asdict() for link in picture.links],
        "ports": [_port(port, switch, hosts.get(port.host, "")) for port, switch in parts.ports if port.name in shown],
        "rules": {ref: _rules(rule_set) for ref, rule_set in sets.items()},
        "places": {place.id: [rule_set.id for rule_set in place.rules] for place in picture.places if place.rules},
        "problems": _problems(picture.places),
    }


def _problems(places: Iterable[Element], problems: Iterable[Fault] | None = None) -> list[Content]:
    """The given problems, or by default all problems of the boxes, each with the box at which it is marked."""
    # A port is in its host's box and in its switch's box. Hosts come first, so that the switch wins.
    ordered = sorted(places, key=lambda place: place.kind != "host")
    where = {problem: place.id for place in ordered for problem in place.all_problems()}
    if problems is None:
        problems = where
    return [_problem(each) | {"place": where.get(each, "")} for each in problems]


def _problem(problem: Fault) -> Content:
    """A problem with its command. The comments are apart, so that the command can be copied alone."""
    fields = {"text": problem.text, "idle": problem.is_warning, "remedy": "", "comments": ()}
    fix = problem.fix
    if fix is None or not offered([fix]):
        return fields
    return fields | {"remedy": commands_of(fix), "comments": [*comments_of(fix), *guesses_of([fix])]}


def _box(place: Element) -> Content:
    problems = list(map(_problem, place.all_problems()))
    return {"kind": place.kind, "title": place.title, "notes": notes_of(place), "problems": problems}


def _port(port: ShownPort, switch: str, host: str) -> Content:
    """The JSON object for a port. `ask` is the name by which a reachability question refers to it."""
    return {
        "name": port.name,
        "title": port.title,
        "ask": port.title,
        "switch": port.switch,
        "host": port.host,
        "state": port.state,
        "addresses": port.addresses,
        "floating": port.floating,
        "places": [switch, host],
    }


def _rules(rule_set: RuleSet) -> Content:
    rules = [{"title": rule.title, "detail": rule.detail} for rule in rule_set.rules]
    return {"kind": rule_set.kind, "title": rule_set.title, "rules": rules}
