"""The eBPF programs must not move payload within a GSO buffer, because the kernel panics if an SCTP buffer's fragment
list has shifted.

The test uses UDP instead of SCTP, because a shifted UDP buffer does no harm.
"""

from __future__ import annotations

import socket
import struct

import pytest

from tests.integration import traffic
from tests.integration.two_switches import connect, exchange, need_fast_path
from tests.integration.veths import veths as veths
from tests.waiting import PATIENCE_S

pytestmark = [pytest.mark.integration, pytest.mark.long]

ETH_P_IP = 0x0800
SOL_PACKET = 263
PACKET_VNET_HDR = 15
UDP_SEGMENT = 103
HEADERS = 14 + 20 + 8


def linear_length(veths, sender: str, receiver: str, address: str) -> int | None:
    """The length of the linear part of a GSO buffer when it reaches the receiver's IP stack; None if it came in
    segments.
    """
    with traffic.datagrams(f"{veths.name}-{sender}", f"{veths.name}-{receiver}", address) as (near, far):
        with traffic.inside(f"{veths.name}-{receiver}"):
            listener = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_IP))
        with listener:
            listener.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
            listener.settimeout(PATIENCE_S)
            for _ in range(20):
                assert traffic.answered(near, far, PATIENCE_S)
            near.sendmsg([b"x" * 4000], [(socket.IPPROTO_UDP, UDP_SEGMENT, struct.pack("H", 1000))])
            while not (frame := listener.recv(8000)).endswith(b"x" * 1000):
                pass
    linear, segment = struct.unpack_from("=2xHH", frame)
    return linear if segment else None


def test_gso_buffers_of_guests_and_of_the_host_keep_their_payload_out_of_the_linear_area(veths):
    need_fast_path(veths)
    connect(veths, kind="geneve")
    veths.guest("a", "g3", "10.0.0.3")
    if linear_length(veths, "b", "a", "192.0.2.1") is None:
        pytest.skip("veth pairs do not pass GSO buffers of UDP")
    assert linear_length(veths, "g1", "g3", "10.0.0.3") == HEADERS
    # Without a kernel Geneve device, tunnel traffic makes ovs-vswitchd attach its eBPF program to the underlay
    # interface.
    with exchange(veths, "g1", "g2", "10.0.0.2"):
        assert linear_length(veths, "b", "a", "192.0.2.1") == HEADERS
