"""Tests of ovn-northd's `FlowTable`: equal logical flows share one row with a datapath group, and existing rows that
match are kept.
"""

from __future__ import annotations

from itertools import permutations

from pyovn.northd.flow import Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.places import FlowScope, Member, Placed
from pyovn.northd.southbound.flow_table import FlowTable
from pyovn.northd.southbound.reconcile import Reconciler
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.operation import Delete, Insert, InsertRows, Operation, Update
from pyovn.ovsdb.row import Table
from pyovn.query import Difference
from pyovn.schemas.sb import LogicalDPGroup, LogicalFlow

FLOW = Flow(Stage.LS_IN_L2_LKUP, 50, "eth.dst == 1", "drop;", hint="0123456789")


def placed(*datapaths: str, flow: Flow = FLOW) -> tuple[Placed, ...]:
    return tuple(Placed(datapath, flow) for datapath in datapaths)


def asked(table: FlowTable) -> list[Operation]:
    """The pending operations of the `FlowTable`, with bulk inserts split into single rows."""
    return [
        one
        for operation in table.operations()
        for one in (operation.inserts() if isinstance(operation, InsertRows) else (operation,))
    ]


def follow(table: FlowTable, operations: list[Operation]) -> None:
    """Report the inserts among `operations` to the `FlowTable` as committed."""
    changes: list[Change] = []
    for operation in operations:
        if isinstance(operation, Insert):
            row: Table = operation.table(operation.uuid or "", **operation.row)
            changes.append(Change(operation.table, row.uuid, None, row))
    table.saw(changes)


def made(*datapaths: str) -> tuple[FlowTable, list[Operation]]:
    """A `FlowTable` that has written `FLOW` for these datapaths, and the operations that wrote it."""
    table = FlowTable(Reconciler())
    table.want(Difference(placed(*datapaths), ()))
    operations = asked(table)
    follow(table, operations)
    assert not list(table.operations()), "nothing is left to write"
    return table, operations


def test_flow_of_several_datapaths_uses_a_group() -> None:
    _, (single,) = made("a")
    assert isinstance(single, Insert) and single.table is LogicalFlow and "logical_dp_group" not in single.row
    assert single.row["external_ids"] == {
        "source": "test_flow_table.py:20",
        "stage-hint": "01234567",
        "stage-name": "ls_in_l2_lkup",
    }
    _, (group, flow) = made("a", "b")
    assert isinstance(group, Insert) and group.table is LogicalDPGroup and len(group.row["datapaths"]) == 2
    assert isinstance(flow, Insert) and flow.row["logical_dp_group"] == group.uuid


def test_datapath_group_is_extended_when_all_its_flows_gain_a_datapath() -> None:
    table, _ = made("a", "b")
    table.want(Difference(placed("c"), ()))
    (grown,) = asked(table)
    assert isinstance(grown, Update) and grown.table is LogicalDPGroup and len(grown.row["datapaths"]) == 3


OTHERS = tuple(FLOW._replace(priority=number) for number in range(1, 6))


def grouped() -> tuple[FlowTable, str]:
    """A `FlowTable` that has written all of `OTHERS` for two datapaths, and the UUID of their datapath group."""
    table = FlowTable(Reconciler())
    table.want(Difference(tuple(each for flow in OTHERS for each in placed("a", "b", flow=flow)), ()))
    operations = asked(table)
    follow(table, operations)
    return table, operations[0].uuid or "" if isinstance(operations[0], Insert) else ""


def test_datapath_group_grows_with_most_of_its_flows_and_the_rest_get_a_new_group() -> None:
    table, group = grouped()
    table.want(Difference(tuple(each for flow in OTHERS[1:] for each in placed("c", flow=flow)), ()))
    grown, made_, left = asked(table)
    assert isinstance(grown, Update) and grown.table is LogicalDPGroup and len(grown.row["datapaths"]) == 3
    assert isinstance(made_, Insert) and made_.uuid != group and len(made_.row["datapaths"]) == 2
    assert isinstance(left, Update) and left.row == {"logical_dp_group": made_.uuid}


def test_new_flow_does_not_reuse_a_datapath_group_whose_members_are_changing() -> None:
    table, group = grouped()
    outgrown = tuple(each for flow in OTHERS for each in placed("c", flow=flow))
    table.want(Difference((*outgrown, *placed("a", "b")), ()))
    grown, made_, new = asked(table)
    assert isinstance(grown, Update) and grown.table is LogicalDPGroup and len(grown.row["datapaths"]) == 3
    assert isinstance(made_, Insert) and made_.uuid != group and len(made_.row["datapaths"]) == 2
    assert isinstance(new, Insert) and new.row["logical_dp_group"] == made_.uuid


def test_logical_flow_that_is_no_longer_generated_is_deleted() -> None:
    table, _ = made("a")
    table.want(Difference((), placed("a")))
    (gone,) = asked(table)
    assert isinstance(gone, Delete)


def test_stage_hint_is_kept_when_a_second_northbound_row_generates_the_flow() -> None:
    table, _ = made("a")
    table.want(Difference(placed("b", flow=FLOW._replace(hint="9876543210")), ()))
    operations = asked(table)
    assert [type(operation) for operation in operations] == [Insert, Update]
    update = operations[1]
    assert isinstance(update, Update) and "external_ids" not in update.row


def test_duplicate_flow_row_is_deleted() -> None:
    table, (insert,) = made("a")
    assert isinstance(insert, Insert)
    twin = LogicalFlow("twin", **insert.row)
    table.saw([Change(LogicalFlow, "twin", None, twin)])
    (gone,) = asked(table)
    assert isinstance(gone, Delete) and gone.where[0].value == "twin"


def test_flow_is_kept_while_either_of_two_rows_generates_it() -> None:
    table, _ = made("a")
    second = placed("a", flow=FLOW._replace(hint="9876543210"))
    table.want(Difference(second, ()))
    assert not list(table.operations())
    table.want(Difference((), second))
    assert not list(table.operations())
    table.want(Difference((), placed("a")))
    assert [type(operation) for operation in asked(table)] == [Delete]


def test_equal_rows_at_the_start_keep_the_lowest_uuid_in_any_order() -> None:
    _, (insert,) = made("a")
    for uuids in permutations("xyz"):
        table = FlowTable(Reconciler())
        table.read({}, {uuid: LogicalFlow(uuid, **insert.row) for uuid in uuids})
        table.want(Difference(placed("a"), ()))
        assert sorted(operation.where[0].value for operation in asked(table)) == ["y", "z"]


def test_flow_generated_twice_by_one_row_is_kept_when_one_copy_is_withdrawn() -> None:
    table, _ = made("a", "a")
    table.want(Difference((), placed("a")))
    assert not list(table.operations())
    table.want(Difference((), placed("a")))
    assert [type(operation) for operation in asked(table)] == [Delete]


PLACE = FlowScope("group", ())


def in_place(*datapaths: str) -> tuple[FlowTable, LogicalFlow]:
    """A `FlowTable` that has written `FLOW` for a `FlowScope` with these datapaths, and the flow's row."""
    table = FlowTable(Reconciler())
    table.move(Difference(members(*datapaths), ()))
    table.want(Difference((Placed(PLACE, FLOW),), ()))
    operations = asked(table)
    follow(table, operations)
    insert = operations[-1]
    assert isinstance(insert, Insert)
    return table, LogicalFlow(insert.uuid or "", **insert.row)


def members(*datapaths: str) -> tuple[Member, ...]:
    return tuple(Member(PLACE, datapath) for datapath in datapaths)


def test_datapath_group_is_updated_when_the_members_of_a_flow_scope_change() -> None:
    table, _ = in_place("a", "b")
    table.move(Difference(members("c"), members("a")))
    (moved,) = asked(table)
    assert isinstance(moved, Update) and moved.table is LogicalDPGroup and len(moved.row["datapaths"]) == 2


def test_flow_is_deleted_when_its_scope_is_empty_and_inserted_when_it_gains_a_member() -> None:
    table, row = in_place("a")
    table.move(Difference((), members("a")))
    (gone,) = asked(table)
    assert isinstance(gone, Delete)
    table.saw([Change(LogicalFlow, row.uuid, row, None)])
    table.move(Difference(members("b"), ()))
    (back,) = asked(table)
    assert isinstance(back, Insert)


def test_changed_source_location_of_a_flow_rewrites_no_logical_flow_row():
    table, _ = made("a")
    table.want(Difference(placed("a", flow=FLOW._replace(source="elsewhere.py:1")), placed("a")))
    assert asked(table) == []
