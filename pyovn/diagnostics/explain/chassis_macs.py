"""Finds the traffic that a host may lose because it has, or lacks, `ovn-chassis-mac-mappings`."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.diagnostics.network.links import has_gateway
from pyovn.diagnostics.network.view import NO_HOST, ReadNetwork, bridge_mappings
from pyovn.diagnostics.network.words import called
from pyovn.diagnostics.reach.exchange import Journey
from pyovn.diagnostics.reach.mac_hosts import has_own_mac, host_of_router_port
from pyovn.diagnostics.reach.space import intersect, subtract
from pyovn.diagnostics.reach.steps import Doubt, is_gateway_port, router_ports
from pyovn.diagnostics.reach.values import HOST, INPORT, OUTPORT, cases, equal
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions


def doubtful_chassis_macs(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The packets whose delivery depends on the MAC addresses that a physical switch learns."""
    for find in (_replaced_macs, _unreplaced_macs, _moved_router_macs, _answered_everywhere):
        yield from find(network, journey)


def _replaced_macs(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report gateway routers on hosts with `ovn-chassis-mac-mappings`, if their packets enter OVN again from the physical network.

    The host puts its own MAC address on the router's ARP requests. OVN's responders reply to that address, and the reply is lost.
    """
    for at, step in enumerate(journey.steps):
        inport = network.port_at(step.fields[INPORT])
        outport = network.localnet_at(step.fields[OUTPORT]) if inport and inport.kind == "l3gateway" else None
        if not inport or not outport:
            continue
        entering = [box for each in journey.steps[at + 1 :] if network.localnet_at(each.fields[INPORT]) for box in each.boxes]
        for host, boxes in cases(step.fields[HOST], intersect(step.boxes, entering)) if entering else ():
            chassis, name = network.chassis(host), PortOptions.network_name(outport.options)
            if chassis and has_own_mac(chassis, name):
                fact = f"the host of {inport.name} has ovn-chassis-mac-mappings for {name}"
                yield f"{fact}, so its gateway router may get no ARP replies", boxes


def _unreplaced_macs(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report hosts without `ovn-chassis-mac-mappings` that send to a gateway chassis with `redirect-type=bridged`.

    Their frames have the router's MAC address as both source and destination, and a learning switch may drop them.
    """
    for step, port in router_ports(network, journey, OUTPORT):
        name = _redirect_network(network, port)
        for host, boxes in cases(step.fields[HOST], step.boxes) if name else ():
            if (chassis := network.chassis(host)) and host != network.host_of(port) and not has_own_mac(chassis, name):
                fact = f"router {called(step.datapath)} has redirect-type=bridged, but {chassis.name} has no"
                yield f"{fact} ovn-chassis-mac-mappings for {name}, so a learning switch may drop its frames to the gateway", boxes


def _moved_router_macs(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report hosts without `ovn-chassis-mac-mappings` that send from a router port with `reside-on-redirect-chassis` on another host.

    A learning switch then sends the frames for that port to the sending host, which drops them.
    """
    for at, step in enumerate(journey.steps):
        outport = network.localnet_at(step.fields[OUTPORT])
        side = network.port_at(step.fields[INPORT]) if outport else None
        port = network.peer(side) if side and side.kind == "patch" else None
        if not outport or not port or is_gateway_port(port) or (gateway := host_of_router_port(network, port)) <= NO_HOST:
            continue
        at_gateway = [box for each in journey.steps[at + 1 :] for box in equal(each.fields[HOST], gateway, each.boxes)[0]]
        name = PortOptions.network_name(outport.options)
        for host, boxes in cases(step.fields[HOST], subtract(step.boxes, at_gateway)):
            if (chassis := network.chassis(host)) and host != gateway and not has_own_mac(chassis, name):
                fact = f"{port.name} has reside-on-redirect-chassis, but {chassis.name} has no ovn-chassis-mac-mappings for {name}"
                yield f"{fact}, so a learning switch may send the gateway's frames to that host", boxes


def _answered_everywhere(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report IPv6 packets from a physical machine to a router port with `reside-on-redirect-chassis`.

    Every host answers neighbor solicitations for that port, and those without `ovn-chassis-mac-mappings` use the port's MAC address.
    """
    entry = network.localnet_at(journey.sent.fields[INPORT])
    if not journey.sent.ipv6 or entry is None:
        return
    name, own = PortOptions.network_name(entry.options), {port for port, _ in network.routers(entry.datapath) if not has_gateway(port)}
    for step, port in router_ports(network, journey, INPORT):
        gateway = network.chassis(host_of_router_port(network, port)) if port in own else None
        others = (row for row in network.southbound.where(sb.Chassis) if row.uuid != gateway.uuid) if gateway else ()
        if host := min((row.name for row in others if name in bridge_mappings(row) and not has_own_mac(row, name)), default=""):
            fact = f"{host} has no ovn-chassis-mac-mappings for {name}, and answers neighbor solicitations for {port.name} too"
            yield f"{fact}, so a learning switch may send the gateway's frames to that host", step.boxes


def _redirect_network(network: ReadNetwork, port: LogicalPort) -> str:
    """The physical network of a chassisredirect port with `redirect-type=bridged`; empty for any other port."""
    if port.kind != "chassisredirect" or PortOptions.redirect_type(port.options) != "bridged":
        return ""
    gateway = network.port(PortOptions.distributed_port(port.options))
    side = network.peer(gateway) if gateway else None
    return next((PortOptions.network_name(each.options) for each in network.localnets(side.datapath)), "") if side else ""
