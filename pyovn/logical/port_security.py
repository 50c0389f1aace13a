"""Port security (`port_security` in ovn-nb(5)): the packets that a port may send and receive, as three tables.

ovn-controller compiles the conditions to OpenFlow and ovn-trace evaluates them, so both agree on every packet.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from enum import Enum
from ipaddress import IPv4Interface, IPv6Interface
from typing import NamedTuple

from pyovn.core.number import whole_number
from pyovn.core.value import Value
from pyovn.openflow.match import ETH_ARP, ETH_IPV4, ETH_IPV6, Asked, Match
from pyovn.packet import slot
from pyovn.packet.address import link_local, parse_mac
from pyovn.packet.address_list import parse_address_list, parse_prefix, split_words
from pyovn.packet.flow import PacketFields

type Span = tuple[int, int]
"""A value with a mask."""
type Interface = IPv4Interface | IPv6Interface

EXACT = (1 << 48) - 1
ANY_ROUTER = (0x00005E000100, EXACT - 0xFF), (0x00005E000200, EXACT - 0xFF)
"""The MAC prefixes of VRRP routers for IPv4 and IPv6 (RFC 9568 7.3)."""
VRRP = "VRRPv3"
CLOSED = "ff:ff:ff:ff:ff:ff"
"""The entry of a port that may use no address. No frame may have this one as its source."""
_IPV4_ADDRESS = re.compile(r"(?<![\w:./])\d{1,9}(?:\.\d{1,9}){3}")
UDP = 17
ICMPV6 = 58
SOLICIT = 135
ADVERT = 136
MLD = (131, 143)
"""The ICMPv6 types of MLD reports (RFC 2710, RFC 3810), which a host may send before it has an address."""


class Table(Enum):
    """The three checks of port security, each an OpenFlow table."""

    SEND = "packets that the port sends"
    CLAIM = "addresses that the port claims in ARP and neighbor discovery"
    RECEIVE = "packets sent to the port"


class Outcome(Enum):
    """The decision on a matching packet."""

    PASS = "allow the packet"
    FAIL = "drop the packet"
    NEXT = "continue in the CLAIM table"


class Condition(NamedTuple):
    """A match and its outcome.

    The matching condition with the highest priority in a table decides; if none matches, the packet passes.
    """

    table: Table
    priority: int
    asked: dict[str, Asked]
    outcome: Outcome


class Entry(Value, frozen=True):
    """One entry of `port_security`: a MAC address and the IP addresses that it may use.

    Without any, all IP addresses are allowed.
    """

    mac: int
    ip4: tuple[IPv4Interface, ...] = ()
    ip6: tuple[IPv6Interface, ...] = ()
    routers4: tuple[Span, ...] = ()
    """The IPv4 VRRP MAC addresses that the port may use. A VRRP entry allows the port's own MAC address only in ARP and
    ND.
    """
    routers6: tuple[Span, ...] = ()

    @property
    def ips(self) -> tuple[Interface, ...]:
        return (*self.ip4, *self.ip6)

    @property
    def is_virtual(self) -> bool:
        """Whether the port may act as a VRRP router."""
        return bool(self.routers4 or self.routers6)

    @property
    def macs(self) -> tuple[Span, ...]:
        """The allowed source MAC addresses."""
        return (*self.routers4, *self.routers6) if self.is_virtual else ((self.mac, EXACT),)


def parse_entry(text: str) -> Entry | None:
    """Parse `[VRRPv3] MAC [IP[/PREFIX]…]`, where VRRPv3 adds the MACs of virtual routers; None if it is invalid."""
    words = split_words(text)
    virtual = words[:1] == [VRRP]
    routers: list[Span] = []
    if virtual:
        routers = list(filter(None, map(_parse_router, words[2:]))) or list(ANY_ROUTER)
        words = [*words[1:2], *(word for word in words[2:] if _parse_router(word) is None)]
    parsed = parse_address_list(" ".join(words))
    if parsed is None or parsed.rest:
        return None
    any_router4, any_router6 = ANY_ROUTER
    routers4 = tuple((mac, mask) for mac, mask in routers if _is_in(mac, any_router4))
    routers6 = tuple((mac, mask) for mac, mask in routers if _is_in(mac, any_router6))
    ip4 = tuple(IPv4Interface((ip.number, ip.length)) for ip in parsed.ips if ip.version == 4)
    ip6 = tuple(IPv6Interface((ip.number, ip.length)) for ip in parsed.ips if ip.version == 6)
    return Entry(parsed.mac, ip4, ip6, routers4, routers6)


def _is_plain(text: str) -> bool:
    """Whether an entry is valid, and only spaces separate its words."""
    if "," in text or not text.isprintable():
        return False
    # This runs for every port, so it avoids `parse_entry` where it can.
    parsed = parse_address_list(text)
    return not parsed.rest if parsed else parse_entry(text) is not None


def valid_part(text: str) -> str:
    """An entry without its invalid addresses, in a spelling that every ovn-controller reads; empty if nothing is left.

    Leaving out an address must not allow more. But an entry without IP addresses allows any, and a VRRP entry without
    router MACs allows any of those.
    """
    if _is_plain(text):
        return text
    words = split_words(text)
    if parse_entry(text):
        return " ".join(words)

    first_address = 2 if words[:1] == [VRRP] else 1
    head = words[:first_address]
    ips = [word for word in words[first_address:] if parse_prefix(word)]
    routers = [word for word in words[first_address:] if _parse_router(word)] if VRRP in head else []
    if not ips or (VRRP in head and not routers):
        return ""
    valid = " ".join((*head, *routers, *ips))
    return valid if parse_entry(valid) else ""


def enforced(security: Sequence[str]) -> tuple[str, ...]:
    """The valid parts of a port's entries. If there are none, the port is `CLOSED`, unless its entries are blank."""
    if not any(text.strip() for text in security):
        return tuple(security)
    parts = {part for part in map(valid_part, security) if part}
    return tuple(sorted(parts)) or (CLOSED,)


def enforced_by_upstream(security: Iterable[str]) -> tuple[str, ...]:
    """The entries that upstream's ovn-controller uses. If there are none, it does not restrict the port.

    It ignores a whole entry for one invalid address or a comma, and takes the octets of IPv4 addresses modulo 256.
    """
    texts = (_IPV4_ADDRESS.sub(_modulo_256, text) for text in security)
    return tuple(text for text in texts if _is_plain(text))


def differs_under_upstream(security: Sequence[str]) -> bool:
    """Whether upstream's ovn-controller would let a port use other addresses than pyovn's does."""
    if all(map(_is_plain, security)):
        return False
    return set(entries_in_effect(enforced_by_upstream(security))) != set(entries_in_effect(security))


def _modulo_256(address: re.Match[str]) -> str:
    return ".".join(str(int(octet) % 256) for octet in address[0].split("."))


def entries_in_effect(security: Sequence[str]) -> list[Entry]:
    """The parsed entries that a host enforces; none for a port without port security."""
    return [entry for entry in map(parse_entry, enforced(security)) if entry]


def allows_source(entry: Entry, mac: int, version: int, number: int) -> bool:
    """Whether an entry lets its port send IP packets from a MAC and an IP address."""
    if not entry.ips:
        return any(_is_in(mac, span) for span in entry.macs)

    addresses = entry.ip4 if version == 4 else entry.ip6
    routers = entry.routers4 if version == 4 else entry.routers6
    macs = [span for span in _macs_of(entry, routers) if _is_in(mac, span)]
    sources = [_span(address) for address in addresses]
    if version == 6 and addresses:
        sources += map(_link_locals, macs)
    return bool(macs) and any(_is_in(number, source) for source in sources)


def _is_in(number: int, span: Asked) -> bool:
    if isinstance(span, int):
        return number == span
    value, mask = span
    return number & mask == value


def _parse_router(text: str) -> Span | None:
    """Parse the `MAC[/PREFIX]` of VRRP virtual routers. None for any other MAC address, and for virtual router id 0."""
    address, _, length = text.partition("/")
    mac = parse_mac(address)
    prefix = whole_number(length) if length else 48
    if mac is None or not 40 <= prefix <= 48:
        return None

    free_bits = 48 - prefix
    mask = (EXACT >> free_bits) << free_bits
    is_vrrp = any(_is_in(mac, span) for span in ANY_ROUTER)
    is_router_zero = prefix == 48 and not mac & 0xFF
    if not is_vrrp or is_router_zero or mac & mask != mac:
        return None
    return mac, mask


def _link_locals(mac: Span) -> Span:
    """The link-local addresses of a range of MAC addresses."""
    address, mask = mac
    wildcards = EXACT ^ mask
    all_ones = (1 << 128) - 1
    return link_local(address) & ~wildcards, all_ones ^ wildcards


def _span(address: Interface) -> Asked:
    """The addresses that `ADDRESS/PREFIX` allows: one host if any host bits are set, otherwise the whole network."""
    if address.ip != address.network.network_address or address.network.prefixlen == address.max_prefixlen:
        return int(address.ip)
    return int(address.ip), int(address.network.netmask)


def _broadcasts(address: IPv4Interface) -> tuple[Asked, ...]:
    """The subnet's broadcast address, if `address` is a host with a prefix length.

    A network entry includes it already.
    """
    is_host = isinstance(_span(address), int)
    if is_host and address.network.prefixlen < 32:
        return (int(address.network.broadcast_address),)
    return ()


def conditions(security: Sequence[str]) -> Iterator[Condition]:
    """All conditions for a port; none if it has no port security."""
    entries = entries_in_effect(security)
    if not entries:
        return
    yield Condition(Table.SEND, 80, {}, Outcome.FAIL)
    yield Condition(Table.SEND, 95, {"eth_type": ETH_ARP}, Outcome.NEXT)
    yield Condition(Table.CLAIM, 80, {"eth_type": ETH_ARP}, Outcome.FAIL)
    for kind in (SOLICIT, ADVERT):
        yield Condition(Table.CLAIM, 80, {**_ICMP6, "nw_ttl": 255, "icmpv6_type": kind}, Outcome.FAIL)
    yield Condition(Table.RECEIVE, 80, {}, Outcome.FAIL)

    for entry in entries:
        if not entry.ip4 and not entry.ip6:
            for mac in entry.macs:
                yield Condition(Table.SEND, 90, {"eth_src": mac}, Outcome.NEXT)
        yield from _ipv4_send_conditions(entry)
        yield from _ipv6_send_conditions(entry)
        yield from _claim_conditions(entry)
        yield from _receive_conditions(entry)


_ICMP6: dict[str, Asked] = {"eth_type": ETH_IPV6, "nw_proto": ICMPV6}
_DHCP: dict[str, Asked] = {"nw_proto": UDP, "ip_src": 0, "ip_dst": 0xFFFFFFFF, "udp_src": 68, "udp_dst": 67}
_BROADCAST4 = 0xFFFFFFFF
_MULTICAST4: Span = (0xE0000000, 0xF0000000)
_MULTICAST6: Span = (0xFF << 120, 0xFF << 120)


def _macs_of(entry: Entry, routers: tuple[Span, ...]) -> tuple[Span, ...]:
    """The MAC addresses allowed for one IP family: `routers` for a VRRP entry, otherwise the entry's own address."""
    return routers if entry.is_virtual else entry.macs


def _ipv4_send_conditions(entry: Entry) -> Iterator[Condition]:
    if not entry.ip4:
        return
    for mac in _macs_of(entry, entry.routers4):
        base: dict[str, Asked] = {"eth_src": mac, "eth_type": ETH_IPV4}
        for address in entry.ip4:
            yield Condition(Table.SEND, 90, {**base, "ip_src": _span(address)}, Outcome.PASS)
        yield Condition(Table.SEND, 90, {**base, **_DHCP}, Outcome.PASS)


def _ipv6_send_conditions(entry: Entry) -> Iterator[Condition]:
    if not entry.ip6:
        return
    for mac in _macs_of(entry, entry.routers6):
        base: dict[str, Asked] = {"eth_src": mac, "eth_type": ETH_IPV6}
        for source in (_link_locals(mac), *map(_span, entry.ip6)):
            yield Condition(Table.SEND, 90, {**base, "ipv6_src": source}, Outcome.NEXT)
        unspecified = {
            **base,
            "nw_proto": ICMPV6,
            "ipv6_src": 0,
            "ipv6_dst": (0xFF02 << 112, 0xFFFF << 112),
            "icmpv6_code": 0,
        }
        for kind in MLD:
            yield Condition(Table.SEND, 90, {**unspecified, "icmpv6_type": kind}, Outcome.PASS)
        # Allow solicitations from the unspecified address, which a host uses for duplicate address detection (RFC 4862
        # 5.4).
        yield Condition(Table.SEND, 90, {**unspecified, "icmpv6_type": SOLICIT}, Outcome.NEXT)


def _claim_conditions(entry: Entry) -> Iterator[Condition]:
    """The conditions on ARP and neighbor discovery."""
    base: dict[str, Asked] = {"eth_src": entry.mac}
    if entry.ip4 or not entry.ip6:
        sources: list[dict[str, Asked]] = [{"arp_spa": _span(address)} for address in entry.ip4] or [{}]
        for sender in _macs_of(entry, entry.routers4):
            for source in sources:
                yield Condition(
                    Table.CLAIM, 90, {**base, "eth_type": ETH_ARP, "arp_sha": sender, **source}, Outcome.PASS
                )

    # An entry without IPv6 addresses allows any ND target. The SEND table has already decided whether it may send IPv6
    # at all.
    given = (link_local(entry.mac), *map(_span, entry.ip6)) if entry.ip6 else ()
    targets: list[dict[str, Asked]] = [{"nd_target": target} for target in given] or [{}]
    message = {**base, **_ICMP6, "nw_ttl": 255, "icmpv6_code": 0}
    for link in ((0, EXACT), *_macs_of(entry, entry.routers6)):
        yield Condition(Table.CLAIM, 90, {**message, "icmpv6_type": SOLICIT, "nd_sll": link}, Outcome.PASS)
        for target in targets:
            yield Condition(Table.CLAIM, 90, {**message, "icmpv6_type": ADVERT, "nd_tll": link, **target}, Outcome.PASS)


def _receive_conditions(entry: Entry) -> Iterator[Condition]:
    for mac in entry.macs:
        yield Condition(Table.RECEIVE, 85, {"eth_dst": mac}, Outcome.PASS)
    if not entry.ip4 and not entry.ip6:
        return

    allowed4: list[Asked] = []
    for address in entry.ip4:
        allowed4 += [_span(address), *_broadcasts(address)]
    for mac in _macs_of(entry, entry.routers4):
        base: dict[str, Asked] = {"eth_dst": mac, "eth_type": ETH_IPV4}
        yield Condition(Table.RECEIVE, 90, base, Outcome.FAIL)
        if entry.ip4:
            for target in (*allowed4, _BROADCAST4, _MULTICAST4):
                yield Condition(Table.RECEIVE, 95, {**base, "ip_dst": target}, Outcome.PASS)

    for mac in _macs_of(entry, entry.routers6):
        base = {"eth_dst": mac, "eth_type": ETH_IPV6}
        yield Condition(Table.RECEIVE, 90, base, Outcome.FAIL)
        if entry.ip6:
            for target in (*map(_span, entry.ip6), _link_locals(mac), _MULTICAST6):
                yield Condition(Table.RECEIVE, 95, {**base, "ipv6_dst": target}, Outcome.PASS)


def _passes(rules: Sequence[Condition], table: Table, flow: PacketFields) -> bool:
    """Whether a table lets a packet pass."""
    matching = [rule for rule in rules if rule.table is table and Match.of(rule.asked).matches(flow)]
    if not matching:
        return True
    outcome = max(matching, key=lambda rule: rule.priority).outcome
    if outcome is Outcome.NEXT:
        return _passes(rules, Table.CLAIM, flow)
    return outcome is Outcome.PASS


def _is_allowed(security: Sequence[str], table: Table, flow: PacketFields, mac_slot: int) -> bool:
    if flow[slot.ETH_TYPE]:
        return _passes(tuple(conditions(security)), table, flow)
    # An Ethernet type of 0 means that the microflow left it out: then only the MAC address is checked.
    entries = entries_in_effect(security)
    return not entries or any(flow[mac_slot] & mask == mac for entry in entries for mac, mask in entry.macs)


def admits(security: Sequence[str], flow: PacketFields) -> bool:
    """Whether a port may send the packet; without entries, it may send any."""
    return _is_allowed(security, Table.SEND, flow, slot.ETH_SRC)


def delivers(security: Sequence[str], flow: PacketFields) -> bool:
    """Whether a port may receive the packet."""
    return _is_allowed(security, Table.RECEIVE, flow, slot.ETH_DST)
