"""Recognizes the rows that an OVSDB client inserted itself in the server's update, by comparing their JSON."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

import msgspec

from pyovn.ovsdb.data.batch import encoded_values
from pyovn.ovsdb.operation import InsertRows
from pyovn.ovsdb.row import Table, make


def recognized(operation: InsertRows, told: Mapping[str, msgspec.Raw]) -> Iterator[tuple[str, Table]]:
    """The operation's rows whose JSON in the server's update (`told`) is identical to the JSON that was sent."""
    texts = encoded_values(operation.table, [values for _, values in operation.rows])
    for (uuid, values), text in zip(operation.rows, texts):
        if bytes(told.get(uuid, b"")) == text:
            yield uuid, make(operation.table, uuid, values)
