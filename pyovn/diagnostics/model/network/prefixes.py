"""Sets of IP addresses."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.diagnostics.model.network.addresses import NO_UNICAST, PRIVATE, PortAddress, parse_address
from pyovn.diagnostics.model.network.ranges import RangeSet, matching

ANY_ADDRESS = {False: matching(0, 0, 32), True: matching(0, 0, 128)}
MULTICAST = {
    False: RangeSet.of([(0xE0000000, 0xEFFFFFFF), (0xFFFFFFFF, 0xFFFFFFFF)]),
    True: matching(0xFF << 120, 0xFF << 120, 128),
}
"""The multicast addresses, keyed by whether they are IPv6. For IPv4, they include the limited broadcast address."""


def subnets(addresses: Iterable[PortAddress | None], *, ipv6: bool) -> RangeSet:
    """All addresses of one family in the subnets of these addresses."""
    ones = (1 << (128 if ipv6 else 32)) - 1
    ranges = []
    for address in addresses:
        if address and address.ipv6 == ipv6:
            host_bits = ones & ~address.mask
            ranges.append((address.ip & address.mask, address.ip | host_bits))
    return RangeSet.of(ranges)


def union(sets: Iterable[RangeSet]) -> RangeSet:
    return RangeSet.of(each for some in sets for each in some.ranges())


PUBLIC = {
    ipv6: ANY_ADDRESS[ipv6] - subnets([*PRIVATE, *map(parse_address, NO_UNICAST)], ipv6=ipv6) for ipv6 in (False, True)
}
"""The public addresses, keyed by whether they are IPv6."""
