"""ICMP and ICMPv6 errors, with the messages that ping(8) and traceroute(8) print for them."""

from __future__ import annotations

from typing import NamedTuple

from pyovn.lab.guest.packets import HEADER, ICMP, ICMP6, Address, Packet
from pyovn.packet import icmp4, icmp6, ipv6
from pyovn.packet.icmp4 import Icmp4
from pyovn.packet.icmp6 import Icmp6

PORT_UNREACHABLE = {4: (icmp4.UNREACHABLE, 3), 6: (icmp6.UNREACHABLE, 4)}
NET_UNREACHABLE = {4: (icmp4.UNREACHABLE, 0), 6: (icmp6.UNREACHABLE, 0)}
HOST_UNREACHABLE = {4: (icmp4.UNREACHABLE, 1), 6: (icmp6.UNREACHABLE, 3)}
TOO_BIG = {4: (icmp4.UNREACHABLE, 4), 6: (icmp6.TOO_BIG, 0)}
EXPIRED = {4: (icmp4.TIME_EXCEEDED, 0), 6: (icmp6.TIME_EXCEEDED, 0)}
QUOTED = {4: 548, 6: 1232}
"""The maximum number of bytes of the original packet that an ICMP error quotes, by IP version."""


class Words(NamedTuple):
    """ping's message and traceroute's annotation for one kind of ICMP error."""

    text: str
    mark: str = ""


WORDS = {
    4: {
        (3, 0): Words("Destination Net Unreachable", "!N"),
        (3, 1): Words("Destination Host Unreachable", "!H"),
        (3, 2): Words("Destination Protocol Unreachable", "!P"),
        (3, 3): Words("Destination Port Unreachable"),
        (3, 4): Words("Frag needed and DF set (mtu = {mtu})", "!F-{mtu}"),
        (3, 9): Words("Destination Net Prohibited", "!X"),
        (3, 10): Words("Destination Host Prohibited", "!X"),
        (3, 13): Words("Packet filtered", "!X"),
        (11, 0): Words("Time to live exceeded"),
        (11, 1): Words("Frag reassembly time exceeded"),
    },
    6: {
        (1, 0): Words("Destination unreachable: No route", "!N"),
        (1, 1): Words("Destination unreachable: Administratively prohibited", "!X"),
        (1, 2): Words("Destination unreachable: Beyond scope of source address", "!S"),
        (1, 3): Words("Destination unreachable: Address unreachable", "!H"),
        (1, 4): Words("Destination unreachable: Port unreachable"),
        (2, 0): Words("Packet too big: mtu={mtu}", "!F-{mtu}"),
        (3, 0): Words("Time exceeded: Hop limit"),
        (3, 1): Words("Time exceeded: Defragmentation failure"),
    },
}
"""The texts for each error, keyed by IP version, ICMP type and code."""


SYSTEM = {"": "Connection refused", "!N": "Network is unreachable"}
"""The error messages of connect(2), by traceroute mark; all others are `No route to host`."""


class Failure(NamedTuple):
    """An ICMP error: its sender, its kind, and the packet that it quotes."""

    reporter: Address
    version: int
    kind: tuple[int, int]
    mtu: int
    about: Packet
    """The quoted packet that caused the error, with at least the first eight bytes of its payload."""
    ttl: int = 64
    """The TTL of the ICMP error packet, rather than of the quoted one."""

    @property
    def text(self) -> str:
        """The message that ping(8) prints."""
        return WORDS[self.version][self.kind].text.format(mtu=self.mtu)

    @property
    def mark(self) -> str:
        """The annotation of traceroute(8), such as `!H`.

        Empty for "time exceeded" and "port unreachable", which traceroute expects.
        """
        return WORDS[self.version][self.kind].mark.format(mtu=self.mtu)

    @property
    def system(self) -> str:
        """The error message of connect(2)."""
        return SYSTEM.get(self.mark, "No route to host")

    @property
    def expired(self) -> bool:
        """Whether the packet's TTL expired in transit."""
        return self.kind == EXPIRED[self.version]

    @property
    def too_big(self) -> bool:
        """Whether the packet exceeded the path MTU."""
        return self.kind == TOO_BIG[self.version]


def read(packet: Packet, message: Icmp4 | Icmp6) -> Failure | None:
    """Parse an ICMP error.

    Returns None if the message is not a known error, or quotes too little of the original packet.
    """
    version = packet.src.version
    kind = message.type, message.code
    if kind not in WORDS[version]:
        return None
    about = _quoted(version, message.payload, packet)
    mtu = message.rest if version == 6 else message.rest & 0xFFFF
    return Failure(packet.src, version, kind, mtu, about, packet.ttl) if about is not None else None


def _quoted(version: int, data: bytes, packet: Packet) -> Packet | None:
    """Parse the quoted packet, whose length and checksum fields do not match its truncated data."""
    size = HEADER[version] if version == 6 or not data else (data[0] & 15) * 4
    if len(data) < size + 8 or data[0] >> 4 != version:
        return None
    address = type(packet.src)
    if version == 4:
        return Packet(address(data[12:16]), address(data[16:20]), data[9], data[size:], data[8])
    proto = data[6]
    while proto in ipv6.EXTENSIONS and len(data) >= size + 16:
        proto, size = data[size], size + (8 if proto == ipv6.FRAGMENT else data[size + 1] * 8 + 8)
    return Packet(address(data[8:24]), address(data[24:40]), proto, data[size:], data[7])


def is_error(packet: Packet) -> bool:
    """Whether the packet is an ICMP error, which must not trigger another error (RFC 1122, 3.2.2)."""
    types = {kind[packet.src.version][0] for kind in (NET_UNREACHABLE, TOO_BIG, EXPIRED)}
    return packet.proto in (ICMP, ICMP6) and bool(types.intersection(packet.payload[:1]))


def answer(packet: Packet, data: bytes, kind: dict[int, tuple[int, int]], mtu: int = 0) -> Packet:
    """The ICMP error for a packet that was received as `data`."""
    version = packet.src.version
    number, code = kind[version]
    quoted = data[: QUOTED[version]]
    if version == 4:
        return Packet(packet.dst, packet.src, ICMP, icmp4.build(Icmp4(number, code, mtu, quoted)))
    body = icmp6.build(Icmp6(number, code, mtu, quoted), int(packet.dst), int(packet.src))
    return Packet(packet.dst, packet.src, ICMP6, body)


def local(packet: Packet, source: Address, kind: dict[int, tuple[int, int]], mtu: int = 0) -> Failure:
    """An error that the guest's own stack reports for a packet that it cannot send."""
    return Failure(source, source.version, kind[source.version], mtu, packet)
