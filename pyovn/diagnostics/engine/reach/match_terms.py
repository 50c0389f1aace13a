"""Reads from a parsed match which ports, addresses and protocols its packets can have.

The result is a list of terms, of which each matching packet meets at least one. Other conditions are ignored, and so is
a part that does not parse. The terms may therefore admit too many packets, but never too few.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import product
from typing import Any

from pyovn.diagnostics.engine.reach.conjuncts import conjuncts
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.network.addresses import PROTOCOLS
from pyovn.diagnostics.model.network.prefixes import union
from pyovn.diagnostics.model.network.ranges import RangeSet, Undecidable, exactly, matching
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.logical.annotate import annotate
from pyovn.logical.expression import FALSE, And, Compare, Expression, Or
from pyovn.logical.lexer import Cursor, LogicalError
from pyovn.logical.parser import Scope, parse
from pyovn.schemas import sb

type Term = dict[str, Any]
"""The values that each limited field can have: a frozenset of names for a logical port, and otherwise a `RangeSet`."""

MAX_TERMS = 16
"""More alternatives than this are replaced by one term that covers them all."""
DESTINATION_PORT = "destination port"
ACL_HINT = "ACL hint"
"""The key of the condition that ovn-northd adds to the ACLs of a switch with connection tracking."""

_ETH_TYPES = {False: 0x800, True: 0x86DD}
_WITH_PORTS = exactly(PROTOCOLS[name] for name in ("tcp", "udp", "sctp"))
_ACL_HINTS = {annotate(parse(f"reg0[{bit}] == 1")) for bit in (7, 8, 9, 10)}
_OWN_KEYS = (
    "inport",
    "outport",
    "eth.type",
    "ip.proto",
    "ip4.src",
    "ip4.dst",
    "ip6.src",
    "ip6.dst",
    "arp.tpa",
    "nd.target",
)
_KEYS = {name: name for name in _OWN_KEYS} | dict.fromkeys(("tcp.dst", "udp.dst", "sctp.dst"), DESTINATION_PORT)


def terms_of(network: ReadNetwork, datapath: str, match: str) -> list[Term]:
    """The terms of a match on a datapath. There are none if no packet can match."""
    key = network.datapath(datapath).key
    return _all_of(_terms_of_part(network, part, key if "@" in part else 0) for part in conjuncts(match))


def has_transport(term: Term) -> bool:
    """Whether all packets of a term are TCP, UDP or SCTP."""
    return "ip.proto" in term and not term["ip.proto"] - _WITH_PORTS


def families_of(term: Term) -> tuple[bool, ...]:
    """The IP families of a term's packets, as values of `ipv6`. Empty if they may also be ARP or ND."""
    types = term.get("eth.type")
    if types == exactly([_ETH_TYPES[False]]):
        return (False,)
    if types is not None and has_transport(term):
        return tuple(ipv6 for ipv6, number in _ETH_TYPES.items() if types.has(number))
    return ()


@remembered
def _terms_of_part(network: ReadNetwork, text: str, datapath_key: int) -> list[Term]:
    try:
        return _terms(annotate(parse(text, _named_sets(network, text, datapath_key))))
    except LogicalError:
        return [{}]


def _named_sets(network: ReadNetwork, text: str, datapath_key: int) -> Scope:
    address_sets: dict[str, Sequence[str]] = {}
    port_groups: dict[str, Sequence[str]] = {}
    for token in Cursor(text).tokens:
        if token.kind == "@":
            group = network.southbound.named(sb.PortGroup, f"{datapath_key}_{token.name}")
            port_groups[token.name] = group.ports if group else ()
        elif token.kind == "$" and (address_set := network.southbound.named(sb.AddressSet, token.name)):
            address_sets[token.name] = address_set.addresses
    return Scope(address_sets, port_groups)


def _terms(expression: Expression) -> list[Term]:
    if isinstance(expression, Compare):
        return _compared(expression)
    if isinstance(expression, And):
        return _all_of(map(_terms, expression.parts))
    if isinstance(expression, Or):
        return _any_of(term for part in expression.parts for term in _terms(part))
    return [] if expression == FALSE else [{}]


def _compared(compare: Compare) -> list[Term]:
    if compare in _ACL_HINTS:
        return [{ACL_HINT: exactly([1])}]
    key = _KEYS.get(compare.symbol.name)
    values = _values(compare) if key else None
    if key is None or values is None:
        return [{}]
    return [{key: values}] if values else []


def _values(compare: Compare) -> RangeSet | frozenset[str] | None:
    """The values of a field for which a comparison holds; None if they have no short description."""
    symbol, operator, value, mask = compare
    if isinstance(value, str):
        return frozenset([value]) if operator == "==" else None
    everything = matching(0, 0, symbol.bits)
    if operator in ("==", "!="):
        try:
            equal = matching(value, mask, symbol.bits)
        except Undecidable:
            return None
        return equal if operator == "==" else everything - equal
    if mask != symbol.full:
        return None
    is_value_below = operator in ("<=", ">")
    bound = value + 1 if is_value_below else value
    below = RangeSet((0, bound)) if bound else RangeSet()
    return below if operator in ("<", "<=") else everything - below


def _all_of(parts: Iterable[list[Term]]) -> list[Term]:
    found: list[Term] = [{}]
    for terms in parts:
        combined = (_common(one, other) for one, other in product(found, terms))
        found = _bounded([term for term in combined if all(term.values())])
    return found


def _common(one: Term, other: Term) -> Term:
    return one | other | {key: one[key] & other[key] for key in one.keys() & other.keys()}


def _any_of(terms: Iterable[Term]) -> list[Term]:
    """The alternatives, with one term for all that limit only the same field."""
    by_field: dict[str, list[Term]] = {}
    others = []
    for term in terms:
        if not term:
            return [{}]
        if len(term) == 1:
            by_field.setdefault(next(iter(term)), []).append(term)
        else:
            others.append(term)
    return _bounded([*map(_covering, by_field.values()), *others])


def _bounded(terms: list[Term]) -> list[Term]:
    return terms if len(terms) <= MAX_TERMS else [_covering(terms)]


def _covering(terms: list[Term]) -> Term:
    """One term that admits the packets of all these."""
    found: Term = {}
    for key, first in terms[0].items():
        if all(key in term for term in terms):
            values = [term[key] for term in terms]
            found[key] = union(values) if isinstance(first, RangeSet) else frozenset().union(*values)
    return found
