"""Shortens the matches of the ACLs in one box, so that each row shows the part in which it differs from the others.

Matches that a cloud management system writes often begin alike, with long generated names. In a match that is too long,
these names are abbreviated first. Then terms are dropped, the most common ones first, except terms that distinguish it
from another row. If a single term is still too long, the text starts shortly before its first difference.
Different matches that would then look the same are not shortened.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence

from pyovn.diagnostics.engine.reach.conjuncts import conjuncts

WANTED, LONGEST = 44, 64
"""The preferred and the maximum length of a match in a box, in characters."""
CONTEXT = 16
"""When the start of a match is cut off, this many characters are kept before its first difference from
another match.
"""
GAP = "…"
_LONG_NAME = re.compile(r"[@$]\w{20,}")


def shortened(matches: Sequence[str]) -> list[str]:
    """The shortened form of each match, in the same order."""
    names = {name: f"{name[:10]}{GAP}{name[-4:]}" for match in matches for name in _LONG_NAME.findall(match)}
    uses = Counter(names.values())
    rows = [
        [_LONG_NAME.sub(lambda found: _name(found[0], names, uses), term) for term in _terms(match)]
        for match in matches
    ]
    texts = [match if len(match) <= WANTED else _without_shared_terms(row, rows) for match, row in zip(matches, rows)]
    short = {match: _from_difference(text, texts) for match, text in zip(matches, texts)}
    counts = Counter(short.values())
    return [short[match] if counts[short[match]] == 1 else match for match in matches]


def _name(name: str, short: dict[str, str], uses: Counter[str]) -> str:
    return short[name] if uses[short[name]] == 1 else name


def _terms(match: str) -> list[str]:
    terms = list(conjuncts(match))
    return [f"({term})" if "||" in term and len(terms) > 1 else term for term in terms]


def _without_shared_terms(row: list[str], rows: Sequence[list[str]]) -> str:
    others = [set(other) for other in rows if set(other) != set(row)]
    kept = set(row)
    for term in sorted(dict.fromkeys(row), key=lambda term: -sum(term in other for other in others)):
        rest = kept - {term}
        is_needed = not rest or any(rest <= other and not kept <= other for other in others)
        if len(_joined(row, kept)) > WANTED and any(term in other for other in others) and not is_needed:
            kept = rest
    return _joined(row, kept)


def _joined(row: list[str], kept: set[str]) -> str:
    """Join the kept terms, and mark each run of omitted terms once."""
    shown = [
        term if term in kept else GAP for at, term in enumerate(row) if term in kept or at == 0 or row[at - 1] in kept
    ]
    return " && ".join(shown).replace(f"&& {GAP}", GAP).replace(f"{GAP} &&", GAP)


def _from_difference(text: str, texts: Sequence[str]) -> str:
    alike = max((_common_length(text, other) for other in texts if other != text), default=0)
    return f"{GAP}{text[alike - CONTEXT :]}" if len(text) > LONGEST and alike > LONGEST - CONTEXT else text


def _common_length(one: str, other: str) -> int:
    return next((at for at, (left, right) in enumerate(zip(one, other)) if left != right), min(len(one), len(other)))
