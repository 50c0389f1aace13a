"""Runs the insertions of a long transaction in batches.

The first transaction of `ovn-northd` can have hundreds of thousands of insertions, each with an explicit uuid.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache
from itertools import groupby
from operator import attrgetter
from typing import Any, Literal

import msgspec

from pyovn.ovsdb.data.atom import UUID
from pyovn.ovsdb.data.batch import MIN_ROWS, UNUSUAL, ReadColumn, RowsReader, in_batches, plain_type
from pyovn.ovsdb.data.value import reader
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.engine.transaction import Transaction
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import InsertRows, Operation
from pyovn.ovsdb.protocol.undecoded import Undecoded
from pyovn.ovsdb.protocol.wire import operation_from_json, outcome_to_json


class _Insertion(msgspec.Struct, forbid_unknown_fields=True, gc=False):
    op: Literal["insert"]
    table: str
    uuid: str
    row: msgspec.Raw


_decode_insertion = msgspec.json.Decoder(_Insertion).decode
_NO_INSERTION = _Insertion("insert", "", "", msgspec.Raw())


def checking_reader(data: TableData) -> RowsReader:
    """A batch reader for a table's rows that enforces all column constraints and rejects unknown columns."""
    defaults = data.defaults | dict.fromkeys(data.unfit_defaults, msgspec.NODEFAULT)
    types = {name: column.type for name, column in data.schema.columns.items()}
    return RowsReader(
        [ReadColumn(name, plain_type(type_), reader(type_), defaults[name]) for name, type_ in types.items()],
        strict=True,
    )


def transact_in_batches(database: Database, operations: Undecoded, **session: Any) -> list[Any] | None:
    """Like `wire.transact_json`, but faster for long runs of insertions.

    Returns None if there are no such runs, or if the transaction does not commit. The caller then runs the operations
    one by one, to find the operation that fails.
    """
    steps = list(_steps(database, operations))
    if len(steps) == len(operations):
        return None
    readers = cache(lambda table: checking_reader(database.tables[table]))
    uuids: dict[int, list[str]] = {}

    def parse(transaction: Transaction, step: Any, position: int) -> Operation:
        if not isinstance(step, tuple):
            return operation_from_json(transaction.tables, step, transaction.resolve, (position + 1, len(steps)))
        uuids[position] = [each.uuid.lower() for each in step]
        return InsertRows(database.tables[step[0].table].table, _rows(readers(step[0].table), uuids[position], step))

    outcome = database.transact(steps, parse=parse, **session)
    if outcome is None or outcome.error is not None:
        return None
    results: list[Any] = []
    for position, result in enumerate(outcome_to_json(database, steps, outcome)):
        results += [{"uuid": ("uuid", uuid)} for uuid in uuids[position]] if position in uuids else [result]
    return results


def _steps(database: Database, operations: Undecoded) -> Iterator[Any]:
    """Yield the operations, with each long run of plain insertions into one table grouped into tuples of
    `_Insertion`.
    """
    first = 0
    for table, group in groupby(map(_insertion, map(operations.part, range(len(operations)))), attrgetter("table")):
        run = tuple(group)
        yield from (
            in_batches(run)
            if table in database.tables and len(run) >= MIN_ROWS
            else operations[first : first + len(run)]
        )
        first += len(run)


def _insertion(text: msgspec.Raw) -> _Insertion:
    try:
        return _decode_insertion(text)
    except msgspec.DecodeError:
        return _NO_INSERTION


def _rows(rows: RowsReader, uuids: list[str], run: Sequence[_Insertion]) -> list[tuple[str, tuple[Any, ...]]]:
    with suppress(*UNUSUAL):
        if len(set(uuids)) == len(uuids) and all(map(UUID.match, uuids)):
            return list(zip(uuids, rows.read([each.row for each in run])))
    raise OvsdbError("not supported", "a batch of insertions has an invalid row or a duplicate uuid")
