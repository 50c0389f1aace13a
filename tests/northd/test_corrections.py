"""Tests of the operations that update a row: when a set is rewritten, and when it is mutated."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.northd.corrections import LARGE, corrections
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Operation, Update, by_uuid
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.schemas import nb, sb
from tests.northd.compiled import port, switch
from tests.northd.stores import Pair

ROW = "00000000-0000-4000-8000-000000000001"
MANY = tuple(f"10.0.0.{number}" for number in range(10, 10 + LARGE))


def said(before: dict[str, Any], wanted: dict[str, Any]) -> list[Operation]:
    """The operations that change an Address_Set row from `before` to `wanted`."""
    return list(corrections(sb.AddressSet, ROW, before, wanted))


@pytest.mark.parametrize(
    ("before", "wanted", "whole", "mutations"),
    [
        ((), MANY, MANY, []),
        (MANY, MANY[1:], MANY[1:], []),
        (MANY, (*MANY, "2.0.0.1"), None, [Mutation("addresses", "insert", ("2.0.0.1",))]),
        ((*MANY, "2.0.0.1"), MANY, None, [Mutation("addresses", "delete", ("2.0.0.1",))]),
        (
            (*MANY, "2.0.0.1"),
            (*MANY, "2.0.0.2"),
            None,
            [Mutation("addresses", "delete", ("2.0.0.1",)), Mutation("addresses", "insert", ("2.0.0.2",))],
        ),
    ],
    ids=["mostly new", "a small set", "one added", "one removed", "one replaced"],
)
def test_large_set_with_few_changes_is_mutated_and_any_other_set_is_rewritten(
    before: tuple[str, ...], wanted: tuple[str, ...], whole: object, mutations: list[Mutation]
) -> None:
    update = [] if whole is None else [Update(sb.AddressSet, by_uuid(ROW), {"addresses": whole})]
    assert said({"addresses": before}, {"addresses": wanted}) == update + (
        [Mutate(sb.AddressSet, by_uuid(ROW), mutations)] if mutations else []
    )


def test_large_map_with_few_changes_is_mutated_and_any_other_map_is_rewritten() -> None:
    def operations(before: dict[str, str], wanted: dict[str, str]) -> list[Operation]:
        return list(corrections(sb.DNS, ROW, {"records": before}, {"records": wanted}))

    records = {f"vm{number}": address for number, address in enumerate(MANY)}
    mutations = [
        Mutation("records", "delete", {"vm0": MANY[0]}),
        Mutation("records", "insert", {"new": "2.0.0.2", "vm0": "2.0.0.1"}),
    ]
    assert operations(records, records | {"vm0": "2.0.0.1", "new": "2.0.0.2"}) == [
        Mutate(sb.DNS, by_uuid(ROW), mutations)
    ]
    assert operations({}, records) == [Update(sb.DNS, by_uuid(ROW), {"records": records})]
    assert operations({"a": "1"}, {"a": "2"}) == [Update(sb.DNS, by_uuid(ROW), {"records": {"a": "2"}})]


def test_one_row_gets_a_mutation_for_a_large_set_and_an_update_for_a_scalar() -> None:
    found = said({"name": "a", "addresses": MANY}, {"name": "b", "addresses": (*MANY, "2.0.0.1")})
    assert [type(operation) for operation in found] == [Mutate, Update]


def test_new_member_of_large_sets_is_the_only_element_that_northd_sends(monkeypatch):
    ports = [port(f"vm{number}", f"02:00:00:00:00:01 {address}") for number, address in enumerate(MANY)]
    group = nb.PortGroup("group", name="group", ports=tuple(sorted(each.uuid for each in ports)))
    pair = Pair()
    pair.load([nb.NBGlobal("global"), nb.AddressSet("set", name="set", addresses=MANY), group, *switch(*ports)])
    sent = []
    transact = pair.northd.sb.transact
    monkeypatch.setattr(pair.northd.sb, "transact", lambda operations: sent.extend(operations) or transact(operations))
    pair.commit_nb(
        Insert(nb.LogicalSwitchPort, {"name": "new", "addresses": ("02:00:00:00:00:02 2.0.0.1",)}, "new"),
        Mutate(nb.LogicalSwitch, by_uuid("sw"), [Mutation("ports", "insert", (Named("new"),))]),
        Mutate(nb.PortGroup, by_uuid("group"), [Mutation("ports", "insert", (Named("new"),))]),
        Mutate(nb.AddressSet, by_uuid("set"), [Mutation("addresses", "insert", ("2.0.0.1",))]),
    )
    for table, count in ((sb.AddressSet, 2), (sb.PortGroup, 1), (sb.MulticastGroup, 2)):
        operations = [operation for operation in sent if operation.table is table]
        assert [type(operation) for operation in operations] == [Mutate] * count
        assert [len(mutation.value) for operation in operations for mutation in operation.mutations] == [1] * count


def test_unchanged_row_needs_no_operation() -> None:
    assert said({}, {}) == []


addresses = st.sets(st.integers(1, 60).map(lambda number: f"10.0.0.{number}")).map(lambda found: tuple(sorted(found)))


@given(before=addresses, wanted=addresses)
def test_generated_update_operations_produce_the_desired_row(before: tuple[str, ...], wanted: tuple[str, ...]) -> None:
    database = Database(schema_of(sb), tables_of(sb), lambda: ROW)
    database.transact([Insert(sb.AddressSet, {"name": "a", "addresses": before}, uuid=ROW)])
    database.transact(said({"addresses": before}, {"addresses": wanted}))
    row = database.tables["Address_Set"].rows[ROW]
    assert isinstance(row, sb.AddressSet)
    assert row.addresses == wanted


@pytest.mark.parametrize(
    ("column", "before", "wanted", "meanwhile", "result"),
    [
        (
            "options",
            {"a": "1", "b": "1"},
            {"a": "2", "c": "1"},
            {"a": "1", "b": "1", "z": "9"},
            {"a": "2", "c": "1", "z": "9"},
        ),
        ("options", {"a": "1"}, {"a": "2", "c": "1"}, {"a": "9", "c": "9"}, {"a": "9", "c": "9"}),
        ("sb_cfg", 1, 2, 1, 2),
        ("sb_cfg", 1, 2, 9, 9),
    ],
)
def test_concurrent_change_to_a_map_column_by_a_client_is_not_undone(column, before, wanted, meanwhile, result) -> None:
    database = Database(schema_of(nb), tables_of(nb), lambda: ROW)
    database.transact([Insert(nb.NBGlobal, {column: meanwhile}, uuid=ROW)])
    database.transact(list(corrections(nb.NBGlobal, ROW, {column: before}, {column: wanted})))
    assert getattr(database.tables["NB_Global"].rows[ROW], column) == result
