"""Keeps ovn-northd from compiling the database of a newer release if that would drop features which are in use."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from pyovn.core.listing import some_of
from pyovn.diagnostics.database.fetch import fetch_in
from pyovn.diagnostics.database.versions import newer_release_of
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.foreign import Misfit, foreign_columns, rows_in_json
from pyovn.ovsdb.protocol.jsonrpc import Reply
from pyovn.ovsdb.row import tables_of
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb

OVERRIDE = "take-over-newer"
MAX_NAMED = 10


def _foreign(schema: DatabaseSchema) -> dict[str, list[str]]:
    """The columns to read from each table that differs from this release's."""
    found = {}
    for name, table in schema.tables.items():
        if columns := foreign_columns(tables_of(nb), name, {column: each.type for column, each in table.columns.items()}):
            found[name] = columns
    return found


class Examination:
    """Looks for unknown features in a northbound database. A replica lacks the unknown tables and columns, so its server is asked."""

    def __init__(self, northbound: Store) -> None:
        self._northbound = northbound
        self._release = newer_release_of(nb.SCHEMA, fetch_in(northbound))
        self.refusal: str | None = ""
        """The reason not to become active; empty if there is none, and None until the server has replied."""
        if not self._release:
            return
        wanted = _foreign(northbound.schema) if northbound.schema else {}
        if wanted and isinstance(northbound, Replica):
            self.refusal = None
            selects = [{"op": "select", "table": name, "where": [], "columns": columns} for name, columns in wanted.items()]
            northbound.forward("transact", [nb.SCHEMA, *selects], partial(self._on_reply, list(wanted)))
        else:
            self._conclude({})

    def _on_reply(self, tables: Sequence[str], reply: Reply) -> None:
        results = reply.result or []
        if len(results) == len(tables) and all(result and "rows" in result for result in results):
            self._conclude({name: result["rows"] for name, result in zip(tables, results)})
        else:
            self._refuse(f"its tables {some_of(tables, MAX_NAMED)} cannot be read", "Run")

    def _conclude(self, foreign: Mapping[str, list[Any]]) -> None:
        from pyovn.diagnostics.network.releases import unknown_contents

        fetch, known, uses = fetch_in(self._northbound), tables_of(nb), set[str]()
        for name, table in known.items():
            for row in self._northbound.rows(table).values():
                uses.update(f"{name} {phrase}" for phrase in unknown_contents(fetch, row))
        for change in rows_in_json(known, foreign):
            if isinstance(misfit := change.new, Misfit):
                uses.update(f"{misfit.table} {phrase}" if misfit.table in known else phrase for phrase in misfit.phrases)
        if uses:
            self._refuse(f"uses features that this ovn-northd lacks: {some_of(sorted(uses), MAX_NAMED)}", "Remove them and run")
        else:
            self.refusal = ""

    def _refuse(self, reason: str, remedy: str) -> None:
        self.refusal = (
            f"The northbound database is of {self._release}, and {reason}. This instance pauses. "
            f"{remedy} `ovn-appctl -t ovn-northd resume`, or start it with --{OVERRIDE} to ignore them."
        )
