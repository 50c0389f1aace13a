"""Shortens the matches of the ACLs in one box, so that each row shows the part in which it differs from the others.

Matches that a cloud management system writes often begin alike, with long generated names. In a match that is too long,
these names are abbreviated first. Then terms are dropped, the most common ones first, except terms that distinguish it
from another row. If a single term is still too long, the text starts shortly before its first difference.
Different matches that would then look the same are not shortened.

For example, the first of these matches becomes `… ip4.src == 0.0.0.0/0 && tcp.dst == 22`:

    outport == @pg_4b1c07d2_9e1f_4c55_a0b3 && ip4.src == 0.0.0.0/0 && tcp.dst == 22
    outport == @pg_4b1c07d2_9e1f_4c55_a0b3 && ip4.src == 0.0.0.0/0 && tcp.dst == 80
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from itertools import groupby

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
    abbreviations = _abbreviations(matches)

    def abbreviated(term: str) -> str:
        return _LONG_NAME.sub(lambda found: abbreviations[found[0]], term)

    rows = [list(map(abbreviated, _terms(match))) for match in matches]
    texts = []
    for match, terms in zip(matches, rows):
        texts.append(match if len(match) <= WANTED else _without_shared_terms(terms, rows))

    short = {match: _from_difference(text, texts) for match, text in zip(matches, texts)}
    counts = Counter(short.values())
    return [short[match] if counts[short[match]] == 1 else match for match in matches]


def _abbreviations(matches: Sequence[str]) -> dict[str, str]:
    """The form in which each long name is shown. Names that would look the same stay whole."""
    short = {}
    for match in matches:
        for name in _LONG_NAME.findall(match):
            short[name] = f"{name[:10]}{GAP}{name[-4:]}"
    uses = Counter(short.values())
    return {name: text if uses[text] == 1 else name for name, text in short.items()}


def _terms(match: str) -> list[str]:
    terms = list(conjuncts(match))
    return [f"({term})" if "||" in term and len(terms) > 1 else term for term in terms]


def _without_shared_terms(terms: list[str], all_matches: Sequence[list[str]]) -> str:
    """Drop the terms that other matches have too, the most common first, until the text is short enough."""
    others = [set(other) for other in all_matches if set(other) != set(terms)]
    uses = {term: sum(term in other for other in others) for term in terms}
    kept = set(terms)
    for term in sorted(uses, key=lambda term: -uses[term]):
        if not uses[term] or len(_joined(terms, kept)) <= WANTED:
            break
        rest = kept - {term}
        tells_matches_apart = any(rest <= other and term not in other for other in others)
        if rest and not tells_matches_apart:
            kept = rest
    return _joined(terms, kept)


def _joined(terms: list[str], kept: set[str]) -> str:
    """Join the kept terms, and mark each run of omitted terms once."""
    shown = []
    for is_kept, run in groupby(terms, lambda term: term in kept):
        shown += list(run) if is_kept else [GAP]
    return " && ".join(shown).replace(f"&& {GAP}", GAP).replace(f"{GAP} &&", GAP)


def _from_difference(text: str, texts: Sequence[str]) -> str:
    """Cut off the start of a text whose first difference from another would be beyond the edge of the box."""
    common = max((_common_length(text, other) for other in texts if other != text), default=0)
    if len(text) > LONGEST and common > LONGEST - CONTEXT:
        return f"{GAP}{text[common - CONTEXT :]}"
    return text


def _common_length(one: str, other: str) -> int:
    return next((at for at, (left, right) in enumerate(zip(one, other)) if left != right), min(len(one), len(other)))
