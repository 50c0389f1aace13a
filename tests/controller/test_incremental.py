"""Tests that incremental flow computation gives the same flows as a fresh start on the same rows."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence

import pytest

from pyovn.controller.facts import ALLOCATORS, PROCESS, Allocators, Fact, Process
from pyovn.controller.ofctrl.desired import Content, Desired, content_of, update
from pyovn.controller.rule import RuleKey
from pyovn.controller.rules import take_rules
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from tests.controller.agree import RECORDED, facts, read

TABLES = (
    sb.LogicalFlow, sb.LogicalFlow, sb.LogicalDPGroup, sb.DatapathBinding, sb.PortBinding, sb.PortGroup, sb.AddressSet,
    sb.MulticastGroup, sb.Chassis, vswitch.Interface,
)  # fmt: skip
RECORDINGS = sorted(RECORDED.glob("*-hv1.json.gz"))
ROUNDS = 5


def settled(db: Engine, desired: Desired) -> dict[RuleKey, Content | None]:
    update(desired, *take_rules(db))
    return {place: content_of(desired, place) for place in desired.rules}


def anew(rows: dict[str, Fact], numbers: Allocators) -> dict[RuleKey, Content | None]:
    """The flows that a fresh start computes from `rows`.

    It shares the allocators, so that group and meter ids are comparable.
    """
    db = engine(numbers)
    db.feed(rows.values())
    return settled(db, Desired())


def engine(numbers: Allocators) -> Engine:
    db = Engine()
    db.feed([Fact(Process, PROCESS, None, Process("", "", 0, "")), Fact(Allocators, ALLOCATORS, None, numbers)])
    return db


def some_rows(draw: random.Random, rows: dict[str, Fact]) -> Iterator[Fact]:
    """A few rows of one table."""
    table = draw.choice(TABLES)
    there = [fact for fact in rows.values() if fact.table is table]
    yield from draw.sample(there, min(len(there), draw.randint(1, 4)))


def turned(change: Sequence[Fact]) -> list[Fact]:
    """The changes that undo `change`."""
    return [Fact(fact.table, fact.uuid, fact.new, fact.old) for fact in change]


@pytest.mark.parametrize("path", RECORDINGS, ids=lambda path: path.name.removesuffix(".json.gz"))
def test_incrementally_computed_flows_equal_those_of_a_freshly_started_controller(path: object) -> None:
    recording = read(path)  # type: ignore[arg-type]
    rows = {
        fact.uuid: fact for module, name in ((sb, "sb"), (vswitch, "ovs")) for fact in facts(module, recording[name])
    }
    draw = random.Random(7)
    numbers = Allocators()
    desired = Desired()
    db = engine(numbers)
    db.feed(rows.values())
    whole = settled(db, desired)
    assert whole
    for _ in range(ROUNDS):
        gone = [Fact(fact.table, fact.uuid, fact.new, None) for fact in some_rows(draw, rows)]
        db.feed(gone)
        left = {uuid: fact for uuid, fact in rows.items() if uuid not in {fact.uuid for fact in gone}}
        assert settled(db, desired) == anew(left, numbers)
        db.feed(turned(gone))
        assert settled(db, desired) == whole
