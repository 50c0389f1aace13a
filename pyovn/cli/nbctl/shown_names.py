"""Lets a preview accept the names that `pyovn graph` and the other diagnostics show.

A real transaction accepts only OVN's names.
"""

from __future__ import annotations

from pyovn.cli.client import CommandError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ctl.rows import Row, Rows
    from pyovn.diagnostics.model.endpoints.directory import Directory

TABLES = ("Logical_Switch", "Logical_Router", "Logical_Switch_Port", "Logical_Router_Port", "Load_Balancer")
"""The tables of the directory. It is imported late, because most previews use OVN's names."""


class ShownNames:
    def __init__(self, db: Rows) -> None:
        self._db = db
        self._directory: Directory | None = None

    def find(self, table: str, name: str) -> Row | None:
        """The row that a name means, unless a row has it as its `name`. Raises `CommandError` if the name
        is ambiguous.
        """
        if table not in TABLES or self._db.find(table, "name", name):
            return None
        from pyovn.core.role import reach_packages

        reach_packages()
        from pyovn.cli.served_database import fetch_through
        from pyovn.core.listing import some_of
        from pyovn.core.printable import printable
        from pyovn.diagnostics.model.endpoints import directory

        if self._directory is None:
            self._directory = directory.directory_in(fetch_through(self._db.client, self._db.schema.name))
        kind = directory.TABLES[table]
        rows = self._directory.find(kind, name)
        if len(rows) > 1:
            names = sorted(self._directory.shown(kind, row.uuid) for row in rows)
            raise CommandError(
                printable(f"{name} fits {len(rows)} rows of {table}; name one of them: {some_of(names)}")
            )
        # A row that has this as its own name has been renamed or deleted by an earlier command.
        if not rows or rows[0].name == name:
            return None
        note = printable(
            f"{name} is {table} {self._own_name(table, rows[0].name, rows[0].uuid)}; ovn-nbctl needs that name"
        )
        if note not in self._db.notes:
            self._db.notes.append(note)
        self._db.own_names[name] = rows[0].name
        return self._db.row(table, rows[0].uuid)

    def _own_name(self, table: str, name: str, uuid: str) -> str:
        return name if name and len(self._db.find(table, "name", name)) == 1 else uuid
