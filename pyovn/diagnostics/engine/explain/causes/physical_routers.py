"""Finds the rows that contradict the physical routers which the user has stated.

Without them, any next hop and VLAN is taken to work. With them, it is a fault if a route has the next hop 172.16.0.9
while the only stated router has 172.16.0.1, or if a localnet port has VLAN 100 while that router is on VLAN 200.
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
    if not leg.arrived or port is None or port.kind != "localnet":
        return
    is_from_vm_on_switch = not leg.port.kind and leg.port.datapath == port.datapath
    if not is_from_vm_on_switch:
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
    """The causes if a stated router has a next hop on the network of a localnet port, but not on its VLAN."""
    network = question.network
    name, vlan = network.segment(port)
    for router in network.outside.router:
        for own in router.interfaces:
            if joined(network, own.network) != joined(network, name) or own.address.partition("/")[0] != hop:
                continue
            if own.vlan:
                where = f"on VLAN {own.vlan}"
                words = ["set", "Logical_Switch_Port", port.name, f"tag_request={own.vlan}"]
            else:
                where = "without a VLAN"
                words = ["clear", "Logical_Switch_Port", port.name, "tag_request", "tag"]
            fact = f"{called(port)} leads to {segment_name((name, vlan))}, but the physical router {router.name}"
            row = Row("Logical_Switch_Port", port.name, "tag_request")
            yield Fault(f"{fact} has {hop} {where}", row, (nbctl(*words, joins=True),))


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
    routers = network.routers(port.datapath)
    has_answered = any((address.ip, address.ipv6) in network.mac_bindings(each.name) for each, _ in routers)
    if has_answered or hop in stated_machines(network):
        return
    gateways = sorted({str(own) for own in external_gateways(network, port.datapath) if own.ipv6 == address.ipv6})
    on_link = [gateway for gateway in gateways if any(own.covers(address_of(gateway)) for _, own in routers)]

    for step in reversed(leg.tables):
        if step.stage not in ROUTING:
            continue
        route = question.of_router(step, nb.LogicalRouterStaticRoute, "static_routes")
        if route is None or route.nexthop != hop:
            continue
        title = f"{hop}, the next hop of {called(step.datapath)}'s route {route.ip_prefix}"
        fact = f"{title}, is not an address of a physical router"
        if gateways:
            fact += f"; they have {some_of(gateways)}"
        remedy: tuple[Fix, ...] = ()
        if on_link:
            new_hop = on_link[0] if len(on_link) == 1 else Blank("NEXTHOP", on_link)
            remedy = (nbctl("set", ROUTE, route.uuid, "nexthop=" + atom(new_hop)),)
        missing = missing_place(network, hop)
        yield Fault(fact, route_row(step.datapath, route), remedy, Fate.PERHAPS_LOST, missing=missing)
        return
