"""Whatever goes by a course must come out as it would by the tables, and leave the same connections, whoever begins or ends them."""

from random import Random

import pytest

from pyovn.vswitch.conntrack.entry import connections
from pyovn.vswitch.datapath.revalidator import refresh
from pyovn.vswitch.fastpath.course import MAX_MASKS
from tests.vswitch.board import Board, ipv6, make_board, parse_rule, tcp, udp
from tests.vswitch.fastpath.test_shortcuts import counters, make_pair

ACK, SYN, SYN_ACK, FIN_ACK, RST = 0x10, 0x02, 0x12, 0x11, 0x04
FLAGS = (SYN, SYN, SYN_ACK, SYN_ACK, ACK, ACK, ACK, FIN_ACK, RST, 0)
HOSTS = {1: "10.0.0.1", 2: "10.0.0.2", 3: "10.0.1.1"}
FIREWALL = (
    "table=0,priority=1,ip actions=ct(zone=NXM_OF_IN_PORT[],table=1)",
    "table=0,priority=1,ipv6 actions=ct(zone=NXM_OF_IN_PORT[],table=1)",
    "table=1,priority=9,ct_state=+inv+trk actions=drop",
    "table=1,priority=7,ct_state=+est+trk,ct_mark=0x1/0x1 actions=drop",
    "table=1,priority=1,ct_state=+trk actions=ct(commit,zone=NXM_OF_IN_PORT[]),resubmit(,2)",
    "table=2,priority=1,in_port=1 actions=ct(zone=2,table=3)",
    "table=2,priority=1,in_port=2 actions=ct(zone=1,table=3)",
    "table=3,priority=9,ct_state=+inv+trk actions=drop",
    "table=3,priority=5,ct_state=+est+trk actions=resubmit(,4)",
    "table=4,priority=1,in_port=1 actions=dec_ttl,mod_dl_src:02:00:00:00:00:99,output:2",
    "table=4,priority=1,in_port=2 actions=dec_ttl,output:1",
)
"""Two stateful firewalls in a row, as between two machines on one host, each with a zone of its own."""


def beginning(commit: str = "") -> tuple[str, str]:
    """The second firewall lets a new connection in."""
    return (
        f"table=3,priority=4,ct_state=+new+trk,in_port=1 actions=ct(commit,zone=2{commit}),resubmit(,4)",
        f"table=3,priority=4,ct_state=+new+trk,in_port=2 actions=ct(commit,zone=1{commit}),resubmit(,4)",
    )


def random_rules(random: Random) -> list[str]:
    """What a new connection meets."""
    commit = random.choice(("", ",exec(set_field:0x1/0x1->ct_mark)", ",exec(set_field:5->ct_label)", ",nat(src=0.0.0.0)"))
    port = random.choice(("tp_dst=80", "tp_dst=0x50/0xfff0", "tp_src=1001"))
    original = random.choice(("ct_tp_dst=80", "ct_tp_src=1001", "ct_nw_src=10.0.0.2"))
    return [
        f"table=1,priority=8,tcp,ct_state=+new+trk,{port} actions={random.choice(('drop', 'resubmit(,2)', 'output:3'))}",
        *beginning(commit),
        f"table=3,priority=6,tcp,ct_state=+est+trk,ct_nw_proto=6,{original} actions=mod_nw_tos:32,resubmit(,4)",
        "table=3,priority=5,tcp,tp_dst=81,ct_state=+new+trk,in_port=1 actions=ct(commit,zone=2,table=4,nat(src=10.0.0.1:1000-1003))",
    ]


def random_frame(random: Random) -> tuple[str, bytes]:
    """A packet between the first two hosts, of one of many connections."""
    src, dst = random.choice(((1, 2), (2, 1)))
    client, server = random.randrange(1000, 1000 + random.choice((2, 40))), random.choice((80, 81, 443))
    ports = (client, server) if src == 1 else (server, client)
    if random.random() < 0.2:
        frame = udp(HOSTS[src], HOSTS[dst], *ports, bytes(random.choice((0, 30))), ttl=random.choice((64, 64, 1)))
    else:
        frame = tcp(HOSTS[src], HOSTS[dst], *ports, random.choice(FLAGS))
    if random.random() < 0.2:
        frame = ipv6(f"fd00::{src}", f"fd00::{dst}", frame[23], frame[34:])
    return f"p{src}", frame if random.random() < 0.9 else frame[:12] + b"\x81\x00\x00\x07" + frame[12:]


def tracked(board: Board) -> list[tuple[object, ...]]:
    """All connections with everything that is known of them."""
    refresh(board.switch.ofproto, board.now)
    found = connections(board.switch.userspace.conntrack)
    return sorted((each.key, each.answer, each.replied, each.mark, each.label, each.expires, str(each.progress and each.progress.first),
                   str(each.progress and each.progress.second)) for each in found)  # fmt: skip


@pytest.mark.parametrize("seed", range(60))
def test_courses_change_nothing(seed):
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


def test_whoever_begins_like_others_asks_no_table():
    board = make_board("p1", "p2", "p3")
    board.ask(*(parse_rule(rule) for rule in (*FIREWALL, *beginning())))
    ofproto = board.switch.ofproto
    for client in range(1000, 1003):
        asked = ofproto.hits + ofproto.misses
        for port, (src, dst), ports, flags in (
            ("p1", (1, 2), (client, 443), SYN), ("p2", (2, 1), (443, client), SYN_ACK), ("p1", (1, 2), (client, 443), ACK),
            ("p1", (1, 2), (client, 443), FIN_ACK), ("p2", (2, 1), (443, client), FIN_ACK), ("p1", (1, 2), (client, 443), ACK),
        ):  # fmt: skip
            assert len(board.send(port, tcp(HOSTS[src], HOSTS[dst], *ports, flags))) == 1
        if client > 1000:
            assert ofproto.hits + ofproto.misses == asked


def test_courses_of_earlier_flows_do_not_add_up():
    board = make_board("p1", "p2", "p3")
    board.ask(*(parse_rule(rule) for rule in (*FIREWALL, *beginning())))
    for bits in range(1, 33):
        for port in ("tp_src", "tp_dst"):
            mask = 0xFFFF << 16 - bits & 0xFFFF if bits <= 16 else 1 << bits - 17
            board.ask(parse_rule(f"table=1,priority=20,tcp,{port}={0x8000 & mask:#x}/{mask:#x} actions=drop"))
            board.send("p1", tcp(HOSTS[1], HOSTS[2], 1000 + bits, 443, SYN))
    assert 0 < len(board.switch.userspace.ports["p1"].courses) <= MAX_MASKS


@pytest.mark.parametrize("action", ["mod_nw_dst:10.0.0.2", "mod_tp_dst:80"])
def test_a_field_is_set_although_the_first_packet_had_that_value(action):
    warm, cold = pair = make_pair()
    for board in pair:
        board.ask(parse_rule(f"tcp actions={action},output:2"))
    for frame in (tcp(HOSTS[1], HOSTS[2], 1000, 80, SYN), tcp(HOSTS[1], HOSTS[3], 1000, 81, SYN)):
        assert warm.send("p1", frame) == cold.send("p1", frame)


def test_one_port_cannot_take_all_shortcuts():
    board = make_board("p1", "p2", "p3")
    board.ask(parse_rule("actions=output:3"))
    board.switch.userspace.shortcuts.limit = 90
    for port, count in (("p1", 200), ("p2", 5)):
        for client in range(count):
            assert board.send(port, udp(HOSTS[1], HOSTS[2], 1000 + client, 53))
    assert [len(board.switch.userspace.ports[port].shortcuts) for port in ("p1", "p2")] == [80, 5]
