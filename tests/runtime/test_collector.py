"""The tasks that schedule garbage collection and freeze surviving objects."""

from __future__ import annotations

import gc
import sys
import weakref
from collections.abc import Iterator

import pytest

from pyovn.runtime.process.collector import MAX_SCANNED, MAX_TURNS, YOUNG, Collector, Pacer, limit_collections


class Ring:
    """An object in a reference cycle, which only the cyclic collector can free."""

    def __init__(self) -> None:
        self.ring = self


@pytest.fixture
def collector() -> Iterator[Collector]:
    gc.freeze()
    yield Collector()
    gc.enable()


def test_garbage_cycles_are_freed_and_survivors_frozen(collector: Collector) -> None:
    before = gc.get_freeze_count()
    gone = weakref.ref(Ring())
    kept = [Ring() for _ in range(YOUNG)]
    collector.turn(0.0)
    assert gone() is None
    assert gc.get_freeze_count() >= before + len(kept)


def test_garbage_collection_is_not_run_until_enough_objects_are_allocated(collector: Collector) -> None:
    collector.turn(0.0)
    gone = weakref.ref(Ring())
    collector.turn(0.0)
    assert gone() is not None


def test_garbage_collection_still_runs_when_frees_offset_the_allocations(collector: Collector) -> None:
    gone = weakref.ref(Ring())
    for _ in range(MAX_TURNS):
        collector.turn(0.0)
    assert gone() is None


def test_memory_of_freed_tuples_can_be_used_for_other_objects(collector: Collector) -> None:
    gc.collect()
    before = sys.getallocatedblocks()
    for length in range(11, 21):
        for _ in range(1000):
            tuple(number for number in range(length))
    for _ in range(MAX_TURNS):
        collector.turn(0.0)
    assert sys.getallocatedblocks() < before + 1000


def test_full_garbage_collection_freezes_its_survivors_only_if_there_are_many() -> None:
    limit_collections()
    try:
        few = [Ring() for _ in range(100)]
        gc.collect()
        gone = weakref.ref(few.pop())
        gc.collect()
        many = [[] for _ in range(MAX_SCANNED + 1)]
        gc.collect()
        assert gone() is None and len(gc.get_objects(2)) < len(many) // 10
    finally:
        gc.callbacks.pop()


def test_young_gc_generations_stay_small_when_new_objects_replace_old_ones():
    pacer = Pacer()
    objects = [[number] for number in range(100_000)]
    gc.collect()
    for start in range(0, len(objects), 100):
        objects[start : start + 100] = [[number] for number in range(100)]
        pacer.turn(0.0)
    assert len(gc.get_objects(0)) + len(gc.get_objects(1)) < 10_000
