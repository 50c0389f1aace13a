"""Tells whether the databases show that a destination is on its sender's own link.

A VM on a physical network may get its gateway from a DHCP server outside OVN, or from a CNI plugin. The engine then
knows no route, and lets the VM ask for every destination by ARP. That is right for the verdict of the logical flows,
but it is no evidence of what the guest does.
"""

from __future__ import annotations

from pyovn.diagnostics.engine.explain.packet_trace import Leg
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.network.addresses import PortAddress, address_of, addresses_in, parse_address
from pyovn.diagnostics.model.network.view import MACHINES
from pyovn.diagnostics.model.outside.leases import leases
from pyovn.diagnostics.model.outside.routers import external_gateways
from pyovn.schemas import nb


def lacks_gateway(question: Question, leg: Leg) -> bool:
    """Whether a VM on a physical network would need a gateway for a packet, and the databases name none."""
    network = question.network
    switch = leg.port.datapath
    if leg.port.kind not in MACHINES or leg.next_hop != leg.destination or not network.localnets(switch):
        return False
    source = address_of(leg.source)
    destination = address_of(leg.destination)
    on_switch = (own for port in network.ports(switch) for own in addresses_in(port.addresses))
    if any(own.ip == destination.ip for own in on_switch):
        return False
    subnets = [each for each in _subnets(question, leg) if each.has_subnet and each.covers(source)]
    usual = address_of(f"{source}/{64 if source.ipv6 else 24}")
    return not any(subnet.covers(destination) for subnet in subnets or [usual])


def _subnets(question: Question, leg: Leg) -> list[PortAddress]:
    network = question.network
    switch = leg.port.datapath
    subnets = [own for _, own in network.routers(switch)]
    subnets += external_gateways(network, switch)
    subnets += (lease.subnet for lease in leases(network, switch, network.port_number(leg.port.name)))
    subnets += addresses_in(leg.port.addresses)
    row = question.northbound.row(nb.LogicalSwitch, network.datapath(switch).northbound)
    if row and (stated := parse_address(row.other_config.get("subnet", ""))):
        subnets.append(stated)
    return subnets


def missing_gateway(leg: Leg) -> str:
    """The fact that `lacks_gateway` misses."""
    return f'the gateway of {leg.port.name}: a [[guest]] with routes = [{{ prefix = "default", via = "GATEWAY" }}]'
