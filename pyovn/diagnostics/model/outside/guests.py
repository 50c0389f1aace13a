"""The configuration inside VMs.

By default, a VM has the addresses of its port and the routes from DHCP (`leases.py`). It may also have the addresses in
its port security, and those that routes send to it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import owners
from pyovn.diagnostics.model.endpoints.routes import best_hops, routes_by_router
from pyovn.diagnostics.model.endpoints.translations import translated_to
from pyovn.diagnostics.model.network.addresses import (
    PortAddress,
    address_of,
    addresses_in,
    allowed_by,
    is_within,
    parse_address,
)
from pyovn.diagnostics.model.network.prefixes import subnets
from pyovn.diagnostics.model.network.ranges import RangeSet, exactly
from pyovn.diagnostics.model.network.view import MACHINES, OUTWARD, PAIRED, ReadNetwork
from pyovn.diagnostics.model.outside.facts import missing_guest
from pyovn.diagnostics.model.outside.leases import ON_LINK, clients, default_routes, leases, routing_tables
from pyovn.diagnostics.model.outside.routers import external_gateways
from pyovn.logical.sets import Range
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import RouterAdvertisements, SwitchPortOptions

type RoutingTable = tuple[Sequence[Range], PortAddress | None, list[tuple[PortAddress, int]]]
"""The numbers of some VMs' ports, the sources to which their routes apply (None for all), and the prefixes with their
next hops.
"""


def pairs_behind(network: ReadNetwork, address: PortAddress) -> Iterator[tuple[PortAddress, LogicalPort]]:
    """The backends, NAT targets and next hops for an address that only the `port_security` of a VM has, each with that
    VM.
    """
    hops = {hop for router in routes_by_router(network) for _, hop in best_hops(network, router, address)}
    for inner in filter(None, map(parse_address, sorted(translated_to(network, str(address)) | hops))):
        if inner.ip != address.ip and not owners(network, str(inner)):
            yield from ((inner, port) for port in guests_in_subnet(network, inner) if lists_address(port, inner))


def lists_address(port: LogicalPort, address: PortAddress) -> bool:
    """Whether a port's `port_security` has an address itself, and not only a prefix that contains it."""
    return any(each.ip == address.ip for each in allowed_by(port.security))


def guests_in_subnet(network: ReadNetwork, address: PortAddress) -> Iterator[LogicalPort]:
    """The VMs that may have further addresses, on the switches that have the subnet of an address."""
    for switch in network.switches():
        if any(own.covers(address) for _, own in network.routers(switch.uuid)):
            yield from (port for port in network.ports(switch.uuid, "") if missing_guest(network, port))


def may_use(port: LogicalPort, address: PortAddress) -> bool:
    """Whether a port's `port_security` allows an address. An entry with host bits stands only for itself."""
    for allowed in allowed_by(port.security):
        has_host_bits = allowed.ip & ~allowed.mask
        if allowed.ip == address.ip or (not has_host_bits and allowed.covers(address)):
            return True
    return False


@remembered
def further_addresses(network: ReadNetwork, switch: str) -> dict[PortAddress, list[LogicalPort]]:
    """The single addresses in the `port_security` of a switch's VMs that no port has in `addresses`, like Neutron's
    address pairs.
    """
    listed = {own.ip for port in network.ports(switch) for own in addresses_in(port.addresses)}
    found: dict[PortAddress, list[LogicalPort]] = {}
    for port in network.ports(switch, ""):
        if port.addresses and missing_guest(network, port):
            for address in allowed_by(port.security):
                if address.ip not in listed and not address.has_subnet:
                    found.setdefault(PortAddress(address.ip, address.ipv6, address.mask), []).append(port)
    return found


def held_by(address: str, port: LogicalPort) -> str:
    """The sentence for a destination that only a port's `port_security` has."""
    return (
        f"only the port security of {port.name} has {address}; if that VM uses the address, write {port.name}@{address}"
    )


@remembered
def stated_routes(network: ReadNetwork, switch: str) -> list[RoutingTable]:
    """The tables of the VMs of a switch for which the user has stated routes.

    These replace only DHCP's routes for the same prefix.
    """
    tables: list[RoutingTable] = []
    for guest in network.outside.guest:
        port = network.port(guest.port) if guest.routes else None
        if port is None or port.datapath != switch:
            continue
        own = addresses_in(port.addresses)
        routers = [address for _, address in network.routers(switch)] + external_gateways(network, switch)
        number = network.port_number(port.name)

        # The sort keeps this order among the routes of one length, so the stated ones win.
        routes = [(address_of(route.prefix), address_of(route.via).ip) for route in guest.routes]
        for subnet in routers:
            if any(map(subnet.covers, own)):
                routes.append((subnet, ON_LINK))
        for lease in leases(network, switch, number):
            if any(map(lease.subnet.covers, own)):
                routes += lease.routes
        routes += [(subnet, ON_LINK) for subnet in _likely_subnets(port, routes, routers)]
        routes.sort(key=lambda route: -route[0].mask)
        tables.append((exactly([number]).ranges(), None, routes))
    return tables


def _likely_subnets(
    port: LogicalPort, routes: list[tuple[PortAddress, int]], routers: Sequence[PortAddress]
) -> Iterator[PortAddress]:
    """The usual subnets of a VM whose router is gone.

    No row has their size any more, but the VM still reaches its neighbors directly.
    """
    hops = {hop for _, hop in routes} - {own.ip for own in routers}
    for own in addresses_in(port.addresses):
        subnet = address_of(f"{own}/{64 if own.ipv6 else 24}")
        is_known = any(hop == ON_LINK and prefix.covers(own) for prefix, hop in routes)
        if not is_known and any(hop & subnet.mask == subnet.ip & subnet.mask for hop in hops):
            yield subnet


@remembered
def doubtful_routers(network: ReadNetwork, switch: str, number: int | None) -> list[tuple[int, RangeSet, str]]:
    """For a port with a doubtful default router: its number, the destinations that do not need that router, and a
    sentence. Without a number, for each such port of the switch.
    """
    found = []
    for port, row in clients(network, switch, number):
        # Of several routes to one prefix, the first counts.
        hop_of_prefix = dict(reversed(routing_tables(row.options)[0]))
        router = hop_of_prefix.pop("0.0.0.0/0", "")
        if not router and default_routes(row.options):
            offer = "classless routes without a default route, so most clients ignore the option router"
        elif fault := _fault_of_router(network, port.datapath, router):
            offer = f"the router {router}, {fault}"
        else:
            continue
        has_stated_routes = port.name in network.guests and network.guests[port.name].routes
        if not has_stated_routes:
            direct = subnets(map(parse_address, (row.cidr, *hop_of_prefix)), ipv6=False)
            found.append((network.port_number(port.name), direct, f"DHCP gives {port.name} {offer}"))
    return found


@remembered
def _fault_of_router(network: ReadNetwork, switch: str, router: str) -> str:
    """A clause that says why an address is neither that of an OVN router on a switch nor an external one; otherwise
    empty.
    """
    if parse_address(router) is None or any(str(own) == router for _, own in network.routers(switch)):
        return ""
    ports = network.ports(switch)
    for port in ports:
        if router in map(str, addresses_in(port.addresses)):
            return f"which is the address of {port.name}" if port.kind in MACHINES else ""
    is_answered = any(port.kind in OUTWARD or _is_proxy_for(network, port, router) for port in ports)
    return "" if is_answered else "which no port of its switch has"


def _is_proxy_for(network: ReadNetwork, port: LogicalPort, address: str) -> bool:
    """Whether a port that connects to a router answers ARP for an address, as ovn-kubernetes does for the gateway of
    KubeVirt's VMs.
    """
    return any(is_within(address, word) for word in proxied_by(network, port))


def proxied_by(network: ReadNetwork, port: LogicalPort) -> list[str]:
    """The words of a switch port's `arp_proxy`, which is not in the southbound database."""
    row = network.northbound.named(nb.LogicalSwitchPort, port.name) if port.kind in PAIRED else None
    return SwitchPortOptions.arp_proxy(row.options).split() if row else []


class AdvertisedPrefix(NamedTuple):
    router: str
    """The UUID of its northbound row."""
    prefix: int
    mask: int
    needs_dhcpv6: bool
    """Whether VMs need DHCPv6 for an address."""


def advertised(network: ReadNetwork, switch: str) -> set[AdvertisedPrefix]:
    """The IPv6 prefixes that routers advertise on a switch."""
    addresses = [(port, address) for port, address in network.routers(switch) if address.ipv6]
    names = [port.name for port, _ in addresses]
    rows = network.northbound.among(nb.LogicalRouterPort, "name", names, columns="name ipv6_ra_configs")
    modes = {row.name: RouterAdvertisements.address_mode(row.ipv6_ra_configs) for row in rows}
    found = set()
    for port, address in addresses:
        if mode := modes.get(port.name):
            router = network.datapath(port.datapath).northbound
            found.add(AdvertisedPrefix(router, address.ip & address.mask, address.mask, mode == "dhcpv6_stateful"))
    return found
