"""The checks at commit: references, garbage collection, unique indexes and row limits."""

from __future__ import annotations

import re
from itertools import count
from typing import Any

import pytest

from pyovn.ovsdb.engine.database import Database
from tests.ovsdb.sample import TABLES, check_integrity, run, sample_database, sample_schema
from tests.work import lines_run


def insert(table: str, called: str, /, **row: Any) -> dict[str, Any]:
    """An `insert` operation with the uuid-name `called`."""
    return {"op": "insert", "table": table, "row": row, "uuid-name": called}


def update(table: str, where: list[Any], **row: Any) -> dict[str, Any]:
    return {"op": "update", "table": table, "where": where, "row": row}


def delete(table: str, *where: list[Any]) -> dict[str, Any]:
    return {"op": "delete", "table": table, "where": list(where)}


def named(name: str) -> list[str]:
    """A reference to a row of the same transaction."""
    return ["named-uuid", name]


NOWHERE = ["uuid", "99999999-9999-9999-9999-999999999999"]
EMPTY: list[Any] = ["set", []]
HELD = [insert("House", "h", name="h", rooms=named("r")), insert("Room", "r", number=1)]
GUEST = [insert("House", "h", name="h"), insert("Guest", "g", first="f", last="l", host=named("h"), must=named("h"))]


@pytest.mark.parametrize(
    ("transactions", "left"),
    [
        ([[insert("Room", "r", number=1)]], {}),
        ([HELD], {"House": 1, "Room": 1}),
        ([HELD, [update("House", [], rooms=EMPTY)]], {"House": 1}),
        ([HELD, [delete("House")]], {}),
        ([[insert("Room", "r", next=named("r"))]], {}),
        ([[insert("Room", "r", next=named("s")), insert("Room", "s", next=named("r"))]], {"Room": 2}),
        ([[insert("Room", "r", next=named("s")), insert("Room", "s", next=named("t")), insert("Room", "t")]], {}),
        ([[insert("House", "h", best=named("r")), insert("Room", "r")]], {"House": 1}),
        ([[insert("House", "h", by_floor=["map", [[1, named("r")]]]), insert("Room", "r")]], {"House": 1, "Room": 1}),
        ([[insert("House", "h", name="h", friends=["set", [named("h"), NOWHERE]])]], {"House": 1}),
    ],
)
def test_unreferenced_rows_are_garbage_collected(transactions: list[list[Any]], left: dict[str, int]) -> None:
    database = sample_database()
    for transaction in transactions:
        assert not any("error" in result for result in run(database, *transaction))
        check_integrity(database)
    assert {name: len(data.rows) for name, data in database.tables.items() if data.rows} == left


def test_weak_references_are_removed_when_their_target_is_deleted() -> None:
    database = sample_database()
    run(database, *GUEST, insert("House", "i", name="i", friends=["set", [named("h"), named("i")]]))
    results = run(database, update("Guest", [], must=["set", []]))
    assert results[0]["details"] == "set must have 1 to 4294967295 members but 0 are present"
    assert run(database, delete("Guest"), delete("House", ["name", "==", "h"])) == [{"count": 1}, {"count": 1}]
    (house,) = database.tables["House"].rows.values()
    assert getattr(house, "friends") == (house.uuid,)  # noqa: B009


@pytest.mark.parametrize(
    ("before", "transaction", "details"),
    [
        (
            [],
            [insert("House", "h", rooms=NOWHERE)],
            r"Table House column rooms row \S{36} references nonexistent row 99999999-\S+ in table Room\.",
        ),
        (
            [],
            [insert("House", "h", rooms=named("x"))],
            r"Table House column rooms row \S{36} references nonexistent row \S{36} in table Room\.",
        ),
        (HELD, [delete("Room")], r"cannot delete Room row \S{36} because of 1 remaining reference\(s\)"),
        (
            GUEST,
            [delete("House")],
            r'Deletion of 1 weak reference\(s\) to deleted \(or never-existing\) rows from column "must" in '
            r'"Guest" row \S{36} '
            r"caused this column to become empty, but constraints on this column disallow an empty column\.",
        ),
        (
            [],
            [insert("Guest", "g")],
            (
                r'Weak reference column "must" in "Guest" row \S{36} \(inserted within this transaction\) contained '
                r"all-zeros UUID .*"
            ),
        ),
        (
            [],
            [insert("House", "h", name="a"), insert("House", "i", name="a")],
            r'Transaction causes multiple rows in "House" table to have identical values \(a\) for index on column '
            r'"name"\.  First row, '
            r"with UUID \S{36}, was inserted by this transaction\.  Second row, with UUID \S{36}, was inserted by "
            r"this transaction\.",
        ),
        (
            [insert("House", "h", name="a")],
            [insert("House", "i", name="a")],
            (
                r".*First row, with UUID \S{36}, existed in the database before this transaction and was not modified "
                r"by the transaction\..*"
            ),
        ),
        (
            [insert("House", "h", name="a"), insert("House", "i", name="b")],
            [update("House", [], name="c")],
            r".*had the following index values before the transaction: [ab]\.  Second.*before the transaction: [ab]\.",
        ),
        (
            GUEST,
            [insert("Guest", "x", first="f", last="l", must=["uuid", "00000000-0000-0000-0000-000000000002"])],
            r'.*identical values \(f and l\) for index on columns "first" and "last"\..*',
        ),
        (
            GUEST,
            [
                insert("Guest", name, first=name, must=["uuid", "00000000-0000-0000-0000-000000000002"])
                for name in "abc"
            ],
            r'transaction causes "Guest" table to contain 4 rows, greater than the schema-defined limit of 3 row\(s\)',
        ),
    ],
)
def test_integrity_violations_are_refused(before: list[Any], transaction: list[Any], details: str) -> None:
    database = sample_database()
    run(database, *before)
    rows = {name: dict(data.rows) for name, data in database.tables.items()}
    results = run(database, *transaction)
    assert len(results) == len(transaction) + 1
    assert re.fullmatch(details, results[-1]["details"]), results[-1]
    assert {name: dict(data.rows) for name, data in database.tables.items()} == rows
    check_integrity(database)


def test_rows_may_swap_unique_index_values_within_a_transaction() -> None:
    database = sample_database()
    run(database, insert("House", "h", name="a", height=1), insert("House", "i", name="b", height=2))
    swap = [update("House", [["height", "==", 1]], name="b"), update("House", [["height", "==", 2]], name="a")]
    assert run(database, *swap) == [{"count": 1}, {"count": 1}]
    assert run(database, delete("House", ["name", "==", "a"]), insert("House", "j", name="a"))[0] == {"count": 1}
    check_integrity(database)


def test_row_that_is_changed_and_changed_back_keeps_its_original_object() -> None:
    database = sample_database()
    run(database, insert("House", "h", name="a"))
    (row,) = database.tables["House"].rows.values()
    run(database, update("House", [], name="b"), update("House", [], name="a"))
    assert tuple(database.tables["House"].rows.values()) == (row,)


class CountedText(str):
    """A uuid whose hash is Python code, so that `lines_run` also counts the work of sets and dicts."""

    __slots__ = ()

    def __hash__(self) -> int:
        return super().__hash__()


def cost_of_a_member(size: int) -> int:
    """The work to add a room and a friend to a house that has `size` of each, and to delete them again."""
    numbers = count(1)
    database = Database(sample_schema(), TABLES, lambda: CountedText(f"{next(numbers):08x}-0000-4000-8000-{0:012x}"))
    rooms = [insert("Room", f"r{n}", number=n) for n in range(size)]
    friends = [insert("House", f"f{n}", name=f"f{n}") for n in range(size)]
    sets = {column: ["set", [named(f"{column[0]}{n}") for n in range(size)]] for column in ("rooms", "friends")}
    run(database, *rooms, *friends, insert("House", "h", name="h", **sets))

    def mutate(*mutations: list[Any]) -> dict[str, Any]:
        return {"op": "mutate", "table": "House", "where": [["name", "==", "h"]], "mutations": list(mutations)}

    def come_and_go() -> None:
        joining = mutate(["rooms", "insert", named("r")], ["friends", "insert", named("f")])
        room, *_ = run(database, insert("Room", "r", number=0), insert("House", "f", name="new"), joining)
        leaving = mutate(["rooms", "delete", ["uuid", str(room["uuid"][1])]])
        run(database, leaving, delete("House", ["name", "==", "new"]))

    come_and_go()
    work = lines_run(come_and_go)
    assert (len(database.tables["Room"].rows), len(database.tables["House"].rows)) == (size, size + 1)
    check_integrity(database)
    return work


def test_cost_of_one_reference_does_not_grow_with_its_set() -> None:
    assert cost_of_a_member(2000) <= 1.1 * cost_of_a_member(200)
