"""Draws a packet's path as a chain of cards with arrows. A long chain turns around at the end of each row."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import accumulate, pairwise
from typing import NamedTuple

from pyovn.diagnostics.tools.map.canvas import ROOM, Canvas, Placed
from pyovn.diagnostics.tools.map.cards import Card, end_card, hop_card, rules_among
from pyovn.diagnostics.tools.picture.picture import Element, ShownPort

GAP = 44
STOPS = {"no": "✕ dropped here", "unknown": "? unknown from here"}
"""The text in the last box of a path, for each verdict that ends it early."""

_ARROWHEAD = (
    '<marker id="arrowhead" viewBox="0 0 10 10" refX="6" refY="5" markerWidth="4.5" markerHeight="4.5" orient="auto">'
    '<path d="M0 0L10 5L0 10z"/></marker>'
)


class Leg(NamedTuple):
    """The path of a request or of its reply. An end that is no port is a text, which is empty if it is not known."""

    source: ShownPort | str
    places: Sequence[Element]
    destination: ShownPort | str


def draw_path(request: Leg, back: Sequence[Element], row: str, verdict: str) -> Canvas:
    """Draw a request, and also its reply if that is lost or takes another path. `row` is the deciding rule's UUID."""
    canvas = Canvas()
    canvas.background.append(_ARROWHEAD)
    stop = STOPS.get(verdict, "")
    is_mirrored = [place.id for place in reversed(back)] == [place.id for place in request.places]
    if back and (stop or not is_mirrored):
        canvas.add_heading("Request")
        _draw_leg(canvas, request, "", "")
        canvas.add_heading("Reply")
        _draw_leg(canvas, Leg(request.destination, back, request.source), row, stop)
    else:
        _draw_leg(canvas, request, row, stop)
    return canvas


def _draw_leg(canvas: Canvas, leg: Leg, row: str, stop: str) -> None:
    if not leg.places:
        return
    # Several switches may share the rule. Show it in the last of them.
    deciding = max((at for at, place in enumerate(leg.places) if rules_among(place, [row])), default=None)
    cards = [end_card(leg.source)] if leg.source else []
    for at, place in enumerate(leg.places):
        own_row = row if at == deciding else ""
        own_stop = stop if at == len(leg.places) - 1 else ""
        cards.append(hop_card(place, own_row, own_stop))
    if leg.destination:
        cards.append(end_card(leg.destination))
        if stop:
            cards[-1].classes.append("unreached")
    canvas.background += [_arrow(start, end) for start, end in pairwise(_put_chain(canvas, cards))]


def _put_chain(canvas: Canvas, cards: Sequence[Card]) -> list[Placed]:
    columns = len(cards)
    while columns > 1 and sum(_column_widths(cards, columns)) + GAP * (columns - 1) > ROOM:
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
