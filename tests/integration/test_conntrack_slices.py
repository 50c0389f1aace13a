"""Conntrack dumps, counts and flushes find the right entries, and pause regularly for the event loop, in the Python,
eBPF and Linux connection trackers.
"""

from __future__ import annotations

import time
from contextlib import closing
from itertools import groupby
from random import Random

import pytest

from pyovn.openflow.message import CtFlush, CtTuple
from pyovn.packet.flow import ICMP, TCP, UDP
from pyovn.runtime.linux.genetlink import Channel
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.runtime.linux.netlink import CREATE, attribute
from pyovn.vswitch.conntrack import entry
from pyovn.vswitch.conntrack.entry import CtEntry
from pyovn.vswitch.conntrack.key import Key, reversed_key
from pyovn.vswitch.conntrack.selection import matches
from pyovn.vswitch.datapath.ebpf import connections as ebpf
from pyovn.vswitch.datapath.ebpf.kernel import Kernel
from pyovn.vswitch.datapath.ebpf.program.stages import Stage
from pyovn.vswitch.datapath.module import conntrack as module
from tests.vswitch.board import make_board

pytestmark = pytest.mark.integration

COUNT = 1500
MAX_SLICE = 300
SERVERS = {4: 0x0A000001, 6: 0xFD00 << 112 | 1}
REQUESTS = (
    CtFlush(zone=9),
    CtFlush(4, TCP, None, CtTuple(dst=SERVERS[4], dst_port=80), CtTuple(src=SERVERS[4], src_port=80)),
    CtFlush(6, UDP, 1, CtTuple(dst=SERVERS[6] + 1)),
    CtFlush(4, ICMP, None, CtTuple(icmp_id=1030)),
    CtFlush(original=CtTuple(dst_port=8)),
    CtFlush(4, 0, None, CtTuple(), CtTuple(src=SERVERS[4] + 1)),
    CtFlush(zone=2, mark=(1, 1)),
    CtFlush(protocol=TCP, original=CtTuple(dst_port=81)),
    CtFlush(zone=0),
    CtFlush(zone=1),
    CtFlush(),
)


def connections(now):
    random = Random(1)
    for number in range(COUNT):
        family, protocol = random.choice([(4, TCP), (4, UDP), (4, ICMP), (6, TCP), (6, UDP)])
        ports = (1030 + number % 2, 8) if protocol == ICMP else (1024 + number, random.choice((80, 81, 8)))
        key = Key(
            number % 3, family, protocol, SERVERS[family] + 256 + number, SERVERS[family] + random.randrange(2), *ports
        )
        connection = CtEntry(key, reversed_key(key), Stage.UDP_MULTIPLE, now, now + 900)
        connection.replied, connection.mark = True, random.randrange(4)
        yield connection


@pytest.fixture
def python():
    datapath = make_board().switch.userspace
    now = time.monotonic()
    for each in connections(now):
        entry.add(datapath.conntrack, each, now)
    return datapath.connections


@pytest.fixture
def in_ebpf(own_namespace):
    try:
        kernel = Kernel(1 << 16, 1 << 10)
    except (OSError, NetdevError) as error:
        if "not permitted" not in str(error) and "not implemented" not in str(error):
            raise
        pytest.skip(str(error))
    tracker = ebpf.KernelConnections(kernel)
    tracker.adopt(
        b"".join(ebpf.pack([each]).ljust(40 * ebpf.SLOT_SIZE, b"\0") for each in connections(time.monotonic()))
    )
    yield tracker
    kernel.close(is_final=True)


@pytest.fixture
def in_linux(own_namespace):
    def creation(each):
        tuples = (attribute(kind | 0x8000, module._tuple(key)) for kind, key in ((1, each.original), (2, each.reply)))
        numbers = (
            attribute(7, (900).to_bytes(4))
            + attribute(8, each.mark.to_bytes(4))
            + attribute(18, each.original.zone.to_bytes(2))
        )
        return 0x100, CREATE, module._head(each.original.family) + b"".join(tuples) + numbers

    try:
        with closing(Channel(12)) as netfilter:
            refusals = netfilter.send([creation(each) for each in connections(0)])
    except OSError as error:
        refusals = {0: error}
    if len(refusals) in (1, COUNT):
        pytest.skip(f"the kernel has no ctnetlink with zones: {refusals[0]}")
    with closing(module.KernelConnections(None)) as tracker:
        yield tracker


@pytest.mark.parametrize("name", ["python", "in_ebpf", "in_linux"])
def test_dump_count_and_flush_find_the_matching_entries_and_a_dump_pauses_regularly(request, name):
    tracker = request.getfixturevalue(name)
    now = time.monotonic()
    left = list(connections(now))
    assert (
        max(
            len(list(run))
            for is_pause, run in groupby(tracker.dump(None, now), lambda each: each is None)
            if not is_pause
        )
        <= MAX_SLICE
    )
    assert sum(each is not None for each in tracker.dump(1, now)) == COUNT // 3
    for flush in REQUESTS:
        list(tracker.flush(flush))
        before = len(left)
        left = [each for each in left if not matches(flush, each.original, each.reply, each.mark, each.label)]
        assert len(left) < before or flush.zone == 9
        assert {each.original for each in tracker.dump(None, now) if each} == {each.original for each in left}, flush
        assert sum(tracker.count(now)) == len(left)


@pytest.mark.parametrize("name", ["python", "in_ebpf", "in_linux"])
def test_large_conntrack_flush_yields_to_the_event_loop_before_it_finishes(request, name):
    tracker = request.getfixturevalue(name)
    now = time.monotonic()
    assert any(0 < sum(tracker.count(now)) < COUNT for _ in tracker.flush(CtFlush()))


@pytest.mark.parametrize(("name", "provider"), [("in_ebpf", ebpf), ("in_linux", module)])
def test_flush_filter_is_evaluated_in_the_kernel_not_in_python(request, monkeypatch, name, provider):
    tracker = request.getfixturevalue(name)
    compared = []
    monkeypatch.setattr(provider, "matches", lambda *arguments: compared.append(arguments))
    list(tracker.flush(CtFlush(4, TCP, None, CtTuple(dst=SERVERS[4] + 77, dst_port=80))))
    assert not compared
