"""Parses the ageing thresholds of MAC_Binding and FDB rows.

A router's `mac_binding_age_threshold` is a list of entries separated by `;`, each `SECONDS` or `CIDR:SECONDS`. If
several prefixes contain an address, the longest one applies.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.core.caches import clearable_cache
from pyovn.core.number import whole_number
from pyovn.northd.addresses import Network, parse_network
from pyovn.northd.router.networks import in_network


class Thresholds(NamedTuple):
    """Ageing thresholds in seconds, by prefix. 0 disables ageing."""

    others: int
    networks: tuple[tuple[Network, int], ...]
    """The (prefix, seconds) pairs, longest prefix first. Addresses outside them use `others`."""


NEVER = Thresholds(0, ())


@clearable_cache(1024)
def parse_thresholds(text: str) -> Thresholds:
    """Parse a list of thresholds. If any entry is invalid, ageing is disabled altogether."""
    others = 0
    networks = []
    for entry in filter(None, text.split(";")):
        cidr, _, seconds = entry.rpartition(":")
        network = parse_network(cidr) if cidr else None
        if whole_number(seconds, -1) < 0 or (cidr and network is None):
            return NEVER
        if network is None or not network.prefix:
            others = int(seconds)
        else:
            networks.append((network, int(seconds)))
    return Thresholds(others, tuple(sorted(networks, key=lambda pair: -pair[0].prefix)))


def threshold_of(thresholds: Thresholds, address: str) -> int:
    """The age in seconds at which a MAC binding for this address is removed; 0 for never."""
    return next(
        (seconds for network, seconds in thresholds.networks if in_network(address, network)), thresholds.others
    )


def min_threshold(text: str) -> int:
    """The shortest threshold, in seconds; 0 if there is none."""
    found = parse_thresholds(text)
    return min((seconds for seconds in (found.others, *(age for _, age in found.networks)) if seconds), default=0)
