"""Divides the text of a match at its `&&`, so that each part is parsed once, whichever flows have it."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache

from pyovn.reach.values import INPORT, OUTPORT

_STRUCTURE = re.compile(r'"(?:[^"\\]|\\.)*"|[()]|&&|\|\||/[/*]')
_IN_GROUP = re.compile(r"(in|out)port == @([A-Za-z_][\w.]*)")
KEPT = 1 << 15
"""For so many texts, what has been made of them is kept."""


def conjuncts(match: str) -> Iterator[str]:
    """The parts of a match that all have to hold, also those within parentheses."""
    text, depth, start, closed = match.strip(), 0, 0, 0
    if "&&" not in text:
        yield text
        return
    parts = []
    for found in _STRUCTURE.finditer(text):
        depth += (found[0] == "(") - (found[0] == ")")
        if found[0][0] == "/" or depth < 0 or (found[0] == "||" and not depth):
            yield text
            return
        if found[0] == "&&" and not depth:
            parts.append(text[start : found.start()])
            start = found.end()
        closed = closed or (0 if depth else found.end())
    if parts:
        for part in (*parts, text[start:]):
            yield from conjuncts(part)
    else:
        yield from conjuncts(text[1:-1]) if text.startswith("(") and closed == len(text) and text.count("(") < 100 else (text,)


@lru_cache(maxsize=KEPT)
def port_group_of(match: str) -> tuple[int, str] | None:
    """The slot of a port that has to be in a port group for a match to hold, and the group's name."""
    found = next(filter(None, map(_IN_GROUP.fullmatch, conjuncts(match))), None) if "@" in match and "^" not in match else None
    return found and (INPORT if found[1] == "in" else OUTPORT, found[2])
