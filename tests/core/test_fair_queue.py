"""Tests of fair queues: the order of service, and which items are dropped on overflow."""

from __future__ import annotations

from collections import Counter

import pytest

from pyovn.core.fair_queue import FairQueue
from pyovn.packet.destination import destination_of
from pyovn.vswitch.datapath.ebpf.program.upcall import BUDGET, has_room
from tests.vswitch.board import ipv6, udp


def drain(queue):
    return [queue.popleft() for _ in range(len(queue))]


def test_items_are_served_round_robin_by_port_and_then_by_destination():
    queue = FairQueue(100)
    for item in ("ax1", "ax2", "ax3", "ay1", "bx1", "bx2"):
        assert queue.append(item[0], item[1], item) is None
    assert drain(queue) == ["ax1", "bx1", "ay1", "bx2", "ax2", "ax3"]


@pytest.mark.parametrize(("quiet_port", "destinations"), [("vm", 1), ("vm", 1000), ("flooded", 1)])
def test_overflow_drops_only_the_items_of_the_flooding_sender(quiet_port, destinations):
    queue = FairQueue(50)
    dropped = Counter()
    for number in range(1000):
        dropped[queue.append("flooded", number % destinations, "flood")] += 1
        if number % 100 == 99:
            dropped[queue.append(quiet_port, "guest", "quiet")] += 1
    assert dropped == {None: 50, "flood": 960}
    assert drain(queue)[:20].count("quiet") == 10


@pytest.mark.parametrize("floods", [1, 2, 7, 60])
def test_flooded_destinations_leave_queue_space_for_another_destination_of_the_port(floods):
    waiting = [0] * floods
    for number in range(10 * BUDGET):
        waiting[number % floods] += has_room(sum(waiting), waiting[number % floods])
    assert max(waiting) <= BUDGET
    assert has_room(sum(waiting), 0)


def test_fair_queue_key_ignores_the_source_address_and_vlan_tag():
    frame = udp("10.0.0.1", "10.0.0.2", 1, 2)
    tagged = frame[:12] + b"\x81\x00\x00\x07" + frame[12:]
    assert destination_of(frame) == destination_of(tagged) == destination_of(udp("10.0.0.9", "10.0.0.2", 3, 4))
    others = (
        udp("10.0.0.1", "10.0.0.3", 1, 2),
        ipv6("fd00::1", "fd00::2", 59, b""),
        ipv6("fd00::1", "fd00::3", 59, b""),
        b"",
    )
    assert len({destination_of(each) for each in (frame, *others)}) == 5
    assert destination_of(b"\xff" * 6 + frame[6:]) == destination_of(b"\xff" * 6 + others[0][6:])
