"""A fast path for logical flows that only test and set registers, as most do.

Such flows never split a packet set, and reduce to a few masked comparisons and writes:

| Text | Result |
| --- | --- |
| `reg0[2] == 1 && ip4` | A whole `Guard` with two terms: bit 2 of reg0 is set, and `eth.type` is 0x800 |
| `reg0[2] == 1 && tcp.dst == 80` | A `Guard` that can exclude packets, but not confirm a match |
| `reg0[7] = 1; next;` | The one write of `loads_of`: the value 0x80 under the mask 0x80 |
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import NamedTuple

from pyovn.diagnostics.engine.reach.conjuncts import KEPT, conjuncts
from pyovn.diagnostics.engine.reach.values import HOST, Bits, number_at, write
from pyovn.logical.actions import fields, flow
from pyovn.logical.actions.read import parse_actions
from pyovn.logical.actions.reader import ActionContext, subfield_of
from pyovn.logical.annotate import annotate
from pyovn.logical.compile import terms_of
from pyovn.logical.expression import And, Compare
from pyovn.logical.lexer import LogicalError
from pyovn.logical.parser import parse
from pyovn.logical.tables import Pipeline
from pyovn.packet import slot
from pyovn.packet.flow import ETH_ARP, ETH_IPV4, ETH_IPV6

type Term = tuple[int, int, int]
"""The index of a packet field, a value and a mask."""

_REGISTER_TEST = re.compile(r"!?(?:reg|flags|ct\.|ct_mark|vlan\.present)[\w.\[\]]*(?: == \d+)?")
_PROTOCOL_TEST = re.compile(r"(ip[46]?|arp|tcp|udp|sctp|icmp[46]?)(?:\.(?:src|dst|type|tpa|spa) == [^|&*]*)?")
_ND_OR_MLD = re.compile(r"(?:nd|mld)\w*(?: \|\| (?:nd|mld)\w*)*")
_COMMON_IP_BITS = ~(ETH_IPV4 ^ ETH_IPV6) & 0xFFFF
"""The bits in which the Ethernet types of IPv4 and IPv6 do not differ."""
_ETH_TYPE_TERMS = {
    "ip4": (slot.ETH_TYPE, ETH_IPV4, 0xFFFF),
    "ip6": (slot.ETH_TYPE, ETH_IPV6, 0xFFFF),
    "arp": (slot.ETH_TYPE, ETH_ARP, 0xFFFF),
    "ip": (slot.ETH_TYPE, ETH_IPV4 & _COMMON_IP_BITS, _COMMON_IP_BITS),
}
"""The `eth.type` that each protocol requires. `ip` tests the bits that IPv4 and IPv6 have in common, which excludes
ARP.
"""
_LOADS = re.compile(r"(?:(?:reg\d|flags)[\w.\[\]]* = \d+; )*next;")


class Guard(NamedTuple):
    """The conditions of a match on registers, conntrack state and `eth.type`."""

    terms: tuple[Term, ...]
    is_whole: bool
    """Whether the match has no other conditions."""

    def verdict(self, packet: list[Bits]) -> bool | None:
        """True if all packets with these fields match, False if none does, and None if the guard cannot decide."""
        is_known = self.is_whole
        for at, wanted, mask in self.terms:
            value = packet[at]
            if not isinstance(value, int):
                is_known = False
            elif value & mask != wanted:
                return False
        return is_known or None


_UNDECIDED = Guard((), is_whole=False)


@lru_cache(maxsize=KEPT)
def guard_of(match: str) -> Guard:
    if "^" in match:
        # Each host gives the template variables other values.
        return _UNDECIDED
    terms = set[Term]()
    is_whole = True
    for part in conjuncts(match):
        guard = _guard_of_conjunct(part)
        terms.update(guard.terms)
        is_whole = is_whole and guard.is_whole
    return Guard(tuple(terms), is_whole)


@lru_cache(maxsize=KEPT)
def _guard_of_conjunct(part: str) -> Guard:
    if part == "1":
        return Guard((), is_whole=True)
    if protocol := _PROTOCOL_TEST.fullmatch(part):
        eth_type = _ETH_TYPE_TERMS.get(protocol[1], _ETH_TYPE_TERMS["ip"])
        return Guard((eth_type,), is_whole=part in ("ip4", "ip6", "arp"))
    if _ND_OR_MLD.fullmatch(part):
        return Guard((_ETH_TYPE_TERMS["ip6"],), is_whole=False)
    if not _REGISTER_TEST.fullmatch(part):
        return _UNDECIDED
    try:
        expression = annotate(parse(part))
    except LogicalError:
        return _UNDECIDED

    terms: list[Term] = []
    for test in expression.parts if isinstance(expression, And) else (expression,):
        if not isinstance(test, Compare) or isinstance(test.value, str):
            return _UNDECIDED
        if test.operator == "==":
            wanted = test.value
        elif test.mask.bit_count() == 1:
            # A single bit that differs from one value has the other.
            wanted = test.value ^ test.mask
        else:
            return _UNDECIDED
        terms += terms_of(test.symbol, (wanted, test.mask))
    return Guard(tuple(terms), is_whole=True)


@lru_cache(maxsize=KEPT)
def loads_of(actions: str) -> tuple[Term, ...] | None:
    """The register writes of actions that end in `next;`. None if the actions do anything else."""
    if not _LOADS.fullmatch(actions):
        return None
    try:
        parsed = parse_actions(actions, ActionContext(Pipeline.INGRESS, 0)).actions
    except LogicalError:
        return None

    # Run the writes on two empty packets: one gets the values, and the other ones in their place.
    values: list[Bits] = [0] * (HOST + 1)
    masks = values.copy()
    for action in parsed:
        if isinstance(action, fields.Load) and not isinstance(action.value, str):
            target = subfield_of(action.target)
            write(values, target, action.value.value)
            write(masks, target, (1 << target.bits) - 1)
        elif not isinstance(action, flow.Next):
            return None

    writes = []
    for at, mask in enumerate(masks):
        if mask:
            writes.append((at, number_at(values[at], 0), number_at(mask, 0)))
    return tuple(writes)
