"""Tests of the reconciler, which compares the desired southbound rows with the existing ones."""

from __future__ import annotations

from pyovn.northd.southbound.reconcile import Reconciler, made_uuid
from pyovn.northd.southbound.wanted import Key, Wanted, wanted
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.operation import Delete, Insert, Update, by_uuid
from pyovn.ovsdb.row import Table
from pyovn.query import Difference
from pyovn.schemas import sb


def there(*rows: Table) -> list[Change]:
    return [Change(type(row), row.uuid, None, row) for row in rows]


def reconciler(want: list[Wanted], have: list[Table]) -> Reconciler:
    made = Reconciler(have)
    made.want(Difference(tuple(want), ()))
    return made


SET = wanted(sb.AddressSet, "s", name="s", addresses=("10.0.0.1",))


def test_missing_row_is_inserted_with_its_initial_columns() -> None:
    switch = Key(sb.DatapathBinding, "sw")
    port = wanted(sb.PortBinding, "p", {"up": False}, logical_port="p", datapath=switch, options={"b": "2", "a": "1"})
    (insert,) = reconciler([port], []).operations()
    assert isinstance(insert, Insert)
    assert insert.uuid == made_uuid("Port_Binding", "p")
    assert insert.row == {
        "up": False,
        "logical_port": "p",
        "datapath": made_uuid("Datapath_Binding", "sw"),
        "options": {"a": "1", "b": "2"},
    }


def test_row_with_the_desired_contents_is_kept_whatever_its_uuid() -> None:
    assert not list(reconciler([SET], [sb.AddressSet("other", name="s", addresses=("10.0.0.1",))]).operations())


def test_only_differing_columns_are_updated() -> None:
    (update,) = reconciler([SET], [sb.AddressSet("other", name="s", addresses=())]).operations()
    assert isinstance(update, Update) and update.row == {"addresses": ("10.0.0.1",)}


def test_inserted_row_is_compared_again_when_it_appears_in_the_replica() -> None:
    for came, missing in ((("10.0.0.1",), []), ((), [{"addresses": ("10.0.0.1",)}])):
        made = reconciler([SET], [])
        (insert,) = made.operations()
        made.saw(there(sb.AddressSet(made_uuid("Address_Set", "s"), name="s", addresses=came)))
        assert (
            isinstance(insert, Insert)
            and [update.row for update in made.operations() if isinstance(update, Update)] == missing
        )


def test_undesired_and_duplicate_rows_are_deleted() -> None:
    old = sb.AddressSet("old", name="old")
    twins = [sb.AddressSet(uuid, name="s", addresses=("10.0.0.1",)) for uuid in ("one", "two")]
    gone = [
        operation.where[0].value
        for operation in reconciler([SET], [old, *twins]).operations()
        if isinstance(operation, Delete)
    ]
    assert sorted(gone) == ["old", "two"]


def test_rbac_roles_added_by_operators_are_kept() -> None:
    own = sb.RBACRole("own", name="own")
    twin = [sb.RBACPermission(uuid, table="Load_Balancer") for uuid in ("one", "two")]
    assert not list(reconciler([], [own, *twin]).operations())
    second = [sb.RBACRole(uuid, name="ours") for uuid in ("one", "two")]
    (gone,) = reconciler([wanted(sb.RBACRole, "ours", name="ours")], [own, *second]).operations()
    assert isinstance(gone, Delete) and gone.where[0].value == "two"


def test_conflict_between_desired_rows_is_resolved_independently_of_order() -> None:
    other = wanted(sb.AddressSet, "s", name="s", addresses=("10.0.0.2",))
    for first, second in ((SET, other), (other, SET)):
        held = reconciler([first, second], [])
        (insert,) = held.operations()
        assert isinstance(insert, Insert) and insert.row["addresses"] == ("10.0.0.1",)
        held.want(Difference((), (SET,)))
        (left,) = held.operations()
        assert isinstance(left, Insert) and left.row["addresses"] == ("10.0.0.2",)


def test_reference_uses_the_uuid_of_the_existing_row() -> None:
    group = wanted(
        sb.MulticastGroup, ("sw", "g"), datapath=Key(sb.DatapathBinding, "sw"), name="g", tunnel_key=32768, ports=()
    )
    held = reconciler([group], [sb.DatapathBinding("theirs", nb_uuid="sw")])
    insert = next(operation for operation in held.operations() if isinstance(operation, Insert))
    assert insert.row["datapath"] == "theirs"


def test_operations_are_repeated_until_the_database_shows_their_effect() -> None:
    held = reconciler([SET], [sb.AddressSet("old", name="old")])
    assert sorted(type(operation).__name__ for operation in held.operations()) == ["Delete", "Insert"]
    assert sorted(type(operation).__name__ for operation in held.operations()) == ["Delete", "Insert"]


def test_insert_by_another_client_forces_a_rebuild_of_the_reconciler() -> None:
    assert not reconciler([SET], []).saw(there(sb.AddressSet("theirs", name="s")))


def test_reference_set_omits_a_row_until_that_row_is_in_the_desired_state() -> None:
    members = (Key(sb.PortBinding, "p"),)
    group = wanted(sb.MulticastGroup, ("sw", "g"), name="g", ports=members)
    held = reconciler([group], [sb.MulticastGroup("group", datapath="sw", name="g")])
    assert held.operations() == []
    held.want(Difference((wanted(sb.PortBinding, "p", logical_port="p"),), ()))
    assert (
        Update(sb.MulticastGroup, by_uuid("group"), {"ports": (made_uuid("Port_Binding", "p"),)}) in held.operations()
    )


def test_of_duplicate_rbac_permissions_the_one_in_the_ovn_controller_role_is_updated() -> None:
    rows = [sb.RBACPermission(uuid, table="FDB") for uuid in ("an operator's", "ours")]
    role = sb.RBACRole("role", name="ovn-controller", permissions={"FDB": "ours"})
    (update,) = reconciler([wanted(sb.RBACPermission, "FDB", insert_delete=True)], [*rows, role]).operations()
    assert update.where == by_uuid("ours")
