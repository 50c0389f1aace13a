"""`other_config:flow-restore-wait`, and how long the datapath flows of a previous process stay."""

from __future__ import annotations

from itertools import repeat
from types import SimpleNamespace

from pyovn.openflow.message import BarrierReply, BarrierRequest
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.operation import EVERY, Insert, Named, Update
from pyovn.runtime.io.worker import run_blocking
from pyovn.schemas import vswitch as db
from pyovn.vswitch.datapath.inheritance import InheritedFlow
from pyovn.vswitch.effects import Connect, Transmit
from pyovn.vswitch.host.old_filters import OldFilters
from pyovn.vswitch.host.takeover import MAX_RENEWAL_S, MAX_WAIT_S, Takeover
from pyovn.vswitch.switch import Switch
from tests.vswitch.board import bridge_operations, make_board, parse_rule, udp

FRAME = udp("10.0.0.1", "10.0.0.2", 1, 2)


def set_wait(board, value):
    board.transact(Update(db.OpenvSwitch, EVERY, {"other_config": {"flow-restore-wait": value}}))


def restart_with_wait(board):
    set_wait(board, "true")
    board.switch = Switch(Local(board.store.database))
    board.channels = {}
    board.other_effects = board.settle()


def test_flow_restore_wait_has_an_effect_only_if_it_is_set_at_startup():
    board = make_board("p1", "p2", fail_mode=None)
    set_wait(board, "true")
    assert board.send("p1", FRAME) == [("p2", FRAME)]
    restart_with_wait(board)
    assert board.send("p1", FRAME) == []
    for value in ("false", "true"):
        set_wait(board, value)
        assert board.send("p1", FRAME) == [("p2", FRAME)]


def test_flow_restore_wait_delays_controllers_and_lacp_and_keeps_the_restored_flows():
    board = make_board("p1", "p2", "p3", fail_mode=None)
    board.transact(
        Insert(db.Controller, {"target": "unix:c"}, "c"), Update(db.Bridge, EVERY, {"controller": (Named("c"),)})
    )
    board.set(db.Port, "p3", lacp="active")
    restart_with_wait(board)
    board.add("in_port=1,actions=in_port")
    board.now = 100.0
    assert not [effect for effect in board.other_effects + board.settle() if isinstance(effect, Connect | Transmit)]
    assert board.switch.due() > board.now
    set_wait(board, "false")
    assert {Connect, Transmit} <= set(map(type, board.other_effects))
    assert board.send("p1", FRAME) == [("p1", FRAME)]


class Predecessor:
    """A `Takeover` of flows whose deletion takes this many steps. The worker's jobs wait in `jobs`."""

    def __init__(self, board, flows, steps=1):
        self.left = steps
        self.jobs = []
        self.filters = OldFilters(SimpleNamespace(submit=self.jobs.append))
        context = SimpleNamespace(switch=board.switch, loop=SimpleNamespace(now=float), old_filters=self.filters)
        self.takeover = Takeover(context, flows, self._delete)

    def _delete(self):
        while self.left:
            self.left -= 1
            yield

    def is_gone_after_turn(self, now):
        self.takeover.turn(now)
        return not self.left


def test_datapath_flows_of_the_previous_process_stay_until_flow_restore_wait_is_cleared():
    board = make_board("p1")
    restart_with_wait(board)
    old = Predecessor(board, tuple)
    old.takeover.configured()
    board.add("actions=drop")
    assert not old.is_gone_after_turn(10 * MAX_WAIT_S)
    set_wait(board, "false")
    assert old.is_gone_after_turn(0.0)


def test_first_openflow_flow_ends_the_takeover_wait_even_before_the_ports_are_configured():
    board = make_board("p1")
    board.transact(*bridge_operations("unused", [], fail_mode="secure"))
    board.transact(*bridge_operations("standalone", [], fail_mode=None))
    old = Predecessor(board, tuple)
    assert not old.is_gone_after_turn(0.0)
    board.add("actions=drop")
    assert old.takeover.is_renewing()
    old.takeover.configured()
    assert old.is_gone_after_turn(0.0)


def test_barrier_waits_a_limited_time_for_the_replacement_of_inherited_datapath_flows():
    board = make_board("p1")
    endless = repeat(InheritedFlow(7, (), -100.0, list))
    old = Predecessor(board, lambda: endless)
    old.takeover.configured()
    channel = board.channel()
    channel.send(parse_rule("actions=drop"))
    channel.send(BarrierRequest())
    board.settle()
    assert not old.is_gone_after_turn(0.0) and not old.is_gone_after_turn(MAX_RENEWAL_S / 2)
    board.settle()
    assert not channel.take()
    assert old.is_gone_after_turn(MAX_RENEWAL_S)
    board.settle()
    assert [message for _, message in channel.take()] == [BarrierReply()]


def test_barrier_waits_until_inherited_and_then_offloaded_flows_are_deleted():
    board = make_board("p1")
    board.steps_per_share(100)
    old = Predecessor(board, tuple, steps=150)
    old.filters.with_flows.add("nosuchdevice")
    assert not old.is_gone_after_turn(0.0) and not old.jobs

    channel = board.channel()
    channel.send(parse_rule("actions=drop"))
    channel.send(BarrierRequest())
    board.settle()
    assert not old.is_gone_after_turn(0.0) and not old.jobs
    assert old.is_gone_after_turn(0.0)
    board.settle()
    assert not channel.take()

    (job,) = old.jobs
    run_blocking(job())
    board.settle()
    assert [message for _, message in channel.take()] == [BarrierReply()]
