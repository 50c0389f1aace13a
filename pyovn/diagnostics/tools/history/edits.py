"""Splits the difference between two states into edits, and builds the states in which only some of them are made.

For example, one commit adds two ACLs to a switch and sets one of its options. That is three edits: two members of the
column `acls`, and one key of `other_config`. `reverted` with the first gives a state that has the second ACL and the
option.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator
from typing import Any, NamedTuple

from pyovn.diagnostics.model.database.fetch import elements
from pyovn.diagnostics.tools.history.rows import Key, Rows, children, is_root, name_of, parents, references
from pyovn.diagnostics.tools.history.timeline import changes_between
from pyovn.ovsdb.change import Change, changed_columns
from pyovn.ovsdb.row import Table, columns_of, make, replaced, values_of

FEW_VALUES = 4
"""A set of values, such as a port's addresses, is one edit unless it has more members. Half of a replacement would be a
state that nobody has made.
"""


class Edit(NamedTuple):
    """A smallest part of a change.

    A row that is no root comes and goes with the edit of the column that refers to it.
    """

    key: Key
    column: str = ""
    """Empty for the insertion or deletion of a root row. Each member of its sets of references is a further edit."""
    member: Any = None
    """The member of a set or the key of a map; None for the whole column."""


def edits_of(change: Change) -> Iterator[Edit]:
    key = (change.table, change.uuid)
    if change.old is None or change.new is None:
        row = change.old or change.new
        if row is not None and is_root(change.table):
            yield Edit(key)
            for column in _sets_of_references(change.table):
                for member in elements(row, column):
                    yield Edit(key, column, member)
        return
    for column in changed_columns(change):
        old = getattr(change.old, column)
        new = getattr(change.new, column)
        if isinstance(old, dict):
            members = {name for name, _ in old.items() ^ new.items()}
        elif isinstance(old, tuple) and (column in references(change.table) or max(len(old), len(new)) > FEW_VALUES):
            members = set(old) ^ set(new)
        else:
            members = {None}
        for member in sorted(members):
            yield Edit(key, column, member)


def _sets_of_references(table: type[Table]) -> list[str]:
    return [column for column, reference in references(table).items() if reference.is_set]


def edits_between(older: Rows, newer: Rows) -> list[Edit]:
    return [edit for change in changes_between(older, newer) for edit in edits_of(change)]


def reverted(rows: Rows, older: Rows, edits: Iterable[Edit]) -> Rows:
    """A state with these edits taken back to the values of `older`."""
    # A restored reference needs its old row. `_consistent` drops those that remain unused.
    state = {(table, uuid): row for (table, uuid), row in older.items() if not is_root(table)} | rows
    edited_members: dict[Key, dict[str, set[Any]]] = {}
    for key, column, member in edits:
        table, _ = key
        if column:
            edited_members.setdefault(key, {}).setdefault(column, set()).add(member)
        elif key in older:
            # A deleted root row returns without its references, which are edits of their own.
            state[key] = replaced(older[key], dict.fromkeys(_sets_of_references(table), ()), "")
        else:
            state.pop(key, None)
    for key, by_column in edited_members.items():
        if key not in state:
            continue
        values = {}
        for column, members in by_column.items():
            old = getattr(older.get(key), column, ())
            values[column] = _value(getattr(state[key], column), old, members)
        state[key] = replaced(state[key], values, "")
    return _consistent(state)


def _value(now: Any, old: Any, members: set[Any]) -> Any:
    """A column's value with these members as they were in `old`."""
    if None in members:
        return old
    if isinstance(now, dict):
        kept = {name: value for name, value in now.items() if name not in members}
        restored = {name: old[name] for name in members if name in old}
        return dict(sorted((kept | restored).items()))
    return tuple(sorted((set(now) - members) | (set(old) & members)))


def _consistent(rows: Rows) -> Rows:
    """Drop the rows that no root leads to, and the references to missing rows."""
    found = {}
    waiting = [key for key in rows if is_root(key[0])]
    while waiting:
        key = waiting.pop()
        if key in rows and key not in found:
            found[key] = rows[key]
            waiting += children(rows[key])
    for key, row in found.items():
        for column, reference in references(key[0]).items():
            held = elements(row, column)
            alive = tuple(uuid for uuid in held if (reference.target, uuid) in found)
            if len(alive) < len(held):
                found[key] = replaced(found[key], {column: alive if reference.is_set else None}, "")
    return found


def aligned(older: Rows, newer: Rows) -> Rows:
    """The older state, in which each row that was later deleted and made again has its new uuid.

    Restoring a backup does that to all.
    """
    inserted = _by_identity(newer, older)
    new_uuids: dict[Key, str] = {}
    for identity, deleted in _by_identity(older, newer).items():
        for old_key, (_, new_uuid) in zip(deleted, inserted.get(identity, ())):
            new_uuids[old_key] = new_uuid
    if not new_uuids:
        return older
    state = {}
    for (table, old_uuid), row in older.items():
        values = values_of(row)
        for column, reference in references(table).items():
            held = sorted(new_uuids.get((reference.target, uuid), uuid) for uuid in elements(row, column))
            values[column] = tuple(held) if reference.is_set else next(iter(held), None)
        uuid = new_uuids.get((table, old_uuid), old_uuid)
        renumbered = make(table, uuid, values.values())
        is_unchanged = uuid == row.uuid and columns_of(renumbered) == columns_of(row)
        state[table, uuid] = row if is_unchanged else renumbered
    return state


def _by_identity(rows: Rows, others: Rows) -> dict[Hashable, list[Key]]:
    """The rows that the other state lacks. A row is identified by its name, or else by its parent and its values."""
    holders = parents(rows)
    found = dict[Hashable, list[Key]]()

    def identity(key: Key) -> Hashable:
        table = key[0]
        row = rows[key]
        if table.__table__ == "NB_Global" or (name_of(row) and table.__table__ != "ACL"):
            return table, name_of(row)
        return table, identity(holders[key]) if key in holders else None, _own_values(row)

    for key in rows:
        if key not in others:
            found.setdefault(identity(key), []).append(key)
    return found


def _own_values(row: Table) -> str:
    return repr([value for name, value in values_of(row).items() if name not in references(type(row))])
