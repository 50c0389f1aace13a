"""Tests the DHCPv4 server's replies byte for byte."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.controller.pinctrl.dhcp4 import parse_message, parse_offer, reply
from pyovn.logical.actions.environment import EncodeEnvironment, encode_all
from pyovn.logical.actions.read import parse_actions
from pyovn.logical.actions.reader import ActionContext
from pyovn.packet.checksum import checksum
from tests.controller.pinctrl.frames import dhcp

USERDATA = bytes.fromhex("0a00000b33040000 0e100104ffffff0003040a00000136040a000001".replace(" ", ""))
OFFER = parse_offer(USERDATA)
LEASE = bytes.fromhex("330400000e100104ffffff0003040a00000136040a000001")
TAIL = bytes.fromhex("00000000ff00000000")
ADDRESS = bytes((10, 0, 0, 11))


@pytest.mark.parametrize(
    ("frame", "kind", "address", "options"),
    [
        (dhcp(1), 2, ADDRESS, LEASE),
        (dhcp(3, b"\x32\x04" + ADDRESS), 5, ADDRESS, LEASE),
        (dhcp(3, current=ADDRESS), 5, ADDRESS, LEASE),
        (dhcp(3, b"\x32\x04\x0a\0\0\x63"), 6, bytes(4), bytes.fromhex("36040a000001")),
        (dhcp(8, current=ADDRESS), 5, bytes(4), bytes.fromhex("03040a00000136040a000001")),
    ],
    ids=["discover", "request", "renew", "another address", "inform"],
)
def test_dhcp_replies_have_the_expected_bytes(frame: bytes, kind: int, address: bytes, options: bytes) -> None:
    assert OFFER is not None
    response = reply(frame, OFFER)
    assert response is not None
    assert response[282:] == bytes((53, 1, kind)) + options + TAIL
    assert (response[42], response[58:62]) == (2, address)
    assert response[30:34] == ADDRESS
    assert checksum(response[14:34]) == 0
    assert int.from_bytes(response[16:18], "big") == len(response) - 14
    assert response[15] == 0x10
    assert response[22] == 128


FILES = [
    # The offered options, whether the client is iPXE (option 175), and the expected boot file. Firmware gets the file
    # that loads iPXE.
    ("43026161fe026262", False, b"bb"),
    ("43026161fe026262", True, b"aa"),
    ("43026161", False, b"aa"),
    ("fe026262", True, b"bb"),
]


@pytest.mark.parametrize(("offered", "is_ipxe", "file"), FILES)
def test_dhcp_boot_file_name_depends_on_whether_the_client_is_ipxe(offered: str, is_ipxe: bool, file: bytes) -> None:
    offer = parse_offer(ADDRESS + bytes.fromhex(offered))
    assert offer is not None
    made = reply(dhcp(1, b"\xaf\1\1" * is_ipxe), offer)
    assert made is not None
    assert made[285:] == b"\x43\2" + file + TAIL


def test_option_longer_than_255_bytes_is_split_into_several_options() -> None:
    routes = b"".join(bytes((24, 10, 1, number, 10, 0, 0, 1)) for number in range(40))
    names = ", ".join(f"10.1.{number}.0/24, 10.0.0.1" for number in range(40))
    actions = parse_actions(
        f"reg0[0] = put_dhcp_opts(offerip = 10.0.0.11, classless_static_route = {{{names}}});", ActionContext()
    ).actions
    (action,) = encode_all(actions, EncodeEnvironment({}.get))
    made = reply(dhcp(1), parse_offer(action.userdata[16:]))
    assert made is not None
    assert made[285:] == b"\x79\xff" + routes[:255] + b"\x79\x41" + routes[255:] + TAIL


def test_dhcp_offer_frame_has_318_bytes() -> None:
    assert OFFER is not None
    made = reply(dhcp(1), OFFER)
    assert made is not None
    assert len(made) == 318


def test_broadcast_flag_gets_a_broadcast_reply() -> None:
    assert OFFER is not None
    made = reply(dhcp(1, broadcast=True), OFFER)
    assert made is not None
    assert made[30:34] == b"\xff" * 4


@pytest.mark.parametrize("kind", [0, 2, 4, 5, 6, 7, 9, 255])
def test_dhcp_messages_other_than_discover_request_and_inform_get_no_reply(kind: int) -> None:
    assert OFFER is not None
    assert reply(dhcp(kind), OFFER) is None


def test_truncated_dhcp_request_gets_no_reply() -> None:
    assert OFFER is not None
    whole = dhcp(3, b"\x32\x04" + ADDRESS)
    for length in range(len(whole)):
        assert reply(whole[:length], OFFER) is None
    for length in range(len(USERDATA)):
        parse_offer(USERDATA[:length])


@given(st.binary(max_size=400), st.integers(0, 300))
def test_arbitrary_dhcp_messages_raise_no_exception(noise: bytes, at: int) -> None:
    frame = dhcp(1)
    parse_message(frame[:at] + noise)
    parse_message(noise)


FAREWELLS = [
    (dhcp(7, current=ADDRESS), "DHCPRELEASE c0:ff:ee:00:00:11 10.0.0.11"),
    (dhcp(4, b"\x32\x04" + ADDRESS), "DHCPDECLINE from c0:ff:ee:00:00:11, 10.0.0.11 duplicated"),
    (dhcp(4, current=ADDRESS), "DHCPDECLINE from c0:ff:ee:00:00:11, 10.0.0.11 duplicated"),
]


@pytest.mark.parametrize(("frame", "line"), FAREWELLS)
def test_release_and_decline_are_logged(frame: bytes, line: str, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO", "pinctrl")
    assert OFFER is not None
    assert reply(frame, OFFER) is None
    assert caplog.messages == [line]
