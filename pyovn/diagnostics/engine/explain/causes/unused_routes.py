"""Says why ovn-northd does not use a static route. There are two reasons:

- No port leads to its next hop (`unreachable_next_hop`). For example, the route has the next hop 172.16.0.1, but the
  router's port on that network has lost the subnet 172.16.0.0/24. The cause then names that port, and not the route.
- Its BFD session is down (`_without_session`). If the next hop is a logical router too, the databases may show why that
  one does not answer: it has no gateway chassis there, or no session back.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pyovn.catalogue.fault import Fault, Row
from pyovn.catalogue.fix import Blank, atom, nbctl
from pyovn.catalogue.links import foreign_output_port
from pyovn.catalogue.uplinks import bfd_without_host
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes import router_ports
from pyovn.diagnostics.engine.explain.causes.hosts import gateway_faults
from pyovn.diagnostics.engine.explain.causes.new_links import gateway_host
from pyovn.diagnostics.engine.explain.causes.route_commands import nat_rules, network_of, static_routes
from pyovn.diagnostics.engine.explain.causes.router_rows import (
    dangling_sides,
    free_ports,
    subnet_of,
    subnet_on,
    wanted_by,
)
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import ips_of
from pyovn.diagnostics.model.network.addresses import addresses_in, is_within, parse_address
from pyovn.diagnostics.model.network.links import has_gateway, own_addresses
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.routers import external_gateways
from pyovn.schemas import nb

ROUTE = "Logical_Router_Static_Route"
_SESSION = "status logical_port dst_ip"


def route_row(router: Datapath, row: nb.LogicalRouterStaticRoute, column: str = "nexthop") -> Row:
    return Row(ROUTE, f"{called(router)} {row.ip_prefix}", column, row.uuid)


def unused_route(question: Question, router: Datapath, route: nb.LogicalRouterStaticRoute) -> Fault | None:
    """The cause if a route is not used. If the next hop itself seems wrong, it has no remedy."""
    cause = unreachable_next_hop(question, router, route) or _without_session(question, router, route)
    fact = f"{called(router)} does not use its route {route.ip_prefix} via {route.nexthop}"
    return cause and replace(cause, sentence=f"{fact}: {cause.sentence}")


def _ports(question: Question, router: Datapath) -> list[LogicalPort]:
    return [port for port in question.network.ports(router.uuid) if port.kind != "chassisredirect"]


def _leads_to(port: LogicalPort, address: str) -> bool:
    is_link_local = is_within(address, "fe80::/64")
    wanted = parse_address(address)
    return is_link_local or any(own.covers(wanted) for own in addresses_in(port.addresses) if wanted)


def unreachable_next_hop(question: Question, router: Datapath, route: nb.LogicalRouterStaticRoute) -> Fault | None:
    """The cause if a router has no port by which a route could leave."""
    hop = route.nexthop
    if hop in ("", "discard"):
        return None
    if parse_address(hop) is None or "/" in hop:
        return Fault("that is not an IP address", route_row(router, route))

    ports = _ports(question, router)
    if route.output_port:
        ports = [port for port in ports if port.name == route.output_port]
        if not ports:
            return _wrong_output_port(question, router, route, route.output_port)
        # Any address of the right family will do, and each port has a link-local IPv6 address.
        if ":" in hop or any(":" not in own for own in ips_of(ports[0])):
            return None
    elif any(_leads_to(port, hop) for port in ports):
        return None

    # Look for the port that should have the subnet of the next hop.
    for port in ports:
        row = question.northbound.named(nb.LogicalRouterPort, port.name)
        side = question.network.peer(port)
        if row is None or side is None:
            continue
        beyond = question.network.datapath(side.datapath)
        if route.output_port or _has_next_hop(question, router, beyond, hop):
            return router_ports.without_subnet(question, row, beyond, subnet_on(question, beyond, hop))
    fact = "no port of the router is on the network of the next hop"
    return _deleted_port(question, router, route) or Fault(fact, route_row(router, route))


def _wrong_output_port(question: Question, router: Datapath, route: nb.LogicalRouterStaticRoute, name: str) -> Fault:
    """The cause if a route's `output_port` is disabled, has been deleted, or belongs to another router."""
    row = question.northbound.named(nb.LogicalRouterPort, name)
    if cause := router_ports.disabled_router(question, row) if row else _deleted_port(question, router, route):
        return cause
    is_shared = len(question.northbound.where(nb.LogicalRouter, "static_routes", route.uuid, columns="")) > 1
    return foreign_output_port(route, called(router), question.record(router), is_shared=is_shared)


def _has_next_hop(question: Question, router: Datapath, beyond: Datapath, hop: str) -> bool:
    """Whether a next hop is on a switch or peer router, or the router's SNAT address shows that it is on its physical
    network.
    """
    network = question.network
    address = parse_address(hop)
    assert address is not None
    if address.ip in own_addresses(network, beyond.uuid) or hop in map(str, external_gateways(network, beyond.uuid)):
        return True
    sources = (rule.external_ip for rule in nat_rules(question, router) if rule.type == "snat")
    is_uplink = bool(network.localnets(beyond.uuid)) and not network.ports(beyond.uuid, "")
    return is_uplink and any(is_within(source, str(subnet_of(hop))) for source in sources)


def _deleted_port(question: Question, router: Datapath, route: nb.LogicalRouterStaticRoute) -> Fault | None:
    """The cause if a switch still has its link to the router port by which a route has left."""
    for side, switch in dangling_sides(question):
        if not wanted_by(side) or route.output_port not in (None, wanted_by(side)):
            continue
        if route.output_port or _has_next_hop(question, router, switch, route.nexthop):
            return router_ports.dangling(question, side)
    return None


def _wrong_in_session(session: nb.BFD, column: str, right_value: str, fact: str) -> Fault:
    row = Row("BFD", f"{session.logical_port} {session.dst_ip}", column, session.uuid)
    return Fault(fact, row, (nbctl("set", "BFD", session.uuid, f"{column}=" + atom(right_value)),))


def _session_of(question: Question, route: nb.LogicalRouterStaticRoute) -> nb.BFD | None:
    sessions = question.northbound.where(nb.BFD, "_uuid", route.bfd, columns=_SESSION) if route.bfd else []
    return sessions[0] if sessions else None


def _port_of_route(question: Question, router: Datapath, route: nb.LogicalRouterStaticRoute) -> LogicalPort | None:
    """The port by which a route leaves."""
    for port in _ports(question, router):
        if port.name == route.output_port or (not route.output_port and _leads_to(port, route.nexthop)):
            return port
    return None


def _without_session(question: Question, router: Datapath, route: nb.LogicalRouterStaticRoute) -> Fault | None:
    """The cause if a route depends on a BFD session that is not up."""
    session = _session_of(question, route)
    if session is None or session.dst_ip != route.nexthop:
        return None
    port = _port_of_route(question, router, route)
    if port and port.name != session.logical_port:
        fact = f"its BFD session is on {session.logical_port}, and not on {port.name}"
        return _wrong_in_session(session, "logical_port", port.name, fact)
    if session.status == "up":
        return None
    if port and not has_gateway(port):
        return _without_host(question, port, session.dst_ip)

    fact = f"BFD says that the next hop is {session.status or 'unknown'}"
    if port and (cause := next(_silent_peer(question, port, session.dst_ip), None)):
        return replace(cause, sentence=f"{fact}, and {cause.sentence}")
    remedy = nbctl("clear", ROUTE, route.uuid, "bfd", guess="it is a guess that the next hop works, and only lacks BFD")
    return Fault(fact, route_row(router, route, "bfd"), (remedy,))


def _without_host(question: Question, port: LogicalPort, address: str) -> Fault:
    side = question.network.peer(port)
    return bfd_without_host(port.name, address, gateway_host(question, side.datapath) if side else Blank("HOST"))


def _silent_peer(question: Question, port: LogicalPort, address: str) -> Iterator[Fault]:
    """The reasons for which a router port hears no BFD packets from an address, as far as the databases show them."""
    network = question.network
    side = question.network.peer(port)
    if side is None:
        yield from (router_ports.unlinked(question, row) for row in free_ports(question) if row.name == port.name)
        return
    switch = network.datapath(side.datapath)
    peers = [peer for peer, own in network.routers(switch.uuid) if str(own) == address]
    if not peers and (cause := router_ports.missing_router(question, switch, address, is_next_hop=True)):
        yield cause
    for each in (port, *peers):
        yield from gateway_faults(question, each, switch)
    for peer in peers:
        yield from _faults_of_peer(question, peer, port)


def _faults_of_peer(question: Question, peer: LogicalPort, port: LogicalPort) -> Iterator[Fault]:
    """The reasons for which the router port `peer` does not run its half of a BFD session with `port`."""
    addresses = ips_of(port)
    if not addresses:
        return
    if not has_gateway(peer):
        yield _without_host(question, peer, addresses[0])
    router = question.network.datapath(peer.datapath)
    for route in static_routes(question, router):
        if cause := _wrong_route_back(question, peer, route, addresses):
            yield cause

    # A session that no route uses has the status admin_down.
    sessions = question.northbound.where(nb.BFD, "logical_port", peer.name, columns=_SESSION)
    if all(session.status == "admin_down" for session in sessions if session.dst_ip in addresses):
        yield _no_route_back(question, peer, port)


def _wrong_route_back(
    question: Question, peer: LogicalPort, route: nb.LogicalRouterStaticRoute, addresses: Sequence[str]
) -> Fault | None:
    """The cause if the peer's route to one of the `addresses`, or the session of that route, has a mistake."""
    router = question.network.datapath(peer.datapath)
    session = _session_of(question, route)
    if session is None:
        return None
    if session.dst_ip in addresses and session.logical_port != peer.name:
        fact = f"the BFD session of {called(router)} is on {session.logical_port}, and not on {peer.name}"
        return _wrong_in_session(session, "logical_port", peer.name, fact)
    if route.nexthop in addresses and session.dst_ip != route.nexthop:
        fact = f"the BFD session of {peer.name} is with {session.dst_ip}"
        return _wrong_in_session(session, "dst_ip", route.nexthop, fact)
    if session.dst_ip in addresses and route.nexthop not in addresses:
        fact = f"{called(router)} runs no session back, because its route {route.ip_prefix} has the next hop"
        remedy = nbctl("set", ROUTE, route.uuid, "nexthop=" + atom(session.dst_ip))
        return Fault(f"{fact} {route.nexthop}", route_row(router, route), (remedy,))
    return None


def _no_route_back(question: Question, peer: LogicalPort, port: LogicalPort) -> Fault:
    """The cause if no route of the peer's router uses a session with `port`."""
    network = question.network
    router = network.datapath(peer.datapath)
    addresses = ips_of(port)
    prefixes = [route.ip_prefix for route in static_routes(question, router) if route.nexthop in addresses]
    if question.there and (subnet := network_of(question, question.there.source, network.datapath(port.datapath))):
        prefixes.append(subnet)
    prefix = prefixes[0] if prefixes else Blank("SUBNET")
    remedy = nbctl("--may-exist", "--bfd", "lr-route-add", question.record(router), prefix, addresses[0], peer.name)
    fact = f"no route of {called(router)} uses a BFD session with {addresses[0]}, so {peer.name} does not answer"
    return Fault(fact, Row("Logical_Router", called(router), "static_routes", router.northbound), (remedy,))
