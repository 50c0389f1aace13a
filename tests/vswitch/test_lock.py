"""Of two ovs-vswitchd instances on one database, only the holder of the OVSDB lock runs the bridges."""

from __future__ import annotations

from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.lock import Locks
from pyovn.vswitch.effects import CloseBridge, CloseDevice, OpenBridge, UseDatapath
from pyovn.vswitch.switch import Switch
from tests.vswitch.board import Board, bridge_operations, new_database

LOCK = "ovs_vswitchd"


def test_bridges_move_to_the_vswitchd_that_takes_the_database_lock() -> None:
    database = new_database().database
    locks = Locks()
    first, second = (
        Board(store, Switch(store)) for store in (Local(database, locks, LOCK), Local(database, locks, LOCK))
    )
    first.transact(*bridge_operations("br0", [("p1", "dummy", {})]))
    assert second.settle() == []
    assert (list(first.switch.ofproto.bridges), list(second.switch.ofproto.bridges)) == (["br0"], [])
    assert first.switch.is_settled
    assert not second.switch.is_settled
    locks.request(LOCK, second.store, steal=True)
    assert {type(effect) for effect in first.settle()} == {UseDatapath, CloseDevice, CloseBridge}
    assert OpenBridge("br0") in second.settle()
    assert (list(first.switch.ofproto.bridges), list(second.switch.ofproto.bridges)) == ([], ["br0"])
    assert second.numbers() == {"p1": 1}


def test_bridges_stay_when_the_database_connection_and_its_lock_are_lost() -> None:
    store = Local(new_database().database, Locks(), LOCK)
    board = Board(store, Switch(store))
    board.transact(*bridge_operations("br0", [("p1", "dummy", {})]))
    store.locks.forget(store)
    store.connected = False
    assert board.settle() == []
    assert "br0" in board.switch.ofproto.bridges
