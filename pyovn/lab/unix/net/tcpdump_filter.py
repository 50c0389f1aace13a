"""The filter expressions of tcpdump(8), as pcap-filter(7) defines them."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from ipaddress import IPv4Address, IPv6Address, ip_network
from operator import eq, ge, gt, le, lt, ne

from pyovn.lab.guest.packets import ICMP, ICMP6, Packet, parse
from pyovn.packet import arp, ethernet, tcp, udp
from pyovn.packet.ethernet import Ethernet, mac_from_text
from pyovn.packet.malformed import Malformed


class FilterError(ValueError):
    """A filter expression has a syntax error or is not supported."""


@dataclass
class Seen:
    """A frame, parsed as far as a filter needs it."""

    data: bytes

    @cached_property
    def frame(self) -> Ethernet:
        return ethernet.parse(self.data)

    @cached_property
    def packet(self) -> Packet | None:
        kind = self.frame.type
        return parse(kind, self.frame.payload) if kind in (ethernet.TYPE_IPV4, ethernet.TYPE_IPV6) else None

    @cached_property
    def hosts(self) -> tuple[object, object]:
        """Source and destination of an IP packet or ARP message."""
        if self.frame.type == ethernet.TYPE_ARP:
            message = arp.parse(self.frame.payload)
            return IPv4Address(message.spa), IPv4Address(message.tpa)
        return (self.packet.src, self.packet.dst) if self.packet else (None, None)

    @cached_property
    def ports(self) -> tuple[int, int] | None:
        """Source and destination port."""
        packet = self.packet
        if (
            packet is None
            or packet.proto not in WITH_PORTS
            or (packet.part and (packet.part.offset or packet.src.version == 6))
        ):
            return None
        return int.from_bytes(packet.payload[:2], "big"), int.from_bytes(packet.payload[2:4], "big")


Test = Callable[[Seen], bool]

WITH_PORTS = (tcp.PROTOCOL, udp.PROTOCOL, 132)
PROTOCOLS = {
    "icmp": ICMP, "igmp": 2, "tcp": tcp.PROTOCOL, "udp": udp.PROTOCOL, "esp": 50, "ah": 51, "icmp6": ICMP6, "vrrp": 112,
    "sctp": 132,
}  # fmt: skip
ETHER = {"ip": ethernet.TYPE_IPV4, "ip6": ethernet.TYPE_IPV6, "arp": ethernet.TYPE_ARP}
DIRECTIONS = ("src", "dst")
KINDS = ("host", "net", "port", "portrange", "proto")
WORD = re.compile(r"\s*(\(|\)|!=|<=|>=|==|&&|\|\||[!<>=&|\[\]:]|[^\s()!<>=&|\[\]]+)")
VALUES = {
    "tcpflags": 13, "icmptype": 0, "icmpcode": 1, "icmp-echo": 8, "icmp-echoreply": 0, "icmp-unreach": 3,
    "icmp-timxceed": 11, "http": 80, "https": 443, "domain": 53, "ssh": 22, "bootps": 67, "bootpc": 68, "ntp": 123,
    "tcp-fin": 1, "tcp-syn": 2, "tcp-rst": 4, "tcp-push": 8, "tcp-ack": 16, "tcp-urg": 32,
}  # fmt: skip
RELATIONS = {"=": eq, "==": eq, "!=": ne, "<": lt, ">": gt, "<=": le, ">=": ge}


def compile_filter(words: Sequence[str]) -> Callable[[bytes], bool]:
    """Compile a filter expression into a predicate on frames. Raises `FilterError`."""
    parser = Parser(WORD.findall(" ".join(words)))
    test = parser.expression() if parser.words else (lambda seen: True)
    if parser.words:
        raise FilterError(f"can't parse filter expression: syntax error at '{parser.words[0]}'")

    def wanted(data: bytes) -> bool:
        try:
            return test(Seen(data))
        except Malformed, IndexError:
            return False

    return wanted


@dataclass
class Parser:
    """A recursive-descent parser that turns a filter's tokens into a predicate."""

    words: list[str]
    before: tuple[str, str, str] = ("", "", "host")
    """The protocol, direction and type qualifiers of the previous address. An address without qualifiers inherits them,
    as in `host a or b`.
    """
    depth: int = field(default=0)

    def expression(self) -> Test:
        """Parse conditions joined by `and` and `or`.

        In pcap filters these operators have equal precedence and apply from left to right.
        """
        first = self._one()
        rest = []
        while (is_or := self._take("or", "||")) or self._take("and", "&&"):
            rest.append((is_or, self._one()))

        def combined(seen: Seen) -> bool:
            result = first(seen)
            for is_or, test in rest:
                result = (result or test(seen)) if is_or else (result and test(seen))
            return result

        return combined

    def _one(self) -> Test:
        if self._take("not", "!"):
            test = self._one()
            return lambda seen: not test(seen)
        if self._take("("):
            self.depth += 1
            if self.depth > 50:
                raise FilterError("can't parse filter expression: too many parentheses")
            inner = self.expression()
            self._expect(")")
            self.depth -= 1
            return inner
        if self.words[1:2] == ["["]:
            return self._relation()
        return self._primitive()

    def _primitive(self) -> Test:
        """A protocol, or an address or port with its qualifiers."""
        word = self._next()
        if word in ("less", "greater"):
            size = self._number(self._next())
            return lambda seen: len(seen.data) <= size if word == "less" else len(seen.data) >= size
        if word in ("broadcast", "multicast"):
            bit = word == "multicast"
            return lambda seen: bool(seen.frame.dst >> 40 & 1) if bit else seen.frame.dst == ethernet.BROADCAST
        if word == "vlan":
            number = self._number(self._next()) if self.words and self.words[0].isdecimal() else None
            return lambda seen: seen.frame.vlan is not None and number in (None, seen.frame.vlan & 0xFFF)
        protocol = word if word in (*PROTOCOLS, *ETHER, "ether") else ""
        if protocol and not (self.words and self.words[0] in (*DIRECTIONS, *KINDS)):
            return _is(protocol)
        direction = ""
        kind = ""
        word = self._next() if protocol else word
        if word in DIRECTIONS:
            direction, word = word, self._next()
            if word in ("or", "and") and self.words[:1] and self.words[0] in DIRECTIONS:
                direction, word = word, self._next() and self._next()
        if word in KINDS:
            kind, word = word, self._next()
        if protocol or direction or kind:
            self.before = protocol, direction, kind or "host"
        test = self._address(word, *self.before)
        expected = _is(self.before[0])
        return lambda seen: expected(seen) and test(seen)

    def _address(self, word: str, protocol: str, direction: str, kind: str) -> Test:
        """The test for one address, network, port or protocol number."""
        ends = {"src": (0,), "dst": (1,)}.get(direction, (0, 1))
        fits = all if direction == "and" else any
        if kind in ("port", "portrange"):
            first, _, last = word.partition("-")
            numbers = range(self._number(first), self._number(last or first) + 1)
            return lambda seen: seen.ports is not None and fits(seen.ports[end] in numbers for end in ends)
        if kind == "proto":
            number = PROTOCOLS.get(word.lstrip("\\")) or self._number(word)
            return lambda seen: seen.packet is not None and seen.packet.proto == number
        try:
            if protocol == "ether":
                mac = mac_from_text(word)
                return lambda seen: fits((seen.frame.dst if end else seen.frame.src) == mac for end in ends)
            if kind == "net" and "/" not in word and "." in word:
                octets = word.split(".")
                word = f"{'.'.join([*octets, *['0'] * (4 - len(octets))])}/{8 * len(octets)}"
            network = ip_network(word, strict=kind == "net")
        except ValueError:
            raise FilterError(f"can't parse filter expression: unknown {kind} '{word}'") from None
        return lambda seen: fits(
            isinstance(host := seen.hosts[end], IPv4Address | IPv6Address) and host in network for end in ends
        )

    def _relation(self) -> Test:
        """A comparison such as `tcp[tcpflags] & tcp-syn != 0`."""
        protocol = self._next()
        if protocol not in (*PROTOCOLS, *ETHER, "ether"):
            raise FilterError(f"can't parse filter expression: unknown protocol '{protocol}'")
        self._expect("[")
        at = self._value()
        size = self._value() if self._take(":") else 1
        self._expect("]")
        mask = self._value() if self._take("&") else -1
        relation = RELATIONS.get(self._next())
        if relation is None:
            raise FilterError("can't parse filter expression: a comparison is expected after ']'")
        value = self._value()
        expected = _is(protocol)
        versions = (6,) if protocol == "icmp6" else (4,)

        def test(seen: Seen) -> bool:
            data = seen.data if protocol == "ether" else seen.frame.payload
            if protocol in PROTOCOLS:
                assert seen.packet is not None
                data = seen.packet.payload if seen.packet.src.version in versions else b""
            return bool(relation(int.from_bytes(data[at : at + size], "big") & mask, value)) and at + size <= len(data)

        return lambda seen: expected(seen) and test(seen)

    def _value(self) -> int:
        """Parse a number, a symbolic name such as `tcp-syn`, or several of these in parentheses joined by `|`."""
        if not self._take("("):
            return self._number(self._next())
        value = self._number(self._next())
        while self._take("|"):
            value |= self._number(self._next())
        self._expect(")")
        return value

    def _number(self, word: str) -> int:
        try:
            return VALUES[word] if word in VALUES else int(word, 0)
        except ValueError:
            raise FilterError(f"can't parse filter expression: '{word}' is not a number") from None

    def _next(self) -> str:
        if not self.words:
            raise FilterError("can't parse filter expression: it ends too early")
        return self.words.pop(0)

    def _take(self, *wanted: str) -> bool:
        """Consume the next token if it is one of `wanted`. Returns whether it was."""
        if self.words[:1] and self.words[0] in wanted:
            self.words.pop(0)
            return True
        return False

    def _expect(self, word: str) -> None:
        if self._next() != word:
            raise FilterError(f"can't parse filter expression: '{word}' is missing")


def _is(protocol: str) -> Test:
    """A predicate for frames of a protocol."""
    if protocol in ("", "ether"):
        return lambda seen: True
    if protocol in ETHER:
        return lambda seen: seen.frame.type == ETHER[protocol]
    version = {"icmp": 4, "icmp6": 6}.get(protocol)
    return lambda seen: (
        seen.packet is not None
        and seen.packet.proto == PROTOCOLS[protocol]
        and version in (None, seen.packet.src.version)
    )
