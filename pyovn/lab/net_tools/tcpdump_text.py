"""Formats frames as `tcpdump -n` does."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from ipaddress import IPv4Address
from struct import unpack_from

from pyovn.lab.guest.packets import ICMP, ICMP6, Packet, parse
from pyovn.lab.net_tools.tcpdump_icmp import icmp4_text, icmp6_text
from pyovn.lab.net_tools.tcpdump_udp import udp_text
from pyovn.packet import arp, ethernet, igmp, ipv4, ipv6, tcp, udp
from pyovn.packet.address import format_mac
from pyovn.packet.ethernet import Ethernet
from pyovn.packet.malformed import Malformed
from pyovn.packet.tcp import ACK, FIN, RST, SYN, URG, Tcp

LLDP = 0x88CC
ETHER_TYPES = {
    ethernet.TYPE_IPV4: ("IPv4", "IP"),
    ethernet.TYPE_IPV6: ("IPv6", "IP6"),
    ethernet.TYPE_ARP: ("ARP", "ARP"),
    LLDP: ("LLDP", ""),
    ethernet.TYPE_VLAN: ("802.1Q", ""),
    0x88A8: ("802.1Q-QinQ", ""),
    0x8847: ("MPLS unicast", ""),
}
"""For each EtherType, its name in the link-level header, and the prefix printed when that header is omitted."""
NAMED = (ethernet.TYPE_IPV4, ethernet.TYPE_IPV6, ethernet.TYPE_ARP, LLDP)
"""The EtherTypes that are printed without MAC addresses unless `-e` is given."""
PROTOCOLS = {
    ICMP: "ICMP",
    2: "IGMP",
    tcp.PROTOCOL: "TCP",
    udp.PROTOCOL: "UDP",
    47: "GRE",
    50: "ESP",
    51: "AH",
    ICMP6: "ICMPv6",
    89: "OSPF",
    112: "VRRP",
    132: "SCTP",
    44: "Fragment",
    0: "Options",
}
FLAGS = "FSRP.UEW"
HTTP_PORTS = {80, 8080, 3128}
PORTS = (tcp.PROTOCOL, udp.PROTOCOL)
GRE = 47
ESP = 50
_WRAP = 1 << 32

Numbers = tuple[int, int]


class Printer:
    """Formats frames as text. It keeps state, because TCP sequence numbers are printed relative to the first ones seen.

    `link` adds the Ethernet header (`-e`), and `verbose` the fields of the IP header (`-v`).
    """

    def __init__(self, *, link: bool = False, verbose: bool = False) -> None:
        self.link = link
        self.verbose = verbose
        self._begun: dict[tuple[object, ...], Numbers] = {}
        """The two initial sequence numbers of each connection. The first belongs to the endpoint with the lower
        (address, port).
        """

    def frame(self, data: bytes) -> str:
        """tcpdump's text for a frame, without the time stamp."""
        try:
            frame = ethernet.parse(data)
            return self._ethernet(frame, len(data))
        except (Malformed, IndexError, ValueError, struct.error) as error:
            return f" [|{error.protocol if isinstance(error, Malformed) else 'ether'}]"

    def _ethernet(self, frame: Ethernet, size: int) -> str:
        names = ETHER_TYPES.get(frame.type, ("Unknown", ""))
        body = self._payload(frame)
        if not self.link and frame.type in NAMED:
            return f"{names[1]}{body}"
        tag = f"vlan {frame.vlan & 0xFFF}, p {frame.vlan >> 13}, " if frame.vlan is not None else ""
        outer = ethernet.TYPE_VLAN if tag else frame.type
        kind = f"ethertype {ETHER_TYPES.get(outer, names)[0]} (0x{outer:04x})"
        inner = f"{tag}ethertype {names[0]} (0x{frame.type:04x}), " if tag else ""
        return (
            f"{format_mac(frame.src)} > {format_mac(frame.dst)}, {kind}, length {size}: "
            f"{inner}{body.removeprefix(', ').removeprefix(' ')}"
        )

    def _payload(self, frame: Ethernet) -> str:
        if frame.type == ethernet.TYPE_ARP:
            return f", {_arp(frame.payload)}"
        if frame.type in (ethernet.TYPE_IPV4, ethernet.TYPE_IPV6):
            return f" {self._ip(frame.type, frame.payload)}"
        if frame.type == LLDP:
            return f"LLDP, length {len(frame.payload)}"
        return "\n" + "\n".join(hex_lines(frame.payload))

    def _ip(self, kind: int, data: bytes) -> str:
        packet = parse(kind, data)
        header = _header(packet, data) if self.verbose else ""
        if packet.part is not None and packet.dst.version == 6:
            at = packet.part.offset
            ident = f"0x{packet.ident:08x}:" if self.verbose else ""
            fragment = f"frag ({ident}{at}|{len(packet.payload)})"
            ports = "{} > {}: ".format(*unpack_from("!HH", packet.payload)) if packet.proto in PORTS else ""
            rest = f" {ports}{self._transport(packet)[2:]}" if at == 0 else ""
            return f"{header}{packet.src} > {packet.dst}: {fragment}{rest}"
        if packet.part is not None and packet.part.offset:
            return f"{header}{packet.src} > {packet.dst}: ip-proto-{packet.proto}"
        if packet.proto in PORTS:
            source, destination = unpack_from("!HH", packet.payload)
            return f"{header}{packet.src}.{source} > {packet.dst}.{destination}{self._transport(packet)}"
        return f"{header}{packet.src} > {packet.dst}{self._transport(packet)}"

    def _transport(self, packet: Packet) -> str:
        """The part of tcpdump's line after the addresses."""
        if packet.proto == tcp.PROTOCOL:
            return f": {self._tcp(packet, tcp.parse(packet.payload))}"
        if packet.proto == udp.PROTOCOL:
            return f": {udp_text(packet, self.frame, link=self.link)}"
        if packet.proto == ICMP and packet.src.version == 4:
            return f": {icmp4_text(packet.payload)}"
        if packet.proto == ICMP6:
            return f": {icmp6_text(packet.payload)}"
        if packet.proto == igmp.PROTOCOL:
            return f": {_igmp(packet.payload)}"
        if packet.proto == GRE and packet.payload[:4] == b"\0\0\x65\x58":
            proto = "proto TEB (0x6558), " if self.link else ""
            return f": GREv0, {proto}length {len(packet.payload)}: {self.frame(packet.payload[4:])}"
        if packet.proto == ESP:
            return ": ESP(spi=0x{:08x},seq=0x{:x}), length {}".format(
                *unpack_from("!II", packet.payload), len(packet.payload)
            )
        return f":  ip-proto-{packet.proto} {len(packet.payload)}"

    def _tcp(self, packet: Packet, segment: Tcp) -> str:
        seq, ack = self._relative(packet, segment)
        size = len(segment.payload)
        marks = "".join(mark for bit, mark in enumerate(FLAGS) if segment.flags >> bit & 1)
        parts = [f"Flags [{marks or 'none'}]"]
        if size or segment.flags & (SYN | FIN | RST):
            parts.append(f"seq {seq}:{(seq + size) % _WRAP}" if size else f"seq {seq}")
        if segment.flags & ACK:
            parts.append(f"ack {ack}")
        parts.append(f"win {segment.window}")
        if segment.flags & URG:
            parts.append(f"urg {segment.urgent}")
        if segment.options:
            parts.append(f"options [{','.join(_tcp_options(segment.options))}]")
        parts.append(f"length {size}")
        text = ", ".join(parts)
        if size and HTTP_PORTS & {segment.src, segment.dst}:
            line = segment.payload.split(b"\r\n", 1)[0].decode("latin-1")
            return f"{text}: HTTP: {line}" if " " in line and line.isprintable() else f"{text}: HTTP"
        return text

    def _relative(self, packet: Packet, segment: Tcp) -> Numbers:
        """A segment's relative sequence numbers; the first segment of a connection shows absolute ones."""
        if not segment.flags & ACK:
            return segment.seq, segment.ack
        ends = (int(packet.src), segment.src), (int(packet.dst), segment.dst)
        key = tuple(sorted(ends))
        is_lower = ends[0] < ends[1]
        begun = self._begun.get(key)
        if begun is None or segment.flags & SYN:
            first = segment.seq, (segment.ack - 1) % _WRAP
            self._begun[key] = first if is_lower else first[::-1]
            return segment.seq, segment.ack
        own, other = begun if is_lower else begun[::-1]
        return (segment.seq - own) % _WRAP, (segment.ack - other) % _WRAP


def hex_lines(data: bytes, *, characters: bool = True) -> Iterator[str]:
    """A hex dump with 16 bytes per line; `characters` adds the ASCII column."""
    for at in range(0, len(data), 16):
        row = data[at : at + 16]
        words = " ".join(row[n : n + 2].hex() for n in range(0, len(row), 2))
        text = "".join(chr(byte) if 32 <= byte < 127 else "." for byte in row)
        yield f"\t0x{at:04x}:  {words:<39}  {text}" if characters else f"\t0x{at:04x}:  {words}"


def _header(packet: Packet, data: bytes) -> str:
    """The fields of the IP header, for `-v`."""
    name = PROTOCOLS.get(packet.proto, "unknown")
    if packet.src.version == 6:
        raw = ipv6.parse(data)
        first = raw.first if raw.extensions else packet.proto
        length = len(raw.extensions) + len(raw.payload)
        return f"(hlim {packet.ttl}, next-header {PROTOCOLS.get(first, 'unknown')} ({first}) payload length: {length}) "
    old = ipv4.parse(data)
    flags = "DF" if old.fragment & 0x4000 else "+" if old.fragment & 0x2000 else "none"
    length = len(old.payload) + len(old.options) + 20
    fields = f"tos 0x{old.tos:x}, ttl {old.ttl}, id {old.ident}, offset {(old.fragment & 0x1FFF) * 8}, flags [{flags}]"
    return f"({fields}, proto {name} ({old.proto}), length {length})\n    "


def _arp(data: bytes) -> str:
    message = arp.parse(data)
    end = f", length {len(data)}"
    asked = IPv4Address(message.tpa)
    own = IPv4Address(message.spa)
    mac = format_mac(message.sha)
    if message.op == arp.REPLY:
        return f"Reply {own} is-at {mac}{end}"
    if message.op != arp.REQUEST:
        return f"Unknown ({message.op}){end}"
    at = f" ({format_mac(message.tha)})" if message.tha else ""
    return f"Request who-has {asked}{at} tell {own}{end}"


def _igmp(data: bytes) -> str:
    kind = data[0]
    group = IPv4Address(data[4:8])
    asked = f" [gaddr {group}]" if int(group) else ""
    if kind == igmp.QUERY:
        return f"igmp query v{3 if len(data) >= 12 else 2 if data[1] else 1}{asked}"
    if kind == igmp.REPORT_V3:
        return f"igmp v3 report, {int.from_bytes(data[6:8], 'big')} group record(s)"
    names = {igmp.REPORT_V1: "v1 report", igmp.REPORT_V2: "v2 report", igmp.LEAVE: "leave"}
    return f"igmp {names[kind]} {group}" if kind in names else f"igmp-{kind}"


def _tcp_options(data: bytes) -> Iterator[str]:
    at = 0
    while at < len(data):
        kind = data[at]
        if kind < 2:
            yield "nop" if kind else "eol"
            at += 1
            continue
        size = max(data[at + 1], 2)
        yield _tcp_option(kind, data[at + 2 : at + size])
        at += size


def _tcp_option(kind: int, value: bytes) -> str:
    number = int.from_bytes(value, "big")
    if kind == 8:
        return f"TS val {number >> 32} ecr {number & 0xFFFFFFFF}"
    return {2: f"mss {number}", 3: f"wscale {number}", 4: "sackOK"}.get(kind, f"unknown-{kind}")
