"""Chooses the datapaths, hosts and machines that a twin needs for a question.

A twin runs real switches, so it must be small. For example, for `why vm1 internet` in a cloud of 100 hosts:

    vm1 on n1 ─ web ─ r1, with its gateway on n2 ─ provider network ─ other tenants

    Datapaths    web, r1, the provider network and r1's other switches, but not the other tenants
    Machines     vm1, and one machine that stands for all on the physical network
    Hosts        n1 and n2, and one bystander that sees the physical network's broadcasts

The engine's traces say how the machines behave: which next hop each uses, and where the physical routers forward.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import chain

from pyovn.diagnostics.engine.explain.packet_trace import Leg
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.parties import member_of
from pyovn.diagnostics.engine.reach.traffic import CLIENT_PORT
from pyovn.diagnostics.engine.reach.values import HOST
from pyovn.diagnostics.engine.twin.connection import Connection, NextHop
from pyovn.diagnostics.engine.twin.machine import Attachment, Identity
from pyovn.diagnostics.engine.twin.packets import Packet
from pyovn.diagnostics.engine.twin.site import NoTwin
from pyovn.diagnostics.model.database.fetch import elements, present
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import End, guest_addresses, owners
from pyovn.diagnostics.model.endpoints.translations import (
    external_macs,
    is_inside_address,
    translated_to,
    translating,
)
from pyovn.diagnostics.model.network.addresses import (
    UNKNOWN_MAC,
    PortAddress,
    address_of,
    is_private,
    mac_in,
    macs_in,
    text_of,
)
from pyovn.diagnostics.model.network.links import links
from pyovn.diagnostics.model.network.view import MACHINES, NO_HOST, PHYSICAL, ReadNetwork
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.machines import absent_from_segment, addresses_elsewhere, is_on_internet
from pyovn.diagnostics.model.outside.routers import (
    best_routes,
    external_gateways,
    routers_on,
    tenant_subnets,
    translates,
)
from pyovn.diagnostics.model.outside.segments import joined, l2_segment, physical_ports, segment_name
from pyovn.logical.sets import contains
from pyovn.ovsdb.row import Table
from pyovn.packet import slot
from pyovn.packet.flow import ICMP
from pyovn.schemas import sb

MANY_LINKS = 32
"""The neighbors of a datapath with more links than this are copied only if the question leads to them."""
ROUNDS = 4
"""The number of connections for each backend or route."""
_GATEWAYS = ("chassisredirect", "l3gateway", "l2gateway", "external")


def connection_of(attempts: Sequence[Question]) -> Connection:
    """The connection for a question, from its traces through each backend or route. Raises `NoTwin`."""
    question = attempts[0]
    network = question.network
    there = question.there
    if there is None or not there.next_hop:
        raise NoTwin("the sender has no route")
    legs = [leg for attempt in attempts for leg in attempt.legs]
    _check_paths(attempts, legs)

    datapaths = _datapaths(question, there, legs)
    ports = [port for datapath in sorted(datapaths) for port in network.ports(datapath)]
    machines = _machines(question, there, legs, ports)
    hosts = {machine.attachment.host for machine in machines}
    for port in ports:
        if port.kind in _GATEWAYS and (network.peer(port) or port).datapath in datapaths:
            hosts.add(port.chassis)
    is_on_wire = any(network.localnets(step.datapath.uuid) for leg in legs for step in leg.tables)
    bystanders = _bystander(network, ports, hosts) if is_on_wire else {}
    for machine in machines:
        # The parent of a subport can be on a switch that the connection does not pass.
        if plugged := network.port(machine.attachment.port):
            datapaths.add(plugged.datapath)

    requests = _requests(question, there, ROUNDS * len(attempts))
    behavior = _Behavior(question, legs, machines)
    # The physical networks of one segment all get the name of the first.
    segment_names = {name: entry.networks[0] for entry in network.outside.segment for name in entry.networks}
    return Connection(datapaths, hosts - {""}, machines, requests, behavior, segment_names, bystanders)


def _check_paths(attempts: Sequence[Question], legs: list[Leg]) -> None:
    """Raise `NoTwin` if a path needs something that a copy of the hosts lacks."""
    network = attempts[0].network
    for leg in legs:
        passed = {step.datapath.uuid for step in leg.tables}
        is_joined = any(home.datapath in passed for uuid in passed for home in network.homes(uuid).values())
        if is_joined or any(port.kind == "remote" for port in (leg.port, *present(leg.departed))):
            raise NoTwin("the path passes another availability zone")
        if any(step.packet[HOST] == NO_HOST for step in leg.tables):
            raise NoTwin("a port of the path is not bound to a host")
    for attempt in attempts:
        request, reply = attempt.there, attempt.back
        if request and reply and reply.arrived and (reply.port, reply.departed) != (request.departed, request.port):
            raise NoTwin("physical routers take the reply through another network")


def _requests(question: Question, there: Leg, count: int) -> list[Packet]:
    """The first packets of several connections.

    They differ in their source ports, unless the question is about a certain one.
    """
    kind = question.traffic
    first = Packet(
        question.ipv6,
        address_of(there.source).ip,
        address_of(there.destination).ip,
        kind.number,
        kind.source_port,
        kind.port,
    )
    ports = range(CLIENT_PORT, CLIENT_PORT + count)
    if kind.number == ICMP:
        return [first._replace(source_port=port, destination_port=port) for port in ports]
    return [first._replace(source_port=port) for port in ports] if kind.source_port == CLIENT_PORT else [first]


def _bystander(network: ReadNetwork, ports: list[LogicalPort], hosts: set[str]) -> dict[str, str]:
    """One further host that has a VM or a standby gateway of these ports' networks, with the datapath that makes it a
    member.

    Such a host sees the networks' broadcasts on the physical network, and may answer them.
    """
    for port in ports:
        if port.kind == "chassisredirect":
            members = _standby_hosts(network, port)
        elif port.kind == "":
            members = [port.chassis]
        else:
            continue
        for host in members:
            if host and host not in hosts:
                return {host: port.datapath}
    return {}


def _standby_hosts(network: ReadNetwork, port: LogicalPort) -> list[str]:
    """The UUIDs of the chassis in the HA chassis group of a gateway port."""
    groups = _referred(network, sb.PortBinding, [port.uuid], "ha_chassis_group")
    members = _referred(network, sb.HAChassisGroup, groups, "ha_chassis")
    return _referred(network, sb.HAChassis, members, "chassis")


def _referred(network: ReadNetwork, table: type[Table], uuids: list[str], column: str) -> list[str]:
    """The UUIDs in a column of some southbound rows."""
    results = network.southbound.fetch(table, [["_uuid", "==", ["uuid", uuid]] for uuid in uuids], ("_uuid", column))
    return [uuid for row in chain(*results) for uuid in elements(row, column)]


def _datapaths(question: Question, there: Leg, legs: list[Leg]) -> set[str]:
    """The datapaths of both ends and of the traces, and those that they lead to."""
    known = {there.port.datapath, *translating(question.network, there.destination)[:1]}
    known |= {table.datapath.uuid for leg in legs for table in leg.tables}
    if question.goal.port:
        known.add(question.goal.port.datapath)
    return _with_neighbors(question.network, known)


def _machines(question: Question, there: Leg, legs: list[Leg], ports: list[LogicalPort]) -> list[Identity]:
    """The sender, the VMs that may get its packets, and a machine for each physical network."""
    network = question.network
    sender = _sender(question, there, ports)
    receivers = {question.goal.port, *(leg.departed for leg in legs)}
    for address in translated_to(network, there.destination):
        receivers.update(owners(network, address))

    machines = [sender]
    for port in ports:
        if port.kind in MACHINES and port in receivers and port is not question.start.port:
            arrivals = [leg for leg in legs if leg.arrived and leg.departed is port]
            if attachment := _attachment(network, port, sender):
                machines.append(_machine(question, port, attachment, arrivals))
        elif _leads_outside(network, port):
            outside = _outside(question, port, ports)
            if all(machine.name != outside.name for machine in machines):
                machines.append(outside)
    return machines


def _leads_outside(network: ReadNetwork, port: LogicalPort) -> bool:
    """Whether a port names a physical network, or is an L2 or VTEP gateway that has a host."""
    if port.kind == "localnet":
        physical_network, _ = network.segment(port)
        if physical_network:
            return True
    return port.kind in PHYSICAL and bool(port.chassis)


def _with_neighbors(network: ReadNetwork, datapaths: set[str]) -> set[str]:
    """These datapaths and those that they lead to, without the other tenants behind a physical network or a hub."""
    found = set(datapaths)
    unvisited = sorted(datapaths)
    while unvisited:
        datapath = unvisited.pop()
        neighbors = links(network).get(datapath, set())
        if len(neighbors) <= MANY_LINKS and datapath not in physical_ports(network):
            unvisited += sorted(neighbors - found)
            found |= neighbors
    return found


def _sender(question: Question, there: Leg, ports: list[LogicalPort]) -> Identity:
    port = question.start.port
    network = question.network
    if port is None:
        return _outside(question, there.port, ports)
    attachment = _attachment(network, port, None)
    if attachment is None:
        raise NoTwin(f"{called(port)} is not bound to a host")
    return _machine(question, port, attachment)._replace(mac=member_of(question.start, there.source, port).address.mac)


def _attachment(network: ReadNetwork, port: LogicalPort, sender: Identity | None) -> Attachment | None:
    """The place of a port's machine; None if it has none."""
    if port.kind == "external":
        segments = (l2_segment(network, localnet) for localnet in network.localnets(port.datapath))
        return next((Attachment(network=name, vlan=vlan) for name, vlan in segments), None)
    row = network.southbound.one(sb.PortBinding, "logical_port", port.name)
    assert row is not None
    host = sender.attachment.host if sender and port.kind == "localport" else port.chassis
    if parent := row.parent_port:
        return Attachment(parent, host, vlan=row.tag or 0) if host and network.port(parent) else None
    return Attachment(port.name, host) if host and port.kind != "virtual" else None


def _machine(question: Question, port: LogicalPort, attachment: Attachment, arrived: Sequence[Leg] = ()) -> Identity:
    """The machine of a port.

    It has the port's addresses, those that the question gives it, and those that the answer assumes.
    """
    addresses = {address_of(address).ip for address in guest_addresses(question.network, port)}
    for end in (question.start, question.goal):
        if end.port is port:
            addresses |= {address_of(text).ip for text in end.addresses if not translating(question.network, text)}
    macs = macs_in((*port.addresses, *port.security)) or (UNKNOWN_MAC,)
    for leg in arrived:
        if not question.goal.port and leg.seen_destination == leg.destination:
            addresses.add(address_of(leg.destination).ip)
            macs += (leg.tables[-1].packet[slot.ETH_DST],)
    own_mac = mac_in((*port.addresses, *port.security))
    return Identity(called(port), attachment, own_mac, lambda ip: ip in addresses, lambda mac: mac in macs)


def _outside(question: Question, port: LogicalPort, ports: list[LogicalPort]) -> Identity:
    """One machine for all those behind a port to a physical network. `ports` are all ports of the twin.

    It has each address that is not known to be elsewhere.
    """
    network = question.network

    def has_ip(ip: int) -> bool:
        text = text_of(ip, ipv6=question.ipv6)
        if contains(addresses_elsewhere(network, port), ip) or is_inside_address(
            network, End(text, text, None, (text,))
        ):
            return False
        # Besides the stated machines, only the addresses of the connection can be behind a complete segment.
        is_used = any(text in (leg.source, leg.seen_destination) for leg in question.legs)
        if absent_from_segment(network, port).has(ip) and not is_used:
            return False
        return not any(owner in ports for owner in owners(network, text))

    def has_mac(mac: int) -> bool:
        return mac not in external_macs(network) and not any(mac in macs_in(each.addresses) for each in ports)

    if port.kind == "vtep":
        return Identity(
            f"a machine behind {port.name}", Attachment(port.name, port.chassis), UNKNOWN_MAC, has_ip, has_mac
        )
    name, vlan = l2_segment(network, port)
    if not name:
        raise NoTwin(f"{port.name} names no physical network")
    attachment = Attachment(network=name, vlan=vlan)
    return Identity(f"a machine on {segment_name((name, vlan))}", attachment, UNKNOWN_MAC, has_ip, has_mac)


class _Behavior:
    """The machines use the next hops that the engine has found, and the physical routers those of the model of the
    outside.
    """

    def __init__(self, question: Question, legs: list[Leg], machines: list[Identity]) -> None:
        self._question = question
        self._network = question.network
        self._machines = machines
        self._destination = address_of(legs[0].destination).ip
        self._listening_ports = {leg.tables[-1].packet[slot.TP_DST] for leg in legs if leg.arrived}
        """The L4 ports on which the receivers listen, if the engine has found any."""
        self._routed: dict[tuple[int, int], Leg] = {}
        """The first trace for each source and destination for which the sender has a route."""
        self._unrouted: set[tuple[int, int]] = set()
        for leg in legs:
            addresses = address_of(leg.source).ip, address_of(leg.destination).ip
            if leg.next_hop:
                self._routed.setdefault(addresses, leg)
            else:
                self._unrouted.add(addresses)

    def next_hop(self, machine: Identity, packet: Packet) -> NextHop | None:
        leg = self._routed.get((packet.source, packet.destination))
        if leg is None:
            return None
        hop = address_of(leg.next_hop).ip
        hop_address = PortAddress(hop, packet.is_ipv6, -1)
        source = PortAddress(packet.source, packet.is_ipv6, -1)
        subnet = next((own for _, own in self._network.routers(leg.port.datapath) if own.covers(hop_address)), None)
        if leg.port.kind not in PHYSICAL or subnet is None or subnet.covers(source):
            return NextHop(hop, packet.source)

        # A router outside forwards the packet, and asks from its own address. If that is not known, the address beside
        # the next hop will do.
        gateways = [each.ip for each in external_gateways(self._network, leg.port.datapath) if subnet.covers(each)]
        return NextHop(hop, gateways[0] if gateways else hop ^ 1)

    def serves(self, machine: Identity, packet: Packet) -> bool:
        goal = self._question.goal
        if (packet.destination, packet.source) in self._unrouted:
            return False
        if self._listening_ports and packet.protocol != ICMP and packet.destination_port not in self._listening_ports:
            return False
        if not machine.has_ip(packet.destination):
            return False
        if goal.port is not None:
            return machine.name == called(goal.port)
        if is_on_internet(self._network, goal) and not self._has_route_from_internet(packet):
            return False
        is_translated = packet.destination != self._destination
        return is_translated or not is_inside_address(self._network, goal)

    def _has_route_from_internet(self, packet: Packet) -> bool:
        """Whether a packet's source is public, or on a provider network, whose router may translate it."""
        source = PortAddress(packet.source, packet.is_ipv6, -1)
        network = self._network
        if not is_private(str(source)):
            return True
        for switch in physical_ports(network):
            is_near = any(own.covers(source) for _, own in network.routers(switch))
            is_near |= self._question.entry is not None and self._question.entry.datapath == switch
            if translates(network, switch) or (is_near and not tenant_subnets(network, switch)):
                return True
        return False

    def forwards(self, machine: Identity, packet: Packet) -> Iterator[tuple[Identity, NextHop]]:
        """The other segments to which the physical routers on a machine's segment forward a packet."""
        network = self._network
        by_segment = {}
        for each in self._machines:
            if each.mac == UNKNOWN_MAC:
                by_segment[each.attachment.network, each.attachment.vlan] = each
        routers = []
        for port in chain(*physical_ports(network).values()):
            if by_segment.get(l2_segment(network, port)) is machine:
                routers += routers_on(network, port.datapath)

        destination = PortAddress(packet.destination, packet.is_ipv6, -1)
        for router in dict.fromkeys(routers):
            for _, route in best_routes(network, router, destination):
                if route is None:
                    continue
                name, vlan = route.segment
                if further := by_segment.get((joined(network, name), vlan)):
                    yield further, NextHop((route.via or destination).ip, route.source.ip)
