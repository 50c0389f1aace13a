"""Flows that find the next hop's MAC address: in the northbound database, in MAC_Binding, or by ARP or ND."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.addresses import Network, any_of
from pyovn.northd.flow import NEXT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.places import Placed
from pyovn.northd.registers import IS_IPV4_NEXT_HOP, NEXT_HOP_IPV4, NEXT_HOP_IPV6, SOURCE_IPV4
from pyovn.northd.router.networks import in_network
from pyovn.northd.router.traits import Routing
from pyovn.northd.topology import SIDES, RouterPort, SwitchPort, router, router_port, switch_port
from pyovn.query import Engine, cross, index, some
from pyovn.schemas.nb import LogicalSwitchPort
from pyovn.schemas.nb_settings import RouterOptions

RESOLVE = Stage.LR_IN_ARP_RESOLVE
REQUEST = Stage.LR_IN_ARP_REQUEST
SILENT_TYPES = ("router", "virtual")
"""Switch port types whose `addresses` are not used to resolve next hops."""

UNRESOLVED = "eth.dst == 00:00:00:00:00:00"


def resolution(db: Engine, traits: Routing) -> Iterator[Flow]:
    """Unknown next hops are looked up in MAC_Binding, and resolved by ARP or ND if they are not there."""
    # Skip resolution for multicast, whose MAC address follows from the IP address.
    yield Flow(RESOLVE, 500, "ip4.mcast || ip6.mcast", NEXT)
    yield Flow(RESOLVE, 1, f"{IS_IPV4_NEXT_HOP} == 1", f"get_arp(outport, {NEXT_HOP_IPV4}); {NEXT}")
    yield Flow(RESOLVE, 1, f"{IS_IPV4_NEXT_HOP} == 0", f"get_nd(outport, {NEXT_HOP_IPV6}); {NEXT}")
    arp = (
        f"arp {{ eth.dst = ff:ff:ff:ff:ff:ff; arp.spa = {SOURCE_IPV4}; arp.tpa = {NEXT_HOP_IPV4}; arp.op = 1; "
        f"output; }}; {NEXT}"
    )
    yield Flow(REQUEST, 100, f"{UNRESOLVED} && {IS_IPV4_NEXT_HOP} == 1", arp, meter=traits.meter("arp-resolve"))
    solicitation = f"nd_ns {{ nd.target = {NEXT_HOP_IPV6}; output; }}; {NEXT}"
    meter = traits.meter("nd-ns-resolve")
    yield Flow(REQUEST, 100, f"{UNRESOLVED} && {IS_IPV4_NEXT_HOP} == 0", solicitation, meter=meter)


def _attached(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    port = switch_port(db, ref)
    if port is not None and port.peer is not None:
        yield port.switch, port.peer


ATTACHED = index((SIDES, _attached))
"""The UUIDs of the router ports attached to a switch, by switch UUID."""


NEIGHBORS = some(LogicalSwitchPort, lambda row: row.type not in SILENT_TYPES)
"""Switch ports whose VMs are neighbors of routers."""


def vm_resolution(db: Engine, port: SwitchPort) -> Iterator[tuple[str, Flow]]:
    """Yields (router UUID, flow) to resolve a VM's IP addresses, for each router on the VM's switch."""
    if not port.enabled:
        return
    for ref in ATTACHED(db, port.switch):
        egress = router_port(db, ref)
        if egress is None:
            continue
        for mac, network in _neighbors(port, egress):
            # With `redirect-type=bridged`, IPv4 addresses of VMs are resolved by ARP.
            if egress.is_bridged and not network.is_ipv6:
                continue
            match = f"outport == {egress.json} && {_register(network)} == {network.address}"
            yield egress.router, Flow(RESOLVE, 100, match, f"eth.dst = {mac}; {NEXT}", hint=port.uuid)


def _neighbors(port: SwitchPort, egress: RouterPort) -> Iterator[tuple[str, Network]]:
    """Addresses of a switch port within the router port's networks, with the MAC address."""
    networks = egress.ipv4 + egress.ipv6
    for addresses in port.addresses:
        for network in addresses.ipv4 + addresses.ipv6:
            if any(in_network(network.address, own) for own in networks):
                yield addresses.mac, network


class Learner(NamedTuple):
    """A router port that gets static flows to resolve the addresses of the other routers on its switch."""

    router: str
    port: str
    """The port's uuid."""
    json: str
    hint: str


class NeighborRouter(NamedTuple):
    """A router port as a next hop for the other routers on its switch."""

    port: str
    """The port's uuid."""
    matches: tuple[str, ...]
    """Matches for the port's addresses as next hops, one for each address family."""
    actions: str


def _learner(db: Engine, ref: str) -> Iterator[tuple[str, Learner]]:
    """A router port as a `Learner`, unless its router has `dynamic_neigh_routers`."""
    peer = switch_port(db, ref)
    port = router_port(db, peer.peer) if peer and peer.peer else None
    if peer is not None and port is not None and not learns_neighbors(db, port):
        yield peer.switch, Learner(port.router, port.uuid, port.json, port.peer or "")


def _neighbor_router(db: Engine, ref: str) -> Iterator[tuple[str, NeighborRouter]]:
    peer = switch_port(db, ref)
    port = router_port(db, peer.peer) if peer and peer.peer else None
    if peer is not None and port is not None:
        yield (
            peer.switch,
            NeighborRouter(port.uuid, tuple(_next_hop_matches(port, " ")), f"eth.dst = {port.mac}; {NEXT}"),
        )


def _pair_flows(learner: Learner, neighbor: NeighborRouter) -> Iterator[Placed]:
    """The flows by which one router port resolves the IP addresses of another."""
    if learner.port == neighbor.port:
        return
    for is_next_hop in neighbor.matches:
        flow = Flow(RESOLVE, 100, f"outport == {learner.json} && {is_next_hop}", neighbor.actions, learner.hint)
        yield Placed(learner.router, flow)


ROUTER_PAIRS = cross(index((SIDES, _learner)), index((SIDES, _neighbor_router)), _pair_flows)
"""The flows that resolve next hops for each pair of router ports on the same switch."""


def peer_resolution(db: Engine, port: RouterPort) -> Iterator[tuple[str, Flow]]:
    """Yields (router UUID, flow) for the directly connected peer router to resolve this port's addresses."""
    other = router_port(db, port.peer_router_port) if port.peer_router_port else None
    if other is None:
        return
    for is_next_hop in _next_hop_matches(port, ""):
        match = f"outport == {other.json} && {is_next_hop}"
        yield other.router, Flow(RESOLVE, 100, match, f"eth.dst = {port.mac}; {NEXT}", hint=port.uuid)


def learns_neighbors(db: Engine, port: RouterPort) -> bool:
    """Whether the port's router has `dynamic_neigh_routers`."""
    own_router = router(db, port.router)
    return own_router is not None and RouterOptions.dynamic_neigh_routers(own_router.options)


def _next_hop_matches(port: RouterPort, blank: str) -> Iterator[str]:
    """Matches for a port's addresses as next hops, one for each family.

    `blank` reproduces upstream's spacing after the IPv4 register.
    """
    for networks, space in ((port.ipv4, blank), (port.ipv6, " ")):
        if networks:
            yield f"{_register(networks[0])}{space}== {any_of(networks)}"


def _register(network: Network) -> str:
    return NEXT_HOP_IPV6 if network.is_ipv6 else NEXT_HOP_IPV4
