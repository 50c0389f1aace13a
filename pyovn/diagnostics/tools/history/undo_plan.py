"""Plans the transaction that reverts earlier ones, for `pyovn undo` and for the test of it as a fix."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime

from pyovn.core.printable import printable
from pyovn.diagnostics.model.database.row_changes import change_title, row_title
from pyovn.northd.corrections import STATUS_COLUMNS
from pyovn.ovsdb.change import Change, changed_columns
from pyovn.ovsdb.engine.database import Committed, Database
from pyovn.ovsdb.operation import Comment, Commit, Operation, Wait, by_uuid
from pyovn.ovsdb.row import Table, replaced
from pyovn.ovsdb.storage.undo import (
    PastCommit,
    UndoConflict,
    configured_columns,
    guarded_operations,
    reverted,
)

NAME = "pyovn undo"
MAX_SUMMARY = 110
NAMED = ("Logical_Switch", "Logical_Router", "Load_Balancer")
"""The tables whose rows are looked up by name, although the schema does not require unique names."""


class UndoRefused(Exception):
    """Some transactions cannot be reverted. The text has the reason, and then any details."""

    def __init__(self, reason: str, details: str = "") -> None:
        super().__init__(reason + details)
        self.reason = reason


def configuring(commits: Sequence[PastCommit]) -> list[PastCommit]:
    """The commits that changed the configuration. ovn-northd's commits are dropped, and so are changes of `nb_cfg`,
    which must never decrease.
    """
    found = (commit._replace(changes=tuple(_without_counter(commit))) for commit in commits)
    return [commit for commit in found if commit.changes and not _is_of_northd(commit)]


def _without_counter(commit: PastCommit) -> Iterator[Change]:
    for change in commit.changes:
        if change.table.__table__ != "NB_Global":
            yield change
        elif change.old is not None and change.new is not None:
            old, new = (replaced(row, {"nb_cfg": 0}, "") for row in (change.old, change.new))
            if changed_columns(rest := change._replace(old=old, new=new)):
                yield rest


def _is_of_northd(commit: PastCommit) -> bool:
    configured = (
        configured_columns(change, STATUS_COLUMNS.get(change.table.__table__, ())) for change in commit.changes
    )
    return commit.comment in ("", "ovn-northd") and not any(configured)


def summary(commit: PastCommit) -> str:
    """Describe a commit in one line: its id, local time, and its comment (the command line) or else its rows."""
    text = printable(commit.comment.replace("\n", "; ")) or ", ".join(map(change_title, commit.changes[:MAX_SUMMARY]))
    shortened = text if len(text) <= MAX_SUMMARY else f"{text[:MAX_SUMMARY]}…"
    local_time = datetime.fromtimestamp(commit.date_ms / 1000, UTC).astimezone()
    return f"{commit.name}  {local_time:%Y-%m-%d %H:%M:%S}  {shortened}"


def plan(
    copy: Database, commits: Sequence[PastCommit], chosen: Sequence[PastCommit]
) -> tuple[list[Operation], Sequence[Change]]:
    """The transaction that reverts the chosen commits, and the changes that it makes. It is first tried on `copy`,
    which has the file's rows.
    """
    try:
        operations = list(guarded_operations(reverted(copy, chosen, STATUS_COLUMNS), STATUS_COLUMNS))
    except UndoConflict as conflict:
        raise _refusal(conflict, commits, chosen) from None
    root = copy.tables["NB_Global"]
    is_same_database = [Wait(root.table, by_uuid(uuid), ["name"], [], "!=", timeout_ms=0) for uuid in root.rows]
    comment = Comment(f"{NAME} {' '.join(commit.name for commit in chosen)}")
    done: list[Committed] = []
    copy.listeners.append(done.append)
    outcome = copy.transact(operations)
    if outcome is not None and outcome.error is not None:
        raise UndoRefused(f"later transactions conflict: {printable(outcome.error.details or str(outcome.error))}")
    changes = done[0].changes if done else ()
    if taken := next(_reused_identifiers(copy, changes, chosen), ""):
        raise UndoRefused(f"later transactions conflict: {printable(taken)}")
    return [*is_same_database, *operations, comment, Commit(durable=True)], changes


def _identifiers(row: Table | None) -> set[str]:
    """A row's name or addresses that should be unique although the schema does not enforce it. A name should be unique
    in its table, and a port's address on its logical switch.
    """
    if row is None or row.__table__ not in (*NAMED, "Logical_Switch_Port"):
        return set()
    if row.__table__ in NAMED:
        name = getattr(row, "name", "")
        return {f"name {name}"} if name else set()
    words = " ".join([*getattr(row, "addresses", ()), getattr(row, "dynamic_addresses", None) or ""]).lower().split()
    return {f"address {word}" for word in words if ":" in word or "." in word}


def _reused_identifiers(copy: Database, changes: Sequence[Change], chosen: Sequence[PastCommit]) -> Iterator[str]:
    """Describe each name or address that the undo would restore, but that another row has taken in the meantime."""
    restored = {change.uuid for commit in chosen for change in commit.changes}
    for change in changes:
        regained = _identifiers(change.new) - _identifiers(change.old)
        if not regained:
            continue
        rows = copy.tables[change.table.__table__].rows
        rivals = rows if change.table.__table__ in NAMED else _ports_of_same_switch(copy, change.uuid)
        for uuid in rivals:
            if uuid not in restored:
                for identifier in sorted(regained & _identifiers(rows[uuid])):
                    yield f"{row_title(rows[uuid])} ({uuid[:8]}) has the {identifier}"


def _ports_of_same_switch(copy: Database, port: str) -> Iterable[str]:
    for switch in copy.tables["Logical_Switch"].rows.values():
        ports: Sequence[str] = getattr(switch, "ports", ())
        if port in ports:
            return ports
    return ()


def _refusal(conflict: UndoConflict, commits: Sequence[PastCommit], chosen: Sequence[PastCommit]) -> UndoRefused:
    row = conflict.change.new or conflict.change.old
    assert row is not None

    def is_in_the_way(change: Change) -> bool:
        return change.uuid == row.uuid and (
            change.old is None or change.new is None or conflict.column in changed_columns(change)
        )

    later = commits[commits.index(conflict.commit) + 1 :]
    others = [commit for commit in later if commit not in chosen and any(map(is_in_the_way, commit.changes))]
    subject = f"{conflict.column} of {row_title(row)}" if conflict.column else row_title(row)
    fact = f"{subject} has changed since {conflict.commit.name}"
    if not others:
        return UndoRefused(fact)
    together = " ".join(commit.name for commit in (*chosen, *others))
    lines = ", by", *(f"  {summary(commit)}" for commit in others), f"To revert that too: {NAME} {together}"
    return UndoRefused(fact, "\n".join(lines))
