"""Static routes, by destination or source, in route tables."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd import bfd
from pyovn.northd.addresses import number_of, parse_network, solicited_node
from pyovn.northd.copp import controller_meter
from pyovn.northd.flow import NEXT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import IS_IPV4_NEXT_HOP, NEXT_HOP_IPV6, ROUTE_TABLE
from pyovn.northd.router.connected import CONNECTED, STATIC
from pyovn.northd.router.route import Destination, Route, egress_towards
from pyovn.northd.router.route_tables import table_number
from pyovn.northd.topology import RouterPort
from pyovn.query import Engine, each, index, query
from pyovn.schemas.nb import LogicalRouter, LogicalRouterStaticRoute
from pyovn.schemas.nb_settings import RouteOptions, RouterPortOptions


@query
def static_route(db: Engine, ref: str) -> Route | None:
    """Parse a static route; None if no port reaches the next hop, or its BFD session is down."""
    candidate = configured_route(db, ref)
    if candidate and candidate.session is not None and not bfd.answers(db, candidate.session):
        return None
    return candidate


@query
def configured_route(db: Engine, ref: str) -> Route | None:
    """A static route regardless of its BFD status; None if no port reaches the next hop."""
    row = db.get(LogicalRouterStaticRoute, ref)
    routers = db.referrers(LogicalRouter, "static_routes", ref)
    prefix = parse_network(row.ip_prefix) if row else None
    if row is None or not routers or prefix is None:
        return None

    origin = CONNECTED if row.options.get(RouteOptions.origin) == "connected" else STATIC
    destination = Destination(routers[0], row.route_table, prefix.cidr, row.policy == "src-ip", origin)
    symmetric = RouteOptions.ecmp_symmetric_reply(row.options)
    if row.nexthop == "discard":
        return Route(ref, destination, None, None, None, symmetric, row.selection_fields)

    next_hop = parse_network(row.nexthop) if row.nexthop else None
    if row.nexthop and (next_hop is None or not next_hop.is_host):
        return None
    address = next_hop.address if next_hop else None
    egress = egress_towards(db, routers[0], row.output_port, address, prefix.is_ipv6)
    if egress is None:
        return None
    port, source = egress

    session = bfd.session(db, row.bfd) if row.bfd else None
    if session and session.dst_ip != row.nexthop:
        session = None
    return Route(ref, destination, address, port, source, symmetric, row.selection_fields, session)


class NextHop(NamedTuple):
    """An IPv6 next hop of a router, spelled as in the static route."""

    router: str
    address: str


def _next_hop(db: Engine, ref: str) -> Iterator[NextHop]:
    row = db.get(LogicalRouterStaticRoute, ref)
    routers = db.referrers(LogicalRouter, "static_routes", ref)
    address = parse_network(row.nexthop) if row else None
    if row is not None and address is not None and address.is_ipv6 and address.is_host and routers:
        yield NextHop(routers[0], row.nexthop.partition("/")[0].strip())


def _by_next_hop(db: Engine, ref: str) -> Iterator[tuple[NextHop, str]]:
    for hop in _next_hop(db, ref):
        yield hop, ref


NEXT_HOPS = each((LogicalRouterStaticRoute, _next_hop))
"""The IPv6 next hops of static routes."""

_ROUTES_BY = index((LogicalRouterStaticRoute, _by_next_hop))


def solicitation(db: Engine, hop: NextHop) -> Iterator[Flow]:
    """The flow that sends neighbor solicitations for an IPv6 next hop to the next hop's solicited-node address.

    Upstream's `ovn-controller` 26.03.2 needs this flow, because it derives that address from the packet's destination
    instead.
    """
    group = solicited_node(hop.address)
    mac = "33:33:" + number_of(group).to_bytes(16)[-4:].hex(":")
    match = f"eth.dst == 00:00:00:00:00:00 && {IS_IPV4_NEXT_HOP} == 0 && {NEXT_HOP_IPV6} == {hop.address}"
    actions = f"nd_ns {{ eth.dst = {mac}; ip6.dst = {group}; nd.target = {hop.address}; output; }}; {NEXT}"
    meter = controller_meter(db, hop.router, "nd-ns-resolve")
    yield Flow(Stage.LR_IN_ARP_REQUEST, 200, match, actions, hint=_ROUTES_BY(db, hop)[0], meter=meter)


def port_route_table(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Packets that come in by a port with `route_table` use the static routes of that table."""
    name = RouterPortOptions.route_table(port.options)
    if name:
        match = f"inport == {port.json}"
        yield Flow(Stage.LR_IN_IP_ROUTING_PRE, 100, match, f"{ROUTE_TABLE} = {table_number(db, name)}; {NEXT}")
