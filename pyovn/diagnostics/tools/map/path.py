"""Draws a packet's path as a chain of cards with arrows. A long chain turns around at the end of each row."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import accumulate, pairwise
from typing import NamedTuple

from pyovn.diagnostics.tools.map.canvas import ROOM, Canvas, Placed
from pyovn.diagnostics.tools.map.cards import Card, end_card, hop_card, rules_among
from pyovn.diagnostics.tools.picture.picture import Element, ShownPort

GAP = 44
MARKS = {"no": "✕ stops here", "somewhere": "✕ stops here or later", "unknown": "? unknown from here"}
"""The text in the last card that the traffic is known to reach. `somewhere` is a *no* whose place is not known."""

_ARROWHEAD = (
    '<marker id="arrowhead" viewBox="0 0 10 10" refX="6" refY="5" markerWidth="4.5" markerHeight="4.5" orient="auto">'
    '<path d="M0 0L10 5L0 10z"/></marker>'
)


class Leg(NamedTuple):
    """The path of a request or of its reply. An end that is no port is a text."""

    source: ShownPort | str
    places: Sequence[Element]
    destination: ShownPort | str


class Mark(NamedTuple):
    """The last card that the traffic reaches."""

    verdict: str
    is_in_reply: bool
    position: int
    """0 for the sender of the request or the reply, 1 for its first switch, router or network, and so on."""


def draw_path(request: Leg, back: Sequence[Element], row: str, mark: Mark | None, room: int = ROOM) -> Canvas:
    """Draw a request, and also its reply if that stops or takes another path.

    `row` is the deciding rule's UUID, and `room` the greatest width in pixels.
    """
    canvas = Canvas()
    canvas.background.append(_ARROWHEAD)
    is_mirrored = [place.id for place in reversed(back)] == [place.id for place in request.places]
    shows_reply = mark.is_in_reply if mark else back and not is_mirrored
    if shows_reply:
        canvas.add_heading("Request")
        _draw_chain(canvas, _cards(request, "", None), room)
        canvas.add_heading("Reply")
        _draw_chain(canvas, _cards(Leg(request.destination, back, request.source), row, mark), room)
    else:
        _draw_chain(canvas, _cards(request, row, mark), room)
    return canvas


def _cards(leg: Leg, row: str, mark: Mark | None) -> list[Card]:
    def text_at(position: int) -> str:
        return MARKS[mark.verdict] if mark and mark.position == position else ""

    # Several switches may share the rule. Show it in the last of them.
    deciding = max((at for at, place in enumerate(leg.places, 1) if rules_among(place, [row])), default=None)
    cards = [end_card(leg.source, text_at(0))]
    for at, place in enumerate(leg.places, 1):
        cards.append(hop_card(place, row if at == deciding else "", text_at(at)))
    cards.append(end_card(leg.destination, text_at(len(cards))))
    if mark:
        for card in cards[mark.position + 1 :]:
            card.classes.append("unreached")
    return cards


def _draw_chain(canvas: Canvas, cards: Sequence[Card], room: int) -> None:
    canvas.background += [_arrow(start, end) for start, end in pairwise(_put_chain(canvas, cards, room))]


def _put_chain(canvas: Canvas, cards: Sequence[Card], room: int) -> list[Placed]:
    columns = len(cards)
    while columns > 1 and sum(_column_widths(cards, columns)) + GAP * (columns - 1) > room:
        columns -= 1
    widths = _column_widths(cards, columns)
    lefts = list(accumulate((width + GAP for width in widths), initial=0))
    placed = []
    top = canvas.height
    for first in range(0, len(cards), columns):
        row = cards[first : first + columns]
        middle = top + max(card.height for card in row) // 2
        for at, card in enumerate(row, first):
            column = _column(at, columns)
            center = lefts[column] + widths[column] // 2
            placed.append(canvas.put(card, center - card.width // 2, middle - card.height // 2))
        top = canvas.height + GAP
    return placed


def _column(position: int, columns: int) -> int:
    row, column = divmod(position, columns)
    return columns - 1 - column if row % 2 else column


def _column_widths(cards: Sequence[Card], columns: int) -> list[int]:
    widths = [0] * columns
    for at, card in enumerate(cards):
        column = _column(at, columns)
        widths[column] = max(widths[column], card.width)
    return widths


def _arrow(start: Placed, end: Placed) -> str:
    middle = start.y + start.card.height // 2
    tip = 7
    if end.y > start.bottom:
        path = f"M{start.center} {start.bottom}V{end.y - tip}"
    elif end.x > start.x:
        path = f"M{start.right} {middle}H{end.x - tip}"
    else:
        path = f"M{start.x} {middle}H{end.right + tip}"
    if "unreached" in end.card.classes:
        return f'<path class="wire far" d="{path}"/>'
    return f'<path class="wire way" marker-end="url(#arrowhead)" d="{path}"/>'
