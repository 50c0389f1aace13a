"""A fast path for logical flows that only test and set registers, as most do.

Such flows never split a packet set, and reduce to a few masked comparisons and writes.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import NamedTuple, TypeAlias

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

Term: TypeAlias = tuple[int, int, int]
"""The index of a packet field, a value and a mask."""

_SIMPLE = re.compile(r"!?(?:reg|flags|ct\.|ct_mark|vlan\.present)[\w.\[\]]*(?: == \d+)?")
_HEADER = re.compile(r"(ip[46]?|arp|tcp|udp|sctp|icmp[46]?)(?:\.(?:src|dst|type|tpa|spa) == [^|&*]*)?")
_ND_OR_MLD = re.compile(r"(?:nd|mld)\w*(?: \|\| (?:nd|mld)\w*)*")
_ALIKE = ~(ETH_IPV4 ^ ETH_IPV6) & 0xFFFF
_FRAMES = {
    "ip4": (slot.ETH_TYPE, ETH_IPV4, 0xFFFF),
    "ip6": (slot.ETH_TYPE, ETH_IPV6, 0xFFFF),
    "arp": (slot.ETH_TYPE, ETH_ARP, 0xFFFF),
    "ip": (slot.ETH_TYPE, ETH_IPV4 & _ALIKE, _ALIKE),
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


@lru_cache(maxsize=KEPT)
def guard_of(match: str) -> Guard:
    parts = [Guard((), False)] if "^" in match else list(map(_of_part, conjuncts(match)))
    return Guard(tuple({term for part in parts for term in part.terms}), all(part.is_whole for part in parts))


@lru_cache(maxsize=KEPT)
def _of_part(part: str) -> Guard:
    if header := _HEADER.fullmatch(part):
        return Guard((_FRAMES.get(header[1], _FRAMES["ip"]),), part in ("ip4", "ip6", "arp"))
    if _ND_OR_MLD.fullmatch(part):
        return Guard((_FRAMES["ip6"],), False)
    try:
        found = annotate(parse(part)) if _SIMPLE.fullmatch(part) else None
    except LogicalError:
        found = None
    terms: list[Term] = []
    for each in found.parts if isinstance(found, And) else (found,):
        if (
            not isinstance(each, Compare)
            or isinstance(each.value, str)
            or (each.operator != "==" and each.mask.bit_count() != 1)
        ):
            return Guard((), part == "1")
        terms += terms_of(each.symbol, (each.value if each.operator == "==" else each.value ^ each.mask, each.mask))
    return Guard(tuple(terms), True)


@lru_cache(maxsize=KEPT)
def loads_of(actions: str) -> tuple[Term, ...] | None:
    """The register writes of actions that end in `next;`. None if the actions do anything else."""
    try:
        parsed = parse_actions(actions, ActionContext(Pipeline.INGRESS, 0))[0] if _LOADS.fullmatch(actions) else ()
    except LogicalError:
        return None
    values: list[Bits] = [0] * (HOST + 1)
    masks = values.copy()
    for action in parsed:
        if isinstance(action, fields.Load) and not isinstance(action.value, str):
            target = subfield_of(action.target)
            write(values, target, action.value[0])
            write(masks, target, (1 << target.bits) - 1)
        elif not isinstance(action, flow.Next):
            return None
    return (
        tuple((at, number_at(values[at], 0), number_at(mask, 0)) for at, mask in enumerate(masks) if mask)
        if parsed
        else None
    )
