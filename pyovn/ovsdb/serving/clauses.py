"""A monitor's conditions, of which a row must meet one, sorted so that they are looked up instead of tried in turn.

A host sends thousands of `column == value` and `column includes element`. Each kind becomes one *probe*, which gives a row's keys, with
the set of keys that are wanted. Any other condition is a probe of its own, whose only key is `True`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from operator import attrgetter
from typing import Any

from pyovn.ovsdb.data.condition import ALWAYS, ATTRIBUTE, NEVER, test_of
from pyovn.ovsdb.engine.index import Keys, hashable
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.operation import Condition
from pyovn.ovsdb.row import Table

EQUALS, HOLDS, HOLDS_PAIR = "equals", "holds", "holds pair"


@dataclass(frozen=True, slots=True)
class Probe:
    """How keys are taken from a row. `how` is one of the words above, or a condition's function and value."""

    column: str
    how: Any
    keys: Keys = field(compare=False)


Clauses = Mapping[Probe, set[Any]]
"""The wanted keys by probe."""

EVERY_ROW: Clauses = {Probe("", "true", lambda row: (True,)): {True}}


def clauses_of(data: TableData, conditions: Iterable[Condition]) -> Clauses:
    """The clauses of some conditions; without any condition, every row is wanted."""
    by_probe: dict[tuple[str, Any], tuple[Probe, set[Any]]] = {}
    is_empty = True
    for condition in conditions:
        is_empty = False
        if condition == ALWAYS:
            return EVERY_ROW
        if condition != NEVER:
            how, key = _kind_of(condition)
            if (condition.column, how) not in by_probe:
                by_probe[condition.column, how] = Probe(condition.column, how, _keys_of(data, condition, how)), set()
            by_probe[condition.column, how][1].add(key)
    return EVERY_ROW if is_empty else dict(by_probe.values())


def _kind_of(condition: Condition) -> tuple[Any, Any]:
    """The `how` of a condition's probe, and the key that it wants."""
    column, function, value = condition
    if function == "==" and column != "_version" and not isinstance(value, dict):
        return EQUALS, value
    if function == "includes" and isinstance(value, tuple | dict) and len(value) == 1:
        return (HOLDS, value[0]) if isinstance(value, tuple) else (HOLDS_PAIR, next(iter(value.items())))
    return (function, hashable(value)), True


def _keys_of(data: TableData, condition: Condition, how: Any) -> Keys:
    get = attrgetter(ATTRIBUTE.get(condition.column, condition.column))
    if how == EQUALS:
        return lambda row: (get(row),)
    if how == HOLDS:
        return get
    if how == HOLDS_PAIR:
        return lambda row: get(row).items()
    test = test_of(data.table, condition)
    return lambda row: (True,) if test(row) else ()


def meets(clauses: Clauses, row: Table) -> bool:
    """Whether a row satisfies at least one of the monitor's clauses."""
    for probe, wanted in clauses.items():  # noqa: SIM110 - a generator takes twice as long
        if not wanted.isdisjoint(probe.keys(row)):
            return True
    return False


def without(clauses: Clauses, others: Clauses) -> Clauses:
    """The clauses that are not among the others."""
    left = {probe: wanted - others[probe] if probe in others else wanted for probe, wanted in clauses.items()}
    return {probe: wanted for probe, wanted in left.items() if wanted}


def candidates(data: TableData, clauses: Clauses) -> Collection[Table]:
    """The rows that meet the clauses, and perhaps others: from indexes if there are any for all probes, else the whole table."""
    if any(probe.how not in (EQUALS, HOLDS, HOLDS_PAIR) for probe in clauses):
        return data.rows.values()
    uuids = (uuid for probe, wanted in clauses.items() for key in sorted(wanted, key=repr) for uuid in _found(data, probe, key))
    return [data.rows[uuid] for uuid in dict.fromkeys(uuids)]


def are_exact(clauses: Clauses) -> bool:
    """Whether all `candidates` meet the clauses."""
    return all(probe.how in (EQUALS, HOLDS) for probe in clauses)


def _found(data: TableData, probe: Probe, key: Any) -> tuple[str, ...]:
    if probe.column == "_uuid":
        return (key,) if key in data.rows else ()
    if probe.how == EQUALS:
        return data.find(probe.column, key)
    return data.find_holding(probe.column, key if probe.how == HOLDS else key[0])
