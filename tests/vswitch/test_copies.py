"""Copies of a packet are independent: each output gets the same frames as it would if it were the only one."""

from __future__ import annotations

import random

import pytest

from pyovn.openflow.message import Bucket, GroupCommand, GroupMod, GroupType
from pyovn.openflow.text.action_text import parse_actions
from pyovn.ovsdb.operation import EVERY, Insert, Mutate, Mutation, Named
from pyovn.schemas import vswitch as db
from tests.vswitch.board import Board, bridge_operations, icmp, make_board, parse_rule, tcp, udp

A = "10.0.0.1"
B = "10.0.0.2"
OUT = udp(A, B, 1000, 53)
FRAMES = [
    OUT,
    tcp(A, B, 1000, 80, 2),
    icmp(A, B, 8),
    OUT[:12] + b"\x81\0\x20\5" + OUT[12:],
    udp(A, B, 1000, 53, bytes(300)),
    OUT,
]
BEHIND = ("red", "blue")
"""The bridges behind patch ports of br0."""

NUMBERS = {"to-blue": 1, "to-red": 2, "p1": 3, "p2": 4, "p3": 5}
OUTPUTS = ["output:1", "output:2", "output:4", "output:5"]
"""An output action for each port of br0 except p1, the input port."""

CHANGES = [
    "mod_dl_src:02:00:00:00:00:77", "mod_dl_dst:02:00:00:00:00:78", "dec_ttl", "mod_vlan_vid:9", "strip_vlan",
    "push_vlan:0x8100", "push_mpls:0x8847", "set_field:7->reg0", "set_field:5->tun_id", "ct_clear",
    "move:NXM_OF_ETH_SRC[]->NXM_OF_ETH_DST[]", "ct(commit,zone={zone},nat(src=192.0.2.{zone}))",
    "ct(commit,zone={zone},nat(dst=198.51.100.{zone}))", "ct(commit,zone={zone})",
    "check_pkt_larger(200)->NXM_NX_REG1[0]",
]  # fmt: skip
"""Actions that modify a packet. `zone` is replaced by a conntrack zone that no other branch uses."""


def way(chance: random.Random, zone: int, ports: list[str]) -> str:
    """A random list of packet modifications, with outputs to these ports inserted among them."""
    steps = [step.format(zone=zone) for step in chance.choices(CHANGES, k=4)]
    for port in ports:
        steps.insert(chance.randint(1, len(steps)), f"output:{port}")
    return ",".join(steps)


def board_of(seed: int) -> Board:
    """A switch with br0 and two bridges behind patch ports, whose flows modify packets at random according
    to `seed`.
    """
    chance = random.Random(seed)
    patches = [(f"to-{name}", "patch", {"peer": f"from-{name}"}) for name in BEHIND]
    board = make_board("p1", "p2", "p3", *patches)
    for zone, name in enumerate(BEHIND, 1):
        ports = [
            (f"from-{name}", "patch", {"peer": f"to-{name}"}),
            (f"{name}1", "dummy", {}),
            (f"{name}2", "dummy", {}),
        ]
        board.transact(*bridge_operations(name, ports, fail_mode="secure"))
        rules = [
            f"actions={way(chance, zone, ['2', '3'])},ct(zone={zone},table=1,nat)",
            f"table=1,actions={way(chance, zone, ['3'])}",
        ]
        assert board.ask(*map(parse_rule, rules), bridge=name) == []
    assert NUMBERS.items() <= board.numbers().items()
    return board


def sent(board: Board, actions: str) -> list[list[tuple[str, bytes]]]:
    """Install a flow with these actions, and return the frames sent for each of `FRAMES`."""
    assert board.ask(parse_rule(f"actions={actions}")) == []
    return [sorted(board.send("p1", frame)) for frame in FRAMES]


def together(seed: int, branches: list[str]) -> list[list[tuple[str, bytes]]]:
    """The combined output for each of `FRAMES` when each branch runs alone on a separate switch."""
    alone = [sent(board_of(seed), branch) for branch in branches]
    return [sorted(out for one in each for out in one) for each in zip(*alone)]


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("port", ["FLOOD", "ALL", "NORMAL"])
def test_flood_sends_each_port_the_same_frames_as_a_single_output_would(port: str, seed: int) -> None:
    assert sent(board_of(seed), port) == together(seed, OUTPUTS)


@pytest.mark.parametrize("seed", range(8))
def test_clone_does_not_affect_the_packets_of_other_clones(seed: int) -> None:
    chance = random.Random(seed)
    # Use each port only once, because two copies through the same bridge would share a connection.
    ports = chance.sample("1245", 4)
    branches = [
        chance.choice([f"clone({way(chance, 10 + at, [port])})", f"output:{port}"]) for at, port in enumerate(ports)
    ]
    assert sent(board_of(seed), ",".join(branches)) == together(seed, branches)


def with_buckets(seed: int, *buckets: str) -> list[list[tuple[str, bytes]]]:
    """The frames sent for each of `FRAMES` by a group of type `all` with these buckets."""
    board = board_of(seed)
    numbered = tuple(Bucket(parse_actions(actions), bucket_id=at) for at, actions in enumerate(buckets))
    assert board.ask(GroupMod(GroupCommand.ADD, 1, GroupType.ALL, numbered)) == []
    return sent(board, "group:1")


@pytest.mark.parametrize("seed", range(8))
def test_group_bucket_does_not_affect_the_packets_of_other_buckets(seed: int) -> None:
    chance = random.Random(seed)
    buckets = [",".join((*chance.sample(CHANGES[:8], 2), output)) for output in chance.sample(OUTPUTS, 4)]
    alone = [with_buckets(seed, bucket) for bucket in buckets]
    assert with_buckets(seed, *buckets) == [sorted(out for one in each for out in one) for each in zip(*alone)]


@pytest.mark.parametrize("seed", range(2))
def test_mirror_does_not_change_forwarding(seed: int) -> None:
    """Both the mirror's output and one of the regular outputs lead to other bridges through patch ports."""
    board = board_of(seed)
    ports = {row.name: row.uuid for row in board.store.rows(db.Port).values()}
    mirror = Insert(db.Mirror, {"name": "watch", "select_all": True, "output_port": ports["to-red"]}, "watch")
    board.transact(mirror, Mutate(db.Bridge, EVERY, [Mutation("mirrors", "insert", (Named("watch"),))]))
    assert sent(board, "output:1,output:4") == together(seed, ["output:2", "output:1", "output:4"])
