"""Geneve (RFC 8926) and VXLAN (RFC 7348) over IPv4 and IPv6, without the kernel's tunnel devices.

The program adds and removes the headers itself, but only between endpoints that the daemon has entered in `PATHS` and
`PEERS`, and only for untagged IP. All other tunnel traffic, including any that the host's IPsec policies cover, goes
through the daemon's sockets.
"""

from __future__ import annotations

from pyovn.ebpf.language import (
    Hash,
    Struct,
    be16,
    be32,
    below,
    clear,
    random32,
    separate,
    sizeof,
    swap16,
    u8,
    u32,
    view,
)
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, UDP
from pyovn.vswitch.datapath.ebpf.program.headers import Ethernet, Ipv4, Ipv6, Short, Udp
from pyovn.vswitch.datapath.ebpf.program.key import MAX_OPTION_BYTES, Address, Options, Packet, Tunnel, Tuple
from pyovn.vswitch.datapath.ebpf.program.parse import parse
from pyovn.vswitch.datapath.ebpf.program.rewrite import fold, sum_of_header
from pyovn.vswitch.datapath.ebpf.program.settings import SETTINGS
from pyovn.vswitch.datapath.ebpf.program.skb import (
    AFTER_MAC,
    INNER_IPV4,
    INNER_IPV6,
    KEEP_GSO_SIZE,
    OUTER_IPV4,
    OUTER_IPV6,
    RECOMPUTE_CSUM,
    Skb,
)

MAX_PATHS = 1 << 14
_DEFAULT_TTL = 64

_ECN = 3
_ECT_1 = 1
_ECT_0 = 2
_CE = 3

GENEVE_OAM = 0x80
_TRANSPARENT_ETHERNET = 0x6558
_VXLAN_HAS_VNI = 0x0800

_UDP_AND_ETHERNET = 1 << 4 | 1 << 6 | sizeof(Ethernet) << 56
"""The flags for `adjust_room`."""


class Header(Struct):
    """The Geneve or VXLAN header that follows the outer UDP header."""

    flags: be16
    protocol: be16
    vni: be32
    """The VNI is in the high 24 bits."""
    options: Options


_FIXED = sizeof(Header) - sizeof(Options)


class Encap(Struct):
    """The arguments of a TUNNEL action."""

    ends: Tuple
    """The key of `PATHS`: family, addresses and `dport`. The source may be 0."""
    header: Header
    option_bytes: u8
    tos: u8
    ttl: u8
    """The outer TTL; 0 copies the inner packet's TTL."""
    may_fragment: u8
    inherits_tos: u8
    has_checksum: u8
    needs_host: u8
    """Whether the datagrams have to pass the host's IP stack."""


class Path(Struct):
    """The host's route for a tunnel."""

    src: Address
    ifindex: u32
    """The output device; 0 if IPsec may apply."""
    mtu: u32


class Peer(Struct):
    """The datapath port that receives the datagrams between two tunnel endpoints."""

    port: u32
    is_geneve: u32


PATHS = Hash("paths", Tuple, Path, MAX_PATHS)
PEERS = Hash("peers", Tuple, Peer, MAX_PATHS)


def overhead(encap: Encap) -> int:
    """The encapsulation overhead in bytes."""
    ip_size = sizeof(Ipv4) if encap.ends.family == 4 else sizeof(Ipv6)
    return sizeof(Ethernet) + ip_size + sizeof(Udp) + _FIXED + encap.option_bytes


def outer_tos(packet: Packet, encap: Encap) -> int:
    """The outer type of service, without ECN."""
    return (packet.wire.tos if encap.inherits_tos else encap.tos) & ~_ECN


def outer_ttl(packet: Packet, encap: Encap) -> int:
    """The outer TTL, which is never 0."""
    ttl = encap.ttl if encap.ttl else packet.wire.ttl
    return ttl if ttl else _DEFAULT_TTL


@separate
def encapsulate(skb: Skb, packet: Packet, encap: Encap, src: Address, source_port: int) -> bool:
    """Add tunnel headers to a frame, or replace the tunnel headers that it arrived with. The frame must already be
    rewritten from its flow key.

    Returns False and leaves the frame unchanged if the kernel refuses, as it does for double encapsulation.
    """
    size = overhead(encap)
    is_ipv4 = encap.ends.family == 4
    if packet.layers.l2 != size or encap.ends.family != packet.current.key.tunnel.family:
        flags = _UDP_AND_ETHERNET | KEEP_GSO_SIZE | (OUTER_IPV4 if is_ipv4 else OUTER_IPV6)
        if not decapsulate(skb, packet) or skb.adjust_room(size, AFTER_MAC, flags):
            return False
    at = sizeof(Ethernet) + (sizeof(Ipv4) if is_ipv4 else sizeof(Ipv6))
    length = skb.length - at
    inner_ecn = packet.wire.tos & _ECN
    tos = outer_tos(packet, encap) | (_ECT_0 if inner_ecn == _CE else inner_ecn)
    skb.store_bytes(0, Ethernet(type=ETH_IPV4 if is_ipv4 else ETH_IPV6), sizeof(Ethernet), 0)
    if is_ipv4:
        _store_ipv4(skb, encap, Ipv4(0x45, tos, sizeof(Ipv4) + length, ttl=outer_ttl(packet, encap), src=src.low))
    else:
        ip = Ipv6(6 << 28 | tos << 20, length, UDP, outer_ttl(packet, encap), src, encap.ends.dst)
        skb.store_bytes(sizeof(Ethernet), ip, sizeof(ip), RECOMPUTE_CSUM)
    udp = Udp(length=length)
    udp.ports.src = source_port
    udp.ports.dst = encap.ends.dport
    skb.store_bytes(at, udp, sizeof(udp), RECOMPUTE_CSUM)
    skb.store_bytes(
        at + sizeof(udp), encap.header, _FIXED + below(encap.option_bytes, MAX_OPTION_BYTES + 1), RECOMPUTE_CSUM
    )
    skb.store_bytes(size, packet.wire, sizeof(Ethernet), RECOMPUTE_CSUM)
    return True


def _store_ipv4(skb: Skb, encap: Encap, ip: Ipv4) -> None:
    ip.protocol = UDP
    ip.dst = encap.ends.dst.low
    if encap.may_fragment:
        ip.identification = random32()
    else:
        ip.fragment = 0x4000
    ip.checksum = ~fold(sum_of_header(ip))
    skb.store_bytes(sizeof(Ethernet), ip, sizeof(ip), 0)


@separate
def decapsulate(skb: Skb, packet: Packet) -> bool:
    """Remove the tunnel headers that the frame arrived with, if it still has them."""
    if not packet.layers.l2:
        return True
    family = packet.wire.ends.family
    if family == packet.current.key.tunnel.family:
        flags = 0
    elif family == 4:
        flags = INNER_IPV4
    else:
        flags = INNER_IPV6
    if skb.adjust_room(-packet.layers.l2, AFTER_MAC, flags | KEEP_GSO_SIZE):
        return False
    packet.layers.l2 = 0
    return not skb.store_bytes(0, packet.wire, sizeof(Ethernet), 0)


def has_outer_checksum(skb: Skb, packet: Packet) -> bool:
    """Whether the frame still has the tunnel headers that it arrived with, and these have a UDP checksum."""
    if not packet.layers.l2:
        return False
    checksum = Short()
    udp_end = packet.layers.l2 - packet.current.key.tunnel.option_bytes - _FIXED
    skb.load_bytes(udp_end - sizeof(checksum), checksum, sizeof(checksum))
    return checksum.value != 0


@separate
def parse_tunnel(skb: Skb, packet: Packet, link: int) -> bool:
    """Parse a tunnel datagram and its inner frame into the key. Returns False if the datagram should be left to the
    host.

    `link` is the size of the outer Ethernet header. If it is 0, room for one is prepended; the buffer is otherwise
    unchanged.
    """
    key = packet.current.key
    at = _parse_outer(skb, packet.wanted, key.tunnel, link)
    if not at:
        return False
    peer = PEERS.get(packet.wanted)
    header = Header()
    if peer is None or skb.load_bytes(at, header, _FIXED):
        return False
    if not link:
        if skb.change_head(sizeof(Ethernet), 0):
            return False
        at += sizeof(Ethernet)
    key.in_port = peer.port
    key.tunnel.vni = header.vni >> 8
    if peer.is_geneve:
        size = (header.flags >> 8) * 4
        if size > MAX_OPTION_BYTES or header.protocol != _TRANSPARENT_ETHERNET:
            return False
        if size:
            skb.load_bytes(at + _FIXED, key.tunnel.options, below(size - 1, MAX_OPTION_BYTES) + 1)
        key.tunnel.option_bytes = size
        key.tunnel.is_oam = header.flags & GENEVE_OAM != 0
    elif header.flags != _VXLAN_HAS_VNI:
        return False
    packet.layers.l2 = at + _FIXED + key.tunnel.option_bytes
    return parse(skb, packet) and _can_decapsulate(skb, packet) and _take_congestion(packet)


def _parse_outer(skb: Skb, ends: Tuple, tunnel: Tunnel, link: int) -> int:
    """Parse the outer IP and UDP headers.

    Returns the offset of the UDP payload, or 0 unless this is an unfragmented UDP datagram for this host.
    """
    if skb.vlan_present or skb.pkt_type:
        return 0
    clear(ends)
    ip = Ipv6()
    if swap16(skb.protocol) == ETH_IPV4:
        ip4 = view(ip, Ipv4)
        skb.load_bytes(link, ip4, sizeof(ip4))
        if ip4.protocol != UDP or ip4.version != 0x45 or ip4.fragment & 0x3FFF or fold(sum_of_header(ip4)) != 0xFFFF:
            return 0
        ends.family = 4
        ends.src.low = ip4.src
        ends.dst.low = ip4.dst
        tunnel.tos = ip4.tos
        tunnel.ttl = ip4.ttl
        at = link + sizeof(ip4)
    else:
        if swap16(skb.protocol) != ETH_IPV6 or skb.load_bytes(link, ip, sizeof(ip)) or ip.protocol != UDP:
            return 0
        ends.family = 6
        ends.src = ip.src
        ends.dst = ip.dst
        tunnel.tos = ip.first >> 20
        tunnel.ttl = ip.ttl
        at = link + sizeof(ip)
    udp = view(ip, Udp)
    skb.load_bytes(at, udp, sizeof(udp))
    ends.dport = udp.ports.dst
    tunnel.src = ends.src
    tunnel.dst = ends.dst
    tunnel.family = ends.family
    return at + sizeof(udp) if at + udp.length == skb.length else 0


def _can_decapsulate(skb: Skb, packet: Packet) -> bool:
    ends = packet.wire.ends
    if not ends.family or packet.layers.l3 != sizeof(Ethernet):
        return False
    if ends.family != packet.current.key.tunnel.family and not SETTINGS[0].can_change_family:
        return False
    # Decapsulate a GSO buffer only if it is TCP: GRO may have joined whole UDP datagrams, and the kernel segments only
    # TCP in a buffer that is marked as tunneled.
    return not skb.gso_size or (ends.protocol != UDP and packet.layers.end + sizeof(Ethernet) == packet.length)


def _take_congestion(packet: Packet) -> bool:
    """Propagate the outer ECN bits to the inner packet (RFC 6040, 4.2). Returns False if the packet must be dropped."""
    headers = packet.current.key.headers
    outer = packet.current.key.tunnel.tos & _ECN
    if not headers.tos & _ECN:
        return outer != _CE
    if outer == _CE or (outer == _ECT_1 and headers.tos & _ECN == _ECT_0):
        headers.tos = headers.tos & ~_ECN | outer
    return True
