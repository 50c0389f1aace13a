"""The commands that change a router's routes and policies, and the next hops that they propose."""

from __future__ import annotations

from collections.abc import Iterator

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
    destination = destination_of(last)
    if network_of(question, destination, router) or any(each != route for each in routes_for(question, last)):
        return route_removal(question, router, route)
    options = route_options(route.route_table, route.policy)
    hop = next_hop(question, leg, router)
    named = question.northbound.named(nb.LogicalRouterPort, route.output_port) if route.output_port else None
    is_hop_wrong = hop == route.nexthop and (named is None or covers(named, hop))
    words = "lr-route-add", question.record(router), route.ip_prefix, Blank("NEXTHOP") if is_hop_wrong else hop
    port = ("--", "clear", "Logical_Router_Static_Route", route.uuid, "output_port") if route.output_port else ()
    return nbctl("--may-exist", *options, *words, *port, joins=is_other_tenant(question, router, hop))


def policy_exception(question: Question, leg: Leg, table: TraceStep, policy: nb.LogicalRouterPolicy) -> Fix:
    """The command that adds a routing policy for just this traffic, with a higher priority than `policy`."""
    options = *make_room("Logical_Router_Policy", policy), *(f"--chain={chain}" for chain in present(policy.chain))
    is_reply = leg is question.back
    match = match_for(question, table.packet, ("src", "dst"), is_reply=is_reply)
    side, far = ("inport", INPORT) if is_reply else ("outport", OUTPORT)
    uplink = question.network.port_at(table.packet[far])
    if uplink and question.goal.key == INTERNET.key:
        # The port that leads to the internet stands for its servers. Only the user can choose the clients there.
        near = match_for(question, table.packet, ("dst" if is_reply else "src",), is_reply=is_reply)
        match = f"{side} == {quote(uplink.name)} && {near}"
    words = "lr-policy-add", question.record(table.datapath), min(policy.priority + 1, HIGHEST)
    return nbctl_rule(*options, *words, match=match, verdict="allow", ipv6=question.ipv6)


def destination_of(table: TraceStep) -> str:
    """The packet's destination IP address when it entered this table."""
    ipv6 = table.packet[slot.ETH_TYPE] == ETH_IPV6
    return text_of(table.packet[slot.IPV6_DST if ipv6 else slot.NW_DST], ipv6=ipv6)


def route_table(question: Question, table: TraceStep) -> str:
    """The route table of the port on which a packet entered the router."""
    port = question.network.port_at(table.packet[INPORT])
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
    """Suggest a next hop: the adjacent router nearest to the receiver, or the only external neighbor.

    Otherwise the placeholder NEXTHOP.
    """
    network = question.network
    receiver = question.receiver(leg)
    beside = list(_neighbors(question, router))
    if receiver is not None:
        far = distances(network, receiver.datapath)
        nearer = [(far[other], ip) for other, ip in beside if far.get(other, len(far)) < far.get(router.uuid, 0)]
        return (
            Guess(min(nearer)[1], "NEXTHOP", "that router is nearer to the receiver")
            if nearer
            else _any_hop(question, leg, router)
        )
    if not any(network.localnets(side.datapath) for side in network.peers(router.uuid)) and (
        hop := _gateway_router(question, leg, beside)
    ):
        return Guess(hop, "NEXTHOP", "it is the nearest gateway router")
    outward = [
        port for port in network.ports(router.uuid) if (side := network.peer(port)) and network.localnets(side.datapath)
    ]
    learned = set()
    for port in outward:
        for ip, ipv6 in network.mac_bindings(port.name):
            address = PortAddress(ip, ipv6, -1)
            if ipv6 == question.ipv6 and any(own.covers(address) for own in addresses_in(port.addresses)):
                learned.add(str(address))
    passed = {table.datapath.uuid for table in leg.tables}
    known = learned - {ip for _, ip in beside} if outward else {ip for other, ip in beside if other not in passed}
    known = {each for port in outward for each in _stated_gateways(question, port)} or known
    usual = {
        str(hop) for side in map(network.peer, outward) if side for hop in physical_routers(network, side.datapath)
    }
    known = known & usual if len(known & usual) == 1 else known
    if len(known) > 1:
        # Of several neighbors, the one that no other route uses is probably meant.
        known -= {route.nexthop for route in static_routes(question, router)}
    if len(known) != 1:
        return _any_hop(question, leg, router)
    return Guess(known.pop(), "NEXTHOP", "the router has no other likely neighbor")


def is_other_tenant(question: Question, router: Datapath, hop: str) -> bool:
    """Whether a next hop is a logical router that only a physical network links to this one."""
    own = tenant_of(question.network, router.uuid)
    return any(address == hop and other not in own for other, address in _neighbors(question, router))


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
            if port.kind in (*OUTWARD, "switch") or (
                port.kind in PAIRED and (peer := network.peer(port)) and peer.datapath != router.uuid
            ):
                return True
            if not port.kind and port is not leg.port and _may_forward(question, port):
                return True
    return False


def _may_forward(question: Question, port: LogicalPort) -> bool:
    """Whether a VM seems to be a router: it is stated as a guest with routes or addresses, or its port accepts other
    addresses.
    """
    is_open = "unknown" in port.addresses or any("/" in entry for entry in port.security)
    return is_open or port.name in question.network.guests


def _gateway_router(question: Question, leg: Leg, beside: list[tuple[str, str]]) -> str:
    """The address of the adjacent router that has a packet's destination, or else of the gateway router on the sender's
    host.
    """
    network = question.network
    address = leg.seen_destination
    having = [ip for other, ip in beside if any(address in ips_of(port) for port in network.ports(other))]
    local = [
        ip
        for other, ip in beside
        if any(port.chassis == leg.port.chassis != "" for port in network.ports(other, "l3gateway"))
    ]
    found = having or local
    return found[0] if len(found) == 1 else ""


def _stated_gateways(question: Question, port: LogicalPort) -> Iterator[str]:
    """The addresses that the user's physical routers have in the subnets of a router port."""
    network = question.network
    side = question.network.peer(port)
    if not side:
        return
    for gateway in stated_gateways(network, side.datapath):
        if gateway.ipv6 == question.ipv6 and any(own.covers(gateway) for own in addresses_in(port.addresses)):
            yield str(gateway)


def _neighbors(question: Question, router: Datapath) -> Iterator[tuple[str, str]]:
    """The routers that are linked to this one, directly or by a switch, with their addresses there."""
    for side in question.network.peers(router.uuid):
        beyond = question.network.datapath(side.datapath)
        if beyond.is_router:
            yield from ((beyond.uuid, ip) for ip in ips_of(side) if (":" in ip) == question.ipv6)
        else:
            yield from (
                (port.datapath, str(own.ip)) for port, own in question.routers(beyond) if port.datapath != router.uuid
            )
