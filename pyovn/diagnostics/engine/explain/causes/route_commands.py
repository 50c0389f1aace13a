"""The commands that change a router's routes and policies, and the next hops that they propose.

No row states the next hop of a missing route, so it is a guess or a blank. For example:

    vm1 ─ r1 ─ link ─ r2 ─ vm2             For a route from r1 to vm2, r2's address on the link.
          └─ provider network              For a route from r1 to the internet, the only machine that r1 knows there.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.catalogue.fix import Blank, Fix, Guess, nbctl
from pyovn.catalogue.links import route_options
from pyovn.diagnostics.engine.explain.causes.permissions import HIGHEST, make_room, match_for
from pyovn.diagnostics.engine.explain.causes.router_rows import covers
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.model.clouds.needs import RemoveRoute
from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, ips_of
from pyovn.diagnostics.model.network.addresses import PortAddress, addresses_in, is_within, text_of
from pyovn.diagnostics.model.network.links import distances, tenant_of
from pyovn.diagnostics.model.network.view import OUTWARD, PAIRED
from pyovn.diagnostics.model.network.words import called, nbctl_rule
from pyovn.diagnostics.model.outside.routers import physical_routers, stated_gateways
from pyovn.diagnostics.model.outside.segments import physical_ports
from pyovn.logical.lexer import quote
from pyovn.packet import slot
from pyovn.packet.address_objects import as_interface, as_network
from pyovn.packet.flow import ETH_IPV6
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import RouterPortOptions


class _Neighbor(NamedTuple):
    """A logical router that is linked to another, directly or by a switch."""

    router: str
    """The UUID of its datapath."""
    address: str
    """Its address on that link."""


def static_routes(question: Question, router: Datapath) -> list[nb.LogicalRouterStaticRoute]:
    row = question.northbound.row(nb.LogicalRouter, router.northbound)
    return question.northbound.among(nb.LogicalRouterStaticRoute, "_uuid", row.static_routes if row else [])


def nat_rules(question: Question, router: Datapath) -> list[nb.NAT]:
    row = question.northbound.row(nb.LogicalRouter, router.northbound)
    return question.northbound.among(nb.NAT, "_uuid", row.nat if row else [])


def route_removal(question: Question, router: Datapath, route: nb.LogicalRouterStaticRoute) -> Fix:
    """The command that removes a route without removing other routes for the same prefix."""
    need = RemoveRoute(router.name, route)
    if sum(each.ip_prefix == route.ip_prefix for each in static_routes(question, router)) > 1:
        return nbctl("remove", "Logical_Router", question.record(router), "static_routes", route.uuid, need=need)
    return nbctl(*route_options(route.route_table), "lr-route-del", question.record(router), route.ip_prefix, need=need)


def route_change(question: Question, leg: Leg, last: TraceStep, route: nb.LogicalRouterStaticRoute) -> Fix:
    """The command that changes a route's next hop, or removes the route if another one applies."""
    router = last.datapath
    is_connected = network_of(question, destination_of(last), router)
    if is_connected or any(other != route for other in routes_for(question, last)):
        return route_removal(question, router, route)

    hop = next_hop(question, leg, router)
    joins = is_other_tenant(question, router, hop)
    output_port = question.northbound.named(nb.LogicalRouterPort, route.output_port) if route.output_port else None
    # The present next hop can be right only if the output port is wrong.
    if hop == route.nexthop and (output_port is None or covers(output_port, hop)):
        hop = Blank("NEXTHOP")
    words = ["lr-route-add", question.record(router), route.ip_prefix, hop]
    if route.output_port:
        words += "--", "clear", "Logical_Router_Static_Route", route.uuid, "output_port"
    return nbctl("--may-exist", *route_options(route.route_table, route.policy), *words, joins=joins)


def policy_exception(question: Question, leg: Leg, step: TraceStep, policy: nb.LogicalRouterPolicy) -> Fix:
    """The command that adds a routing policy for just this traffic, with a higher priority than `policy`."""
    is_reply = leg is question.back
    match = match_for(question, step.packet, ("src", "dst"), is_reply=is_reply)
    uplink = question.network.port_at(step.packet[INPORT if is_reply else OUTPORT])
    if uplink and question.goal.key == INTERNET.key:
        # The port that leads to the internet stands for its servers. Only the user can choose the clients there.
        port_field, vm_side = ("inport", "dst") if is_reply else ("outport", "src")
        of_vm = match_for(question, step.packet, (vm_side,), is_reply=is_reply)
        match = f"{port_field} == {quote(uplink.name)} && {of_vm}"

    words: list[object] = [*make_room("Logical_Router_Policy", policy)]
    words += (f"--chain={chain}" for chain in present(policy.chain))
    words += "lr-policy-add", question.record(step.datapath), min(policy.priority + 1, HIGHEST)
    return nbctl_rule(*words, match=match, verdict="allow", ipv6=question.ipv6)


def destination_of(step: TraceStep) -> str:
    """The packet's destination IP address when it entered this table."""
    ipv6 = step.packet[slot.ETH_TYPE] == ETH_IPV6
    return text_of(step.packet[slot.IPV6_DST if ipv6 else slot.NW_DST], ipv6=ipv6)


def route_table(question: Question, step: TraceStep) -> str:
    """The route table of the port on which a packet entered the router."""
    port = question.network.port_at(step.packet[INPORT])
    row = question.northbound.named(nb.LogicalRouterPort, port.name) if port else None
    return RouterPortOptions.route_table(row.options) if row else ""


def routes_for(question: Question, last: TraceStep) -> list[nb.LogicalRouterStaticRoute]:
    """The static routes for a packet's destination, the longest prefix first."""
    table = route_table(question, last)
    destination = destination_of(last)
    rows = [row for row in static_routes(question, last.datapath) if (row.route_table or "") == table]
    fitting = [route for route in rows if route.policy != "src-ip" and is_within(destination, route.ip_prefix)]
    return sorted(fitting, key=lambda route: -as_network(route.ip_prefix, strict=False).prefixlen)


def source_routes_for(question: Question, last: TraceStep) -> list[nb.LogicalRouterStaticRoute]:
    """The static routes for a packet's source address."""
    source = text_of(last.packet[slot.IPV6_SRC if question.ipv6 else slot.NW_SRC], ipv6=question.ipv6)
    table = route_table(question, last)
    rows = [row for row in static_routes(question, last.datapath) if row.route_table in ("", table)]
    return [route for route in rows if route.policy == "src-ip" and is_within(source, route.ip_prefix)]


def network_of(question: Question, destination: str, router: Datapath | None = None) -> str:
    """The subnet that contains the destination, among the ports of one router or of all. Empty if there is none."""
    own = {port.name for port in question.network.ports(router.uuid)} if router else None
    for port in question.northbound.where(nb.LogicalRouterPort):
        for network in port.networks:
            if (own is None or port.name in own) and is_within(destination, network):
                return str(as_interface(network).network)
    return ""


def next_hop(question: Question, leg: Leg, router: Datapath) -> str:
    """A guess for the next hop of a new route, or else the blank NEXTHOP."""
    network = question.network
    neighbors = list(_neighbors(question, router))
    if receiver := question.receiver(leg):
        if address := _nearest_to(question, receiver, router, neighbors):
            return Guess(address, "NEXTHOP", "that router is nearer to the receiver")
        return _any_hop(question, leg, router)

    uplinks = {}
    for port in network.ports(router.uuid):
        side = network.peer(port)
        if side and network.localnets(side.datapath):
            uplinks[port] = side.datapath
    if not uplinks and (address := _gateway_router(question, leg, neighbors)):
        return Guess(address, "NEXTHOP", "it is the nearest gateway router")

    if uplinks:
        likely = _machines_outside(question, uplinks, neighbors)
    else:
        passed = {step.datapath.uuid for step in leg.tables}
        likely = {neighbor.address for neighbor in neighbors if neighbor.router not in passed}
    if len(likely) > 1:
        # Of several neighbors, the one that no other route uses is probably meant.
        likely -= {route.nexthop for route in static_routes(question, router)}
    if len(likely) != 1:
        return _any_hop(question, leg, router)
    return Guess(likely.pop(), "NEXTHOP", "it is the router's only likely next hop")


def _nearest_to(question: Question, receiver: LogicalPort, router: Datapath, neighbors: list[_Neighbor]) -> str | None:
    """The address of the neighbor that is nearest to the receiver, if it is nearer than the router itself."""
    distance = distances(question.network, receiver.datapath)
    own_distance = distance.get(router.uuid, 0)
    nearer = [each for each in neighbors if each.router in distance and distance[each.router] < own_distance]
    nearest = min(nearer, key=lambda each: (distance[each.router], each.address), default=None)
    return nearest.address if nearest else None


def _machines_outside(question: Question, uplinks: dict[LogicalPort, str], neighbors: list[_Neighbor]) -> set[str]:
    """The addresses on physical networks that may be routers. `uplinks` has the switch of each port to one."""
    stated = {address for port in uplinks for address in _stated_gateways(question, port)}
    learned = {address for port in uplinks for address in _learned_addresses(question, port)}
    likely = stated or learned - {neighbor.address for neighbor in neighbors}
    routers = {str(hop) for switch in uplinks.values() for hop in physical_routers(question.network, switch)}
    return likely & routers if len(likely & routers) == 1 else likely


def _learned_addresses(question: Question, port: LogicalPort) -> Iterator[str]:
    """The addresses in the subnets of a router port for which it has a MAC binding."""
    for ip, ipv6 in question.network.mac_bindings(port.name):
        address = PortAddress(ip, ipv6, -1)
        if ipv6 == question.ipv6 and any(own.covers(address) for own in addresses_in(port.addresses)):
            yield str(address)


def is_other_tenant(question: Question, router: Datapath, hop: str) -> bool:
    """Whether a next hop is a logical router that only a physical network links to this one."""
    own_tenant = tenant_of(question.network, router.uuid)
    return any(each.address == hop and each.router not in own_tenant for each in _neighbors(question, router))


def _any_hop(question: Question, leg: Leg, router: Datapath) -> Blank:
    """The placeholder for a next hop. No value can work if the router has no way out."""
    return Blank("NEXTHOP") if has_way_out(question, leg, router) else Blank("NEXTHOP", [])


def new_uplink(question: Question, router: Datapath) -> Fix:
    """The command that connects a router to one of the switches that lead to a physical network."""
    network = question.network
    switches = [question.record(network.datapath(uuid)) for uuid in physical_ports(network)]
    port = f"{called(router)}-uplink"
    link = "lsp-add-router-port", Blank("SWITCH", switches), f"to-{port}", port
    words = "lrp-add", question.record(router), port, Blank("MAC"), Blank("IP/LENGTH"), "--", *link
    return nbctl(*words, joins=True, advice="only if this router is meant to reach the outside")


def has_way_out(question: Question, leg: Leg, router: Datapath) -> bool:
    """Whether a router has a neighbor that could forward a packet: another router, a physical network, another zone, or
    a VM other than the sender.
    """
    network = question.network
    for side in network.peers(router.uuid):
        if network.datapath(side.datapath).is_router:
            return True
        for port in network.ports(side.datapath):
            peer = network.peer(port) if port.kind in PAIRED else None
            leads_elsewhere = port.kind in (*OUTWARD, "switch") or (peer and peer.datapath != router.uuid)
            is_other_vm = not port.kind and port is not leg.port
            if leads_elsewhere or (is_other_vm and _may_forward(question, port)):
                return True
    return False


def _may_forward(question: Question, port: LogicalPort) -> bool:
    """Whether a VM seems to be a router: it is stated as a guest with routes or addresses, or its port accepts other
    addresses.
    """
    is_open = "unknown" in port.addresses or any("/" in entry for entry in port.security)
    return is_open or port.name in question.network.guests


def _gateway_router(question: Question, leg: Leg, neighbors: list[_Neighbor]) -> str | None:
    """The address of the one neighbor that has a packet's destination, or else of the one gateway router on the
    sender's host.
    """
    network = question.network
    with_destination = []
    on_senders_host = []
    for neighbor in neighbors:
        if any(leg.seen_destination in ips_of(port) for port in network.ports(neighbor.router)):
            with_destination.append(neighbor.address)
        hosts = {port.chassis for port in network.ports(neighbor.router, "l3gateway")}
        if leg.port.chassis and leg.port.chassis in hosts:
            on_senders_host.append(neighbor.address)
    found = with_destination or on_senders_host
    return found[0] if len(found) == 1 else None


def _stated_gateways(question: Question, port: LogicalPort) -> Iterator[str]:
    """The addresses that the user's physical routers have in the subnets of a router port."""
    network = question.network
    side = question.network.peer(port)
    if not side:
        return
    for gateway in stated_gateways(network, side.datapath):
        if gateway.ipv6 == question.ipv6 and any(own.covers(gateway) for own in addresses_in(port.addresses)):
            yield str(gateway)


def _neighbors(question: Question, router: Datapath) -> Iterator[_Neighbor]:
    for side in question.network.peers(router.uuid):
        beyond = question.network.datapath(side.datapath)
        if beyond.is_router:
            for address in ips_of(side):
                if (":" in address) == question.ipv6:
                    yield _Neighbor(beyond.uuid, address)
            continue
        for port, own in question.routers(beyond):
            if port.datapath != router.uuid:
                yield _Neighbor(port.datapath, str(own.ip))
