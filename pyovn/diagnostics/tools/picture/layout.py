"""Computes the positions of a picture's boxes, and of the lines (wires) that show their links.

Each box is drawn above its children, and each subtree fills a rectangle. Rectangles are packed into rows, and the wire
to the lower rows runs along their left side. So the wires of a tree never cross. A router with five switches, of which
three fit into a row, is drawn as:

             router
    ┌──┬───────┼───────┐
    │ sw1     sw2     sw3
    └──┬───────┐
      sw4     sw5

`_blocks` computes the sizes of the rectangles from the leaves up, and `_boxes` their positions from the roots down.
`map/topology.py` arranges the same trees in another way, as small cards that fit into a browser's window.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from math import ceil, sqrt
from typing import NamedTuple
from unicodedata import east_asian_width

from pyovn.core.printable import printable
from pyovn.diagnostics.tools.picture.matches import LONGEST
from pyovn.diagnostics.tools.picture.picture import Element, Line, Link, Picture, limit_of, lines
from pyovn.diagnostics.tools.picture.tree import Trees, trees

WIDTH, MAX_WIDTH, GAP = 232, 900, 36
"""In pixels: the minimum and maximum width of a box, and the gap between boxes."""
TITLE_LETTER, NAME_LETTER, NOTE_LETTER = 9.0, 7.6, 7.0
"""Upper bounds for the average character width in titles, names and notes."""
TITLE_ROOM, LINE_ROOM, NOTE_ROOM = 64, 52, 24
"""In pixels: the horizontal space that a box needs in addition to the text of its title, of a port's line, and of a
note.
"""
RULE_LETTERS = 30
"""The minimum number of characters that a box shows of a load balancer's backends."""
HEAD, NOTE, LINE, FOOT = 30, 17, 22, 8
"""In pixels: the heights of a box's title, of a note and of a port's line, and the padding at the bottom."""
MARGIN = 24
HEADING = 44
MIN_WIDTH, ASPECT = 5 * (WIDTH + GAP), 1.6
"""The width that a subtree's rectangle may always use, and the aspect ratio of larger rectangles."""

Point = tuple[int, int]


class Box(NamedTuple):
    """A switch, router, physical network or host, with its position."""

    place: Element
    lines: tuple[Line, ...]
    x: int
    y: int
    width: int
    height: int
    left: int
    """The left edge of the rectangle of the box's subtree."""

    @property
    def middle(self) -> int:
        """The x coordinate at which wires meet the box."""
        return self.x + self.width // 2


class Wire(NamedTuple):
    """The line that shows a link, with its corner points.

    A link that is not an edge of the spanning tree is drawn as a curve.
    """

    link: Link
    corners: tuple[Point, ...]
    is_curve: bool = False


class Drawing(NamedTuple):
    """A picture with positions."""

    boxes: dict[str, Box]
    wires: tuple[Wire, ...]
    headings: tuple[tuple[str, int], ...]
    """The titles of the sections, with their y coordinates."""
    width: int
    height: int


class _Size(NamedTuple):
    width: int
    height: int


class _Corner(NamedTuple):
    """The top left corner of the rectangle of a box's subtree."""

    ref: str
    x: int
    y: int


class _Block(NamedTuple):
    """A rectangle with subtrees in it."""

    width: int
    height: int
    inner: tuple[_Corner, ...]
    """The subtrees' positions, relative to this rectangle."""


def draw(picture: Picture, *, names_vms: bool = False) -> Drawing:
    """Lay out a picture: the logical network above the hosts.

    Hosts below a network only count their ports, unless `names_vms` is set.
    """
    limit = limit_of(picture)
    hosts = [place for place in picture.places if place.kind == "host"]
    network = [place for place in picture.places if place.kind != "host"]
    host_limit = limit if names_vms or not network else 0
    boxes = dict[str, Box]()
    wires = list[Wire]()
    headings = list[tuple[str, int]]()
    y = 0
    width = MIN_WIDTH
    for heading, places, max_lines in (("Network", network, limit), ("Hosts", hosts, host_limit)):
        if not places:
            continue
        headings.append((heading, y + HEADING * 2 // 3))
        forest = trees(places, picture.links)
        listed = {ref: tuple(lines(place, max_lines)) for ref, place in forest.places.items()}
        sizes = {ref: _size(forest.places[ref], listed[ref]) for ref in listed}
        blocks = _blocks(forest, sizes)

        roots = {ref: blocks[ref] for ref in forest.roots}
        widest_tree = max(block.width for block in roots.values())
        # The hosts may use the full width of the logical network above them.
        section = _pack(roots, max(width, widest_tree, _room(roots.values())))
        corners = [_Corner(ref, left + MARGIN, top + y + HEADING) for ref, left, top in section.inner]
        placed = dict(_boxes(forest, blocks, corners, listed, sizes))
        boxes |= placed
        wires += _wires(forest, placed)
        width = section.width
        y += HEADING + section.height + MARGIN

    right_edge = max((box.x + box.width for box in boxes.values()), default=WIDTH)
    return Drawing(boxes, tuple(wires), tuple(headings), right_edge + MARGIN, max(y, MARGIN))


def letters(text: str) -> int:
    """The display width of a text, in characters. Wide East Asian characters count as two."""
    shown = printable(text)
    if shown.isascii():
        return len(shown)
    return sum(2 if east_asian_width(char) in "WF" else 1 for char in shown)


def _size(place: Element, listed: Sequence[Line]) -> _Size:
    """The size of a box, wide enough to show names whole."""
    needed = [TITLE_ROOM + letters(place.title) * TITLE_LETTER]
    for note in place.notes:
        needed.append(NOTE_ROOM + letters(note) * NOTE_LETTER)
    for line in listed:
        needed.append(LINE_ROOM + letters(line.title) * NAME_LETTER + _detail_letters(line) * NOTE_LETTER)
    width = max(WIDTH, ceil(max(needed)) + 1)
    height = HEAD + NOTE * len(place.notes) + LINE * len(listed) + FOOT
    return _Size(min(width, MAX_WIDTH), height)


def _detail_letters(line: Line) -> int:
    if line.brief:
        return min(letters(line.brief), LONGEST)
    return min(letters(line.detail), RULE_LETTERS) if line.uuid else letters(line.detail)


def _room(blocks: Iterable[_Block]) -> int:
    """The row width in pixels that packs these rectangles into roughly the aspect ratio `ASPECT`."""
    area = sum((block.width + GAP) * (block.height + GAP) for block in blocks)
    return max(MIN_WIDTH, int(sqrt(ASPECT * area)))


def _pack(blocks: dict[str, _Block], room: int) -> _Block:
    """Pack rectangles into rows that are at most `room` pixels wide."""
    x = y = row_height = width = 0
    corners = []
    for ref, block in blocks.items():
        if x and x + block.width > room:
            x = 0
            y += row_height + GAP
            row_height = 0
        corners.append(_Corner(ref, x, y))
        width = max(width, x + block.width)
        row_height = max(row_height, block.height)
        x += block.width + GAP
    return _Block(width, y + row_height, tuple(corners))


def _blocks(forest: Trees, sizes: dict[str, _Size]) -> dict[str, _Block]:
    """The rectangle of every subtree, computed from the leaves up."""
    blocks: dict[str, _Block] = {}
    for ref in reversed(forest.places):
        own = sizes[ref]
        children = {child: blocks[child] for child in forest.below.get(ref, ())}
        if not children:
            blocks[ref] = _Block(own.width, own.height, ())
            continue
        below = _pack(children, _room(children.values()))
        # If the children need several rows, shift them right, to leave room for the wire to the lower rows.
        has_several_rows = below.inner[-1].y > 0
        lane = GAP if has_several_rows else 0
        width = max(below.width + lane, own.width)
        left = lane + (width - below.width - lane) // 2
        top = own.height + GAP
        corners = tuple(_Corner(child, x + left, y + top) for child, x, y in below.inner)
        blocks[ref] = _Block(width, top + below.height, corners)
    return blocks


def _boxes(
    forest: Trees,
    blocks: dict[str, _Block],
    corners: Sequence[_Corner],
    listed: dict[str, tuple[Line, ...]],
    sizes: dict[str, _Size],
) -> Iterator[tuple[str, Box]]:
    """Place each box at the top of its rectangle, in the middle. A box comes before its children."""
    waiting = list(reversed(corners))
    while waiting:
        ref, left, top = waiting.pop()
        block = blocks[ref]
        size = sizes[ref]
        x = left + (block.width - size.width) // 2
        yield ref, Box(forest.places[ref], listed[ref], x, top, size.width, size.height, left)
        for child in reversed(block.inner):
            waiting.append(_Corner(child.ref, left + child.x, top + child.y))


def _wires(forest: Trees, boxes: dict[str, Box]) -> Iterator[Wire]:
    for (upper, lower), link in forest.links.items():
        above = boxes[upper]
        below = boxes[lower]
        start = (above.middle, above.y + above.height)
        turn = above.y + above.height + GAP // 2
        way = [start, (above.middle, turn)]
        if below.y > turn + GAP // 2:
            way += [(above.left + GAP // 2, turn), (above.left + GAP // 2, below.y - GAP // 2)]
        yield Wire(link, (*way, (below.middle, below.y - GAP // 2), (below.middle, below.y)))
    for link in forest.others:
        one, other = sorted((boxes[end] for end in link.ends), key=lambda box: box.y)
        # Offset the wire from the middle of the box, where the tree's wires attach.
        side = GAP if other.middle >= one.middle else -GAP
        yield Wire(link, ((one.middle + side, one.y + one.height), (other.middle - side, other.y)), is_curve=True)
