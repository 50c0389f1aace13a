"""No value that a schema allows ends a real daemon, or makes it log an exception. Afterwards the daemons apply changes
again.

Each column and each declared setting gets its limits and a few random values in turn. `PYOVN_SEEDS=10` draws more of
them.
"""

import os
from contextlib import closing
from random import Random

import pytest

from pyovn.ovsdb.data.types import INTEGER_RANGE
from pyovn.schemas import declared_schema, settings_for
from pyovn.schemas.setting import Number
from tests.integration.every_table import IC_NB, IC_SB, NB, SB, SWITCH, VTEP, Host
from tests.ovsdb.nonsense import WORDS
from tests.waiting import PATIENCE_S

pytestmark = [pytest.mark.integration, pytest.mark.long]

SEEDS = range(int(os.environ.get("PYOVN_SEEDS", "1")))
WORD_SIZES = (2**8, 2**16, 2**31, 2**32 - 1, 2**32)
TEXTS = [word for word in WORDS if len(word) <= 5000]
ROWS = 12
"""The most rows of a table that change together."""
GLANCE_S = 0.5
"""How long a value stays if the daemons do not report it as applied. Some values, such as a wrong `ovn-remote`, rightly
prevent that.
"""


def numbers(low, high, random):
    between = [number for number in WORD_SIZES if low < number < high]
    return [low, high, *random.sample(between, min(len(between), 1))]


def atoms(base, random):
    """The extreme values of a base type. References have none."""
    if base.enum:
        return [random.choice(base.enum)]
    if base.kind == "integer":
        return numbers(
            INTEGER_RANGE[0] if base.low is None else base.low,
            INTEGER_RANGE[1] if base.high is None else base.high,
            random,
        )
    if base.kind == "string":
        return [text[: base.high] for text in ("", *random.sample(TEXTS, 2)) if len(text) >= (base.low or 0)]
    return [False, True] if base.kind == "boolean" else []


def values(type_, random):
    """The extreme values of a column, as JSON. Strong references stay, because their rows would be deleted."""
    if any(base and base.ref_table and not base.weak for base in (type_.key, type_.value)):
        return []
    if type_.value is None:
        return atoms(type_.key, random) + [["set", []]] * (type_.min == 0)
    key = random.choice(atoms(type_.key, random))
    extremes = atoms(type_.value, random)
    return [["map", [[key, value]]] for value in (extremes[-1:] if type_.value.kind == "string" else extremes)] + [
        ["map", []]
    ]


def texts(setting, random):
    """The extreme values of a setting. A text can stand for a number, too."""
    if isinstance(setting, Number):
        return [str(number) for number in (*numbers(setting.low, setting.high, random), setting.high + 1)]
    if setting.examples:
        return [random.choice(setting.examples), random.choice(TEXTS)]
    return [str(random.choice((-1, 0, *WORD_SIZES))), str(2**64), random.choice(TEXTS)]


def changes(database, table, random):
    """Yields a column, the key of a setting or None, and the values to try."""
    for column in table.columns.values():
        if column.mutable and (extremes := values(column.type, random)):
            yield column.name, None, extremes
        if settings := settings_for(database).get(f"{table.name}.{column.name}"):
            for key, setting in settings.every.items():
                yield column.name, key, texts(setting, random)


def update(table, row, column, value):
    return {"op": "update", "table": table.name, "where": [["_uuid", "==", row["_uuid"]]], "row": {column: value}}


def write(host, database, operations):
    """Commit all operations or, if an index or a reference forbids that, as many as possible."""
    if not host.succeeds(database, *operations):
        for operation in operations:
            host.transact(database, operation)


def try_values(host, database, table, change, random):
    """Set each value in some rows, and then restore these. Yields the faults."""
    column, key, extremes = change
    assert host.fill(database, table.name), f"{table.name} has no row"
    rows = host.rows(database, table.name, column)
    rows = random.sample(rows, min(len(rows), ROWS))
    for value in extremes:
        new = [value if key is None else ["map", list((dict(row[column][1]) | {key: value}).items())] for row in rows]
        write(host, database, [update(table, row, column, each) for row, each in zip(rows, new)])
        host.settle(GLANCE_S)
        for fault in host.faults():
            yield f"{table.name}.{column} {key or ''} = {str(value)[:80]!r}: {fault}"
    write(host, database, [update(table, row, column, row[column]) for row in rows])
    for _ in range(PATIENCE_S):
        is_settled = host.settle(1)
        yield from (f"after {table.name}.{column} {key or ''}: {fault}" for fault in host.faults())
        if is_settled:
            return
    pytest.fail(f"the daemons are stuck after {table.name}.{column} {key or ''}")


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    ("database", "pauses_northd"),
    [(SWITCH, False), (NB, False), (SB, False), (SB, True), (IC_NB, False), (IC_SB, False), (VTEP, False)],
)
def test_daemons_survive_extreme_values(own_namespace, tmp_path_factory, database, pauses_northd, seed):
    """ovn-northd overwrites most southbound values at once, so ovn-controller is sure to see them only while that is
    paused.
    """
    random = Random(seed)
    faults = []
    with closing(Host(tmp_path_factory.mktemp("host"))) as host:
        host.start()
        if pauses_northd:
            host.pause_northd()
        for table in declared_schema(database).tables.values():
            for change in changes(database, table, random):
                faults += try_values(host, database, table, change, random)
        assert not faults, "\n".join(faults)
