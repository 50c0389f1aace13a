"""Dynamic routing: routers that exchange routes with routing daemons on their chassis."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.settings import flag, number64
from pyovn.northd.topology import RouterPort, gateway_chassis, router, router_port
from pyovn.query import Engine, each, query, some
from pyovn.schemas.nb import LogicalRouter
from pyovn.schemas.nb_settings import RouterOptions, RouterPortOptions

CONNECTED = "connected"
AS_HOST = "connected-as-host"
STATIC = "static"
NAT = "nat"
LB = "lb"
KINDS = (CONNECTED, AS_HOST, STATIC, NAT, LB)
"""Kinds of routes in `dynamic-routing-redistribute`."""

REDISTRIBUTE = RouterOptions.dynamic_routing_redistribute


ROUTERS = some(LogicalRouter, lambda row: RouterOptions.dynamic_routing(row.options))
"""The routers with `dynamic-routing`. Queries over this subset do not run for other routers."""


def _ports(db: Engine, ref: str) -> Iterator[str]:
    if row := db.get(LogicalRouter, ref):
        yield from row.ports


PORTS = each((ROUTERS, _ports))
"""The UUIDs of the ports of all routers with `dynamic-routing`."""


@query
def is_dynamic(db: Engine, ref: str) -> bool:
    """Whether a router has dynamic routing enabled."""
    config = router(db, ref)
    return config is not None and RouterOptions.dynamic_routing(config.options)


@query
def redistribution_kinds(db: Engine, ref: str) -> frozenset[str]:
    """The kinds of routes that a router port advertises: its own option, or the router's."""
    port = router_port(db, ref)
    own_router = router(db, port.router) if port else None
    if port is None or own_router is None:
        return frozenset()
    default = own_router.options.get(REDISTRIBUTE, "")
    names = port.options.get(REDISTRIBUTE, default).split(",")
    kinds = frozenset(names).intersection(KINDS)
    if AS_HOST in kinds:
        kinds |= {CONNECTED}
    return kinds


@query
def advertised_kinds(db: Engine, ref: str) -> frozenset[str]:
    """The kinds of routes that a port advertises; empty unless its router has `dynamic-routing`."""
    port = router_port(db, ref)
    return redistribution_kinds(db, ref) if port and is_dynamic(db, port.router) else frozenset()


def binding_options(db: Engine, port: RouterPort, *, is_redirect: bool) -> dict[str, str]:
    """The dynamic routing options for the Port_Binding of a router port, or of its chassis-redirect port."""
    own_router = router(db, port.router)
    if own_router is None or not is_dynamic(db, port.router):
        return {}
    options: dict[str, str] = {}
    if is_redirect or gateway_chassis(db, port.router):
        options[RouterOptions.dynamic_routing] = "true"
        if RouterPortOptions.dynamic_routing_maintain_vrf(port.options):
            options[RouterPortOptions.dynamic_routing_maintain_vrf] = "true"
        for name, source in (
            (RouterOptions.dynamic_routing_vrf_name, own_router.options),
            (RouterPortOptions.dynamic_routing_port_name, port.options),
        ):
            if name in source:
                options[name] = source[name]
    for option in (
        RouterPortOptions.dynamic_routing_redistribute_local_only,
        RouterPortOptions.dynamic_routing_no_learning,
    ):
        if flag(port.options, option, option(own_router.options)):
            options[option] = "true"
    return options


def datapath_ids(options: dict[str, str]) -> dict[str, str]:
    """The dynamic routing options that ovn-controller reads from the datapath's `external_ids`."""
    table = number64(options, RouterOptions.dynamic_routing_vrf_id, 0)
    ids: dict[str, str] = {RouterOptions.dynamic_routing_vrf_id: str(table)} if table > 0 else {}
    for name in (RouterOptions.dynamic_routing_v4_prefix_nexthop, RouterOptions.dynamic_routing_v6_prefix_nexthop):
        if options.get(name):
            ids[name] = options[name]
    return ids
