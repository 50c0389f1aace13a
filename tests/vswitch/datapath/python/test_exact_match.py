"""The exact-match cache must give the same result as the megaflows, however the tables, connections and
packets change.
"""

from ipaddress import ip_address
from random import Random
from struct import unpack_from

import pytest

from pyovn.vswitch.conntrack.table import BAD_CHECKSUM
from pyovn.vswitch.datapath.python import forward
from tests.vswitch.board import icmp, make_board, parse_rule, tcp, udp
from tests.vswitch.datapath.python.twin_switches import ACK, PORTS, counters, make_pair

pytestmark = [pytest.mark.long, pytest.mark.essential]

HOSTS = ("10.0.0.1", "10.0.0.2", "10.0.1.1")
MARKING = "table=1,priority=6,tcp,ct_state=+est+trk actions=ct(commit,zone=1,exec(set_field:1->ct_mark)),resubmit(,2)"
SYN = 0x02
SYN_ACK = 0x12
FIN_ACK = 0x11
RST = 0x04


def random_rules(random: Random) -> list[str]:
    """A random pipeline with conntrack, header rewrites, NAT and `check_pkt_larger`."""
    extras = (
        "",
        "dec_ttl,",
        "mod_dl_src:02:00:00:00:00:99,",
        "mod_nw_tos:32,",
        "mod_vlan_vid:7,",
        "strip_vlan,",
        "ct_clear,",
    )
    extras += ("mod_nw_dst:10.0.0.2,", "mod_tp_dst:80,")
    rules = [
        "table=0,priority=1,ip actions=ct(zone=1,nat,table=1)",
        f"table=0,priority=2,udp,tp_dst={random.choice((53, 80))} actions={random.choice(extras)}resubmit(,2)",
        "table=1,priority=9,ct_state=+inv+trk actions=drop",
        "table=1,priority=8,ct_state=+est+trk,ct_mark=0x1/0x1 actions=drop",
        "table=1,priority=5,ct_state=+est+trk actions=resubmit(,2)",
    ]
    new = random.choice(
        ("", f"nat(src=10.9.0.{random.randrange(1, 4)})", f"nat(dst=10.0.1.{random.randrange(1, 4)}:80)")
    )
    for port in range(1, len(PORTS) + 1):
        rules.append(
            f"table=1,priority=4,ct_state=+new+trk,in_port={port} "
            f"actions=ct(commit,zone=1,table=2{',' * bool(new)}{new})"
        )
        way = random.choice((*"123", "NORMAL", "resubmit(,3)"))
        rules.append(
            f"table=2,priority={port},in_port={port} actions={random.choice(extras)}{random.choice(extras)}output:{way}"
            if len(way) == 1
            else f"table=2,priority={port},in_port={port} actions={random.choice(extras)}{way}"
        )
        rules.append(
            f"table=2,priority={10 + port},ip,nw_ttl={random.choice((1, 63))} "
            f"actions={random.choice(extras)}output:{port}"
        )
    rules.append(f"table=3,priority=1 actions=check_pkt_larger(80)->reg0[0],resubmit(,{random.choice((4, 5))})")
    rules += [
        "table=4,reg0=1/1 actions=output:2",
        "table=4,reg0=0/1 actions=output:3",
        "table=5 actions=output:1,output:2",
    ]
    return rules


def random_frame(random: Random) -> bytes:
    """A frame from a small set of connections, so that most frames hit the cache."""
    src = random.choice(HOSTS)
    dst = random.choice((*HOSTS, "10.9.0.1"))
    sport = random.choice((1000, 1001))
    dport = random.choice((53, 80, 81))
    if random.random() < 0.3:
        sport, dport = dport, sport
    kind = random.random()
    if kind < 0.5:
        frame = tcp(src, dst, sport, dport, random.choice((ACK, ACK, ACK, ACK, SYN, SYN_ACK, FIN_ACK, RST, 0)))
    elif kind < 0.9:
        frame = udp(src, dst, sport, dport, bytes(random.choice((0, 8, 70))), ttl=random.choice((64, 64, 1)))
        frame = frame if random.random() < 0.8 else frame[:40] + bytes(2) + frame[42:]
    else:
        frame = icmp(src, dst, random.choice((0, 8)))
    return frame if random.random() < 0.8 else frame[:12] + b"\x81\x00\x00\x07" + frame[12:]


@pytest.mark.sampled(step=3)
@pytest.mark.parametrize("seed", range(60))
def test_exact_match_cache_gives_the_same_frames_and_counters_as_the_megaflows(seed):
    random = Random(seed)
    pair = make_pair()
    rules = random_rules(random)
    for board in pair:
        board.ask(*(parse_rule(rule) for rule in rules))
    pool = [(random.choice(PORTS), random_frame(random)) for _ in range(12)]
    for step in range(300):
        port, frame = random.choice(pool)
        if random.random() < 0.1:
            port = random.choice(pool)[0]
            frame = random_frame(random)
        out = [board.send(port, frame) for board in pair]
        assert out[0] == out[1], f"step {step}: {port} {frame.hex()}"
        if random.random() < 0.03:
            change = random.choice((random_rules(random)[-4], MARKING))
            for board in pair:
                board.ask(parse_rule(change))
        if random.random() < 0.05:
            for board in pair:
                board.now += 7.0
                board.settle()
    assert counters(pair[0]) == counters(pair[1])


class PatternRecorder:
    """Wraps an `ExactMatchCache` and records the packets that `forward_by_pattern` forwards.

    A wrapper is needed because calls within a compiled module cannot be patched.
    """

    def __init__(self, cache, forwarded):
        self._cache = cache
        self._forwarded = forwarded

    def __getattr__(self, name):
        return getattr(self._cache, name)

    def forward_by_pattern(self, *arguments):
        if is_forwarded := self._cache.forward_by_pattern(*arguments):
            self._forwarded.append(arguments)
        return is_forwarded


@pytest.mark.sampled(step=3)
@pytest.mark.parametrize("seed", range(30))
def test_cache_entries_copied_from_another_connection_give_the_same_result_as_megaflows(seed):
    """Run many short connections between two hosts through two zones, with occasional bad flags, marks and a full
    table.
    """
    random = Random(seed)
    pair = make_pair()
    repeated = []
    for board in pair:
        board.switch.userspace.cache = PatternRecorder(board.switch.userspace.cache, repeated)
    show = "move:ct_state[0..7]->eth_src[0..7],move:ct_mark[0..7]->eth_src[8..15]"
    nat = random.choice(("", ",nat(src)"))
    for board in pair:
        board.switch.userspace.conntrack.max_connections = 1000 if seed % 3 else 40
        board.add(
            "ip actions=ct(zone=1,table=1)",
            f"table=1,priority=1,ip actions={show},ct(zone=2,nat,table=2)",
            f"table=1,priority=2,ip,ct_state=+new+trk,in_port=1 actions=ct(commit,zone=1{nat}),dec_ttl,"
            "ct(zone=2,table=2)",
            "table=2,priority=1,ip actions=move:ct_state[0..7]->eth_dst[0..7],move:ct_mark[0..7]->eth_dst[8..15],3",
            f"table=2,priority=2,ip,ct_state=+new+trk actions=ct(commit,zone=2{nat},exec(set_field:4->ct_mark)),2",
            "table=2,priority=4,udp,ct_state=+est+trk,ct_nw_proto=17,ct_tp_dst=81 actions=1",
            "table=2,priority=5,tcp,ct_state=+new+trk,ct_nw_proto=6,ct_tp_src=2/2,ct_tp_dst=81 actions=3",
            "table=2,priority=3,tcp,tp_src=0/3,ct_state=+est+trk "
            "actions=ct(commit,zone=2,exec(set_field:5->ct_mark)),2",
        )
    for _ in range(80):
        ends = [("p1", HOSTS[0], random.randrange(1000, 1016)), ("p2", HOSTS[1], random.choice((80, 81)))]
        is_tcp = random.random() < 0.7
        for turn, flags in enumerate((SYN, SYN_ACK, ACK, ACK, FIN_ACK, FIN_ACK, ACK)[: random.randrange(1, 8)]):
            (port, src, sport), (_, dst, dport) = ends if (turn % 2 == 0) == (random.random() < 0.95) else ends[::-1]
            sent = flags if random.random() < 0.9 else random.choice((SYN, SYN_ACK, ACK, FIN_ACK, RST, 0))
            frame = tcp(src, dst, sport, dport, sent) if is_tcp else udp(src, dst, sport, dport)
            assert pair[0].send(port, frame) == pair[1].send(port, frame)
        pause = random.choice((0, 0, 0, 0, 1, 11))
        for board in pair:
            board.now += pause
        ours, theirs = (list(filter(None, board.switch.userspace.connections.dump(None, board.now))) for board in pair)
        assert sorted(ours) == sorted(theirs)
    assert counters(pair[0]) == counters(pair[1]) and sum(found is not None for found in repeated) > 10


def translating(nat: str) -> list[str]:
    """The flows of a firewall and a router that applies this NAT to connections from the first port."""
    return [
        "ip actions=ct(zone=1,nat,table=1)",
        (
            "table=1,priority=2,ip,ct_state=+new+trk,in_port=1 actions=ct(commit,zone=2),ct(commit,zone=1,"
            f"nat({nat}),table=2)"
        ),
        "table=1,priority=1,ip actions=move:ct_state[0..7]->eth_src[0..7],ct(zone=2,table=2)",
        "table=2,ip actions=move:ct_state[0..7]->eth_dst[0..7],3",
    ]


def ends_of_reply(frame: bytes) -> tuple[str, str, int, int]:
    src, dst, sport, dport = unpack_from(">IIHH", frame, 26)
    return str(ip_address(dst)), str(ip_address(src)), dport, sport


TRANSLATIONS = (
    "src=10.9.0.1", "src=10.9.0.1-10.9.0.2", "src=10.9.0.1:1000-1004", "src=10.9.0.1,random", "src=10.0.0.1",
    "dst=10.0.1.1", "dst=10.0.1.1-10.0.1.2", "dst=10.0.1.1:80", "dst=10.0.1.1:80-81",
)  # fmt: skip


@pytest.mark.sampled(step=3)
@pytest.mark.parametrize("nat", TRANSLATIONS)
@pytest.mark.parametrize("seed", range(3))
def test_cache_entries_copied_from_another_connection_give_the_same_result_with_nat(nat, seed):
    """Two clients and two servers use only a few ports, so that translations collide."""
    random = Random(seed)
    pair = make_pair()
    for board in pair:
        board.add(*translating(nat))
    for _ in range(150):
        ports = random.choice((80, *range(1000, 1008))), random.choice((80, 80, 81, 82))
        ends = [(random.choice(HOSTS[:2]), random.choice(("10.0.1.1", "10.0.1.2")), *ports)]
        is_tcp = random.random() < 0.5
        for turn, flags in enumerate((SYN, SYN_ACK, ACK, ACK, FIN_ACK, FIN_ACK, ACK)[: random.randrange(1, 8)]):
            frame = tcp(*ends[turn % 2], flags) if is_tcp else udp(*ends[turn % 2])
            sent, expected = (board.send(PORTS[turn % 2], frame) for board in pair)
            assert sent == expected
            if not sent:
                break
            ends.append(ends_of_reply(sent[0][1]))
        pause = random.choice((0,) * 30 + (31,))
        for board in pair:
            board.now += pause
        ours, theirs = (list(filter(None, board.switch.userspace.connections.dump(None, board.now))) for board in pair)
        assert sorted(ours) == sorted(theirs)
    assert counters(pair[0]) == counters(pair[1])


@pytest.mark.parametrize("nat", ["src=10.9.0.1", "dst=10.0.1.2", "dst=10.0.1.2:80"])
def test_only_the_first_nat_connection_between_two_hosts_goes_through_the_megaflows(nat, monkeypatch):
    board = make_board(*PORTS)
    passed = set()
    enter = forward._by_megaflows
    board.add(*translating(nat))
    monkeypatch.setattr(forward, "_by_megaflows", lambda *arguments: (passed.add(port), enter(*arguments)))
    for port in range(1000, 1004):
        ends = HOSTS[0], HOSTS[2], port, 80
        for turn in range(4):
            ((_, frame),) = board.send(PORTS[turn % 2], udp(*ends))
            ends = ends_of_reply(frame)
    assert passed == {1000}


def test_packet_with_a_bad_checksum_is_counted_once_when_its_connection_is_cached():
    board = make_board(*PORTS)
    frame = udp(HOSTS[0], HOSTS[1], 1000, 80)
    board.add("ip actions=ct(commit,zone=1),2")
    before = BAD_CHECKSUM.count
    for each in (frame, frame, frame, frame[:-1] + b"?"):
        board.send("p1", each)
    assert BAD_CHECKSUM.count == before + 1


def test_mac_flood_does_not_evict_the_cache_entries_of_other_hosts():
    """On a learning switch, a flood of more new MAC addresses than the table holds must not evict two other hosts'
    cache entries.
    """
    board = make_board(*PORTS)
    board.ask(parse_rule("actions=NORMAL"))
    there = udp("10.0.0.1", "10.0.0.2", 1, 2)
    back = udp("10.0.0.2", "10.0.0.1", 2, 1)
    back = back[6:12] + back[:6] + back[12:]
    for _ in range(2):
        board.send("p1", there)
        board.send("p2", back)
    kept = [entry.chain for port in PORTS for entry in board.switch.userspace.ports[port].entries.values()]
    assert len(kept) == 2
    for number in range(1000, 22_000):
        board.send("p3", there[:6] + number.to_bytes(6, "big") + b"\x88\xb5" + bytes(46))
    assert all(chain.exit for chain in kept)
    board.send("p3", back)
    board.settle()
    assert not any(chain.exit for chain in kept), "a moved MAC address must invalidate its cache entries"
