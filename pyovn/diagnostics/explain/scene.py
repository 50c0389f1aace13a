"""Chooses the datapaths, hosts and machines that a twin needs for a question."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from pyovn.diagnostics.explain.causes.hosts import host_faults
from pyovn.diagnostics.explain.packet_trace import Leg
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.explain.segments import crossings
from pyovn.diagnostics.network.addresses import UNKNOWN_MAC, PortAddress, addresses_in, is_private, mac_in, macs_in, parse_address
from pyovn.diagnostics.network.endpoints import INTERNET, owners
from pyovn.diagnostics.network.links import links
from pyovn.diagnostics.network.translations import (
    balanced,
    external_addresses,
    external_macs,
    is_inside_address,
    translated_to,
    translating,
)
from pyovn.diagnostics.network.view import MACHINES, PHYSICAL, ReadNetwork
from pyovn.diagnostics.network.words import called
from pyovn.diagnostics.outside.routers import physical_routers
from pyovn.diagnostics.outside.segments import physical_ports
from pyovn.diagnostics.reach.parties import member_of
from pyovn.diagnostics.reach.values import INPORT
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.diagnostics.twin.connection import NextHop, Scene
from pyovn.diagnostics.twin.machine import Attachment, Identity
from pyovn.diagnostics.twin.packets import Packet
from pyovn.packet import slot
from pyovn.packet.flow import ICMP
from pyovn.schemas import sb

MANY_LINKS = 32
"""The neighbors of a datapath with more links than this are copied only if the question leads to them."""
_GATEWAYS = ("chassisredirect", "l3gateway", "l2gateway", "external")


class NoScene(Exception):
    """The twin cannot represent the connection. The message says why."""


def scene_of(attempts: Sequence[Question]) -> Scene:
    """The scene for a question, from its traces through each backend or route. Raises `NoScene`."""
    question, network = attempts[0], attempts[0].network
    if question.there is None or not question.there.next_hop:
        raise NoScene("the sender has no route")
    destination = question.there.destination
    if question.start.key == INTERNET.key and is_private(destination) and question.there.next_hop != destination:
        raise NoScene(f"the internet has no route to {destination}")
    for attempt in attempts:
        for leg in attempt.legs:
            _check_path(attempt, leg)
    legs = [leg for attempt in attempts for leg in attempt.legs]
    datapaths = _datapaths(question, question.there, legs)
    ports = [port for datapath in sorted(datapaths) for port in network.ports(datapath)]
    machines = _machines(question, question.there, legs, ports)
    # The parent of a subport can be on a switch that the connection does not pass.
    datapaths |= {port.datapath for machine in machines if (port := network.port(machine.attachment.port))}
    hosts = {machine.attachment.host for machine in machines} | {port.chassis for port in ports if port.kind in _GATEWAYS}
    kind = question.traffic
    request = Packet(question.ipv6, _number(question.there.source), _number(destination), kind.number)
    if kind.number != ICMP:
        request = request._replace(source_port=kind.source_port, destination_port=kind.port)
    behavior = _Behavior(question, legs, request)
    return Scene(datapaths, hosts - {""}, machines, request, behavior.next_hop, behavior.serves)


def _datapaths(question: Question, there: Leg, legs: list[Leg]) -> set[str]:
    """The datapaths of both ends and of the traces, and those that they lead to."""
    known = {there.port.datapath, *translating(question.network, there.destination)[:1]}
    known |= {table.datapath.uuid for leg in legs for table in leg.tables}
    if question.goal.port:
        known.add(question.goal.port.datapath)
    return _with_neighbors(question.network, known)


def _machines(question: Question, there: Leg, legs: list[Leg], ports: list[LogicalPort]) -> list[Identity]:
    """The sender, the VMs that may get its packets, and a machine for each physical network."""
    network, sender = question.network, _sender(question, there, ports)
    receivers = {question.goal.port, *(leg.departed for leg in legs)}
    for address in translated_to(network, there.destination):
        receivers.update(owners(network, address))
    machines = [sender]
    for port in ports:
        if port.kind in MACHINES and port in receivers and port is not question.start.port:
            if attachment := _attachment(network, port, sender):
                machines.append(_machine(question, port, attachment))
        elif port.kind in PHYSICAL:
            outside = _outside(question, port, ports)
            if all(machine.name != outside.name for machine in machines):
                machines.append(outside)
    return machines


def _check_path(question: Question, leg: Leg) -> None:
    """Raise `NoScene` if a packet depends on something that the twin lacks."""
    network = question.network
    if any(host_faults(question, leg)):
        raise NoScene("the copy would lack a fault of the hosts")
    for port in (leg.port, leg.departed):
        if port and port.kind in ("remote", "vtep"):
            raise NoScene(f"the path passes {port.name}, a port of type {port.kind}")
    entering = [table for table in leg.tables if network.localnet_at(table.packet[INPORT])]
    is_forwarded = leg.port.kind not in PHYSICAL and any(table.packet[slot.ETH_SRC] == UNKNOWN_MAC for table in entering)
    if is_forwarded or (leg.journey and any(crossings(network, leg.journey))):
        raise NoScene("the path needs a physical router")


def _number(address: str) -> int:
    parsed = parse_address(address)
    assert parsed is not None, address
    return parsed.ip


def _with_neighbors(network: ReadNetwork, datapaths: set[str]) -> set[str]:
    """These datapaths and those that they lead to, without the other tenants behind a physical network or a hub."""
    found, unvisited = set(datapaths), sorted(datapaths)
    while unvisited:
        datapath = unvisited.pop()
        neighbors = links(network).get(datapath, set())
        if len(neighbors) <= MANY_LINKS and datapath not in physical_ports(network):
            unvisited += sorted(neighbors - found)
            found |= neighbors
    return found


def _sender(question: Question, there: Leg, ports: list[LogicalPort]) -> Identity:
    port, network = question.start.port, question.network
    if port is None:
        return _outside(question, there.port, ports)
    attachment = _attachment(network, port, None)
    if attachment is None:
        raise NoScene(f"{called(port)} is not bound to a host")
    return _machine(question, port, attachment)._replace(mac=member_of(question.start, there.source, port).address.mac)


def _attachment(network: ReadNetwork, port: LogicalPort, sender: Identity | None) -> Attachment | None:
    """The place of a port's machine; None if it has none."""
    if port.kind == "external":
        segments = map(network.segment, network.localnets(port.datapath))
        return next((Attachment(network=name, vlan=vlan) for name, vlan in segments), None)
    row = network.southbound.one(sb.PortBinding, "logical_port", port.name)
    assert row is not None
    host = sender.attachment.host if sender and port.kind == "localport" else port.chassis
    if parent := row.parent_port:
        return Attachment(parent, host, vlan=row.tag or 0) if host and network.port(parent) else None
    return Attachment(port.name, host) if host and port.kind != "virtual" else None


def _machine(question: Question, port: LogicalPort, attachment: Attachment) -> Identity:
    """The machine of a port. It has the port's addresses, and those that the question gives it."""
    addresses = {address.ip for address in addresses_in(port.addresses)}
    for end in (question.start, question.goal):
        if end.port is port:
            addresses |= {_number(text) for text in end.addresses if not translating(question.network, text)}
    macs = macs_in((*port.addresses, *port.security)) or (UNKNOWN_MAC,)
    return Identity(called(port), attachment, mac_in((*port.addresses, *port.security)), addresses.__contains__, macs.__contains__)


def _outside(question: Question, port: LogicalPort, ports: list[LogicalPort]) -> Identity:
    """One machine for all those behind a port to a physical network. It has each address that the logical network does not have."""
    network = question.network
    name, vlan = network.segment(port)
    inside = {address.ip for each in ports for address in addresses_in(each.addresses)}
    inside |= {address.ip for address in _parsed((*balanced(network), *external_addresses(network)))}
    macs = {*external_macs(network), *(mac for each in ports for mac in macs_in(each.addresses))}
    title = f"a machine on {name}" + f", VLAN {vlan}" * bool(vlan)
    return Identity(title, Attachment(network=name, vlan=vlan), UNKNOWN_MAC, lambda ip: ip not in inside, lambda mac: mac not in macs)


def _parsed(texts: Iterable[str]) -> Iterator[PortAddress]:
    return filter(None, map(parse_address, texts))


class _Behavior:
    """What the machines do. They use the next hops that the analysis of the logical flows has found."""

    def __init__(self, question: Question, legs: list[Leg], request: Packet) -> None:
        self._question, self._request = question, request
        self._routes = {(_number(leg.source), _number(leg.destination)): leg for leg in reversed(legs) if leg.next_hop}

    def next_hop(self, machine: Identity, packet: Packet) -> NextHop | None:
        leg = self._routes.get((packet.source, packet.destination))
        if leg is None:
            return None
        hop, network = _number(leg.next_hop), self._question.network
        subnets = [own for _, own in network.routers(leg.port.datapath) if own.covers(PortAddress(hop, packet.is_ipv6, -1))]
        if not machine.attachment.network or not subnets or subnets[0].covers(PortAddress(packet.source, packet.is_ipv6, -1)):
            return NextHop(hop, packet.source)
        # A router outside forwards the packet, and asks from its own address.
        gateways = (each.ip for each in physical_routers(network, leg.port.datapath) if subnets[0].covers(each))
        return NextHop(hop, next(gateways, hop ^ 1))

    def serves(self, machine: Identity, packet: Packet) -> bool:
        goal = self._question.goal
        if goal.port is not None:
            return machine.name == called(goal.port) and machine.has_ip(packet.destination)
        if goal.key == INTERNET.key and not self._has_route_from_internet(packet):
            return False
        is_translated = packet.destination != self._request.destination
        return machine.has_ip(packet.destination) and (is_translated or not is_inside_address(self._question.network, goal))

    def _has_route_from_internet(self, packet: Packet) -> bool:
        """Whether a packet's source is public, or on a physical network, whose router may translate it."""
        source, network = PortAddress(packet.source, packet.is_ipv6, -1), self._question.network
        if not is_private(str(source)) or (self._question.entry and network.localnets(self._question.entry.datapath)):
            return True
        return any(own.covers(source) for switch in physical_ports(network) for _, own in network.routers(switch))
