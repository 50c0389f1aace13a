"""Formats ICMP and ICMPv6 as tcpdump(8) does."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv6Address

from pyovn.packet import icmp4, icmp6, tcp, udp

TRANSPORTS = {tcp.PROTOCOL: "tcp", udp.PROTOCOL: "udp"}
UNREACHABLE4 = {
    0: "net {to} unreachable",
    1: "host {to} unreachable",
    2: "{to} protocol {proto} unreachable",
    3: "{to} {transport} port {port} unreachable",
    4: "{to} unreachable - need to frag (mtu {mtu})",
    5: "{to} unreachable - source route failed",
    9: "net {to} unreachable - admin prohibited",
    10: "host {to} unreachable - admin prohibited",
    13: "host {to} unreachable - admin prohibited filter",
}
UNREACHABLE6 = {
    0: "unreachable route {to}",
    1: " unreachable prohibited {to}",
    2: "beyond scope {to}, source address {own}",
    3: "unreachable address {to}",
    4: "unreachable port, {to} {transport} port {port}",
}
REDIRECT = 5
REDIRECTED = {0: "net", 1: "host", 2: "tos", 3: "tos"}
EXPIRED = {0: "time exceeded in-transit", 1: "ip reassembly time exceeded"}
MULTICAST = {130: "multicast listener query ", 131: "multicast listener report", 132: "multicast listener done"}


def icmp4_text(data: bytes) -> str:
    """tcpdump's text for an ICMP message."""
    kind = data[0]
    code = data[1]
    rest = int.from_bytes(data[4:8], "big")
    end = f", length {len(data)}"
    if kind in (icmp4.ECHO_REQUEST, icmp4.ECHO_REPLY):
        return f"ICMP echo {'request' if kind else 'reply'}, id {rest >> 16}, seq {rest & 0xFFFF}{end}"
    if kind == icmp4.UNREACHABLE and code in UNREACHABLE4:
        inner = data[8:]
        size = (inner[0] & 15) * 4
        port = int.from_bytes(inner[size + 2 : size + 4], "big")
        words = {
            "to": IPv4Address(inner[16:20]),
            "proto": inner[9],
            "transport": TRANSPORTS.get(inner[9], inner[9]),
            "port": port,
        }
        return f"ICMP {UNREACHABLE4[code].format(mtu=rest & 0xFFFF, **words)}{end}"
    if kind == REDIRECT and code in REDIRECTED:
        return f"ICMP redirect {IPv4Address(data[24:28])} to {REDIRECTED[code]} {IPv4Address(rest)}{end}"
    if kind == icmp4.TIME_EXCEEDED and code in EXPIRED:
        return f"ICMP {EXPIRED[code]}{end}"
    return f"ICMP type-#{kind}{end}"


def icmp6_text(data: bytes) -> str:
    """tcpdump's text for an ICMPv6 message."""
    kind = data[0]
    code = data[1]
    rest = int.from_bytes(data[4:8], "big")
    return f"ICMP6, {_message(kind, code, rest, data[8:])}, length {len(data)}"


def _message(kind: int, code: int, rest: int, body: bytes) -> str:
    if kind in (icmp6.ECHO_REQUEST, icmp6.ECHO_REPLY):
        return f"echo {'request' if kind == icmp6.ECHO_REQUEST else 'reply'}, id {rest >> 16}, seq {rest & 0xFFFF}"
    if kind == icmp6.NEIGHBOR_SOLICIT:
        return f"neighbor solicitation, who has {IPv6Address(body[:16])}"
    if kind == icmp6.NEIGHBOR_ADVERT:
        return f"neighbor advertisement, tgt is {IPv6Address(body[:16])}"
    if kind == icmp6.UNREACHABLE and code in UNREACHABLE6:
        ends = {"own": IPv6Address(body[8:24]), "to": IPv6Address(body[24:40])}
        words = {**ends, "transport": TRANSPORTS.get(body[6], body[6]), "port": int.from_bytes(body[42:44], "big")}
        return f"destination unreachable, {UNREACHABLE6[code].format(**words)}"
    if kind == icmp6.TIME_EXCEEDED:
        return (
            "time exceeded in-transit (reassembly)"
            if code
            else f"time exceeded in-transit for {IPv6Address(body[24:40])}"
        )
    if kind == 143:
        return f"multicast listener report v2, {rest & 0xFFFF} group record(s)"
    if kind == 130 and len(body) >= 20:
        group = IPv6Address(body[:16])
        return f"multicast listener query v2{f' [gaddr {group}]' if int(group) else ''}"
    if kind in MULTICAST:
        return f"{MULTICAST[kind]}max resp delay: {rest >> 16} addr: {IPv6Address(body[:16])}"
    if kind == icmp6.TOO_BIG:
        return f"packet too big, mtu {rest}"
    names = {icmp6.ROUTER_SOLICIT: "router solicitation", icmp6.ROUTER_ADVERT: "router advertisement"}
    return names.get(kind, f"type-#{kind}, unknown")
