"""Builds the operations that update existing rows.

A column that other clients also write is changed by key or under a condition, so that their changes are not undone. For
a large set or map with few changes, only the difference is sent.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from pyovn.ovsdb.data.difference import set_changes
from pyovn.ovsdb.operation import Condition, Mutate, Mutation, Operation, Update, by_uuid
from pyovn.ovsdb.row import Table

STATUS_COLUMNS = {
    "NB_Global": (
        "options",
        "external_ids",
        "sb_cfg",
        "hv_cfg",
        "nb_cfg_timestamp",
        "sb_cfg_timestamp",
        "hv_cfg_timestamp",
    ),
    "Logical_Switch": ("external_ids:ovn-last-tunnel-key", "external_ids:ovn-tunnel-key"),
    "Logical_Router": ("external_ids:ovn-last-tunnel-key", "external_ids:ovn-tunnel-key"),
    "Logical_Switch_Port": ("up", "dynamic_addresses", "tag"),
    "Logical_Switch_Port_Health_Check": ("status",),
    "Logical_Router_Port": ("ipv6_prefix", "status"),
    "Network_Function_Group": ("network_function_active",),
    "BFD": ("status",),
}
"""The northbound columns and single keys (`COLUMN:KEY`) that ovn-northd writes, by table."""

SHARED_COLUMNS = STATUS_COLUMNS | {
    "Logical_Switch": ("external_ids",),
    "Logical_Router": ("external_ids",),
    "Logical_Switch_Port": ("dynamic_addresses", "tag"),
    "Port_Binding": ("chassis", "options"),
    "Service_Monitor": ("status",),
}
"""The columns that both ovn-northd and other clients write, by table. The BFD entry applies to the northbound and the
southbound table.
"""

LARGE = 32
"""A set or map with fewer elements than this is rewritten in full instead of mutated."""
FEW = 4
"""It is also sent whole if more than 1/FEW of its elements change."""


def corrections(
    table: type[Table], uuid: str, before: Mapping[str, Any], wanted: Mapping[str, Any]
) -> Iterator[Operation]:
    """The operations that change a row from `before` to `wanted`."""
    shared = SHARED_COLUMNS.get(table.__table__, ())
    whole: dict[str, Any] = {}
    for name, value in wanted.items():
        if name in shared and type(value) is dict:
            parts = _keys(name, before[name], value)
        else:
            parts = _few_changes(name, before[name], value)
        if parts:
            yield Mutate(table, by_uuid(uuid), parts)
        elif name in shared:
            yield Update(table, [*by_uuid(uuid), Condition(name, "==", before[name])], {name: value})
        else:
            whole[name] = value
    if whole:
        yield Update(table, by_uuid(uuid), whole)


def _keys(name: str, before: dict[str, str], wanted: dict[str, str]) -> list[Mutation]:
    """The mutations that turn the map `before` into `wanted`.

    They do not touch a key that another client has changed meanwhile.
    """
    named = (("delete", before.items() - wanted.items()), ("insert", wanted.items() - before.items()))
    return [Mutation(name, mutator, dict(sorted(pairs))) for mutator, pairs in named if pairs]


def _members(name: str, before: tuple[Any, ...], wanted: tuple[Any, ...]) -> list[Mutation]:
    """The mutations that turn the set `before` into `wanted`."""
    removed, added = set_changes(before, wanted)
    named = (("delete", removed), ("insert", added))
    return [Mutation(name, mutator, tuple(sorted(atoms))) for mutator, atoms in named if atoms]


def _few_changes(name: str, before: Any, wanted: Any) -> list[Mutation]:
    """The mutations that turn a large set or map into `wanted`; empty if the value should be rewritten in full."""
    kind = type(wanted)
    if kind not in (tuple, dict) or type(before) is not kind or len(wanted) < LARGE:
        return []
    mutations = _keys(name, before, wanted) if kind is dict else _members(name, before, wanted)
    changed = sum(len(mutation.value) for mutation in mutations)
    if FEW * changed > len(wanted):
        return []
    return mutations
