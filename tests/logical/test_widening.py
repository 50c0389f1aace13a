"""Tests of widening a match that does not parse."""

from __future__ import annotations

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from pyovn.logical.compile import parse_match
from pyovn.logical.evaluate import evaluate
from pyovn.logical.lexer import spans
from pyovn.logical.widening import syntax_error, widen
from pyovn.packet.flow import PacketFields
from tests.logical.expressions import NETWORK, PORTS, expressions, packets

CASES = [
    ('outport == "a" && icmp4.tpye == 8', 'outport == "a"', ["icmp4.tpye == 8"]),
    ("ip4 && !tcp", "ip4", ["!tcp"]),
    ("ip4 && (tcp.dst == 80 || tcp.dst == 70000)", "ip4", ["tcp.dst == 70000"]),
    ("udp || (tcp && bad)", "udp || (tcp)", ["bad"]),
    ("ip4 && !(tcp.dst == 80 || bad)", "ip4 && !(tcp.dst == 80)", ["bad"]),
    ("ip4 && !(tcp.dst == 80 && bad)", "ip4", ["bad"]),
    ("!(ip4.src == 10.0.0.1 || tcp)", "!(ip4.src == 10.0.0.1)", ["tcp"]),
    ("ip4 && tcp || udp", "(ip4 && tcp) || udp", ["ip4 && tcp || udp"]),
    ("!(reg0[0] && reg0[1] || reg0[2])", "!(reg0[0] && (reg0[1] || reg0[2]))", ["reg0[0] && reg0[1] || reg0[2]"]),
    ("ip4 && (tcp", "ip4", ["(tcp"]),
    ("tcp) && ip4", "ip4", ["tcp)"]),
    ("ip4 &&", "ip4", [""]),
    ("", "1", [""]),
    ('ip4 && outport == "a && tcp', "ip4", ['outport == "a && tcp']),
    ("ip4 && inport != @group", "ip4", ["inport != @group"]),
    ("ip4 && tcp // mail", "ip4 && tcp", []),
]


@pytest.mark.parametrize(("match", "widened", "invalid"), CASES)
def test_invalid_conditions_count_as_met(match: str, widened: str, invalid: list[str]) -> None:
    result = widen(match, syntax_error)
    assert result.match == widened
    assert [each.text for each in result.invalid] == invalid


def test_deep_parentheses_count_as_one_invalid_condition() -> None:
    result = widen("ip4 && " + "(" * 2000 + "tcp" + ")" * 2000, syntax_error)
    assert result.match == "ip4"


def selects(match: str, packet: PacketFields) -> bool:
    return evaluate(parse_match(match, NETWORK), packet, PORTS.get)


@given(expressions(), packets())
def test_valid_match_keeps_its_meaning(match: str, packet: PacketFields) -> None:
    result = widen(match, syntax_error)
    assert not result.invalid
    assert selects(result.match, packet) == selects(match, packet)


@given(expressions(), st.lists(packets(), min_size=5, max_size=5), st.data())
def test_damaged_match_selects_every_packet_of_the_intact_one(
    match: str, some_packets: list[PacketFields], data: st.DataObject
) -> None:
    words = [(start, end) for token, start, end in spans(match) if token.kind not in ("(", ")", "&&", "||", "!")]
    start, end = data.draw(st.sampled_from(words))
    damaged = match[:start] + data.draw(st.sampled_from(["tpyo", "10.0.0.300", "=", "%"])) + match[end:]
    assume(syntax_error(damaged))
    widened = widen(damaged, syntax_error).match
    for packet in some_packets:
        assert selects(widened, packet) or not selects(match, packet)
