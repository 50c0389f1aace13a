"""Kinds of traffic, such as `tcp/443`, `udp/53` or `icmp`, as packet sets and as text.

A box has a set of bits for each of its dimensions: senders, targets, protocols, source ports and destination ports. So
`tcp/443` is `(ANYBODY, ANYBODY, 1 << 6, CLIENT_PORTS, 1 << 443)`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.core.number import whole_number
from pyovn.diagnostics.engine.reach.connections import ANSWERS
from pyovn.diagnostics.engine.reach.space import LAST, PORT, PROTOCOL, SOURCE_PORT, Box, numbers, ranges_of, subtract
from pyovn.diagnostics.model.network.addresses import PROTOCOLS
from pyovn.logical.sets import Range
from pyovn.packet.flow import ICMP, ICMPV6, SCTP, TCP, UDP

NAMES = {number: name for name, number in PROTOCOLS.items()}
ANY_PORT = numbers([(1, LAST)])
"""All L4 ports except port 0, which conntrack treats as invalid."""
CLIENT_PORTS = numbers([(1024, LAST)])
"""The source ports of clients. Lower ports are excluded because some flows match them for services such as DHCP."""
CLIENT_PORT = 50000
"""The source port that is used when a single packet is traced."""
ANYBODY = -1
"""All bits are set."""
NO_PORT = 1
"""The set that has only port 0, for protocols without ports."""
OTHERS = numbers([(0, 255)]) & ~sum(1 << number for number in (0, ICMP, 2, TCP, UDP, 43, 44, 51, ICMPV6, 59, 60, SCTP))
"""The IP protocols that flows can match only by number. Excludes protocols with ports or types, and IPv6 extension
headers.
"""


def with_ports(protocol: int, ports: int = ANY_PORT, sources: int = CLIENT_PORTS) -> Box:
    """The packet set (`Box`) of the first packets of `protocol` connections from the ports `sources` to the ports
    `ports`.
    """
    return ANYBODY, ANYBODY, 1 << protocol, sources, ports


PING: Box = with_ports(ICMP, NO_PORT, NO_PORT)
"""Echo requests of either family."""
REST: Box = ANYBODY, ANYBODY, OTHERS, NO_PORT, NO_PORT
ALL = (PING, *map(with_ports, PROTOCOLS.values()), REST)


def is_ping(box: Box) -> bool:
    """Whether these are echo requests."""
    return box[PROTOCOL] in (1 << ICMP, 1 << ICMPV6)


def as_echo(*, ipv6: bool) -> Box:
    """Echo requests with the protocol number and ICMP type of one address family."""
    protocol = ICMPV6 if ipv6 else ICMP
    return with_ports(protocol, NO_PORT, 1 << ANSWERS[protocol][0])


def as_traffic(boxes: Iterable[Box]) -> list[Box]:
    """Convert packet sets from `as_echo` back to the family-independent `PING`."""
    return [box[:PROTOCOL] + PING[PROTOCOL:] if is_ping(box) else box for box in boxes]


class BadTraffic(ValueError):
    """A traffic description, such as `tcp/443`, is invalid. The message says why."""


def parse_traffic(words: Iterable[str]) -> tuple[Box, ...]:
    """Parse words such as `tcp/443`, `udp/53,123`, `tcp/8000-8080`, `tcp`, `ip/47`, `icmp` and `all`. Traffic after
    `except` is excluded.

    An empty list means all traffic. Raises `BadTraffic`.
    """
    text = " ".join(words).lower()
    wanted, has_exception, unwanted = f" {text} ".partition(" except ")
    boxes: list[Box] = []
    for word in wanted.split() or ["all"]:
        boxes += subtract(_traffic(word), boxes)
    boxes = subtract(boxes, [box for word in unwanted.split() for box in _traffic(word)])
    if not boxes or (has_exception and not unwanted.split()):
        raise BadTraffic(f"{text}: {'except must be followed by traffic' if boxes else 'no traffic is left'}")
    return tuple(boxes)


def _traffic(word: str) -> list[Box]:
    name, slash, ports = word.partition("/")
    if name.isdigit() and slash:
        name, ports = ports, name
    if word in ("all", "any", "ip"):
        return list(ALL)
    if word in ("icmp", "ping", "icmp4", "icmp6"):
        return [PING]
    if name in PROTOCOLS:
        return [with_ports(PROTOCOLS[name], numbers(map(_range, ports.split(","))) if slash else ANY_PORT)]
    if word == "other":
        return [(ANYBODY, ANYBODY, OTHERS, NO_PORT, NO_PORT)]
    if name == "ip":
        protocols = numbers(map(_range, ports.split(",")))
        if not protocols & ~OTHERS:
            return [(ANYBODY, ANYBODY, protocols, NO_PORT, NO_PORT)]
    raise BadTraffic(f"{word}: traffic is written as icmp, tcp/443, udp/53,123, tcp/8000-8080, sctp, ip/47 or all")


def _range(text: str) -> Range:
    first, dash, last = text.partition("-")
    low = whole_number(first, 0)
    high = whole_number(last if dash else first, 0)
    if not 0 < low <= high <= LAST:
        raise BadTraffic(f"'{text}' is not a port: write a number from 1 to 65535, or a range such as 8000-8080")
    return low, high


def describe(boxes: Iterable[Box]) -> str:
    """Format traffic in the syntax of `parse_traffic`, with source ports where they matter.

    Equal sets give equal text.
    """
    traffic = [(ANYBODY, ANYBODY, *box[PROTOCOL:]) for box in boxes]
    named = " ".join(_words(traffic))
    missing = " ".join(_words(subtract(list(ALL), traffic)))
    if not named:
        return "nothing"
    if not missing:
        return "all"
    return min(named, f"all except {missing}", key=len)


def _words(boxes: list[Box]) -> Iterator[str]:
    if any(box[PROTOCOL] >> ICMP & 1 for box in boxes):
        yield "icmp"
    for name, number in PROTOCOLS.items():
        for sources, ports in sorted(_by_sources([box for box in boxes if box[PROTOCOL] >> number & 1]).items()):
            text = name if ports == ANY_PORT else f"{name}/{_shown(ports)}"
            yield text if sources == CLIENT_PORTS else f"{text} (from port {_shown(sources)})"
    rest = 0
    for box in boxes:
        rest |= box[PROTOCOL] & ~sum(1 << number for number in (ICMP, *NAMES))
    if rest:
        yield "other" if rest & OTHERS == OTHERS else f"ip/{_shown(rest)}"


def _by_sources(boxes: list[Box]) -> dict[int, int]:
    """Maps each set of source ports to the destination ports that are reached from exactly that set."""
    # At first, no source reaches any port. Each box splits the groups: its own ports gain its sources.
    grouped = {0: ANY_PORT}
    for box in boxes:
        before, grouped = grouped, {}
        for sources, ports in before.items():
            if inside := ports & box[PORT]:
                more_sources = sources | box[SOURCE_PORT]
                grouped[more_sources] = grouped.get(more_sources, 0) | inside
            if outside := ports & ~box[PORT]:
                grouped[sources] = grouped.get(sources, 0) | outside
    return {sources: ports for sources, ports in grouped.items() if sources}


def _shown(values: int) -> str:
    return ",".join(str(first) if first == last else f"{first}-{last}" for first, last in ranges_of(values))
