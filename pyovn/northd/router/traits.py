"""The router properties (*traits*) that the common router flows depend on.

Routers with equal traits share these flows, which are generated only once.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.northd import topology
from pyovn.northd.copp import meters
from pyovn.northd.router.transit import flood_to_remote_zones
from pyovn.query import Engine
from pyovn.schemas.nb_settings import RouterOptions


class Routing(NamedTuple):
    """The router settings that affect its default flows, and its flows for learning and resolving neighbors."""

    learns_from_requests: bool
    """The router learns from all ARP requests, not only from requests for its addresses
    (`always_learn_from_arp_request`).
    """
    flood_to_remote_zones: str
    meters: tuple[tuple[str, str], ...]

    def meter(self, protocol: str) -> str | None:
        """The name of the router's CoPP meter for a kind of packet, such as "arp"; None if there is none."""
        return dict(self.meters).get(protocol)


def routing(db: Engine, ref: str) -> Routing | None:
    """The `Routing` traits of a router; None if it does not exist or is disabled."""
    router = topology.router(db, ref)
    if router is None or not router.enabled:
        return None
    return Routing(
        RouterOptions.always_learn_from_arp_request(router.options),
        flood_to_remote_zones(db, ref),
        tuple(meters(db, ref).items()),
    )
