"""Turns a plan into one OVSDB transaction, which fails if somebody has changed the plan's rows in the meantime.

It begins with `wait` operations on the rows as they were read. They leave out what the daemons write, so a port that
comes up does no harm. The maps that the daemons share are changed key by key for the same reason.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from pyovn.cli import operations as ops
from pyovn.cli.ctl.datum import default, symbol, to_wire
from pyovn.topology.owners import INDEXES
from pyovn.topology.plan import Plan, RowChange
from pyovn.topology.rows import GLOBAL, IDS, Row, Values, configured_columns, is_reference


def operations_of(plan: Plan) -> list[Any]:
    writer = _Writer(plan)
    guards = [guard for change in plan.changes for guard in writer.guards(change)]
    return guards + [operation for change in plan.changes for operation in writer.operations(change)]


def _where(uuid: str) -> list[Any]:
    return [["_uuid", "==", ["uuid", uuid]]]


def _as_map(pairs: dict[str, Any]) -> list[Any]:
    return ["map", [list(pair) for pair in pairs.items()]]


def _has_pairs(table: str, uuid: str, column: str, pairs: dict[str, Any]) -> Any:
    where = [*_where(uuid), [column, "includes", _as_map(pairs)]]
    return ops.wait(table, where, ["_uuid"], [{"_uuid": ["uuid", uuid]}])


def _is_shared_map(table: str, column: str) -> bool:
    return column == IDS or (table, column) == (GLOBAL, "options")


class _Writer:
    def __init__(self, plan: Plan) -> None:
        self._live = plan.live
        self._new = {change.uuid for change in plan.changes if change.old is None}

    def _wire(self, table: str, name: str, value: Any) -> Any:
        column = self._live.column(table, name)
        return to_wire(column, default(column) if value is None else value, self._new.__contains__)

    def guards(self, change: RowChange) -> Iterator[Any]:
        table, uuid, old, new = change
        if old is None:
            assert new is not None
            if "name" in new and table not in INDEXES and table != GLOBAL:
                namesakes = [{"_uuid": row.wire["_uuid"]} for row in self._live.of(table) if row.name == new["name"]]
                yield ops.wait(table, [["name", "==", new["name"]]], ["_uuid"], namesakes)
            return
        columns = [name for name in configured_columns(self._live.schema, table) if not _is_shared_map(table, name)]
        if "tag_request" in old.values:
            columns.remove("tag")
        yield ops.wait(table, _where(uuid), columns, [{name: old.wire[name] for name in columns}])
        if table != GLOBAL and old[IDS]:
            yield _has_pairs(table, uuid, IDS, old[IDS])

    def operations(self, change: RowChange) -> Iterator[Any]:
        table, uuid, old, new = change
        if new is None:
            # The server itself removes any other row with its last reference.
            if self._live.schema.tables[table].is_root:
                yield ops.delete(table, _where(uuid))
        elif old is None:
            yield ops.insert(
                table, {name: self._wire(table, name, value) for name, value in new.items()}, name=symbol(uuid)
            )
        else:
            yield from self._update(old, new)

    def _update(self, old: Row, new: Values) -> Iterator[Any]:
        table = old.table
        changed = [name for name in {**old.values, **new} if old[name] != new.get(name)]
        if old["tag_request"] is not None and "tag_request" not in new:
            changed.append("tag")  # ovn-northd may leave it behind.
        replaced = {}
        for name in changed:
            column = self._live.column(table, name)
            if _is_shared_map(table, name):
                yield from self._update_keys(old, name, new.get(name, {}))
            elif is_reference(column) and column.type.is_set and not column.type.min:
                before, after = set(old[name] or ()), set(new.get(name, ()))
                removal = [name, "delete", self._wire(table, name, sorted(before - after))]
                addition = [name, "insert", self._wire(table, name, sorted(after - before))]
                yield ops.mutate(table, _where(old.uuid), removal, addition)
            else:
                replaced[name] = self._wire(table, name, new.get(name))
        if replaced:
            yield ops.update(table, _where(old.uuid), replaced)

    def _update_keys(self, old: Row, column: str, new: dict[str, str]) -> Iterator[Any]:
        removed = dict(sorted(old.map(column).items() - new.items()))
        added = dict(sorted(new.items() - old.map(column).items()))
        yield _has_pairs(old.table, old.uuid, column, removed)
        mutations = [column, "delete", _as_map(removed)], [column, "insert", _as_map(added)]
        yield ops.mutate(old.table, _where(old.uuid), *mutations)
        # An insertion does nothing if somebody has added the key in the meantime.
        yield _has_pairs(old.table, old.uuid, column, added)
