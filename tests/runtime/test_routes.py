"""Netlink attributes and route look-ups. The route test needs permission to create network devices."""

import errno
import socket
import struct

import pytest

from pyovn.runtime.linux.netdev import read_link, set_mtu, set_up
from pyovn.runtime.linux.netlink import CREATE, EXCLUSIVE, Netlink, attribute, attributes
from pyovn.runtime.linux.routes import Route, Routes
from pyovn.vswitch.host.devices import open_tap
from tests.waiting import eventually

NAME = "tap0"
OWN = socket.inet_aton("198.51.100.1")
NEIGHBOR = socket.inet_aton("198.51.100.2")
NEW_ADDRESS = 20
GET_LINK = 18


def test_attributes_round_trip_and_stop_at_truncation():
    data = attribute(1, b"abc") + attribute(2, attribute(7, b"") + attribute(8, b"four"))
    (one, first), (two, second) = attributes(data)
    assert (one, first, two, list(attributes(second))) == (1, b"abc", 2, [(7, b""), (8, b"four")])
    assert list(attributes(data[:-1])) == [(1, b"abc")]
    assert list(attributes(b"\x01\x00\x01\x00")) == []


def test_netlink_error_reply_raises_oserror():
    netlink = Netlink()
    with pytest.raises(OSError) as refused:
        netlink.request(GET_LINK, struct.pack("=BxHiII", 0, 0, 0x7FFFFFFF, 0, 0))
    assert refused.value.errno == errno.ENODEV
    netlink.close()


@pytest.mark.integration
def test_route_lookup_returns_device_mtu_and_source_and_notices_an_mtu_change(own_namespace):
    tap = open_tap(NAME)
    routes = Routes()
    netlink = Netlink()
    try:
        link = read_link(NAME)
        set_mtu(NAME, 1400)
        set_up(NAME)
        address = struct.pack("=BBBBI", socket.AF_INET, 24, 0, 0, link.ifindex) + attribute(1, OWN) + attribute(2, OWN)
        netlink.request(NEW_ADDRESS, address, CREATE | EXCLUSIVE)
        assert routes.find(NEIGHBOR) == routes.find(NEIGHBOR, OWN) == Route(link.ifindex, 1400, OWN)
        assert routes.find(OWN) is None
        # Wait until the notifications about the new device's carrier and IPv6 address have stopped.
        eventually(lambda: not routes.changed())
        set_mtu(NAME, 1300)
        assert routes.changed()
        assert routes.find(NEIGHBOR) == Route(link.ifindex, 1300, OWN)
    finally:
        tap.close()
        netlink.close()
        routes.close()
