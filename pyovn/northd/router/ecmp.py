"""ECMP routes.

A hash chooses the next hop; with `ecmp_symmetric_reply`, replies return through the request's previous hop.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.addresses import parse_network
from pyovn.northd.allotted import PortKey, RoutingNumber
from pyovn.northd.flow import DROP, NEXT, Flow, quoted
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import ECMP_GROUP, ECMP_MEMBER, ECMP_SYMMETRIC, SOURCE_IPV4, SOURCE_IPV6
from pyovn.northd.router.connected import ROUTING
from pyovn.northd.router.route import Destination, Route
from pyovn.northd.router.routes import ROUTES_TO, family, is_group, registers, route_match, route_priority, routes_to
from pyovn.northd.southbound.datapaths import KeyRequest
from pyovn.northd.topology import RouterPort, gateway_chassis
from pyovn.query import Engine, each

PORTS = ("tp_src", "tp_dst")
"""Selection fields that only some protocols have."""
WITH_PORTS = ("tcp", "udp", "sctp")

REPLY_PORT = "ct_mark.ecmp_reply_port"


def _group(db: Engine, destination: Destination) -> Iterator[KeyRequest]:
    routes = routes_to(db, destination)
    if is_group(destination, routes):
        yield KeyRequest(f"{destination.router} routes", owner(destination), 0)
        yield from (KeyRequest(owner(destination), route.uuid, 0) for route in routes)


GROUPS = each((ROUTES_TO, _group))
"""Requests for numbers: a group id for each ECMP group, and a member id for each of its routes."""


def owner(destination: Destination) -> str:
    """The key of the `RoutingNumber` row that holds the id of a destination's ECMP group."""
    return " ".join(map(str, destination))


def group_flows(db: Engine, destination: Destination) -> Iterator[Flow]:
    """Flows for a destination with several next hops."""
    routes = routes_to(db, destination)
    allotted = db.get(RoutingNumber, owner(destination))
    if allotted is None or not is_group(destination, routes):
        return

    # Sort the routes by their assigned numbers, so that the order is stable and existing connections keep their next
    # hop.
    routes = tuple(sorted(routes, key=lambda route: _member_number(db, route)))
    number = allotted.key
    fields = _common_fields(routes)
    protocols: tuple[str, ...] = ("",)
    if not fields.isdisjoint(PORTS):
        protocols += WITH_PORTS

    for protocol in protocols:
        match = route_match(db, destination)
        if protocol and len(routes) > 1:
            match += f" && {protocol}"
        priority = route_priority(destination)
        if protocol:
            priority += 1
        actions = _select_actions(number, len(routes), _hash_fields(fields, protocol))
        yield Flow(ROUTING, priority, match, actions)
        if gateway_chassis(db, destination.router) and all(route.port for route in routes):
            yield from _symmetric_reply_flows(db, routes, match)
    yield from _member_flows(number, routes)


def _member_number(db: Engine, route: Route) -> int:
    allotted = db.get(RoutingNumber, route.uuid)
    return allotted.key if allotted else 0


def _common_fields(routes: tuple[Route, ...]) -> frozenset[str]:
    """The `selection_fields` that all routes of the ECMP group have in common. L4 ports imply `ip_proto`."""
    field_sets = [set(route.selection_fields) for route in routes]
    for fields in field_sets:
        if not fields.isdisjoint(PORTS):
            fields.add("ip_proto")
    return frozenset(set.intersection(*field_sets))


def _hash_fields(fields: frozenset[str], protocol: str) -> str:
    """The value of `hash_fields` for a `select` action, with L4 ports named for `protocol`."""
    names = {name for name in fields if name not in PORTS}
    if protocol:
        names |= {name.replace("tp_", f"{protocol}_") for name in fields if name in PORTS}
    return ",".join(sorted(names))


def _select_actions(number: int, members: int, fields: str) -> str:
    numbers = ", ".join(str(member) for member in range(1, members + 1))
    if members == 1:
        selection = f"1; {NEXT}"
    elif fields:
        selection = f'select(values=({numbers}); hash_fields="{fields}");'
    else:
        selection = f"select({numbers});"
    return f"ip.ttl--; flags.loopback = 1; {ECMP_GROUP} = {number}; {ECMP_MEMBER} = {selection}"


def _member_flows(number: int, routes: tuple[Route, ...]) -> Iterator[Flow]:
    """Flows that map the chosen member id to a next hop. If any route discards, the whole group does."""
    discards = any(route.port is None for route in routes)
    for member, route in enumerate(routes, start=1):
        symmetric = f"{ECMP_SYMMETRIC} = 1; " if route.symmetric else ""
        match = f"{ECMP_GROUP} == {number} && {ECMP_MEMBER} == {member}"
        actions = DROP if discards else f"{registers(route)}{family(route)}{symmetric}{NEXT}"
        yield Flow(Stage.LR_IN_IP_ROUTING_ECMP, 100, match, actions, hint=route.uuid)


def _symmetric_reply_flows(db: Engine, routes: tuple[Route, ...], match: str) -> Iterator[Flow]:
    """`ecmp_symmetric_reply`: a gateway router sends replies out of the port by which their connection came in."""
    by_port = {route.port.name: route for route in reversed(routes) if route.port and route.symmetric}
    for name, route in sorted(by_port.items()):
        allotted = db.get(PortKey, name)
        if allotted is not None and route.port is not None and route.source is not None:
            yield from _port_reply_flows(route, route.port, match, allotted.key)


def _port_reply_flows(route: Route, port: RouterPort, match: str, key: int) -> Iterator[Flow]:
    destination = route.destination
    ip = "ip6" if ":" in destination.network else "ip4"
    end = "dst" if destination.by_source else "src"
    is_request = f"inport == {port.json} && {ip}.{end} == {_shortest(destination.network)}"
    # Record the previous hop's MAC address and the ingress port in conntrack, for the replies.
    yield Flow(Stage.LR_IN_DEFRAG, 100, is_request, "ct_next;", hint=route.uuid)
    yield Flow(Stage.LR_IN_DEFRAG, 100, match, "ct_next;", hint=route.uuid)
    commit = f"ct_commit {{ ct_label.ecmp_reply_eth = eth.src; {REPLY_PORT} = {key};}}; {NEXT}"
    yield Flow(Stage.LR_IN_ECMP_STATEFUL, 100, f"{is_request} && (ct.new || ct.est)", commit, hint=route.uuid)

    is_reply = f"{REPLY_PORT} == {key}"
    assert route.source is not None
    register = SOURCE_IPV6 if route.source.is_ipv6 else SOURCE_IPV4
    source = f"{register} = {route.source.address}; "
    route_back = f"ip.ttl--; flags.loopback = 1; eth.src = {port.mac}; {source}outport = {port.json}; {NEXT}"
    yield Flow(ROUTING, 10300, f"{is_reply} && {match}", route_back, hint=route.uuid)
    # Replies skip routing policies, and take the next hop's MAC address from conntrack.
    yield Flow(Stage.LR_IN_POLICY, 65535, is_reply, NEXT, hint=route.uuid)
    neighbor = f"push(xxreg1); xxreg1 = ct_label; eth.dst = xxreg1[32..79]; pop(xxreg1); {NEXT}"
    yield Flow(Stage.LR_IN_ARP_RESOLVE, 200, is_reply, neighbor, hint=route.uuid)


def _shortest(cidr: str) -> str:
    """A network in the syntax of a match: a single address without a prefix length."""
    network = parse_network(cidr)
    return network.address if network and network.is_host else cidr


def symmetric_replies(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """For `ecmp_symmetric_reply`: store the neighbor and the ingress port in conntrack, for the replies."""
    for name in (port.name, port.redirect):
        allotted = db.get(PortKey, name) if name else None
        if name and allotted is not None:
            match = f"{ECMP_SYMMETRIC} == 1 && ip && outport == {quoted(name)}"
            commit = f"ct_commit {{ ct_label.ecmp_reply_eth = eth.dst; {REPLY_PORT} = {allotted.key};}}; output;"
            yield Flow(Stage.LR_IN_ECMP_STATEFUL_EGR, 100, match, commit)
