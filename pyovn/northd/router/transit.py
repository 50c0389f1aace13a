"""Transit routers: some of their ports are on chassis of other availability zones."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.southbound.port_options import chassis_called, is_remote
from pyovn.northd.topology import RouterPort, gateway_chassis, router_port
from pyovn.query import Engine, index
from pyovn.schemas.nb import LogicalRouterPort
from pyovn.schemas.nb_settings import RouterPortOptions


def remote_chassis(db: Engine, port: RouterPort) -> str | None:
    """The UUID of the remote chassis in a port's `requested-chassis`; None for a port in this availability zone."""
    name = port.options.get(RouterPortOptions.requested_chassis)
    chassis = chassis_called(db, name) if name and not gateway_chassis(db, port.router) else None
    return chassis if chassis and is_remote(db, chassis) else None


def _by_router(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    port = router_port(db, ref)
    if port is not None and remote_chassis(db, port):
        yield port.router, port.uuid


REMOTE_PORTS = index((LogicalRouterPort, _by_router))
"""The ports of a router that are in other availability zones, by uuid."""


def flood_to_remote_zones(db: Engine, router: str) -> str:
    """The action that floods ARP and ND replies to other availability zones, if the router has a port in one."""
    return "flood_remote; " if REMOTE_PORTS(db, router) else ""
