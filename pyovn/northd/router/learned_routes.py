"""Routes that chassis learned from routing daemons (`Learned_Route`); static routes are preferred."""

from __future__ import annotations

from pyovn.northd.addresses import parse_network
from pyovn.northd.bindings import is_claimed, owner, port_name
from pyovn.northd.router.connected import LEARNED
from pyovn.northd.router.dynamic_routing import is_dynamic
from pyovn.northd.router.route import Destination, Route, source_towards
from pyovn.northd.topology import RouterPort, router_port, router_port_named
from pyovn.query import Engine, query
from pyovn.schemas.sb import LearnedRoute


@query
def learner(db: Engine, binding: str, datapath: str) -> RouterPort | None:
    """The router port on which a Learned_Route was learned.

    None if the port was deleted, is an unbound gateway port, or its router has no dynamic routing.
    """
    name = port_name(db, binding)
    ref = router_port_named(db, name) if name else None
    port = router_port(db, ref) if ref else None
    if port is None or port.router != owner(db, datapath) or not is_dynamic(db, port.router):
        return None
    return port if port.redirect is None or is_claimed(db, port.redirect) else None


@query
def learned_route(db: Engine, ref: str) -> Route | None:
    """Parse a Learned_Route row; None if its port cannot use it or an address is invalid."""
    row = db.get(LearnedRoute, ref)
    port = learner(db, row.logical_port, row.datapath) if row else None
    if row is None or port is None:
        return None
    prefix = parse_network(row.ip_prefix)
    next_hop = parse_network(row.nexthop)
    if prefix is None or next_hop is None or not next_hop.is_host:
        return None
    source = source_towards(port, next_hop.address, ipv6=next_hop.is_ipv6)
    destination = Destination(port.router, table="", network=prefix.cidr, by_source=False, origin=LEARNED)
    return Route(ref, destination, next_hop.address, port, source)
