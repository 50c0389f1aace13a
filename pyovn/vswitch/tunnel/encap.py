"""Encodes and decodes tunnel packets: Geneve (RFC 8926), VXLAN (RFC 7348) and GRE, with the outer IP header's fields
(RFC 6040).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple
from zlib import crc32

from pyovn.core.caches import clearable_cache
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, TCP, UDP, PacketFields
from pyovn.packet.malformed import Malformed
from pyovn.vswitch.datapath.actions import TunnelOutput
from pyovn.vswitch.effects import Udp
from pyovn.vswitch.model.port import BridgePort, Kind, TunnelConfig
from pyovn.vswitch.tunnel import gre

GENEVE_PORT = 6081
VXLAN_PORT = 4789
_TRANSPARENT_ETHERNET = 0x6558
_OAM = 0x80
_CRITICAL = 0x40


ECN, _NOT_CAPABLE, _CAPABLE_1, _CAPABLE_0, _CONGESTED = 3, 0, 1, 2, 3
"""The ECN bits of the type of service (RFC 3168)."""

DEFAULT_TTL = 64
FIRST_SOURCE = 32768
SOURCES = 28233
MAX_SEGMENTS, MAX_BYTES = 64, 65000
"""The kernel's limits for UDP segmentation offload."""


class TunnelError(ValueError):
    """A datagram has an invalid tunnel header."""


class Decapsulated(NamedTuple):
    """The contents of a tunnel datagram; options as (class, type, data)."""

    key: int
    frame: bytes
    options: tuple[tuple[int, int, bytes], ...] = ()
    oam: bool = False


def encode_geneve(key: int, options: Iterable[tuple[int, int, bytes]], frame: bytes, *, oam: bool = False) -> bytes:
    """The payload of a Geneve datagram; options are padded to multiples of four bytes."""
    encoded = b"".join(
        kind_class.to_bytes(2, "big") + bytes((kind, (len(data) + 3) // 4)) + data + bytes(-len(data) % 4)
        for kind_class, kind, data in options
    )
    flags = _OAM if oam else 0
    if any(kind & 0x80 for _, kind, _ in options):
        flags |= _CRITICAL
    head = bytes((len(encoded) // 4, flags)) + _TRANSPARENT_ETHERNET.to_bytes(2, "big") + (key << 8).to_bytes(4, "big")
    return head + encoded + frame


def decode_geneve(payload: bytes) -> Decapsulated:
    """Parse a Geneve datagram's payload; TunnelError if it is truncated, of another version, or not Ethernet."""
    if len(payload) < 8:
        raise TunnelError(f"Geneve: {len(payload)} bytes are too short for a header")
    if payload[0] >> 6:
        raise TunnelError(f"Geneve: version {payload[0] >> 6} is unknown")
    end = 8 + (payload[0] & 0x3F) * 4
    if int.from_bytes(payload[2:4], "big") != _TRANSPARENT_ETHERNET:
        raise TunnelError(f"Geneve: protocol 0x{payload[2:4].hex()} is not Ethernet")
    if len(payload) < end:
        raise TunnelError("Geneve: the options are truncated")
    options = []
    at = 8
    while at < end:
        size = (payload[at + 3] & 0x1F) * 4
        if at + 4 + size > end:
            raise TunnelError("Geneve: an option exceeds the total length of the options")
        options.append((int.from_bytes(payload[at : at + 2], "big"), payload[at + 2], payload[at + 4 : at + 4 + size]))
        at += 4 + size
    return Decapsulated(int.from_bytes(payload[4:7], "big"), payload[end:], tuple(options), bool(payload[1] & _OAM))


def encode_vxlan(key: int, frame: bytes) -> bytes:
    """A VXLAN datagram's payload."""
    return b"\x08\0\0\0" + (key << 8).to_bytes(4, "big") + frame


def decode_vxlan(payload: bytes) -> Decapsulated:
    """Parse a VXLAN datagram's payload; TunnelError if it is truncated or has no VNI."""
    if len(payload) < 8 or not payload[0] & 0x08:
        raise TunnelError("VXLAN: the header is truncated or lacks the VNI flag")
    return Decapsulated(int.from_bytes(payload[4:7], "big"), payload[8:])


def decode(kind: Kind, payload: bytes) -> Decapsulated:
    """Parse a datagram of a tunnel of this kind."""
    if kind.is_gre:
        try:
            carried = gre.decode(payload)
        except Malformed as fault:
            raise TunnelError(str(fault)) from None
        if bool(carried.version) is not (kind in (Kind.ERSPAN, Kind.IP6ERSPAN)):
            raise TunnelError("GRE: the packet is for another type of tunnel")
        return Decapsulated(carried.key, carried.frame)
    return decode_geneve(payload) if kind is Kind.GENEVE else decode_vxlan(payload)


def outer_of(config: TunnelConfig, tos: int, ttl: int) -> tuple[int, int]:
    """The outer type of service and TTL, given the inner packet's."""
    return (tos if config.tos is None else config.tos) & ~ECN | tos & ECN, config.ttl or ttl or DEFAULT_TTL


def source_port(ends: bytes) -> int:
    """The outer UDP source port.

    It is the same for all packets of the inner connection that `ends` identifies, so that they stay in order.
    """
    return FIRST_SOURCE + crc32(ends) % SOURCES


def datagrams(op: TunnelOutput, frames: list[bytes], now: float = 0.0) -> list[Udp]:
    """Encapsulate a packet's frames, and count them as sent on the port.

    All frames but the last must have the same length.
    """
    port = op.port
    config = op.port.tunnel
    assert config is not None
    tos, ttl, ends = _inner(frames[0])
    source = source_port(ends)
    tos, ttl = outer_of(config, tos, ttl)
    to = (op.local, op.remote, op.family, config.port)
    fields = (source, tos, ttl, config.may_fragment)
    if not config.port:
        return [
            Udp(*to, packet, *fields, 0, op.queue, True, port.name)
            for packet in _numbered(port, config.gre, op.key, frames, now)
        ]
    header = header_of(op)
    checksum = config.has_checksum(op.family)
    port.tx_packets += len(frames)
    port.tx_bytes += sum(map(len, frames))
    if len(frames) == 1:
        return [Udp(*to, header + frames[0], *fields, 0, op.queue, checksum, port.name)]
    size = len(header) + len(frames[0])
    max_segments = max(1, min(MAX_SEGMENTS, MAX_BYTES // size))
    groups = (frames[at : at + max_segments] for at in range(0, len(frames), max_segments))
    return [
        Udp(*to, header + header.join(group), *fields, size * (len(group) > 1), op.queue, checksum, port.name)
        for group in groups
    ]


def header_of(op: TunnelOutput) -> bytes:
    """The tunnel header between UDP and the frame."""
    return _header(op.port.kind is Kind.GENEVE, op.key, op.options, op.oam)


def _numbered(port: BridgePort, config: gre.GreConfig, key: int, frames: list[bytes], now: float) -> Iterator[bytes]:
    """The GRE packets for some frames, with sequence numbers if the tunnel uses them."""
    for frame in frames:
        packet = gre.encode(config, key, frame, port.sequence, now)
        if packet is None:
            port.tx_dropped += 1
            continue
        port.sequence = port.sequence + 1 & 0xFFFFFFFF
        port.tx_packets += 1
        port.tx_bytes += len(frame)
        yield packet


@clearable_cache(4096)
def _header(is_geneve: bool, key: int, options: tuple[tuple[int, int, bytes], ...], oam: bool) -> bytes:
    return encode_geneve(key, options, b"", oam=oam) if is_geneve else encode_vxlan(key, b"")


def _inner(frame: bytes) -> tuple[int, int, bytes]:
    """The inner frame's type of service and TTL (0 if it is not IP), and the bytes that identify its connection for
    hashing.
    """
    at = 18 if frame[12:14] == b"\x81\0" else 14
    kind = frame[at - 2 : at]
    if kind == b"\x08\0" and len(frame) >= at + 20:
        # Hash fragments without ports, because only the first fragment has them.
        has_ports = frame[at] == 0x45 and frame[at + 9] in (TCP, UDP) and not (frame[at + 6] & 0x3F or frame[at + 7])
        return frame[at + 1], frame[at + 8], frame[at + 12 : at + (24 if has_ports else 20)]
    if kind == b"\x86\xdd" and len(frame) >= at + 40:
        return (
            (frame[at] & 0xF) << 4 | frame[at + 1] >> 4,
            frame[at + 7],
            frame[at + 8 : at + (44 if frame[at + 6] in (TCP, UDP) else 40)],
        )
    return 0, 0, frame[:12]


def take_congestion(flow: PacketFields, tos: int) -> bool:
    """Copy ECN congestion marks to the inner packet (RFC 6040, 4.2); False if it must be dropped instead."""
    outer = tos & ECN
    inner = flow[slot.NW_TOS] & ECN
    if outer not in (_CAPABLE_1, _CONGESTED) or flow[slot.ETH_TYPE] not in (ETH_IPV4, ETH_IPV6):
        return True
    if inner == _NOT_CAPABLE:
        return outer != _CONGESTED
    if outer == _CONGESTED or inner == _CAPABLE_0:
        flow[slot.NW_TOS] = flow[slot.NW_TOS] & ~ECN | outer
    return True
