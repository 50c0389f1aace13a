"""Groups a monitor's conditions, of which a row must meet at least one, so that they can be evaluated by lookup instead
of one by one.

ovn-controller sends thousands of `column == value` and `column includes element` conditions. Those with the same column
and function become one `Probe`, which extracts keys from a row, and one set of wanted keys. Any other condition gets
its own probe, whose only key is `True`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from operator import attrgetter
from typing import Any

from pyovn.ovsdb.data.condition import ALWAYS, ATTRIBUTE, NEVER, test_of
from pyovn.ovsdb.engine.index import Keys, hashable
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.operation import Condition
from pyovn.ovsdb.row import Table

EQUALS = "equals"
HOLDS = "holds"
HOLDS_PAIR = "holds pair"


@dataclass(frozen=True, slots=True)
class Probe:
    """Extracts the lookup keys for monitor conditions from a column of a row.

    `how` is `EQUALS` (`==`), `HOLDS` (`includes` one element), `HOLDS_PAIR` (`includes` one map pair), or the
    (function, value) of any other condition.
    """

    column: str
    how: Any
    keys: Keys = field(compare=False)


Clauses = Mapping[Probe, set[Any]]
"""A monitor's conditions on one table. A row matches if any probe returns one of the keys in that probe's set."""

EVERY_ROW: Clauses = {Probe("", "true", lambda row: (True,)): {True}}


def clauses_of(data: TableData, conditions: Iterable[Condition]) -> Clauses:
    """Convert conditions to `Clauses`. An empty list of conditions selects every row."""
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
    """Classify a condition. Returns the `how` of its probe, and the key that a matching row yields."""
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
    """The clauses in `clauses` that are not in `others`."""
    left = {probe: wanted - others[probe] if probe in others else wanted for probe, wanted in clauses.items()}
    return {probe: wanted for probe, wanted in left.items() if wanted}


def selections(data: TableData, clauses: Clauses) -> Iterator[Sequence[str]]:
    """For each clause, the uuids of the rows that meet it. They are found by index if the probe allows that."""
    rows = data.rows
    for probe, wanted in clauses.items():
        if probe in EVERY_ROW:
            yield tuple(rows)
        elif probe.how in (EQUALS, HOLDS, HOLDS_PAIR):
            for key in sorted(wanted, key=repr):
                found = _found(data, probe, key)
                yield [uuid for uuid in found if key in probe.keys(rows[uuid])] if probe.how == HOLDS_PAIR else found
        else:
            yield [uuid for uuid, row in rows.items() if probe.keys(row)]


def candidates(data: TableData, clauses: Clauses) -> Collection[Table]:
    """A superset of the rows that meet the clauses: found by index if every probe allows that, otherwise the whole
    table.
    """
    if any(probe.how not in (EQUALS, HOLDS, HOLDS_PAIR) for probe in clauses):
        return data.rows.values()
    uuids = (
        uuid
        for probe, wanted in clauses.items()
        for key in sorted(wanted, key=repr)
        for uuid in _found(data, probe, key)
    )
    return [data.rows[uuid] for uuid in dict.fromkeys(uuids)]


def _found(data: TableData, probe: Probe, key: Any) -> tuple[str, ...]:
    if probe.column == "_uuid":
        return (key,) if key in data.rows else ()
    if probe.how == EQUALS:
        return data.find(probe.column, key)
    return data.find_holding(probe.column, key if probe.how == HOLDS else key[0])
