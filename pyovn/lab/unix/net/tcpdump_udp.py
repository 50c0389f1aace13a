"""Formats UDP and the protocols over it as tcpdump(8) does."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from ipaddress import IPv4Address, IPv6Address

from pyovn.controller.pinctrl.dhcp6 import (
    ADVERTISE,
    CONFIRM,
    DECLINE,
    INFORMATION,
    REBIND,
    RECONFIGURE,
    RELEASE,
    RENEW,
    REPLY,
    REQUEST,
    SOLICIT,
)
from pyovn.lab.guest.packets import Packet
from pyovn.packet import bfd, dhcp4, dns, geneve, udp
from pyovn.packet.address import format_mac

DNS_PORT = 53
MULTICAST_DNS = 5353
VXLAN = 4789
BFD = 3784
TYPES = {
    dns.A: "A", dns.PTR: "PTR", dns.AAAA: "AAAA", dns.CNAME: "CNAME", dns.ANY: "ANY", 2: "NS", 6: "SOA", 15: "MX",
    16: "TXT", 33: "SRV",
}  # fmt: skip
ERRORS = {0: "", 1: " FormErr", 2: " ServFail", 3: " NXDomain", 4: " NotImp", 5: " Refused"}
BFD_STATES = ("AdminDown", "Down", "Init", "Up")
BFD_FLAGS = {bfd.POLL: "Poll", bfd.FINAL: "Final", bfd.INDEPENDENT: "Control Plane Independent", bfd.DEMAND: "Demand"}
DHCP6 = {
    SOLICIT: "solicit", ADVERTISE: "advertise", REQUEST: "request", CONFIRM: "confirm", RENEW: "renew",
    REBIND: "rebind", REPLY: "reply", RELEASE: "release", DECLINE: "decline", RECONFIGURE: "reconfigure",
    INFORMATION: "inf-req",
}  # fmt: skip

Inner = Callable[[bytes], str]
"""A function that formats the inner frame of a tunnel packet."""


def udp_text(packet: Packet, inner: Inner, *, link: bool) -> str:
    """tcpdump's text for a UDP datagram."""
    if packet.part is not None:
        return f"UDP, length {int.from_bytes(packet.payload[4:6], 'big') - 8}"
    datagram = udp.parse(packet.payload)
    ports = {datagram.src, datagram.dst}
    data = datagram.payload
    if ports & {DNS_PORT, MULTICAST_DNS} and len(data) >= 12:
        return _dns(data)
    if ports & {dhcp4.SERVER_PORT, dhcp4.CLIENT_PORT} and len(data) > 240:
        sender = f" from {format_mac(int.from_bytes(data[28:34], 'big'))}" if data[0] == dhcp4.BOOT_REQUEST else ""
        return f"BOOTP/DHCP, {'Reply' if data[0] == dhcp4.BOOT_REPLY else 'Request'}{sender}, length {len(data)}"
    if ports & {546, 547} and data and data[0] in DHCP6:
        return f"dhcp6 {DHCP6[data[0]]}"
    if datagram.dst == geneve.PORT:
        return _geneve(geneve.parse(data), inner, link=link)
    if datagram.dst == VXLAN and len(data) > 8:
        return (
            f"VXLAN, flags [{'I' if data[0] & 8 else '.'}] (0x{data[0]:02x}), vni {int.from_bytes(data[4:7], 'big')}\n"
            f"{inner(data[8:])}"
        )
    if datagram.dst == BFD:
        control = bfd.parse(data)
        flags = ", ".join(name for bit, name in BFD_FLAGS.items() if control.flags & bit)
        return f"BFDv1, Control, State {BFD_STATES[control.state]}, Flags: [{flags or 'none'}], length: {len(data)}"
    return f"UDP, length {len(data)}"


def _geneve(packet: geneve.Geneve, inner: Inner, *, link: bool) -> str:
    marks = "".join(mark for mark, bit in (("O", geneve.OAM), ("C", geneve.CRITICAL)) if packet.flags & bit)
    proto = ", proto TEB (0x6558)" if link and packet.protocol == geneve.ETHERNET else ""
    size = sum(4 + len(option.value) for option in packet.options)
    options = f", options [{size} bytes]" if size else ""
    return f"Geneve, Flags [{marks or 'none'}], vni 0x{packet.vni:x}{proto}{options}: {inner(packet.payload)}"


def _dns(data: bytes) -> str:
    flags = int.from_bytes(data[2:4], "big")
    if not flags & dns.RESPONSE:
        query = dns.parse(data)
        mark = "+" if query.flags & dns.RECURSION_DESIRED else ""
        return f"{query.ident}{mark} {TYPES.get(query.type, f'Type{query.type}')}? {query.name}. ({len(data)})"
    reply = dns.parse_reply(data)
    marks = ("*" if flags & dns.AUTHORITATIVE else "") + ("" if flags & 0x80 else "-") + ("|" if flags & 0x200 else "")
    counts = "/".join(str(int.from_bytes(data[at : at + 2], "big")) for at in (6, 8, 10))
    records = ",".join(f" {text}" for text in _records(reply))
    return f"{reply.ident}{ERRORS.get(reply.error, '')}{marks} {counts}{records} ({len(data)})"


def _records(reply: dns.Reply) -> Iterator[str]:
    for record in reply.answers:
        name = TYPES.get(record.type, f"Type{record.type}")
        if record.type == dns.A:
            yield f"{name} {IPv4Address(record.data)}"
        elif record.type == dns.AAAA:
            yield f"{name} {IPv6Address(record.data)}"
        else:
            yield f"{name} {record.target}." if record.target else name
