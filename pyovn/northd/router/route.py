"""A route: a destination and a next hop."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

from pyovn.northd import bfd
from pyovn.northd.addresses import Network, number_of
from pyovn.northd.router.networks import in_network, ports_towards
from pyovn.northd.topology import RouterPort, router_port, router_port_named, switch_port, wires
from pyovn.query import Engine


class Destination(NamedTuple):
    """The prefix, table and origin of a route; routes that share them can form an ECMP group."""

    router: str
    table: str
    """The route table's name, empty for the main one."""
    network: str
    """The prefix, as `NETWORK/LEN`."""
    by_source: bool
    origin: int
    """`CONNECTED`, `STATIC` or `LEARNED`, for the priority."""


@dataclass(frozen=True, slots=True)
class Route:
    """A route with a usable next hop."""

    uuid: str
    destination: Destination
    next_hop: str | None
    """None for a discard route, or if the packet's destination is the next hop."""
    port: RouterPort | None
    """The egress port; None for a discard route."""
    source: Network | None
    """The router's address towards the next hop; None for a discard route, or if the port has no address of that
    family.
    """
    symmetric: bool = False
    """`ecmp_symmetric_reply` is set."""
    selection_fields: tuple[str, ...] = ()
    """Packet fields that choose among several next hops."""
    session: bfd.Session | None = None
    """The BFD session that watches the next hop."""

    @property
    def is_ipv6(self) -> bool:
        """Whether the next hop is IPv6; without a next hop, whether the destination is."""
        return ":" in (self.next_hop or self.destination.network)


def egress_towards(
    db: Engine, router: str, output_port: str | None, next_hop: str | None, ipv6: bool
) -> tuple[RouterPort, Network] | None:
    """The router port through which a next hop is reached, and its source address for it; None if there is none."""
    if output_port:
        ref = router_port_named(db, output_port)
        port = router_port(db, ref) if ref else None
        source = source_towards(port, next_hop, ipv6=ipv6) if port else None
        return (port, source) if port and source else None
    if not next_hop:
        return None
    ports = ports_towards(db, router, next_hop)
    if len(ports) > 1 and is_link_local(next_hop):
        ports = uplinks(db, ports) or ports
    for port in ports:
        source = _network_containing(_networks(port, next_hop, ipv6), next_hop)
        if source:
            return port, source
    return None


def is_link_local(address: str) -> bool:
    """Whether an address is in fe80::/64, which every router port has."""
    return ":" in address and number_of(address) >> 64 == 0xFE80 << 48


def uplinks(db: Engine, ports: list[RouterPort]) -> list[RouterPort]:
    """The ports that lead to a physical network.

    If some of them have gateway chassis, only these, because tenants can be on VLANs too.
    """
    physical = []
    for port in ports:
        peer = switch_port(db, port.peer) if port.peer else None
        if peer is not None and wires(db, peer.switch):
            physical.append(port)
    return [port for port in physical if port.redirect] or physical


def source_towards(port: RouterPort, next_hop: str | None, *, ipv6: bool) -> Network | None:
    """The port's address in the next hop's network, or else its first address of that IP version."""
    networks = _networks(port, next_hop, ipv6)
    return _network_containing(networks, next_hop) or next(iter(networks), None)


def _networks(port: RouterPort, next_hop: str | None, ipv6: bool) -> tuple[Network, ...]:
    """The port's networks of the next hop's family."""
    if next_hop:
        ipv6 = ":" in next_hop
    return port.ipv6 if ipv6 else port.ipv4


def _network_containing(networks: tuple[Network, ...], next_hop: str | None) -> Network | None:
    """The first of `networks` that contains the next hop, or None."""
    return next((network for network in networks if next_hop and in_network(next_hop, network)), None)
