"""Estimates the width of text, and fits text into a width.

The server does not know the browser's font. The estimates are for DejaVu Sans, which is wider than most system fonts.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import accumulate
from math import ceil
from string import ascii_lowercase, ascii_uppercase, digits

from pyovn.core.printable import legible

REGULAR = 12.0
"""The font size of a card's text in pixels, as in `page.css`."""
TITLE = 14.8
"""The font size at which regular text is as wide as a card's bold title."""

_EMS = {
    **dict.fromkeys(ascii_uppercase + "&", 0.78),
    **dict.fromkeys(ascii_lowercase + digits + "${}", 0.64),
    **dict.fromkeys('_"csz', 0.54),
    **dict.fromkeys("frt()[]-!", 0.41),
    **dict.fromkeys(" .,:;/|'·ijlI", 0.33),
    **dict.fromkeys("w=<>+~#", 0.84),
    **dict.fromkeys("mMW", 1.0),
}
"""The width of characters as a fraction of the font size. Any other character counts as 1."""


def width_of(text: str, size: float = REGULAR) -> int:
    """The width of a text in pixels."""
    return ceil(size * sum(_EMS.get(char, 1.0) for char in legible(text)))


def elided(text: str, room: int, size: float = REGULAR) -> str:
    """Fit a text into `room` pixels by leaving out its middle, because generated names often differ only at the end."""
    text = legible(text)
    if width_of(text, size) <= room:
        return text
    half = (room / size - 1) / 2
    head = _count_fitting(text, half)
    tail = _count_fitting(reversed(text), half)
    return f"{text[:head]}…{text[len(text) - tail :]}"


def _count_fitting(chars: Iterable[str], ems: float) -> int:
    return sum(used <= ems for used in accumulate(_EMS.get(char, 1.0) for char in chars))


def wrapped(phrases: Iterable[str], room: int, separator: str) -> list[str]:
    """Join phrases into lines of at most `room` pixels."""
    lines: list[str] = []
    for phrase in phrases:
        if lines and width_of(lines[-1] + separator + phrase) <= room:
            lines[-1] += separator + phrase
        else:
            lines.append(elided(phrase, room))
    return lines
