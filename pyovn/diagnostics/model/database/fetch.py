"""Reads selected columns of rows as instances of the schema classes, from a server or from a database in
this process.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import chain, islice
from typing import TYPE_CHECKING, Any, Protocol, cast

from pyovn.diagnostics.model.database.memory import RowListCache
from pyovn.diagnostics.model.database.sessions import Sessions
from pyovn.ovsdb.data.plain import plain
from pyovn.ovsdb.foreign import Misfit, Origin, record_in
from pyovn.ovsdb.partial_rows import typed_rows
from pyovn.ovsdb.row import Table

if TYPE_CHECKING:
    from pyovn.ovsdb.change import Change
    from pyovn.ovsdb.store import Store

type PlainFetch = Callable[[str, Sequence[list[Any]], Sequence[str]], list[list[dict[str, Any]]]]
"""Like `Fetch`, with the table's name, and with each row as a dict of its columns."""
MANY_CONDITIONS = 50
"""The results of a request with more conditions than this are cached as one entry, because each condition selects only
a few rows.
"""


class Fetch(Protocol):
    def __call__[T: Table](
        self, table: type[T], conditions: Sequence[list[Any]], columns: Sequence[str], /
    ) -> list[list[T]]:
        """For each `[column, function, value]`, the rows that meet it; for `[]`, all rows.

        Only `columns` may be read from them.
        """


def typed(plain_fetch: PlainFetch) -> Fetch:
    def fetch[T: Table](table: type[T], conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[T]]:
        groups = plain_fetch(table.__table__, conditions, columns)
        rows = iter(typed_rows(table, list(chain.from_iterable(groups))))
        return [list(islice(rows, len(group))) for group in groups]

    return fetch


def fetch_in(store: Store, kept_rows: int = 0) -> Fetch:
    """Fetch rows from a store. The results of searches are cached, up to `kept_rows` rows."""
    kept = RowListCache(kept_rows)

    def fetch[T: Table](table: type[T], conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[T]]:
        if table is Sessions:
            return [[] for _ in conditions]
        if table is Origin or table is Misfit:
            rows = record_in(store, table)
            return [[row for row in rows if not each or getattr(row, each[0]) == each[2]] for each in conditions]
        if len(conditions) > MANY_CONDITIONS or not kept_rows:
            return select(table, conditions)
        return [select(table, [condition])[0] for condition in conditions]

    def select[T: Table](table: type[T], conditions: Sequence[list[Any]]) -> list[list[T]]:
        key = (table, str(conditions))
        version = store.version(table)
        results: list[list[T]] | None = kept.at_version(key, version)
        if results is None:
            found = [_search(store, table, condition) for condition in conditions]
            results = kept.get(key, list(chain.from_iterable(found)), lambda: found, version)
        return results

    return fetch


def _search[T: Table](store: Store, table: type[T], condition: list[Any]) -> list[T]:
    rows = store.rows(table)
    if not condition:
        return list(rows.values())
    column = condition[0]
    function = condition[1]
    value = plain(condition[2])
    if column == "_uuid":
        return [rows[value]] if value in rows else []
    if function == "==" and not isinstance(value, list | dict):
        return list(store.find(table, column, value))
    return list(filter(selector(condition), rows.values()))


def selector(condition: list[Any]) -> Callable[[Table], bool]:
    """The test of whether a row meets a condition with `==` or `includes`, whose value is an atom, a set or a map."""
    if not condition:
        return lambda row: True
    column = "uuid" if condition[0] == "_uuid" else condition[0]
    wanted = _as_set(plain(condition[2]))
    if condition[1] == "==":
        return lambda row: _as_set(getattr(row, column)) == wanted
    return lambda row: _as_set(getattr(row, column)) >= wanted


def _as_set(value: Any) -> set[Any]:
    """The pairs of a map, the elements of a set, or any other value if there is one."""
    if isinstance(value, dict):
        return set(value.items())
    return set(value if isinstance(value, list | tuple) else present(value))


def elements(row: Table, column: str) -> tuple[Any, ...]:
    """The elements of a set, or the value of any other column if it has one."""
    value = getattr(row, "uuid" if column == "_uuid" else column)
    return value if type(value) is tuple else present(value)


def present[V](value: V | None) -> tuple[V, ...]:
    """The value of an optional column, as a set."""
    return () if value is None else (value,)


def with_sessions(fetch: Fetch, sessions: Sessions) -> Fetch:
    """A copy of a southbound database, with the sessions of the server that has the original."""

    def fetch_more[T: Table](table: type[T], conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[T]]:
        return [[cast("T", sessions)] for _ in conditions] if table is Sessions else fetch(table, conditions, columns)

    return fetch_more


def hiding(fetch: Fetch, uuids: Collection[str]) -> Fetch:
    """The database without these rows."""

    def fetch_others[T: Table](
        table: type[T], conditions: Sequence[list[Any]], columns: Sequence[str]
    ) -> list[list[T]]:
        return [[row for row in rows if row.uuid not in uuids] for rows in fetch(table, conditions, columns)]

    return fetch_others if uuids else fetch


def undone(fetch: Fetch, changes: Iterable[Change]) -> Fetch:
    """The database as it was before these changes."""
    changed: dict[type[Table], dict[str, Any]] = {}
    for change in changes:
        changed.setdefault(change.table, {})[change.uuid] = change.old

    def fetch_old[T: Table](table: type[T], conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[T]]:
        old = changed.get(table, {})
        results = []
        for condition, rows in zip(conditions, fetch(table, conditions, columns)):
            is_selected = selector(condition)
            earlier = [row for row in old.values() if row and is_selected(row)]
            results.append([row for row in rows if row.uuid not in old] + earlier)
        return results

    return fetch_old
