"""Invalid IP addresses in lists and columns whose rows otherwise keep working.

An address that makes a whole route, NAT rule or port invalid is reported by the check of that row.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, Fix, address_atom, atom, joined, nbctl
from pyovn.northd.flow import quoted
from pyovn.northd.multicast import REPORTED_MROUTERS
from pyovn.ovsdb.row import Table
from pyovn.packet.address import parse_ipv4, parse_ipv6, parse_mac
from pyovn.packet.address_list import parse_address_list, parse_host, parse_prefix, split_words
from pyovn.query import Engine, some
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import (
    GlobalOptions,
    LoadBalancerOptions,
    RouterOptions,
    RouterPortOptions,
    SwitchConfig,
    SwitchPortOptions,
)


class Syntax(NamedTuple):
    """The values that a column or setting takes."""

    description: str
    parse: Callable[[str], object]
    """Returns None for an invalid word."""
    separator: str = ""
    """A space or a comma for a list, and empty for a single value."""
    effect: str = "it is ignored"

    def words(self, text: str) -> list[str]:
        if not self.separator:
            return [text] if text else []
        return [word.strip() for word in text.split(self.separator) if word.strip()]


class Place(NamedTuple):
    """A column, or a key of a map column, that holds addresses."""

    table: type[Table]
    column: str
    key: str
    syntax: Syntax
    keyword: str = ""
    """A value that is valid although it is no address."""

    def __str__(self) -> str:
        return f"{self.column}:{self.key}" if self.key else self.column


def _parse_host_route(text: str) -> object:
    prefix = parse_prefix(text)
    return prefix if prefix and prefix.length == prefix.bits else None


def _parse_ranges(text: str) -> object:
    ends = [parse_prefix(word) for word in split_words(text.replace("..", " "))]
    return ends if all(end and end.version == 4 for end in ends) else None


def _parse_proxied(text: str) -> object:
    words = split_words(text)
    if words and parse_mac(words[0], long_groups=True) is not None:
        del words[0]
    return words if all(map(parse_prefix, words)) else None


def _parse_announced(text: str) -> object:
    addresses, _, _ = text.partition("is_chassis_resident(")
    parsed = parse_address_list(addresses)
    return parsed if parsed and not parsed.rest else None


CUT_SHORT = "text after the last valid address is ignored"
HOST = Syntax("an IP address", parse_host)
IPV4 = Syntax("an IPv4 address", parse_ipv4)
IPV6 = Syntax("an IPv6 address", parse_ipv6)
NEXT_HOP = Syntax("an IP address", _parse_host_route)
PREFIX = Syntax("IP or IP/LENGTH", parse_prefix)
HOSTS = Syntax("an IP address", parse_host, " ")
SNAT_ADDRESSES = Syntax("an IP address", parse_prefix, " ")
PREFIXES = Syntax("IP or IP/LENGTH", parse_prefix, ",")
RANGES = Syntax("a list of IPv4 addresses and FIRST..LAST ranges", _parse_ranges, effect=CUT_SHORT)
PROXIED = Syntax('"[MAC] IP[/LENGTH]..."', _parse_proxied, effect=CUT_SHORT)
ANNOUNCED = Syntax('"MAC [IP...]"', _parse_announced, effect=CUT_SHORT)

PLACES = (
    Place(nb.NBGlobal, "options", GlobalOptions.ic_route_denylist, PREFIXES),
    Place(nb.NBGlobal, "options", GlobalOptions.ic_route_blacklist, PREFIXES),
    Place(nb.NBGlobal, "options", GlobalOptions.svc_monitor_ip, HOST),
    Place(nb.NBGlobal, "options", GlobalOptions.svc_monitor_ip_dst, HOST),
    Place(nb.LogicalSwitch, "other_config", SwitchConfig.exclude_ips, RANGES),
    Place(nb.LogicalSwitch, "other_config", SwitchConfig.mcast_ip4_src, IPV4),
    Place(nb.LogicalSwitch, "other_config", SwitchConfig.mcast_ip6_src, IPV6),
    Place(nb.LogicalSwitchPort, "options", SwitchPortOptions.arp_proxy, PROXIED),
    Place(nb.LogicalSwitchPort, "options", SwitchPortOptions.nat_addresses, ANNOUNCED, keyword="router"),
    Place(nb.LogicalRouter, "options", RouterOptions.dnat_force_snat_ip, SNAT_ADDRESSES),
    Place(nb.LogicalRouter, "options", RouterOptions.lb_force_snat_ip, SNAT_ADDRESSES, keyword="router_ip"),
    Place(nb.LogicalRouter, "options", RouterOptions.ic_route_filter_adv, PREFIXES),
    Place(nb.LogicalRouter, "options", RouterOptions.ic_route_filter_learn, PREFIXES),
    Place(nb.LogicalRouter, "options", RouterOptions.ic_route_deny_adv, PREFIXES),
    Place(nb.LogicalRouter, "options", RouterOptions.ic_route_deny_learn, PREFIXES),
    Place(nb.LogicalRouterPort, "options", RouterPortOptions.ic_route_filter_adv, PREFIXES),
    Place(nb.LogicalRouterPort, "options", RouterPortOptions.ic_route_filter_learn, PREFIXES),
    Place(nb.LogicalRouterPort, "options", RouterPortOptions.ic_route_deny_adv, PREFIXES),
    Place(nb.LogicalRouterPort, "options", RouterPortOptions.ic_route_deny_learn, PREFIXES),
    Place(nb.LoadBalancer, "options", LoadBalancerOptions.hairpin_snat_ip, HOSTS),
    Place(nb.LogicalRouterPolicy, "nexthops", "", PREFIX),
    Place(nb.DHCPOptions, "cidr", "", PREFIX),
    Place(nb.ForwardingGroup, "vip", "", IPV4),
    Place(nb.StaticMACBinding, "ip", "", HOST),
    Place(nb.BFD, "dst_ip", "", HOST),
    Place(nb.LogicalSwitchPortHealthCheck, "address", "", HOST),
    Place(nb.LogicalSwitchPortHealthCheck, "src_ip", "", HOST),
    Place(sb.IGMPGroup, "address", "", HOST, keyword=REPORTED_MROUTERS),
    Place(sb.LearnedRoute, "ip_prefix", "", PREFIX),
    Place(sb.LearnedRoute, "nexthop", "", NEXT_HOP),
)
WRITTEN_BY_HOSTS = (sb.IGMPGroup, sb.LearnedRoute)
"""The tables for which there is no fix, because the host would write the row again."""


class Invalid(NamedTuple):
    """An invalid word, and the value or set element that contains it."""

    place: Place
    text: str
    word: str


def _texts(row: Table, place: Place) -> tuple[str, ...]:
    value = getattr(row, place.column)
    if place.key:
        return (value.get(place.key, ""),)
    return value if isinstance(value, tuple) else (value,)


def _invalid_words(row: Table, places: list[Place]) -> Iterator[Invalid]:
    for place in places:
        for text in _texts(row, place):
            for word in place.syntax.words(text):
                if text != place.keyword and place.syntax.parse(word) is None:
                    yield Invalid(place, text, word)


def _fix(row: Table, invalid: Invalid) -> Fix:
    """The command that replaces the invalid word, and keeps the rest of its list or set."""
    place = invalid.place
    table = place.table.__table__
    words = [Blank("ADDRESS") if word == invalid.word else word for word in place.syntax.words(invalid.text)]
    value = address_atom(joined(place.syntax.separator, words))
    command: tuple[str, ...]
    if isinstance(getattr(row, place.column), tuple):
        removal = "remove", table, row.uuid, place.column, atom(invalid.text)
        command = (*removal, "--", "add", table, row.uuid, place.column, value)
    else:
        command = ("set", table, row.uuid, f"{place}=" + value)
    return nbctl(*command)


def _part(table: type[Table]) -> tuple[Any, Callable[[Engine, str], Iterator[Fault]]]:
    """The rows of a table that have an invalid address, and the check that reports those addresses."""
    places = [place for place in PLACES if place.table is table]

    def problems(db: Engine, ref: str) -> Iterator[Fault]:
        row = db.get(table, ref)
        if row is None:
            return
        for invalid in _invalid_words(row, places):
            place = invalid.place
            fact = f"{place} {quoted(invalid.word)} is not {place.syntax.description}; {place.syntax.effect}"
            fix = None if table in WRITTEN_BY_HOSTS else _fix(row, invalid)
            yield row_fault(table.__table__, getattr(row, "name", "") or ref, fact, fix, column=place.column)

    return some(table, lambda row: any(_invalid_words(row, places))), problems


PARTS = tuple(map(_part, dict.fromkeys(place.table for place in PLACES)))
"""The checks of this module, each with the collection whose items it checks."""
