"""`gc_paused` restores the previous state of the garbage collector, and freezes only the results of large work."""

from __future__ import annotations

import gc

import pytest

from pyovn.ovsdb.bulk import MANY_OBJECTS, gc_paused


def test_collector_is_enabled_again_after_an_exception() -> None:
    assert gc.isenabled()
    with pytest.raises(ValueError), gc_paused():
        assert not gc.isenabled()
        raise ValueError
    assert gc.isenabled()


def test_nested_gc_paused_leaves_the_collector_disabled() -> None:
    with gc_paused():
        with gc_paused():
            pass
        assert not gc.isenabled()


@pytest.mark.parametrize(("count", "is_frozen"), [(100, False), (2 * MANY_OBJECTS, True)])
def test_only_many_new_objects_are_frozen(count: int, is_frozen: bool) -> None:
    before = gc.get_freeze_count()
    with gc_paused():
        made = [[] for _ in range(count)]
    assert (gc.get_freeze_count() >= before + len(made)) == is_frozen
