"""Decides who answers for an address on a physical network.

If two owners answer ARP for an IP address, each neighbor keeps one of the replies. If two hosts send from a MAC address, a physical
switch sends its frames to the one that used it last.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import combinations
from typing import NamedTuple

from pyovn.packet.address import parse_mac

SHARED = ""
"""The `place` of the IP addresses of routers without a distributed gateway port. Those of ovn-kubernetes share addresses on purpose."""


class Owner(NamedTuple):
    """A running VM, a router or a distributed floating IP that has an address."""

    name: str
    place: str
    """The port, router or chassis that decides from which host it answers. Owners with the same place can share an address."""
    switch: str = ""
    """The logical switch, if the address is that of a port. Two ports of one switch conflict in its flows, which is another check."""


def rivals(owners: Iterable[Owner]) -> tuple[Owner, Owner] | None:
    """Two owners of an address that can both answer for it."""
    for one, other in combinations(sorted(set(owners)), 2):
        if one.place != other.place and not (one.switch and one.switch == other.switch):
            return one, other
    return None


def two_owners(address: str, one: Owner, other: Owner) -> str:
    """The sentence for `Kind.TWO_OWNERS`."""
    noun = "address" if parse_mac(address) is None else "MAC address"
    return f"{one.name} and {other.name} both have the {noun} {address} on a physical network"
