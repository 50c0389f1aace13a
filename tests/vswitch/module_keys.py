"""Builds flow keys in the format of the kernel module."""

import sys

from pyovn.runtime.linux.netlink import attribute
from pyovn.vswitch.datapath.module.key_shapes import kernel_mask, shape_of
from pyovn.vswitch.datapath.module.uapi import Key, Tunnel

TAG = b"\x81\x00"


def key_of(*, port=3, source=1, target_port=80, transport=Key.TCP, tags=(), tunnel=None):
    """An IPv4 packet's key, in the kernel's order."""
    protocol = {Key.TCP: 6, Key.UDP: 17}[transport]
    headers = attribute(Key.ETHERTYPE, b"\x08\x00")
    headers += attribute(Key.IPV4, source.to_bytes(4) + bytes((10, 0, 0, 9, protocol, 0, 64, 0)))
    headers += attribute(transport, (1234).to_bytes(2) + target_port.to_bytes(2))
    for tag in reversed(tags):
        headers = (
            attribute(Key.ETHERTYPE, TAG)
            + attribute(Key.VLAN, tag.to_bytes(2))
            + attribute(Key.ENCAP, headers if tag else b"")
        )
    start = attribute(Key.RECIRC_ID, (7).to_bytes(4, sys.byteorder)) + (
        attribute(Key.TUNNEL, tunnel) if tunnel else b""
    )
    return (
        start
        + attribute(Key.IN_PORT, port.to_bytes(4, sys.byteorder))
        + attribute(Key.ETHERNET, bytes(range(12)))
        + headers
    )


def tunnel_of(remote, flag):
    return (
        attribute(Tunnel.IPV4_SRC, remote.to_bytes(4))
        + attribute(Tunnel.IPV4_DST, bytes((1, 1, 1, 1)))
        + attribute(flag, b"")
    )


def masked(key, bits, *, is_first_pass=True):
    mask = kernel_mask(shape_of(key, 1), tuple(bits.items()), is_first_pass=is_first_pass)
    return mask.attributes, mask.digest(key)
