"""Explains packet loss due to routing: a missing route, a routing policy, or an unreachable next hop."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.entries import entries_listing
from pyovn.catalogue.fault import Fate, Fault, Row, lost_if
from pyovn.catalogue.fix import Blank, Guess, atom, nbctl
from pyovn.catalogue.links import route_options
from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes import route_commands as commands
from pyovn.diagnostics.engine.explain.causes.attachments import (
    cut_off,
    lacks_localnet,
    unattached,
    with_missing_uplink,
    without_localnet,
)
from pyovn.diagnostics.engine.explain.causes.balancing import missing_backend
from pyovn.diagnostics.engine.explain.causes.machines import port_faults, used_by_others
from pyovn.diagnostics.engine.explain.causes.neighbors import in_port_security, no_such_address, unlisted_machine
from pyovn.diagnostics.engine.explain.causes.outside import only_for_snat
from pyovn.diagnostics.engine.explain.causes.route_commands import destination_of, network_of
from pyovn.diagnostics.engine.explain.causes.router_ports import missing_router
from pyovn.diagnostics.engine.explain.causes.unused_routes import ROUTE, route_row, unused_route
from pyovn.diagnostics.engine.explain.external_router import routed_back
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.values import OUTPORT
from pyovn.diagnostics.model.database.ports import GAP, Datapath, LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import guest_addresses, ips_of, owners
from pyovn.diagnostics.model.network.addresses import address_of, addresses_in, is_private, is_within, text_of
from pyovn.diagnostics.model.network.stages import ROUTING
from pyovn.diagnostics.model.network.view import PHYSICAL
from pyovn.diagnostics.model.network.words import called, place
from pyovn.diagnostics.model.outside.facts import lacks_route, missing_guest, missing_routes
from pyovn.diagnostics.model.outside.guests import may_use
from pyovn.diagnostics.model.outside.routers import external_gateways, stated_routers
from pyovn.diagnostics.model.outside.segments import segment_name
from pyovn.logical.uses import action_uses, match_uses
from pyovn.northd.pipeline import Stage
from pyovn.packet.address_objects import as_network
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import GlobalOptions, RouterPortOptions
from pyovn.schemas.sb_settings import PortOptions

POLICY = "Logical_Router_Policy"


def unrouted(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a drop in the routing stage."""
    router = last.datapath
    destination = destination_of(last)
    if (route := question.of_router(last, nb.LogicalRouterStaticRoute, "static_routes")) and route.nexthop == "discard":
        fact = f"the route {route.ip_prefix} of {called(router)} discards packets to {destination}"
        return Fault(fact, route_row(router, route), (commands.route_removal(question, router, route),))
    return _missing(question, leg, last, f"{called(router)} has no route to {destination}")


def unused_routes(question: Question, leg: Leg, step: TraceStep) -> Fault | None:
    """The cause if a router has a route for a packet, but does not use it."""
    for route in (*commands.routes_for(question, step), *commands.source_routes_for(question, step)):
        if cause := unused_route(question, step.datapath, route):
            is_hop_wrong = cause.row == route_row(step.datapath, route)
            return (
                replace(cause, remedy=(commands.route_change(question, leg, step, route),)) if is_hop_wrong else cause
            )
    return None


def unused_routes_on_path(question: Question) -> Iterator[Fault]:
    """The routes that the routers of a request and its reply would prefer, but do not use."""
    for leg in question.legs:
        steps = (step for step in leg.tables if step.stage == Stage.LR_IN_IP_ROUTING)
        yield from filter(None, (unused_routes(question, leg, step) for step in steps))


def _denied(question: Question, router: Datapath, destination: str) -> str:
    """A clause about the option that keeps a router on a transit switch of ovn-ic from learning a route; empty if none
    does.
    """
    network = question.network
    for row in question.northbound.where(nb.NBGlobal, columns="options"):
        entries = (GlobalOptions.ic_route_denylist(row.options) or GlobalOptions.ic_route_blacklist(row.options)).split(
            ","
        )
        covering = [entry.strip() for entry in entries if is_within(destination, entry.strip())]
        has_ic = GlobalOptions.ic_route_learn in row.options or GlobalOptions.ic_route_adv in row.options
        if not has_ic or not any(network.remote_ports(side.datapath) for side in network.peers(router.uuid)):
            continue
        if not GlobalOptions.ic_route_learn(row.options):
            return "; ovn-ic learns no routes, because NB_Global lacks options:ic-route-learn=true" * is_private(
                destination
            )
        if covering:
            return f"; ovn-ic learns no route within {covering[0]}, which is in options:ic-route-denylist of NB_Global"
    return ""


def _missing(question: Question, leg: Leg, last: TraceStep, fact: str) -> Fault:
    """Explain why a router has no usable route for a packet."""
    router = last.datapath
    destination = destination_of(last)
    table = commands.route_table(question, last)
    if cause := unused_routes(question, leg, last):
        # NAT rules show that the router has had an uplink. Without one, no other next hop would help.
        blames_route = cause.table == ROUTE
        if not blames_route or not commands.nat_rules(question, router) or commands.has_way_out(question, leg, router):
            return cause
        return replace(_without_uplink(question, router, f"{cause.sentence}, and it has"), is_row_wrong=True)
    is_inside = question.receiver(leg) is not None or is_private(destination)
    default_prefix = "::/0" if question.ipv6 else "0.0.0.0/0"
    prefix = network_of(question, destination)
    if not prefix:
        prefix = str(as_network(destination)) if is_inside else default_prefix
    hop = commands.next_hop(question, leg, router)
    words = "lr-route-add", question.record(router), prefix, hop
    decided = Row("Logical_Router", called(router), "static_routes", router.northbound)
    remedy = nbctl(*route_options(table), *words, joins=commands.is_other_tenant(question, router, hop))
    fact += (f" in the route table {table}" if table else "") + _denied(question, router, destination)
    cause = cut_off(question, leg) or _in_other_table(question, last, fact)
    if cause is None and not commands.has_way_out(question, leg, router):
        return _without_uplink(question, router, f"{fact}, and")
    return cause or Fault(fact, decided, (remedy,))


def _without_uplink(question: Question, router: Datapath, beginning: str) -> Fault:
    row = Row("Logical_Router", called(router), "ports", router.northbound)
    sentence = f"{beginning} no port to a physical network or to another router"
    return Fault(sentence, row, (commands.new_uplink(question, router),))


def _in_other_table(question: Question, last: TraceStep, fact: str) -> Fault | None:
    """The cause if a router has a route for a packet, but in a table that none of its ports uses."""
    router = last.datapath
    destination = destination_of(last)
    table = commands.route_table(question, last)
    routes = [row for row in commands.static_routes(question, router) if row.route_table not in ("", table)]
    names = [port.name for port in question.network.ports(router.uuid)] if routes else []
    used = {
        RouterPortOptions.route_table(row.options)
        for row in question.northbound.among(nb.LogicalRouterPort, "name", names)
    }
    for route in routes:
        if route.route_table not in used and route.policy != "src-ip" and is_within(destination, route.ip_prefix):
            remedy = nbctl(
                "set",
                ROUTE,
                route.uuid,
                "route_table=" + atom(table),
                guess="it is a guess that the route, and not a port, has the wrong table",
            )
            fact += f"; its route {route.ip_prefix} is in the table {route.route_table}, which no port uses"
            return Fault(fact, route_row(router, route, "route_table"), (remedy,))
    return None


def by_policy(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a drop by a routing policy."""
    name = called(last.datapath)
    row = question.of_router(last, nb.LogicalRouterPolicy, "policies")
    if row is None:
        return Fault(f"a routing policy of {name} drops packets to {destination_of(last)}")
    decided = Row(POLICY, f"{name} {row.priority}", "match", row.uuid)
    remedy = commands.policy_exception(question, leg, last, row)
    return Fault(
        f"the routing policy {row.priority} of {name} drops it: {row.match}{_marker(leg, row)}", decided, (remedy,)
    )


def _marker(leg: Leg, policy: nb.LogicalRouterPolicy) -> str:
    """A clause about the rule that has set the mark which a policy matches; empty if it matches none."""
    for step in reversed(leg.tables):
        if "pkt.mark" in match_uses(policy.match).fields and action_uses(step.actions).loaded("pkt.mark") is not None:
            kind = "routing policy" if step.datapath.is_router else "QoS rule"
            return f"; a {kind} of {place(step.datapath)} has marked it: {step.match}"
    return ""


def unresolved(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a next hop whose MAC address the router cannot resolve."""
    address = destination_of(last)
    network = question.network
    port = network.port_at(last.packet[OUTPORT])
    port = network.port(PortOptions.distributed_port(port.options) or port.name) if port else None
    side = network.peer(port) if port else None
    if port is not None and (cause := unattached(question, leg, port)):
        return cause
    beyond = network.datapath(side.datapath) if side else last.datapath
    here = [each for each in leg.tables if each.datapath is last.datapath]
    if question.goal.port is None and lacks_localnet(question, beyond):
        return without_localnet(question, beyond)
    hop = text_of(last.next_hop(ipv6=question.ipv6), ipv6=question.ipv6)
    if cause := in_port_security(question, beyond, hop):
        return cause
    is_on_link = port is None or any(own.covers(address_of(hop)) for own in addresses_in(port.addresses))
    if hop != address and is_on_link and (cause := missing_router(question, beyond, hop, is_next_hop=True)):
        return cause
    if chosen := chosen_hop(question, leg, here, hop):
        if port is not None and hop in map(str, addresses_in(port.addresses)):
            return replace(chosen, sentence=f"the router itself has the address {chosen.sentence}")
        return replace(
            chosen, sentence=with_missing_uplink(question, beyond, f"no port has the address {chosen.sentence}")
        )
    cause = next(port_faults(question, question.receiver(leg)), None) or no_such_address(question, beyond, address)
    is_nobody = cause.is_lost and not cause.remedy
    if not is_nobody:
        return cause
    return (
        nowhere_translated(question, leg)
        or only_for_snat(question, leg, last)
        or _by_own_subnet(question, here, port, cause)
    )


def _by_own_subnet(question: Question, steps: list[TraceStep], port: LogicalPort | None, cause: Fault) -> Fault:
    """`cause` with the subnet of a router port that has led a packet to a dead end, if that subnet wins over a static
    route.

    The subnet is blamed only if no VM uses it, because otherwise the address is just a free one.
    """
    routing = next((step for step in reversed(steps) if step.stage == Stage.LR_IN_IP_ROUTING), None)
    side = question.network.peer(port) if port else None
    routes = commands.routes_for(question, routing) if routing else []
    if routing is None or port is None or side is None or not routes:
        return cause
    subnets = [own for own in addresses_in(port.addresses) if own.covers(address_of(destination_of(routing)))]
    machines = question.network.ports(side.datapath, "")
    if not subnets or any(subnets[0].covers(each) for machine in machines for each in addresses_in(machine.addresses)):
        return cause
    reason = f"{called(routing.datapath)} sends it there because the subnet {subnets[0].with_length} of {port.name}"
    sentence = f"{cause.sentence}; {reason} wins over its route {routes[0].ip_prefix} via {routes[0].nexthop}"
    return replace(cause, sentence=sentence, row=Row("Logical_Router_Port", port.name, "networks"))


def strayed(question: Question, leg: Leg, port: LogicalPort) -> Fault:
    """The cause for a packet that has left the network by a port other than its receiver's."""
    receiver = question.receiver(leg)
    routed = [table for table in leg.tables if table.stage == Stage.LR_IN_IP_ROUTING]
    if found := next(port_faults(question, receiver), None):
        return found
    if GAP in port.options:
        return next(port_faults(question, port), None) or Fault(port.options[GAP], fate=Fate.PERHAPS_LOST)
    where = (
        f"the physical network {segment_name(question.network.segment(port))}"
        if port.kind == "localnet"
        else called(port)
    )
    decided = Row("Logical_Switch_Port", port.name, "addresses")
    missing = (missing_routes if port.kind in PHYSICAL else missing_guest)(question.network, port)
    what = "the reply" if leg is question.back else "it"
    may_return = port.kind in PHYSICAL and not _is_refused_outside(question, leg)
    if may_return and leg.stray and any(back := routed_back(leg.stray, needs_reply=question.needs_reply)):
        fact = f"{what} leaves by {where}"
        address = leg.seen_destination
        if back.possible:
            fact += f", and the databases do not show whether a router there has a route to {address}"
            return Fault(fact, fate=Fate.PERHAPS_LOST, missing=missing)
        hint = (
            "" if question.is_from_internet else f"; `pyovn why internet {address} {question.traffic}` shows the way in"
        )
        return Fault(f"{fact}, and would not arrive even if a router there had a route to {address}{hint}")
    if missing and leg.seen_destination not in ips_of(port) and may_use(port, address_of(leg.seen_destination)):
        return Fault(
            f"{what} goes to {where}, whose VM may have {leg.seen_destination}", fate=Fate.PERHAPS_LOST, missing=missing
        )
    if not routed and leg.next_hop != leg.destination and leg.seen_destination not in ips_of(port):
        return _lost_gateway(question, leg, port) or _to_next_hop(leg, port, f"{what} goes to {where}", missing)
    if (
        port.kind in PHYSICAL
        and leg.seen_destination != leg.destination
        and (cause := nowhere_translated(question, leg))
    ):
        return cause
    if port.kind in PHYSICAL and (cause := unlisted_machine(question, leg, port)):
        return cause
    if not routed or leg.seen_destination in ips_of(port):
        return used_by_others(question, port) or Fault(f"it arrives at {where} instead", decided)
    chosen = chosen_hop(question, leg, [table for table in leg.tables if table.datapath is routed[-1].datapath])
    for step in routed:
        if (cause := unused_routes(question, leg, step)) and port.kind in PHYSICAL:
            return cause
    if chosen is None:
        return cut_off(question, leg) or Fault(f"it arrives at {where} instead", decided)
    if port.kind not in PHYSICAL:
        fact = f"{what} goes to {where}, which would have to forward it: to {chosen.sentence}"
        return replace(chosen, sentence=fact, fate=lost_if(not missing), missing=missing)
    route = (
        question.northbound.row(nb.LogicalRouterStaticRoute, chosen.row.uuid)
        if chosen.row and chosen.row.table == ROUTE
        else None
    )
    if route and route.ip_prefix.endswith("/0") and receiver is not None:
        fact = f"{called(routed[-1].datapath)} has no better route to {leg.seen_destination} than to {where}"
        for router in stated_routers(question.network, port.datapath)[:1]:
            fact += f", and {lacks_route(question.network, router, leg.seen_destination)}"
        return _missing(question, leg, routed[-1], fact)
    return replace(chosen, sentence=f"{what} goes to {where} instead: to {chosen.sentence}")


def _is_refused_outside(question: Question, leg: Leg) -> bool:
    """Whether a packet is a reply that a sender without a port would ignore, because it comes from another address."""
    there = question.there
    if there is None or leg is not question.back or question.start.port:
        return False
    return leg.seen_destination == there.source and leg.seen_source != there.destination


def _lost_gateway(question: Question, leg: Leg, port: LogicalPort) -> Fault | None:
    """The cause if a VM sends to a router whose logical port is broken, so that a machine outside or another VM is
    assumed instead.
    """
    network = question.network
    if leg.next_hop in (*map(str, external_gateways(network, port.datapath)), *guest_addresses(network, port)):
        return None
    return missing_router(question, network.datapath(port.datapath), leg.next_hop, is_next_hop=True)


def _to_next_hop(leg: Leg, port: LogicalPort, fact: str, missing: str) -> Fault:
    """The cause for a packet that a VM sends to a router outside, or to another VM."""
    fact = f"{fact}, because {leg.source} uses the router {leg.next_hop}"
    if port.kind in PHYSICAL:
        return Fault(f"{fact}, which {'is assumed to have' if missing else 'has'} no route to {leg.seen_destination}")
    return Fault(f"{fact}, and that VM would have to forward it", fate=lost_if(not missing), missing=missing)


def nowhere_translated(question: Question, leg: Leg) -> Fault | None:
    """The cause if a load balancer or a NAT rule has translated a request to an address that no port has."""
    address = leg.seen_destination
    if leg is not question.there or address == leg.destination or owners(question.network, address):
        return None
    if cause := missing_backend(question, leg, address):
        return cause
    for step in (step for step in reversed(leg.tables) if step.stage in (Stage.LR_IN_DNAT, Stage.LR_IN_UNSNAT)):
        row = question.of_router(step, nb.NAT, "nat")
        if row is not None and is_within(address, row.logical_ip):
            port = question.network.port(row.logical_port or "")
            own = [each for each in ips_of(port) if (":" in each) == question.ipv6] if port else []
            remedy = nbctl(
                "set",
                "NAT",
                row.uuid,
                "logical_ip=" + atom(Guess(own[0], "IP", "the rule's logical_port has it") if own else Blank("IP")),
            )
            decided = Row("NAT", f"{row.type} {row.external_ip}", "logical_ip", row.uuid)
            return Fault(f"{row.external_ip} is translated to {address}, which no port has", decided, (remedy,))
    return None


def chosen_hop(question: Question, leg: Leg, tables: list[TraceStep], dead_hop: str = "") -> Fault | None:
    """The cause that names the route or policy that chose the next hop. Its sentence is only a noun phrase, which the
    caller must complete. `dead_hop` is a next hop that cannot be resolved.
    """
    for table in reversed(tables):
        router = table.datapath
        name = called(table.datapath)
        policy = (
            question.of_router(table, nb.LogicalRouterPolicy, "policies")
            if table.stage in (Stage.LR_IN_POLICY, Stage.LR_IN_POLICY_ECMP)
            else None
        )
        if policy is not None and policy.action == "reroute":
            decided = Row(POLICY, f"{name} {policy.priority}", "nexthops", policy.uuid)
            used = entries_listing(policy.nexthops, dead_hop)
            fact = f"{', '.join(used or policy.nexthops)}, to which policy {policy.priority} of {name} reroutes it"
            if 0 < len(used) < len(policy.nexthops):
                return Fault(fact, decided, (nbctl("remove", POLICY, policy.uuid, "nexthops", *map(atom, used)),))
            return Fault(fact, decided, (commands.policy_exception(question, leg, table, policy),))
        if table.stage in ROUTING and (
            route := question.of_router(table, nb.LogicalRouterStaticRoute, "static_routes")
        ):
            fact = f"{route.nexthop}, the next hop of {name}'s route {route.ip_prefix}"
            return Fault(fact, route_row(router, route), (commands.route_change(question, leg, table, route),))
    return None


def looping(question: Question, leg: Leg) -> Fault:
    """The cause for a routing loop."""
    circle = {
        table.datapath: table for table in leg.tables[len(leg.tables) // 2 :] if table.stage == Stage.LR_IN_IP_ROUTING
    }
    fact = f"it loops between {some_of(sorted(map(called, circle)))}"
    routes = [
        (row, each)
        for each in circle
        if (row := question.of_router(circle[each], nb.LogicalRouterStaticRoute, "static_routes"))
    ]
    if not routes:
        return Fault(fact)
    for step in circle.values():
        if cause := unused_routes(question, leg, step):
            return replace(cause, sentence=f"{fact}: {cause.sentence}")
    if cause := cut_off(question, leg):
        return cause
    row, router = max(routes, key=lambda each: circle[each[1]].priority)
    decided = route_row(router, row)
    remedy = commands.route_removal(question, router, row)
    return Fault(f"{fact}: {called(router)} has the route {row.ip_prefix} via {row.nexthop}", decided, (remedy,))
