"""Advertised_Route: the routes that the ports of a router with `dynamic-routing` advertise through their chassis.

A host route may have a *tracked port*. The chassis that binds this port advertises the route with a higher preference.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.addresses import Network, parse_network
from pyovn.northd.allotted import PortKey
from pyovn.northd.bindings import virtual_parent
from pyovn.northd.load_balancers import balancer, held
from pyovn.northd.router import connected
from pyovn.northd.router.announcers import ANNOUNCERS
from pyovn.northd.router.dynamic_routing import (
    AS_HOST,
    CONNECTED,
    LB,
    NAT,
    PORTS,
    ROUTERS,
    STATIC,
    advertised_kinds,
    is_dynamic,
    redistribution_kinds,
)
from pyovn.northd.router.nat import Nat, nat
from pyovn.northd.router.static_routes import static_route
from pyovn.northd.southbound.datapaths import datapath, is_numbered
from pyovn.northd.southbound.wanted import Key, Wanted, wanted
from pyovn.northd.topology import (
    GATEWAY_PORTS,
    SwitchPort,
    gateway_chassis,
    router_port,
    switch_of,
    switch_port,
    switch_port_named,
)
from pyovn.query import Engine, each, index
from pyovn.schemas import nb, sb


class Announcement(NamedTuple):
    """A prefix that a router advertises on one of its ports."""

    router: str
    """The router's uuid."""
    port: str
    """The port's name."""
    prefix: str
    """The prefix: `ADDRESS` for a host route, otherwise `NETWORK/LEN`."""


class Claim(NamedTuple):
    """A candidate for an Advertised_Route row. Several northbound rows may yield the same route."""

    announcement: Announcement
    tracked: str
    """The tracked port, by name; empty if there is none."""


def _prefix(network: Network) -> str:
    return network.network if network.is_host else network.cidr


def _is_link_local(network: Network) -> bool:
    return network.network.startswith("fe80:" if network.is_ipv6 else "169.254.")


def _port_claims(db: Engine, ref: str) -> Iterator[Claim]:
    """The advertisements of a port's networks or, with `connected-as-host`, of its peer router port's addresses."""
    port = router_port(db, ref)
    kinds = advertised_kinds(db, ref)
    if port is None or CONNECTED not in kinds:
        return
    if AS_HOST in kinds:
        peer = router_port(db, port.peer_router_port) if port.peer_router_port else None
        if peer is not None:
            for address in _routable_addresses(peer.ipv4 + peer.ipv6):
                yield Claim(Announcement(port.router, port.name, address), peer.name)
        return
    for network in port.ipv4 + port.ipv6:
        if not _is_link_local(network):
            yield Claim(Announcement(port.router, port.name, _prefix(network)), "")


def _routable_addresses(networks: tuple[Network, ...]) -> Iterator[str]:
    """The addresses of `networks`, except IPv6 link-local ones."""
    return (network.address for network in networks if not network.address.startswith("fe80:"))


class Host(NamedTuple):
    """A switch port (`side`, a UUID) whose addresses a router port advertises as host routes (`connected-as-host`)."""

    router: str
    port: str
    side: str


def _hosts(db: Engine, ref: str) -> Iterator[Host]:
    port = router_port(db, ref)
    if port is None or not port.peer or AS_HOST not in advertised_kinds(db, ref):
        return
    switch = switch_of(db, port.peer)
    row = db.get(nb.LogicalSwitch, switch) if switch else None
    if row is not None:
        yield from (Host(port.router, port.name, side) for side in row.ports)


HOSTS = each((PORTS, _hosts))
"""All switch ports whose addresses are advertised as host routes."""


def _host_claims(db: Engine, host: Host) -> Iterator[Claim]:
    side = switch_port(db, host.side)
    if side is None:
        return
    for tracked, networks in _addresses_at(db, side):
        for address in _routable_addresses(networks):
            yield Claim(Announcement(host.router, host.port, address), tracked)


def _addresses_at(db: Engine, side: SwitchPort) -> Iterator[tuple[str, tuple[Network, ...]]]:
    """The (tracked port, addresses) of a switch port's peer router, VM or claimed virtual port."""
    peer = router_port(db, side.peer) if side.peer else None
    if peer is not None:
        yield peer.name, peer.ipv4 + peer.ipv6
        return
    tracked = side.name if side.type != "virtual" else virtual_parent(db, side.name)
    if tracked and switch_port_named(db, tracked):
        yield from ((tracked, addresses.ipv4 + addresses.ipv6) for addresses in side.addresses)


def _routes(db: Engine, ref: str) -> Iterator[str]:
    if row := db.get(nb.LogicalRouter, ref):
        yield from row.static_routes


STATIC_ROUTES = each((ROUTERS, _routes))
"""The UUIDs of the static routes of routers with `dynamic-routing`."""


def _static_route_claims(db: Engine, ref: str) -> Iterator[Claim]:
    """The advertisement of a static route."""
    parsed = static_route(db, ref)
    row = db.get(nb.LogicalRouterStaticRoute, ref)
    network = parse_network(row.ip_prefix) if row else None
    if parsed is None or parsed.port is None or network is None or not is_dynamic(db, parsed.destination.router):
        return
    kinds = redistribution_kinds(db, parsed.port.uuid)
    if parsed.destination.origin == connected.CONNECTED:
        is_advertised = CONNECTED in kinds and AS_HOST not in kinds
    else:
        is_advertised = STATIC in kinds
    if is_advertised and not _is_link_local(network):
        yield Claim(Announcement(parsed.destination.router, parsed.port.name, _prefix(network)), "")


def _nat_rules(db: Engine, key: tuple[str, str]) -> Iterator[str]:
    router, kind = key
    if kind == NAT and (row := db.get(nb.LogicalRouter, router)):
        yield from row.nat


NAT_RULES = each((ANNOUNCERS, _nat_rules))
"""NAT rules, by uuid, whose addresses are advertised."""


def _nat_claims(db: Engine, ref: str) -> Iterator[Claim]:
    """The advertisements of a NAT rule's external address."""
    rule = nat(db, ref)
    row = db.get(nb.NAT, ref)
    if rule is None or row is None:
        return
    for announcer in ANNOUNCERS(db, (rule.router, NAT)):
        yield Claim(Announcement(announcer.router, announcer.port, row.external_ip), _tracked_port(db, rule))


def _tracked_port(db: Engine, rule: Nat) -> str:
    """The VM's port if a NAT rule is distributed, or else the gateway port; empty on a gateway router."""
    if rule.mac and rule.logical_port:
        return rule.logical_port if switch_port_named(db, rule.logical_port) else ""
    return rule.port.name if rule.port else ""


def _balancers(db: Engine, key: tuple[str, str]) -> Iterator[tuple[str, str]]:
    router, kind = key
    if kind != LB:
        return
    references = held(db, router)
    yield from ((router, balancer) for balancer in references.load_balancer)
    for group in references.load_balancer_group:
        if row := db.get(nb.LoadBalancerGroup, group):
            yield from ((router, balancer) for balancer in row.load_balancer)


BALANCERS = each((ANNOUNCERS, _balancers))
"""The (router UUID, load balancer UUID) pairs whose VIPs are advertised."""


def _vip_claims(db: Engine, pair: tuple[str, str]) -> Iterator[Claim]:
    """The advertisements of the VIPs of a router's load balancer."""
    router, ref = pair
    lb = balancer(db, ref)
    addresses = dict.fromkeys(vip.seen.address for vip in lb.vips) if lb else {}
    for announcer in ANNOUNCERS(db, (router, LB)):
        tracked_ports = (announcer.via,) if announcer.via else _tracked_ports(db, router)
        for tracked in tracked_ports:
            for address in addresses:
                yield Claim(Announcement(announcer.router, announcer.port, address), tracked)


def _tracked_ports(db: Engine, router: str) -> tuple[str, ...]:
    """The tracked ports of a router's VIPs: its gateway ports, or one empty name for a gateway router."""
    if gateway_chassis(db, router):
        return ("",)
    ports = (router_port(db, ref) for ref in GATEWAY_PORTS(db, router))
    return tuple(port.name for port in ports if port)


CLAIMS = each(
    (PORTS, _port_claims),
    (HOSTS, _host_claims),
    (STATIC_ROUTES, _static_route_claims),
    (NAT_RULES, _nat_claims),
    (BALANCERS, _vip_claims),
)
"""All candidates for Advertised_Route rows."""

_TRACKED = index((CLAIMS, lambda db, claim: (claim,)))
"""The names of the tracked ports, by `Announcement`."""


def advertised_route(db: Engine, claim: Claim) -> Iterator[Wanted]:
    """The Advertised_Route row for a candidate.

    A candidate without a tracked port is skipped if another candidate for the same route has one.
    """
    announcement, tracked = claim
    if not tracked and len(_TRACKED(db, announcement)) > 1:
        return
    if not is_numbered(db, announcement.router):
        return
    if all(db.get(PortKey, name) for name in (announcement.port, tracked) if name):
        yield wanted(
            sb.AdvertisedRoute,
            (*announcement, tracked),
            datapath=datapath(announcement.router),
            logical_port=Key(sb.PortBinding, announcement.port),
            ip_prefix=announcement.prefix,
            tracked_port=Key(sb.PortBinding, tracked) if tracked else None,
        )
