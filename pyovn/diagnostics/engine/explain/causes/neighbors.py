"""Causes for packets that cannot leave their first subnet, or that a switch cannot deliver.

The trace ends                              Function       A typical cause
before it begins: the VM has no route       no_router      switch web has no router
with an ARP request that nobody answers     unanswered     no port on switch web has the address 10.0.1.9
at a router port that passes nothing        closed_port    the router port r1-web is disabled
in a switch that lacks the MAC address      unknown        web-r1 has another MAC address than its router port
"""

from __future__ import annotations

from pyovn.catalogue.entries import entries_listing, with_entry
from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.fix import Blank, Guess, atom, nbctl
from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.attachments import (
    lacks_localnet,
    unattached,
    with_missing_uplink,
    without_localnet,
    without_router,
)
from pyovn.diagnostics.engine.explain.causes.hosts import distant_gateway, gateway_faults
from pyovn.diagnostics.engine.explain.causes.router_ports import disabled_router, missing_router
from pyovn.diagnostics.engine.explain.causes.router_rows import sides_of, subnet_of
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import ips_of
from pyovn.diagnostics.model.endpoints.translations import is_inside_address
from pyovn.diagnostics.model.network.addresses import UNKNOWN_MAC, address_of, is_within, mac_in, parse_address, text_of
from pyovn.diagnostics.model.network.words import called, place
from pyovn.diagnostics.model.outside.facts import lacks_route, missing_guest, missing_place
from pyovn.diagnostics.model.outside.guests import held_by, may_use
from pyovn.diagnostics.model.outside.leases import leases, routing_tables
from pyovn.diagnostics.model.outside.machines import unused_neighbors
from pyovn.diagnostics.model.outside.routers import routers_near
from pyovn.northd.pipeline import Stage
from pyovn.packet import slot
from pyovn.packet.address import format_mac
from pyovn.packet.address_objects import as_address
from pyovn.schemas import nb
from pyovn.schemas.sb_settings import PortOptions


def no_router(question: Question, leg: Leg) -> Fault:
    """The cause for a sender whose subnet has no router, or that has no route."""
    network = question.network
    destination = parse_address(leg.destination)
    if leg.port.kind == "localnet" and (routers := routers_near(network, leg.port.datapath, address_of(leg.source))):
        return Fault(f"{lacks_route(network, routers[0], leg.destination)} for the packets from {leg.source}")
    for lease in leases(network, leg.port.datapath, network.port_number(leg.port.name)):
        if destination and is_within(leg.source, lease.row.cidr) and lease.lacks_route(destination):
            return _without_route(question, leg, lease.row)
    if as_address(leg.destination) in subnet_of(leg.source):
        return _not_beside(question, leg, leg.destination)
    return without_router(question, leg.port, leg.source)


def _without_route(question: Question, leg: Leg, row: nb.DHCPOptions) -> Fault:
    """The cause if DHCP options have no default route."""
    routers = question.routers(question.network.datapath(leg.port.datapath))
    router = next((str(own.ip) for _, own in routers if is_within(str(own.ip), row.cidr)), Blank("ROUTER"))
    settings = ["options:router=" + router]
    if classless := routing_tables(row.options)[0]:
        routes = ", ".join(map(",".join, [*classless, ("0.0.0.0/0", router)]))
        settings.append("options:classless_static_route=" + atom(f"{{{routes}}}"))
    decided = Row("DHCP_Options", row.cidr, "options", row.uuid)
    remedy = nbctl("set", "DHCP_Options", row.uuid, *settings)
    return Fault(f"DHCP gives {leg.port.name} no router, so it has no route to {leg.destination}", decided, (remedy,))


def unanswered(question: Question, leg: Leg) -> Fault:
    """The cause for a next hop that does not answer ARP."""
    network = question.network
    switch = network.datapath(leg.port.datapath)
    for port, address in question.routers(switch):
        row = question.northbound.named(nb.LogicalRouterPort, port.name) if str(address.ip) == leg.next_hop else None
        if row is None:
            continue
        if cause := disabled_router(question, row):
            return cause
        gateway = network.port(PortOptions.chassis_redirect_port(port.options))
        if gateway and gateway.chassis not in ("", leg.port.chassis) and not network.localnets(switch.uuid):
            return distant_gateway(question, port)

    if leg.next_hop != leg.destination:
        if cause := missing_router(question, switch, leg.next_hop, is_next_hop=True) or _moved_gateway(question, leg):
            return cause
    return _not_beside(question, leg, leg.next_hop)


def _moved_gateway(question: Question, leg: Leg) -> Fault | None:
    """The cause if a VM's stated routes lead to an address that the only router of its subnet does not have."""
    switch = question.network.datapath(leg.port.datapath)
    guest = question.network.guests.get(leg.port.name)
    if guest is None or leg.next_hop not in [route.via for route in guest.routes]:
        return None
    routers = [(port, own) for port, own in question.routers(switch) if as_address(leg.next_hop) in own.network]
    if not routers:
        return without_router(question, leg.port, leg.source)
    (port, own), *others = routers
    if others or str(own.ip) == leg.next_hop:
        return None
    fact = f"{called(leg.port)} uses the router {leg.next_hop}, but the router port {port.name} has {own.ip}"
    remedy = nbctl("add", "Logical_Router_Port", port.name, "networks", atom(f"{leg.next_hop}/{own.network.prefixlen}"))
    return Fault(fact, Row("Logical_Router_Port", port.name, "networks"), (remedy,))


def _not_beside(question: Question, leg: Leg, address: str) -> Fault:
    """The cause for an address that the sender expects on its own switch, but that is not there."""
    switch = question.network.datapath(leg.port.datapath)
    port = (question.start if leg is question.back else question.goal).port
    is_elsewhere = port is not None and port.datapath != switch.uuid and address in ips_of(port)
    needs_router = not question.routers(switch) and as_address(address) not in subnet_of(leg.source)
    if needs_router and (is_elsewhere or (not leg.port.kind and sides_of(question, switch.uuid))):
        return without_router(question, leg.port, leg.source)
    if port is None or not is_elsewhere:
        return no_such_address(question, switch, address)
    other = question.network.datapath(port.datapath)
    fact = f"{leg.source} and {address} are in one subnet, but on two switches: {called(switch)} and {called(other)}"
    decided = Row("Logical_Switch", called(other), "ports", other.northbound)
    is_at_home = any(as_address(address) in own.network for _, own in question.routers(other))
    if is_at_home or any(address in ips_of(each) for each in question.network.ports(switch.uuid)):
        return Fault(f"{fact}, which are separate networks with the same addresses", decided)
    row = question.northbound.named(nb.LogicalSwitchPort, port.name)
    member = row.uuid if row else Blank("PORT")
    target = Guess(question.record(switch), "SWITCH", "it is the sender's switch")
    take_out = "remove", "Logical_Switch", question.record(other), "ports", member
    put_in = "add", "Logical_Switch", target, "ports", member
    return Fault(fact, decided, (nbctl(*take_out, "--", *put_in, joins=True),))


def no_such_address(question: Question, switch: Datapath, address: str) -> Fault:
    """The cause for an address that no port has.

    It is uncertain if some port has only a MAC address in the databases.
    """
    ports = question.network.ports(switch.uuid)
    ends = (question.start.port, question.goal.port)
    decided = Row(
        "Logical_Router" if switch.is_router else "Logical_Switch", called(switch), "ports", switch.northbound
    )
    if question.network.localnets(switch.uuid) and lacks_localnet(question, switch):
        return without_localnet(question, switch)
    if cause := in_port_security(question, switch, address):
        return cause
    if cause := missing_router(question, switch, address, is_next_hop=False):
        return cause
    undescribed = [port for port in ports if not port.kind and missing_guest(question.network, port)]
    if names := [port.name for port in undescribed if port.addresses and not ips_of(port) and port not in ends]:
        fact = f"the databases have no IP address for {some_of(names)}; use {names[0]}@{address} if you mean that port"
        return Fault(fact, decided, fate=Fate.PERHAPS_LOST, missing=missing_place(question.network, address))
    fact = f"no port on {place(switch)} has the address {address}"
    for port in ports:
        if not port.kind and (entries := [each for each in port.security if address in each.split()]):
            return _only_secured(port, entries, f"{fact}, which only the port_security of {called(port)} lists")
    if address in question.goal.addresses and any(not port.security and port not in ends for port in undescribed):
        fact += f"; if a VM has added it, as keepalived does, ask about VM@{address}"
    return Fault(fact, decided)


def unlisted_machine(question: Question, leg: Leg, port: LogicalPort) -> Fault | None:
    """The cause if a request leaves for a neighbor on a segment whose machines the user has all listed, and is for none
    of them.
    """
    network = question.network
    address = leg.seen_destination
    if question.goal.port or address != leg.destination or is_inside_address(network, question.goal):
        return None
    if not unused_neighbors(network, port).has(address_of(address).ip):
        return None
    cause = no_such_address(question, network.datapath(port.datapath), address)
    return replace(cause, sentence=f"{cause.sentence}, and no VIP, NAT rule or stated machine has it")


def _only_secured(port: LogicalPort, entries: list[str], fact: str) -> Fault:
    """The cause for an address that these entries of a port's `port_security` have, but its `addresses` lack."""
    remedy = nbctl("lsp-set-addresses", port.name, *dict.fromkeys([*entries, *port.configured_addresses]))
    return Fault(fact, Row("Logical_Switch_Port", port.name, "addresses"), (remedy,))


def in_port_security(question: Question, switch: Datapath, address: str) -> Fault | None:
    """The cause if no port of a switch has an address, but a VM there is allowed to use it, and may answer
    ARP for it.
    """
    ports = question.network.ports(switch.uuid)
    wanted = parse_address(address)
    if wanted is None or any(address in ips_of(port) for port in ports):
        return None
    allowed = (port for port in ports if not port.kind and port is not question.goal.port and may_use(port, wanted))
    for port in allowed:
        if missing := missing_guest(question.network, port):
            return Fault(held_by(address, port), fate=Fate.PERHAPS_LOST, missing=missing)
    return None


def closed_port(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a router port that accepts or sends nothing."""
    is_entering = last.stage == Stage.LR_IN_ADMISSION
    port = question.network.port_at(last.packet[INPORT if is_entering else OUTPORT])
    row = question.northbound.named(nb.LogicalRouterPort, port.name) if port else None
    if port and row and (cause := disabled_router(question, row) or unattached(question, leg, port)):
        return cause
    if port and is_entering and PortOptions.chassis_redirect_port in port.options:
        return next(gateway_faults(question, port), None) or distant_gateway(question, port)
    direction = "in" if is_entering else "out"
    return Fault(f"{place(last.datapath)} lets no packets {direction} through the port {port and port.name}")


def unknown(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a destination MAC address that no port of the switch has."""
    name = called(last.datapath)
    mac = format_mac(last.packet[slot.ETH_DST])
    for side in question.network.ports(last.datapath.uuid):
        peer = question.network.peer(side)
        if peer is not None and mac_in(side.addresses) == last.packet[slot.ETH_DST] != UNKNOWN_MAC:
            return _other_mac(side, peer)
    if lacks_localnet(question, last.datapath):
        return without_localnet(question, last.datapath)
    for port in question.network.ports(last.datapath.uuid, ""):
        if entries := [each for each in port.security if each.lower().startswith(mac)]:
            return _only_secured(
                port,
                entries,
                f"no port of switch {name} has the MAC address {mac}; "
                f"only the port_security of {called(port)} lists it",
            )
    if resolving := [step for step in leg.tables if step.stage == Stage.LR_IN_ARP_RESOLVE]:
        hop = text_of(resolving[-1].next_hop(ipv6=question.ipv6), ipv6=question.ipv6)
        if cause := missing_router(question, last.datapath, hop, is_next_hop=hop != leg.seen_destination):
            return cause
    fact = with_missing_uplink(question, last.datapath, f"no port of switch {name} has the MAC address {mac}")
    return Fault(fact, Row("Logical_Switch", name, "ports", last.datapath.northbound))


def _other_mac(side: LogicalPort, port: LogicalPort) -> Fault:
    """The cause if a switch's router port has a different MAC address than its peer."""
    advertised, own = (format_mac(mac_in(each.addresses)) for each in (side, port))
    fact = f"{side.name} has the MAC address {advertised}, but its router port {port.name} has {own}"
    wrong = next(iter(entries_listing(side.configured_addresses, advertised)), None)
    remedy = nbctl("lsp-set-addresses", side.name, *with_entry(side.configured_addresses, "router", instead_of=wrong))
    return Fault(fact, Row("Logical_Switch_Port", side.name, "addresses"), (remedy,))
