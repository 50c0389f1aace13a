"""Tests the order and the counts with which `Timers` expire."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.facts import Fact
from pyovn.controller.pinctrl.timers import Timers
from pyovn.core.machine import NEVER
from pyovn.query import Engine, each
from pyovn.schemas import sb
from tests.controller.rows import feed, uuid


def _names(db: Engine, ref: str) -> Iterator[str]:
    row = db.get(sb.Chassis, ref)
    if row is not None:
        yield row.name


NAMES = each((sb.Chassis, _names))
A = uuid(1)
B = uuid(2)
NAMED = {A: "a", B: "b"}


def turns(*refs: str) -> tuple[Engine, Timers[str]]:
    """An engine with these chassis, and a timer for each of their names."""
    db = Engine()
    for ref in refs:
        feed(db, sb.Chassis, ref, name=NAMED[ref])
    return db, Timers(db, NAMES)


def test_new_timers_fire_at_once_and_only_once() -> None:
    _, both = turns(A, B)
    assert sorted(both.pop_expired(5.0)) == [("a", 1), ("b", 1)]
    assert both.due() == NEVER
    assert list(both.pop_expired(99.0)) == []


def test_timers_fire_in_deadline_order_and_report_how_often_they_have_fired() -> None:
    _, both = turns(A, B)
    for name, _ in both.pop_expired(0.0):
        both.schedule(name, 3.0 if name == "a" else 2.0)
    assert both.due() == 2.0
    assert list(both.pop_expired(2.5)) == [("b", 2)]
    assert both.due() == 3.0
    assert list(both.pop_expired(3.0)) == [("a", 2)]


def test_removed_timer_restarts_when_it_is_added_again() -> None:
    db, both = turns(A)
    for name, _ in both.pop_expired(0.0):
        both.schedule(name, 1.0)
    db.feed([Fact(sb.Chassis, A, db.get(sb.Chassis, A), None)])
    assert list(both.pop_expired(1.0)) == []
    assert both.due() == NEVER
    feed(db, sb.Chassis, A, name=NAMED[A])
    assert list(both.pop_expired(2.0)) == [("a", 1)]
