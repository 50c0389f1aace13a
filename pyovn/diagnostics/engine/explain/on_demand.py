"""Runs queries of ovn-northd on only those rows of the databases that the queries read.

A query runs on the rows that are there. The engine has then recorded each row and each search that the query wanted, so
these are fetched, and the query runs again. That repeats until it wants nothing new, which makes its result the same as
with the whole databases.

For example, a check asks whether the router port that a switch port names exists:

    Round    The query reads                         Fetched afterwards
    1        the switch port, which is not there     that row, by its UUID
    2        the router ports called r1-web          the rows of Logical_Router_Port with that name
    3        nothing new                             nothing, so the result of this round counts
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.diagnostics.model.database.rows import FEW, conditions_for
from pyovn.northd.topology import PORTS_TOWARDS
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.row import Table
from pyovn.query import Each, Engine, Index
from pyovn.query.declared import Some
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions

_CHILDREN: dict[type[Table], tuple[type[Table], str]] = {
    nb.LogicalSwitchPort: (nb.LogicalSwitch, "ports"),
    nb.LogicalRouterPort: (nb.LogicalRouter, "ports"),
    nb.LogicalRouterStaticRoute: (nb.LogicalRouter, "static_routes"),
    nb.LogicalRouterPolicy: (nb.LogicalRouter, "policies"),
    nb.NAT: (nb.LogicalRouter, "nat"),
}
"""For some tables, the column that holds their rows. If the key of an index names such a holder, only its own rows can
have that key.
"""


class _Search(NamedTuple):
    """The rows of a table whose column has a value. Without a column, all rows."""

    table: type[Table]
    column: str = ""
    value: Any = ""


class OnDemand:
    """An engine with the rows that its queries have needed so far.

    `fetches` reads each table; any other table counts as empty.
    """

    def __init__(self, fetches: Mapping[type[Table], Fetch]) -> None:
        self._fetches = fetches
        self._db = Engine()
        self._seen_reads: set[tuple[Any, ...]] = set()
        self._done: set[_Search] = set()
        self._rows: set[tuple[type[Table], str]] = set()

    def run[T](self, function: Callable[..., Iterable[T]], arguments: Iterable[tuple[Any, ...]]) -> list[T]:
        """The results of `function(db, *each)` for each tuple of arguments."""
        calls = list(arguments)
        while True:
            results = [result for each in calls for result in self._db.answer(function, each)]
            searches = self._new_searches()
            if not searches:
                return results
            self._fetch(searches)

    def _new_searches(self) -> list[_Search]:
        reads = [key for key in self._db.cells if key not in self._seen_reads]
        self._seen_reads.update(reads)
        searches = dict.fromkeys(search for key in reads for search in self._searches_for(*key))
        return [search for search in searches if self._is_needed(search)]

    def _is_needed(self, search: _Search) -> bool:
        if search.table not in self._fetches or search in self._done or _Search(search.table) in self._done:
            return False
        if search.column == "_uuid":
            return bool(search.value) and (search.table, search.value) not in self._rows
        return True

    def _searches_for(self, source: Any, *key: Any) -> Iterator[_Search]:
        """The searches that make one read complete.

        The engine names a read by its table or index, and its arguments.
        """
        if source is PORTS_TOWARDS:
            yield _Search(nb.LogicalSwitchPort, "options", (SwitchPortOptions.router_port, key[0]))
        elif isinstance(source, Index):
            for table in _tables_behind(source):
                yield from self._candidates(table, key[0])
        elif isinstance(source, type) and len(key) == 1:
            yield _Search(source, "_uuid", key[0])
        elif isinstance(source, type):
            yield _Search(source, *key)

    def _candidates(self, table: type[Table], key: Any) -> Iterator[_Search]:
        """The searches for all rows of a table that can have a key in an index."""
        holder, column = _CHILDREN.get(table, (None, ""))
        parts = key if isinstance(key, tuple) else (key,)
        for part in parts:
            row = self._db.get(holder, part) if holder and isinstance(part, str) else None
            if row is not None:
                yield from (_Search(table, "_uuid", uuid) for uuid in getattr(row, column))
                return
        yield _Search(table)

    def _fetch(self, searches: list[_Search]) -> None:
        self._done.update(searches)
        values_by_column: dict[tuple[type[Table], str], list[Any]] = {}
        for table, column, value in searches:
            values_by_column.setdefault((table, column), []).append(value)
        for (table, column), values in values_by_column.items():
            conditions = self._conditions(table, column, values)
            groups = self._fetches[table](table, conditions, ("_uuid", *table.__columns__))
            rows = {row.uuid: row for group in groups for row in group if (table, row.uuid) not in self._rows}
            self._rows.update((table, uuid) for uuid in rows)
            self._db.feed(Change(table, uuid, None, row) for uuid, row in rows.items())
            if conditions == [[]]:
                self._done.add(_Search(table))

    def _conditions(self, table: type[Table], column: str, values: list[Any]) -> list[list[Any]]:
        """The conditions for some searches.

        Each search in a set or map scans the table, so one wider search replaces many.
        """
        if not column:
            return [[]]
        conditions = conditions_for(table, column, values)
        if sum(function == "includes" for _, function, _ in conditions) <= FEW:
            return conditions
        if (table, column) == (nb.LogicalSwitchPort, "options") and all(
            key == SwitchPortOptions.router_port for key, _ in values
        ):
            return [["type", "==", "router"]]
        return [[]]


def _tables_behind(source: Any) -> Iterator[type[Table]]:
    """The tables whose rows are the items of a source of the engine, directly or through other collections."""
    if isinstance(source, Index | Each):
        for inner, _ in source.parts:
            yield from _tables_behind(inner)
    else:
        yield source.table if isinstance(source, Some) else source
