"""Tests how a router relays DHCP messages between clients and a server."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.controller.pinctrl.dhcp_relay import to_client, to_server
from pyovn.controller.pinctrl.frame import with_checksum
from pyovn.packet.checksum import checksum, pseudo_header
from tests.controller.pinctrl.frames import CLIENT, dhcp

RELAY = bytes((10, 0, 0, 1))
SERVER = bytes((172, 16, 0, 1))
PLACES = RELAY + SERVER
FIXED = 42


def changed(frame, at, value):
    """The frame with `value` written at offset `at` of its DHCP message."""
    return frame[: FIXED + at] + value + frame[FIXED + at + len(value) :]


def replied(kind=2, given=bytes((10, 0, 0, 9)), relay=RELAY, server=SERVER, mask=b"\xff\xff\xff\0", **more):
    """A frame with a DHCP server's reply, by default a valid offer for this relay."""
    options = b"\x36\4" + server + b"\1\4" + mask
    return changed(changed(changed(dhcp(kind, options, **more), 0, b"\2"), 16, given), 24, relay)


def test_request_is_forwarded_with_the_relay_address():
    frame = dhcp(1)
    assert to_server(frame, PLACES) == changed(changed(frame, 3, b"\1"), 24, RELAY)


def test_relayed_packets_have_valid_checksums():
    frame = dhcp(1)
    length = len(frame) - 34
    for message, relayed in ((frame, to_server), (replied(), to_client)):
        length = len(message) - 34
        src, dst = (int.from_bytes(message[at : at + 4], "big") for at in (26, 30))
        made = relayed(message[:34] + with_checksum(message[34:], 6, pseudo_header(src, dst, 17, length)), PLACES)
        src, dst = (int.from_bytes(made[at : at + 4], "big") for at in (26, 30))
        assert checksum(made[34:], pseudo_header(src, dst, 17, length)) == checksum(made[14:34]) == 0


@pytest.mark.parametrize("frame", [changed(dhcp(1), 24, RELAY), changed(dhcp(1), 3, b"\x10"), replied(), dhcp(1)[:200]])
def test_invalid_requests_are_not_relayed(frame):
    assert to_server(frame, PLACES) is None


@pytest.mark.parametrize(
    ("frame", "to"),
    [
        (replied(), bytes((10, 0, 0, 9))),
        (replied(5, broadcast=True), b"\xff" * 4),
        (replied(6, given=bytes(4)), b"\xff" * 4),
        (replied(5, given=bytes(4), current=bytes((10, 0, 0, 7))), bytes((10, 0, 0, 7))),
        (replied(given=bytes((10, 0, 1, 9)), mask=b"\xff\xff\0\0"), bytes((10, 0, 1, 9))),
    ],
    ids=["offer", "broadcast flag", "nak", "client with an address", "a wide network"],
)
def test_relayed_reply_is_addressed_to_its_client(frame, to):
    made = to_client(frame, PLACES)
    assert made[:6] == CLIENT and made[30:34] == to and checksum(made[14:34]) == 0
    assert made[6:24] + made[34:] == frame[6:24] + frame[34:]


@pytest.mark.parametrize(
    "frame",
    [
        replied(relay=bytes((10, 0, 0, 2))),
        replied(server=bytes((172, 16, 0, 2))),
        replied(given=bytes((10, 0, 1, 9))),
        dhcp(1),
    ],
    ids=["of another relay", "of another server", "with a foreign address", "no reply"],
)
def test_invalid_replies_are_not_relayed(frame):
    assert to_client(frame, PLACES) is None


@given(st.binary(max_size=400), st.integers(0, 300), st.binary(max_size=9))
def test_arbitrary_dhcp_messages_raise_no_exception_in_the_relay(noise, at, payload):
    for frame in (dhcp(1), replied()):
        to_server(frame[:at] + noise, payload)
        to_client(frame[:at] + noise, payload)
