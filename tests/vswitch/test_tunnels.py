"""Tests of Geneve and VXLAN: encoding, decoding, and the outer headers of tunnel ports."""

from __future__ import annotations

from ipaddress import ip_address

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.openflow.action import Output
from pyovn.openflow.message import FlowMod
from pyovn.packet import slot
from pyovn.packet.flow import parse_flow
from pyovn.packet.packet import Packet
from pyovn.vswitch.effects import Datagram, Transmit
from pyovn.vswitch.tunnel.encap import (
    Decapsulated,
    TunnelError,
    decode_geneve,
    decode_vxlan,
    encode_geneve,
    encode_vxlan,
)
from tests.vswitch.board import address, make_board, udp

FRAME = udp("10.0.0.1", "10.0.0.2", 1, 2)
OVN_OPTION = (0x0102, 0x80, bytes.fromhex("00010002"))


def test_geneve_datagram_with_the_ovn_option_is_decoded() -> None:
    payload = encode_geneve(5, [OVN_OPTION], FRAME)
    # Expected bytes: 2 words of options, the critical flag, Ethernet, VNI 5; then the option's class, type, length (1
    # word) and logical ports.
    assert payload[:16].hex() == "0240655800000500" + "0102800100010002"
    assert decode_geneve(payload) == Decapsulated(5, FRAME, (OVN_OPTION,))


WORDS = st.binary(max_size=31).map(lambda data: data + bytes(-len(data) % 4))
OPTIONS = st.lists(st.tuples(st.integers(0, 0xFFFF), st.integers(0, 255), WORDS), max_size=7)


@given(st.integers(0, 0xFFFFFF), OPTIONS, st.binary(max_size=80), st.booleans())
def test_geneve_round_trips(key: int, options: list[tuple[int, int, bytes]], frame: bytes, oam: bool) -> None:
    assert decode_geneve(encode_geneve(key, options, frame, oam=oam)) == Decapsulated(key, frame, tuple(options), oam)


@given(st.integers(0, 0xFFFFFF), st.binary(max_size=80))
def test_vxlan_round_trips(key: int, frame: bytes) -> None:
    assert decode_vxlan(encode_vxlan(key, frame)) == Decapsulated(key, frame)


@given(st.binary(max_size=64))
def test_geneve_and_vxlan_decoders_accept_or_reject_arbitrary_bytes_without_crashing(payload: bytes) -> None:
    for decode in (decode_geneve, decode_vxlan):
        try:
            decode(payload)
        except TunnelError as error:
            assert str(error)


BAD = [
    b"",
    bytes(7),
    b"\x40" + bytes(7),
    b"\0\0\x08\0" + bytes(4),
    b"\1\0\x65\x58" + bytes(4),
    b"\1\0\x65\x58" + bytes(4) + b"\0\0\0\1",
]


@pytest.mark.parametrize("payload", BAD)
def test_invalid_geneve_is_refused(payload: bytes) -> None:
    with pytest.raises(TunnelError):
        decode_geneve(payload)


PORTS = [
    # Each case: the port's options, the datagram's (remote address, key), and whether the port accepts it.
    ({"remote_ip": "192.0.2.2", "key": "flow"}, ("192.0.2.2", 9), True),
    ({"remote_ip": "192.0.2.2", "key": "flow"}, ("192.0.2.3", 9), False),
    ({"remote_ip": "192.0.2.2", "key": "9"}, ("192.0.2.2", 9), True),
    ({"remote_ip": "192.0.2.2", "key": "9"}, ("192.0.2.2", 8), False),
    ({"remote_ip": "192.0.2.2"}, ("192.0.2.2", 8), False),
    ({"remote_ip": "flow", "key": "flow"}, ("192.0.2.7", 8), True),
]


@pytest.mark.parametrize(("options", "datagram", "taken"), PORTS)
def test_datagram_is_delivered_to_the_matching_tunnel_port(
    options: dict[str, str], datagram: tuple[str, int], taken: bool
) -> None:
    board = make_board("p1", ("g1", "geneve", options))
    number = board.numbers()["p1"]
    assert number is not None
    board.ask(FlowMod(actions=(Output(number),)))
    remote, key = datagram
    arrived = Datagram(int.from_bytes(address(remote), "big"), 1, 4, 6081, encode_geneve(key, [], FRAME))
    board.switch.receive(None, arrived, 0.0)
    sent = [effect for effect in board.switch.take() if isinstance(effect, Transmit)]
    assert sent == ([Transmit("p1", FRAME)] if taken else [])


@pytest.mark.parametrize("prefix", ["192.0.2.", "2001:db8::"])
@pytest.mark.parametrize("actions", ["normal", "output:{back}", "ct(table=1)"])
def test_frame_is_not_tunneled_to_the_address_on_which_it_arrived(actions, prefix):
    """It would come back, and loop for ever. The megaflow must not cover the host's other addresses."""
    looping, sender, other = (ip_address(f"{prefix}{number}") for number in (1, 2, 9))
    board = make_board(("t", "geneve", {"remote_ip": str(sender)}), ("back", "geneve", {"remote_ip": str(looping)}))
    numbers = board.numbers()
    board.add(f"ip,actions={actions.format(**numbers)}", f"table=1,actions=output:{numbers['back']}")

    def copies_after_arrival_at(local):
        datagram = Datagram(int(sender), int(local), sender.version, 6081, encode_geneve(0, [], FRAME))
        board.switch.receive(None, datagram, 0.0)
        return len([effect for effect in board.switch.take() if not isinstance(effect, Transmit)])

    assert [copies_after_arrival_at(local) for local in (other, looping, other)] == [1, 0, 1]


NOT_CAPABLE, CAPABLE_1, CAPABLE_0, CONGESTED = range(4)
# For each inner ECN: the result for each outer ECN, in the order above (RFC 6040, figure 4). None means dropped.
ARRIVES = {
    NOT_CAPABLE: [NOT_CAPABLE, NOT_CAPABLE, NOT_CAPABLE, None],
    CAPABLE_0: [CAPABLE_0, CAPABLE_1, CAPABLE_0, CONGESTED],
    CAPABLE_1: [CAPABLE_1, CAPABLE_1, CAPABLE_1, CONGESTED],
    CONGESTED: [CONGESTED] * 4,
}


@pytest.mark.parametrize(("inner", "outer"), [(inner, outer) for inner in range(4) for outer in range(4)])
def test_outer_ecn_is_copied_to_the_inner_packet(inner, outer):
    board = make_board("p1", ("t", "geneve", {"remote_ip": "192.0.2.2"}))
    board.ask(FlowMod(actions=(Output(board.numbers()["p1"]),)))
    payload = encode_geneve(0, [], with_tos(0x28 | inner))
    board.switch.receive(None, Datagram(0xC0000202, 0xC0000201, 4, 6081, payload, tos=outer), 0.0)
    arrived = [parse_flow(effect.frame)[slot.NW_TOS] for effect in board.switch.take()]
    expected = ARRIVES[inner][outer]
    assert arrived == ([] if expected is None else [0x28 | expected])


def with_tos(tos, ttl=64):
    packet = Packet(udp("10.0.0.1", "10.0.0.2", 1, 2, ttl=ttl))
    packet.flow[slot.NW_TOS] = tos
    return packet.frame


OUTER = [
    ({}, 0x29, 9, (0x01, 64, False)),
    ({"tos": "0x40"}, 0x2B, 9, (0x43, 64, False)),
    ({"tos": "inherit", "ttl": "inherit"}, 0x2A, 9, (0x2A, 9, False)),
    ({"ttl": "7", "df_default": "false"}, 0x28, 9, (0x00, 7, True)),
]


@pytest.mark.parametrize(("options", "tos", "ttl", "expected"), OUTER)
def test_outer_tos_ttl_and_df_follow_the_tunnel_options(options, tos, ttl, expected):
    board = make_board("p1", ("t", "geneve", {"remote_ip": "192.0.2.2", **options}))
    board.ask(FlowMod(actions=(Output(board.numbers()["t"]),)))
    (datagram,) = board.send_for_udp("p1", with_tos(tos, ttl))
    assert (datagram.tos, datagram.ttl, datagram.may_fragment) == expected


def test_source_port_is_stable_per_connection_and_differs_between_connections():
    board = make_board("p1", ("t", "geneve", {"remote_ip": "192.0.2.2"}))
    board.ask(FlowMod(actions=(Output(board.numbers()["t"]),)))
    ports = [
        board.send_for_udp("p1", udp("10.0.0.1", "10.0.0.2", port, 2))[0].source for port in (1000, 1000, 1001, 1002)
    ]
    assert ports[0] == ports[1] and len(set(ports)) == 3
