"""Tests that a query reruns exactly when one of its inputs has changed."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from typing import Any

import pytest

from pyovn.query import Engine, each, index, projection, query
from tests.query.rows import Change, Port, Switch, appeared, changed, gone

A = Port("a", "port-a", {"peer": "b", "mtu": "1500"})
B = Port("b", "port-b", {})
S = Switch("s", "switch", ("a", "b"))


@query
def port_name(db: Engine, port: str) -> str:
    row = db.get(Port, port)
    return row.name if row else ""


@query
def port_names(db: Engine, switch: str) -> tuple[str, ...]:
    row = db.get(Switch, switch)
    return tuple(port_name(db, port) for port in row.ports) if row else ()


@query
def title(db: Engine, switch: str) -> str:
    return "+".join(port_names(db, switch))


@query
def holders(db: Engine, port: str) -> tuple[str, ...]:
    return db.referrers(Switch, "ports", port)


@query
def naming(db: Engine, peer: str) -> tuple[str, ...]:
    return db.find(Port, "options", ("peer", peer))


@query
def census(db: Engine) -> int:
    return len(db.every(Port))


def check(ask: Callable[[Engine], Any], changes: Iterable[Change], ran: list[str], answer: Any) -> None:
    """Run `ask`, feed the changes, and run it again. Assert which queries ran the second time, and the answer."""
    db = Engine()
    db.feed(appeared(A, B, S))
    ask(db)
    seen: list[str] = []
    db.on_run = lambda function, args: seen.append(function.__name__)
    db.feed(changes)
    assert ask(db) == answer
    assert seen == ran
    assert ask(db) == answer
    assert seen == ran, "asking again runs nothing"


def test_no_query_runs_again_if_no_input_changed() -> None:
    check(lambda db: title(db, "s"), [], [], "port-a+port-b")


def test_only_queries_that_read_a_changed_row_run_again() -> None:
    renamed = changed(A, replace(A, name="x"))
    check(lambda db: title(db, "s"), renamed, ["port_name", "port_names", "title"], "x+port-b")
    check(lambda db: port_name(db, "b"), renamed, [], "port-b")


def test_unchanged_query_result_does_not_rerun_its_dependents() -> None:
    check(lambda db: title(db, "s"), changed(A, replace(A, noise=1)), ["port_name"], "port-a+port-b")


def test_reading_a_missing_row_records_a_dependency() -> None:
    check(lambda db: port_name(db, "c"), appeared(Port("c", "late", {})), ["port_name"], "late")
    check(lambda db: port_name(db, "a"), gone(A), ["port_name"], "")


def test_each_index_bucket_is_a_separate_dependency() -> None:
    moved = changed(S, replace(S, ports=("b",)))
    check(lambda db: holders(db, "a"), moved, ["holders"], ())
    check(lambda db: holders(db, "b"), moved, [], ("s",))
    check(lambda db: naming(db, "b"), changed(A, replace(A, options={"peer": "b", "mtu": "9000"})), [], ("a",))
    check(lambda db: naming(db, "b"), changed(A, replace(A, options={})), ["naming"], ())


def test_query_that_lists_rows_is_not_rerun_when_their_columns_change() -> None:
    check(census, changed(A, replace(A, name="x")), [], 2)
    check(census, gone(A), ["census"], 1)


def test_dependencies_that_a_query_no_longer_reads_are_freed() -> None:
    db = Engine()
    db.feed(appeared(A, B, S))
    title(db, "s")
    held = len(db.cells)
    db.feed(changed(S, replace(S, ports=("b",))))
    assert title(db, "s") == "port-b"
    db.collect()
    assert len(db.cells) == held - 2, "the dropped port's name and row"


@projection
def switch_name(db: Engine, switch: str) -> str:
    row = db.get(Switch, switch)
    return row.name if row else ""


def labels(db: Engine, port: str) -> Iterator[str]:
    yield from (f"{switch_name(db, switch)}/{port_name(db, port)}" for switch in holders(db, port))


LABELS = each((Port, labels))


def test_projection_hides_changes_of_other_columns() -> None:
    db = Engine()
    db.feed(appeared(A, B, S))
    assert db.take(LABELS).gained == ("switch/port-a", "switch/port-b")
    ran: list[str] = []
    db.on_run = lambda function, args: ran.append(function.__name__)
    wider = replace(S, ports=("a", "b", "c"))
    db.feed(changed(S, wider))
    assert (db.take(LABELS), ran) == (((), ()), ["switch_name"])
    db.feed(changed(wider, replace(wider, name="other")))
    assert set(db.take(LABELS).gained) == {"other/port-a", "other/port-b"}


def test_projection_that_calls_another_query_is_refused() -> None:
    @projection
    def shout(db: Engine, port: str) -> str:
        return port_name(db, port).upper()

    db = Engine()
    db.feed(appeared(A))
    with pytest.raises(AssertionError, match="rows only"):
        shout(db, "a")


@query
def mtu_of(db, port):
    return int(db.get(Port, port).options["mtu"])


@query
def twice_the_mtu(db, port):
    return 2 * mtu_of(db, port)


def widths(db, port):
    yield port, twice_the_mtu(db, port)


WIDTHS = each((Port, widths))


def with_mtu(row, mtu):
    return replace(row, options={"mtu": mtu})


def test_row_whose_query_raises_is_skipped_until_it_changes(left_out):
    db = Engine()
    bad = with_mtu(A, "nonsense")
    good = with_mtu(B, "9000")
    db.feed(appeared(bad, good))
    assert db.take(WIDTHS) == ((("b", 18000),), ())
    assert len(left_out) == 1
    assert (
        left_out[0].startswith("widths of Port a left out: ValueError: invalid literal for int()")
        and "test_engine.py:" in left_out[0]
    )
    db.feed(changed(good, with_mtu(B, "nothing either")))
    assert db.take(WIDTHS) == ((), (("b", 18000),))
    db.feed(changed(bad, with_mtu(A, "1400")))
    assert db.take(WIDTHS) == ((("a", 2800),), ())
    db.feed(changed(with_mtu(B, "nothing either"), with_mtu(B, "1500")))
    assert db.take(WIDTHS) == ((("b", 3000),), ())
    assert len(left_out) == 2


def test_exception_of_a_query_is_cached_and_raised_again_until_its_input_changes(left_out):
    db = Engine()
    db.feed(appeared(with_mtu(A, "x")))
    ran = []
    db.on_run = lambda function, args: ran.append(function.__name__)
    for _ in range(2):
        with pytest.raises(ValueError, match="invalid literal"):
            twice_the_mtu(db, "a")
    assert ran == ["mtu_of", "twice_the_mtu"]
    db.feed(changed(with_mtu(A, "x"), with_mtu(A, "7")))
    assert twice_the_mtu(db, "a") == 14


def test_cached_results_for_deleted_rows_are_dropped() -> None:
    db = Engine()
    for number in range(1000):
        port = Port(f"p{number}", "name", {})
        db.feed(appeared(port))
        assert port_name(db, f"p{number}") == "name"
        db.feed(gone(port))
    assert len(db.cells) < 300


def test_cached_results_for_rows_that_were_already_gone_are_dropped() -> None:
    db = Engine()
    for number in range(5000):
        assert port_name(db, f"p{number}") == ""
    assert len(db.cells) < 1000


def test_valid_results_for_all_rows_stay_cached() -> None:
    db = Engine()
    ran = []
    ports = [Port(f"p{number}", "name", {}) for number in range(1000)]
    db.feed(appeared(*ports))
    db.on_run = lambda function, args: ran.append(args)
    for number in 2 * [*range(len(ports))]:
        assert port_name(db, f"p{number}") == "name"
    assert len(ran) == len(ports)


def test_early_answer_is_current_and_leaves_later_collections_alone() -> None:
    looked_at = []

    def late_name(db: Engine, port: str) -> Iterator[str]:
        looked_at.append(port)
        yield port_name(db, port)

    names = index((Port, lambda db, port: [("", port_name(db, port))]))
    late_names = each((Port, late_name))
    all_names = query(lambda db: names(db, ""))
    db = Engine()
    db.feed(appeared(A))
    assert (all_names(db), db.take(late_names).gained) == (("port-a",), ("port-a",))

    db.feed(appeared(B))
    assert db.answer_early(names, all_names) == ("port-a", "port-b")
    assert looked_at == ["a"]
    assert db.take(late_names).gained == ("port-b",)
