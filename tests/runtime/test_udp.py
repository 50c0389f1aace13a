"""UDP ports over loopback: source and destination addresses, IP header fields, and segmentation."""

from __future__ import annotations

import socket

import pytest

from pyovn.runtime.linux.udp import SENDERS, SendOptions, UdpError, open_udp
from tests.waiting import eventually

LOOPBACK = {4: "127.0.0.1", 6: "::1"}


@pytest.fixture(params=LOOPBACK)
def ends(request):
    """A port to send from, one to receive at, and the address of both."""
    ports = open_udp(0, version=request.param), open_udp(0, version=request.param)
    yield *ports, LOOPBACK[request.param]
    for port in ports:
        port.close()


def arrived(port):
    """Wait for the next datagrams.

    Loopback delivery is immediate only if the kernel has no backlog of other traffic.
    """
    return eventually(port.read)


def test_datagram_reports_its_addresses_tos_and_ttl(ends):
    one, two, address = ends
    assert two.read() == []
    one.send(b"hello", (address, two.port), SendOptions(tos=0x2A, ttl=7))
    (datagram,) = arrived(two)
    assert (datagram.payload, datagram.source, datagram.destination, datagram.tos, datagram.ttl) == (
        b"hello",
        address,
        address,
        0x2A,
        7,
    )


def test_equal_sized_datagrams_are_coalesced(ends):
    one, two, address = ends
    parts = [bytes([number]) * 1000 for number in range(40)] + [b"short"]
    one.send(b"".join(parts), (address, two.port), size=1000)
    (datagram,) = arrived(two)
    assert (datagram.payload, datagram.size) == (b"".join(parts), 1000)


def test_source_port_is_stable_per_flow_and_differs_between_flows(ends):
    one, two, address = ends
    ports = []
    for flow in (5, 5, 6, 5 + SENDERS):
        one.send(b"x", (address, two.port), flow=flow)
        ports += [datagram.source_port for datagram in arrived(two)]
    first, again, other, same = ports
    assert first == again == same != other


def test_datagrams_over_ipv6_need_no_checksum():
    port = open_udp(0, version=6)
    with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as peer:
        peer.setsockopt(socket.IPPROTO_UDP, 101, 1)  # UDP_NO_CHECK6_TX
        peer.sendto(b"unsummed", ("::1", port.port))
    assert [datagram.payload for datagram in arrived(port)] == [b"unsummed"]
    port.close()


def test_source_address_can_be_chosen():
    one = open_udp(0)
    two = open_udp(0)
    one.send(b"x", ("127.0.0.1", two.port), SendOptions("127.0.0.2"))
    assert [datagram.source for datagram in arrived(two)] == ["127.0.0.2"]
    with pytest.raises(OSError):
        one.send(b"x", ("127.0.0.1", two.port), SendOptions("192.0.2.77"))
    one.close()
    two.close()


def test_opening_a_udp_port_that_is_in_use_fails():
    one = open_udp(0)
    with pytest.raises(UdpError, match="Address already in use"):
        open_udp(one.port)
    one.close()
