"""The megaflow cache: the results of earlier translations, for all packets to which they apply.

A result is stored under exactly the packet bits that its translation read, so the cache always agrees with the OpenFlow
tables. Each recirculation point has its own cache, because the pipeline's state is constant there.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from pyovn.packet.flow import PacketFields
from pyovn.vswitch.model.bits import Terms, extractor

type Extract = Callable[[PacketFields], Any]


class MegaflowTable[Result]:
    """The megaflows with the same masks."""

    def __init__(self, mask: Terms) -> None:
        self.mask = mask
        self.extract: Extract = extractor(mask)
        self.megaflows: dict[Any, Result] = {}


class Cache[Result]:
    """The megaflows of one recirculation point, grouped by masks."""

    def __init__(self) -> None:
        self.groups: dict[Terms, MegaflowTable[Result]] = {}
        self.count = 0


def find[Result](cache: Cache[Result], flow: PacketFields) -> Result | None:
    """The megaflow for a packet, if there is one."""
    for group in cache.groups.values():
        megaflow = group.megaflows.get(group.extract(flow))
        if megaflow is not None:
            return megaflow
    return None


def keep[Result](cache: Cache[Result], flow: PacketFields, terms: Terms, megaflow: Result) -> Terms:
    """Store the result for `flow`, which depends on the bits in `terms`.

    Returns a shared copy of `terms`, to save memory.
    """
    group = cache.groups.get(terms)
    if group is None:
        group = cache.groups[terms] = MegaflowTable(terms)
    before = len(group.megaflows)
    group.megaflows[group.extract(flow)] = megaflow
    cache.count += len(group.megaflows) - before
    return group.mask


def drop[Result](cache: Cache[Result], flow: PacketFields, terms: Terms) -> None:
    """Remove the result that `keep` has stored."""
    group = cache.groups[terms]
    del group.megaflows[group.extract(flow)]
    cache.count -= 1
    if not group.megaflows:
        del cache.groups[terms]
