"""Collects cards, links and headings into one SVG picture."""

from __future__ import annotations

from typing import NamedTuple

from pyovn.diagnostics.tools.map.cards import Card

MARGIN = 20
ROOM = 1130
"""The width in pixels that a picture may fill. In a window of 1440 pixels, its text is then at least 11 pixels high."""


class Placed(NamedTuple):
    """A card with the position of its top left corner."""

    card: Card
    x: int
    y: int

    @property
    def right(self) -> int:
        return self.x + self.card.width

    @property
    def bottom(self) -> int:
        return self.y + self.card.height

    @property
    def center(self) -> int:
        return self.x + self.card.width // 2


class Canvas:
    """A picture that grows to the right and downwards. The keyboard visits cards in the order in which they are put."""

    def __init__(self) -> None:
        self.cards: list[Placed] = []
        self.background: list[str] = []
        """The SVG elements behind the cards."""
        self.width = 0
        self.height = 0

    def put(self, card: Card, x: int, y: int) -> Placed:
        placed = Placed(card, x, y)
        self.cards.append(placed)
        self.width = max(self.width, placed.right)
        self.height = max(self.height, placed.bottom)
        return placed

    def add_heading(self, text: str) -> None:
        """Begin a section below everything else."""
        baseline = self.height + 36 if self.cards else 12
        self.background.append(f'<text class="heading" y="{baseline}">{text}</text>')
        self.height = baseline + 10

    def svg(self) -> str:
        """The picture, or an empty text if it has no cards."""
        if not self.cards:
            return ""
        width = self.width + 2 * MARGIN
        height = self.height + 2 * MARGIN
        size = f'viewBox="{-MARGIN} {-MARGIN} {width} {height}" width="{width}" height="{height}"'
        elements = [*self.background, *(card.svg(x, y) for card, x, y in self.cards)]
        return f'<svg xmlns="http://www.w3.org/2000/svg" class="cards" {size}>{"".join(elements)}</svg>\n'
