"""Finds the rows that contradict the physical routers which the user has stated.

Without them, any next hop and VLAN is taken to work.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.fix import Blank, Fix, atom, nbctl
from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.router_ports import missing_router
from pyovn.diagnostics.engine.explain.causes.router_rows import peer_of, sides_of
from pyovn.diagnostics.engine.explain.causes.routes import nowhere_translated
from pyovn.diagnostics.engine.explain.causes.unused_routes import ROUTE, route_row
from pyovn.diagnostics.engine.explain.packet_trace import Leg
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import address_of, is_private, text_of
from pyovn.diagnostics.model.network.stages import ROUTING
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.facts import missing_place
from pyovn.diagnostics.model.outside.routers import (
    best_routes,
    connected_routers,
    external_gateways,
    is_provider_network,
    stated_machines,
    stated_routers,
)
from pyovn.diagnostics.model.outside.segments import joined, segment_name
from pyovn.northd.pipeline import Stage
from pyovn.schemas import nb


def unlike_stated_routers(question: Question, leg: Leg) -> Iterator[Fault]:
    """The causes for a packet that leaves for a physical network, where no stated router takes it."""
    network = question.network
    port = leg.departed
    if not network.outside.router or not leg.arrived or port is None or port.kind != "localnet":
        return
    resolving = [step for step in leg.tables if step.stage == Stage.LR_IN_ARP_RESOLVE]
    hop = text_of(resolving[-1].next_hop(ipv6=question.ipv6), ipv6=question.ipv6) if resolving else leg.next_hop
    if not stated_routers(network, port.datapath):
        yield from on_other_vlan(question, port, hop)
    elif all(router.complete for router in connected_routers(network, port.datapath)) and hop != leg.seen_destination:
        if hop in map(str, external_gateways(network, port.datapath)):
            yield from _private_on_internet(question, leg, port)
        elif resolving:
            yield from _to_nobody(question, leg, port, hop)


def former_gateway(question: Question, leg: Leg) -> Iterator[Fault]:
    """The cause if a VM's gateway is taken to be a physical router, although its switch has a link to a router port
    that is gone or has no address.
    """
    network = question.network
    port = leg.departed
    if (
        not leg.arrived
        or port is None
        or port.kind != "localnet"
        or port.datapath != leg.port.datapath
        or leg.port.kind
    ):
        return
    stated = [
        own.address.partition("/")[0] for router in stated_routers(network, port.datapath) for own in router.interfaces
    ]
    if leg.next_hop in (leg.destination, *stated) or is_provider_network(network, port.datapath):
        return
    peers = [peer_of(question, side) for side in sides_of(question, port.datapath)]
    if any(peer is None or not peer.networks for peer in peers):
        if cause := missing_router(question, network.datapath(port.datapath), leg.next_hop, is_next_hop=True):
            yield replace(cause, fate=Fate.PERHAPS_LOST)


def on_other_vlan(question: Question, port: LogicalPort, hop: str) -> Iterator[Fault]:
    network = question.network
    name, vlan = network.segment(port)
    for router in network.outside.router:
        for own in router.interfaces:
            if joined(network, own.network) == joined(network, name) and own.address.partition("/")[0] == hop:
                there = f"on VLAN {own.vlan}" if own.vlan else "without a VLAN"
                fact = (
                    f"{called(port)} leads to {segment_name((name, vlan))}, but the physical router {router.name} "
                    f"has {hop} {there}"
                )
                words = ("set", f"tag_request={own.vlan}") if own.vlan else ("clear", "tag_request", "tag")
                remedy = nbctl(words[0], "Logical_Switch_Port", port.name, *words[1:], joins=True)
                yield Fault(fact, Row("Logical_Switch_Port", port.name, "tag_request"), (remedy,))


def _private_on_internet(question: Question, leg: Leg, port: LogicalPort) -> Iterator[Fault]:
    """The cause if only the default route of the physical routers leads to the private destination of a request."""
    network = question.network
    address = leg.seen_destination
    missing = missing_place(network, address)
    first = stated_routers(network, port.datapath)[0]
    if leg is question.there and question.goal.port is None and missing and is_private(address):
        router, route = next(best_routes(network, first, address_of(address)))
        if route is None or not route.prefix.mask:
            fact = (
                f"no port, VIP or NAT rule has {address}, and the physical router {router.name} sends it "
                "to the internet"
            )
            yield replace(nowhere_translated(question, leg) or Fault(fact), fate=Fate.PERHAPS_LOST, missing=missing)


def _to_nobody(question: Question, leg: Leg, port: LogicalPort, hop: str) -> Iterator[Fault]:
    """The cause if the next hop of a route is no stated router or machine, and has not answered ARP either."""
    network = question.network
    address = address_of(hop)
    ports = (each.name for each, _ in network.routers(port.datapath))
    if hop in stated_machines(network) or any(
        (address.ip, address.ipv6) in network.mac_bindings(name) for name in ports
    ):
        return
    known = sorted({str(own) for own in external_gateways(network, port.datapath) if own.ipv6 == address.ipv6})
    subnets = [own for _, own in network.routers(port.datapath)]
    near = [each for each in known if any(own.covers(address_of(each)) for own in subnets)]
    for step in reversed(leg.tables):
        route = (
            question.of_router(step, nb.LogicalRouterStaticRoute, "static_routes") if step.stage in ROUTING else None
        )
        if route and route.nexthop == hop:
            fact = (
                f"{hop}, the next hop of {called(step.datapath)}'s route {route.ip_prefix}, is not an address of a "
                "physical router"
            )
            remedy: tuple[Fix, ...] = ()
            if near:
                new_hop = near[0] if len(near) == 1 else Blank("NEXTHOP", near)
                remedy = (nbctl("set", ROUTE, route.uuid, "nexthop=" + atom(new_hop)),)
            if known:
                fact += f"; they have {some_of(known)}"
            yield Fault(
                fact, route_row(step.datapath, route), remedy, Fate.PERHAPS_LOST, missing=missing_place(network, hop)
            )
            return
