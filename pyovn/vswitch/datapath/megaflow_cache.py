"""The megaflow cache: the results of earlier pipeline runs, for all packets to which they apply.

A result is stored under exactly the bits that were read to reach it, so the cache always agrees with the tables. Each recirculation point
has a cache of its own, because the pipeline's state is constant there.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from operator import itemgetter
from typing import Any, Generic, TypeAlias, TypeVar

from pyovn.openflow.fields import ALL_FIELDS
from pyovn.packet import slot
from pyovn.packet.flow import Flow
from pyovn.vswitch.model.classifier import Masks, Terms


def _widths() -> list[int]:
    """For each slot, all bits that belong to a field."""
    widths = [0] * slot.SLOTS
    for entry in ALL_FIELDS:
        for at in range(entry.slot, entry.slot + entry.parts):
            widths[at] |= entry.full << entry.shift if entry.parts == 1 else 0xFFFFFFFF
    widths[slot.VLAN_TCI1] = widths[slot.VLAN_TCI]
    widths[slot.MPLS_LSE1] = widths[slot.MPLS_LSE2] = widths[slot.MPLS_LSE]
    return widths


WIDTHS = _widths()
"""The relevant bits by slot."""


Result = TypeVar("Result")
Extract: TypeAlias = Callable[[Flow], Any]


@dataclass(slots=True, eq=False)
class MegaflowTable(Generic[Result]):
    """The megaflows with the same masks."""

    extract: Extract
    megaflows: dict[Any, Result] = field(default_factory=dict)


@dataclass(slots=True, eq=False)
class Cache(Generic[Result]):
    """The megaflows of one recirculation point, grouped by masks."""

    groups: dict[tuple[tuple[int, int], ...], MegaflowTable[Result]] = field(default_factory=dict)
    count: int = 0


def find(cache: Cache[Result], flow: Flow) -> Result | None:
    """The megaflow for a packet, if there is one."""
    for group in cache.groups.values():
        megaflow = group.megaflows.get(group.extract(flow))
        if megaflow is not None:
            return megaflow
    return None


def keep(cache: Cache[Result], flow: Flow, terms: Terms, megaflow: Result) -> None:
    """Store the result for `flow`, which depends on the bits in `terms`."""
    group = cache.groups.get(terms)
    if group is None:
        group = cache.groups[terms] = MegaflowTable(_extractor(terms))
    key = group.extract(flow)
    cache.count += key not in group.megaflows
    group.megaflows[key] = megaflow


def terms_of(wildcards: Masks) -> Terms:
    """The slots of which bits were read, with these bits."""
    return tuple((at, mask & WIDTHS[at]) for at, mask in enumerate(wildcards) if mask and mask & WIDTHS[at])


def drop(cache: Cache[Result], flow: Flow, terms: Terms) -> None:
    """Remove what `keep` has stored."""
    group = cache.groups[terms]
    del group.megaflows[group.extract(flow)]
    cache.count -= 1
    if not group.megaflows:
        del cache.groups[terms]


def _extractor(terms: tuple[tuple[int, int], ...]) -> Extract:
    """A function that extracts the values of `terms` from a flow."""
    if not terms:
        return lambda flow: ()
    get = itemgetter(*(at for at, _ in terms))
    if all(mask == WIDTHS[at] for at, mask in terms):
        return get
    if len(terms) == 1:
        only = terms[0][1]
        return lambda flow: get(flow) & only
    return _masked(terms)


def _masked(terms: tuple[tuple[int, int], ...]) -> Extract:
    """Whole slots are read together, others one by one with their masks."""
    whole = [at for at, mask in terms if mask == WIDTHS[at]]
    parts = [(at, mask) for at, mask in terms if mask != WIDTHS[at]]
    if len(whole) < 2:
        pairs = tuple(terms)
        return lambda flow: tuple([flow[at] & mask for at, mask in pairs])
    get = itemgetter(*whole)
    if len(parts) == 1:
        at, mask = parts[0]
        return lambda flow: (get(flow), flow[at] & mask)
    if len(parts) == 2:
        (at, mask), (other_at, other_mask) = parts
        return lambda flow: (get(flow), flow[at] & mask, flow[other_at] & other_mask)
    return lambda flow: (get(flow), *[flow[at] & mask for at, mask in parts])
