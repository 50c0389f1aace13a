"""Encodes shortcuts as entries of the kernel's map: the key is all headers, the value is what happens to the packet.

The kernel's checksum helpers take differences in host byte order; they are computed from bytes here.
"""

from __future__ import annotations

import struct
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ICMP, TCP, UDP
from pyovn.vswitch.fastpath.headers import Headers
from pyovn.vswitch.fastpath.rewriting import CHECKSUM_AT
from pyovn.vswitch.tunnel.encap import source_port


class Layout:
    """A C struct without padding: names and `struct` codes in order. Attributes are offsets."""

    def __init__(self, **codes: str) -> None:
        whole = struct.Struct("=" + "".join(codes.values()))
        self.pack, self.unpack, self.size = whole.pack, whole.unpack, whole.size
        self._offsets: dict[str, int] = {}
        at = 0
        for name, code in codes.items():
            self._offsets[name] = at
            at += struct.calcsize("=" + code)

    def __getattr__(self, name: str) -> int:
        return self._offsets[name]


KEY = Layout(
    device="I", ends="32s", header="16s", udp_port="2s", gap="2x", macs="12s", vlan="H", eth_type="2s",
    protocol="B", tos="B", ttl="B", outer_tos="B", endpoints="36s",
)  # fmt: skip
"""`device` is the input device, `endpoints` are addresses and ports. The fields for a tunnel (addresses, header, UDP port, type of
service) are 0 without one."""

MAX_PASSES = 8
"""The most TCP connections whose states an entry updates."""
COUNTERS, STATES = 1 << 18, 1 << 19
"""The sizes of the two arrays that the program shares with the daemon: counters by `Shortcut.number`, TCP states by `CtEntry.number`."""
USAGE_WORDS = 4
"""The 64-bit words of an entry's counters: packets, bytes, the time of the last packet in nanoseconds of CLOCK_MONOTONIC, and padding."""

ENTRY = Layout(
    # What differs between the shortcuts of a lane. A pass is twice a connection's number, plus 1 for replies; 0 ends the list.
    number="I", segments="I", source_port="I", passes=f"{4 * MAX_PASSES}s",
    # The output device and operations; `longest` 0: any length.
    device="I", operations="H", longest="H", vlan="H",
    # The new headers.
    tos="B", ttl="B", macs="12s", eth_type="2s", label="2s", ports="4s", addresses="32s",
    # Checksum differences, and the flags of the helper for the transport checksum.
    header_change="I", address_change="I", port_change="I", checksum_at="H", checksum_flags="H",
    # The tunnel headers and the inner Ethernet header.
    outer="92s", outer_size="I",
    # The class of the output device's queue.
    priority="I",
)  # fmt: skip

ADDRESSES, PORTS, POP_VLAN, PUSH_VLAN, WRAP = (1 << bit for bit in range(5))
"""The operations: translate addresses and ports, change tags, send through a tunnel."""

GENEVE_START, VXLAN_START = bytes.fromhex("02406558"), bytes.fromhex("08000000")
HEADER_SIZES = {GENEVE_START: 16, VXLAN_START: 8}
"""The tunnel headers that the program knows, by their first bytes: Geneve with one critical option of four bytes, and VXLAN."""

PSEUDO_HEADER, ZERO_IS_NONE, IS_IPV6 = 0x10, 0x20, 0x80
"""Flags of the kernel's helper for transport checksums."""


class Tunnel(NamedTuple):
    """The headers of a tunnel; `ends` are source and destination address, `port` is the destination port."""

    ends: bytes
    header: bytes
    port: int
    tos: int = 0
    ttl: int = 64
    may_fragment: bool = False

    @property
    def size(self) -> int:
        """The length of all headers before the inner frame."""
        return (42 if len(self.ends) == 8 else 62) + len(self.header)


class Exit(NamedTuple):
    """The output device by its index with its MTU (0: any), and possibly a tunnel."""

    device: int
    longest: int = 0
    tunnel: Tunnel | None = None
    priority: int = 0


@dataclass(frozen=True, slots=True)
class EntryTemplate:
    """The encoded parts that are the same for all addresses and ports."""

    key: bytes
    entry: bytes
    endpoints: int
    """The length of addresses and ports."""
    hashed: bytes | None
    """What selects the source port of a tunnel; empty: the packet's own addresses and ports; None: there is no tunnel."""


def make_template(device: int, before: Headers, after: Headers, way: Exit, arrival: Tunnel | None = None) -> EntryTemplate:
    """The template for frames that a device receives with headers `before`, perhaps through a tunnel, and that leave with `after`."""
    tunnel = arrival or Tunnel(b"", b"", 0)
    link = before.macs, 0 if before.vlan is None else before.vlan | 0x1000, before.eth_type.to_bytes(2, "big")
    rest = before.protocol, before.tos, before.ttl, tunnel.tos, b""
    key = KEY.pack(device, tunnel.ends, tunnel.header, tunnel.port.to_bytes(2, "big"), *link, *rest)
    entry = _common_entry(before, after, way, is_unwrapped=arrival is not None)
    translated = after.addresses + after.ports if _translations(before, after) else b""
    hashed = translated if before.protocol in (TCP, UDP) else after.addresses
    return EntryTemplate(key[: KEY.endpoints], entry[ENTRY.device :], len(before.addresses) + 4, hashed if way.tunnel else None)


def encode_key(template: EntryTemplate, key: bytes) -> bytes:
    """The kernel's key for an `exact_key`."""
    return (template.key + key[-template.endpoints :]).ljust(KEY.size, b"\0")


def encode_entry(template: EntryTemplate, key: bytes, number: int, segments: int, passes: Sequence[int]) -> bytes:
    """The entry for an `exact_key`; see `ENTRY`."""
    port = 0 if template.hashed is None else source_port(template.hashed or key[-template.endpoints :])
    return _OWN[len(passes)].pack(number, segments, port, *passes) + template.entry


def read_numbers(entry: bytes) -> tuple[int, list[int]]:
    """The numbers of an entry's counters and of its connections."""
    number, _, _, *passes = _OWN[MAX_PASSES].unpack_from(entry)
    return number, [each >> 1 for each in passes if each]


def read_tunnels(key: bytes, entry: bytes) -> tuple[tuple[bytes, int], tuple[bytes, int]]:
    """`Tunnel.ends` and `port` of the tunnel by which an entry receives, and of the one by which it sends; the port is 0 without one."""
    ends, outer = key[KEY.ends : KEY.header], entry[ENTRY.outer : ENTRY.outer_size]
    arriving = ends if any(ends[8:]) else ends[:8], int.from_bytes(key[KEY.udp_port : KEY.gap])
    addresses, udp = (26, 34) if int.from_bytes(outer[12:14]) == ETH_IPV4 else (22, 54)
    return arriving, (outer[addresses:udp], int.from_bytes(outer[udp + 2 : udp + 4]))


_OWN = [struct.Struct(f"={3 + passes}I{4 * (MAX_PASSES - passes)}x") for passes in range(MAX_PASSES + 1)]
"""The first fields of `ENTRY`, by the number of passes."""


def _common_entry(before: Headers, after: Headers, way: Exit, *, is_unwrapped: bool) -> bytes:
    operations = _translations(before, after) | _tag_operations(before, after) | WRAP * (way.tunnel is not None)
    where = way.device, operations, way.longest, after.vlan or 0
    leaving = after.tos, after.ttl, after.macs, after.eth_type.to_bytes(2, "big"), _class_word(after), after.ports, after.addresses
    changes = _header_change(before, after), _address_change(before, after), difference(before.ports, after.ports)
    outer, size = (b"", 0) if way.tunnel is None else (_outer(way.tunnel, after), way.tunnel.size)
    # Between two tunnels, the new outer headers replace the old ones in place.
    checksum_at = (34 if before.eth_type == ETH_IPV4 else 54) + size * is_unwrapped + CHECKSUM_AT[before.protocol]
    return ENTRY.pack(0, 0, 0, b"", *where, *leaving, *changes, checksum_at, _checksum_flags(before), outer, size, way.priority)


def _outer(tunnel: Tunnel, inner: Headers) -> bytes:
    """The tunnel headers up to the inner frame, without lengths and source port; the kernel resolves the next hop."""
    if len(tunnel.ends) == 8:
        header = struct.pack(">BB4xHBB2x", 0x45, tunnel.tos, 0 if tunnel.may_fragment else 0x4000, tunnel.ttl, UDP) + tunnel.ends
        network = b"\x08\0" + header[:10] + struct.pack("=H", 0xFFFF ^ difference(b"", header)) + tunnel.ends
    else:
        network = struct.pack(">HI2xBB", ETH_IPV6, 6 << 28 | tunnel.tos << 20, UDP, tunnel.ttl) + tunnel.ends
    return bytes(12) + network + struct.pack(">2xH4x", tunnel.port) + tunnel.header + inner.macs + inner.eth_type.to_bytes(2, "big")


def _class_word(headers: Headers) -> bytes:
    """The first two bytes of the IPv6 header without the flow label: version and traffic class."""
    return bytes((0x60 | headers.tos >> 4, (headers.tos & 0xF) << 4))


def _translations(before: Headers, after: Headers) -> int:
    return ADDRESSES * (before.addresses != after.addresses) | PORTS * (before.ports != after.ports)


def _tag_operations(before: Headers, after: Headers) -> int:
    if before.vlan == after.vlan:
        return 0
    return POP_VLAN * (before.vlan is not None) | PUSH_VLAN * (after.vlan is not None)


def _header_change(before: Headers, after: Headers) -> int:
    """The difference of IPv4's header checksum; for IPv6, that of a whole-packet sum, besides addresses and ports."""
    if before.eth_type != ETH_IPV4:
        return difference(_class_word(before) + bytes((0, before.ttl)), _class_word(after) + bytes((0, after.ttl)))
    was, now = (bytes((0, headers.tos, headers.ttl, 0)) + headers.addresses for headers in (before, after))
    return difference(was, now)


def _address_change(before: Headers, after: Headers) -> int:
    """ICMPv4 is the only protocol whose checksum does not cover the addresses."""
    return 0 if before.protocol == ICMP else difference(before.addresses, after.addresses)


def _checksum_flags(headers: Headers) -> int:
    is_ipv4 = headers.eth_type == ETH_IPV4
    return PSEUDO_HEADER | IS_IPV6 * (not is_ipv4) | ZERO_IS_NONE * (headers.protocol == UDP)


def difference(before: bytes, after: bytes) -> int:
    """The change of the Internet checksum's sum when some bytes change. 2**16 is 1 modulo 0xFFFF, so a number of any length can be reduced;
    0 is written as 0xFFFF, as in sums."""
    return (int.from_bytes(after, sys.byteorder) - int.from_bytes(before, sys.byteorder)) % 0xFFFF or 0xFFFF
