"""Keeps ovn-northd from compiling the database of a newer release if that would drop features which are in use."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from pyovn.core.listing import some_of
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.database.versions import newer_release_of
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.foreign import Misfit, foreign_columns, rows_in_json
from pyovn.ovsdb.row import Table, tables_of
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb

OVERRIDE = "take-over-newer"
MAX_NAMED = 10


def _foreign(schema: DatabaseSchema) -> dict[str, list[str]]:
    """The columns to watch in each table that differs from this release's."""
    found = {}
    for name, table in schema.tables.items():
        types = {column: each.type for column, each in table.columns.items()}
        if columns := foreign_columns(tables_of(nb), name, types):
            # Of an unknown table, it only matters whether it has rows.
            found[name] = [column for column in columns if column != "_uuid"] or ["_version"]
    return found


class Examination:
    """Looks for unknown features in a northbound database: first in all rows, and then in each change.

    The result therefore depends only on the rows, and not on the time of the last connection. A replica lacks the
    unknown tables and columns, so they get a monitor of their own.
    """

    def __init__(self, northbound: Store) -> None:
        self._northbound = northbound
        self._release = newer_release_of(nb.SCHEMA, fetch_in(northbound))
        self._stop_watching: Callable[[], None] | None = None
        self._foreign: dict[str, list[str]] = {}
        self.refusal: str | None = ""
        """The reason not to be active; empty if there is none, and None until the server has replied."""
        self.is_outdated = False
        """Whether the database now names another release, so that a new examination must begin."""
        if not self._release:
            return
        if northbound.schema is not None:
            self._foreign = _foreign(northbound.schema)
        if self._foreign and isinstance(northbound, Replica):
            self.refusal = None
            self._stop_watching = northbound.watch(self._foreign, self._on_foreign_rows)
        else:
            self._examine(self._all_rows(), {})

    def close(self) -> None:
        if self._stop_watching is not None:
            self._stop_watching()

    def follow(self, changes: Sequence[Change]) -> None:
        """Examine the changes of the tables and columns that this release has."""
        if any(_changes_global_options(change) for change in changes):
            self.is_outdated = newer_release_of(nb.SCHEMA, fetch_in(self._northbound)) != self._release
        if self._release and self.refusal == "" and not self.is_outdated:
            self._examine((change.new for change in changes if change.new is not None), {})

    def _all_rows(self) -> Iterable[Table]:
        for table in tables_of(nb).values():
            yield from self._northbound.rows(table).values()

    def _on_foreign_rows(self, updates: Mapping[str, Any] | None) -> None:
        if updates is None:
            self._refuse(f"its tables {some_of(list(self._foreign), MAX_NAMED)} cannot be read", "Run")
        elif self.refusal is None:
            self._examine(self._all_rows(), _new_rows(updates))
        elif not self.refusal:
            self._examine((), _new_rows(updates))

    def _examine(self, rows: Iterable[Table], foreign: Mapping[str, list[Any]]) -> None:
        from pyovn.diagnostics.model.network.releases import unknown_contents

        fetch = fetch_in(self._northbound)
        known = tables_of(nb)
        uses: set[str] = set()
        for row in rows:
            uses.update(f"{row.__table__} {phrase}" for phrase in unknown_contents(fetch, row))
        for change in rows_in_json(known, foreign):
            if isinstance(misfit := change.new, Misfit):
                uses.update(
                    f"{misfit.table} {phrase}" if misfit.table in known else phrase for phrase in misfit.phrases
                )
        if uses:
            self._refuse(
                f"uses features that this ovn-northd lacks: {some_of(sorted(uses), MAX_NAMED)}", "Remove them and run"
            )
        else:
            self.refusal = ""

    def _refuse(self, reason: str, remedy: str) -> None:
        self.refusal = (
            f"The northbound database is of {self._release}, and {reason}. This instance pauses. "
            f"{remedy} `ovn-appctl -t ovn-northd resume`, or start it with --{OVERRIDE} to ignore them."
        )


def _changes_global_options(change: Change) -> bool:
    """Whether a change may alter the release that the database names."""
    if change.table is not nb.NBGlobal:
        return False
    return getattr(change.old, "options", None) != getattr(change.new, "options", None)


def _new_rows(updates: Mapping[str, Any]) -> dict[str, list[Any]]:
    """The inserted and modified rows of a monitor's update, in the form that `select` returns."""
    tables: dict[str, list[Any]] = {}
    for table, rows in updates.items():
        for uuid, update in rows.items():
            if "new" in update:
                tables.setdefault(table, []).append({"_uuid": ["uuid", uuid], **update["new"]})
    return tables
