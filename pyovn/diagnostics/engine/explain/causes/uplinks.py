"""Explains a loss by a fault between a router and its physical network, which the trace of the packet does not show by
itself.

For example, a request for a floating IP gets no ARP reply, because the router's port has lost its link to the provider
network. The trace shows only the silence. So the router that owns the address is looked up, and its port is checked
along its chain: the router, its link to a switch, that switch's localnet port, and the VLAN.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fate, Fault
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.attachments import lacks_localnet, without_localnet
from pyovn.diagnostics.engine.explain.causes.machines import port_faults
from pyovn.diagnostics.engine.explain.causes.new_links import is_meant_as_uplink
from pyovn.diagnostics.engine.explain.causes.outside import without_gateway
from pyovn.diagnostics.engine.explain.causes.physical_routers import on_other_vlan
from pyovn.diagnostics.engine.explain.causes.route_commands import nat_rules, static_routes
from pyovn.diagnostics.engine.explain.causes.router_ports import disabled_router, unlinked
from pyovn.diagnostics.engine.explain.causes.router_rows import (
    covers,
    free_ports,
    has_address,
    router_of,
    routes_of,
    subnet_of,
)
from pyovn.diagnostics.engine.explain.causes.unused_routes import ROUTE, unreachable_next_hop
from pyovn.diagnostics.engine.explain.packet_trace import Leg
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.model.endpoints.translations import is_inside_address, translating
from pyovn.diagnostics.model.network.addresses import is_within
from pyovn.diagnostics.model.network.view import datapath_of
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.routers import stated_routers
from pyovn.schemas import nb, sb


def _link_faults(question: Question, port: nb.LogicalRouterPort) -> Iterator[Fault]:
    """The faults of the first broken part of the chain from a router port to its physical network."""
    network = question.network
    binding = question.network.port(port.name)
    side = network.peer(binding) if binding else None
    if cause := disabled_router(question, port):
        yield cause
    elif side is None:
        yield from (unlinked(question, row) for row in free_ports(question) if row.uuid == port.uuid)
    elif lacks_localnet(question, network.datapath(side.datapath)):
        yield without_localnet(question, network.datapath(side.datapath))
    elif (localnets := network.localnets(side.datapath)) and (router := router_of(question, port)):
        yield from port_faults(question, side)
        if not stated_routers(network, side.datapath):
            for hop in sorted({route.nexthop for route in routes_of(question, router) if covers(port, route.nexthop)}):
                yield from on_other_vlan(question, localnets[0], hop)


def disabled_owner(question: Question) -> Iterator[Fault]:
    """The cause if a request for a NAT address is lost, and the router that has the rule is disabled, or its port for
    that address is.
    """
    northbound = question.northbound
    goal = question.goal
    if goal.port is not None or not goal.addresses or (question.there and question.there.arrived):
        return
    address = goal.addresses[0]
    routers = [
        row
        for rule in northbound.where(nb.NAT, "external_ip", address)
        for row in northbound.where(nb.LogicalRouter, "nat", rule.uuid)
    ]
    ports = northbound.among(nb.LogicalRouterPort, "_uuid", [uuid for row in routers for uuid in row.ports])
    causes = [disabled_router(question, port) for port in ports if covers(port, address)]
    if all(causes):
        yield from (
            replace(cause, sentence=f"{address} is a NAT address, but {cause.sentence}") for cause in causes if cause
        )


def cut_off_router(question: Question) -> Iterator[Fault]:
    """The causes if a request for a router's address, NAT address or VIP does not get to that router, which has lost
    its port.
    """
    network = question.network
    there = question.there
    goal = question.goal
    if not is_inside_address(network, goal) or (there and (there.arrived or there.is_refused)):
        return
    address = goal.addresses[0]
    northbound = question.northbound
    visited = {step.datapath.northbound for step in there.tables} if there and there.resolved else set()
    owners = {network.datapath(each).northbound for each in translating(network, address)}
    for rule in northbound.where(nb.NAT, "external_ip", address):
        owners |= {row.uuid for row in northbound.where(nb.LogicalRouter, "nat", rule.uuid, columns="")}
    for port in northbound.where(nb.LogicalRouterPort):
        row = router_of(question, port) if covers(port, address) else None
        if row and row.uuid not in visited and (row.uuid in owners or has_address(port, address)):
            for cause in _link_faults(question, port):
                yield replace(cause, sentence=f"{address} belongs to router {row.name}, but {cause.sentence}")

    # A deleted port has left no row with the subnet, but the routes that used it remain.
    subnet = str(subnet_of(address))
    for router in map(datapath_of, network.southbound.where(sb.DatapathBinding)):
        if not router.is_router or router.northbound not in owners - visited:
            continue
        for route in static_routes(question, router):
            fault = unreachable_next_hop(question, router, route) if is_within(route.nexthop, subnet) else None
            if fault and fault.row and fault.row.table != ROUTE:
                yield replace(fault, sentence=f"{address} belongs to router {called(router)}, but {fault.sentence}")


def uplink_faults(question: Question) -> Iterator[Fault]:
    """The faults of the uplinks that the routers on a request's path have in the subnet of its destination."""
    there = question.there
    northbound = question.northbound
    if there is None or not there.resolved:
        return
    yield from _without_gateways(question, there)
    passed = sorted({step.datapath.northbound for step in there.tables if step.datapath.is_router})
    for router in northbound.among(nb.LogicalRouter, "_uuid", passed):
        for port in northbound.among(nb.LogicalRouterPort, "_uuid", router.ports):
            if covers(port, there.destination) and is_meant_as_uplink(question, port):
                yield from _link_faults(question, port)


def _without_gateways(question: Question, leg: Leg) -> Iterator[Fault]:
    """The causes for the ports on a path at which a router has NAT rules for a physical network, but no gateway
    chassis.
    """
    network = question.network
    steps = [step for step in leg.tables if step.datapath.is_router]
    ports = [network.port_at(step.packet[field]) for step in steps for field in (INPORT, OUTPORT)]
    for port in dict.fromkeys(filter(None, ports)):
        side = network.peer(port)
        if side is None or not network.localnets(side.datapath):
            continue
        row = question.northbound.named(nb.LogicalRouterPort, port.name)
        router = network.datapath(port.datapath)
        if row and any(covers(row, rule.external_ip) for rule in nat_rules(question, router)):
            fact = f"{called(router)} has a NAT rule at {port.name}"
            if cause := without_gateway(question, router.uuid, side.datapath, fact):
                yield cause


def answered_without_gateway(question: Question, leg: Leg) -> Iterator[Fault]:
    """The cause if a router gets a ping from a physical network on the port for its NAT rules, but no host is the
    gateway there. Any number of hosts may answer, and the physical switches may still send the ping to a former
    gateway.
    """
    if not leg.arrived or not leg.is_answered_by_router:
        return
    if any(question.network.localnet_at(step.packet[INPORT]) for step in leg.tables):
        for cause in _without_gateways(question, leg):
            port = question.northbound.named(nb.LogicalRouterPort, cause.row.name) if cause.row else None
            if port and has_address(port, leg.destination):
                yield replace(cause, fate=Fate.PERHAPS_LOST)
