"""The physical segments: each is a physical network and a VLAN, to which a localnet port leads.

A logical switch can have several, as in a routed provider network. A host then uses only the one whose physical network it maps. If the
host is unknown or maps none, packets may use every segment.
"""

from __future__ import annotations

from pyovn.diagnostics.network.hosts import is_mapped
from pyovn.diagnostics.network.links import links
from pyovn.diagnostics.network.memory import remembered
from pyovn.diagnostics.network.prefixes import ANY_ADDRESS, MULTICAST, PUBLIC, subnets
from pyovn.diagnostics.network.ranges import RangeSet
from pyovn.diagnostics.network.view import PHYSICAL, ReadNetwork
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.schemas import sb


@remembered
def physical_ports(network: ReadNetwork) -> dict[str, list[LogicalPort]]:
    """The ports that lead to physical networks, keyed by datapath."""
    rows = network.southbound.among(sb.PortBinding, "type", PHYSICAL)
    network.southbound.note(sb.PortBinding, "logical_port", rows)
    by_datapath: dict[str, list[LogicalPort]] = {}
    for port in filter(None, map(network.port, sorted(row.logical_port for row in rows))):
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


@remembered
def segments_of(network: ReadNetwork, switch: str, host: int) -> list[LogicalPort]:
    """The localnet ports of a switch that a host may use."""
    localnets = network.localnets(switch)
    return [port for port in localnets if len(localnets) > 1 and is_mapped(network, host, port)] or localnets


@remembered
def segment_at(network: ReadNetwork, number: int) -> LogicalPort | None:
    """The port with this number, if it is one of several localnet ports of its switch."""
    port = network.port_at(number)
    return port if port and port.kind == "localnet" and len(network.localnets(port.datapath)) > 1 else None
