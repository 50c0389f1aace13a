"""Routes that this availability zone learns from other zones.

Each becomes a static route that names its source row (ovn-nb(5), ic-learned-route).
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.interconnect.addresses import is_link_local, is_next_hop, parse_vip
from pyovn.interconnect.attachments import ON_SWITCH, Attachment, port_settings, route_filter, zone_settings
from pyovn.interconnect.zone import my_zone
from pyovn.packet.address_list import IpAddress, parse_prefix
from pyovn.query import Engine, each, index, projection, query
from pyovn.query.edits.values import Edit, Join, Part, new
from pyovn.schemas import ic_sb, nb, sb
from pyovn.schemas.ic_sb_settings import AdvertisedIds
from pyovn.schemas.nb_settings import RouteIds, RouteOptions

MARK = RouteIds.ic_learned_route
"""The key in a learned static route's `external_ids` that holds the UUID of the IC southbound Route row."""

UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)


def source_of(row: nb.LogicalRouterStaticRoute) -> str:
    """The UUID of the Route row that a static route was learned from; "" for a configured route."""
    text = row.external_ids.get(MARK, "")
    return text if UUID.fullmatch(text) else ""


class RouteToLearn(NamedTuple):
    """A route that a router is to learn."""

    router: str
    source: str
    """The UUID of the IC southbound Route row."""
    prefix: str
    next_hop: str
    table: str
    origin: str


def _configured(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str, str], str]]:
    row = db.get(nb.LogicalRouterStaticRoute, ref)
    if row is not None and MARK not in row.external_ids:
        for router in db.referrers(nb.LogicalRouter, "static_routes", ref):
            yield (router, row.route_table, row.ip_prefix), ref


CONFIGURED = index((nb.LogicalRouterStaticRoute, _configured))
"""Configured static routes, by router, table and prefix."""


def _from_protocols(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], str]]:
    row = db.get(sb.LearnedRoute, ref)
    datapath = db.get(sb.DatapathBinding, row.datapath) if row else None
    if row is not None and datapath is not None and datapath.nb_uuid:
        yield (datapath.nb_uuid, row.ip_prefix), ref


FROM_PROTOCOLS = index((sb.LearnedRoute, _from_protocols))
"""Learned_Route rows, which come from routing protocols, by (router, prefix)."""


@projection
def is_open(db: Engine, router: str) -> bool:
    """Whether a router is enabled."""
    row = db.get(nb.LogicalRouter, router)
    return row is not None and row.enabled is not False


@projection
def balancers_of(db: Engine, router: str) -> tuple[str, ...]:
    """The UUIDs of a router's load balancers, including those in its load balancer groups."""
    row = db.get(nb.LogicalRouter, router)
    groups = [db.get(nb.LoadBalancerGroup, ref) for ref in row.load_balancer_group] if row else []
    return (
        *(row.load_balancer if row else ()),
        *(balancer for group in groups if group for balancer in group.load_balancer),
    )


@query
def vips_of(db: Engine, router: str) -> tuple[IpAddress, ...]:
    rows = [db.get(nb.LoadBalancer, ref) for ref in balancers_of(db, router)]
    return tuple(vip for row in rows if row for text in row.vips if (vip := parse_vip(text)) is not None)


def has_own(db: Engine, router: str, route: ic_sb.Route, prefix: IpAddress) -> bool:
    """Whether a router has its own route to a prefix: configured, from a protocol, or a VIP."""
    if CONFIGURED(db, (router, route.route_table, route.ip_prefix)) or FROM_PROTOCOLS(db, (router, route.ip_prefix)):
        return True
    whole = prefix.network == prefix
    return whole and any(prefix.holds(vip) for vip in vips_of(db, router))


def _routes_to_learn(db: Engine, ref: str) -> Iterator[RouteToLearn]:
    route = db.get(ic_sb.Route, ref)
    zone = my_zone(db)
    wants = zone_settings(db).learns
    if route is None or zone is None or not wants.any or (route.origin == "loadbalancer" and not wants.vips):
        return
    prefix = parse_prefix(route.ip_prefix)
    next_hop = parse_prefix(route.nexthop)
    if prefix is None or next_hop is None or not is_next_hop(next_hop) or is_link_local(prefix):
        return
    if prefix.length == 0 and not wants.default:
        return
    for attachment in ON_SWITCH(db, route.transit_switch):
        if is_of_another(route, attachment.router, zone) and is_learned(db, attachment, route, (prefix, next_hop)):
            yield RouteToLearn(attachment.router, ref, route.ip_prefix, route.nexthop, route.route_table, route.origin)


def is_of_another(route: ic_sb.Route, router: str, zone: str) -> bool:
    """Whether a route was advertised by a router other than `router`.

    For rows of older releases, only the zone is compared.
    """
    owner = route.external_ids.get(AdvertisedIds.lr_id)
    if owner is None:
        return route.availability_zone != zone
    return UUID.fullmatch(owner) is not None and owner != router


def is_learned(db: Engine, attachment: Attachment, route: ic_sb.Route, parsed: tuple[IpAddress, IpAddress]) -> bool:
    """Whether the attached router should learn `route` from this transit switch.

    `parsed` is the route's (prefix, next hop).
    """
    prefix, next_hop = parsed
    router = attachment.router
    settings = port_settings(db, attachment.lrp)
    if route.external_ids.get(AdvertisedIds.ic_route_tag) == settings.filter_tag or route.route_table not in (
        "",
        settings.table,
    ):
        return False
    # The next hop must be on the transit switch.
    if not any(network.holds(next_hop) for network in settings.networks):
        return False
    if not is_open(db, router) or not route_filter(db, router, attachment.lrp, "learn").passes(prefix):
        return False
    return not has_own(db, router, route, prefix)


ROUTES_TO_LEARN = each((ic_sb.Route, _routes_to_learn))
"""All routes that this zone's routers should learn."""


def _by_source(db: Engine, to_learn: RouteToLearn) -> Iterator[tuple[tuple[str, str], RouteToLearn]]:
    yield (to_learn.router, to_learn.source), to_learn


OF_SOURCE = index((ROUTES_TO_LEARN, _by_source))
"""The routes that routers learn from each Route row."""


def _notes(db: Engine, ref: str) -> Iterator[tuple[RouteToLearn, str]]:
    row = db.get(nb.LogicalRouterStaticRoute, ref)
    source = source_of(row) if row else ""
    if row is not None and source:
        for router in db.referrers(nb.LogicalRouter, "static_routes", ref):
            yield (
                RouteToLearn(
                    router, source, row.ip_prefix, row.nexthop, row.route_table, RouteOptions.origin(row.options)
                ),
                ref,
            )


NOTES = index((nb.LogicalRouterStaticRoute, _notes))
"""The learned static routes that already exist, keyed by the `RouteToLearn` that they implement."""


def learn(db: Engine, to_learn: RouteToLearn) -> Iterator[Edit]:
    """Adds a static route to the router, unless the route has been learned already."""
    if not NOTES(db, to_learn):
        made = new(
            nb.LogicalRouterStaticRoute,
            ip_prefix=to_learn.prefix,
            nexthop=to_learn.next_hop,
            route_table=to_learn.table,
            external_ids={MARK: to_learn.source},
            options={RouteOptions.origin: to_learn.origin},
        )
        yield Join(nb.LogicalRouter, to_learn.router, "static_routes", made)


def forget(db: Engine, ref: str) -> Iterator[Edit]:
    """Removes a learned static route that is a duplicate or should no longer be learned."""
    if my_zone(db) is None:
        return
    for to_learn, _ in _notes(db, ref):
        wanted = to_learn in OF_SOURCE(db, (to_learn.router, to_learn.source))
        if not wanted or NOTES(db, to_learn)[:1] != (ref,):
            yield Part(nb.LogicalRouter, to_learn.router, "static_routes", ref)
