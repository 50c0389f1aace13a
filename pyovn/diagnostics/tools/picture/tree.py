"""Arranges the boxes of a picture as spanning trees along their links.

Physical networks are the preferred roots, then routers.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Sequence
from typing import NamedTuple

from pyovn.diagnostics.tools.picture.picture import Element, Link


class Trees(NamedTuple):
    """A spanning forest of a picture's boxes. In `places`, every box comes after its parent."""

    places: dict[str, Element]
    roots: tuple[str, ...]
    below: dict[str, list[str]]
    others: tuple[Link, ...]
    """The links that are not tree edges."""
    links: dict[tuple[str, str], Link]
    """The link between each box and each of its children, keyed by their ids."""


def trees(places: Sequence[Element], links: Sequence[Link]) -> Trees:
    known = {place.id: place for place in places}
    near = defaultdict[str, dict[str, Link]](dict)
    links = [link for link in links if known.keys() >= set(link.ends)]
    for link in links:
        one, other = link.ends
        near[one][other] = near[other][one] = link
    order = {ref: position for position, ref in enumerate(known)}
    tops = [place.id for place in places if place.kind == "physical network"]
    starts = sorted(places, key=lambda place: (place.kind != "router", -len(near[place.id])))
    reached: dict[str, Element] = {}
    roots = list[str]()
    below = defaultdict[str, list[str]](list)
    used = dict[tuple[str, str], Link]()
    for start in (tops, *([place.id] for place in starts)):
        fresh = [ref for ref in start if ref not in reached]
        roots += fresh
        reached.update((ref, known[ref]) for ref in fresh)
        waiting = deque(fresh)
        while waiting:
            ref = waiting.popleft()
            fresh = sorted((other for other in near[ref] if other not in reached), key=order.__getitem__)
            reached.update((other, known[other]) for other in fresh)
            used.update(((ref, other), near[ref][other]) for other in fresh)
            below[ref] += fresh
            waiting += fresh
    others = tuple(link for link in links if link.ends not in used and link.ends[::-1] not in used)
    return Trees(reached, tuple(roots), dict(below), others, used)
