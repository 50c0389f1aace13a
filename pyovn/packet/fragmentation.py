"""Reassembles and fragments IP packets (RFC 791; RFC 8200, 4.5)."""

from __future__ import annotations

from collections.abc import Sequence
from struct import Struct

from pyovn.packet import slot
from pyovn.packet.checksum import checksum
from pyovn.packet.flow import ETH_IPV4, fragment_header
from pyovn.packet.packet import Packet

_MORE_4 = 0x2000
_HOP_BY_HOP = 0
_ROUTING = 43
_FRAGMENT = 44
_IPV4_WORDS = Struct(">6H")
"""The 16-bit words of an IPv4 header that precede the addresses."""


def reassemble(fragments: Sequence[Packet]) -> bytes | None:
    """The frame of the whole packet, from all its fragments in order; None if it would be too long."""
    frame = fragments[0].frame
    layers = fragments[0].layers
    payload = b"".join(map(_payload_of, fragments))
    start = _payload_at(fragments[0])
    if fragments[0].flow[slot.ETH_TYPE] == ETH_IPV4:
        fits = start - layers.l3 + len(payload) <= 0xFFFF
        return frame[: layers.l3] + _ipv4(frame[layers.l3 : start], payload, 0) if fits else None
    head = bytearray(frame[layers.l3 : start - 8])
    head[_next_header_offsets(head, range(256))[0]] = frame[start - 8]
    return frame[: layers.l3] + _ipv6(head, payload) if len(head) - 40 + len(payload) <= 0xFFFF else None


def fragment(packet: Packet, mtu: int, identification: int) -> list[bytes]:
    """Split a packet into frames whose IP packets have at most `mtu` bytes. `identification` is only used for IPv6."""
    frame = packet.frame
    l3, l4, end = packet.layers
    if end - l3 <= mtu:
        return [frame]
    if packet.flow[slot.ETH_TYPE] == ETH_IPV4:
        size = max(8, mtu - (l4 - l3) & ~7)
        places = ((at, (at - l4) // 8 | _MORE_4 * (at + size < end)) for at in range(l4, end, size))
        return [frame[:l3] + _ipv4(frame[l3:l4], frame[at : min(at + size, end)], word) for at, word in places]
    named_at, length = _next_header_offsets(frame[l3:l4], (_HOP_BY_HOP, _ROUTING))
    head = bytearray(frame[l3 : l3 + length])
    start = l3 + length
    protocol, head[named_at] = head[named_at], _FRAGMENT
    size = max(8, mtu - length - 8 & ~7)
    frames = []
    for at in range(start, end, size):
        header = bytes((protocol, 0)) + (at - start | (at + size < end)).to_bytes(2) + identification.to_bytes(4)
        frames.append(frame[:l3] + _ipv6(head, header + frame[at : min(at + size, end)]))
    return frames


def _payload_of(part: Packet) -> bytes:
    """The data of a fragment.

    As in Linux, an IPv4 fragment other than the last is shortened to a multiple of 8 bytes.
    """
    frame, (l3, _, end) = part.as_written
    start = _payload_at(part)
    has_more = part.flow[slot.ETH_TYPE] == ETH_IPV4 and frame[l3 + 6] << 8 & _MORE_4
    return frame[start : end - (end - start) % 8 if has_more else end]


def _payload_at(part: Packet) -> int:
    frame, layers = part.as_written
    if part.flow[slot.ETH_TYPE] == ETH_IPV4:
        return layers.l3 + (frame[layers.l3] & 0xF) * 4
    return fragment_header(frame, layers) + 8


def _next_header_offsets(head: bytes | bytearray, skipped: Sequence[int]) -> tuple[int, int]:
    """The offset of the IPv6 Next Header field that names the first header not in `skipped`, and the offset of that
    header.
    """
    named_at = 6
    at = 40
    while at < len(head) and head[named_at] in skipped:
        named_at, at = at, at + (head[at + 1] + 1) * 8
    return named_at, at


def _ipv4(head: bytes, payload: bytes, fragment_word: int) -> bytes:
    version, _, identification, _, protocol, _ = _IPV4_WORDS.unpack_from(head)
    length = len(head) + len(payload)
    rest = head[_IPV4_WORDS.size :]
    header_checksum = checksum(rest, version + length + identification + fragment_word + protocol)
    return _IPV4_WORDS.pack(version, length, identification, fragment_word, protocol, header_checksum) + rest + payload


def _ipv6(head: bytearray, payload: bytes) -> bytes:
    return bytes(head[:4]) + (len(head) - 40 + len(payload)).to_bytes(2) + bytes(head[6:]) + payload
