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


_MAX_PARENTHESES = 100
"""Bounds the recursion."""


def conjuncts(match: str) -> list[str]:
    """The operands of a match's top-level `&&`, including those of conjunctions in parentheses.

    `ip4 && (tcp && tcp.dst == 80) && (a || b)` gives `ip4`, `tcp`, `tcp.dst == 80` and `(a || b)`.
    """
    if "&&" not in match or _FLAT.fullmatch(match):
        return list(map(str.strip, match.split("&&")))
    text = match.strip()
    depth = 0
    start = 0
    first_group_end = 0
    parts = []
    for found in _STRUCTURE.finditer(text):
        token = found[0]
        if token == "(":
            depth += 1
        elif token == ")":
            depth -= 1
        is_comment = token[0] == "/"
        if is_comment or depth < 0 or (token == "||" and depth == 0):
            return [text]
        if token == "&&" and depth == 0:
            parts.append(text[start : found.start()])
            start = found.end()
        if depth == 0 and not first_group_end:
            first_group_end = found.end()

    if parts:
        parts.append(text[start:])
        return [operand for part in parts for operand in conjuncts(part)]
    is_in_parentheses = text.startswith("(") and first_group_end == len(text)
    if is_in_parentheses and text.count("(") < _MAX_PARENTHESES:
        return conjuncts(text[1:-1])
    return [text]


@lru_cache(maxsize=KEPT)
def port_group_of(match: str) -> tuple[int, str] | None:
    """If a match requires `inport` or `outport` to be in a port group: the index of that packet field, and the group's
    name.
    """
    if "@" not in match or "^" in match:
        return None
    for part in conjuncts(match):
        if found := _IN_GROUP.fullmatch(part):
            side, group = found.groups()
            return INPORT if side == "in" else OUTPORT, group
    return None
