"""Reads rows from a database server of any OVN release, and monitors their changes."""

from __future__ import annotations

from pyovn.cli import operations as ops
from pyovn.cli.client import ServerError
from pyovn.ovsdb.data.plain import plain

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Any

    from pyovn.cli.client import Client
    from pyovn.diagnostics.model.database.fetch import Fetch
    from pyovn.diagnostics.model.database.rows import RowChange
    from pyovn.ovsdb.row import Table

GROUP = "logical_dp_group"
SCANS_AT_ONCE = 4
MANY_GROUPS = 40
"""A provider switch can have more datapath groups than this, because it shares one with each of its routers."""


class ServedDatabase:
    """A database read through a `Client`. Tables and columns that an older server lacks are read as empty."""

    def __init__(self, client: Client, name: str, clock: Callable[[], float] = float) -> None:
        """`clock` returns the Unix time, or 0 if that is not known."""
        self.client = client
        self._name = name
        self._clock = clock
        self._schema: dict[str, Any] | None = None
        """The server's table schemas, fetched on first use."""
        self._version = ""
        self._watched: Mapping[str, tuple[type[Table], list[str]]] = {}
        self._updates: list[Any] = []

    def _tables(self) -> dict[str, Any]:
        if self._schema is None:
            schema = self.client.call("get_schema", [self._name])
            self._schema, self._version = schema["tables"], schema.get("version", "")
        return self._schema

    def _known(self, table: str, columns: Sequence[str]) -> list[str]:
        """The columns among these that the server has."""
        theirs = self._tables().get(table)
        return [column for column in columns if column == "_uuid" or column in theirs["columns"]] if theirs else []

    def fetch(self, table: str, conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[dict[str, Any]]]:
        if table == "_Origin":
            self._tables()
            return [
                [{"schema_version": self._version, "writer_version": "", "fork": "", "lacks_southbound": False}]
                for _ in conditions
            ]
        if table == "_Sessions":
            return [[self.sessions()] for _ in conditions]
        if table == "_Misfit":
            return [self._misfits([each[2]] if each else list(self._tables())) for each in conditions]
        if len(conditions) > SCANS_AT_ONCE and all(each[:2] == [GROUP, "=="] for each in conditions):
            return self._of_groups(table, conditions, columns)
        asked = list(columns) if self._schema is None else self._known(table, columns)
        if not asked or not conditions:
            return [[] for _ in conditions]
        selects = (ops.select(table, [each] if each else [], asked) for each in conditions)
        results = self.client.call("transact", [self._name, *selects])
        error = next((result for result in results if result and "error" in result), None)
        if error is None:
            return [_plain_rows(result["rows"], columns) for result in results]
        if self._known(table, columns) == asked:
            raise ServerError(error)
        return self.fetch(table, conditions, columns)

    def sessions(self) -> dict[str, Any]:
        """The columns of the `Sessions` row of a southbound database."""
        try:
            watched = self.client.call("list_watched", [self._name, "Chassis_Private", "name", "Logical_Flow"])
        except ServerError:
            watched = {"values": [], "complete": False}
        return {"hosts": watched["values"], "is_complete": watched["complete"], "time_ms": int(self._clock() * 1000)}

    def _misfits(self, tables: Sequence[str]) -> list[dict[str, Any]]:
        """The `Misfit` rows that a copy of these northbound tables would have. Only the columns whose types differ are
        read.
        """
        from pyovn.cli.selections import select
        from pyovn.ovsdb.data.types import type_of_json
        from pyovn.ovsdb.foreign import Misfit, foreign_columns, rows_in_json
        from pyovn.ovsdb.row import tables_of
        from pyovn.schemas import nb

        ours = tables_of(nb)
        selected: dict[str, list[Any]] = {}
        for name in self._tables().keys() & tables:
            types = {column: type_of_json(each["type"]) for column, each in self._tables()[name]["columns"].items()}
            if columns := foreign_columns(ours, name, types):
                selected |= select(self.client, self._name, [(name, [])], columns)
        rows = (each.new for each in rows_in_json(ours, selected))
        return [
            {"_uuid": row.uuid, "table": row.table, "phrases": list(row.phrases)}
            for row in rows
            if isinstance(row, Misfit)
        ]

    def _of_groups(
        self, table: str, conditions: Sequence[list[Any]], columns: Sequence[str]
    ) -> list[list[dict[str, Any]]]:
        """The flows of several datapath groups. Upstream's server scans all flows for each condition, and serves no
        other client until the request is done. So ask for a few groups at a time, or else for the flows of all groups.
        """
        if len(conditions) <= MANY_GROUPS:
            starts = range(0, len(conditions), SCANS_AT_ONCE)
            return [rows for at in starts for rows in self.fetch(table, conditions[at : at + SCANS_AT_ONCE], columns)]
        groups = [each[2][1] for each in conditions]
        found: dict[str, list[dict[str, Any]]] = {uuid: [] for uuid in groups}
        for row in self.fetch(table, [[GROUP, "!=", ["set", []]]], list(dict.fromkeys([*columns, GROUP])))[0]:
            found.get(row[GROUP], []).append({column: row[column] for column in columns})
        return [found[uuid] for uuid in groups]

    def watch(self, tables: Mapping[type[Table], str]) -> None:
        """Have the server report changes of these tables' columns from now on."""
        self._watched = {table.__table__: (table, columns.split()) for table, columns in tables.items()}
        known = {name: self._known(name, columns) for name, (_, columns) in self._watched.items()}
        requests = {
            table: {"columns": columns, "select": {"initial": False}} for table, columns in known.items() if columns
        }
        self.client.call("monitor", [self._name, "why", requests])

    def listen(self, seconds: float = 0) -> None:
        """Read the server's messages and answer its probes; waits up to `seconds` for the first message."""
        while notifications := self.client.wait(0 if self._updates else seconds):
            self._updates += [params[1] for method, params in notifications if method == "update"]

    def transactions(self, seconds: float) -> list[list[RowChange]]:
        """The changes of each transaction that the server has reported. Waits up to `seconds` for the first."""
        self.listen(seconds)
        taken, self._updates = self._updates, []
        return [
            [self._change(table, *update) for table, rows in updates.items() for update in rows.items()]
            for updates in taken
        ]

    def _change(self, name: str, uuid: str, update: dict[str, dict[str, Any]]) -> RowChange:
        """Convert a row update to a change. The update's `old` has only the columns that have changed."""
        from pyovn.ovsdb.partial_rows import typed_rows

        table, columns = self._watched[name]
        old = update.get("old", {})
        new = update.get("new", {})
        before, after = typed_rows(
            table, _plain_rows([{"_uuid": uuid, **new, **old}, {"_uuid": uuid, **old, **new}], columns)
        )
        return table, before if "old" in update else None, after if "new" in update else None


def _plain_rows(rows: list[dict[str, Any]], columns: Sequence[str]) -> list[dict[str, Any]]:
    if not rows:
        return rows
    for column in columns:
        if column not in rows[0]:
            rows = [row | {column: {} if column == "options" else []} for row in rows]
            continue
        for row in rows:
            if type(value := row[column]) is list:
                # Convert UUIDs and empty values, which are most of a reply, without a call.
                kind, inner = value
                if kind == "uuid":
                    row[column] = inner
                elif inner:
                    row[column] = plain(value)
                else:
                    row[column] = {} if kind == "map" else inner
    return rows


def fetch_through(client: Client, database: str, clock: Callable[[], float] = float) -> Fetch:
    """Reads a database by `select` operations."""
    from pyovn.diagnostics.model.database.fetch import typed

    return typed(ServedDatabase(client, database, clock).fetch)
