"""The switch takes a run of flow changes as one unit, with the same results as for single messages."""

from __future__ import annotations

import random
from itertools import pairwise

import pytest

from pyovn.core.machine import Opened
from pyovn.core.value import replace
from pyovn.openflow import connection as connections
from pyovn.openflow import message as of
from pyovn.openflow.connection import Connection
from pyovn.openflow.error import Fault
from pyovn.openflow.flow_runs import MAX_RUN, FlowRun
from pyovn.openflow.message_registry import decode, encode
from pyovn.openflow.text.action_text import parse_actions
from pyovn.openflow.versions import OF14, OF15
from pyovn.vswitch.model.bridge import every_rule
from pyovn.vswitch.model.flow_table import TableSettings
from pyovn.vswitch.sessions import dispatch
from pyovn.vswitch.tables.flow_mods import configure_table
from tests.vswitch.board import make_board, parse_rule, udp

COMMIT = of.BundleControl(1, of.BundleKind.COMMIT_REQUEST)
FRAME = udp("10.0.0.1", "10.0.0.2", 1, 2)
FLOW_PARTS = (
    "table",
    "match",
    "priority",
    "actions",
    "cookie",
    "idle_timeout",
    "flags",
    "importance",
    "conjunctions",
    "uses",
)


class Client:
    """A switch, and the bytes of one session with it."""

    def __init__(self, *, reads_runs, version=OF15):
        self.board = make_board("p1", "p2", "p3")
        self.bridge = self.board.switch.ofproto.bridges["br0"]
        self.connection = Connection.accepted()
        if reads_runs:
            self.connection.read_runs()
        self.session = self.board.switch.attach("br0", self.connection.channel)
        self.connection.receive(None, Opened("test"), 0.0)
        self.send(encode(of.Hello((version,)), version, 0))
        self.tapped = []
        self.connection.tap = self.tapped.append

    def send(self, data):
        """Return the bytes of the replies, the packets that were sent, and the numbers of messages that
        were counted.
        """
        received = connections.RECEIVED.count
        served = dispatch.RECEIVED.count
        self.connection.receive(None, data, self.board.now)
        effects = self.board.settle()
        return self.connection.take(), effects, connections.RECEIVED.count - received, dispatch.RECEIVED.count - served

    def flows(self):
        return [[getattr(rule, name) for name in FLOW_PARTS] for rule in every_rule(self.bridge)]


def encoded(messages, version=OF15):
    return b"".join(encode(message, version, xid) for xid, message in enumerate(messages, 1))


def additions(count):
    return [of.BundleAdd(1, parse_rule(f"udp,udp_dst={port} actions=2")) for port in range(1, count + 1)]


def as_deletion(flow):
    return replace(flow, command=of.FlowCommand.DELETE_STRICT, actions=())


def errors(replies):
    return [decode(reply)[1:] for reply in replies if isinstance(decode(reply)[2], of.Error)]


def test_additions_arrive_as_runs_and_count_as_single_messages():
    client = Client(reads_runs=True)
    before = dispatch.RECEIVED.count
    client.connection.receive(None, encoded(additions(MAX_RUN + 3)), 0.0)
    runs = [message for _, message in client.connection.channel.inbox]
    assert [type(run) for run in runs] == [FlowRun, FlowRun]
    client.board.settle()
    assert dispatch.RECEIVED.count - before == MAX_RUN + 3
    client.send(encoded([COMMIT]))
    assert len(client.flows()) == MAX_RUN + 3
    assert client.session.flow_mods.commands == {of.FlowCommand.ADD: MAX_RUN + 3}


def test_strict_deletions_form_runs_of_their_own():
    added = additions(5)
    deleted = [of.BundleAdd(1, as_deletion(each.message)) for each in added[:3]]
    client = Client(reads_runs=True)
    client.connection.receive(None, encoded([*added, *deleted]), 0.0)
    runs = [(run.command, len(run.flows)) for _, run in client.connection.channel.inbox]
    assert runs == [(of.FlowCommand.ADD, 5), (of.FlowCommand.DELETE_STRICT, 3)]
    client.send(encoded([COMMIT]))
    assert [rule.match for rule in every_rule(client.bridge)] == [each.message.match for each in added[3:]]


def test_refused_flow_of_a_run_gets_an_error_that_quotes_its_own_message():
    messages = additions(9)
    messages[4] = of.BundleAdd(1, parse_rule("actions=group:7"))
    client = Client(reads_runs=True)
    replies = client.send(encoded([*messages, COMMIT]))[0]
    own, of_commit = errors(replies)
    assert own == (5, of.Error.of(Fault.OFPBAC_BAD_OUT_GROUP, encode(messages[4], OF15, 5)))
    assert of_commit == (10, of.Error.of(Fault.OFPBFC_MSG_FAILED, encode(COMMIT, OF15, 10)))
    assert not client.flows()


def test_commit_of_runs_leaves_time_for_other_work():
    """BFD and LACP run between the iterations, unless they have a process of their own."""
    client = Client(reads_runs=True)
    client.send(encoded(additions(20 * MAX_RUN)))
    client.board.steps_per_share(1)
    client.connection.receive(None, encoded([COMMIT]), 0.0)
    inserted = [0]
    while not client.flows():
        client.board.switch.tick(0.0)
        inserted.append(len(client.bridge.by_cookie.get(0, ())))
    steps = [later - earlier for earlier, later in pairwise(inserted)]
    assert max(steps) <= 2 * MAX_RUN


PLAIN = (
    "2",
    "3",
    "drop",
    "resubmit(,1)",
    "conjunction(1,1/2)",
    "conjunction(1,2/2)",
    "load:1->reg0[],2",
    "ct(commit,table=2)",
)
CHECKED = (
    "group:1",
    "group:2",
    "clone(group:1)",
    "goto_table:1",
    "move:reg0[]->tun_metadata0[0..31]",
    "learn(table=2,delete_learned,cookie=1,eth_type=0x800)",
)
OTHERS = (
    of.BundleControl(1, of.BundleKind.OPEN_REQUEST),
    of.BundleControl(1, of.BundleKind.CLOSE_REQUEST),
    of.BundleControl(1, of.BundleKind.DISCARD_REQUEST),
    of.BundleControl(2, of.BundleKind.COMMIT_REQUEST),
    of.BundleAdd(1, of.FlowMod(command=of.FlowCommand.DELETE, table=1)),
    of.BundleAdd(1, of.PacketOut(FRAME, parse_actions("resubmit(,0)"))),
    of.BarrierRequest(),
)


def random_message(dice, odd_share):
    """Mostly an addition or deletion that can be part of a run."""
    if dice.random() < odd_share:
        return dice.choice(OTHERS)
    match = (
        f"table={dice.randrange(3)},priority={dice.randrange(3)},cookie={dice.randrange(3)},udp,"
        f"udp_dst={dice.randrange(30)}"
    )
    if dice.random() < 0.5:
        match += f",metadata={dice.randrange(2)}"
    if dice.random() < odd_share / 2:
        match += ",tun_metadata0=1"
    actions = dice.choice(CHECKED if dice.random() < odd_share else PLAIN)
    flow = parse_rule(f"{match} actions={actions}")
    if dice.random() < 0.3:
        flow = as_deletion(flow)
    if dice.random() < odd_share:
        change = dice.choice(({"idle_timeout": 9}, {"flags": 1}, {"importance": 3}, {"table": 254}, {"cookie_mask": 1}))
        flow = replace(flow, **change)
    if dice.random() < odd_share:
        return dice.choice((of.BundleAdd(2, flow), of.BundleAdd(1, flow, of.BundleFlag.ATOMIC)))
    return of.BundleAdd(1, flow)


def random_bundle(dice, version):
    """The bytes of a bundle and its commit. Some bundles have unusual messages, and some of those are damaged."""
    odd_share = dice.choice((0, 0.02, 0.02, 0.2))
    frames = []
    for xid in range(1, dice.randrange(2, 80)):
        frame = bytearray(encode(random_message(dice, odd_share), version, xid))
        if dice.random() < odd_share:
            frame[dice.randrange(4, len(frame))] ^= 1 << dice.randrange(8)
        frames.append(frame)
    return b"".join(frames) + encode(COMMIT, version, 100)


@pytest.mark.parametrize("seed", range(12))
def test_runs_have_the_same_results_as_single_messages(seed):
    dice = random.Random(seed)
    version = dice.choice((OF14, OF15))
    fast = Client(reads_runs=True, version=version)
    single = Client(reads_runs=False, version=version)
    for client in (fast, single):
        client.board.ask(of.GroupMod(of.GroupCommand.ADD, 1))
        if seed % 4 == 1:
            configure_table(client.board.switch.ofproto, client.bridge, 1, TableSettings(limit=40), 0.0)
        if seed % 4 == 2:
            client.board.ask(of.FlowMonitorRequest((of.FlowMonitor(1),)))
    for _ in range(10):
        data = random_bundle(dice, version)
        while data:
            size = dice.choice((50, 1000, 16384))
            assert fast.send(data[:size]) == single.send(data[:size])
            data = data[size:]
        assert fast.flows() == single.flows()
        assert fast.board.send("p1", FRAME) == single.board.send("p1", FRAME)
        assert fast.board.channel().take() == single.board.channel().take()
    assert fast.session.flow_mods.commands == single.session.flow_mods.commands
    assert b"".join(fast.tapped) == b"".join(single.tapped)
