"""Conntrack holds fragments until their datagram is complete, within limits on time and number."""

from __future__ import annotations

from struct import pack

import pytest

from pyovn.vswitch.commands.command import CommandRefused
from pyovn.vswitch.commands.fragments import COMMANDS
from pyovn.vswitch.conntrack import entry as conntrack
from pyovn.vswitch.conntrack.fragments import LIFE_S, MAX_WAITING
from tests.vswitch.board import Board, address, ethernet, make_board, parse_rule, udp
from tests.vswitch.conntrack import frames as samples
from tests.vswitch.fragments import (
    DATAGRAM_6,
    FRAGMENT,
    HOSTS,
    LONG,
    MALFORMED,
    ONE,
    STATEFUL,
    THREE,
    TWO,
    UDP,
    A,
    B,
    any_fragment,
    fragment,
    whole,
)

VIP = "10.0.0.9"
SYN = 2


FIRST = fragment(LONG, 0, 64)
SECOND = fragment(LONG, 64, 128)
LAST = fragment(LONG, 128, None)

HOP_BY_HOP = 0
DESTINATION = 60


def fragment6(start: int, end: int | None, *before: int, behind: tuple[int, ...] = ()) -> bytes:
    """A fragment of an IPv6 datagram. The extension headers in `before` precede the fragment header.
    Those in `behind` are fragmented.
    """
    payload = b"".join(_extension(following) for following in (*behind, UDP)[1:]) + DATAGRAM_6
    part = payload[start:end]
    chain = (*before, FRAGMENT)
    headers = b"".join(_extension(following) for following in chain[1:])
    headers += pack(">BBHI", (*behind, UDP)[0], 0, start | (end is not None), 7)
    return ethernet(2, 4, 0x86DD, pack(">IHBB", 6 << 28, len(headers + part), chain[0], 64) + HOSTS + headers + part)


def _extension(following: int) -> bytes:
    """An IPv6 extension header that holds only padding (RFC 8200, 4.2)."""
    return bytes((following, 0, 1, 4, 0, 0, 0, 0))


def stateful(*rules: str) -> Board:
    board = make_board("p1", "p2", "p3")
    assert board.ask(*map(parse_rule, rules or STATEFUL)) == []
    return board


def joined(sent: list[tuple[str, bytes]]) -> tuple[str, bytes | None]:
    """The single port through which the fragments left, and the reassembled frame."""
    (port,) = {port for port, _ in sent}
    return port, whole([frame for _, frame in sent])


def count(board: Board) -> int:
    return len(list(conntrack.connections(board.switch.userspace.conntrack)))


@pytest.mark.parametrize(
    "arrivals",
    [
        [FIRST, SECOND, LAST],
        [LAST, SECOND, FIRST],
        [SECOND, FIRST, LAST],
        [FIRST, FIRST, LAST, LAST, SECOND],
        [fragment6(0, 64), fragment6(64, None)],
        [fragment6(64, None), fragment6(0, 64)],
        [fragment6(0, 64, HOP_BY_HOP, DESTINATION), fragment6(64, None, HOP_BY_HOP, DESTINATION)],
        [fragment6(0, 64, HOP_BY_HOP), fragment6(64, None)],
        [fragment6(0, 64, behind=(DESTINATION,)), fragment6(64, None, behind=(DESTINATION,))],
    ],
)
def test_fragments_are_forwarded_once_the_datagram_is_complete(arrivals: list[bytes]) -> None:
    board = stateful()
    for frame in arrivals[:-1]:
        assert board.send("p1", frame) == []
        assert count(board) == 0
    sent = board.send("p1", arrivals[-1])
    assert joined(sent) == ("p2", whole(arrivals))
    assert max(len(frame) for _, frame in sent) <= max(map(len, arrivals))
    assert count(board) == 1


@pytest.mark.parametrize(
    "wrong",
    [
        fragment(LONG, 56, 128),
        fragment(LONG, 64, 136),
        fragment(LONG, 0, 72),
        fragment(LONG, 8, 56),
        fragment(LONG, 120, None),
        fragment(LONG, 136, None),
        fragment(LONG + bytes(64), 208, 272),
    ],
    ids=["the first", "the last", "another first", "inside", "another last", "a second end", "behind the end"],
)
def test_overlapping_fragments_drop_the_datagram(wrong: bytes) -> None:
    board = stateful()
    for frame in (FIRST, LAST, wrong, SECOND):
        assert board.send("p1", frame) == []
    assert count(board) == 0


@pytest.mark.parametrize("family", [4, 6])
@pytest.mark.parametrize("case", MALFORMED)
def test_malformed_fragments_are_treated_as_in_linux(case: str, family: int) -> None:
    board = stateful()
    parts, delivered = MALFORMED[case]
    sent = [frame for part in parts for port, frame in board.send("p1", any_fragment(family, *part))]
    assert (whole(sent) if sent else None) == (
        whole([any_fragment(family, *part) for part in (ONE, TWO, THREE)]) if family in delivered else None
    )
    assert count(board) == (family in delivered)


def test_tables_after_ct_see_the_reassembled_packet() -> None:
    """After `ct`, the packet no longer matches as a fragment, and its TCP header, which spanned two fragments, is
    parsed.
    """
    segment = samples.tcp(4, 1, 2, (1000, 80), SYN, size=60)
    board = stateful(
        "ip,nw_frag=yes actions=ct(table=0,zone=5)", "tcp,nw_frag=no,tp_dst=80,ct_state=+new actions=output:2"
    )
    parts = [fragment(segment, 0, 8), fragment(segment, 8, None)]
    assert board.send("p1", parts[0]) == []
    assert joined(board.send("p1", parts[1])) == ("p2", whole(parts))


def test_nat_translates_all_fragments() -> None:
    """As in a load balancer, NAT depends on the destination port, which only the first fragment has."""
    board = stateful(
        "ip,ct_state=-trk actions=ct(table=1,zone=5)",
        f"table=1,ip,ct_state=+new,nw_proto=17,nw_dst={VIP},udp_dst=53 actions=ct(commit,table=2,zone=5,"
        f"nat(dst={B}:54))",
        "table=2,ip,nw_dst=10.0.0.2 actions=output:2",
    )
    asked = udp(A, VIP, 1000, 53, bytes(range(200)))
    assert board.send("p1", fragment(asked, 64, None)) == []
    sent = board.send("p1", fragment(asked, 0, 64))
    assert len(sent) == 2 and joined(sent) == ("p2", udp(A, B, 1000, 54, bytes(range(200))))


def test_second_nat_in_the_same_zone_does_not_change_the_fragments() -> None:
    """A router's load balancer with forced SNAT requests two translations in one zone."""
    board = stateful(
        f"ip,ct_state=-trk actions=ct(commit,table=1,zone=5,nat(dst={B}:54))",
        "table=1,ip actions=ct(commit,table=2,zone=5,nat(src=10.0.0.7))",
        "table=2,ip actions=output:2",
    )
    asked = udp(A, VIP, 1000, 53, bytes(range(200)))
    assert board.send("p1", fragment(asked, 0, 64)) == []
    sent = board.send("p1", fragment(asked, 64, None))
    assert [frame[26:34] for _, frame in sent] == 2 * [address(A) + address(B)]


def test_fragments_with_different_ip_ids_are_reassembled_separately() -> None:
    board = stateful()
    for ident in (8, 9):
        assert board.send("p1", fragment(LONG, 64, None, ident=ident)) == []
    assert len(board.send("p1", fragment(LONG, 0, 64, ident=8))) == 2


def test_incomplete_datagram_expires() -> None:
    board = stateful()
    assert board.send("p1", LAST) == []
    board.now = LIFE_S
    assert board.switch.due() <= LIFE_S
    board.settle()
    assert not board.switch.userspace.conntrack.fragments.gatherings
    assert board.send("p1", FIRST) + board.send("p1", SECOND) == []


def test_fragment_flood_evicts_only_the_oldest_fragments_of_its_own_zone() -> None:
    board = stateful(
        "in_port=1,ip actions=ct(table=1,zone=5)",
        "in_port=2,ip actions=ct(table=1,zone=6)",
        "table=1,ip actions=output:3",
    )
    assert board.send("p2", FIRST) == []
    for number in range(3 * MAX_WAITING):
        assert board.send("p1", fragment(LONG, 64, None, ident=number)) == []
    fragments = board.switch.userspace.conntrack.fragments
    assert fragments.seen[4, "purged"] == 2 * MAX_WAITING + 1
    assert sum(len(gathering.parts) for gathering in fragments.gatherings.values()) == MAX_WAITING
    # The flood's newest fragments are still held, and so is the fragment in the other zone.
    last = 3 * MAX_WAITING - 1
    assert len(board.send("p1", fragment(LONG, 0, 64, ident=last))) == 2
    assert len(board.send("p1", fragment(LONG, 0, 64, ident=0))) == 0
    assert len(board.send("p2", fragment(LONG, 64, None))) == 2


def test_fragments_are_counted_and_their_limits_can_be_set() -> None:
    board = stateful()
    answers = {command.name.removeprefix("dpctl/ipf-"): command.answer for command in COMMANDS}
    for frame in (FIRST, SECOND, LAST, FIRST, fragment(LONG, 56, 128)):
        board.send("p1", frame)
    assert answers["set-min-frag"](board.switch, ["v4", "400"], 0.0) == "setting minimum fragment size successful\n"
    assert board.send("p1", FIRST) == []
    shown = answers["get-status"](board.switch, [], 0.0).splitlines()
    assert shown[-1] == "        v6 frags purged: 0"
    assert [line.strip() for line in shown[6:13]] == [
        "min v4 frag size: 400",
        "v4 frags accepted: 4",
        "v4 frags completed: 3",
        "v4 frags expired: 0",
        "v4 frags too small: 1",
        "v4 frags overlapped: 1",
        "v4 frags purged: 0",
    ]
    answers["set-disabled"](board.switch, ["v4"], 0.0)
    assert [port for port, _ in board.send("p1", FIRST) + board.send("p1", LAST)] == ["p2", "p3"]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("v4 10", "too small"),
        ("v5 400", "v4 for IPv4"),
        ("500 v4", "v4 for IPv4"),
        ("v4 v6 500", "datapath not found"),
        ("nothing v4 500", "datapath not found"),
        ("v4 many", "parameter missing for"),
        ("v4 \uff15\uff10\uff10", "parameter missing for"),
        ("v4 4294967296", "too large"),
        pytest.param("v6 " + "9" * 5000, "too large", id="5000 digits"),
    ],
)
def test_invalid_minimum_fragment_size_is_refused(words: str, message: str) -> None:
    board = stateful()
    (set_min_size,) = (command.answer for command in COMMANDS if command.name == "dpctl/ipf-set-min-frag")
    with pytest.raises(CommandRefused, match=message):
        set_min_size(board.switch, words.split(), 0.0)
    assert board.switch.userspace.conntrack.fragments.min_size == {4: 0, 6: 0}
    assert "successful" in set_min_size(board.switch, ["ovs-system", "v6", "4294967295"], 0.0)
