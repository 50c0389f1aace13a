"""Tests that predicates and the flow index agree with the plain evaluation of matches, and that traffic descriptions
round-trip.
"""

from __future__ import annotations

from random import Random

import pytest

from pyovn.diagnostics.engine.reach.flow_index import FlowIndex
from pyovn.diagnostics.engine.reach.flows import LogicalTable
from pyovn.diagnostics.engine.reach.matches import match_predicate
from pyovn.diagnostics.engine.reach.origins import BitSource, Tabulated
from pyovn.diagnostics.engine.reach.packets import entering
from pyovn.diagnostics.engine.reach.space import PORT, PROTOCOL, SENDER, TARGET, holds
from pyovn.diagnostics.engine.reach.traffic import BadTraffic, describe, parse_traffic
from pyovn.diagnostics.engine.reach.values import OUTPORT, bits_of, dimension_of, number_at
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.logical.compile import parse_match
from pyovn.logical.evaluate import evaluate
from pyovn.logical.lexer import LogicalError
from pyovn.logical.parser import NO_SCOPE
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4
from pyovn.schemas import sb

ATOMS = (
    'inport == "a"', 'inport == "b && ip4.dst == 10.0.0.9 && c"', 'inport == {"a", "x)"}', "ip4.dst == 10.0.0.1",
    "ip4.dst != 10.0.0.1", "ip4.dst == 10.0.0.0/31", "ip4.dst == {10.0.0.1, 10.0.1.0/24}",
    "ip4.dst == 10.0.0.1/255.255.0.255", "ip4.dst == 167772161", "tcp", "ip4.dst == 0.0.0.0/0", "ip4.dst[0]",
    "tcp.dst == 80", "udp.dst > 80", "80 <= tcp.dst < 443", "tcp.dst[0] == 1", "tcp.dst != {80, 443}", "ip6.dst == ::1",
    "1 /* && ip4.dst == 10.0.0.9 && */", "eth.dst == 00:00:00:00:00:0A", "eth.dst == 00:00:00:00:00:0a",
    'outport == "a" && reg0 == 10.0.0.1', "arp.tpa == 10.0.0.1 && arp.op == 1", 'inport == "a/*" && tcp',
    'inport == "(" && udp', "1", "ip4", "ip6", "arp", "ip", "reg0[3] == 0", "reg0[3] == 1", "!reg9[0]", "reg8 == 0",
    "ct.est", "!ct.trk", "arp.tpa == 10.0.0.1",
)  # fmt: skip


def random_match(random: Random, depth: int = 2) -> str:
    """A random match. Some are invalid, because they mix `&&` and `||` or negate a term that cannot be negated."""
    if not depth or random.random() < 0.3:
        return random.choice(ATOMS)
    joined = random.choice((" && ", " && ", "&&", " || ")).join(random_match(random, depth - 1) for _ in range(2))
    return random.choice((joined, f"({joined})", f"({joined})", f"!({joined})"))


def test_splitting_a_packet_set_by_a_match_agrees_with_evaluating_each_packet() -> None:
    random = Random(1)
    network = ReadNetwork(None, None)
    ports = dict(enumerate(map(network.port_number, ("a", "b && ip4.dst == 10.0.0.9 && c"))))
    packets = entering(None, bits_of(Tabulated(SENDER, 32, ports)), 0, [(0b11, 0b111, 1 << 6 | 1 << 17, 1, -2)])
    fields = packets.fields
    fields[slot.NW_DST] = bits_of(Tabulated(TARGET, 32, {0: 0x0A000001, 1: 0x0A000002, 2: 0x0A000101}))
    fields[slot.NW_PROTO], fields[slot.TP_DST] = bits_of(BitSource(PROTOCOL, 8)), bits_of(BitSource(PORT, 16))
    fields[slot.ETH_TYPE] = ETH_IPV4
    fields[slot.ETH_DST] = 10
    for match in (random_match(random) for _ in range(500)):
        inside, outside = match_predicate(match)(network, packets, packets.boxes)
        for _ in range(4):
            point = (
                random.randrange(2),
                random.randrange(3),
                random.choice((6, 17)),
                0,
                random.choice((79, 80, 81, 442, 443, 65535)),
            )
            flow = [number_at(value, point[dimension_of(value) or 0]) for value in fields]
            try:
                expected = evaluate(parse_match(match, NO_SCOPE), flow, network.port_number)
            except LogicalError:
                expected = False
            assert (holds(inside, point), holds(outside, point)) == (expected, not expected), (match, point)
            table = LogicalTable([FlowIndex({"": sb.LogicalFlow(match=match, actions="next;")})])
            assert not expected or table.candidates(flow, [], network.port_number.names.__getitem__), match
            assert expected or table.possible_flows(flow).loads is None, match


@pytest.mark.parametrize(
    "text",
    [
        "all",
        "icmp",
        "tcp",
        "tcp/22,80-90 udp/53",
        "udp/1024-65535",
        "sctp/65535",
        "ip/47,50",
        "other",
        "all except icmp tcp/22",
    ],
)
def test_protocol_and_port_specifications_round_trip(text: str) -> None:
    assert describe(parse_traffic(text.split())) == text


@pytest.mark.parametrize(
    "text", ["tcp/", "tcp/65536", "tcp/9-1", "tcp/²", "ip/6", "ip/300", "icmp/8", "80", "except all", "all except"]
)
def test_invalid_protocol_and_port_specification_is_refused(text: str) -> None:
    with pytest.raises(BadTraffic):
        parse_traffic(text.split())


def test_flows_that_all_require_one_port_are_looked_up_by_their_addresses() -> None:
    network = ReadNetwork(None, None)
    matches = [f'ip && ip4.dst == 10.0.0.{n} && inport == "gateway"' for n in range(100)] + ['inport == "gateway"']
    index = FlowIndex({match: sb.LogicalFlow(match, match=match, actions="next;") for match in matches})
    table = LogicalTable([index])
    fields = entering(None, network.port_number("gateway"), 0, []).fields
    fields[slot.ETH_TYPE] = ETH_IPV4
    fields[slot.NW_DST] = 0x0A000007
    found = table.candidates(fields, [], network.port_number.names.__getitem__)
    assert {flow.match for flow in found} == {matches[7], matches[-1]}


def test_flows_for_dhcp_replies_are_looked_up_by_their_port() -> None:
    network = ReadNetwork(None, None)
    server = "eth.src == 00:00:00:00:00:00 && ip4.src == 0.0.0.0 && udp && udp.src == 67"
    matches = [f'outport == "vm{n}" && {server}' for n in range(100)]
    table = LogicalTable([FlowIndex({match: sb.LogicalFlow(match, match=match, actions="next;") for match in matches})])
    fields = entering(None, 0, 0, []).fields
    fields[OUTPORT] = network.port_number("vm7")
    found = table.candidates(fields, [], network.port_number.names.__getitem__)
    assert [flow.match for flow in found] == [matches[7]]
