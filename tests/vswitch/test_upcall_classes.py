"""Upcalls from the kernel module are classified by input port and destination."""

from __future__ import annotations

from pyovn.runtime.linux.netlink import attribute
from pyovn.vswitch.datapath.module.encoding import u32
from pyovn.vswitch.datapath.module.uapi import Key, PacketAttr, Tunnel
from pyovn.vswitch.datapath.module.upcalls import Upcall
from tests.vswitch.board import udp


def classify(message):
    found = Upcall(message)
    return found.port, found.destination


def upcall(port, source="10.0.0.1", target="10.0.0.2", tunnel=b""):
    key = (
        u32(Key.RECIRC_ID, 5)
        + (tunnel and attribute(Key.TUNNEL, tunnel))
        + u32(Key.IN_PORT, port)
        + u32(Key.SKB_MARK, 0)
    )
    frame = udp(source, target, 1, 2)
    return bytes(8) + attribute(PacketAttr.KEY, key) + u32(PacketAttr.USERDATA, 1) + attribute(PacketAttr.PACKET, frame)


def geneve(logical_port, tos=0):
    values = {Tunnel.ID: bytes(8), Tunnel.IPV4_SRC: bytes((192, 0, 2, 1)), Tunnel.TOS: bytes((tos,))}
    return b"".join(attribute(*each) for each in (values | {Tunnel.GENEVE_OPTS: logical_port.to_bytes(8)}).items())


def test_device_upcalls_are_classified_by_destination():
    assert classify(upcall(7))[0] == 7
    assert classify(upcall(7)) == classify(upcall(7, source="10.0.0.9")) != classify(upcall(7, target="10.0.0.9"))


def test_tunnel_upcalls_are_classified_by_host_and_logical_port():
    port, destination = found = classify(upcall(3, tunnel=geneve(1)))
    assert (port, destination[0]) == (3, 0xC0000201)
    assert (
        found
        == classify(upcall(3, target="10.0.0.9", tunnel=geneve(1, tos=8)))
        != classify(upcall(3, tunnel=geneve(2)))
    )
