"""A switch whose connections the kernel forwards, beside one that always asks its tables: frames, states and counters are the same."""

import os
from itertools import product
from random import Random

import pytest

from pyovn.runtime.linux import bpf
from pyovn.runtime.switch.ebpf_maps import keys_of
from pyovn.runtime.switch.kernel_entries import KernelEntries
from pyovn.vswitch.conntrack.entry import SILENCE_S, connections, flush, move
from pyovn.vswitch.conntrack.tcp import ACK, FIN, RST, SYN, Phase, advance, continues, progress
from pyovn.vswitch.fastpath import carry
from pyovn.vswitch.fastpath.entries import Exit, make_template
from tests.vswitch.board import parse_rule
from tests.vswitch.conntrack.frames import tcp
from tests.vswitch.fastpath.kernel import LOOPBACK, REDIRECTED, ROOM
from tests.vswitch.fastpath.test_courses import FIREWALL, beginning, random_rules, tracked
from tests.vswitch.fastpath.test_shortcuts import counters, make_pair

SEEDS = int(os.environ.get("PYOVN_SEEDS", "24"))
OPEN, CLOSE = ((1, SYN), (2, SYN | ACK), (1, ACK)), ((2, FIN | ACK), (1, ACK), (1, FIN | ACK), (2, ACK))
"""Segments as (sender, flags)."""
RULES = (*FIREWALL, *beginning())
BALANCER = (
    "table=0,priority=5,tcp,in_port=1,tp_dst=82 actions=ct(commit,zone=7,nat(dst=10.0.0.2:8080),table=4)",
    "table=0,priority=5,tcp,in_port=2,tp_src=8080 actions=ct(zone=7,nat,table=4)",
    "table=0,priority=5,tcp,tp_dst=83 actions=resubmit(,4)",
    "table=0,priority=5,tcp,tp_src=83 actions=resubmit(,4)",
)
"""Port 82 is translated, and port 83 is not tracked."""


class Twins:
    """Both switches. Simulated time is behind the kernel's, so what the kernel has forwarded counts for the time when it is collected."""

    def __init__(self, kernel, rules=RULES):
        self.kernel, self.boards, self.in_kernel = kernel, make_pair(), 0
        self.start()
        self.add(rules)

    def start(self):
        self.fast, self.plain = self.boards
        self.dp = self.fast.switch.userspace
        self.entries = KernelEntries(self.kernel.maps, self.dp, self.locate, self.fast.now)

    def restart(self):
        self.boards = make_pair()[0], self.plain
        self.boards[0].now = self.plain.now
        self.start()
        self.add(RULES)

    @staticmethod
    def locate(lane):
        return make_template(LOOPBACK, lane.before, lane.after, Exit(lane.exit.port.number))

    def add(self, rules):
        for board in self.boards:
            board.ask(*map(parse_rule, rules))
        self.entries.follow(self.fast.now)

    def send(self, segments, client=1000, server=443, family=4, *, by_daemon=False):
        for sender, flags in segments:
            ports = (client, server) if sender == 1 else (8080 if server == 82 else server, client)
            frame = tcp(family, sender, 3 - sender, ports, flags)
            expected = self.plain.send(f"p{sender}", frame)
            if not by_daemon and (run := bpf.test_run(self.kernel.program, frame)).verdict == REDIRECTED:
                self.in_kernel += 1
                assert [run.frame] == [sent for _, sent in expected]
            else:
                assert self.fast.send(f"p{sender}", frame) == expected
                self.entries.follow(self.fast.now)

    def wait(self, seconds):
        for shortcut in self.dp.shortcuts.every:
            carry.collect(self.dp, shortcut, self.fast.now)
        for board in self.boards:
            board.now += seconds
            board.settle()
        self.entries.store(self.fast.now)

    def compare_states(self):
        ours, theirs = ({each.key: each.progress for each in connections(board.switch.userspace.conntrack)} for board in self.boards)
        assert ours == theirs


@pytest.fixture
def twins(kernel, monkeypatch):
    monkeypatch.setattr(carry, "NANOSECONDS", 1)
    return Twins(kernel)


def random_talk(random):
    """A connection as it should be, but for segments that are lost, repeated, or have any flags."""
    for segment in (*OPEN, *[(1, ACK), (2, ACK)] * random.randrange(3), *random.choice((CLOSE, CLOSE, [(1, RST)], [(2, RST | ACK)]))):
        yield from [segment] * random.choices((0, 1, 2), (1, 18, 1))[0]
        if random.random() < 0.1:
            yield random.choice((1, 2)), random.choice((SYN, random.randrange(64)))


@pytest.mark.parametrize("seed", range(SEEDS))
def test_a_vm_sees_no_difference_in_any_state(twins, seed):
    random, talks = Random(seed), {}
    twins.add(BALANCER)
    for board in twins.boards if seed % 4 == 3 else ():
        board.switch.userspace.conntrack.policies[2] = SILENCE_S | {"tcp_close": 1, "tcp_syn_recv": 1, "tcp_fin_wait": 1}
    pool = [(random.randrange(1000, 1004), random.choice((80, 81, 82, 83, 443, 443)), random.choice((4, 4, 6))) for _ in range(6)]
    for _ in range(500):
        ends, event = random.choice(pool), random.randrange(150)
        talk = talks[ends] = talks.get(ends) or list(random_talk(random))
        twins.send([talk.pop(0)], *ends, by_daemon=random.random() < 0.1)
        if event == 0:
            twins.add(random_rules(random))
        elif event == 1:
            for board in twins.boards:
                flush(board.switch.userspace.conntrack, lambda connection: connection.key.zone == 1)
        if event < 8:
            twins.wait(random.choice((0.2, 0.2, 2, 11, 31, 46)))
            assert tracked(twins.fast) == tracked(twins.plain)
    twins.wait(0)
    assert tracked(twins.fast) == tracked(twins.plain)
    assert counters(twins.fast) == counters(twins.plain)
    assert twins.in_kernel


def test_the_program_advances_every_state_like_the_tracker(twins):
    twins.send(OPEN)
    tracker = twins.dp.conntrack
    for first, second, sender, flags in product(Phase, Phase, (1, 2), range(32)):
        before = progress(first, second)
        for connection in connections(tracker):
            tracker.states[2 * connection.number] = 0
            move(tracker, connection, before)
        run = bpf.test_run(twins.kernel.program, tcp(4, sender, 3 - sender, (1000, 443) if sender == 1 else (443, 1000), flags))
        assert (run.verdict == REDIRECTED) == continues(flags)
        after = advance(before, flags, reply=sender == 2)[0] if continues(flags) else before
        assert [each.progress for each in connections(tracker)] == [after, after]


@pytest.mark.parametrize("family", [4, 6])
def test_the_daemon_sees_only_the_syn(twins, family):
    for client in (1000, 1001):
        twins.send((*OPEN, *CLOSE), client, family=family)
    for client in (1002, 1003, 1003):
        twins.in_kernel = 0
        twins.send((*OPEN, *CLOSE), client, family=family)
        assert twins.in_kernel == len((*OPEN, *CLOSE)) - 1
    twins.wait(0.2)
    assert keys_of(twins.kernel.flows) == keys_of(twins.kernel.records) == []
    assert not any(each.number for each in connections(twins.dp.conntrack))


def test_no_entry_is_made_for_replies_that_the_tables_drop(twins):
    twins.add(["table=4,priority=9,tcp,in_port=2,tp_dst=1003 actions=drop"])
    for client in (1000, 1001, 1000, 1003):
        twins.send((*OPEN, *CLOSE), client)
    twins.compare_states()


def test_the_next_daemon_knows_what_was_closed_meanwhile(twins):
    for client in (1000, 1001, 1002):
        twins.send(OPEN, client)
    twins.wait(0.2)
    twins.send(CLOSE, 1000)
    twins.restart()
    twins.send(OPEN, 1003)
    twins.send(CLOSE, 1001)
    twins.entries.remove_inherited(twins.entries.inherited.take_due(set(), 0.0))
    twins.compare_states()
    twins.wait(0.2)
    assert (len(keys_of(twins.kernel.flows)), len(keys_of(twins.kernel.records))) == (2, 4)


def test_with_full_maps_the_daemon_forwards(twins):
    clients = range(1000, 1010 + ROOM // 2)
    for segments, stored in ((OPEN, ROOM), (CLOSE, 0)):
        for client in clients:
            twins.send(segments, client)
        twins.wait(1)
        twins.compare_states()
        assert len(keys_of(twins.kernel.flows)) == len(keys_of(twins.kernel.records)) == stored


def test_connections_go_on_without_the_kernel(twins):
    twins.send((*OPEN, CLOSE[0]))
    twins.entries.leave(twins.fast.now)
    twins.send(CLOSE[1:], by_daemon=True)
    twins.compare_states()
    assert counters(twins.fast) == counters(twins.plain)


@pytest.mark.parametrize("segment", [(1, SYN | ACK), (1, RST), (1, SYN), (2, SYN)])
def test_a_zone_without_the_connection_is_passed_until_it_has_it(twins, segment):
    """As on a router with a floating IP, which looks for connections in a zone where it commits none."""
    rules = (
        "tcp actions=ct(zone=3,nat,table=1)",
        "table=1,tcp,in_port=1,ct_state=+trk+new actions=output:2",
        "table=1,tcp,in_port=1,ct_state=+trk+est actions=dec_ttl,output:2",
        "table=1,tcp,in_port=2 actions=ct(commit,zone=3)",
    )
    twins.add([f"priority=99,{rule}" for rule in rules])
    for client in (1000, 1001):
        twins.in_kernel = 0
        twins.send([(1, ACK)] * 3, client)
        assert twins.in_kernel == 2
        twins.wait(6)
        twins.send([segment, (1, ACK)], client)
    for _ in range(2):
        twins.wait(11)
    assert not twins.dp.conntrack.absent


def test_a_flow_that_only_the_kernel_uses_is_not_idle(twins):
    twins.add(["priority=9,idle_timeout=1,tcp,in_port=1 actions=output:2"])
    twins.send([(1, ACK)])
    twins.wait(0.5)
    twins.send([(1, ACK)])
    for board in twins.boards:
        board.now += 0.6
        board.settle()
    assert twins.in_kernel == 1 and counters(twins.fast) == counters(twins.plain)
