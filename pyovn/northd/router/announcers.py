"""For dynamic routing: finds the router ports that advertise a router's NAT addresses and VIPs.

These are the router's own ports and those of neighboring routers.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.router.dynamic_routing import LB, NAT, PORTS, announced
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
    kinds = announced(db, ref).intersection((LB, NAT))
    if port is None or not kinds:
        return
    beside = [(other.router, other.name) for other in _beside(db, port)]
    for router, via in ((port.router, ""), *beside):
        yield from (((router, kind), Announcer(port.router, port.name, via)) for kind in kinds)


def _beside(db: Engine, port: RouterPort) -> Iterator[RouterPort]:
    """The router ports that are connected to `port`, directly or through its switch."""
    switch = switch_of(db, port.peer) if port.peer else None
    for ref in (port.peer_router_port,) if port.peer_router_port else ATTACHED(db, switch) if switch else ():
        other = router_port(db, ref)
        if other is not None and ref != port.uuid:
            yield other


ANNOUNCERS = index((PORTS, _for_routers))
"""The router ports that advertise a router's NAT addresses or VIPs, by (router UUID, "nat" or "lb")."""
