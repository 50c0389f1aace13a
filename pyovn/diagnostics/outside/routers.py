"""The physical routers that the databases imply."""

from __future__ import annotations

from pyovn.core.value import replace
from pyovn.diagnostics.network.addresses import PortAddress, parse_address
from pyovn.diagnostics.network.links import has_gateway, own_addresses
from pyovn.diagnostics.network.memory import remembered
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.outside.leases import ON_LINK, leases
from pyovn.schemas import nb

_DEFAULT_ROUTES = ("0.0.0.0/0", "::/0")


@remembered
def physical_routers(network: ReadNetwork, switch: str) -> list[PortAddress]:
    """The next hops of the default routes of a switch's routers, if they are on the switch's physical network."""
    localnets, routers = network.localnets(switch), network.routers(switch)
    if not localnets or not routers:
        return []
    northbound, owners = network.northbound, [network.datapath(port.datapath).northbound for port, _ in routers]
    rows = northbound.among(nb.LogicalRouter, "_uuid", list(filter(None, dict.fromkeys(owners))), columns="static_routes")
    own = {uuid for row in rows for uuid in row.static_routes}
    routes = (row for row in northbound.among(nb.LogicalRouterStaticRoute, "ip_prefix", _DEFAULT_ROUTES) if row.uuid in own)
    hops, inside = filter(None, map(parse_address, sorted({row.nexthop for row in routes}))), own_addresses(network, switch)
    return [hop for hop in hops if hop.ip not in inside and any(address.covers(hop) for _, address in routers)]


def is_provider_network(network: ReadNetwork, switch: str) -> bool:
    """Whether a switch with a physical network is an uplink of its routers, and not a tenant's VLAN."""
    return any(has_gateway(port) for port, _ in network.routers(switch)) or bool(physical_routers(network, switch))


@remembered
def is_routed_only_by_ovn(network: ReadNetwork, switch: str) -> bool:
    """Whether the VMs of a switch send their replies to an OVN router: it is no provider network, and DHCP names no router outside."""
    if is_provider_network(network, switch):
        return False
    hops = {hop for lease in leases(network, switch) for _, hop in lease.routes if hop > ON_LINK}
    return not hops or hops <= own_addresses(network, switch)


def tenant_subnets(network: ReadNetwork, switch: str) -> list[PortAddress]:
    """The routers' addresses on a switch, if its machines use those routers. A physical machine in such a subnet does so too."""
    return [own for _, own in network.routers(switch)] if is_routed_only_by_ovn(network, switch) else []


@remembered
def external_gateways(network: ReadNetwork, switch: str) -> list[PortAddress]:
    """The addresses, with their netmasks, of the machines outside that a switch's routers or VMs use as their default gateway."""
    routers, offers = [own for _, own in network.routers(switch)], leases(network, switch)
    found = {replace(hop, mask=own.mask) for hop in physical_routers(network, switch) for own in routers if own.covers(hop)}
    offered = {replace(each.subnet, ip=hop) for each in offers for prefix, hop in each.routes if not prefix.mask and hop > ON_LINK}
    inside = own_addresses(network, switch) if offered else set()
    return sorted(found | {each for each in offered if each.ip not in inside}, key=lambda each: (each.ip, each.mask))
