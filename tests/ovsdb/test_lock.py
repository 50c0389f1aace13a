"""Each lock has one owner and a queue of waiters."""

from __future__ import annotations

from pyovn.ovsdb.engine.lock import Locks


def test_lock_passes_to_the_next_waiter() -> None:
    locks = Locks()
    assert locks.request("l", "a") is None
    assert locks.request("l", "b") is None
    assert locks.request("l", "c") is None
    assert locks.owner("l") == "a"
    assert locks.release("l", "b") is None
    assert locks.release("l", "a") == "c"
    assert locks.release("l", "c") is None
    assert (locks.owner("l"), locks.lines) == (None, {})


def test_steal_takes_the_lock_at_once() -> None:
    locks = Locks()
    locks.request("l", "a")
    locks.request("l", "b")
    assert locks.request("l", "c", steal=True) == "a"
    assert locks.lines["l"] == ["c", "a", "b"]


def test_closed_session_leaves_every_lock_queue() -> None:
    locks = Locks()
    for name, session in [("l", "a"), ("l", "b"), ("m", "b"), ("m", "a"), ("n", "a")]:
        locks.request(name, session)
    assert locks.forget("a") == [("l", "b")]
    assert locks.lines == {"l": ["b"], "m": ["b"]}
