"""For dynamic routing: finds the router ports that advertise a router's NAT addresses and VIPs.

These are the router's own ports and those of neighboring routers.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.router.dynamic_routing import LB, NAT, PORTS, advertised_kinds
from pyovn.northd.router.resolve import ATTACHED
from pyovn.northd.topology import RouterPort, router_port, switch_of
from pyovn.query import Engine, index


class Announcer(NamedTuple):
    """A router port that advertises the NAT addresses or VIPs of its own router or of a neighboring router."""

    router: str
    """The UUID of the router that has the advertising port."""
    port: str
    """The name of the advertising router port."""
    via: str
    """The name of the port by which the router that owns the addresses is connected to the advertising port; empty if
    both routers are the same.
    """


def _for_routers(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], Announcer]]:
    port = router_port(db, ref)
    kinds = advertised_kinds(db, ref).intersection((LB, NAT))
    if port is None or not kinds:
        return
    owners = [(port.router, "")]
    owners += [(other.router, other.name) for other in _neighbor_ports(db, port)]
    for router, via in owners:
        for kind in kinds:
            yield (router, kind), Announcer(port.router, port.name, via)


def _neighbor_ports(db: Engine, port: RouterPort) -> Iterator[RouterPort]:
    """The router ports that are connected to `port`, directly or through its switch."""
    switch = switch_of(db, port.peer) if port.peer else None
    refs: tuple[str, ...] = ()
    if port.peer_router_port:
        refs = (port.peer_router_port,)
    elif switch:
        refs = ATTACHED(db, switch)
    for ref in refs:
        other = router_port(db, ref)
        if other is not None and ref != port.uuid:
            yield other


ANNOUNCERS = index((PORTS, _for_routers))
"""The router ports that advertise a router's NAT addresses or VIPs, by (router UUID, "nat" or "lb")."""
