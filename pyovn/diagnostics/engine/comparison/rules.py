"""The form in which northbound rows and southbound flows are compared.

The row of `acl-add web to-lport 10 tcp drop` and its flow, which has the priority 1010 and the match
`reg0[9] == 1 && (tcp)`, both become a `Rule` with the key `(LS_OUT_ACL_EVAL, 10, 0, "tcp", "drop")`. A key that only
one database gives is a difference.

| Table | Keys |
| --- | --- |
| Logical_Switch_Port | name, type, addresses, parent, tag, peer, options; or `SECURITY` or `disabled`, and name |
| Port_Group | group, member |
| ACL | stage, priority, tier, match, verdict; or `stateful` |
| Logical_Router_Port | name, MAC address, networks, chassis; or `enabled` or `gateway`, and name |
| Logical_Router_Static_Route | `src` or `dst`, prefix, whether it is in a route table, next hop |
| Logical_Router_Policy | priority, match, action or next hop |
| NAT | `snat` or `dnat`, external address, internal address, conditions; or `EXEMPTED`, address, set |
| Load_Balancer | VIP, protocol, port, backend address, backend port |
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any, NamedTuple

from pyovn.diagnostics.model.network.addresses import PortAddress, parse_address, text_of
from pyovn.logical.lexer import quote
from pyovn.ovsdb.row import Table
from pyovn.packet.address import link_local, parse_mac

EVERYTHING = "1"
"""The match for all packets."""
LINK = "link"
"""The type of a switch port that leads to a router or to another switch."""
SECURITY = "port security"
"""The first element of the key for a port's `port_security`."""
EXEMPTED = "exempted"
"""The first element of the key for a NAT rule's `exempted_ext_ips`."""
NOT_A_REPLY = " && (!ct.trk || !ct.rpl)"
"""The test that some releases add to the flows of SNAT rules."""
_PORT_TYPES = ("external", "l2gateway", "localnet", "localport", "remote", "virtual", "vtep")
_LINK_TYPES = ("router", "switch", "patch", "l3gateway")
_COPIED_OPTIONS = ("network_name", "virtual-ip", "virtual-parents")
_REGISTER_TESTS = re.compile(r"(?:\(?reg\d+\[[\d.]+\] == \d+\)? && )*")


class Rule(NamedTuple):
    """One effect of a northbound row on a switch or router."""

    table: type[Table]
    """The table of the northbound row."""
    key: tuple[Any, ...]
    """Equal for a row and for the flows that were compiled from it."""
    row: Any
    """The northbound row, or the southbound row that the rule was read from."""
    match: str = EVERYTHING
    """The packets that the rule may affect, as a logical match."""
    addresses: tuple[str, ...] = ()
    """For a rule that is about the packets from or to some prefixes, these replace `match`."""
    port: str = ""
    """The same for the packets that enter or leave by a port."""
    is_required: bool = True
    """False if some release of `ovn-northd` may ignore the row, for example because its next hop is unreachable."""

    @property
    def is_by_address(self) -> bool:
        return bool(self.addresses or self.port)

    def packets(self) -> str:
        """The match for the packets that the rule may affect."""
        if not self.is_by_address:
            return self.match
        tests = [f"{field} == {quote(self.port)}" for field in ("inport", "outport") if self.port]
        return " || ".join([*tests, *address_tests(self.addresses)]) or "0"


def address_tests(addresses: Iterable[str]) -> list[str]:
    """The alternatives of the match for the packets that have, or ask for, an address in one of these prefixes."""
    tests: list[str] = []
    for prefix in filter(None, map(prefix_of, addresses)):
        fields = ("ip6.src", "ip6.dst", "nd.target") if ":" in prefix else ("ip4.src", "ip4.dst", "arp.tpa")
        tests += (f"{field} == {prefix}" for field in fields)
    return tests


def prefix_of(text: str) -> str:
    """The canonical spelling of an address or prefix, with its length; empty if the text is neither."""
    address = parse_address(text.strip())
    if address is None:
        return ""
    return f"{text_of(address.ip & address.mask, ipv6=address.ipv6)}/{address.mask.bit_count()}"


def without_register_tests(match: str) -> str:
    """The match of a flow without the tests that `ovn-northd` puts before that of an ACL or a policy."""
    tests = _REGISTER_TESTS.match(match)
    return match[tests.end() :] if tests else match


def bare(match: str) -> str:
    """A text that is equal for the match of an ACL or a policy, and for that of its flows. It need not parse."""
    while (shorter := without_register_tests(match).strip("() ")) != match:
        match = shorter
    return match


def nat_conditions(allowed: str, match: str) -> tuple[str, str]:
    """The part of a NAT rule's key for the name of its `allowed_ext_ips` and for its `match`."""
    return allowed, match.replace(NOT_A_REPLY, "")


def port_type(name: str) -> str:
    """A name that is equal for the type of a switch port, and for that of its binding."""
    if name in _LINK_TYPES:
        return LINK
    return name if name in _PORT_TYPES else ""


def copied_options(kind: str, options: dict[str, str]) -> tuple[str, ...]:
    """The values of the options that decide where a port leads, and which its binding has too."""
    if kind == LINK:
        return ()
    return tuple(options.get(key, "") for key in _COPIED_OPTIONS)


def router_port_key(name: str, mac: str, networks: Iterable[PortAddress], chassis: str) -> tuple[object, ...]:
    """The key for a router port. Only some releases put the link-local address that every port has into its binding."""
    number = parse_mac(mac)
    implicit = link_local(number or 0)
    return name, number, frozenset(each.with_length for each in networks if each.ip != implicit), chassis
