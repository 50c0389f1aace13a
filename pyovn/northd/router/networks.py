"""An index of router ports by network, to find the port for an address without reading all ports of a router."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.addresses import Network, number_of
from pyovn.northd.topology import RouterPort, router_port
from pyovn.query import Engine, index, projection, query
from pyovn.schemas.nb import LogicalRouter, LogicalRouterPort

EVERY_ROUTER = ""
"""The value for `router` that selects the ports of all routers."""


def in_network(address: str, network: Network) -> bool:
    """Whether an address is in a network of the same family."""
    if (":" in address) is not network.is_ipv6:
        return False
    shift = _bits(network.is_ipv6) - network.prefix
    return number_of(address) >> shift == number_of(network.address) >> shift


def _bits(ipv6: bool) -> int:
    return 128 if ipv6 else 32


NetworkKey = tuple[str, bool, int, int]
"""(router UUID, is IPv6, prefix length, network bits)."""


def _key(router: str, address: str, ipv6: bool, length: int) -> NetworkKey:
    host_bits = _bits(ipv6) - length
    return router, ipv6, length, number_of(address) >> host_bits


def _ports(db: Engine, ref: str) -> Iterator[tuple[NetworkKey, tuple[str, str]]]:
    port = router_port(db, ref)
    if port is None:
        return
    for network in port.ipv4 + port.ipv6:
        for router in (port.router, EVERY_ROUTER):
            yield _key(router, network.address, network.is_ipv6, network.prefix), (port.name, ref)


def _lengths(db: Engine, ref: str) -> Iterator[tuple[tuple[str, bool], int]]:
    port = router_port(db, ref)
    if port is None:
        return
    for network in port.ipv4 + port.ipv6:
        for router in (port.router, EVERY_ROUTER):
            yield (router, network.is_ipv6), network.prefix


_PORTS = index((LogicalRouterPort, _ports))
_LENGTHS = index((LogicalRouterPort, _lengths))


def ports_towards(db: Engine, router: str, address: str) -> list[RouterPort]:
    """The ports of a router (or of `EVERY_ROUTER`) whose networks contain an address, sorted by name."""
    ipv6 = ":" in address
    names_and_refs: set[tuple[str, str]] = set()
    for length in _LENGTHS(db, (router, ipv6)):
        names_and_refs.update(_PORTS(db, _key(router, address, ipv6, length)))
    return [port for _, ref in sorted(names_and_refs) if (port := router_port(db, ref)) is not None]


@projection
def _ports_of(db: Engine, router: str) -> tuple[str, ...]:
    row = db.get(LogicalRouter, router)
    return row.ports if row else ()


@query
def inner_networks(db: Engine, router: str) -> tuple[Network, ...]:
    """The networks of a router's ports, without those of its gateway ports."""
    ports = filter(None, (router_port(db, ref) for ref in _ports_of(db, router)))
    return tuple(network for port in ports if not port.redirect for network in port.ipv4 + port.given_ipv6)
