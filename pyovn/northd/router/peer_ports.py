"""The logical switch ports that connect to a router port.

A router's NAT addresses and VIPs need flows in the switches beside it, for example to pass ARP requests for them to the
router. If each such flow read the whole switch port, any change of that port would recompute the flows of all
addresses. So they read a `PeerPort`, which has only the few fields that they use.

For example, the router r1 has the port r1-web, and the switch web has the port web-r1 with
`options:router-port=r1-web`. `SIDES(db, r1)` then has one `PeerPort`, with the name web-r1. The first VM on web changes
its `is_shared`. Each further VM gives an equal value, so none of its readers runs. The code calls such a switch port a
`side`.

Invariant: `SIDES` has a link only if both ports exist, and the router port is enabled.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.flow import quoted
from pyovn.northd.topology import SwitchPort, has_other_than_routers, redirect_port_of, router_port, switch_port
from pyovn.query import Engine, index
from pyovn.schemas.nb import LogicalRouterPort


class PeerPort(NamedTuple):
    """A switch port that connects to an enabled router port, reduced to the fields that flows need."""

    uuid: str
    name: str
    switch: str
    """The switch's uuid."""
    port: str
    """The router port's uuid."""
    redirect: str | None
    """The name of its chassis-redirect port, if there is one."""
    is_shared: bool
    """Whether the switch also has ports that do not connect to a router, such as VM ports."""

    @property
    def json(self) -> str:
        """The port's name, quoted for matches and actions."""
        return quoted(self.name)


def peer_port_of(db: Engine, ref: str) -> PeerPort | None:
    """The switch port that connects to a router port."""
    port = router_port(db, ref)
    side = switch_port(db, port.peer) if port and port.peer and port.enabled else None
    return make_peer_port(db, side, ref) if side else None


def make_peer_port(db: Engine, side: SwitchPort, port: str) -> PeerPort:
    """The `PeerPort` for the switch port `side`, which connects to the router port with UUID `port`."""
    return PeerPort(
        side.uuid,
        side.name,
        side.switch,
        port,
        redirect_port_of(db, side.uuid),
        has_other_than_routers(db, side.switch),
    )


def _by_router(db: Engine, ref: str) -> Iterator[tuple[str, PeerPort]]:
    port = router_port(db, ref)
    side = peer_port_of(db, ref)
    if port is not None and side is not None:
        yield port.router, side


SIDES = index((LogicalRouterPort, _by_router))
"""The switch ports that connect to a router, by router."""
