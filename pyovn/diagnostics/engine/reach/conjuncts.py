"""Splits the text of a match at `&&`, so that a part that many flows share is parsed only once."""

from __future__ import annotations

import re
from functools import lru_cache

from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.logical.lexer import STRING_LITERAL

_STRUCTURE = re.compile(rf"{STRING_LITERAL}|[()]|&&|\|\||/[/*]")
_FLAT = re.compile(r'[^"()|/]*(?:(?:/(?![/*])|"[^"\\&]*")[^"()|/]*)*')
"""Matches a text in which every `&&` is a top-level operator: it has no parentheses, `||`, comments or
unusual strings.
"""
_IN_GROUP = re.compile(r"(in|out)port == @([A-Za-z_][\w.]*)")
KEPT = 1 << 15
"""The maximum number of entries in each cache that is keyed by the text of a match or of actions."""


def conjuncts(match: str) -> list[str]:
    """The operands of a match's top-level `&&`, including those of conjunctions in parentheses."""
    if "&&" not in match or _FLAT.fullmatch(match):
        return list(map(str.strip, match.split("&&")))
    text = match.strip()
    depth = 0
    start = 0
    closed = 0
    parts = []
    for token in _STRUCTURE.finditer(text):
        depth += (token[0] == "(") - (token[0] == ")")
        if token[0][0] == "/" or depth < 0 or (token[0] == "||" and not depth):
            return [text]
        if token[0] == "&&" and not depth:
            parts.append(text[start : token.start()])
            start = token.end()
        closed = closed or (0 if depth else token.end())
    if parts:
        return [operand for part in (*parts, text[start:]) for operand in conjuncts(part)]
    return conjuncts(text[1:-1]) if text.startswith("(") and closed == len(text) and text.count("(") < 100 else [text]


@lru_cache(maxsize=KEPT)
def port_group_of(match: str) -> tuple[int, str] | None:
    """If a match requires `inport` or `outport` to be in a port group: the index of that packet field, and the group's
    name.
    """
    found = (
        next(filter(None, map(_IN_GROUP.fullmatch, conjuncts(match))), None)
        if "@" in match and "^" not in match
        else None
    )
    return found and (INPORT if found[1] == "in" else OUTPORT, found[2])
