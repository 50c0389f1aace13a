"""The packet filter of `pyovn observe`. Senders, receivers and traffic have the syntax of `pyovn why`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from ipaddress import IPv4Network, IPv6Network

from pyovn.diagnostics.engine.reach.space import PORT, PROTOCOL
from pyovn.diagnostics.engine.reach.traffic import NAMES, parse_traffic
from pyovn.diagnostics.tools.observe.event import Described, End, Sampled
from pyovn.packet.address_objects import as_address, as_network
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ICMP, ICMPV6

ANY = "any"
INTERNET = "internet"


class Selection:
    """Selects packets by comma-separated lists of senders and receivers, and by traffic.

    The constructor raises `BadTraffic`.
    """

    def __init__(self, senders: str, receivers: str, traffic: Sequence[str]) -> None:
        self._senders = senders.split(",")
        self._receivers = receivers.split(",")
        self._traffic = parse_traffic(traffic) if traffic else None

    def names(self) -> Iterator[str]:
        """The senders and receivers that are names of ports, switches or port groups, rather than addresses or
        keywords.
        """
        words = (word.removeprefix("-") for word in (*self._senders, *self._receivers))
        return (word for word in words if word not in (ANY, INTERNET) and _network(word) is None)

    def has(self, packet: Sampled, described: Described) -> bool:
        """Whether a packet passes the filter."""
        return (
            _is_among(described.sender, self._senders)
            and _is_among(described.receiver, self._receivers)
            and self._has_traffic(packet)
        )

    def _has_traffic(self, packet: Sampled) -> bool:
        if self._traffic is None:
            return True
        protocol = ICMP if packet.protocol == ICMPV6 else packet.protocol
        port = packet.dst_port if packet.protocol in NAMES else 0
        if packet.eth_type not in (ETH_IPV4, ETH_IPV6):
            return False
        # A box has its protocols and ports as sets of bits.
        return any(box[PROTOCOL] & (1 << protocol) and box[PORT] & (1 << port) for box in self._traffic)


def _is_among(end: End, words: Sequence[str]) -> bool:
    """Whether a list of selectors includes an endpoint.

    The last matching selector decides, and a leading `-` excludes.
    """
    for word in reversed(words):
        if _means(word.removeprefix("-"), end):
            return not word.startswith("-")
    return False


def _means(word: str, end: End) -> bool:
    if word == ANY:
        return True
    has_ip_address = _network(end.address) is not None
    if word == INTERNET:
        return not end.port and has_ip_address and as_address(end.address).is_global
    if (network := _network(word)) is not None:
        return has_ip_address and as_address(end.address) in network
    is_switch = word.removeprefix("switch:") in (end.switch, *end.switch_names)
    return bool(end.port) and (word in (end.port, *end.names) or is_switch or word.removeprefix("@") in end.groups)


def _network(word: str) -> IPv4Network | IPv6Network | None:
    try:
        return as_network(word, strict=False)
    except ValueError:
        return None
