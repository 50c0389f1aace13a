"""Conditional monitoring of the southbound database: a host copies what it needs (`needs.py`), or everything with `ovn-monitor-all`.

Rows that lead to others come some round trips before these. Meanwhile their changes are held back, so the agent only ever sees complete
states: no flow without its address sets, no port without its ACLs. The needs follow from the newest rows, in an engine of their own.
"""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.controller.facts import PROCESS, Fact, Process
from pyovn.controller.host.settings import is_on, open_vswitch
from pyovn.controller.needs import NEEDS, PARTICULAR, READ, SMALL_ROWS, Clause, Need, Step, names_sets
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.engine.history import NetChanges, add_to
from pyovn.ovsdb.operation import Condition
from pyovn.ovsdb.row import Table, table_schema
from pyovn.ovsdb.store import Store
from pyovn.query import Engine
from pyovn.schemas import sb
from pyovn.schemas.vswitch_settings import HostIds

MAX_CLAUSES = 500
"""A host that needs more of a table of small rows copies all of it, because each change of a table's conditions repeats them all."""


class MonitorConditions:
    """Keeps the store's conditions in line with the needs, and passes on its changes."""

    def __init__(self, store: Store, process: Process) -> None:
        self.asked = 0
        """How often the conditions changed."""
        self._store = store
        self._db = Engine()
        self._db.feed([Fact(Process, PROCESS, None, process)])
        self._everything = False
        self._clauses: dict[type[Table], dict[Clause, Condition]] = {table: {} for table in PARTICULAR}
        """What the store has been asked for."""
        self._missing: dict[Need, None] = {}
        """Needed, and not asked for."""
        self._surplus: dict[Clause, None] = {}
        """Asked for, and perhaps not needed."""
        self._awaited: Step | None = None
        """The earliest step of what has been asked for and has not come."""
        self._held: NetChanges = {}
        self._has_begun = False
        self._apply(PARTICULAR)

    @property
    def is_complete(self) -> bool:
        """Whether the copy has all that its rows lead to. The ports of new interfaces may be missing, except at the start."""
        return self._has_begun and self._awaited in (None, Step.PLUGGED) and all(step is Step.PLUGGED for step, _ in self._missing)

    @property
    def met(self) -> bool:
        """Whether all needed rows are there, and up to date."""
        return self._has_begun and self._store.connected and self._awaited is None and not self._missing

    def take_changes(self, host_changes: Iterable[Change]) -> Iterable[Change]:
        """Given the changes of the host's database, ask for what is missing. Returns the changes up to the copy's state, if complete."""
        changes = self._store.take_changes()
        self._db.feed(host_changes)
        self._db.feed(change for change in changes if _may_lead_on(change))
        if open_vswitch(self._db) is not None:
            self._follow()
        if self.is_complete and not self._held:
            return changes
        add_to(self._held, changes)
        if not self.is_complete:
            return ()
        held, self._held = self._held, {}
        return held.values()

    def _follow(self) -> None:
        if self._everything is not is_on(self._db, HostIds.ovn_monitor_all):
            self._everything = not self._everything
            self._begin_anew()
        if not self._everything:
            self._note(*self._db.take(NEEDS))
        # One request at a time, whose answer may make later steps needless. Before the connection, all go along with the first one.
        while self._store.conditions_applied or not self._store.connected:
            if self._store.conditions_applied:
                self._awaited = None
            if not self._missing:
                break
            self._ask(min(step for step, _ in self._missing))
        if self._store.conditions_applied:
            self._has_begun = True
            self._drop_surplus()

    def _begin_anew(self) -> None:
        """`ovn-monitor-all` has changed. Without it, the copy has all rows so far, so all needs are known and can be asked for at once."""
        needs = () if self._everything else self._db.items(NEEDS)
        self._clauses = {table: {} for table in PARTICULAR}
        for _, clause in needs:
            self._clauses[clause.table][clause] = _condition(clause)
        self._missing, self._surplus, self._awaited = {}, {}, Step.LINKS
        self._apply(PARTICULAR)

    def _note(self, gained: Iterable[Need], lost: Iterable[Need]) -> None:
        for need in lost:
            self._missing.pop(need, None)
            self._surplus[need[1]] = None
        self._missing.update((need, None) for need in gained if need[1] not in self._clauses[need[1].table])

    def _ask(self, step: Step) -> None:
        clauses = [clause for of, clause in self._missing if of is step]
        for clause in clauses:
            self._clauses[clause.table][clause] = _condition(clause)
        self._missing = {need: None for need in self._missing if need[1] not in self._clauses[need[1].table]}
        self._awaited = step if self._awaited is None else min(step, self._awaited)
        self._apply({clause.table: None for clause in clauses})

    def _drop_surplus(self) -> None:
        """Only when nothing is missing: a row that one clause has brought may be about to be needed by another."""
        if not self._surplus:
            return
        needs = self._db.items(NEEDS)
        surplus = [clause for clause in self._surplus if not any((step, clause) in needs for step in Step)]
        self._surplus = {}
        self._apply({clause.table: None for clause in surplus if self._clauses[clause.table].pop(clause, None)})

    def _apply(self, tables: Iterable[type[Table]]) -> None:
        for table in tables:
            clauses = self._clauses[table]
            is_whole = self._everything or (table in SMALL_ROWS and len(clauses) > MAX_CLAUSES)
            self._store.set_conditions(table, None if is_whole else tuple(clauses.values()))
            self.asked += 1


def _may_lead_on(change: Change) -> bool:
    if change.table is sb.LogicalFlow:
        return any(isinstance(row, sb.LogicalFlow) and names_sets(row) for row in (change.old, change.new))
    return change.table in READ


def _condition(clause: Clause) -> Condition:
    table, column, function, value = clause
    if function == "==":
        return Condition(column, function, value)
    return Condition(column, function, dict([value]) if table_schema(table).columns[column].type.is_map else (value,))  # type: ignore[list-item]
