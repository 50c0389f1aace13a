"""Tests the ICMP errors that ovn-controller builds."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.controller.pinctrl.icmp import icmp_error, mtu_of, with_inner_source, with_mtu
from pyovn.openflow.action import Note
from pyovn.packet.checksum import checksum
from tests.controller.pinctrl.frames import CLIENT, SERVER, icmp4, solicit6, udp4


@pytest.mark.parametrize(("port", "code"), [(False, 1), (True, 3)])
def test_icmp_error_quotes_the_original_packet(port: bool, code: int) -> None:
    frame = udp4()
    made = icmp_error(frame, port=port)
    assert made is not None
    assert made[:12] == frame[:12]
    assert made[26:34] == frame[26:34]
    assert (made[34], made[35], made[42:]) == (3, code, frame[14:])
    assert checksum(made[34:]) == 0
    assert made[20:22] == b"\x40\0"


def test_icmp_error_with_loopback_has_source_and_destination_exchanged() -> None:
    frame = udp4()
    made = icmp_error(frame, loopback=True)
    assert made is not None
    assert made[:12] == CLIENT + SERVER
    assert made[26:34] == frame[30:34] + frame[26:30]


def test_icmp_error_for_a_long_packet_is_truncated_to_576_bytes() -> None:
    made = icmp_error(udp4(bytes(1400)))
    assert made is not None
    assert len(made) == 576


@pytest.mark.parametrize("kind", [3, 4, 5, 11, 12])
def test_icmp_error_triggers_no_icmp_error(kind: int) -> None:
    assert icmp_error(icmp4(kind)) is None
    assert icmp_error(icmp4(8)) is not None


def test_ipv6_error_has_the_expected_type_and_code() -> None:
    made = icmp_error(solicit6(), port=True)
    assert made is not None
    assert (made[54], made[55]) == (1, 4)


@given(st.binary(max_size=200))
def test_building_an_icmp_error_raises_no_exception_for_arbitrary_frames(frame: bytes) -> None:
    icmp_error(frame)


def test_mtu_is_written_into_the_icmp_error() -> None:
    note = Note(b"ovn\0" + bytes((0, 0, 0, 0)) + (1400).to_bytes(2, "big"))
    assert mtu_of((note,)) == 1400
    assert mtu_of((Note(b"else"),)) is None
    for frame in (icmp_error(udp4()), icmp_error(solicit6())):
        made = with_mtu(frame, 1400)
        assert made is not None
        at = 34 if made[12:14] == b"\x08\0" else 54
        assert int.from_bytes(made[at + 4 : at + 8], "big") == 1400
    assert checksum((with_mtu(icmp_error(udp4()), 1400) or b"")[34:]) == 0


def test_with_inner_source_replaces_the_source_of_the_quoted_packet() -> None:
    error = icmp_error(udp4())
    address = bytes((10, 9, 8, 7))
    assert error is not None
    made = with_inner_source(error, address)
    assert made is not None
    assert (made[:52], made[54:58], made[58:]) == (error[:52], address, error[58:])
    assert checksum(made[42:62]) == checksum(made[34:]) == 0
    damaged = error[:50] + b"\1" + error[51:]
    short = error[:16] + b"\0\x28" + error[18:54]
    assert [with_inner_source(frame, address) for frame in (udp4(), damaged, short)] == [None] * 3
