"""Finds the traffic that depends on an IP or MAC address which has two owners on one physical network.

Both owners answer ARP for such an IP address. A physical switch sends the frames for such a MAC address to the host that used it last.
`duplicates.py` covers two ports of one logical switch.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.diagnostics.checks.duplicates import routers_by_address
from pyovn.diagnostics.network.addresses import addresses_in, mac_in, macs_in, parse_address
from pyovn.diagnostics.network.links import has_gateway
from pyovn.diagnostics.network.memory import remembered
from pyovn.diagnostics.network.prefixes import subnets
from pyovn.diagnostics.network.translations import FloatingIp, distributed_addresses, external_macs
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.network.words import called
from pyovn.diagnostics.outside.segments import Segment, physical_ports
from pyovn.diagnostics.reach.exchange import Journey
from pyovn.diagnostics.reach.physical import attachments
from pyovn.diagnostics.reach.steps import Doubt, is_gateway_port
from pyovn.diagnostics.reach.values import equal
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.packet import slot
from pyovn.packet.address import format_mac
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import PortOptions


class _Owner(NamedTuple):
    """A VM, router or distributed floating IP that has a MAC address."""

    name: str
    place: str
    """The port or chassis that decides from which host its frames come. Owners with the same place can share an address."""
    switch: str = ""
    """The logical switch of its port; empty for a floating IP."""


def contested_addresses(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The packets on a physical network that have a contested address, each set with a sentence that names its owners."""
    ipv6 = journey.sent.ipv6
    for step in (each for each in journey.steps if not each.datapath.is_router):
        for segment in map(network.segment, network.localnets(step.datapath.uuid)):
            for address, sentence in (*_contested_ips(network, segment, ipv6), *_shared_by_routers(network, step.datapath.uuid, ipv6)):
                yield sentence, equal(step.fields[slot.IPV6_DST if ipv6 else slot.NW_DST], address, step.boxes)[0]
            for mac, sentence in _contested_macs(network, segment):
                # The source address counts too, because replies are sent to it.
                yield from ((sentence, equal(step.fields[at], mac, step.boxes)[0]) for at in (slot.ETH_SRC, slot.ETH_DST))


@remembered
def _shared_by_routers(network: ReadNetwork, switch: str, ipv6: bool) -> list[tuple[int, str]]:
    """The addresses in a switch's subnets for which several routers on its physical network answer. Gateway routers do not count, because
    those of ovn-kubernetes share addresses on purpose.
    """
    own = [address for port, address in network.routers(switch) if is_gateway_port(port)]
    on_link, found = subnets(own, ipv6=ipv6), []
    shared = ((parse_address(text), owners) for text, owners in routers_by_address(network).items() if len(owners) > 1) if on_link else ()
    for address, owners in ((each, owners) for each, owners in shared if each and each.ipv6 == ipv6 and on_link.has(each.ip)):
        switches = {each for port in network.localnets(switch) for each in _switches_on(network, network.segment(port))}
        ports = {port for each in switches for port, subnet in network.routers(each) if port.kind == "patch" and subnet.covers(address)}
        ports = {port for port in ports if network.datapath(port.datapath).northbound in owners and _is_live_gateway(network, port)}
        if len(names := sorted(map(called, {network.datapath(port.datapath) for port in ports}))) > 1:
            found.append((address.ip, f"routers {names[0]} and {names[1]} both have the address {address} on a physical network"))
    return found


def _switches_on(network: ReadNetwork, segment: Segment) -> list[str]:
    return [switch for switch, ports in physical_ports(network).items() if segment in map(network.segment, ports)]


@remembered
def _contested_ips(network: ReadNetwork, segment: Segment, ipv6: bool) -> list[tuple[int, str]]:
    """The addresses of running VMs that a router has as a NAT address or VIP. An unbound port does not count, because clouds reserve a
    VIP with such a port.
    """
    if not any(each.has_vms for each in attachments(network, segment)):
        return []
    switches = _switches_on(network, segment)
    vms = [(port, own) for each in switches for port in network.ports(each, "") if port.chassis for own in addresses_in(port.addresses)]
    found = []
    for vm, address in ((vm, own) for vm, own in vms if own.ipv6 == ipv6 and str(own) in routers_by_address(network)):
        sides = (side for each in switches for side, own in network.routers(each) if own.covers(address) and own.ip != address.ip)
        for router in (network.datapath(side.datapath) for side in sides):
            if router.northbound in routers_by_address(network)[str(address)]:
                found.append((address.ip, f"{vm.name} and router {called(router)} both have the address {address} on a physical network"))
    return found


@remembered
def _contested_macs(network: ReadNetwork, segment: Segment) -> list[tuple[int, str]]:
    """The MAC addresses that two hosts may use, unless two ports of one logical switch have them."""
    # Count the addresses first, because finding their owners takes a request for each router.
    counts = Counter(mac for each in attachments(network, segment) for first, last in each.macs for mac in range(first, last + 1))
    counts.update(external_macs(network))
    owners: dict[int, list[_Owner]] = {mac: [] for mac, count in counts.items() if count > 1}
    for mac, owner in _owners(network, segment) if owners else ():
        owners.get(mac, []).append(owner)
    found = []
    for mac, some in sorted(owners.items()):
        pairs = ((one, other) for one in sorted(some) for other in sorted(some) if one.place != other.place)
        if pair := next(((one, other) for one, other in pairs if not one.switch or one.switch != other.switch), None):
            found.append((mac, f"{pair[0].name} and {pair[1].name} both have the MAC address {format_mac(mac)} on a physical network"))
    return found


def _owners(network: ReadNetwork, segment: Segment) -> Iterator[tuple[int, _Owner]]:
    """The running VMs, the gateways and the distributed floating IPs on a physical network, each with its MAC address."""
    for switch in _switches_on(network, segment):
        for port in (each for each in network.ports(switch, "") if each.chassis):
            yield from ((mac, _Owner(port.name, _outermost(network, port.name), switch)) for mac in macs_in(port.addresses))
        for port in (each for each in dict.fromkeys(port for port, _ in network.routers(switch)) if _is_live_gateway(network, each)):
            place = PortOptions.l3gateway_chassis(port.options) or port.name
            yield mac_in(port.addresses), _Owner(f"router {called(network.datapath(port.datapath))}", place, switch)
            floating = _floating_ips(network, port)
            yield from ((each.outer.mac, _Owner(f"the floating IP {each.outer}", _outermost(network, each.port))) for each in floating)


def _is_live_gateway(network: ReadNetwork, port: LogicalPort) -> bool:
    """Whether a router port is a gateway that is enabled, and not assigned to a host that is missing among the registered ones."""
    if not has_gateway(port):
        return False
    row, chassis = network.northbound.named(nb.LogicalRouterPort, port.name), PortOptions.l3gateway_chassis(port.options)
    hosts = [each.name for each in network.southbound.where(sb.Chassis, columns="name")] if chassis else []
    return (row is None or row.enabled is not False) and (not hosts or chassis in hosts)


def _outermost(network: ReadNetwork, port: str) -> str:
    """The parent of a subport, which is on the same host; any other port itself."""
    row = network.southbound.one(sb.PortBinding, "logical_port", port)
    return (row.parent_port if row else "") or port


def _floating_ips(network: ReadNetwork, gateway: LogicalPort) -> list[FloatingIp]:
    """The distributed floating IPs that are on the network of a router's gateway port. A gateway router has none."""
    found = distributed_addresses(network, gateway.datapath) if gateway.kind != "l3gateway" else []
    if found and sum(map(has_gateway, network.ports(gateway.datapath))) > 1:
        return [each for each in found if any(own.covers(each.outer) for own in addresses_in(gateway.addresses))]
    return found
