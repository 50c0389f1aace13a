"""Routes that this availability zone advertises: static, connected and learned ones, and VIPs (ovn-ic-sb(5), Route)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.interconnect.addresses import is_link_local, is_next_hop, parse_vip
from pyovn.interconnect.attachments import OF_ROUTER, Attachment, port_settings, route_filter, zone_settings
from pyovn.interconnect.learned import source_of
from pyovn.interconnect.transit import transit_of
from pyovn.interconnect.zone import my_zone
from pyovn.packet.address_list import IpAddress, parse_prefix
from pyovn.query import Engine, each, index, query
from pyovn.query.edits.values import Edit, Remove, differing, differing_key, new
from pyovn.schemas import ic_sb, nb, sb
from pyovn.schemas.ic_sb_settings import AdvertisedIds
from pyovn.schemas.nb_settings import SwitchPortOptions

RANK = ("connected", "static", "loadbalancer")
"""Route origins in order of preference, for when several rows yield the same route."""


class RouteKey(NamedTuple):
    """The fields that identify one of this zone's advertised routes."""

    transit: str
    table: str
    prefix: IpAddress
    next_hop: str


class Offer(NamedTuple):
    """A candidate advertisement of a route, derived from one database row."""

    rank: int
    source: str
    """The UUID of the northbound row that the route comes from."""
    key: RouteKey
    router: str
    tag: str
    noun: str
    """The word for the source row's type in log messages, such as "lrp"."""

    @property
    def origin(self) -> str:
        """The value for the Route table's `origin` column."""
        return RANK[self.rank]


def offers(
    db: Engine, router: str, prefix: IpAddress, table: str | None, what: tuple[str, str, str]
) -> Iterator[Offer]:
    """Yields a candidate advertisement of `prefix` for each of the router's transit switch ports that uses route table
    `table` (None: any).

    `what` is (the route's origin, the UUID of the source row, the word for that row's type in log messages).
    """
    zone = zone_settings(db)
    origin, source, noun = what
    if not zone.advertises.any or is_link_local(prefix) or (prefix.length == 0 and not zone.advertises.default):
        return
    for attachment in OF_ROUTER(db, router):
        settings = port_settings(db, attachment.lrp)
        next_hop = next_hop_of(attachment, prefix)
        if (
            next_hop
            and table in (None, settings.table)
            and route_filter(db, router, attachment.lrp, "adv").passes(prefix)
        ):
            key = RouteKey(attachment.transit, table or "", prefix, next_hop)
            yield Offer(RANK.index(origin), source, key, router, settings.tag, noun)


def next_hop_of(attachment: Attachment, prefix: IpAddress) -> str:
    """The router's address on the transit switch, of the prefix's family; empty if it has none."""
    return attachment.addresses.ipv4 if prefix.version == 4 else attachment.addresses.ipv6


def _static(db: Engine, ref: str) -> Iterator[Offer]:
    row = db.get(nb.LogicalRouterStaticRoute, ref)
    if row is None or source_of(row) or row.policy == "src-ip":
        return
    prefix = parse_prefix(row.ip_prefix)
    next_hop = parse_prefix(row.nexthop)
    if prefix is not None and (row.nexthop == "discard" or (next_hop is not None and is_next_hop(next_hop))):
        for router in db.referrers(nb.LogicalRouter, "static_routes", ref):
            yield from offers(db, router, prefix, row.route_table, ("static", ref, "route"))


@query
def leads_away(db: Engine, name: str) -> bool:
    """Whether the router port with this name is connected to a transit switch."""
    return any(
        transit_of(db, port)[0]
        for port in db.find(nb.LogicalSwitchPort, "options", (SwitchPortOptions.router_port, name))
    )


def _connected(db: Engine, ref: str) -> Iterator[Offer]:
    row = db.get(nb.LogicalRouterPort, ref)
    if row is None or leads_away(db, row.name):
        return
    for router in db.referrers(nb.LogicalRouter, "ports", ref):
        for network in row.networks:
            prefix = parse_prefix(network)
            if prefix is not None:
                yield from offers(db, router, prefix, None, ("connected", ref, "lrp"))


@query
def routers_of(db: Engine, balancer: str) -> tuple[str, ...]:
    """Routers that have a load balancer, directly or in a group."""
    routers = set(db.referrers(nb.LogicalRouter, "load_balancer", balancer))
    for group in db.referrers(nb.LoadBalancerGroup, "load_balancer", balancer):
        routers.update(db.referrers(nb.LogicalRouter, "load_balancer_group", group))
    return tuple(sorted(routers))


def _vips(db: Engine, ref: str) -> Iterator[Offer]:
    row = db.get(nb.LoadBalancer, ref)
    if row is None or not zone_settings(db).advertises.vips:
        return
    for router in routers_of(db, ref):
        for vip in row.vips:
            prefix = parse_vip(vip)
            if prefix is not None:
                yield from offers(db, router, prefix, None, ("loadbalancer", ref, "loadbalancer"))


def _from_protocols(db: Engine, ref: str) -> Iterator[Offer]:
    row = db.get(sb.LearnedRoute, ref)
    datapath = db.get(sb.DatapathBinding, row.datapath) if row else None
    prefix = parse_prefix(row.ip_prefix) if row else None
    if datapath is not None and datapath.nb_uuid and prefix is not None:
        yield from offers(db, datapath.nb_uuid, prefix, None, ("connected", datapath.nb_uuid, "lr"))


OFFERS = each(
    (nb.LogicalRouterStaticRoute, _static),
    (nb.LogicalRouterPort, _connected),
    (nb.LoadBalancer, _vips),
    (sb.LearnedRoute, _from_protocols),
)
"""All candidate route advertisements of this zone."""


def _by_key(db: Engine, offer: Offer) -> Iterator[tuple[RouteKey, Offer]]:
    yield offer.key, offer


BY_KEY = index((OFFERS, _by_key))
"""The candidate advertisements of each route, the preferred one first."""


def key_of(row: ic_sb.Route) -> RouteKey | None:
    """The key of a Route row; None if its prefix or next hop is invalid."""
    prefix = parse_prefix(row.ip_prefix)
    next_hop = parse_prefix(row.nexthop)
    return (
        RouteKey(row.transit_switch, row.route_table, prefix, str(next_hop))
        if prefix is not None and next_hop is not None
        else None
    )


def _there(db: Engine, ref: str) -> Iterator[tuple[RouteKey, str]]:
    row = db.get(ic_sb.Route, ref)
    zone = my_zone(db)
    key = key_of(row) if row is not None and row.availability_zone == zone else None
    if key is not None:
        yield key, ref


THERE = index((ic_sb.Route, _there))
"""This zone's existing Route rows, by route key."""


def route(db: Engine, offer: Offer) -> Iterator[Edit]:
    """Yields the edits that give an advertised route its row in the IC southbound Route table."""
    zone = my_zone(db)
    key = offer.key
    if zone is None or BY_KEY(db, key)[:1] != (offer,):
        return
    existing = THERE(db, key)
    row = db.get(ic_sb.Route, existing[0]) if existing else None
    ids: dict[str, str] = {
        AdvertisedIds.nb_id: offer.source,
        AdvertisedIds.lr_id: offer.router,
        **({AdvertisedIds.ic_route_tag: offer.tag} if offer.tag else {}),
    }
    if row is None:
        yield new(
            ic_sb.Route,
            transit_switch=key.transit,
            availability_zone=zone,
            route_table=key.table,
            ip_prefix=key.prefix.with_length,
            nexthop=key.next_hop,
            origin=offer.origin,
            external_ids=ids,
        )
        return
    yield from differing(row, origin=offer.origin)
    for name in (AdvertisedIds.nb_id, AdvertisedIds.lr_id, AdvertisedIds.ic_route_tag):
        yield from differing_key(row, "external_ids", name, ids.get(name))


def leftover(db: Engine, ref: str) -> Iterator[Edit]:
    """Removes one of this zone's IC southbound Route rows if it is a duplicate or its route is no longer advertised."""
    row = db.get(ic_sb.Route, ref)
    zone = my_zone(db)
    if row is None or zone is None or row.availability_zone != zone:
        return
    key = key_of(row)
    if key is None or not BY_KEY(db, key) or THERE(db, key)[:1] != (ref,):
        yield Remove(ic_sb.Route, ref)


def suppressed(db: Engine, offer: Offer) -> Iterator[str]:
    """Yields a log message if `offer` duplicates a preferred advertisement of the same route."""
    if BY_KEY(db, offer.key)[:1] != (offer,):
        yield f"Duplicate {offer.origin} route advertisement was suppressed! NB {offer.noun} uuid: {offer.source}"


SUPPRESSED = each((OFFERS, suppressed))
"""Log messages about duplicate advertisements of a route."""
