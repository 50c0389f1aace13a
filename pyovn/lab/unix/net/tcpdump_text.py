"""Formats frames as `tcpdump -n` does."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from enum import IntEnum
from ipaddress import IPv4Address
from struct import unpack_from

from pyovn.lab.guest.packets import ICMP, ICMP6, Packet, parse
from pyovn.lab.unix.net.tcpdump_icmp import icmp4_text, icmp6_text
from pyovn.lab.unix.net.tcpdump_udp import udp_text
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
_GRE_WITH_ETHERNET = b"\0\0\x65\x58"
"""A GRE header without optional fields, whose payload is an Ethernet frame."""
_DONT_FRAGMENT = 0x4000
_MORE_FRAGMENTS = 0x2000
_FRAGMENT_OFFSET = 0x1FFF

Numbers = tuple[int, int]


class _TcpOption(IntEnum):
    END = 0
    NO_OPERATION = 1
    MSS = 2
    WINDOW_SCALE = 3
    SACK_PERMITTED = 4
    TIMESTAMPS = 8


class Printer:
    """Formats frames as text. It keeps state, because TCP sequence numbers are printed relative to the first ones seen.

    `link` adds the Ethernet header (`-e`), and `verbose` the fields of the IP header (`-v`).
    """

    def __init__(self, *, link: bool = False, verbose: bool = False) -> None:
        self.link = link
        self.verbose = verbose
        self._initial_numbers: dict[tuple[object, object], Numbers] = {}
        """The initial sequence numbers of the sender and the receiver, keyed by their (address, port) pairs."""

    def frame(self, data: bytes) -> str:
        """tcpdump's text for a frame, without the time stamp."""
        try:
            frame = ethernet.parse(data)
            return self._format_ethernet(frame, len(data))
        except Malformed as error:
            return f" [|{error.protocol}]"
        except IndexError, ValueError, struct.error:
            return " [|ether]"

    def _format_ethernet(self, frame: Ethernet, size: int) -> str:
        name, prefix = ETHER_TYPES.get(frame.type, ("Unknown", ""))
        body = self._format_payload(frame)
        if not self.link and frame.type in NAMED:
            return prefix + body

        addresses = f"{format_mac(frame.src)} > {format_mac(frame.dst)}"
        ether_type = f"ethertype {name} (0x{frame.type:04x})"
        body = body.removeprefix(", ").removeprefix(" ")
        if frame.vlan is None:
            return f"{addresses}, {ether_type}, length {size}: {body}"
        tag = f"vlan {frame.vlan & 0xFFF}, p {frame.vlan >> 13}"
        return f"{addresses}, ethertype 802.1Q (0x8100), length {size}: {tag}, {ether_type}, {body}"

    def _format_payload(self, frame: Ethernet) -> str:
        if frame.type == ethernet.TYPE_ARP:
            return f", {_format_arp(frame.payload)}"
        if frame.type in (ethernet.TYPE_IPV4, ethernet.TYPE_IPV6):
            return f" {self._format_ip(frame.type, frame.payload)}"
        if frame.type == LLDP:
            return f"LLDP, length {len(frame.payload)}"
        return "\n" + "\n".join(hex_lines(frame.payload))

    def _format_ip(self, kind: int, data: bytes) -> str:
        packet = parse(kind, data)
        header = _format_ip_header(packet, data) if self.verbose else ""
        endpoints = f"{packet.src} > {packet.dst}"
        if packet.part is not None:
            if packet.dst.version == 6:
                return f"{header}{endpoints}: {self._format_ipv6_fragment(packet, packet.part.offset)}"
            if packet.part.offset:
                return f"{header}{endpoints}: ip-proto-{packet.proto}"

        if packet.proto in PORTS:
            source, destination = unpack_from("!HH", packet.payload)
            endpoints = f"{packet.src}.{source} > {packet.dst}.{destination}"
        return f"{header}{endpoints}: {self._format_transport(packet)}"

    def _format_ipv6_fragment(self, packet: Packet, offset: int) -> str:
        """A fragment's position, followed by the transport header if it is the first fragment."""
        ident = f"0x{packet.ident:08x}:" if self.verbose else ""
        position = f"frag ({ident}{offset}|{len(packet.payload)})"
        ports = ""
        if packet.proto in PORTS:
            source, destination = unpack_from("!HH", packet.payload)
            ports = f"{source} > {destination}: "
        if offset:
            return position
        return f"{position} {ports}{self._format_transport(packet)}"

    def _format_transport(self, packet: Packet) -> str:
        """The part of tcpdump's line after the addresses and the colon."""
        payload = packet.payload
        if packet.proto == tcp.PROTOCOL:
            return self._format_tcp(packet, tcp.parse(payload))
        if packet.proto == udp.PROTOCOL:
            return udp_text(packet, self.frame, link=self.link)
        if packet.proto == ICMP and packet.src.version == 4:
            return icmp4_text(payload)
        if packet.proto == ICMP6:
            return icmp6_text(payload)
        if packet.proto == igmp.PROTOCOL:
            return _format_igmp(payload)
        if packet.proto == GRE and payload.startswith(_GRE_WITH_ETHERNET):
            proto = "proto TEB (0x6558), " if self.link else ""
            inner = self.frame(payload.removeprefix(_GRE_WITH_ETHERNET))
            return f"GREv0, {proto}length {len(payload)}: {inner}"
        if packet.proto == ESP:
            spi, sequence = unpack_from("!II", payload)
            return f"ESP(spi=0x{spi:08x},seq=0x{sequence:x}), length {len(payload)}"
        return f" ip-proto-{packet.proto} {len(payload)}"

    def _format_tcp(self, packet: Packet, segment: Tcp) -> str:
        seq, ack = self._relative_numbers(packet, segment)
        size = len(segment.payload)
        marks = "".join(mark for bit, mark in enumerate(FLAGS) if segment.flags >> bit & 1)

        parts = [f"Flags [{marks or 'none'}]"]
        if size:
            parts.append(f"seq {seq}:{(seq + size) % _WRAP}")
        elif segment.flags & (SYN | FIN | RST):
            parts.append(f"seq {seq}")
        if segment.flags & ACK:
            parts.append(f"ack {ack}")
        parts.append(f"win {segment.window}")
        if segment.flags & URG:
            parts.append(f"urg {segment.urgent}")
        if segment.options:
            parts.append(f"options [{','.join(_format_tcp_options(segment.options))}]")
        parts.append(f"length {size}")
        text = ", ".join(parts)

        if size and HTTP_PORTS & {segment.src, segment.dst}:
            text += ": HTTP"
            first_line, _, _ = segment.payload.decode("latin-1").partition("\r\n")
            if " " in first_line and first_line.isprintable():
                text += f": {first_line}"
        return text

    def _relative_numbers(self, packet: Packet, segment: Tcp) -> Numbers:
        """A segment's relative sequence numbers; the first segment of a connection shows absolute ones."""
        if not segment.flags & ACK:
            return segment.seq, segment.ack

        sender = int(packet.src), segment.src
        receiver = int(packet.dst), segment.dst
        if (sender, receiver) in self._initial_numbers and not segment.flags & SYN:
            first_seq, first_ack = self._initial_numbers[sender, receiver]
            return (segment.seq - first_seq) % _WRAP, (segment.ack - first_ack) % _WRAP

        first_ack = (segment.ack - 1) % _WRAP
        self._initial_numbers[receiver, sender] = first_ack, segment.seq
        self._initial_numbers[sender, receiver] = segment.seq, first_ack
        return segment.seq, segment.ack


def hex_lines(data: bytes, *, characters: bool = True) -> Iterator[str]:
    """A hex dump with 16 bytes per line; `characters` adds the ASCII column."""
    for at in range(0, len(data), 16):
        row = data[at : at + 16]
        words = " ".join(row[n : n + 2].hex() for n in range(0, len(row), 2))
        text = "".join(chr(byte) if 32 <= byte < 127 else "." for byte in row)
        yield f"\t0x{at:04x}:  {words:<39}  {text}" if characters else f"\t0x{at:04x}:  {words}"


def _format_ip_header(packet: Packet, data: bytes) -> str:
    """The fields of the IP header, for `-v`."""
    name = PROTOCOLS.get(packet.proto, "unknown")
    if packet.src.version == 6:
        raw = ipv6.parse(data)
        first = raw.first if raw.extensions else packet.proto
        length = len(raw.extensions) + len(raw.payload)
        return f"(hlim {packet.ttl}, next-header {PROTOCOLS.get(first, 'unknown')} ({first}) payload length: {length}) "

    header = ipv4.parse(data)
    if header.fragment & _DONT_FRAGMENT:
        flags = "DF"
    elif header.fragment & _MORE_FRAGMENTS:
        flags = "+"
    else:
        flags = "none"
    offset = (header.fragment & _FRAGMENT_OFFSET) * 8
    length = len(header.payload) + len(header.options) + 20
    fields = f"tos 0x{header.tos:x}, ttl {header.ttl}, id {header.ident}, offset {offset}, flags [{flags}]"
    return f"({fields}, proto {name} ({header.proto}), length {length})\n    "


def _format_arp(data: bytes) -> str:
    message = arp.parse(data)
    length = f", length {len(data)}"
    target = IPv4Address(message.tpa)
    sender = IPv4Address(message.spa)
    sender_mac = format_mac(message.sha)
    if message.op == arp.REPLY:
        return f"Reply {sender} is-at {sender_mac}{length}"
    if message.op != arp.REQUEST:
        return f"Unknown ({message.op}){length}"
    target_mac = f" ({format_mac(message.tha)})" if message.tha else ""
    return f"Request who-has {target}{target_mac} tell {sender}{length}"


def _format_igmp(data: bytes) -> str:
    kind = data[0]
    group = IPv4Address(data[4:8])
    if kind == igmp.QUERY:
        max_response_time = data[1]
        if len(data) >= 12:
            version = 3
        elif max_response_time:
            version = 2
        else:
            version = 1
        group_text = f" [gaddr {group}]" if int(group) else ""
        return f"igmp query v{version}{group_text}"
    if kind == igmp.REPORT_V3:
        return f"igmp v3 report, {int.from_bytes(data[6:8], 'big')} group record(s)"
    names = {igmp.REPORT_V1: "v1 report", igmp.REPORT_V2: "v2 report", igmp.LEAVE: "leave"}
    return f"igmp {names[kind]} {group}" if kind in names else f"igmp-{kind}"


def _format_tcp_options(data: bytes) -> Iterator[str]:
    at = 0
    while at < len(data):
        kind = data[at]
        if kind in (_TcpOption.END, _TcpOption.NO_OPERATION):
            yield "eol" if kind == _TcpOption.END else "nop"
            at += 1
            continue
        size = max(data[at + 1], 2)
        yield _format_tcp_option(kind, data[at + 2 : at + size])
        at += size


def _format_tcp_option(kind: int, value: bytes) -> str:
    number = int.from_bytes(value, "big")
    match kind:
        case _TcpOption.MSS:
            return f"mss {number}"
        case _TcpOption.WINDOW_SCALE:
            return f"wscale {number}"
        case _TcpOption.SACK_PERMITTED:
            return "sackOK"
        case _TcpOption.TIMESTAMPS:
            return f"TS val {number >> 32} ecr {number & 0xFFFFFFFF}"
    return f"unknown-{kind}"
