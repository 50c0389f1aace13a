"""Fair shares of Linux's connection table: who is found to be over its share, and which packets translation refuses.

`tests/kernels/module.sh` has both together on a real kernel.
"""

from __future__ import annotations

import random
from collections import Counter

import pytest

from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.datapath.interface import Connection, Status
from pyovn.vswitch.datapath.module.shares import RESERVE, enforce
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.model.ofproto import Client
from tests.vswitch import board as boards
from tests.vswitch.conntrack.frames import NETWORK, udp

LIMIT = 8192
GREEDY = 1
MODEST = 2
SERVER = 3


class Table:
    """Linux's table, as `KernelConnections` shows it."""

    def __init__(self, seed):
        self.chance = random.Random(seed)
        self.connections = []
        self.walks = 0

    def add(self, count, zones, address=None, status=Status.ASSURED):
        """Add connections that pass `zones`. Without an address, each has a forged one."""
        for _ in range(count):
            source = address or self.chance.getrandbits(32)
            for zone in zones:
                key = Key(zone, 4, 6, source, 9, len(self.connections), 80)
                self.connections.append(Connection(key, key, 0, 0, 100, status))
        self.chance.shuffle(self.connections)

    def usage(self):
        return len(self.connections), LIMIT

    def walk(self):
        self.walks += 1
        yield from self.connections

    def delete(self, keys):
        gone = set(keys)
        self.connections = [each for each in self.connections if each.original not in gone]

    def by_zone(self):
        return Counter(each.original.zone for each in self.connections)


def test_table_with_room_is_not_read():
    table = Table(0)
    table.add(LIMIT // 2, [7], GREEDY)
    assert enforce(table, frozenset()) == frozenset()
    assert table.walks == 0


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("address", [GREEDY, None], ids=["own address", "forged addresses"])
@pytest.mark.parametrize("zones", [[7], [7, 8], [7, 8, 9, 10]], ids=str)
@pytest.mark.parametrize("per_check", [LIMIT // 50, LIMIT], ids=["slowly", "at once"])
def test_greedy_guest_is_stopped_and_the_others_keep_their_connections_and_some_room(per_check, zones, address, seed):
    table = Table(seed)
    for zone in range(20, 30):
        table.add(40, [zone], MODEST)
    table.add(200, [0], MODEST)
    others = table.by_zone()

    refused = frozenset()
    for _ in range(60):
        if all(client.zone != zones[0] for client in refused):
            room = LIMIT - len(table.connections)
            table.add(min(per_check, room) // len(zones), zones, address)
        refused = enforce(table, refused)

    assert zones[0] in {client.zone for client in refused} <= set(zones)
    assert LIMIT - len(table.connections) >= RESERVE * LIMIT
    assert {zone: table.by_zone()[zone] for zone in others} == others


def test_connections_that_linux_can_evict_make_nobody_greedy():
    """Otherwise a SYN flood would lock out the real clients of its victim."""
    table = Table(0)
    table.add(LIMIT - 100, [7], status=Status.CONFIRMED)
    table.add(100, [7], MODEST)
    assert enforce(table, frozenset()) == frozenset()


def test_full_table_of_many_equal_guests_loses_no_connection():
    table = Table(0)
    for zone in range(1, 33):
        table.add(LIMIT // 32, [zone], zone)
    enforce(table, enforce(table, frozenset()))
    assert len(table.connections) == LIMIT


PIPELINES = {
    "after a look-up": [
        "{udp} actions=ct(zone=1,table=1)",
        "table=1,{udp},ct_state=+trk+new actions=ct(commit,zone=1),resubmit(,2)",
        "table=1,ct_state=+trk+est actions=resubmit(,2)",
    ],
    "without a look-up": ["{udp} actions=ct(commit,zone=1),resubmit(,2)"],
    "in a clone": ["{udp} actions=clone(ct(commit,zone=1,table=2))"],
    "after a look-up in another zone": [
        "{udp} actions=ct(zone=5,table=1)",
        "table=1,{udp} actions=ct(commit,zone=1,table=2)",
    ],
}


def make(family, rules):
    board = boards.make_board("p1", "p2")
    board.add(*(rule.format(udp="udp" if family == 4 else "udp6") for rule in rules))
    board.add("table=2,in_port=1 actions=2", "table=2,in_port=2 actions=1")
    return board


def refuse(board, *clients):
    board.switch.ofproto.over_share = frozenset(clients)
    invalidate_all(board.switch.ofproto.changes)
    board.settle()


def is_answered(board, family, client, port):
    """Whether a request and its reply arrive, once each."""
    if not (sent := board.send("p1", udp(family, client, SERVER, port, 53))):
        return False
    assert len(sent) == len(board.send("p2", udp(family, SERVER, client, 53, port))) == 1
    return True


@pytest.mark.parametrize("family", [4, 6])
@pytest.mark.parametrize("rules", PIPELINES.values(), ids=PIPELINES)
def test_only_new_connections_of_a_client_over_its_share_are_dropped(rules, family):
    board = make(family, rules)
    assert is_answered(board, family, GREEDY, 1000)

    refuse(board, Client(1, family, NETWORK[family] | GREEDY))
    assert is_answered(board, family, MODEST, 1001)
    assert not is_answered(board, family, GREEDY, 1001)
    assert is_answered(board, family, GREEDY, 1000)

    refuse(board, Client(1))
    assert not is_answered(board, family, MODEST, 1002)
    assert is_answered(board, family, MODEST, 1001)

    refuse(board)
    assert is_answered(board, family, GREEDY, 1001)


def test_guest_within_its_share_passes_the_zone_of_a_router_that_another_guest_has_filled():
    board = make(
        4,
        [
            "udp,in_port=2 actions=resubmit(,2)",
            f"udp,in_port=1,nw_src=10.0.0.{GREEDY} actions=ct(commit,zone=1,table=1)",
            f"udp,in_port=1,nw_src=10.0.0.{MODEST} actions=ct(commit,zone=2,table=1)",
            "table=1,udp actions=ct(commit,zone=9,table=2)",
        ],
    )
    refuse(board, Client(1), Client(9))
    assert not is_answered(board, 4, GREEDY, 1000)
    assert is_answered(board, 4, MODEST, 1000)
