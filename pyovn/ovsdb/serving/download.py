"""The rows that a client gets when it starts a monitor or changes its conditions.

Rows are immutable, so a list of them is a snapshot. It is taken at once, and encoded batch by batch while the client
reads. The rows of a clause that selects many form batches of their own, which are therefore the same for all clients
with that clause.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.row import Table
from pyovn.ovsdb.serving.clauses import EVERY_ROW, Clauses, meets, selections, without
from pyovn.ovsdb.serving.encodings import Encodings

BATCH_ROWS = 256
MANY_ROWS = 64
"""A clause with at least this many rows gets batches of its own, and a batch of this size is cached."""

Batch = tuple[Table, ...]


class Section(NamedTuple):
    """Rows of one table.

    `encode` returns the members of the <table-update> for a batch, and `style` identifies that encoding.
    """

    style: Hashable
    encode: Callable[[Batch], bytes]
    batches: Sequence[Batch]


@dataclass(frozen=True, slots=True)
class Download:
    """A snapshot of rows, by the name of their table."""

    sections: Mapping[str, Sequence[Section]]

    @property
    def rows(self) -> int:
        return sum(
            len(batch) for sections in self.sections.values() for section in sections for batch in section.batches
        )

    def parts(self, encodings: Encodings) -> Iterator[bytes]:
        """The JSON of the <table-updates>. Each part takes at most one batch to encode."""
        yield b"{"
        for number, (name, sections) in enumerate(self.sections.items()):
            before = b'%b"%b":{' % (b"," if number else b"", name.encode())
            for style, encode, batches in sections:
                for batch in batches:
                    yield before
                    yield (
                        encodings.get((style, batch), partial(encode, batch))
                        if len(batch) >= MANY_ROWS
                        else encode(batch)
                    )
                    before = b","
            yield b"}"
        yield b"}"


def batches_of(data: TableData, wanted: Clauses, unwanted: Clauses) -> list[Batch]:
    """The rows that meet a clause of `wanted`, and none of `unwanted`."""
    if unwanted is EVERY_ROW or not data.rows:
        return []
    if wanted is EVERY_ROW and not unwanted:
        return _split(tuple(data.rows.values()))
    large: list[Sequence[str]] = []
    few: list[str] = []
    for uuids in selections(data, without(wanted, unwanted)):
        if len(uuids) >= MANY_ROWS:
            large.append(uuids)
        else:
            few += uuids
    seen: set[str] = set()
    if large:
        seen.update(*selections(data, unwanted))
    elif unwanted:
        few = [uuid for uuid in few if not meets(unwanted, data.rows[uuid])]
    large.sort(key=lambda uuids: (-len(uuids), uuids[0]))
    batches = []
    for selection in (*large, list(dict.fromkeys(few))):
        # Split before leaving out rows, so that a row which this client already has changes only one batch.
        for first in range(0, len(selection), BATCH_ROWS):
            some = selection[first : first + BATCH_ROWS]
            if not seen.isdisjoint(some):
                some = [uuid for uuid in some if uuid not in seen]
            if some:
                seen.update(some)
                batches.append(tuple(map(data.rows.__getitem__, some)))
    return batches


def _split(rows: Batch) -> list[Batch]:
    return [rows[first : first + BATCH_ROWS] for first in range(0, len(rows), BATCH_ROWS)]
