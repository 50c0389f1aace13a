"""NAT translates the packet quoted in an ICMP error back, so that its sender sees it as it was sent."""

from __future__ import annotations

import pytest

from pyovn.packet.checksum import checksum
from pyovn.vswitch.conntrack.table import RELATED, REPLY
from tests.vswitch.board import Board, make_board, parse_rule
from tests.vswitch.conntrack.frames import ADDRESS, ECHO, HEADER, icmp, tcp, udp
from tests.vswitch.conntrack.replies import L3, answer

CLIENT = 1
SERVER = 2
OTHER = 3
ROUTER = 7
UNREACHABLE = {4: (3, 1), 6: (1, 0)}
TRANSLATIONS = {
    "none": ("nat", "nat"),
    "source": ("nat(src=10.0.0.9)", "nat(src=fc00::9)"),
    "destination": ("nat(dst=10.0.0.8)", "nat(dst=fc00::8)"),
    "port": ("nat(src=10.0.0.9:5000-5100)", "nat(src=[fc00::9]:5000-5100)"),
}


def translating(kind: str) -> Board:
    """A switch that applies one kind of NAT, and writes `ct_state` into each packet's Ethernet destination."""
    board = make_board("p1", "p2")
    report_state = "move:NXM_NX_CT_STATE[0..15]->NXM_OF_ETH_DST[0..15],output:2"
    for family, nat in zip(("ip", "ipv6"), TRANSLATIONS[kind]):
        rules = (
            f"{family},ct_state=-trk actions=ct(table=1,zone=5,nat)",
            f"table=1,priority=1,{family} actions={report_state}",
            f"table=1,priority=2,{family},ct_state=+new actions=ct(commit,zone=5,{nat},table=2)",
            f"table=2,{family} actions={report_state}",
        )
        assert board.ask(*map(parse_rule, rules)) == []
    return board


def begin(family: int, protocol: str, client: int = CLIENT) -> bytes:
    if protocol == "icmp":
        return icmp(family, client, SERVER, (ECHO[family], 0), b"\1\2\0\1ping")
    return udp(family, client, SERVER, 1000, 53) if protocol == "udp" else tcp(family, client, SERVER, (1000, 80), 2)


@pytest.mark.parametrize("quoted", [8, 24, 100])
@pytest.mark.parametrize("protocol", ["udp", "tcp", "icmp"])
@pytest.mark.parametrize("family", [4, 6])
@pytest.mark.parametrize("kind", TRANSLATIONS)
@pytest.mark.parametrize("is_second", [False, True])
def test_icmp_error_payload_is_translated_back(
    is_second: bool, kind: str, family: int, protocol: str, quoted: int
) -> None:
    """With `is_second`, another client has used the same port or ICMP identifier before, and may have the same address
    after NAT.
    """
    board = translating(kind)
    header = HEADER[family]
    if is_second:
        board.send("p1", begin(family, protocol, OTHER))
    sent = begin(family, protocol)
    for way in (0, REPLY):
        ((_, out),) = board.send("p1", sent)
        sender = out[L3 + header - ADDRESS[family] - 1]
        error = icmp(family, ROUTER, sender, UNREACHABLE[family], bytes(4) + out[L3 : L3 + header + quoted])
        ((_, delivered),) = board.send("p1", error)
        assert delivered[L3 + header + 8 :] == sent[L3 : L3 + header + quoted]
        assert int.from_bytes(delivered[4:6], "big") & (RELATED | REPLY) == RELATED | (REPLY - way)
        covered = (
            0
            if family == 4
            else int.from_bytes(delivered[L3 + 8 : L3 + header], "big") + 58 + len(delivered) - L3 - header
        )
        assert checksum(delivered[L3 + header :], covered) in (0, 0xFFFF)
        sent = answer(family, out)
