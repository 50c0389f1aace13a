"""`gc_paused` restores the previous state of the garbage collector."""

from __future__ import annotations

import gc

import pytest

from pyovn.ovsdb.bulk import gc_paused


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
