"""Tracks the monitor conditions sent to the southbound server, and the required clauses whose rows have not arrived
yet.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from pyovn.controller.needs import OF_ANY_GROUP, PARTICULAR, SMALL_ROWS, Clause, Need, all_rows, wider
from pyovn.ovsdb.operation import Condition
from pyovn.ovsdb.row import Table, table_schema
from pyovn.ovsdb.store import Store

MAX_CLAUSES = 500
"""A host that needs more rows than this from a table in `SMALL_ROWS` monitors the whole table, because every condition
change resends all conditions.
"""


class Subscription:
    """Keeps the southbound monitor conditions equal to the required clauses, with one request at a time.

    Each request adds and removes clauses at once, so a row that passes from one clause to another stays in the replica.
    """

    def __init__(self, store: Store, tables: Sequence[type[Table]] = PARTICULAR) -> None:
        self.requests = 0
        self.answers = 0
        self.missing: dict[Need, None] = {}
        """The required clauses, each with its reason, whose rows are not in the replica yet."""
        self._store = store
        self._needed: dict[type[Table], dict[Clause, int]] = {table: {} for table in tables}
        """For each table and required clause, the number of reasons for it."""
        self._asked: dict[type[Table], dict[Clause, None]] = {table: {} for table in tables}
        self._awaited: set[Clause] = set()
        self._is_asking = True
        self._changed: dict[type[Table], None] = {}
        """The tables whose required clauses have changed since the last request."""
        for table in tables:
            store.set_conditions(table, ())

    @property
    def answers_before_next_request(self) -> int:
        """The value that `answers` will have when the next condition change can be sent."""
        return self.answers + self._is_asking

    @property
    def awaited(self) -> Iterable[Clause]:
        """The requested clauses whose rows have not arrived."""
        return self._awaited

    @property
    def can_ask(self) -> bool:
        """Whether the required clauses have changed, and no request is in progress."""
        return bool(self._changed) and not (self._is_asking and self._store.connected)

    def note(self, gained: Iterable[Need], lost: Iterable[Need]) -> None:
        """Record the monitor clauses that are now required (`gained`) and those no longer required (`lost`), each with
        its reason.
        """
        for need in gained:
            clause = need[1]
            counts = self._needed[clause.table]
            counts[clause] = counts.get(clause, 0) + 1
            if counts[clause] == 1:
                self._changed[clause.table] = None
            if not self.has(clause):
                self.missing[need] = None
        for need in lost:
            clause = need[1]
            counts = self._needed[clause.table]
            counts[clause] -= 1
            if not counts[clause]:
                del counts[clause]
                self._changed[clause.table] = None
            self.missing.pop(need, None)

    def has(self, clause: Clause) -> bool:
        """Whether the replica has all rows that match the clause."""
        asked = self._asked[clause.table]
        if not asked:
            return False
        # A generator would take twice as long.
        for covering in (clause, all_rows(clause.table), wider(clause)):
            if covering in asked and covering not in self._awaited:
                return True
        return False

    def take_answer(self) -> bool:
        """Whether the server has replied to a condition change since the last call.

        If so, the requested clauses are no longer `missing`.
        """
        if not (self._is_asking and self._store.conditions_applied):
            return False
        self._is_asking = False
        self.answers += 1
        self._awaited.clear()
        self.missing = {need: None for need in self.missing if not self.has(need[1])}
        return True

    def ask(self) -> bool:
        """Send the changed conditions, unless a request is in progress.

        Without a connection, they go with the next monitor request.
        """
        if not self.can_ask:
            return False
        changed, self._changed = self._changed, {}
        for table in changed:
            clauses = self._clauses(table)
            if clauses.keys() != self._asked[table].keys():
                self._awaited.update(
                    [clause for clause in clauses if clause not in self._asked[table] and not self.has(clause)]
                )
                self._asked[table] = clauses
                self._store.set_conditions(
                    table, None if all_rows(table) in clauses else tuple(map(_condition, clauses))
                )
                self._is_asking = True
                self.requests += 1
        return self._is_asking

    def _clauses(self, table: type[Table]) -> dict[Clause, None]:
        """The required clauses of a table, without those that a wider clause already covers."""
        needed = self._needed[table]
        if all_rows(table) in needed or (table in SMALL_ROWS and len(needed) > MAX_CLAUSES):
            return {all_rows(table): None}
        if OF_ANY_GROUP in needed:
            return dict.fromkeys(wider(clause) or clause for clause in needed)
        return dict.fromkeys(needed)


def _condition(clause: Clause) -> Condition:
    table, column, function, value = clause
    if function != "includes":
        return Condition(column, function, value)
    return Condition(column, function, dict([value]) if table_schema(table).columns[column].type.is_map else (value,))  # type: ignore[list-item]
