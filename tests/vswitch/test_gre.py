"""Tests of GRE and ERSPAN: encoding, decoding, and forwarding through tunnel ports."""

from __future__ import annotations

import logging

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.openflow.action import Output
from pyovn.openflow.message import FlowMod
from pyovn.packet.malformed import Malformed
from pyovn.vswitch.effects import Datagram, Transmit, Udp
from pyovn.vswitch.tunnel.gre import Carried, GreConfig, decode, encode, gre_config
from tests.vswitch.board import address, make_board, udp

FRAME = udp("10.0.0.1", "10.0.0.2", 1, 2)
HEADERS = [
    # Each case: the type, the options, the key, and the expected header (flags and protocol, then the optional fields).
    ("gre", {}, 0, "00006558"),
    ("gre", {"key": "456"}, 0x1C8, "20006558" + "000001c8"),
    ("gre", {"key": "flow", "seq": "true"}, 0xFFFFFFFF, "30006558" + "ffffffff" + "00000007"),
    ("erspan", {}, 1, "100088be" + "00000007" + "1000000100000000"),
    ("erspan", {"erspan_ver": "1", "erspan_idx": "10"}, 5, "100088be" + "00000007" + "1000000500000010"),
    (
        "ip6erspan",
        {"erspan_ver": "2", "erspan_dir": "1", "erspan_hwid": "7"},
        5,
        "100022eb" + "00000007" + "200000050000c35000000078",
    ),
]


@pytest.mark.parametrize(("kind", "options", "key", "header"), HEADERS, ids=str)
def test_gre_and_erspan_headers_have_the_expected_bytes(
    kind: str, options: dict[str, str], key: int, header: str
) -> None:
    made = encode(gre_config(kind, options), key, FRAME, 7, 5.0)
    assert made is not None
    assert (made[: -len(FRAME)].hex(), made[-len(FRAME) :]) == (header, FRAME)


CONFIGS = st.builds(
    GreConfig,
    st.just(True),
    st.booleans(),
    st.booleans(),
    st.integers(0, 2),
    st.integers(0, 0xFFFFF),
    st.integers(0, 1),
    st.integers(0, 63),
)


@given(CONFIGS, st.integers(0, 0x3FF), st.binary(max_size=80), st.integers(0, 0xFFFFFFFF))
def test_gre_and_erspan_packets_round_trip(config: GreConfig, key: int, frame: bytes, number: int) -> None:
    made = encode(config, key, frame, number, 3.0)
    assert made is not None
    assert decode(made) == Carried(key, frame, config.version)


def test_erspan_session_id_is_limited_to_ten_bits() -> None:
    assert encode(GreConfig(version=1), 1024, FRAME, 0, 0.0) is None


@given(st.binary(max_size=64))
def test_gre_decoder_accepts_or_rejects_arbitrary_bytes_without_crashing(payload: bytes) -> None:
    try:
        decode(payload)
    except Malformed as fault:
        assert str(fault)


@pytest.mark.parametrize(
    "payload", ["", "000065", "40006558", "00000800" + "45", "80006558" + "00010000" + "00", "100088be" + "00000001"]
)
def test_truncated_corrupt_or_non_ethernet_gre_packet_is_refused(payload: str) -> None:
    with pytest.raises(Malformed):
        decode(bytes.fromhex(payload))


def test_option_out_of_range_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    with caplog.at_level(logging.WARNING, "netdev_vport"):
        assert gre_config("erspan", {"erspan_ver": "3", "erspan_idx": "100000", "erspan_dir": "up"}) == GreConfig(
            version=1
        )
    assert caplog.messages == ["invalid erspan_ver: 3", "invalid erspan_idx: 100000", "invalid erspan_dir: up"]


def test_gre_ports_send_and_receive() -> None:
    options = {"remote_ip": "192.0.2.2", "key": "9"}
    board = make_board("p1", ("g1", "gre", options), ("e1", "erspan", options))
    numbers = board.numbers()
    assert None not in numbers.values()
    board.ask(FlowMod(actions=tuple(Output(number) for number in numbers.values() if number)))
    board.switch.receive("p1", FRAME, 0.0)
    remote = int.from_bytes(address("192.0.2.2"), "big")
    sent = [effect for effect in board.switch.take() if isinstance(effect, Udp)]
    assert [(effect.remote, effect.port, effect.payload[:4].hex()) for effect in sent] == [
        (remote, 0, "20006558"),
        (remote, 0, "100088be"),
    ]
    for effect in sent:
        board.switch.receive(None, Datagram(remote, 1, 4, 0, effect.payload), 0.0)
        assert Transmit("p1", FRAME) in board.switch.take()
    other = encode(GreConfig(keyed=True), 8, FRAME, 0, 0.0)
    assert other is not None
    board.switch.receive(None, Datagram(remote, 1, 4, 0, other), 0.0)
    assert board.switch.take() == []


def test_gre_socket_is_open_while_a_gre_port_exists() -> None:
    board = make_board("p1", ("g1", "gre", {"remote_ip": "192.0.2.2"}))
    assert board.switch.userspace.udp_ports[0]
