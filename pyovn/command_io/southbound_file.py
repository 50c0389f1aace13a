"""A southbound file whose logical flows are built when they are read.

Most questions need those of a few datapaths, or none.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, cast

from pyovn.cli.client import CommandError
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.foreign import row_fitter
from pyovn.ovsdb.row import Ref, Table, tables_of
from pyovn.ovsdb.storage.deferred import DeferredRows
from pyovn.schemas import sb


class FileFlows(Mapping[str, Table]):
    """The logical flows of a file as rows of this release, by UUID. Reading a damaged flow raises `CommandError`."""

    def __init__(self, stored: DeferredRows, path: str) -> None:
        self._stored = stored
        self._path = path
        self._fit = None if stored.data.table is sb.LogicalFlow else row_fitter(tables_of(sb), stored.data)
        self._fitted: dict[str, Table] = {}

    def some(self, uuids: Iterable[str]) -> list[Table]:
        try:
            rows = self._stored.some(uuids)
        except OvsdbError as error:
            raise CommandError(f"{self._path}: table Logical_Flow: {error}") from None
        if self._fit is None:
            return rows
        for row in rows:
            if row.uuid not in self._fitted:
                self._fitted[row.uuid] = cast("Table", next(self._fit(row)).new)
        return [self._fitted[row.uuid] for row in rows]

    def find(self, column: str, value: Any) -> list[Table]:
        referrers = self._stored.referrers.get(column)
        if referrers is not None and value is not None:
            return self.some(referrers.get(value, ()))
        return [row for row in self.some(self) if getattr(row, column) == value]

    def values(self) -> Any:
        return self.some(self)

    def __getitem__(self, uuid: str) -> Table:
        return self.some([uuid])[0]

    def __contains__(self, uuid: object) -> bool:
        return uuid in self._stored

    def __iter__(self) -> Iterator[str]:
        return iter(self._stored)

    def __len__(self) -> int:
        return len(self._stored)


class SouthboundFile(Local):
    """A store that is only read.

    Its `database` lacks the flows, so `Local(store.database)` is a store of all other rows.
    """

    def __init__(self, database: Database, flows: FileFlows) -> None:
        super().__init__(database)
        self._flows = flows
        self._has_reported_flows = False

    def rows[T: Table](self, table: type[T]) -> Mapping[Ref[T], T]:
        if table is sb.LogicalFlow:
            return cast("Mapping[Ref[T], T]", self._flows)
        return super().rows(table)

    def find[T: Table](self, table: type[T], column: str, value: Any) -> Iterable[T]:
        if table is sb.LogicalFlow:
            return cast("list[T]", self._flows.find(column, value))
        return super().find(table, column, value)

    def take_changes(self) -> list[Change]:
        """As in any store, the first call returns all rows. It therefore builds all flows."""
        changes = super().take_changes()
        if not self._has_reported_flows:
            self._has_reported_flows = True
            changes += (Change(sb.LogicalFlow, row.uuid, None, row) for row in self._flows.values())
        return changes

    def add_flows(self) -> None:
        """Put all flows into `database`, for a client that sends queries."""
        data = self.database.tables[sb.LogicalFlow.__table__]
        if not data.rows:
            data.add({row.uuid: row for row in self._flows.values()})
