"""All routes of a router, static, learned and connected, by destination or source."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import DROP, Flow
from pyovn.northd.places import Placed
from pyovn.northd.registers import IS_IPV4_NEXT_HOP, ROUTE_TABLE
from pyovn.northd.router.connected import (
    CONNECTED,
    LEARNED,
    ROUTING,
    STATIC_SOURCE,
    priority,
    restrict_link_local,
    route_flows,
    to_next_hop,
)
from pyovn.northd.router.learned_routes import learned_route
from pyovn.northd.router.route import Destination, Route
from pyovn.northd.router.route_tables import table_number
from pyovn.northd.router.static_routes import static_route
from pyovn.query import Engine, index, query
from pyovn.schemas.nb import LogicalRouterStaticRoute
from pyovn.schemas.sb import LearnedRoute


def _configured(db: Engine, ref: str) -> Iterator[tuple[Destination, str]]:
    route = static_route(db, ref)
    if route is not None:
        yield route.destination, ref


def _learned(db: Engine, ref: str) -> Iterator[tuple[Destination, str]]:
    route = learned_route(db, ref)
    if route is not None:
        yield route.destination, ref


ROUTES_TO = index((LogicalRouterStaticRoute, _configured), (LearnedRoute, _learned))
"""The UUIDs of static and learned routes, by `Destination`."""


@query
def routes_to(db: Engine, destination: Destination) -> tuple[Route, ...]:
    """The usable routes to a destination."""
    parse = learned_route if destination.origin == LEARNED else static_route
    candidates = (parse(db, ref) for ref in ROUTES_TO(db, destination))
    return tuple(candidate for candidate in candidates if candidate is not None)


def is_group(destination: Destination, routes: tuple[Route, ...]) -> bool:
    """Whether routes form an ECMP group."""
    return destination.origin != CONNECTED and (len(routes) > 1 or any(route.symmetric for route in routes))


def route_priority(destination: Destination) -> int:
    """The priority of a route's flows."""
    _, _, length = destination.network.partition("/")
    origin = STATIC_SOURCE if destination.by_source else destination.origin
    return priority(int(length), origin)


def route_match(db: Engine, destination: Destination) -> str:
    """The match for packets that are routed by a destination's routes."""
    ip = "ip6" if ":" in destination.network else "ip4"
    field = f"{ip}.src" if destination.by_source else f"{ip}.dst"
    number = table_number(db, destination.table)
    table = f"{ROUTE_TABLE} == {number} && " if number or destination.origin != CONNECTED else ""
    return f"{table}{field} == {destination.network}"


def destination_flows(db: Engine, destination: Destination) -> Iterator[Placed]:
    """Flows for the routes to a destination, unless they form an ECMP group."""
    routes = routes_to(db, destination)
    match = route_match(db, destination)
    if is_group(destination, routes):
        return
    for route in routes:
        if route.port is None:
            yield Placed(destination.router, Flow(ROUTING, route_priority(destination), match, DROP, hint=route.uuid))
            continue
        set_hop = f"{registers(route)}flags.loopback = 1; {family(route)}"
        port_match = restrict_link_local(route.port, destination.network, match)
        for flow in route_flows(db, route.port, port_match, route_priority(destination), set_hop, hint=route.uuid):
            # If the output port belongs to another router, the flow goes on that router.
            yield Placed(route.port.router, flow)


def registers(route: Route) -> str:
    """The actions that set a route's next hop."""
    assert route.port is not None
    return to_next_hop(route.next_hop, route.source, route.port, ipv6=route.is_ipv6)


def family(route: Route) -> str:
    """The action that records whether the next hop is in the IPv4 or the IPv6 register."""
    return f"{IS_IPV4_NEXT_HOP} = {int(not route.is_ipv6)}; "
