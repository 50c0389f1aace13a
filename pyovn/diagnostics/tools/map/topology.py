"""Draws switches, routers and physical networks as trees of cards, with the hosts below them.

Cards stand in rows, and each is centered above its children. Subtrees are pushed together until their outlines meet.
Children that do not fit side by side continue further down, and their links run along a lane on the left.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import accumulate, groupby
from math import dist
from statistics import median

from pyovn.diagnostics.tools.map.canvas import ROOM, Canvas, Placed
from pyovn.diagnostics.tools.map.cards import Card, host_card, summary_card
from pyovn.diagnostics.tools.picture.layout import Point
from pyovn.diagnostics.tools.picture.picture import Element, Link, Picture
from pyovn.diagnostics.tools.picture.svg import attribute, tooltip
from pyovn.diagnostics.tools.picture.tree import Trees, trees

# Sizes in pixels.
GAP = 18
ROW_GAP = 36
LANE = 18
CORNER = 9
HOST_WIDTH = 250

HOST_LINES = 3
SINGLE_HOST_LINES = 28
"""The number of lines with VMs' names in a host's card: below a network, and if the host is shown alone."""


@dataclass
class _Shape:
    """Some cards with positions relative to each other."""

    positions: dict[str, tuple[int, int]] = field(default_factory=dict)
    """The left edge and the row of each card."""
    outline: dict[int, tuple[int, int]] = field(default_factory=dict)
    """The left and right end of the used space in each row."""
    lanes: dict[str, int] = field(default_factory=dict)
    """The x coordinate of the lane of each card that needs one."""

    @property
    def left(self) -> int:
        return min((left for left, _ in self.outline.values()), default=0)

    @property
    def right(self) -> int:
        return max((right for _, right in self.outline.values()), default=0)

    def reserve(self, row: int, left: int, right: int) -> None:
        old_left, old_right = self.outline.get(row, (left, right))
        self.outline[row] = min(left, old_left), max(right, old_right)

    def add(self, other: _Shape, shift: int, first_row: int) -> None:
        self.positions |= {ref: (x + shift, row + first_row) for ref, (x, row) in other.positions.items()}
        self.lanes |= {ref: x + shift for ref, x in other.lanes.items()}
        for row, (left, right) in other.outline.items():
            self.reserve(row + first_row, left + shift, right + shift)

    def shift_beside(self, other: _Shape) -> int:
        """The smallest shift that puts another shape to the right of this one."""
        shared_rows = self.outline.keys() & other.outline.keys()
        return max((self.outline[row][1] + GAP - other.outline[row][0] for row in shared_rows), default=0)


def draw_topology(picture: Picture, listed: Collection[str] = ()) -> Canvas:
    """Draw a picture. The switches whose ids are `listed` show their ports, and the others only count them."""
    canvas = Canvas()
    if [place.kind for place in picture.places] == ["host"]:
        canvas.put(host_card(picture.places[0], ROOM * 2 // 3, SINGLE_HOST_LINES), 0, 0)
        return canvas
    forest = trees([place for place in picture.places if place.kind != "host"], picture.links)
    cards = {
        ref: summary_card(place, picture.pinned, lists_ports=ref in listed) for ref, place in forest.places.items()
    }
    hosts = [place for place in picture.places if place.kind == "host"]
    shape = _arranged(forest, cards)
    host_columns = min(len(hosts), ROOM // (HOST_WIDTH + GAP))
    is_crowded = any(len(host.ports) > 3 * HOST_LINES for host in hosts)
    width = max(shape.right, ROOM if is_crowded else host_columns * (HOST_WIDTH + GAP) - GAP)
    centered = _Shape()
    centered.add(shape, (width - shape.right) // 2, 0)
    _draw_network(canvas, forest, cards, centered)
    if hosts:
        _draw_hosts(canvas, hosts, (width + GAP) // host_columns - GAP, width)
    return canvas


def _arranged(forest: Trees, cards: Mapping[str, Card]) -> _Shape:
    shapes: dict[str, _Shape] = {}
    for ref in reversed(forest.places):
        children = [shapes.pop(child) for child in forest.below.get(ref, ())]
        shapes[ref] = _subtree(ref, children, cards)
    return _stacked(_bands([shapes[ref] for ref in forest.roots]))


def _bands(shapes: Sequence[_Shape]) -> list[_Shape]:
    """Put shapes side by side, and begin a new band whenever the width is used up."""
    bands = [_Shape()]
    for shape in shapes:
        band = bands[-1]
        shift = band.shift_beside(shape)
        width = max(band.right, shape.right + shift) - min(band.left, shape.left + shift)
        if band.positions and width > ROOM - LANE:
            bands.append(shape)
        else:
            band.add(shape, shift, 0)
    return bands


def _stacked(bands: Sequence[_Shape]) -> _Shape:
    stack = _Shape()
    for band in bands:
        stack.add(band, -band.left, len(stack.outline))
    return stack


def _subtree(ref: str, children: Sequence[_Shape], cards: Mapping[str, Card]) -> _Shape:
    bands = _bands(children)
    below = _stacked(bands)
    centers = [x + cards[child].width // 2 for child, (x, row) in below.positions.items() if row == 0] or [0]
    left = int(median(centers)) - cards[ref].width // 2
    shape = _Shape({ref: (left, 0)})
    shape.reserve(0, left, left + cards[ref].width)
    # Keep other cards from standing above the links to the children.
    shape.reserve(0, centers[0], centers[-1])
    shape.add(below, 0, 1)
    if len(bands) > 1:
        shape.lanes[ref] = -LANE
        for row in shape.outline:
            shape.reserve(row, -LANE, below.right)
    return shape


def _draw_network(canvas: Canvas, forest: Trees, cards: Mapping[str, Card], shape: _Shape) -> None:
    rows = {ref: row for ref, (_, row) in shape.positions.items()}
    heights = defaultdict[int, int](int)
    for ref, row in rows.items():
        heights[row] = max(heights[row], cards[ref].height)
    tops = list(accumulate((heights[row] + ROW_GAP for row in sorted(heights)), initial=0))
    turns = [top - ROW_GAP // 2 for top in tops]
    placed = {ref: canvas.put(cards[ref], x, tops[row]) for ref, (x, row) in shape.positions.items()}

    for (parent, child), link in forest.links.items():
        upper = placed[parent]
        lower = placed[child]
        first_turn = turns[rows[parent] + 1]
        last_turn = turns[rows[child]]
        corners = [(upper.center, upper.bottom), (upper.center, first_turn)]
        if first_turn != last_turn:
            corners += [(shape.lanes[parent], first_turn), (shape.lanes[parent], last_turn)]
        corners += [(lower.center, last_turn), (lower.center, lower.y)]
        canvas.background.append(_wire(link, "wire", _rounded(corners)))
    for link in forest.others:
        one, other = sorted(link.ends, key=rows.__getitem__)
        # A link that skips rows may pass behind cards. Dashes show that it does not end there.
        style = "wire far" if rows[other] - rows[one] > 1 else "wire"
        curve = _curve(placed[one], placed[other], tops[rows[one] + 1] - ROW_GAP)
        canvas.background.append(_wire(link, style, curve))


def _wire(link: Link, style: str, path: str) -> str:
    ends = "|".join(map(attribute, link.ends))
    return f'<path class="{style}" data-ends="{ends}" d="{path}">{tooltip(*link.titles)}</path>'


def _rounded(corners: Sequence[Point]) -> str:
    """An SVG path through some points, with rounded corners."""
    points = [point for point, _ in groupby(corners)]
    path = f"M{points[0][0]} {points[0][1]}"
    for before, corner, after in zip(points, points[1:], points[2:]):
        path += f"L{_towards(corner, before)}Q{corner[0]} {corner[1]} {_towards(corner, after)}"
    return f"{path}L{points[-1][0]} {points[-1][1]}"


def _towards(corner: Point, other: Point) -> str:
    share = min(CORNER / dist(corner, other), 0.5)
    return " ".join(f"{start + (end - start) * share:.0f}" for start, end in zip(corner, other))


def _curve(upper: Placed, lower: Placed, row_bottom: int) -> str:
    """The SVG path of a link that closes a loop. It meets the cards beside the links of the tree."""
    side = 30 if lower.center >= upper.center else -30
    start = upper.center + side
    end = lower.center - side
    bend = ROW_GAP * 2 // 3
    path = f"M{start} {upper.bottom}V{row_bottom}C{start} {row_bottom + bend}"
    if upper.y == lower.y:
        return f"{path} {end} {row_bottom + bend} {end} {row_bottom}V{lower.bottom}"
    return f"{path} {end} {lower.y - bend} {end} {lower.y}"


def _draw_hosts(canvas: Canvas, hosts: Sequence[Element], card_width: int, room: int) -> None:
    canvas.add_heading("Hosts")
    x = 0
    y = canvas.height
    for host in hosts:
        card = host_card(host, card_width, HOST_LINES)
        if x and x + card.width > room:
            x = 0
            y = canvas.height + GAP
        x = canvas.put(card, x, y).right + GAP
