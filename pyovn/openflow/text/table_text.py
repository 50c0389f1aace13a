"""Prints the features of flow tables. Only the differences from the previous table are printed."""

from __future__ import annotations

from itertools import groupby

from pyovn.core.value import Value, replace
from pyovn.openflow.fields import ALL_FIELDS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from pyovn.openflow.fields import Field


class FlowAbilities(Value, frozen=True):
    """The features available to a table's flows.

    `write` and `apply` hold the action names and settable fields for Write-Actions and Apply-Actions.
    """

    next_tables: frozenset[int] = frozenset()
    instructions: str = ""
    write: tuple[str, frozenset[Field]] = ("", frozenset())
    apply: tuple[str, frozenset[Field]] = ("", frozenset())


class TableAbilities(Value, frozen=True):
    """The features of a table: preformatted `lines` of general settings, the features of ordinary flows (`hit`) and of
    the table-miss flow (`miss`), and the fields that can be matched, wildcarded and masked.
    """

    lines: tuple[str, ...] = ()
    hit: FlowAbilities = FlowAbilities()
    miss: FlowAbilities = FlowAbilities()
    matched: frozenset[Field] = frozenset()
    wildcarded: frozenset[Field] = frozenset()
    masked: frozenset[Field] = frozenset()


def _runs(numbers: Iterable[int]) -> Iterator[tuple[int, int]]:
    """The first and last number of each run of consecutive numbers."""
    for _, run in groupby(enumerate(numbers), lambda pair: pair[1] - pair[0]):
        members = [number for _, number in run]
        yield members[0], members[-1]


def _shortened(names: Iterable[str]) -> Iterator[str]:
    """Abbreviate related names, as in `eth_{src,dst}` and `reg0...reg7`."""
    for stem, group in groupby(
        names, lambda name: name[: name.index("_") + 1] if "_" in name else name.rstrip("0123456789")
    ):
        ends = [name.removeprefix(stem) for name in group]
        if len(ends) == 1:
            yield stem + ends[0]
        elif stem.endswith("_"):
            yield f"{stem}{{{','.join(_shortened(ends))}}}"
        else:
            yield from (
                f"{stem}{first}" + (f"...{stem}{last}" if last > first else "") for first, last in _runs(map(int, ends))
            )


def _fields(fields: frozenset[Field]) -> str:
    return " ".join(_shortened(field.name for field in ALL_FIELDS if field in fields))


def _flow_lines(new: FlowAbilities, old: FlowAbilities) -> Iterator[str]:
    if new.next_tables:
        yield "next tables: " + ",".join(
            f"{first}-{last}" if last > first else str(first) for first, last in _runs(sorted(new.next_tables))
        )
    if new.instructions:
        yield "(same instructions)" if new.instructions == old.instructions else f"instructions: {new.instructions}"
    if (new.write, new.apply) == (old.write, old.apply) and new.write[1]:
        yield "(same actions)"
        return
    lists = {"Write-Actions": new.write, "Apply-Actions": new.apply}
    if new.write == new.apply:
        lists = {" and ".join(lists): new.write} if any(new.write) else {}
    for title, (actions, fields) in lists.items():
        yield f"{title} features:"
        if actions:
            yield f"  actions: {actions}"
        if fields:
            yield f"  supported on Set-Field: {_fields(fields)}"


def _table_lines(new: TableAbilities, old: TableAbilities) -> Iterator[str]:
    yield from new.lines
    kinds = {"other than table miss": (new.hit, old.hit), "table miss": (new.miss, old.miss)}
    if new.hit == new.miss:
        kinds = {} if new.hit == FlowAbilities() else {"table miss and others": (new.hit, old.hit)}
    if kinds and (new.hit, new.miss) == (old.hit, old.miss):
        kinds = {}
        yield "(same instructions)"
    for title, pair in kinds.items():
        yield f"instructions ({title}):"
        yield from (f"  {line}" for line in _flow_lines(*pair))
    if new.matched and new.matched == old.matched:
        yield "(same matching)"
    elif new.matched:
        yield "matching:"
        free = new.matched & new.wildcarded
        ways = {
            "arbitrary mask": free & new.masked,
            "exact match or wildcard": free - new.masked,
            "must exact match": new.matched - free,
        }
        yield from (f"  {title}: {_fields(fields)}" for title, fields in ways.items() if fields)


def _without_goto_target(table: int, abilities: TableAbilities) -> TableAbilities:
    """Remove `table` from the Goto-Table targets in the previous table's `abilities`, so that the two tables can be
    compared. A table can never be its own target.
    """
    hit, miss = (replace(each, next_tables=each.next_tables - {table}) for each in (abilities.hit, abilities.miss))
    return replace(abilities, hit=hit, miss=miss)


def _ditto(tables: list[int]) -> str:
    if not tables:
        return ""
    if len(tables) == 1:
        return f"\n  table {tables[0]}: ditto\n"
    return f"\n  tables {tables[0]}...{tables[-1]}: ditto\n"


def format_tables(tables: Iterable[tuple[int, str, str, TableAbilities]]) -> str:
    """Format tables, each given as (number, name, line of counters or "", abilities).

    Runs of identical tables are printed as "ditto".
    """
    text = ""
    old_counters = None
    old = TableAbilities()
    alike: list[int] = []
    for number, name, counters, new in tables:
        old = _without_goto_target(number, old)
        is_same = (counters, new) == (old_counters, old)
        if is_same and not name:
            alike.append(number)
            continue
        text += f"{_ditto(alike)}\n  table {number}" + (f' ("{name}"):' if name else ":")
        lines = ["(same features)"] if new == old != TableAbilities() else _table_lines(new, old)
        text += " ditto" if is_same else "\n" + "".join(f"    {line}\n" for line in (counters, *lines) if line)
        alike = []
        old_counters = counters
        old = new
    return text + _ditto(alike)
