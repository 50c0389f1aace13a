"""The states of a northbound database, one after each transaction of its log, in the row classes of this release."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from typing import Any, NamedTuple

from pyovn.diagnostics.model.database.versions import origin_of, recorded
from pyovn.diagnostics.tools.history.rows import Rows, name_of
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.foreign import Misfit, row_fitter, rows_in_database
from pyovn.ovsdb.row import Table, columns_of, defaults_of, replaced, table_schema, tables_of
from pyovn.ovsdb.storage.undo import PastCommit
from pyovn.schemas import nb

_PROGRESS = {
    nb.NBGlobal: ("nb_cfg", "sb_cfg", "hv_cfg", "nb_cfg_timestamp", "sb_cfg_timestamp", "hv_cfg_timestamp"),
    nb.LogicalSwitchPort: ("up",),
    nb.LogicalRouterPort: ("status",),
}
"""The columns that report the progress of daemons. They change often, and the `ovn-northd` of a copy writes its own
values.
"""


class Timeline:
    """State 0 is the one before the first commit, and state N follows commit N - 1. The last state is the present."""

    def __init__(self, present: Rows, commits: Sequence[PastCommit]) -> None:
        self.present = present
        self.commits = commits
        self.end = len(commits)
        self._rows, self._position = dict(present), self.end

    def rows(self, position: int) -> Rows:
        """The rows of a state. The work is proportional to the distance from the state that was read last."""
        for commit in reversed(self.commits[position : self._position]):
            _put(self._rows, (Change(table, uuid, new, old) for table, uuid, old, new in commit.changes))
        for commit in self.commits[self._position : position]:
            _put(self._rows, commit.changes)
        self._position = position
        return dict(self._rows)

    def continued(self, rows: Rows) -> Timeline:
        """The timeline with one more commit, which has no name and leads to these rows; itself if they are the present
        ones.
        """
        changes = tuple(changes_between(self.present, rows))
        return Timeline(rows, [*self.commits, PastCommit("", 0, "", changes)]) if changes else self


def _put(rows: Rows, changes: Iterable[Change]) -> None:
    for table, uuid, _, new in changes:
        if new is None:
            del rows[table, uuid]
        else:
            rows[table, uuid] = new


def changes_between(before: Rows, after: Rows) -> Iterator[Change]:
    yield from (Change(*key, row, None) for key, row in before.items() if key not in after)
    for key, row in after.items():
        if _differ(before.get(key), row):
            yield Change(*key, before.get(key), row)


def _differ(old: Table | None, new: Table | None) -> bool:
    return old is not new and (old is None or new is None or columns_of(old) != columns_of(new))


@cache
def _ignored(table: type[Table]) -> dict[str, Any]:
    """The defaults of the columns that are no part of a state: those of `_PROGRESS`, and those that a file need not
    store.
    """
    ephemeral = [name for name, column in table_schema(table).columns.items() if column.ephemeral]
    return {name: defaults_of(table)[name] for name in (*_PROGRESS.get(table, ()), *ephemeral)}


def state_of(insertions: Iterable[Change]) -> Rows:
    """The state that has the rows of these insertions."""
    return {(table, uuid): replaced(row, _ignored(table), "") for table, uuid, _, row in insertions if row is not None}


def _origin(database: Database) -> list[Change]:
    root = database.tables.get(nb.NBGlobal.__table__)
    options = [getattr(row, "options", {}) for row in root.rows.values()] if root else []
    return recorded(nb.SCHEMA, origin_of(database.schema.version, options))


def state_in(database: Database) -> Rows:
    """The state of a database with any release's schema.

    For a newer release, it includes the record of the contents that do not fit.
    """
    origin = _origin(database)
    return state_of(
        [*origin, *(each for each in rows_in_database(tables_of(nb), database) if origin or each.table is not Misfit)]
    )


def timeline_of(database: Database, commits: Sequence[PastCommit]) -> Timeline:
    """The timeline of a file's database and commits. Commits that leave the state as it is are left out."""
    classes = tables_of(nb)
    is_newer = bool(_origin(database))
    fitters = {name: row_fitter(classes, data) for name, data in database.tables.items()}

    def fitted(row: Table | None) -> Rows:
        return (
            state_of(each for each in fitters[row.__table__](row) if is_newer or each.table is not Misfit)
            if row
            else {}
        )

    found = []
    for commit in commits:
        changes = [
            each for change in commit.changes for each in changes_between(fitted(change.old), fitted(change.new))
        ]
        if changes:
            found.append(commit._replace(changes=tuple(changes)))
    return Timeline(state_in(database), found)


def former_names(commits: Sequence[PastCommit]) -> set[str]:
    """The names that switch ports had while they were up, if no host has bound them under a later name."""
    names: dict[str, str] = {}
    for table, uuid, old, new in (change for commit in commits for change in commit.changes):
        if table.__table__ == nb.LogicalSwitchPort.__table__ and old and new:
            was_up, is_up = (getattr(row, "up", False) for row in (old, new))
            if was_up and name_of(old) != name_of(new):
                names[uuid] = name_of(old)
            elif is_up and not was_up:
                names.pop(uuid, None)
    return set(names.values())


class Log(NamedTuple):
    timeline: Timeline
    file: str = ""
    """Empty if only a backup is compared with the server."""
    database: Database | None = None
    commits: tuple[PastCommit, ...] = ()
    """The file's database and commits in its own schema, as `pyovn undo` reads them."""
    begins_ms: int = 0
    """The time of the first state; 0 if the file does not tell."""
    notes: tuple[str, ...] = ()
