"""Conntrack commits in the switch: NAT finds a free tuple if one exists, and a packet whose commit fails is dropped and
counted.
"""

from __future__ import annotations

import pytest

from pyovn.core import coverage
from pyovn.packet import ipv4, slot
from pyovn.packet.flow import parse_flow
from pyovn.vswitch.commands.contents import COMMANDS
from pyovn.vswitch.conntrack.table import DNAT, SNAT
from tests.vswitch import board as boards
from tests.vswitch.conntrack.frames import ECHO, icmp, tcp, udp
from tests.vswitch.conntrack.replies import answer

CLIENT = 1
SERVER = 2
VIP = 8
OTHER_VIP = 9
TELL_STATE = "move:NXM_NX_CT_STATE[0..15]->NXM_OF_ETH_DST[0..15]"


def make(*rules):
    board = boards.make_board("p1", "p2")
    board.add(*rules)
    return board


def command(board, name, *words):
    "".join(next(each for each in COMMANDS if each.name == name).answer(board.switch, list(words), board.now))


def sources(board, frames):
    """Send frames in on p1, and return the source host number and port of each frame that leaves."""
    flows = [parse_flow(out) for frame in frames for _, out in board.send("p1", frame)]
    return [(flow[slot.NW_SRC] & 0xFF, flow[slot.TP_SRC]) for flow in flows]


def datagrams(ports):
    return [udp(4, CLIENT, SERVER, port, 53) for port in ports]


COMMITS = {
    "then output": ["udp actions=ct(commit,zone=1),2"],
    "then a table": ["udp actions=ct(commit,zone=1,table=1)", "table=1 actions=2"],
    "with NAT": ["udp actions=ct(commit,zone=1,nat(src=10.0.0.9),table=1)", "table=1 actions=2"],
    "after a look-up": ["udp actions=ct(zone=1,table=1)", "table=1,udp,ct_state=+trk+new actions=ct(commit,zone=1),2"],
    "before another zone": [
        "udp actions=ct(zone=1,table=1)",
        "table=1,udp actions=ct(commit,zone=1),ct(zone=2,table=2)",
        "table=2,udp actions=2",
    ],
}


@pytest.mark.parametrize("rules", COMMITS.values(), ids=COMMITS)
def test_new_connections_over_the_zone_limit_are_dropped_until_entries_are_freed(rules):
    board = make(*rules)
    before = coverage.ALL["conntrack_zone_full"].count
    command(board, "dpctl/ct-set-limits", "zone=1,limit=10")
    assert [port for _, port in sources(board, datagrams(range(2000, 2030)))] == list(range(2000, 2010))
    # Add a flow to invalidate the caches, so that the next packet hits the limit without a cached entry.
    board.add("priority=40000,udp,tp_dst=7 actions=drop")
    assert sources(board, datagrams([3000] * 20)) == []
    assert coverage.ALL["conntrack_zone_full"].count - before == 40
    command(board, "dpctl/flush-conntrack")
    assert len(sources(board, datagrams([3000, 3001]))) == 2


def test_no_fragment_is_forwarded_if_the_commit_fails():
    board = make("ip actions=ct(commit,zone=1,nat(src=10.0.0.9:5000)),2")

    def fragments(port):
        whole = boards.udp("10.0.0.1", "10.0.0.2", port, 53, bytes(2000))
        packet = ipv4.parse(whole[14:])
        parts = (0x2000, packet.payload[:1400]), (1400 // 8, packet.payload[1400:])
        return [whole[:14] + ipv4.build(packet._replace(fragment=field, payload=part)) for field, part in parts]

    assert [address for address, _ in sources(board, fragments(2000))] == [9, 9]
    assert sources(board, fragments(2001)) == []


@pytest.mark.parametrize("flag", ["", ",random", ",hash"])
@pytest.mark.parametrize(("addresses", "tuples"), [("10.0.0.9", 300), ("10.0.0.8-10.0.0.9", 600)])
def test_nat_uses_every_tuple_of_its_range(addresses, tuples, flag):
    board = make(f"udp actions=ct(commit,zone=1,nat(src={addresses}:10000-10299{flag}),table=1)", "table=1 actions=2")
    before = coverage.ALL["conntrack_nat_exhausted"].count
    left = sources(board, datagrams(range(2000, 2020 + tuples)))
    assert len(left) == len(set(left)) == tuples
    assert all(address in (8, 9) and 10000 <= port < 10300 for address, port in left)
    assert coverage.ALL["conntrack_nat_exhausted"].count - before == 20
    board.now += 2
    command(board, "dpctl/flush-conntrack", "ct_nw_proto=17,ct_tp_src=2007")
    assert sources(board, datagrams([3000, 3001])) == [left[7]]


@pytest.mark.parametrize("first", [SERVER, OTHER_VIP])
@pytest.mark.parametrize("protocol", ["tcp", "udp", "icmp"])
@pytest.mark.parametrize(("family", "match", "backend"), [(4, "ip", "10.0.0.2:80"), (6, "ipv6", "[fc00::2]:80")])
def test_dnat_also_translates_the_source_port_if_the_reply_tuple_collides(family, match, backend, protocol, first):
    board = make(
        f"in_port=1,{match} actions=ct(commit,zone=1,nat(dst={backend}),table=1)",
        f"in_port=2,{match} actions=ct(zone=1,nat,table=1)",
        f"table=1,in_port=1 actions={TELL_STATE},2",
        "table=1,in_port=2 actions=1",
    )

    def request(target):
        if protocol == "icmp":
            return icmp(family, CLIENT, target, (ECHO[family], 0), b"\1\2\0\1ping")
        return (
            udp(family, CLIENT, target, 40000, 80) if protocol == "udp" else tcp(family, CLIENT, target, (40000, 80), 2)
        )

    arrived = {target: board.send("p1", request(target))[0][1] for target in (first, VIP)}
    assert arrived[VIP][5] & (SNAT | DNAT) == SNAT | DNAT
    for target, frame in arrived.items():
        assert board.send("p2", answer(family, frame)) == [("p1", answer(family, request(target)))]
