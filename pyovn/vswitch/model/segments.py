"""A cache of *segments*: runs of lookups in consecutive tables, whose flows only load registers and resubmit to the
next table.

Most of the hundred lookups of an OVN packet depend only on registers, the connection's state, the protocol and the MAC
destination. Packets that agree in these fields have the same segment, even if their IP addresses and ports give them
different megaflows. So a translation replaces several lookups by one. `xlate/shortcuts.py` records and replays
segments.

A segment stays within one value of `metadata`. It is dropped as soon as a flow for that value changes in one of its
tables.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from pyovn.packet.flow import PacketFields
from pyovn.vswitch.model.bits import extractor
from pyovn.vswitch.model.changes import FlowChanges, unlist
from pyovn.vswitch.model.classifier import Classifier, Partition

MAX_SEGMENTS = 20_000
"""The cache is cleared when it reaches this size."""


@dataclass(slots=True, eq=False)
class Segments:
    """The cached runs of lookups that begin in one table partition."""

    partition: Partition
    read: dict[int, int] = field(default_factory=dict)
    """All bits that any of the segments depends on, keyed by index in `PacketFields`."""
    key_of: Callable[[PacketFields], Any] = field(default_factory=lambda: extractor(()))
    known: dict[Any, Any] = field(default_factory=dict)
    """The segments, keyed by the values of the bits in `read`."""
    tables: set[Classifier] = field(default_factory=set)


@dataclass(slots=True, eq=False)
class SegmentCache:
    """The segments of all bridges."""

    by_start: dict[Partition, Segments] = field(default_factory=dict)
    by_table: dict[Classifier, dict[int | None, dict[Segments, None]]] = field(default_factory=dict)
    """The segments, keyed by each table that they pass, and by `metadata`."""
    count: int = 0

    def add(
        self,
        partition: Partition,
        flow: PacketFields,
        read: Mapping[int, int],
        tables: Iterable[Classifier],
        segment: object,
    ) -> None:
        """Cache a packet's segment, which depends on the bits in `read` and on the flows of `tables`."""
        if self.count >= MAX_SEGMENTS:
            self.clear()
        segments = self.by_start.get(partition) or self.by_start.setdefault(partition, Segments(partition))
        if any(bits & ~segments.read.get(at, 0) for at, bits in read.items()):
            segments.read |= {at: bits | segments.read.get(at, 0) for at, bits in read.items()}
            segments.key_of = extractor(tuple(sorted(segments.read.items())))
            self.count -= len(segments.known)
            segments.known.clear()
        for table in {partition.table, *tables} - segments.tables:
            segments.tables.add(table)
            self.by_table.setdefault(table, {}).setdefault(partition.metadata, {})[segments] = None
        segments.known[segments.key_of(flow)] = segment
        self.count += 1

    def clear(self) -> None:
        self.by_start.clear()
        self.by_table.clear()
        self.count = 0

    def forget(self, changed: FlowChanges) -> None:
        """Drop the cached segments that these flow changes may affect."""
        for table, matches in changed.matches.items():
            by_metadata = self.by_table.get(table, {})
            for segments in [
                each
                for metadata in (by_metadata if None in matches else matches)
                for each in by_metadata.get(metadata, ())
            ]:
                self._forget(segments)

    def _forget(self, segments: Segments) -> None:
        del self.by_start[segments.partition]
        self.count -= len(segments.known)
        for table in segments.tables:
            unlist(self.by_table[table], segments.partition.metadata, segments)
            if not self.by_table[table]:
                del self.by_table[table]
