"""Tunnels through the kernel's Geneve and VXLAN devices, which get each packet's outer headers from the eBPF program.

These devices are preferred to `encap`, because their packets pass the host's routes, firewall and IPsec, and benefit
from GRO.
"""

from __future__ import annotations

from pyovn.ebpf.language import below, separate, sizeof, view
from pyovn.vswitch.datapath.ebpf.program.encap import GENEVE_OAM, Encap, outer_tos, outer_ttl
from pyovn.vswitch.datapath.ebpf.program.key import MAX_OPTION_BYTES, Packet
from pyovn.vswitch.datapath.ebpf.program.skb import Quad, Skb, TunnelKey

# The flags of the tunnel helpers.
_IPV6 = 1
_ZERO_CHECKSUM = 2
_DONT_FRAGMENT = 4
_WITH_FLAGS = 16

_OAM = 0x0200
_ENOENT = 2


@separate
def read_outer(skb: Skb, packet: Packet) -> bool:
    """Fill in the key's tunnel fields for a frame from a tunnel device. Returns False if its options are too long."""
    tunnel = packet.current.key.tunnel
    outer = TunnelKey()
    if not skb.get_tunnel_key(outer, sizeof(outer), _WITH_FLAGS):
        tunnel.family = 4
        tunnel.src.low = outer.remote.at[0]
        tunnel.dst.low = outer.local.at[0]
    elif not skb.get_tunnel_key(outer, sizeof(outer), _WITH_FLAGS | _IPV6):
        tunnel.family = 6
        _copy(view(tunnel.src, Quad), outer.remote)
        _copy(view(tunnel.dst, Quad), outer.local)
    else:
        return False
    tunnel.vni = outer.vni
    tunnel.tos = outer.tos
    tunnel.ttl = outer.ttl
    tunnel.is_oam = outer.flags & _OAM != 0
    size = skb.get_tunnel_options(tunnel.options, MAX_OPTION_BYTES)
    tunnel.option_bytes = max(size, 0)
    return size >= 0 or size == -_ENOENT


@separate
def write_outer(skb: Skb, packet: Packet, encap: Encap) -> bool:
    """Set the tunnel metadata for the output device.

    Returns False for an OAM packet, because the helper cannot set that flag.
    """
    outer = TunnelKey(encap.header.vni >> 8, tos=outer_tos(packet, encap), ttl=outer_ttl(packet, encap))
    flags = (0 if encap.has_checksum else _ZERO_CHECKSUM) | (0 if encap.may_fragment else _DONT_FRAGMENT)
    if encap.ends.family == 4:
        outer.remote.at[0] = encap.ends.dst.low
        outer.local.at[0] = encap.ends.src.low
    else:
        flags |= _IPV6
        _copy(outer.remote, view(encap.ends.dst, Quad))
        _copy(outer.local, view(encap.ends.src, Quad))
    if encap.header.flags & GENEVE_OAM or skb.set_tunnel_key(outer, sizeof(outer), flags):
        return False
    return not encap.option_bytes or not skb.set_tunnel_options(
        encap.header.options, below(encap.option_bytes - 1, MAX_OPTION_BYTES) + 1
    )


def _copy(into: Quad, other: Quad) -> None:
    for position in range(4):
        into.at[position] = other.at[position]
