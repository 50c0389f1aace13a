"""Finds the traffic that needs a neighbor on a physical network of which nothing shows that it works.

The logical flows hand such a packet over correctly, so the engine reports its arrival. For example, the floating IP
172.16.0.2 is deleted. A ping to it now leaves for the provider network, exactly like a ping to a real machine there. It
can only be lost because of this, so a *no* stays certain.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fate, Fault, Row, doubt
from pyovn.diagnostics.engine.reach.exchange import Journey
from pyovn.diagnostics.engine.reach.steps import is_gateway_port
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT, cases
from pyovn.diagnostics.engine.reach.walk import Step
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import End, owners
from pyovn.diagnostics.model.endpoints.translations import is_inside_address
from pyovn.diagnostics.model.network.addresses import is_within, macs_in, text_of
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.facts import missing_place
from pyovn.diagnostics.model.outside.routers import external_gateways, stated_interfaces
from pyovn.packet import slot
from pyovn.packet.address import format_mac, parse_mac
from pyovn.schemas import nb, sb

_HOST_INTERNAL = ("169.254.0.0/16", "fd69::/112")
"""The addresses that ovn-kubernetes gives to the gateway bridge of a node. No physical network sees them."""


def doubtful_neighbors(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The doubts about the switches of a path that are on a physical network."""
    for step in journey.steps:
        if step.datapath.is_router or not network.localnets(step.datapath.uuid):
            continue
        if network.localnet_at(step.fields[OUTPORT]):
            yield from _static_next_hop(network, step)
            yield from _former_ipv6_gateway(network, journey, step)
            if journey.is_request:
                yield from _unseen_machine(network, journey, step)
        elif router_port := _router_behind(network, step, OUTPORT):
            yield from _floating_next_hop(network, journey, step, router_port)


def _router_behind(network: ReadNetwork, step: Step, field: int) -> LogicalPort | None:
    """The router port behind the input or output port of a switch."""
    side = network.port_at(step.fields[field])
    return network.peer(side) if side else None


def _learned_macs(network: ReadNetwork, switch: str, address: str) -> set[int | None]:
    """The MAC addresses that the routers of a switch have learned for a neighbor.

    One of their own does not count. It is left from a floating IP that another of them has had.
    """
    ports = [port for port, _ in network.routers(switch)]
    names = {port.name for port in ports}
    rows = network.southbound.where(sb.MACBinding, "ip", address)
    learned = {parse_mac(row.mac) for row in rows if row.logical_port in names}
    return learned.difference(*(macs_in(port.addresses) for port in ports))


def _stated_macs(network: ReadNetwork, switch: str) -> set[int | None]:
    """The MAC addresses that the user has given for the physical routers of a switch."""
    return {parse_mac(each.mac) for each in stated_interfaces(network, switch) if each.mac}


def _unseen_machine(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[Fault]:
    """The requests for an address in the subnet of the floating IPs that nothing is known to have."""
    switch = step.datapath.uuid
    subnets = [own.with_length for port, own in network.routers(switch) if is_gateway_port(port)]
    if not subnets or step.destination != journey.sent.destination:
        return
    gateways = set(map(str, external_gateways(network, switch)))
    for number, boxes in cases(step.destination, step.boxes):
        address = text_of(number, ipv6=journey.sent.ipv6)
        if address in gateways or not any(is_within(address, subnet) for subnet in subnets):
            continue
        missing = missing_place(network, address)
        is_of_ovn = owners(network, address) or is_inside_address(network, End(address, address, None, (address,)))
        if missing and not is_of_ovn and not _learned_macs(network, switch, address):
            sentence = (
                f"no port, floating IP or VIP has {address}, and no router has seen it; "
                "the traffic passes only if a machine on the physical network has that address"
            )
            yield doubt(sentence, boxes, fate=Fate.AT_RISK, missing=missing)


def _static_next_hop(network: ReadNetwork, step: Step) -> Iterator[Fault]:
    """The packets that a router sends to a MAC address which only a static binding has."""
    switch = step.datapath.uuid
    port = _router_behind(network, step, INPORT)
    if port is None:
        return
    for row in network.southbound.where(sb.StaticMACBinding, "logical_port", port.name):
        mac = parse_mac(row.mac)
        is_internal = any(is_within(row.ip, subnet) for subnet in _HOST_INTERNAL)
        if mac != step.fields[slot.ETH_DST] or is_internal:
            continue
        if mac in _learned_macs(network, switch, row.ip) or mac in _stated_macs(network, switch):
            continue
        sentence = f"a static MAC binding of {port.name} says that {row.ip} has {row.mac}, and nothing confirms that"
        missing = f"the [[router]] that has {row.ip}, with its MAC address"
        yield doubt(
            sentence, step.boxes, fate=Fate.AT_RISK, missing=missing, row=Row("Static_MAC_Binding", row.ip, "mac")
        )


def _former_ipv6_gateway(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[Fault]:
    """The packets that a VM is assumed to give to a physical router, although its switch has lost a logical one.

    No DHCP option names an IPv6 gateway, so the VM may still use the logical router.
    """
    sender = network.port_at(step.fields[INPORT])
    if not journey.sent.ipv6 or sender is None or sender.kind or journey.next_hop == journey.sent.destination:
        return
    guest = network.guests.get(sender.name)
    if guest and guest.routes:
        return
    for side in network.ports(step.datapath.uuid, "patch"):
        if network.peer(side) is None:
            sentence = f"{called(sender)} may still use the router behind {side.name}, which is disabled or gone"
            yield doubt(sentence, step.boxes, fate=Fate.AT_RISK, missing=f"the routes of the [[guest]] {sender.name}")


def _floating_next_hop(network: ReadNetwork, journey: Journey, step: Step, port: LogicalPort) -> Iterator[Fault]:
    """The packets for other destinations that are sent to the MAC address of a distributed floating IP."""
    mac = step.fields[slot.ETH_DST]
    if not isinstance(mac, int) or not is_gateway_port(port) or mac in macs_in(port.addresses):
        return
    rules = network.northbound.where(nb.NAT, "external_mac", format_mac(mac))
    floating_ips = sorted(rule.external_ip for rule in rules)
    for number, boxes in cases(step.destination, step.boxes):
        address = text_of(number, ipv6=journey.sent.ipv6)
        if floating_ips and not any(is_within(address, each) for each in floating_ips):
            sentence = f"the next hop {floating_ips[0]} is a floating IP, and may not forward the packets"
            yield doubt(sentence, boxes, fate=Fate.AT_RISK)
