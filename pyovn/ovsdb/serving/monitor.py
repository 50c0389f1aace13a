"""Monitors: the rows that a client watches, and the notifications of their changes.

A notification has the form `update` (RFC 7047 4.1.6), `update2` or `update3` (ovsdb-server(7)).

A `View` is the selection of tables, columns and rows in a monitor request. Clients with equal requests share a view.
Views that differ only in their conditions share the work for a commit through its `CommitCache`, and that for initial
rows through `download.py`.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from dataclasses import replace as with_fields
from functools import lru_cache, partial
from itertools import chain
from operator import attrgetter
from typing import Any, Literal

import msgspec

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.data.atom import syntax_error
from pyovn.ovsdb.data.batch import MIN_ROWS, encoded_rows
from pyovn.ovsdb.data.condition import ATTRIBUTE, UUID_COLUMN, VERSION_COLUMN, condition_from_json
from pyovn.ovsdb.data.difference import difference
from pyovn.ovsdb.data.schema import Type
from pyovn.ovsdb.data.value import writer
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Condition
from pyovn.ovsdb.protocol.jsonrpc import encode_json
from pyovn.ovsdb.protocol.own_rows import OMITTED
from pyovn.ovsdb.row import Table, default_of, table_schema
from pyovn.ovsdb.serving.clauses import EVERY_ROW, Clauses, clauses_of, meets
from pyovn.ovsdb.serving.download import Download, Section, batches_of
from pyovn.ovsdb.serving.encodings import Encodings

Form = Literal["update", "update2", "update3"]
Match = Callable[[Table], bool]
Row2 = Callable[[Table], dict[str, Any]]

EVENTS = ("initial", "insert", "delete", "modify")
_ALL_EVENTS = frozenset(EVENTS)
CACHED_UPDATES = 4

sorted_json = msgspec.json.Encoder(order="sorted").encode
"""Encodes JSON with sorted keys, so that equal requests have equal bytes."""


@dataclass(frozen=True, slots=True, eq=False)
class WatchedColumn:
    """One monitored column: how to read, encode and compare it, and for which of `EVENTS` it is sent."""

    name: str
    attribute: str
    type: Type
    write: Callable[[Any], Any]
    default: Any
    events: frozenset[str]


@dataclass(slots=True, eq=False)
class CommitCache:
    """The encodings of one commit. They are freed when the last monitor has been sent its update."""

    modifications: dict[tuple[Form, tuple[WatchedColumn, ...]], dict[str, msgspec.Raw | None]] = field(
        default_factory=dict
    )
    """For each form and selection of columns, the updates of modified rows by UUID. None means that none of those
    columns has changed.
    """
    tables: dict[tuple[object, ...], bytes] = field(default_factory=dict)
    """The updates of a table, by the form and the identities of the lists of changes that `Audience.shares`
    has made.
    """


@dataclass(frozen=True, slots=True)
class WatchedTable:
    """One monitored table of a `View`.

    `matches` tests a row against the monitor's conditions, and is None if all rows match.
    """

    data: TableData
    columns: tuple[WatchedColumn, ...]
    events: frozenset[str]
    matches: Match | None
    row_encoders: Mapping[str, Row2]
    """For the events `initial` and `insert`: a function that converts a new row to its `update2` JSON."""
    conditions: Sequence[Condition] = ()
    clauses: Clauses = field(default_factory=lambda: EVERY_ROW)

    def section(self, form: Form, event: str, wanted: Clauses, unwanted: Clauses) -> Section:
        """The rows that meet only the `wanted` clauses, which the client gets or, with the event `delete`, loses."""
        batches = batches_of(self.data, wanted, unwanted)
        return Section((form, self.columns, event), partial(self._encode, form, event), batches)

    def _encode(self, form: Form, event: str, rows: Sequence[Table]) -> bytes:
        """The updates for some rows, as members of a JSON object without its braces."""
        updates: dict[str, Any]
        if event == "delete":
            updates = {row.uuid: {"delete": None} for row in rows}
        else:
            updates = _new_rows(form, self, event, rows)
        return encode_json(updates)[1:-1]


def is_invisible(columns: Iterable[WatchedColumn], change: Change) -> bool:
    """Whether a row was modified in other columns only."""
    if change.old is None or change.new is None:
        return False
    for column in columns:
        before = getattr(change.old, column.attribute)
        after = getattr(change.new, column.attribute)
        if before is not after and before != after:
            return False
    return True


@dataclass(slots=True, eq=False, weakref_slot=True)
class View:
    """The tables, columns and rows that a monitor request selects, and the update format.

    `updates` caches the latest encoded updates.
    """

    database: Database
    form: Form
    tables: Mapping[str, WatchedTable]
    updates: dict[tuple[str, int], bytes] = field(default_factory=dict)

    def initial(self) -> bytes:
        """The initial rows as JSON."""
        return b"".join(initial_rows(self).parts(Encodings()))

    def update(self, transaction_id: str, changes: Iterable[Change], position: int = 0) -> bytes:
        """Like `compose`, but cached.

        The commit's `position` in the history is part of the key, because a relay that switches to a lagging source
        sees the same transaction id twice.
        """
        encoded = self.updates.get((transaction_id, position))
        if encoded is None:
            if len(self.updates) >= CACHED_UPDATES:
                del self.updates[next(iter(self.updates))]
            encoded = self.updates[transaction_id, position] = self.compose(changes)
        return encoded

    def compose(self, changes: Iterable[Change], omitted: Container[str] = ()) -> bytes:
        """Encode changes as an update, or b"" if none is visible.

        New rows of the `omitted` tables are sent without their columns; see `own_rows`.
        """
        by_table: dict[type, list[Change]] = {}
        for change in changes:
            by_table.setdefault(change.table, []).append(change)
        return b"".join(self.parts(list(by_table.values()), CommitCache(), omitted))

    def parts(self, share: Sequence[list[Change]], cache: CommitCache, omitted: Container[str] = ()) -> list[bytes]:
        """Like `compose`, for this view's share of a commit.

        Views that get the same lists of a table get the same object for it.
        """
        by_table: dict[str, list[list[Change]]] = {}
        for changes in share:
            by_table.setdefault(changes[0].table.__table__, []).append(changes)

        parts: list[bytes] = []
        for name, lists in by_table.items():
            key = (self.form, name in omitted, *map(id, lists))
            encoded = cache.tables.get(key)
            if encoded is None and (table := self.tables.get(name)) is not None:
                rows = self._compose(table, unique_changes(lists), cache, is_omitted=name in omitted)
                encoded = encode_json({name: rows})[1:-1] if rows else b""
                # The lists tell which clauses an invisible change has entered or left, but not in which it has stayed.
                if not any(is_invisible(table.columns, change) for changes in lists for change in changes):
                    cache.tables[key] = encoded
            if encoded:
                separator = b"," if parts else b"{"
                parts += (separator, encoded)
        if parts:
            parts.append(b"}")
        return parts

    def _compose(
        self, table: WatchedTable, changes: Iterable[Change], cache: CommitCache, *, is_omitted: bool
    ) -> dict[str, Any]:
        """One table's updates by UUID. A row that enters or leaves the conditions counts as inserted or deleted."""
        encode_update = _row_update if self.form == "update" else _row_update2
        updates: dict[str, Any] = {}
        inserted = []
        modified = cache.modifications.setdefault((self.form, table.columns), {})
        for _, uuid, old, new in changes:
            if table.matches is not None:
                old = _if_visible(table, old)
                new = _if_visible(table, new)
            if old is None:
                if new is not None:
                    inserted.append(new)
            elif new is None:
                if "delete" in table.events:
                    updates[uuid] = encode_update(table, "delete", old, None)
            elif "modify" in table.events:
                if uuid not in modified:
                    update = encode_update(table, "modify", old, new)
                    modified[uuid] = None if update is None else msgspec.Raw(encode_json(update))
                if (encoded := modified[uuid]) is not None:
                    updates[uuid] = encoded

        if not inserted or "insert" not in table.events:
            return updates
        if is_omitted and self.form != "update":
            return {row.uuid: OMITTED for row in inserted} | updates
        return _new_rows(self.form, table, "insert", inserted) | updates


def unique_changes(share: Sequence[list[Change]]) -> Iterator[Change]:
    """Iterate over overlapping lists of changes, without duplicates."""
    if len(share) == 1 or len({changes[0].table for changes in share}) == len(share):
        return chain.from_iterable(share)
    by_row = {(change.table, change.uuid): change for changes in share for change in changes}
    return iter(by_row.values())


def _new_rows(form: Form, table: WatchedTable, event: str, rows: Sequence[Table]) -> dict[str, Any]:
    """The updates for rows that the client does not have."""
    if form == "update" or len(rows) < MIN_ROWS:
        encode_row = _row_update if form == "update" else _row_update2
        return {row.uuid: encode_row(table, event, None, row) for row in rows}
    texts = encoded_rows(rows, tuple(column.name for column in table.columns if event in column.events))
    update = b'{"%b":%%b}' % event.encode()
    return {row.uuid: msgspec.Raw(update % text) for row, text in zip(rows, texts)}


def view_of(database: Database, form: Form, requests: Any, syntax: Any) -> View:
    """Build the view for a monitor request. Raises `OvsdbError`, with upstream's message, if the request is invalid."""
    if type(requests) is not dict:
        raise OvsdbError("syntax error", "<monitor-requests> must be object", syntax=_text(syntax))
    tables = {}
    for name, request in requests.items():
        data = database.tables.get(name)
        if data is None:
            raise OvsdbError("syntax error", f"no table named {name}")
        tables[name] = _parse_table(data, _as_list(request), conditional=form != "update")
    return View(database, form, tables)


def _as_list(request: Any) -> list[Any]:
    """The requests for one table. A client may send a single one without the array around it."""
    return request if type(request) is list else [request]


def view_with_conditions(view: View, requests: Any) -> View:
    """The same view with the conditions of a `monitor_cond_change` request."""
    if type(requests) is not dict:
        raise OvsdbError("syntax error", "<monitor-cond-change-requests> must be object", syntax=_text(requests))
    tables = dict(view.tables)
    for name, request in requests.items():
        table = tables.get(name)
        if table is None:
            raise OvsdbError("syntax error", f"no table named {name} in monitor session")
        where: list[Any] = []
        for entry in _as_list(request):
            where += _member(entry, "where", list, f"table {name}", ("columns", "where")) or []
            if "columns" in entry:
                raise syntax_error(entry, "changing columns is unsupported")
        conditions = [condition_from_json(table.data.table, given) for given in where]
        tables[name] = _with_conditions(table, conditions)
    return View(view.database, view.form, tables)


def initial_rows(view: View) -> Download:
    sections = {}
    for name, table in view.tables.items():
        if "initial" not in table.events:
            continue
        section = table.section(view.form, "initial", table.clauses, {})
        if section.batches:
            sections[name] = [section]
    return Download(sections)


def rows_between(old: View, new: View) -> Download:
    """The deletions and insertions that take a client from one view's rows to another's."""
    sections = {}
    for name, table in new.tables.items():
        before = old.tables[name].clauses
        after = table.clauses
        if before is after:
            continue
        parts = []
        if "delete" in table.events:
            parts.append(table.section(new.form, "delete", before, after))
        if "insert" in table.events:
            parts.append(table.section(new.form, "insert", after, before))
        if any(part.batches for part in parts):
            sections[name] = parts
    return Download(sections)


def changes_between(old: View, new: View) -> bytes:
    """The update that takes a client from one view's rows to another's, as JSON; b"" if there is no difference."""
    download = rows_between(old, new)
    return b"".join(download.parts(Encodings())) if download.sections else b""


def any_of(data: TableData, conditions: list[Condition]) -> Match | None:
    """A test for rows that meet at least one of the conditions; None for no conditions, which match every row."""
    return partial(meets, clauses_of(data, conditions)) if conditions else None


def _with_conditions(table: WatchedTable, conditions: list[Condition]) -> WatchedTable:
    clauses = clauses_of(table.data, conditions)
    matches = None if clauses is EVERY_ROW else partial(meets, clauses)
    return with_fields(table, matches=matches, conditions=conditions, clauses=clauses)


def _parse_table(data: TableData, requests: list[Any], *, conditional: bool) -> WatchedTable:
    """The view of one table from its <monitor-request>s, each of which may name other columns."""
    columns: dict[str, WatchedColumn] = {}
    conditions: list[Condition] = []
    where = f"table {data.schema.name}"
    allowed = ("columns", "where", "select") if conditional else ("columns", "select")
    all_events: frozenset[str] = frozenset()
    for request in requests:
        events = _parse_events(_member(request, "select", dict, where, allowed), where)
        all_events = all_events | events if all_events else events
        names = _member(request, "columns", list, where, allowed)
        column_names = _all_columns(data) if names is None else _check_column_names(data, names)
        for name in column_names:
            if name in columns:
                raise syntax_error(names, "column name mentioned more than once")
            columns[name] = _column(data.table, name, events)
        for condition in _member(request, "where", list, where, allowed) or []:
            conditions.append(condition_from_json(data.table, condition))

    watched, encoders = _shared_columns(tuple(columns.values()))
    return _with_conditions(WatchedTable(data, watched, all_events, None, encoders), conditions)


@lru_cache(maxsize=1024)
def _shared_columns(columns: tuple[WatchedColumn, ...]) -> tuple[tuple[WatchedColumn, ...], Mapping[str, Row2]]:
    """Cache a table's monitored columns and the encoders for its new rows.

    All ovn-controller clients share them, because their monitor requests differ only in conditions.
    """
    return columns, {event: _row_encoder(columns, event) for event in ("initial", "insert")}


def _member(request: Any, name: str, kind: type, where: str, allowed: tuple[str, ...]) -> Any:
    """One member of a request, or None. Raises `OvsdbError` for a wrong type, or any member that is not allowed."""
    if type(request) is not dict:
        raise OvsdbError("syntax error", f"Parsing {where} failed: Object expected.")
    for given in request:
        if given not in allowed:
            raise syntax_error(request, f"Parsing {where} failed: Member '{given}' is present but not allowed here.")
    if name in request and type(request[name]) is not kind:
        raise syntax_error(request, f"Parsing {where} failed: Type mismatch for member '{name}'.")
    return request.get(name)


def _parse_events(select: dict[str, Any] | None, where: str) -> frozenset[str]:
    if select is None:
        return _ALL_EVENTS
    for name, value in select.items():
        if name not in EVENTS:
            raise syntax_error(
                select, f"Parsing {where} select failed: Member '{name}' is present but not allowed here."
            )
        if type(value) is not bool:
            raise syntax_error(select, f"Parsing {where} select failed: Type mismatch for member '{name}'.")
    return frozenset(event for event in EVENTS if select.get(event, True))


def _all_columns(data: TableData) -> list[str]:
    return [*data.schema.columns, "_version"]


def _check_column_names(data: TableData, names: list[Any]) -> list[str]:
    for name in names:
        if type(name) is not str:
            raise syntax_error(names, "array of column names expected")
        if name not in data.schema.columns and name not in ATTRIBUTE:
            raise syntax_error(names, f"{name} is not a valid column name")
    if len(set(names)) != len(names):
        raise syntax_error(names, "column name mentioned more than once")
    return names


@lru_cache(maxsize=4096)
def _column(table: type[Table], name: str, events: frozenset[str]) -> WatchedColumn:
    column = table_schema(table).columns.get(name)
    if column is None:
        column = UUID_COLUMN if name == "_uuid" else VERSION_COLUMN
    attribute = ATTRIBUTE.get(name, name)
    return WatchedColumn(name, attribute, column.type, writer(column.type), default_of(column.type), events)


def _if_visible(table: WatchedTable, row: Table | None) -> Table | None:
    """Return `row` if it meets the view's conditions, otherwise None."""
    return row if row is None or table.matches is None or table.matches(row) else None


def _row_update(table: WatchedTable, event: str, old: Table | None, new: Table | None) -> dict[str, Any] | None:
    """A <row-update> (RFC 7047 4.1.6): the new row, and the old values of changed columns."""
    columns = [column for column in table.columns if event in column.events]
    update: dict[str, Any] = {}
    if old is not None:
        differing = columns
        if new is not None:
            differing = [
                column for column in columns if getattr(old, column.attribute) != getattr(new, column.attribute)
            ]
            if not differing:
                return None
        update["old"] = {column.name: column.write(getattr(old, column.attribute)) for column in differing}
    if new is not None:
        update["new"] = {column.name: column.write(getattr(new, column.attribute)) for column in columns}
    return update


def _row_update2(table: WatchedTable, event: str, old: Table | None, new: Table | None) -> dict[str, Any] | None:
    """A <row-update2> (ovsdb-server(7) 4.1.14): a new row's non-default columns, or a modified row's differences."""
    if event == "delete":
        return {"delete": None}
    assert new is not None
    if event == "modify":
        assert old is not None
        return _modification(table.columns, old, new)
    return {event: table.row_encoders[event](new)}


def _row_encoder(columns: Iterable[WatchedColumn], event: str) -> Row2:
    """A function that returns the columns of a new row that `update2` sends: those without default values."""
    accessors = [
        (column.name, attrgetter(column.attribute), column.default, column.write)
        for column in columns
        if event in column.events
    ]

    def encode_row(row: Table) -> dict[str, Any]:
        update = {}
        for name, get, default, write in accessors:
            value = get(row)
            if value != default:
                update[name] = write(value)
        return update

    return encode_row


def _modification(columns: tuple[WatchedColumn, ...], old: Table, new: Table) -> dict[str, Any] | None:
    """The differences of a modified row; None if there are none in these columns."""
    row = {}
    for column in columns:
        before = getattr(old, column.attribute)
        after = getattr(new, column.attribute)
        if before != after and "modify" in column.events:
            row[column.name] = column.write(difference(column.type, before, after))
    return {"modify": row} if row else None


def _text(value: Any) -> str:
    return sorted_json(value).decode()
