"""Finds the row that caused a transaction to be refused, and the operations that can be sent without it.

ovn-northd's rows refer to each other, and hosts must see each of its transactions whole. So ovn-northd identifies the
bad row from the OVSDB server's error and sends all other operations together again. `query/edits/writer.py` splits a
refused transaction instead. That method needs no error text, but is only correct for rows that are independent of each
other.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from pyovn.core.machine import NEVER
from pyovn.core.printable import printable
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Delete, Insert, InsertRows, Mutate, Operation, Update
from pyovn.ovsdb.row import Table, table_schema, values_of
from pyovn.ovsdb.store import Pending, Store
from pyovn.schemas import sb

Write = Insert | Update | Mutate | Delete

RETRY_S = 1.0
"""The minimum delay, in seconds, before a refused row is retried."""

MAX_REPEATED = 20_000
"""The limit on operations that are resent to find a table's bad rows, since the OVSDB server reports one error per
transaction.

Beyond the limit, all operations of the failing kind (insert, update and so on) on that table are skipped.
"""
MIN_FAULTS = 8
"""The number of bad rows that must be found before all operations of one kind on a table are skipped."""

MAX_QUOTED = 200
"""Names and error details longer than this many characters are shortened in the middle."""

NAMES = ("name", "logical_port", "match")
"""The columns that identify a row in messages."""

_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class Subject(NamedTuple):
    """The row and the columns that an operation writes."""

    table: type[Table]
    uuid: str
    """The row's UUID; "" if the operation has no condition because the table has only one row."""
    kind: type[Write]
    columns: tuple[str, ...]


Operations = dict[Subject, Write]


def singly(operations: Iterable[Operation]) -> Iterator[Write]:
    """Split bulk operations into one operation for each row, as the server receives them."""
    for operation in operations:
        if isinstance(operation, InsertRows):
            yield from operation.inserts()
        else:
            assert isinstance(operation, Write)
            yield operation


def values_in(operation: Write) -> Mapping[str, Any]:
    """The values that an operation writes, by column."""
    if isinstance(operation, Mutate):
        return {mutation.column: mutation.value for mutation in operation.mutations if mutation.mutator == "insert"}
    return {} if isinstance(operation, Delete) else operation.row


def subject_of(operation: Write) -> Subject:
    if isinstance(operation, Insert):
        return Subject(operation.table, operation.uuid or "", Insert, ())
    columns = [each.column for each in operation.mutations] if isinstance(operation, Mutate) else values_in(operation)
    return Subject(
        operation.table,
        operation.where[0].value if operation.where else "",
        type(operation),
        tuple(dict.fromkeys(columns)),
    )


def by_subject(operations: Iterable[Operation]) -> Operations:
    """Key a transaction's operations by `Subject` (row and columns), so that transactions can be compared regardless of
    order.
    """
    return {subject_of(operation): operation for operation in singly(operations)}


@dataclass(slots=True)
class RefusedOperations:
    """Operations that are left out because of an error."""

    operations: Operations
    error: OvsdbError
    lines: list[str]
    is_total: bool = False
    """Whether the error could not be traced to a row, so that the whole transaction is left out."""
    since: float = 0.0
    has_news: bool = False
    """The database has changed in a way that may remove the error."""
    is_outdated: bool = False
    """The rows now need different operations than the refused ones."""

    @property
    def retry_at(self) -> float:
        """When to retry the operations; `NEVER` until the database or the operations change."""
        return self.since + RETRY_S if self.has_news or self.is_outdated else NEVER

    def applies_to(self, offered: Operations) -> bool:
        """Whether `offered` still contains all of this fault's operations unchanged."""
        return all(offered.get(subject) == operation for subject, operation in self.operations.items())

    def saw(self, changes: Iterable[Change]) -> None:
        """Set `has_news` if one of `changes` may remove the error.

        Such changes are: a change of RBAC permissions, a change of a row involved, the removal of a reference to such a
        row, and a deletion from a table that the error names.
        """
        message = str(self.error)
        uuids = {subject.uuid for subject in self.operations}.union(_UUID.findall(message))
        self.has_news = self.has_news or any(
            change.uuid in uuids
            or change.table in (sb.RBACRole, sb.RBACPermission)
            or (change.new is None and f'"{change.table.__table__}"' in message)
            or not uuids.isdisjoint(_referred(change.table, change.old) - _referred(change.table, change.new))
            for change in changes
        )


def _referred(table: type[Table], row: Table | None) -> set[str]:
    return set() if row is None else {uuid for _, uuid in _references(table, values_of(row))}


def _references(table: type[Table], values: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yields (column, UUID) for each reference among `values`."""
    columns = table_schema(table).columns
    for name, value in values.items():
        type_ = columns[name].type
        if not value or not (type_.value or type_.key).ref_table:
            continue
        if isinstance(value, dict):
            yield from ((name, uuid) for uuid in value.values())
        elif isinstance(value, tuple):
            yield from ((name, uuid) for uuid in value)
        else:
            yield name, value


def blame(
    sent: Sequence[Operation], pending: Pending, offered: Operations, known: Sequence[RefusedOperations], store: Store
) -> RefusedOperations:
    """Find the operations that caused the transaction `sent` to be refused.

    `offered` are all pending operations; `sent` omitted those of the `known` faults.
    """
    assert pending.error is not None
    subjects = [subject_of(operation) for operation in singly(sent)]
    # An in-process database returns one result for a whole `InsertRows`. Count its other rows too, to get the index of
    # the failed operation.
    bulk = [
        len(each.rows) - 1
        for each, result in zip(sent, pending.results)
        if isinstance(each, InsertRows) and result.uuid is None
    ]
    failed = len(pending.results) + sum(bulk)
    is_located = failed < len(subjects) and pending.error.tag != "duplicate uuid"
    culprits = [subjects[failed]] if is_located else _named(subjects, str(pending.error))
    if not culprits or any(subject not in offered for subject in culprits):
        return RefusedOperations(by_subject(sent), pending.error, [_line("everything", pending.error)], is_total=True)
    alike = culprits[0].table, culprits[0].kind
    earlier = sum((subject.table, subject.kind) == alike for fault in known for subject in fault.operations)
    if earlier >= max(MIN_FAULTS, MAX_REPEATED // len(subjects)):
        culprits = [subject for subject in subjects if (subject.table, subject.kind) == alike and subject in offered]
    rows: dict[str, Subject] = {}
    for subject in culprits:
        columns = rows[subject.uuid].columns if subject.uuid in rows else ()
        rows[subject.uuid] = subject._replace(columns=(*columns, *subject.columns))
    lines = [_line(_described(subject, offered.get(subject), store), pending.error) for subject in rows.values()]
    return RefusedOperations({subject: offered[subject] for subject in culprits}, pending.error, lines)


def _named(subjects: Sequence[Subject], message: str) -> list[Subject]:
    """The operations on the row whose UUID is in the commit error `message`, preferring a new row.

    If the message has no such UUID, returns the last insert into a table that the message names.
    """
    named = [subject for uuid in _UUID.findall(message) for subject in subjects if subject.uuid == uuid]
    if not named:
        return [
            subject for subject in subjects if subject.kind is Insert and f'"{subject.table.__table__}"' in message
        ][-1:]
    row = min(named, key=lambda subject: subject.kind is not Insert)[:2]
    return [subject for subject in subjects if subject[:2] == row]


def _described(subject: Subject, operation: Write | None, store: Store) -> str:
    row = store.rows(subject.table).get(subject.uuid)  # type: ignore[call-overload]
    values = {**(values_of(row) if row else {}), **(values_in(operation) if operation else {})}
    name = next((values[column] for column in NAMES if values.get(column)), values.get("external_ids", {}).get("name"))
    what = {Insert: "the new", Delete: "the deletion of"}.get(
        subject.kind, f"the change of {', '.join(sorted(subject.columns))} in"
    )
    return " ".join(filter(None, (what, subject.table.__table__, subject.uuid, f"({_short(name)})" if name else "")))


def _line(what: str, error: OvsdbError) -> str:
    return printable(" ".join(f"{what} is left out: {error.tag}: {_short(error.details)}".split()))


def _short(text: str) -> str:
    return text if len(text) <= MAX_QUOTED else f"{text[: MAX_QUOTED // 2]} ... {text[-MAX_QUOTED // 2 :]}"


def split(offered: Operations, at_fault: Container[Subject], store: Store) -> tuple[list[Operation], list[Write]]:
    """Split operations into those to send and those to leave out: the faulty ones, and any that require a row that is
    left out.
    """
    left_out = {subject: operation for subject, operation in offered.items() if subject in at_fault}
    while True:
        absent = {subject.uuid for subject in left_out if subject.kind is Insert}
        needy = {subject: each for subject, each in offered.items() if subject not in left_out and _needs(each, absent)}
        if not needy:
            break
        left_out |= needy
    kept = [
        reduced
        for subject, each in offered.items()
        if subject not in left_out and (reduced := _without(each, absent, store))
    ]
    # The server garbage-collects a new row of a non-root table if nothing refers to it, so do not send one.
    referenced = {uuid for each in kept for _, uuid in _references(each.table, values_in(each))}
    lasting = (
        each
        for each in kept
        if not isinstance(each, Insert) or table_schema(each.table).is_root or each.uuid in referenced
    )
    return list(lasting), list(left_out.values())


def _needs(operation: Write, absent: Collection[str]) -> bool:
    """Whether an operation has a required reference to one of the absent rows."""
    columns = table_schema(operation.table).columns
    types = (columns[name].type for name, uuid in _references(operation.table, values_in(operation)) if uuid in absent)
    return any(not (type_.is_set and type_.key.weak) for type_ in types)


def _without(operation: Write, absent: Collection[str], store: Store) -> Write | None:
    """Remove weak references to the `absent` rows from an operation; None if the operation then changes nothing."""
    values = values_in(operation)
    names = {name for name, uuid in _references(operation.table, values) if uuid in absent}
    if not names or isinstance(operation, Delete):
        return operation
    left = {name: tuple(uuid for uuid in values[name] if uuid not in absent) for name in names}
    if isinstance(operation, Insert):
        return operation._replace(row={**values, **left})
    if isinstance(operation, Mutate):
        parts = (
            each._replace(value=left[each.column]) if each.mutator == "insert" else each for each in operation.mutations
        )
        mutations = [each for each in parts if each.value]
        return operation._replace(mutations=mutations) if mutations else None
    row = store.rows(operation.table)[operation.where[0].value]
    return (
        operation._replace(row={**values, **left}) if {**values_of(row), **values, **left} != values_of(row) else None
    )
