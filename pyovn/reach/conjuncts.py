"""Divides the text of a match at its `&&`, so that each part is parsed once, whichever flows have it."""

from __future__ import annotations

import re
from collections.abc import Iterator

_STRUCTURE = re.compile(r'"(?:[^"\\]|\\.)*"|[()]|&&|\|\||/[/*]')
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
