"""Conditions `COLUMN[:KEY]OP VALUE` of `find` and `wait-until` (ovs-vsctl(8))."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ctl import datum
from pyovn.cli.ctl.datum_text import parse, parse_atom
from pyovn.ovsdb.data.types import UNLIMITED, Type

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from pyovn.cli.ctl.records import Spec
    from pyovn.cli.ctl.rows import Row, Rows
    from pyovn.ovsdb.data.types import Column

OPERATORS = ("=", "!=", "<", ">", "<=", ">=", "{=}", "{!=}", "{<}", "{>}", "{<=}", "{>=}", "{in}", "{not-in}")


def holds(db: Rows, row: Row, spec: Spec) -> bool:
    """Whether a row satisfies a condition."""
    column = spec.column
    held = row[column.name]
    if spec.key is None:
        wanted = parse(column.type, spec.value, db.symbols)
        return compare(members(column, held), members(column, wanted), spec.operator)
    if column.type.value is None:
        raise CommandError(f"cannot specify key to check for non-map column {column.name}")
    key = parse_atom(column.type.key, spec.key, db.symbols)
    values = parse(Type(column.type.value, None, 0, UNLIMITED), spec.value, db.symbols)
    if key not in held and not spec.operator.startswith("{"):
        return False
    return compare([held[key]] if key in held else [], values, spec.operator)


def members(column: Column, value: Any) -> list[Any]:
    """The atoms of a set, or the pairs of a map."""
    return list(value.items()) if column.type.value is not None else datum.keys(column, value)


def compare(have: list[Any], want: list[Any], operator: str) -> bool:
    """Apply one of OPERATORS: `=`, `<` … compare sizes, then members; those in braces compare sets."""
    if operator.startswith("{"):
        a = set(have)
        b = set(want)
        return {
            "{=}": a == b,
            "{!=}": a != b,
            "{<}": a < b,
            "{>}": a > b,
            "{<=}": a <= b,
            "{>=}": a >= b,
            "{in}": a <= b,
            "{not-in}": not a & b,
        }[operator]
    left = (len(have), sorted(have))
    right = (len(want), sorted(want))
    return {
        "=": left == right,
        "!=": left != right,
        "<": left < right,
        ">": left > right,
        "<=": left <= right,
        ">=": left >= right,
    }[operator]


def pushed_down(db: Rows, spec: Spec) -> tuple[str, str, Any] | None:
    """The condition as (function, column, value) for the server to evaluate, or None if the server cannot. Only
    equality with a single atom is sent to the server.
    """
    if spec.operator != "=":
        return None
    try:
        return question(db, spec)
    except CommandError:
        # Leave the error to `holds`: an invalid condition is reported only when it is applied to a row, so it is
        # accepted on an empty table.
        return None


def question(db: Rows, spec: Spec) -> tuple[str, str, Any] | None:
    """An equality condition as (function, column, value) for the server, or None if it cannot be sent."""
    column = spec.column
    if spec.key is not None and column.type.value is not None:
        key = parse_atom(column.type.key, spec.key, db.symbols)
        values = parse(Type(column.type.value, None, 0, UNLIMITED), spec.value, db.symbols)
        return ("includes", column.name, {key: values[0]}) if len(values) == 1 else None
    if column.type.is_scalar and spec.key is None:
        return "==", column.name, parse(column.type, spec.value, db.symbols)
    return None
