"""Writes a drawing as SVG.

User-supplied text is escaped, and truncated to fit its box; the tooltip has the full text.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from html import escape
from itertools import accumulate

from pyovn.catalogue.fault import Fault
from pyovn.core.printable import legible
from pyovn.diagnostics.tools.picture.layout import (
    GAP,
    HEAD,
    LINE,
    LINE_ROOM,
    NAME_LETTER,
    NOTE,
    NOTE_LETTER,
    NOTE_ROOM,
    TITLE_LETTER,
    TITLE_ROOM,
    Box,
    Drawing,
    Point,
    Wire,
    letters,
)
from pyovn.diagnostics.tools.picture.picture import Line

PADDING = 12
DOT = 4
ICONS = {
    "physical network": "M2 8h12M8 8V3M4 8v5M12 8v5",
    "switch": "M2 6h10l-3-3M14 10H4l3 3",
    "router": "M8 2v12M2 8h12M5 5l6 6M11 5l-6 6",
    "host": "M3 3h10v4H3zM3 9h10v4H3zM5 5h1M5 11h1",
    "ACL": "M8 2l5 2v4c0 3-2 5-5 6c-3-1-5-3-5-6V4z",
    "load balancer": "M1 8h13M6 8l8-5M6 8l8 5",
}
"""A 16 by 16 icon for each kind of box and rule."""


def svg(drawing: Drawing, style: str = "") -> str:
    """Render a drawing. `style` is the CSS for a standalone file, and empty for SVG that is embedded in a page."""
    size = f'viewBox="0 0 {drawing.width} {drawing.height}" width="{drawing.width}" height="{drawing.height}"'
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" {size}>']
    if style:
        parts.append(f"<style>{style}</style>")
    parts += (f'<text class="heading" x="24" y="{y}">{text}</text>' for text, y in drawing.headings)
    parts += (_wire(wire) for wire in drawing.wires)
    parts += (_box(box) for box in drawing.boxes.values())
    parts.append("</svg>\n")
    return "".join(parts)


def attribute(text: str) -> str:
    """Escape text for an XML attribute or element."""
    return escape(legible(text))


def tooltip(*texts: str) -> str:
    """An element's tooltip and its text for screen readers, with a line for each text."""
    lines = "\n".join(map(attribute, texts))
    return f"<title>{lines}</title>"


def cut(text: str, room: float) -> str:
    """Truncate a text to the width of `room` characters."""
    text = legible(text)
    if letters(text) <= room:
        return text
    # Characters differ in width, and the ellipsis takes the room of one.
    prefix_widths = accumulate(map(letters, text[: int(room)]))
    length = sum(1 for width in prefix_widths if width <= room - 1)
    return text[:length] + "…"


def _wire(wire: Wire) -> str:
    one, other = map(attribute, wire.link.ends)
    way = _curve(*wire.corners) if wire.is_curve else _path(wire.corners)
    kind = "wire far" if wire.is_curve else "wire"
    return f'<path class="{kind}" data-ends="{one}|{other}" d="{way}">{tooltip(*wire.link.titles)}</path>'


def _path(corners: Sequence[Point]) -> str:
    """An SVG path of straight lines through the corners. Repeated points are skipped."""
    kept = [corners[0]]
    for corner in corners[1:]:
        if corner != kept[-1]:
            kept.append(corner)
    return "M" + "L".join(f"{x} {y}" for x, y in kept)


def _curve(start: Point, end: Point) -> str:
    """An SVG curve from the bottom of one box to the top of another."""
    x1, y1 = start
    x2, y2 = end
    bend = max(GAP, abs(y2 - y1) // 2)
    return f"M{x1} {y1}C{x1} {y1 + bend} {x2} {y2 - bend} {x2} {y2}"


def _box(box: Box) -> str:
    """A box with its title, its notes, and a line for each port or rule."""
    place = box.place
    width = box.width
    kind = place.kind.replace(" ", "-")
    title = cut(place.title, (width - TITLE_ROOM) / TITLE_LETTER)
    position = f'transform="translate({box.x} {box.y})"'
    parts = [
        f'<g class="place {kind}{grade(place.problems)}" data-id="{attribute(place.id)}" {position}>',
        tooltip(f"{place.kind} {place.title}", *place.notes, *(problem.text for problem in place.problems)),
        f'<rect class="box" width="{width}" height="{box.height}" rx="6"/>',
        f'<path class="icon" transform="translate({PADDING} 8)" d="{ICONS[place.kind]}"/>',
        f'<text class="title" x="{PADDING + 24}" y="21">{escape(title)}</text>',
    ]
    if place.problems:
        parts.append(_mark(width - PADDING - DOT, 16))
    parts += _notes(box)

    top = HEAD + NOTE * len(place.notes)
    for number, line in enumerate(box.lines):
        parts.append(_line(line, width, top + LINE * number))
    parts.append("</g>")
    return "".join(parts)


def _notes(box: Box) -> Iterator[str]:
    for number, note in enumerate(box.place.notes):
        shown = cut(note, (box.width - NOTE_ROOM) / NOTE_LETTER)
        yield f'<text class="note" x="{PADDING}" y="{HEAD + NOTE * number + 11}">{escape(shown)}</text>'


def _line(line: Line, width: int, y: int) -> str:
    name = cut(line.title, (width - LINE_ROOM) / NAME_LETTER)
    detail_width = width - LINE_ROOM - letters(name) * NAME_LETTER
    detail = cut(line.brief or line.detail, detail_width / NOTE_LETTER)

    data = ""
    if line.port:
        data = f' data-port="{attribute(line.port)}"'
    elif line.uuid:
        data = f' data-uuid="{attribute(line.uuid)}"'

    if line.state in ICONS:
        kind = "rule"
        sign = f'<path class="icon" transform="translate({PADDING - 2} 5) scale(.75)" d="{ICONS[line.state]}"/>'
    else:
        kind = f"port {line.state}"
        sign = f'<circle cx="{PADDING + DOT}" cy="{LINE // 2}" r="{DOT}"/>'

    title = f"{line.state} {line.title}" if line.uuid else line.title
    parts = [
        f'<g class="{kind}{grade(line.problems)}"{data} transform="translate(0 {y})">',
        tooltip(f"{title}  {line.detail}", *(problem.text for problem in line.problems)),
        f'<rect class="row" x="4" width="{width - 8}" height="{LINE}" rx="4"/>',
        sign,
        f'<text class="name" x="{PADDING + 14}" y="15">{escape(name)}</text>',
        f'<text class="detail" x="{width - PADDING}" y="15">{escape(detail)}</text>',
        "</g>",
    ]
    return "".join(parts)


def grade(problems: Sequence[Fault]) -> str:
    """The CSS class of an element with these problems."""
    if not problems:
        return ""
    return " idle" if all(problem.is_warning for problem in problems) else " wrong"


def _mark(x: int, y: int) -> str:
    return f'<g class="mark" transform="translate({x} {y})"><circle r="8"/><text y="4">!</text></g>'
