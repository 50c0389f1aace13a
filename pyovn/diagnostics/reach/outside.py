"""The ports that lead out of the logical network, and the addresses that external routers send to them."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.diagnostics.reach.addresses import NO_UNICAST, PRIVATE, PortAddress, parse_address
from pyovn.diagnostics.reach.headers import ANY_ADDRESS, MULTICAST
from pyovn.diagnostics.reach.links import links
from pyovn.diagnostics.reach.memory import remembered
from pyovn.diagnostics.reach.network import PHYSICAL, ReadNetwork
from pyovn.diagnostics.reach.ranges import RangeSet
from pyovn.diagnostics.trace.network import LogicalPort


def subnets(addresses: Iterable[PortAddress | None], *, ipv6: bool) -> RangeSet:
    """All addresses of one family in the subnets of these addresses."""
    ones = (1 << (128 if ipv6 else 32)) - 1
    return RangeSet.of((each.ip & each.mask, each.ip | ones & ~each.mask) for each in addresses if each and each.ipv6 == ipv6)


def union(sets: Iterable[RangeSet]) -> RangeSet:
    return RangeSet.of(each for some in sets for each in some.ranges())


PUBLIC = {ipv6: ANY_ADDRESS[ipv6] - subnets([*PRIVATE, *map(parse_address, NO_UNICAST)], ipv6=ipv6) for ipv6 in (False, True)}
"""The public addresses, keyed by whether they are IPv6."""


@remembered
def physical_ports(network: ReadNetwork) -> dict[str, list[LogicalPort]]:
    """The ports that lead to physical networks, keyed by datapath."""
    rows = network.southbound.among("Port_Binding", "type", PHYSICAL)
    network.southbound.note("Port_Binding", "logical_port", rows)
    by_datapath: dict[str, list[LogicalPort]] = {}
    for port in filter(None, map(network.port, sorted(row["logical_port"] for row in rows))):
        by_datapath.setdefault(port.datapath, []).append(port)
    return by_datapath


def toward_outside(network: ReadNetwork, datapath: str) -> tuple[set[str], list[str]]:
    """The datapaths that are nearer to `datapath` than any physical network, and the nearest switches with a physical network."""
    nearer, frontier, physical, linked = set[str](), {datapath}, physical_ports(network), links(network)
    while frontier and frontier.isdisjoint(physical):
        nearer |= frontier
        frontier = {other for each in frontier for other in linked.get(each, ())} - nearer
    return nearer, [each for each in physical if each in frontier]


@remembered
def routed_to(network: ReadNetwork, switch: str, ipv6: bool) -> RangeSet:
    """The destinations that external routers may send to a logical switch: the subnets of its router ports, and public addresses. If
    the switch has no router, any unicast address.
    """
    own = [address for _, address in network.routers(switch)]
    return PUBLIC[ipv6] | subnets(own, ipv6=ipv6) if own else ANY_ADDRESS[ipv6] - MULTICAST[ipv6]
