"""Says why ovn-northd does not use a static route: no port leads to its next hop, or its BFD session is down."""

from __future__ import annotations

from collections.abc import Iterator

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
    cause = without_way(question, router, route) or _without_session(question, router, route)
    fact = f"{called(router)} does not use its route {route.ip_prefix} via {route.nexthop}"
    return cause and replace(cause, sentence=f"{fact}: {cause.sentence}")


def _ports(question: Question, router: Datapath) -> list[LogicalPort]:
    return [port for port in question.network.ports(router.uuid) if port.kind != "chassisredirect"]


def _leads_to(port: LogicalPort, address: str) -> bool:
    is_link_local = is_within(address, "fe80::/64")
    wanted = parse_address(address)
    return is_link_local or any(own.covers(wanted) for own in addresses_in(port.addresses) if wanted)


def without_way(question: Question, router: Datapath, route: nb.LogicalRouterStaticRoute) -> Fault | None:
    ports = _ports(question, router)
    name = route.output_port
    hop = route.nexthop
    if parse_address(hop) is None or "/" in hop:
        return None if hop in ("", "discard") else Fault("that is not an IP address", route_row(router, route))
    if name and name not in [port.name for port in ports]:
        row = question.northbound.named(nb.LogicalRouterPort, name)
        cause = router_ports.disabled_router(question, row) if row else _deleted_port(question, router, route)
        is_shared = len(question.northbound.where(nb.LogicalRouter, "static_routes", route.uuid, columns="")) > 1
        return cause or foreign_output_port(route, called(router), question.record(router), is_shared=is_shared)
    if name:
        # Any address of the right family will do, and each port has a link-local IPv6 address.
        ports = [port for port in ports if port.name == name]
        if ":" in hop or any(":" not in own for own in ips_of(ports[0])):
            return None
    elif any(_leads_to(port, hop) for port in ports):
        return None
    for port in ports:
        row = question.northbound.named(nb.LogicalRouterPort, port.name)
        side = question.network.peer(port)
        beyond = question.network.datapath(side.datapath) if side else None
        if row and beyond and (name or _has_next_hop(question, router, beyond, hop)):
            return router_ports.without_subnet(question, row, beyond, subnet_on(question, beyond, hop))
    fact = "no port of the router is on the network of the next hop"
    return _deleted_port(question, router, route) or Fault(fact, route_row(router, route))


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


def _session_row(session: nb.BFD, column: str) -> Row:
    return Row("BFD", f"{session.logical_port} {session.dst_ip}", column, session.uuid)


def _corrected(session: nb.BFD, column: str, value: str, fact: str) -> Fault:
    return Fault(fact, _session_row(session, column), (nbctl("set", "BFD", session.uuid, f"{column}=" + atom(value)),))


def _without_session(question: Question, router: Datapath, route: nb.LogicalRouterStaticRoute) -> Fault | None:
    sessions = question.northbound.where(nb.BFD, "_uuid", route.bfd, columns=_SESSION) if route.bfd else []
    session = next(iter(sessions), None)
    if session is None or session.dst_ip != route.nexthop:
        return None
    decided = route_row(router, route, "bfd")
    remedy = nbctl("clear", ROUTE, route.uuid, "bfd", guess="it is a guess that the next hop works, and only lacks BFD")
    ports = _ports(question, router)
    port = next(
        (
            each
            for each in ports
            if each.name == route.output_port or (not route.output_port and _leads_to(each, route.nexthop))
        ),
        None,
    )
    if port and port.name != session.logical_port:
        return _corrected(
            session, "logical_port", port.name, f"its BFD session is on {session.logical_port}, and not on {port.name}"
        )
    if session.status == "up":
        return None
    if port and not has_gateway(port):
        return _without_host(question, port, session.dst_ip)
    fact = f"BFD says that the next hop is {session.status or 'unknown'}"
    cause = next(_silent_peer(question, port, session.dst_ip), None) if port else None
    return replace(cause, sentence=f"{fact}, and {cause.sentence}") if cause else Fault(fact, decided, (remedy,))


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
    if not peers:
        yield from filter(None, [router_ports.missing_router(question, switch, address, is_next_hop=True)])
    for each in (port, *peers):
        yield from gateway_faults(question, each, switch)
    for peer in peers:
        yield from _session_back(question, peer, port)


def _session_back(question: Question, peer: LogicalPort, port: LogicalPort) -> Iterator[Fault]:
    """The reasons for which the logical router at the far end of a BFD session does not run its half."""
    northbound = question.northbound
    own = ips_of(port)
    router = question.network.datapath(peer.datapath)
    if not has_gateway(peer) and own:
        yield _without_host(question, peer, own[0])
    for route in static_routes(question, router):
        if not route.bfd:
            continue
        for session in northbound.where(nb.BFD, "_uuid", route.bfd, columns=_SESSION):
            if session.dst_ip in own and session.logical_port != peer.name:
                fact = f"the BFD session of {called(router)} is on {session.logical_port}, and not on {peer.name}"
                yield _corrected(session, "logical_port", peer.name, fact)
            elif route.nexthop in own and session.dst_ip != route.nexthop:
                yield _corrected(
                    session, "dst_ip", route.nexthop, f"the BFD session of {peer.name} is with {session.dst_ip}"
                )
            elif session.dst_ip in own and route.nexthop not in own:
                fact = (
                    f"{called(router)} runs no session back, because its route {route.ip_prefix} has the next hop "
                    f"{route.nexthop}"
                )
                yield Fault(
                    fact,
                    route_row(router, route),
                    (nbctl("set", ROUTE, route.uuid, "nexthop=" + atom(session.dst_ip)),),
                )
    sessions = [
        row for row in northbound.where(nb.BFD, "logical_port", peer.name, columns=_SESSION) if row.dst_ip in own
    ]
    if all(row.status == "admin_down" for row in sessions) and own:
        fact = f"no route of {called(router)} uses a BFD session with {own[0]}, so {peer.name} does not answer"
        routes = [route for route in static_routes(question, router) if route.nexthop in own]
        words = "--may-exist", "--bfd", "lr-route-add", question.record(router)
        subnet = (
            network_of(question, question.there.source, question.network.datapath(port.datapath))
            if question.there
            else ""
        )
        remedy = nbctl(*words, routes[0].ip_prefix if routes else subnet or Blank("SUBNET"), own[0], peer.name)
        yield Fault(fact, Row("Logical_Router", called(router), "static_routes", router.northbound), (remedy,))
