"""External addresses with `add_route`: other routers on the same switch get routes to them.

These NAT addresses and VIPs need not be in any port's network. The other routers send packets for them to the port that
answers for the address, and get flows that resolve its MAC address.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.addresses import Network, parse_network
from pyovn.northd.flow import NEXT, Flow
from pyovn.northd.load_balancers import balancer, holders
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import IS_IPV4_NEXT_HOP, NEXT_HOP_IPV4, SOURCE_IPV4, SOURCE_IPV6
from pyovn.northd.router.connected import CONNECTED, priority, route_flows
from pyovn.northd.router.nat import OWN, any_port_responds, nat
from pyovn.northd.router.resolve import ATTACHED, learns_neighbors
from pyovn.northd.topology import RouterPort, gateway_chassis, router_port, switch_port
from pyovn.query import Engine, index
from pyovn.schemas.nb import NAT, LoadBalancer, LogicalRouter
from pyovn.schemas.nb_settings import LoadBalancerOptions


def _nat_rules(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    rule = nat(db, ref)
    if rule is not None and rule.routable and rule.translates_destinations and not rule.external.is_ipv6:
        yield rule.router, ref
        if rule.port is not None:
            yield rule.port.uuid, ref


_NAT_RULES = index((NAT, _nat_rules))
"""The UUIDs of the NAT rules with `add_route`, by router UUID and also by the UUID of their gateway port."""


def _vips(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    lb = balancer(db, ref)
    if lb is None or not lb.has(LoadBalancerOptions.add_route):
        return
    for vip in lb.vips:
        if not vip.seen.is_ipv6:
            yield from ((router, vip.seen.address) for router in holders(db, ref, LogicalRouter))


_VIPS = index((LoadBalancer, _vips))
"""IPv4 VIPs of a router with `add_route`."""


class AddressGroup(NamedTuple):
    """Routable external addresses that resolve to the same MAC address."""

    mac: str
    addresses: tuple[str, ...]


def _address_groups(db: Engine, port: RouterPort) -> Iterator[AddressGroup]:
    """The `add_route` addresses behind a router port, grouped by MAC address.

    Each distributed NAT rule has its own MAC address; other rules and VIPs use the port's.
    """
    central = []
    owner = port.router if any_port_responds(db, port.router) else port.uuid
    for ref in _NAT_RULES(db, owner):
        rule = nat(db, ref)
        if rule is None:
            continue
        if rule.mac:
            yield AddressGroup(rule.mac, (rule.external.address,))
        elif port.uuid not in OWN(db, (rule.router, rule.external.address)):
            central.append(rule.external.address)
    central += _VIPS(db, port.router)
    if central:
        yield AddressGroup(port.mac, tuple(central))


def routes(db: Engine, port: RouterPort) -> Iterator[tuple[str, Flow]]:
    """Yields (router UUID, flow) to route the port's `add_route` addresses from the other routers on its switch."""
    peer = switch_port(db, port.peer) if port.peer else None
    if peer is None:
        return
    for group in _address_groups(db, port):
        for ref in ATTACHED(db, peer.switch):
            other = router_port(db, ref)
            if other is not None and other.uuid != port.uuid:
                yield from ((other.router, flow) for flow in _neighbor_flows(db, port, other, group))


def _neighbor_flows(db: Engine, port: RouterPort, other: RouterPort, group: AddressGroup) -> Iterator[Flow]:
    """The flows by which the router of `other` routes and resolves some addresses behind `port`."""
    link_local = next((network for network in other.ipv6 if network.address.startswith("fe80:")), None)
    source = other.ipv4[0] if other.ipv4 else link_local
    if source is None:
        return
    if port.redirect or gateway_chassis(db, port.router):
        for address in group.addresses:
            yield from _route(db, other, source, address)
    if not learns_neighbors(db, other) and (other.redirect or gateway_chassis(db, other.router)):
        match = f"outport == {other.json} && {NEXT_HOP_IPV4} == {{{', '.join(group.addresses)}}}"
        yield Flow(Stage.LR_IN_ARP_RESOLVE, 100, match, f"eth.dst = {group.mac}; {NEXT}")


def _route(db: Engine, other: RouterPort, source: Network, address: str) -> Iterator[Flow]:
    network = parse_network(address)
    assert network is not None
    register = SOURCE_IPV6 if source.is_ipv6 else SOURCE_IPV4
    set_hop = (
        f"{NEXT_HOP_IPV4} = ip4.dst; {register} = {source.address}; eth.src = {other.mac}; outport = {other.json}; "
        f"flags.loopback = 1; {IS_IPV4_NEXT_HOP} = {int(not source.is_ipv6)}; "
    )
    match = f"ip4.dst == {network.cidr}"
    yield from route_flows(db, other, match, priority(network.prefix, CONNECTED), set_hop, hint=other.uuid)
