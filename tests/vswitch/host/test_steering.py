"""Socket filters steer LACP, STP and BFD, and the VMs behind a tunnel, to separate sockets."""

from __future__ import annotations

import socket
import subprocess
from contextlib import closing

import pytest

from pyovn.runtime.linux.udp import UdpError, open_udp
from pyovn.vswitch.host.devices import open_packet
from pyovn.vswitch.host.steering import GUEST_QUEUES, link_protocols
from pyovn.vswitch.host.tunnel_sockets import TunnelSockets
from pyovn.vswitch.tunnel.encap import encode_geneve
from tests.vswitch.board import udp
from tests.waiting import eventually

BFD = udp("169.254.1.0", "169.254.1.1", 49152, 3784)
DATA = udp("10.0.0.1", "10.0.0.2", 3784, 53)


def test_link_protocols_get_their_own_packet_socket(own_namespace):
    lines = (
        "link add p1 type veth peer name p2",
        *(f"link set {end} {what}" for what in ("addrgenmode none", "up") for end in ("p1", "p2")),
    )
    subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)
    lacp, bpdu, lldp = (
        bytes.fromhex(f"0180c20000{end}020000000001{kind}") + bytes(46)
        for end, kind in (("02", 8809), ("00", "0026"), ("0e", "88cc"))
    )
    with (
        closing(open_packet("p1")) as port,
        closing(open_packet("p2", send_only=True)) as peer,
        closing(port.split(link_protocols(are_wanted=False), link_protocols(are_wanted=True))) as urgent,
    ):
        assert all(map(peer.write, (lacp, bpdu, BFD, lldp, DATA)))
        received = {urgent: [], port: []}
        eventually(
            lambda: (
                [frames.extend(each.read()) for each, frames in received.items()]
                and sum(map(len, received.values())) == 5
            )
        )
    assert list(received.values()) == [[lacp, bpdu, BFD], [lldp, DATA]]


def test_bfd_and_logical_ports_get_their_own_tunnel_sockets(own_namespace):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    sockets = TunnelSockets(joins_datagrams=False)
    receivers = sockets.open(6081)
    bfd = [
        encode_geneve(0, (), BFD),
        encode_geneve(0, ((0x102, 0x80, bytes(4)),), BFD),
        bytes.fromhex("0800000000000500") + BFD,
    ]
    data = [encode_geneve(1, ((0x102, 0x80, (1 << 16 | port).to_bytes(4)),), DATA) for port in range(40)]
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        for payload in (*bfd, *data):
            sender.sendto(payload, ("127.0.0.1", 6081))
    received = {receiver: [] for receiver in receivers}
    eventually(
        lambda: [got.extend(each.read()) for each, got in received.items()] and sum(map(len, received.values())) == 43
    )
    assert [datagram.payload for each, got in received.items() if each.is_urgent for datagram in got] == bfd
    assert sum(map(bool, received.values())) == GUEST_QUEUES + 1
    with pytest.raises(UdpError):
        open_udp(6081)
    sockets.close(receivers.copy().remove)
    open_udp(6081).close()
