"""The switch's memory follows the number of its flows, not its running time."""

from pyovn.core import caches
from tests.vswitch.board import make_board


def test_caches_are_cleared_when_more_flows_were_removed_than_remain(monkeypatch):
    monkeypatch.setattr(caches, "MIN_REMOVED", 2)
    caches.clear_caches()
    board = make_board("p1")
    cache = caches.clearable_dict()
    board.add(*(f"priority={number},actions=drop" for number in range(1, 5)))
    cache["key"] = "value"
    for _ in range(3):
        assert cache
        board.add(*(f"priority={number},actions=drop" for number in range(1, 4)))
    assert not cache
