"""The result of `pyovn why --history`. The field names are the keys of its JSON output."""

from __future__ import annotations

from datetime import UTC, datetime

from pyovn.catalogue.fault import Row
from pyovn.catalogue.fix import Fix
from pyovn.core.value import Value
from pyovn.diagnostics.model.database.fetch import elements
from pyovn.diagnostics.model.database.row_changes import change_lines, row_title
from pyovn.diagnostics.tools.history.edits import Edit, reverted
from pyovn.diagnostics.tools.history.rows import Key, Rows, name_of, parents, references
from pyovn.diagnostics.tools.history.search import Difference
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.row import replaced
from pyovn.ovsdb.storage.undo import PastCommit


class Transaction(Value, frozen=True):
    """A transaction, with the keys that `pyovn undo --json` has. Changes that are in no log have no `name`, and
    `comment` says so.
    """

    name: str
    """The name by which `pyovn undo` knows the transaction."""
    date_ms: int
    """The time of the commit, in milliseconds since 1970."""
    comment: str
    """The client's comment, which usually has its command line."""
    changes: tuple[str, ...] = ()
    """Only the changes that matter; for a suspect, those near the path."""


class History(Value, frozen=True):
    """The search for the transaction that broke a connection."""

    file: str
    """The database file whose log was searched."""
    begins_ms: int
    """The time to which the log reaches back; 0 if it is not known."""
    transactions: int
    """The number of transactions in the log."""
    tested: int
    """The number of the log's states that were tested. It has one more than it has transactions."""
    result: str
    """`found`; `passes` now; `rerouted` if it passes as far as this zone shows, but in another way than before;
    `depends on hosts` if the northbound database allows the traffic; or `not found`.
    """
    causes: tuple[Transaction, ...] = ()
    """The first one broke the connection. Any others keep it broken without the first."""
    before: str = ""
    """The answer just before the first cause."""
    after: str = ""
    """The answer just after the first cause. Empty if that is the present answer."""
    is_latest: bool = False
    """Whether all later states were tested."""
    suspects: tuple[Transaction, ...] = ()
    """If the result is `depends on hosts`, the latest transactions near the path, to which a host may have reacted."""
    owner: tuple[str, ...] = ()
    """The cloud that owns the changed rows, with its object."""
    remedy: tuple[Fix, ...] = ()
    """The commands that undo the causes."""
    advice: tuple[str, ...] = ()
    """The necessary change, if no command is known to be safe."""
    effect: str = ""
    """The effect of the remedy on a copy of the databases."""
    opens: tuple[str, ...] = ()
    """The other traffic that the remedy allows."""
    closes: tuple[str, ...] = ()
    """The other traffic that the remedy blocks."""
    notes: tuple[str, ...] = ()
    """Further findings, and the limits of the search."""
    row: Row | None = None
    """The row that the first cause has changed, or that holds the row which it has inserted or deleted."""


class WithHistory(Value, frozen=True):
    """The key that `--history` adds to the JSON of an answer."""

    history: History
    """The result of the search in the log. It is present with `--history`, and if the log has explained a *no* without
    that option.
    """


def transaction_of(commit: PastCommit | None, changes: tuple[str, ...] = ()) -> Transaction:
    if commit is None or not commit.name:
        return Transaction(
            "", 0, "after the end of the log" if commit else "after the backup, at a time that no log covers", changes
        )
    return Transaction(commit.name, commit.date_ms, commit.comment, changes)


def edit_lines(difference: Difference) -> tuple[str, ...]:
    """A line for each row that the edits insert, delete or change."""
    older, newer, edits, _ = difference
    lines = []
    holders = parents(older) | parents(newer)
    in_place = list[Edit]()
    for edit in edits:
        reference = references(edit.key[0]).get(edit.column)
        if not edit.column:
            lines.append(_whole_row(edit.key, older, newer))
        elif reference and reference.is_set:
            lines.append(_member(edit, (reference.target, edit.member), older, newer))
        else:
            in_place.append(edit)
    without = reverted(newer, older, in_place)
    for key in dict.fromkeys(edit.key for edit in in_place):
        (line,) = change_lines([Change(*key, without.get(key, older[key]), newer[key])])
        lines.append(f"{line}, in {row_title((older | newer)[holders[key]])}" if key in holders else line)
    return tuple(lines)


def row_of(difference: Difference) -> Row:
    """The row and the column of the first edit. For an inserted or deleted row that is no root, that is the row which
    holds it.
    """
    older, newer, edits, _ = difference
    (table, uuid), column, _ = edits[0]
    row = newer.get((table, uuid)) or older[table, uuid]
    return Row(table.__table__, name_of(row) or uuid[:8], column, uuid)


def _whole_row(key: Key, older: Rows, newer: Rows) -> str:
    """The line of an inserted or deleted row, without its lists of uuids and its `external_ids`."""
    row = newer.get(key) or older[key]
    hidden: dict[str, object] = {name: () for name, reference in references(key[0]).items() if reference.is_set}
    row = replaced(row, hidden | ({"external_ids": {}} if "external_ids" in row.__columns__ else {}), "")
    return next(change_lines([Change(*key, None, row) if key in newer else Change(*key, row, None)]))


def _member(edit: Edit, target: Key, older: Rows, newer: Rows) -> str:
    """The line of a reference that a set has gained or lost."""
    holder = row_title(newer.get(edit.key) or older[edit.key])
    if references(edit.key[0])[edit.column].owns and (target in older) != (target in newer):
        return f"{_whole_row(target, older, newer)}, in {holder}"
    is_added = edit.key in newer and edit.member in elements(newer[edit.key], edit.column)
    return f"~ {holder}  {edit.column}{'+' if is_added else '-'}={row_title(newer.get(target) or older[target])}"


def time_of(date_ms: int) -> str:
    try:
        return (
            f"{datetime.fromtimestamp(date_ms / 1000, UTC).astimezone():%Y-%m-%d %H:%M:%S}" if date_ms else "(no time)"
        )
    except ValueError, OverflowError, TypeError, OSError:
        return "(no time)"
