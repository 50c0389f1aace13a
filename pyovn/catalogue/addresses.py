"""Decides who answers for an address on a physical network or a logical switch.

If two owners answer ARP for an IP address, each neighbor keeps one of the replies. If two hosts send from a MAC
address, a physical switch sends its frames to the one that used it last.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import combinations
from typing import NamedTuple

from pyovn.catalogue.entries import address_fix
from pyovn.catalogue.fault import Fault, Row
from pyovn.catalogue.fix import Blank
from pyovn.catalogue.kinds import Kind
from pyovn.packet.address import parse_mac
from pyovn.schemas.nb_settings import SwitchPortOptions

SHARED = ""
"""The `place` of the IP addresses of routers without a distributed gateway port. Those of ovn-kubernetes share
addresses on purpose.
"""


class Owner(NamedTuple):
    """A running VM, a router or a distributed floating IP that has an address."""

    name: str
    place: str
    """The port, router or chassis that decides from which host it answers. Owners with the same place can share an
    address.
    """
    switch: str = ""
    """The logical switch, if the address is that of a port. Two ports of one switch conflict in its flows; see
    `duplicate_fault`.
    """


def rivals(owners: Iterable[Owner]) -> tuple[Owner, Owner] | None:
    """Two owners of an address that can both answer for it."""
    for one, other in combinations(sorted(set(owners)), 2):
        if one.place != other.place and not (one.switch and one.switch == other.switch):
            return one, other
    return None


def two_owners(address: str, one: Owner, other: Owner) -> str:
    """The sentence for `Kind.TWO_OWNERS`."""
    return f"{both_have(address, one.name, other.name)} on a physical network"


def both_have(address: str, one: str, other: str) -> str:
    return f"{one} and {other} both have the {'address' if parse_mac(address) is None else 'MAC address'} {address}"


class Holder(NamedTuple):
    """A port of a switch that has an address."""

    name: str
    kind: str
    options: Mapping[str, str]
    is_enabled: bool
    entries: tuple[str, ...]
    """Its `addresses`, as they are configured."""


def duplicate_fault(address: str, kept: Holder, other: Holder, new_ip: str = "") -> Fault | None:
    """The fault of two ports of a switch that have the same address, unless they may.

    The fix takes it from `other`, which gets `new_ip` in place of an IP address.
    """
    is_ip = parse_mac(address) is None
    if not (kept.is_enabled or other.is_enabled) or (is_ip and (_is_parent(kept, other) or _is_parent(other, kept))):
        return None
    column = Row("Logical_Switch_Port", other.name, "addresses")
    fix = address_fix(other.name, other.entries, new_ip if is_ip else Blank("MAC"), instead_of=address)
    sentence = both_have(address, kept.name, other.name)
    return Fault(sentence, column, (fix,) if fix else (), kind=Kind.DUPLICATE_ADDRESS, is_row_wrong=True)


def _is_parent(parent: Holder, child: Holder) -> bool:
    return child.kind == "virtual" and parent.name in SwitchPortOptions.virtual_parents(child.options).split(",")
