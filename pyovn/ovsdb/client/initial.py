"""A fast reader for initial rows, because the first copy of a southbound database can have hundreds of thousands of
rows in a few tables.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import msgspec

from pyovn.ovsdb.data.batch import ReadColumn, RowsReader, in_batches
from pyovn.ovsdb.data.condition import VERSION_COLUMN
from pyovn.ovsdb.data.value import reader
from pyovn.ovsdb.row import Table, make


class InitialRows:
    """Decodes the initial rows of one table, for a monitor that selects exactly `columns`."""

    def __init__(self, table: type[Table], columns: Sequence[ReadColumn]) -> None:
        self._table = table
        self._reader = RowsReader([ReadColumn("_version", None, reader(VERSION_COLUMN.type), ""), *columns])
        update = msgspec.defstruct("Initial", [("initial", self._reader.struct)], gc=False)
        self.decode: Callable[[msgspec.Raw], dict[str, Any]] = msgspec.json.Decoder(dict[str, update]).decode  # type: ignore[valid-type]
        """A function that decodes a table's row updates, keyed by uuid, as input for `rows`. It raises
        `msgspec.DecodeError` unless all are valid `initial` updates.
        """

    def rows(self, updates: Mapping[str, Any]) -> Iterator[tuple[str, Table]]:
        """Build (uuid, row) pairs from the result of `decode`."""
        for uuids in in_batches(list(updates)):
            yield from self._build_rows(uuids, self._reader.values([updates[uuid].initial for uuid in uuids]))

    def inserted(self, updates: Mapping[str, msgspec.Raw]) -> dict[str, Table]:
        """Build rows, keyed by uuid, from the still encoded `insert` members of an update."""
        return dict(self._build_rows(list(updates), iter(self._reader.read(list(updates.values())))))

    def _build_rows(self, uuids: Sequence[str], values: Iterator[tuple[Any, ...]]) -> list[tuple[str, Table]]:
        return [(uuid, make(self._table, uuid, row[1:], row[0])) for uuid, row in zip(uuids, values)]
