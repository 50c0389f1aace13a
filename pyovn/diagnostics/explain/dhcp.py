"""Finds VMs that get no reply from DHCP, or a router that the analysis does not assume."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.diagnostics.network.addresses import PortAddress, addresses_in, is_within, mac_in, parse_address
from pyovn.diagnostics.network.memory import remembered
from pyovn.diagnostics.network.prefixes import subnets
from pyovn.diagnostics.network.ranges import RangeSet
from pyovn.diagnostics.network.view import MACHINES, OUTWARD, PAIRED, ReadNetwork
from pyovn.diagnostics.outside.leases import clients, default_routes, routing_tables, with_options
from pyovn.diagnostics.reach.exchange import Journey, unanswered_dhcp
from pyovn.diagnostics.reach.parties import PartyMember
from pyovn.diagnostics.reach.steps import Doubt
from pyovn.diagnostics.reach.values import INPORT, equal, within
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions


def without_lease(network: ReadNetwork, ports: Iterable[LogicalPort]) -> set[str]:
    """The names of the ports that have DHCPv4 options, but get no reply to a DHCP discovery, for example because of an ACL."""
    by_switch: dict[str, list[PartyMember]] = {}
    for port, _ in with_options(network, ports):
        by_switch.setdefault(port.datapath, []).append(PartyMember(port, PortAddress(0, False, -1, mac_in(port.addresses))))
    return {each.port.name for some in by_switch.values() for each in unanswered_dhcp(network, some) if each.port}


def doubtful_routers(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The packets that a VM sends to the default router from its DHCP options, if that is another VM or does not exist."""
    sent, number = journey.sent, journey.sent.fields[INPORT]
    if sent.ipv6 or journey.next_hop is None:
        return
    for own, direct, sentence in _doubtful_routers(network, sent.datapath.uuid, number if isinstance(number, int) else None):
        yield sentence, within(sent.destination, direct.ranges(), equal(number, own, sent.boxes)[0])[1]


@remembered
def _doubtful_routers(network: ReadNetwork, switch: str, number: int | None) -> list[tuple[int, RangeSet, str]]:
    """For a port with a doubtful default router: its number, the destinations that do not need that router, and a sentence. Without a
    number, for each such port of the switch.
    """
    found = []
    for port, row in clients(network, switch, number):
        routes = dict(reversed(routing_tables(row.options)[0]))
        router = routes.pop("0.0.0.0/0", "")
        fault = _fault_of_router(network, port.datapath, router)
        fault = fault and f"the router {router}, {fault}"
        if not router and default_routes(row.options):
            fault = "classless routes without a default route, so most clients ignore the option router"
        if fault:
            direct = subnets(map(parse_address, (row.cidr, *routes)), ipv6=False)
            found.append((network.port_number(port.name), direct, f"DHCP gives {port.name} {fault}"))
    return found


@remembered
def _fault_of_router(network: ReadNetwork, switch: str, router: str) -> str:
    """A clause that says why an address is neither that of an OVN router on a switch nor an external one; otherwise empty."""
    if parse_address(router) is None or any(str(own) == router for _, own in network.routers(switch)):
        return ""
    ports = network.ports(switch)
    for port in (each for each in ports if router in map(str, addresses_in(each.addresses))):
        return f"which is the address of {port.name}" if port.kind in MACHINES else ""
    is_answered = any(port.kind in OUTWARD or _is_proxy_for(network, port, router) for port in ports)
    return "" if is_answered else "which no port of its switch has"


def _is_proxy_for(network: ReadNetwork, port: LogicalPort, address: str) -> bool:
    """Whether a port that connects to a router answers ARP for an address, as ovn-kubernetes does for the gateway of KubeVirt's VMs."""
    return any(is_within(address, word) for word in proxied_by(network, port))


def proxied_by(network: ReadNetwork, port: LogicalPort) -> list[str]:
    """The words of a switch port's `arp_proxy`, which is not in the southbound database."""
    row = network.northbound.named(nb.LogicalSwitchPort, port.name) if port.kind in PAIRED else None
    return SwitchPortOptions.arp_proxy(row.options).split() if row else []
