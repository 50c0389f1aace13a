"""Computes the positions of a picture's boxes, and of the lines (wires) that show their links.

Each box is drawn above its children, and each subtree fills a rectangle. Rectangles are packed into rows, and the wire
to the lower rows runs along their left side. So the wires of a tree never cross.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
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


class _Block(NamedTuple):
    """The bounding rectangle of a subtree."""

    width: int
    height: int
    inner: tuple[tuple[str, int, int], ...]
    """The children, with the corners of their rectangles."""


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
    for heading, places, shown in (("Network", network, limit), ("Hosts", hosts, host_limit)):
        if not places:
            continue
        headings.append((heading, y + HEADING * 2 // 3))
        forest = trees(places, picture.links)
        listed = {ref: tuple(lines(place, shown)) for ref, place in forest.places.items()}
        sizes = {ref: _size(forest.places[ref], listed[ref]) for ref in listed}
        blocks = _blocks(forest, sizes)
        # The hosts may use the full width of the logical network above them.
        room = max(width, *(blocks[ref].width for ref in forest.roots), _room([blocks[ref] for ref in forest.roots]))
        corners, width, height = _pack([(ref, blocks[ref]) for ref in forest.roots], room)
        placed = dict(
            _boxes(forest, blocks, [(ref, x + MARGIN, top + y + HEADING) for ref, x, top in corners], listed, sizes)
        )
        boxes |= placed
        wires += _wires(forest, placed)
        y += HEADING + height + MARGIN
    whole = max((box.x + box.width for box in boxes.values()), default=WIDTH) + MARGIN
    return Drawing(boxes, tuple(wires), tuple(headings), whole, max(y, MARGIN))


def letters(text: str) -> int:
    """The display width of a text, in characters. Wide East Asian characters count as two."""
    shown = printable(text)
    if shown.isascii():
        return len(shown)
    return sum(2 if east_asian_width(char) in "WF" else 1 for char in shown)


def _size(place: Element, listed: Sequence[Line]) -> Point:
    """The size of a box, wide enough to show names whole."""
    details = map(_detail_letters, listed)
    needs = [
        LINE_ROOM + letters(line.title) * NAME_LETTER + detail * NOTE_LETTER for line, detail in zip(listed, details)
    ]
    needs += [
        TITLE_ROOM + letters(place.title) * TITLE_LETTER,
        *(NOTE_ROOM + letters(note) * NOTE_LETTER for note in place.notes),
    ]
    return min(max(WIDTH, ceil(max(needs)) + 1), MAX_WIDTH), HEAD + NOTE * len(place.notes) + LINE * len(listed) + FOOT


def _detail_letters(line: Line) -> int:
    if line.brief:
        return min(letters(line.brief), LONGEST)
    return min(letters(line.detail), RULE_LETTERS) if line.uuid else letters(line.detail)


def _room(blocks: Sequence[_Block]) -> int:
    """The row width in pixels that packs these rectangles into roughly the aspect ratio `ASPECT`."""
    return max(MIN_WIDTH, int(sqrt(ASPECT * sum((block.width + GAP) * (block.height + GAP) for block in blocks))))


def _pack(blocks: Sequence[tuple[str, _Block]], room: int) -> tuple[list[tuple[str, int, int]], int, int]:
    """Pack rectangles into rows. Returns the corner of each, and the total width and height."""
    x = y = lowest = widest = 0
    corners = []
    for ref, block in blocks:
        if x and x + block.width > room:
            x = 0
            y = y + lowest + GAP
            lowest = 0
        corners.append((ref, x, y))
        x = x + block.width + GAP
        lowest = max(lowest, block.height)
        widest = max(widest, x - GAP)
    return corners, widest, y + lowest


def _blocks(forest: Trees, sizes: dict[str, Point]) -> dict[str, _Block]:
    """The rectangle of every subtree, computed from the leaves up."""
    blocks: dict[str, _Block] = {}
    for ref in reversed(forest.places):
        inner = [(other, blocks[other]) for other in forest.below.get(ref, ())]
        corners, width, height = _pack(inner, _room([block for _, block in inner]))
        # If the children need several rows, shift them right, to leave room for the wire to the lower rows.
        shift = GAP if corners and corners[-1][2] else 0
        top = sizes[ref][1] + GAP
        whole = max(width + shift, sizes[ref][0])
        moved = tuple((other, x + shift + (whole - width - shift) // 2, y + top) for other, x, y in corners)
        blocks[ref] = _Block(whole, top + height if inner else sizes[ref][1], moved)
    return blocks


def _boxes(
    forest: Trees,
    blocks: dict[str, _Block],
    corners: Sequence[tuple[str, int, int]],
    listed: dict[str, tuple[Line, ...]],
    sizes: dict[str, Point],
) -> Iterator[tuple[str, Box]]:
    waiting = list(reversed(corners))
    while waiting:
        ref, x, y = waiting.pop()
        block = blocks[ref]
        place = forest.places[ref]
        yield ref, Box(place, listed[ref], x + (block.width - sizes[ref][0]) // 2, y, *sizes[ref], x)
        waiting += [(other, x + left, y + top) for other, left, top in reversed(block.inner)]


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
