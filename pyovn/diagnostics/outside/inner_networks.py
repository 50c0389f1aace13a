"""Finds the physical networks on the inner side of routers, such as tenant VLANs, behind which a machine without a port may be."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from pyovn.diagnostics.network.addresses import PortAddress, parse_address
from pyovn.diagnostics.network.endpoints import INTERNET, End
from pyovn.diagnostics.network.links import has_gateway
from pyovn.diagnostics.network.memory import remembered
from pyovn.diagnostics.network.routes import external_hops, router_addresses
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.outside.routers import is_routed_only_by_ovn
from pyovn.diagnostics.trace.network import LogicalPort


class InnerExit(NamedTuple):
    """A localnet port to which a router sends the packets for an address, by a port that is not its gateway port."""

    localnet: LogicalPort
    router: str
    is_only_way: bool
    """Whether the machine is assumed to use this router for all traffic, and not only for the router's own subnets."""


@remembered
def inner_exits(network: ReadNetwork, address: PortAddress) -> tuple[InnerExit, ...]:
    """The inner physical networks to which the routers' best routes send an address."""
    hops = external_hops(network, address).items()
    ports = ((network.port(name), routers) for hop, routers in hops for name, own in router_addresses(network) if own.covers(hop))
    return tuple(each for port, routers in ports if port for each in _exits_of(network, port, routers))


def _exits_of(network: ReadNetwork, port: LogicalPort, routers: Mapping[str, bool]) -> Iterator[InnerExit]:
    """The exit behind a router port, if that port belongs to one of the `routers` from `external_hops`."""
    side, router = network.peer(port), network.datapath(port.datapath).northbound
    if side is None or router not in routers or has_gateway(port):
        return
    for localnet in network.localnets(side.datapath)[:1]:
        is_tenant = is_routed_only_by_ovn(network, side.datapath)
        if is_tenant or network.ports(port.datapath, "chassisredirect"):
            yield InnerExit(localnet, port.datapath, is_tenant and routers[router])


def exits_toward(network: ReadNetwork, end: End) -> tuple[InnerExit, ...]:
    """`inner_exits` for an endpoint without a port."""
    address = parse_address(end.addresses[0]) if end.addresses and end.key != INTERNET.key else None
    return inner_exits(network, address) if address else ()


def inner_entries(network: ReadNetwork, sender: End, goal: End) -> list[LogicalPort]:
    """The localnet ports of inner physical networks by which a sender without a port may send to a goal."""
    exits = exits_toward(network, sender)
    routers = {port.datapath for port in _router_ports_of(network, goal) if not has_gateway(port)} if exits else set()
    return [each.localnet for each in exits if each.router in routers] or [each.localnet for each in exits if each.is_only_way]


def _router_ports_of(network: ReadNetwork, end: End) -> list[LogicalPort]:
    """The router ports on an endpoint's switch, or else those whose subnet has its address."""
    if end.port:
        return [port for port, _ in network.routers(end.port.datapath)]
    addresses = list(filter(None, map(parse_address, end.addresses)))
    return [port for name, own in router_addresses(network) if any(map(own.covers, addresses)) and (port := network.port(name))]
