"""Tests that DHCPv6 messages get the same replies as from upstream."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.controller.pinctrl.dhcp6 import format_option, parse_message, parse_options, reply
from pyovn.controller.pinctrl.frame import IPV6, UDP, ethernet, ipv6, with_checksum
from pyovn.packet.checksum import checksum, pseudo_header
from tests.controller.pinctrl.frames import A6, CLIENT

SERVERS = 0xFF02 << 112 | 0x10002
CLIENT_ID = bytes.fromhex("0001000e000100012d0d2b5e000000000001")
SERVER_ID = bytes.fromhex("0002000a00030001000000000099")
ASSOCIATION = bytes.fromhex("0003000cabcdef010000000000000000")
OFFERED = b"".join(
    format_option(code, bytes.fromhex(value))
    for code, value in (
        (5, "fd01" + "00" * 12 + "0011"),
        (23, "fd01" + "00" * 12 + "0053"),
        (24, "612e62"),
        (2, "000000000099"),
    )
)
LEASE = "00030028abcdef01ffffffffffffffff00050018fd010000000000000000000000000011ffffffffffffffff"
REST = "00170010fd0100000000000000000000000000530018000501610162000002000a00030001000000000099"


def message(kind: int, options: bytes) -> bytes:
    """A frame with a client's DHCPv6 message of type `kind`."""
    body = bytes((kind,)) + b"\x11\x22\x33" + options
    udp = b"\x02\x22\x02\x23" + (8 + len(body)).to_bytes(2, "big") + b"\0\0" + body
    udp = with_checksum(udp, 6, pseudo_header(A6, SERVERS, UDP, len(udp)))
    return ethernet(bytes.fromhex("333300010002"), CLIENT, IPV6, ipv6(A6, SERVERS, UDP, udp, hops=64))


@pytest.mark.parametrize(
    ("kind", "options", "answered"),
    [
        (1, ASSOCIATION, "02112233" + CLIENT_ID.hex() + LEASE + REST),
        (1, b"\0\x0e\0\0" + ASSOCIATION + b"\0\x06\0\x04\0\x17\0\x18", "02112233" + CLIENT_ID.hex() + LEASE + REST),
        (3, SERVER_ID + ASSOCIATION, "07112233" + CLIENT_ID.hex() + LEASE + REST),
        (4, ASSOCIATION, "07112233" + CLIENT_ID.hex() + LEASE + REST),
        (9, SERVER_ID + ASSOCIATION, "07112233" + CLIENT_ID.hex() + LEASE + REST),
        (11, b"", "07112233" + CLIENT_ID.hex() + REST),
        (8, SERVER_ID + ASSOCIATION, "07112233" + CLIENT_ID.hex() + SERVER_ID.hex() + "000d00020000"),
        (5, SERVER_ID + ASSOCIATION, None),
        (6, ASSOCIATION, None),
    ],
    ids=["solicit", "rapid", "request", "confirm", "decline", "information", "release", "renew", "rebind"],
)
def test_dhcpv6_replies_match_upstream(kind: int, options: bytes, answered: str | None) -> None:
    frame = message(kind, CLIENT_ID + options)
    made = reply(frame, OFFERED)
    assert (made[62:].hex() if made else None) == answered
    if made:
        assert made[:18] == frame[:18]
        assert int.from_bytes(made[18:20], "big") == len(made) - 54
        assert checksum(made[54:], pseudo_header(A6, SERVERS, UDP, len(made) - 54)) == 0


USER_CLASS = "000f00060004" + b"iPXE".hex()
FILES = [
    # The offered options, the client's options, and the expected boot file. Firmware gets the file that loads iPXE.
    (((59, "aa"), (254, "bb")), "", "bb"),
    (((59, "aa"), (254, "bb")), USER_CLASS, "aa"),
    (((59, "aa"),), "", "aa"),
    (((254, "bb"),), USER_CLASS, "bb"),
]


@pytest.mark.parametrize(("offered", "client", "file"), FILES)
def test_dhcpv6_boot_file_name_depends_on_whether_the_client_is_ipxe(
    offered: tuple[tuple[int, str], ...], client: str, file: str
) -> None:
    payload = b"".join(format_option(code, bytes.fromhex(value)) for code, value in offered)
    made = reply(message(11, CLIENT_ID + bytes.fromhex(client)), payload)
    assert made is not None
    assert made[66:] == CLIENT_ID + bytes.fromhex("003b0001" + file)


NAMES = [("", ""), ("0027000100", "00270006040361626300"), ("0027000101", "00270006060361626300")]


@pytest.mark.parametrize(("asked", "answered"), NAMES)
def test_dhcpv6_reply_has_the_fqdn_option_if_the_client_requests_it(asked: str, answered: str) -> None:
    made = reply(message(11, CLIENT_ID + bytes.fromhex(asked)), format_option(39, b"\3abc\0"))
    assert made is not None
    assert made[66:] == CLIENT_ID + bytes.fromhex(answered)


def test_request_without_client_id_gets_no_reply() -> None:
    assert reply(message(1, ASSOCIATION), OFFERED) is None


def test_dhcpv6_message_with_truncated_options_gets_no_reply() -> None:
    assert parse_options(OFFERED[:-1]) is None
    assert parse_message(message(1, b"\0\x01\0\x09x")) is None
    assert reply(message(1, CLIENT_ID), OFFERED[:-1]) is None


@given(st.binary(max_size=120), st.binary(max_size=40))
def test_dhcpv6_server_raises_no_exception_for_arbitrary_frames(frame: bytes, payload: bytes) -> None:
    reply(frame, payload)
    reply(message(1, frame), payload)


@pytest.mark.parametrize("options", [ASSOCIATION, ASSOCIATION + CLIENT_ID[:-1]])
def test_the_log_says_why_a_client_without_an_id_gets_no_reply(
    options: bytes, caplog: pytest.LogCaptureFixture
) -> None:
    assert reply(message(1, options), OFFERED) is None
    assert caplog.messages == [
        f"DHCPv6 option - Client id not present, or message truncated: no reply to {CLIENT.hex(':')}"
    ]
