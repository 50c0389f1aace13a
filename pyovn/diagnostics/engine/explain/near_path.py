"""Chooses the northbound rows that may have to do with a lost packet, so that only those are checked for mistakes.

For example, a packet from vm1 to 10.0.2.2 is lost in the router r1:

    The ports of the path    r1-web, web-r1 and vm1, and the receiver's port
    r1                       its policies; its routes, NAT rules and ports for the packet's addresses; the router itself
    The switch web           its links to routers and physical networks; the switch itself

The other VMs of web, and r1's routes for other prefixes, are left out. So are all other switches and routers.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Row
from pyovn.diagnostics.engine.explain.causes.route_commands import nat_rules, static_routes
from pyovn.diagnostics.engine.explain.causes.router_rows import covers
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.network.addresses import is_within, parse_address
from pyovn.diagnostics.model.network.balancers import balancers_of, without_port
from pyovn.diagnostics.model.network.view import MACHINES, PAIRED
from pyovn.ovsdb.row import Table, tables_of
from pyovn.schemas import nb

type Key = tuple[type[Table], str]
"""A row's table and UUID."""


def rows_near(question: Question) -> Iterator[Key]:
    """The rows near the path, those first that are close to its end. A row may come several times."""
    addresses = addresses_on_path(question)
    yield from ((nb.NAT, row.uuid) for row in rules_for_destination(question))
    for port in ports_on_path(question):
        yield from key_of_port(question, port)
    for datapath in datapaths_on_path(question):
        if datapath.is_router:
            yield from _rows_of_router(question, datapath, addresses)
        else:
            yield from _rows_of_switch(question, datapath)
        yield from ((nb.LoadBalancer, row.uuid) for row in balancers_for(question, datapath, addresses))


def key_of_row(question: Question, row: Row | None) -> Iterator[Key]:
    """The northbound row that a cause names, if it exists."""
    table = tables_of(nb).get(row.table) if row else None
    if row is None or table is None:
        return
    if row.uuid:
        yield table, row.uuid
    elif table in (nb.LogicalSwitchPort, nb.LogicalRouterPort):
        yield from ((table, each.uuid) for each in question.northbound.where(table, "name", row.name))


def key_of_port(question: Question, port: LogicalPort) -> Iterator[Key]:
    is_of_router = question.network.datapath(port.datapath).is_router
    table = nb.LogicalRouterPort if is_of_router else nb.LogicalSwitchPort
    yield from ((table, row.uuid) for row in question.northbound.where(table, "name", port.name))


def addresses_on_path(question: Question) -> list[str]:
    """The IP addresses that the request and the reply have at both ends of their paths."""
    addresses = list(question.goal.family(ipv6=question.ipv6)[:1])
    for leg in question.legs:
        addresses += leg.source, leg.destination, leg.seen_source, leg.seen_destination
    return list(dict.fromkeys(filter(None, addresses)))


def ports_on_path(question: Question) -> list[LogicalPort]:
    """The ports that the packets have passed, the last one first, with their peers. The ports of both ends follow."""
    network = question.network
    ports: list[LogicalPort | None] = []
    for leg in reversed(question.legs):
        for step in reversed(leg.tables):
            ports += network.port_at(step.packet[OUTPORT]), network.port_at(step.packet[INPORT])
    ports += question.goal.port, question.start.port
    found: list[LogicalPort | None] = []
    for port in dict.fromkeys(filter(None, ports)):
        found += port, network.peer(port)
    return list(dict.fromkeys(filter(None, found)))


def datapaths_on_path(question: Question) -> list[Datapath]:
    """The switches and routers of `ports_on_path`, in that order."""
    uuids = dict.fromkeys(port.datapath for port in ports_on_path(question))
    return [question.network.datapath(uuid) for uuid in uuids]


def rules_for_destination(question: Question) -> list[nb.NAT]:
    """The NAT rules for the address that was asked about, also those of routers that the packet has not reached."""
    if question.goal.port:
        return []
    return question.northbound.among(nb.NAT, "external_ip", question.goal.addresses)


def rules_for(question: Question, router: Datapath, addresses: list[str]) -> Iterator[nb.NAT]:
    for rule in nat_rules(question, router):
        if _may_cover(rule.external_ip, addresses) or _may_cover(rule.logical_ip, addresses):
            yield rule


def routes_for(question: Question, router: Datapath, addresses: list[str]) -> Iterator[nb.LogicalRouterStaticRoute]:
    return (route for route in static_routes(question, router) if _may_cover(route.ip_prefix, addresses))


def balancers_for(question: Question, datapath: Datapath, addresses: list[str]) -> Iterator[nb.LoadBalancer]:
    """The load balancers of a switch or router that have one of the addresses as a VIP."""
    if question.goal.port:
        return
    attached = sorted(balancers_of(question.network, datapath.uuid))
    for row in question.northbound.among(nb.LoadBalancer, "_uuid", attached):
        if any(without_port(vip) in addresses for vip in row.vips):
            yield row


def _may_cover(prefix: str, addresses: list[str]) -> bool:
    """Whether a prefix has one of the addresses, or does not parse."""
    return parse_address(prefix) is None or any(is_within(address, prefix) for address in addresses)


def _rows_of_router(question: Question, router: Datapath, addresses: list[str]) -> Iterator[Key]:
    row = question.northbound.row(nb.LogicalRouter, router.northbound)
    if row is None:
        return
    routes = list(routes_for(question, router, addresses))
    yield from ((nb.LogicalRouterPolicy, uuid) for uuid in row.policies)
    for route in routes:
        yield nb.LogicalRouterStaticRoute, route.uuid
        if route.bfd:
            yield nb.BFD, route.bfd
    yield from ((nb.NAT, rule.uuid) for rule in rules_for(question, router, addresses))
    neighbors = [*addresses, *(route.nexthop for route in routes)]
    for port in question.northbound.among(nb.LogicalRouterPort, "_uuid", row.ports):
        is_unreadable = any(parse_address(text) is None for text in port.networks)
        if is_unreadable or any(covers(port, address) for address in neighbors):
            yield nb.LogicalRouterPort, port.uuid
    yield nb.LogicalRouter, row.uuid


def _rows_of_switch(question: Question, switch: Datapath) -> Iterator[Key]:
    """A switch and its links.

    The links to routers count only on the switch of a VM that was asked about, because a provider network has those of
    other tenants.
    """
    ends = [port.datapath for port in (question.start.port, question.goal.port) if port]
    ports = [port for port in question.network.ports(switch.uuid) if port.kind != "chassisredirect"]
    for port in ports:
        is_link = port.kind not in MACHINES
        if is_link and (port.kind not in PAIRED or switch.uuid in ends):
            yield from key_of_port(question, port)
    for row in question.northbound.where(nb.LogicalSwitch, "_uuid", switch.northbound, columns="ports"):
        if len(row.ports) > len(ports):
            # ovn-northd has left some members out, or has given them to another switch.
            names = {port.name for port in ports}
            members = question.northbound.among(nb.LogicalSwitchPort, "_uuid", row.ports, columns="name")
            yield from ((nb.LogicalSwitchPort, member.uuid) for member in members if member.name not in names)
    yield nb.LogicalSwitch, switch.northbound
