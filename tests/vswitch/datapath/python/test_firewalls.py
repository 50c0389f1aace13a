"""With two stateful firewalls, the exact-match cache must give the same output and conntrack entries as the
megaflows.
"""

from random import Random

import pytest

from pyovn.vswitch.conntrack.entry import add, connections, flush
from pyovn.vswitch.datapath.ebpf.connections import pack, unpack
from pyovn.vswitch.datapath.ebpf.program import tcp as tcp_tracking
from pyovn.vswitch.datapath.python import exact_match, forward
from pyovn.vswitch.datapath.revalidator import purge
from tests.conntrack_oracle.packets import packets_of
from tests.conntrack_oracle.scripts import Step, script_of
from tests.vswitch.board import ethernet, ipv6, make_board, parse_rule, tcp, udp
from tests.vswitch.conntrack import frames
from tests.vswitch.datapath.python.twin_switches import FIREWALL, beginning, counters, make_pair, tracked

pytestmark = [pytest.mark.long, pytest.mark.essential]

ACK = 0x10
SYN = 0x02
SYN_ACK = 0x12
FIN_ACK = 0x11
RST = 0x04
FLAGS = (SYN, SYN, SYN_ACK, SYN_ACK, ACK, ACK, ACK, FIN_ACK, RST, 0)
HOSTS = {1: "10.0.0.1", 2: "10.0.0.2", 3: "10.0.1.1"}


def random_rules(random: Random) -> list[str]:
    """Random flows that decide how new connections are treated: dropped, marked, labeled or translated."""
    commit = random.choice(
        ("", ",exec(set_field:0x1/0x1->ct_mark)", ",exec(set_field:5->ct_label)", ",nat(src=0.0.0.0)")
    )
    port = random.choice(("tp_dst=80", "tp_dst=0x50/0xfff0", "tp_src=1001"))
    original = random.choice(("ct_tp_dst=80", "ct_tp_src=1001", "ct_nw_src=10.0.0.2"))
    return [
        (
            f"table=1,priority=8,tcp,ct_state=+new+trk,{port} "
            f"actions={random.choice(('drop', 'resubmit(,2)', 'output:3'))}"
        ),
        *beginning(commit),
        f"table=3,priority=6,tcp,ct_state=+est+trk,ct_nw_proto=6,{original} actions=mod_nw_tos:32,resubmit(,4)",
        (
            "table=3,priority=5,tcp,tp_dst=81,ct_state=+new+trk,in_port=1 actions=ct(commit,zone=2,table=4,"
            "nat(src=10.0.0.1:1000-1003))"
        ),
    ]


def random_frame(random: Random) -> tuple[str, bytes]:
    """A random frame between the first two hosts, from one of many connections, and its input port."""
    src, dst = random.choice(((1, 2), (2, 1)))
    client = random.randrange(1000, 1000 + random.choice((2, 40)))
    server = random.choice((80, 81, 443))
    ports = (client, server) if src == 1 else (server, client)
    if random.random() < 0.2:
        frame = udp(HOSTS[src], HOSTS[dst], *ports, bytes(random.choice((0, 30))), ttl=random.choice((64, 64, 1)))
    else:
        frame = tcp(HOSTS[src], HOSTS[dst], *ports, random.choice(FLAGS))
    if random.random() < 0.2:
        frame = ipv6(f"fd00::{src}", f"fd00::{dst}", frame[23], frame[34:])
    return f"p{src}", frame if random.random() < 0.9 else frame[:12] + b"\x81\x00\x00\x07" + frame[12:]


@pytest.mark.sampled(step=3)
@pytest.mark.parametrize("seed", range(60))
def test_exact_match_cache_gives_the_same_frames_and_conntrack_entries_as_the_megaflows(seed):
    random = Random(seed)
    pair = make_pair()
    for board in pair:
        board.ask(*(parse_rule(rule) for rule in FIREWALL))
    for step in range(400):
        if step % 100 == 0:
            rules = random_rules(random)
            for board in pair:
                board.ask(*(parse_rule(rule) for rule in rules))
        port, frame = random_frame(random)
        out = [board.send(port, frame) for board in pair]
        assert out[0] == out[1], f"step {step}: {port} {frame.hex()}"
        if random.random() < 0.02:
            later = random.choice((1.0, 31.0))
            for board in pair:
                board.now += later
                board.settle()
    assert counters(pair[0]) == counters(pair[1])
    assert tracked(pair[0]) == tracked(pair[1])


def test_exact_match_cache_agrees_with_the_megaflows_on_random_conversations_in_two_zones():
    """In these scripts, the entries of a connection in the two zones mostly share one TCP window state (see
    `CtEntry.twin`).
    """
    pair = make_pair()
    twins = set()
    for board in pair:
        board.ask(*(parse_rule(rule) for rule in (*FIREWALL, *beginning())))
    for seed in range(60):
        for step in (each for each in script_of(seed).steps if isinstance(each, Step) and not each.fault):
            ends = step.ends._replace(src=1, dst=2, sport=1000 + seed)
            is_reply, (packet, *fragments) = packets_of(step._replace(ends=ends), ends, 0)
            frame = ethernet(1, 2, 0x0800 if ends.family == 4 else 0x86DD, packet)
            assert fragments or pair[0].send(f"p{1 + is_reply}", frame) == pair[1].send(f"p{1 + is_reply}", frame), (
                f"seed {seed}"
            )
            twins |= {each for each in connections(pair[0].switch.userspace.conntrack) if each.twin and each.assured}
        assert tracked(pair[0]) == tracked(pair[1]), f"seed {seed}"
    assert len(twins) > 20


def test_connections_taken_over_from_the_ebpf_datapath_keep_working_with_the_cache():
    pair = make_pair()

    def send(sender, flags):
        frame = tcp(HOSTS[sender], HOSTS[3 - sender], *((1000, 443) if sender == 1 else (443, 1000)), flags)
        assert [len(board.send(f"p{sender}", frame)) for board in pair] == [1, 1]

    for board in pair:
        board.ask(*(parse_rule(rule) for rule in (*FIREWALL, *beginning())))
    for segment in ((1, SYN), (2, SYN_ACK), (1, ACK)):
        send(*segment)
    for board in pair:
        tracker = board.switch.userspace.conntrack
        slots = pack(connections(tracker))
        flush(tracker, lambda connection: True)
        for connection in unpack(slots, board.now):
            add(tracker, connection, board.now)
        purge(board.switch.ofproto)
    for segment in ((1, ACK), (1, ACK), (2, ACK), (2, FIN_ACK)):
        send(*segment)
    assert tracked(pair[0]) == tracked(pair[1])


def test_only_the_tcp_handshake_goes_through_the_megaflows(monkeypatch):
    board = make_board("p1", "p2", "p3")
    passed = []
    enter = forward._by_megaflows
    board.ask(*(parse_rule(rule) for rule in (*FIREWALL, *beginning())))
    monkeypatch.setattr(forward, "_by_megaflows", lambda *arguments: (passed.append(flags), enter(*arguments)))
    for sender, flags in ((1, SYN), (2, SYN_ACK), (1, ACK), (1, ACK), (2, ACK), (1, FIN_ACK), (2, FIN_ACK), (1, ACK)):
        ports = (1000, 443) if sender == 1 else (443, 1000)
        assert len(board.send(f"p{sender}", tcp(HOSTS[sender], HOSTS[3 - sender], *ports, flags))) == 1
    assert passed == [SYN, SYN_ACK, ACK]


def test_ordinary_segments_after_the_handshake_use_tcp_header_prediction(monkeypatch):
    board = make_board("p1", "p2", "p3")
    tracked_in_full = []
    advance = tcp_tracking.advance
    board.ask(*(parse_rule(rule) for rule in (*FIREWALL, *beginning())))
    monkeypatch.setattr(
        tcp_tracking, "advance", lambda *arguments: (tracked_in_full.append(flags), advance(*arguments))[1]
    )
    handshake = (1, SYN, 0), (2, SYN_ACK, 0), (1, ACK, 0)
    for client in (1000, 1001):
        tracked_in_full.clear()
        numbers = {1: 100, 2: 0xF0000000}
        for sender, flags, size in (
            *handshake,
            (1, ACK, 9),
            (2, ACK, 0),
            (2, ACK, 9),
            (2, FIN_ACK, 0),
            (1, FIN_ACK, 0),
            (2, ACK, 0),
        ):
            ports = (client, 443) if sender == 1 else (443, client)
            frame = frames.tcp(
                4, sender, 3 - sender, ports, flags, seq=numbers[sender], ack=numbers[3 - sender], size=size
            )
            assert len(board.send(f"p{sender}", frame)) == 1
            numbers[sender] += size + (flags != ACK)
    assert tracked_in_full == [SYN_ACK, ACK]


@pytest.mark.parametrize("action", ["mod_nw_dst:10.0.0.2", "mod_tp_dst:80"])
def test_cached_set_field_also_applies_when_the_first_packet_already_had_the_value(action):
    warm, cold = pair = make_pair()
    for board in pair:
        board.ask(parse_rule(f"tcp actions={action},output:2"))
    for frame in (tcp(HOSTS[1], HOSTS[2], 1000, 80, SYN), tcp(HOSTS[1], HOSTS[3], 1000, 81, SYN)):
        assert warm.send("p1", frame) == cold.send("p1", frame)


def test_cache_has_a_size_limit_per_port_and_is_cleared_periodically(monkeypatch):
    monkeypatch.setattr(exact_match, "MAX_ENTRIES", 90)
    board = make_board("p1", "p2", "p3")
    board.ask(parse_rule("actions=output:3"))
    for port, count in (("p2", 5), ("p1", 200)):
        for client in range(count):
            assert board.send(port, udp(HOSTS[1], HOSTS[2], 1000 + client, 53))
    entries = [board.switch.userspace.ports[port].entries for port in ("p1", "p2")]
    assert list(map(len, entries)) == [20, 5]
    board.now += 2 * exact_match.LIFE_S
    board.settle()
    assert not any(entries)
