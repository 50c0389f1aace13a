"""Queues, DSCP marking and policing, checked through the effects of a switch without devices."""

from __future__ import annotations

import pytest

from pyovn.ovsdb.operation import EVERY, Condition, Insert, Mutate, Mutation, Named, Operation, Update
from pyovn.schemas import vswitch as db
from pyovn.vswitch.effects import DeviceShaped, Effect, ShapeDevice, Transmit, Udp
from pyovn.vswitch.model.qos import Policing, Qos, Queue, police
from tests.vswitch.board import Board, ethernet, make_board, parse_rule, udp

FRAME = udp("10.0.0.1", "10.0.0.2", 1, 2)


def sent(board: Board, frame: bytes = FRAME) -> list[Effect]:
    board.switch.receive("p1", frame, board.now)
    return board.switch.take()


def queues(board: Board, frame: bytes = FRAME) -> list[tuple[str, int]]:
    return [(effect.interface, effect.queue) for effect in sent(board, frame) if isinstance(effect, Transmit)]


@pytest.mark.parametrize(
    ("actions", "left"),
    [
        ("output:2", [("p2", 0)]),
        ("set_queue:7,output:2,output:3", [("p2", 7), ("p3", 7)]),
        ("set_queue:7,output:2,pop_queue,output:3", [("p2", 7), ("p3", 0)]),
        ("set_queue:7,enqueue:2:5,output:3", [("p2", 5), ("p3", 7)]),
    ],
)
def test_packets_use_the_queue_of_their_flow(actions: str, left: list[tuple[str, int]]) -> None:
    board = make_board("p1", "p2", "p3")
    assert board.ask(parse_rule(f"actions={actions}")) == []
    assert queues(board) == left
    # The cached megaflow gives the same result.
    assert queues(board) == left


def test_queue_applies_across_patch_ports_and_tunnels() -> None:
    board = make_board("p1", ("x1", "patch", {"peer": "x2"}), ("t1", "geneve", {"remote_ip": "192.0.2.2"}))
    interfaces = [
        Insert(db.Interface, {"name": name, "type": kind, "options": options}, name)
        for name, kind, options in (
            ("p9", "dummy", {}),
            ("x2", "patch", {"peer": "x1"}),
        )
    ]
    ports = [Insert(db.Port, {"name": name, "interfaces": (Named(name),)}, f"port_{name}") for name in ("p9", "x2")]
    bridge = Insert(db.Bridge, {"name": "br1", "ports": (Named("port_p9"), Named("port_x2"))}, "br1")
    board.transact(
        *interfaces, *ports, bridge, Mutate(db.OpenvSwitch, EVERY, [Mutation("bridges", "insert", (Named("br1"),))])
    )
    assert board.ask(parse_rule("actions=set_queue:4,all")) == []
    effects = sent(board)
    assert [effect.queue for effect in effects if isinstance(effect, (Transmit, Udp))] == [4, 4]
    assert {type(effect) for effect in effects} == {Transmit, Udp}


def shaped(port: str, kind: str = "linux-htb", **queue: object) -> list[Operation]:
    """Give a port a QoS with queue 1."""
    return [
        Insert(db.Queue, queue, "queue"),
        Insert(db.QoS, {"type": kind, "other_config": {"max-rate": "1000000"}, "queues": {1: Named("queue")}}, "qos"),
        Update(db.Port, [Condition("name", "==", port)], {"qos": Named("qos")}),
    ]


def test_port_qos_configures_the_device_queues_and_reports_errors() -> None:
    board = make_board("p1", "p2")
    board.other_effects.clear()
    config = {"min-rate": "200000", "max-rate": "300000", "burst": "3000000", "priority": "2"}
    board.transact(*shaped("p2", other_config=config))
    wanted = Qos("linux-htb", 1_000_000, ((0, Queue()), (1, Queue(200_000, 300_000, 3_000_000, 2))))
    assert board.other_effects == [ShapeDevice("p2", wanted)]
    board.switch.receive("p2", DeviceShaped("p2: it cannot"), board.now)
    board.settle()
    (row,) = (row for row in board.store.rows(db.Interface).values() if row.name == "p2")
    assert (row.error, row.ofport) == ("p2: it cannot", 2)
    board.transact(Update(db.Port, [Condition("name", "==", "p2")], {"qos": None}))
    assert board.other_effects[1:] == [ShapeDevice("p2", None)]


def test_ip_packets_get_the_dscp_of_their_queue() -> None:
    board = make_board("p1", "p2")
    board.transact(*shaped("p2", dscp=46))
    rules = "udp,actions=set_queue:1,output:2,pop_queue,output:2", "priority=1,actions=set_queue:1,output:2"
    assert board.ask(*map(parse_rule, rules)) == []
    marked, plain = (effect.frame for effect in sent(board) if isinstance(effect, Transmit))
    assert (marked[15], plain[15], marked[26:]) == (46 << 2, 0, plain[26:])
    other = ethernet(2, 4, 0x88B5, bytes(46))
    assert [effect.frame for effect in sent(board, other) if isinstance(effect, Transmit)] == [other]


def test_policing_drops_excess_packets() -> None:
    board = make_board("p1", "p2")
    assert board.ask(parse_rule("actions=output:2")) == []
    frame = ethernet(2, 4, 0x88B5, bytes(486))
    # Each runs for ten seconds: 1,000 bytes/s with a burst of 5,000, then 1,000 packets/s with a burst of 2,000.
    for columns, passed in (
        ({"ingress_policing_rate": 8, "ingress_policing_burst": 40}, 30),
        ({"ingress_policing_rate": 0, "ingress_policing_kpkts_rate": 1, "ingress_policing_kpkts_burst": 2}, 12_000),
    ):
        board.transact(Update(db.Interface, [Condition("name", "==", "p1")], columns))
        arrived = 0
        for _ in range(20_000):
            arrived += len(queues(board, frame))
            board.now += 0.0005
        assert arrived == pytest.approx(passed, abs=1)


def test_policing_uses_the_default_burst_size_if_none_is_set() -> None:
    kbits, packets = police(Policing(1000, 0, 2, 0), 0.0)
    assert (kbits.buckets[0].capacity, packets.buckets[0].capacity) == (8000, 16_000)
    assert police(Policing(), 0.0) == ()
