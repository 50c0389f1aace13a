"""Explains packet loss due to routing. `dropped.py` chooses the function by the way in which the trace has ended.

For example, vm1 sends to 10.0.2.2 through the router r1:

    The trace ends                             Function      A typical cause
    in r1's routing stage                      unrouted      r1 has no route to 10.0.2.2
    in r1's policy stage                       by_policy     the routing policy 100 of r1 drops it
    when r1 asks for its next hop's address    unresolved    no port has the address 10.0.9.9, the next hop of a route
    at a port that is not the receiver's       strayed       it goes to the physical network instead
    after too many hops                        looping       it loops between r1 and r2

Each function tries its explanations in order, the most specific first.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pyovn.catalogue.entries import entries_listing
from pyovn.catalogue.fault import Fate, Fault, Row, lost_if
from pyovn.catalogue.fix import Blank, Fix, Guess, atom, nbctl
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
from pyovn.diagnostics.engine.explain.causes.faulty_rules import by_faulty_match
from pyovn.diagnostics.engine.explain.causes.machines import port_faults, used_by_others
from pyovn.diagnostics.engine.explain.causes.neighbors import in_port_security, no_such_address, unlisted_machine
from pyovn.diagnostics.engine.explain.causes.outside import only_for_snat, rule_row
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


class ChosenHop(NamedTuple):
    """A next hop, with the route or policy that has chosen it."""

    title: str
    """A phrase such as `10.0.9.9, the next hop of r1's route 10.0.2.0/24`."""
    row: Row
    fix: Fix
    is_default_route: bool = False

    def blamed(self, sentence: str) -> Fault:
        return Fault(sentence, self.row, (self.fix,))


class _Exit(NamedTuple):
    """The port by which a stray packet has left."""

    port: LogicalPort
    title: str
    packet: str
    """The packet's name in a sentence: `it` or `the reply`."""
    missing: str
    """The fact about the machines behind the port that the user has not stated; empty if all are stated."""


def unrouted(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a drop in the routing stage."""
    router = last.datapath
    destination = destination_of(last)
    if (route := question.of_router(last, nb.LogicalRouterStaticRoute, "static_routes")) and route.nexthop == "discard":
        fact = f"the route {route.ip_prefix} of {called(router)} discards packets to {destination}"
        return Fault(fact, route_row(router, route), (commands.route_removal(question, router, route),))
    return _missing_route(question, leg, last, f"{called(router)} has no route to {destination}")


def unused_routes(question: Question, leg: Leg, step: TraceStep) -> Fault | None:
    """The cause if a router has a route for a packet, but does not use it."""
    for route in (*commands.routes_for(question, step), *commands.source_routes_for(question, step)):
        cause = unused_route(question, step.datapath, route)
        if cause is None:
            continue
        is_hop_wrong = cause.row == route_row(step.datapath, route)
        return cause.with_fix(commands.route_change(question, leg, step, route)) if is_hop_wrong else cause
    return None


def unused_routes_on_path(question: Question) -> Iterator[Fault]:
    """The routes that the routers of a request and its reply would prefer, but do not use."""
    for leg in question.legs:
        for step in _routing_steps(leg.tables):
            if cause := unused_routes(question, leg, step):
                yield cause


def _routing_steps(steps: Sequence[TraceStep]) -> list[TraceStep]:
    return [step for step in steps if step.stage == Stage.LR_IN_IP_ROUTING]


def _steps_in(leg: Leg, router: Datapath) -> list[TraceStep]:
    return [step for step in leg.tables if step.datapath is router]


def _why_not_learned(question: Question, router: Datapath, destination: str) -> str | None:
    """The option that keeps a router on a transit switch of ovn-ic from learning a route, as a clause."""
    network = question.network
    for row in question.northbound.where(nb.NBGlobal, columns="options"):
        has_ic = GlobalOptions.ic_route_learn in row.options or GlobalOptions.ic_route_adv in row.options
        if not has_ic or not any(network.remote_ports(side.datapath) for side in network.peers(router.uuid)):
            continue
        if not GlobalOptions.ic_route_learn(row.options):
            # Another zone is unlikely to have a public address.
            clause = "ovn-ic learns no routes, because NB_Global lacks options:ic-route-learn=true"
            return clause if is_private(destination) else None
        denied = GlobalOptions.ic_route_denylist(row.options) or GlobalOptions.ic_route_blacklist(row.options)
        for prefix in map(str.strip, denied.split(",")):
            if is_within(destination, prefix):
                return f"ovn-ic learns no route within {prefix}, which is in options:ic-route-denylist of NB_Global"
    return None


def _missing_route(question: Question, leg: Leg, last: TraceStep, fact: str) -> Fault:
    """Explain why a router has no usable route for a packet. `fact` says so."""
    router = last.datapath
    if cause := unused_routes(question, leg, last):
        # NAT rules show that the router has had an uplink. Without one, no other next hop would help.
        blames_route = cause.table == ROUTE
        if not blames_route or not commands.nat_rules(question, router) or commands.has_way_out(question, leg, router):
            return cause
        return replace(_without_uplink(question, router, f"{cause.sentence}, and it has"), is_row_wrong=True)

    if table := commands.route_table(question, last):
        fact += f" in the route table {table}"
    if clause := _why_not_learned(question, router, destination_of(last)):
        fact += f"; {clause}"
    if cause := cut_off(question, leg) or _in_other_table(question, last, fact):
        return cause
    if not commands.has_way_out(question, leg, router):
        return _without_uplink(question, router, f"{fact}, and")

    hop = commands.next_hop(question, leg, router)
    words = "lr-route-add", question.record(router), _prefix_for(question, leg, destination_of(last)), hop
    remedy = nbctl(*route_options(table), *words, joins=commands.is_other_tenant(question, router, hop))
    return Fault(fact, Row("Logical_Router", called(router), "static_routes", router.northbound), (remedy,))


def _prefix_for(question: Question, leg: Leg, destination: str) -> str:
    """The prefix of a new route: the destination's subnet, or the address alone, or all addresses for a public one."""
    if subnet := network_of(question, destination):
        return subnet
    if question.receiver(leg) is not None or is_private(destination):
        return str(as_network(destination))
    return "::/0" if question.ipv6 else "0.0.0.0/0"


def _without_uplink(question: Question, router: Datapath, beginning: str) -> Fault:
    row = Row("Logical_Router", called(router), "ports", router.northbound)
    sentence = f"{beginning} no port to a physical network or to another router"
    return Fault(sentence, row, (commands.new_uplink(question, router),))


def _in_other_table(question: Question, last: TraceStep, fact: str) -> Fault | None:
    """The cause if a router has a route for a packet, but in a table that none of its ports uses."""
    router = last.datapath
    table = commands.route_table(question, last)
    routes = [row for row in commands.static_routes(question, router) if row.route_table not in ("", table)]
    if not routes:
        return None
    names = [port.name for port in question.network.ports(router.uuid)]
    ports = question.northbound.among(nb.LogicalRouterPort, "name", names)
    used_tables = {RouterPortOptions.route_table(row.options) for row in ports}

    for route in routes:
        is_for_packet = route.policy != "src-ip" and is_within(destination_of(last), route.ip_prefix)
        if is_for_packet and route.route_table not in used_tables:
            guess = "it is a guess that the route, and not a port, has the wrong table"
            remedy = nbctl("set", ROUTE, route.uuid, "route_table=" + atom(table), guess=guess)
            fact += f"; its route {route.ip_prefix} is in the table {route.route_table}, which no port uses"
            return Fault(fact, route_row(router, route, "route_table"), (remedy,))
    return None


def by_policy(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a drop by a routing policy."""
    name = called(last.datapath)
    row = question.of_router(last, nb.LogicalRouterPolicy, "policies")
    if row is None:
        return Fault(f"a routing policy of {name} drops packets to {destination_of(last)}")
    if cause := by_faulty_match(question, row, last, f"the routing policy {row.priority} of {name} drops it"):
        return cause
    decided = Row(POLICY, f"{name} {row.priority}", "match", row.uuid)
    remedy = commands.policy_exception(question, leg, last, row)
    return Fault(
        f"the routing policy {row.priority} of {name} drops it: {row.match}{_mark_clause(leg, row)}", decided, (remedy,)
    )


def _mark_clause(leg: Leg, policy: nb.LogicalRouterPolicy) -> str:
    """A clause about the rule that has set the mark which a policy matches; empty if it matches none."""
    for step in reversed(leg.tables):
        if "pkt.mark" in match_uses(policy.match).fields and action_uses(step.actions).loaded("pkt.mark") is not None:
            kind = "routing policy" if step.datapath.is_router else "QoS rule"
            return f"; a {kind} of {place(step.datapath)} has marked it: {step.match}"
    return ""


def unresolved(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a next hop whose MAC address the router cannot resolve."""
    network = question.network
    port = _outport(question, last)
    if port and (cause := unattached(question, leg, port)):
        return cause

    # The switch on which the next hop should be.
    side = network.peer(port) if port else None
    switch = network.datapath(side.datapath) if side else last.datapath
    if question.goal.port is None and lacks_localnet(question, switch):
        return without_localnet(question, switch)

    address = destination_of(last)
    hop = text_of(last.next_hop(ipv6=question.ipv6), ipv6=question.ipv6)
    own_addresses = addresses_in(port.addresses) if port else ()
    is_on_link = port is None or any(own.covers(address_of(hop)) for own in own_addresses)
    if cause := in_port_security(question, switch, hop):
        return cause
    if hop != address and is_on_link and (cause := missing_router(question, switch, hop, is_next_hop=True)):
        return cause

    steps = _steps_in(leg, last.datapath)
    if chosen := chosen_hop(question, leg, steps, hop):
        if hop in map(str, own_addresses):
            return chosen.blamed(f"the router itself has the address {chosen.title}")
        return chosen.blamed(with_missing_uplink(question, switch, f"no port has the address {chosen.title}"))

    # No route was used, so the destination itself should be on the switch.
    cause = next(port_faults(question, question.receiver(leg)), None) or no_such_address(question, switch, address)
    if cause.remedy or not cause.is_lost:
        return cause
    by_translation = nowhere_translated(question, leg) or only_for_snat(question, leg, last)
    return by_translation or _by_own_subnet(question, steps, port, cause)


def _outport(question: Question, step: TraceStep) -> LogicalPort | None:
    """The router port by which a packet leaves. A chassisredirect port stands for its distributed port."""
    port = question.network.port_at(step.packet[OUTPORT])
    return question.network.port(PortOptions.distributed_port(port.options) or port.name) if port else None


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
    if cause := next(port_faults(question, question.receiver(leg)), None):
        return cause
    if GAP in port.options:
        # The port leads to an availability zone whose databases were not given.
        return next(port_faults(question, port), None) or Fault(port.options[GAP], fate=Fate.PERHAPS_LOST)

    way_out = _exit_of(question, leg, port)
    if cause := _may_come_back(question, leg, way_out):
        return cause
    address = leg.seen_destination
    is_own_address = address in ips_of(port)
    if way_out.missing and not is_own_address and may_use(port, address_of(address)):
        sentence = f"{way_out.packet} goes to {way_out.title}, whose VM may have {address}"
        return Fault(sentence, fate=Fate.PERHAPS_LOST, missing=way_out.missing)

    is_routed = bool(_routing_steps(leg.tables))
    if not is_routed and leg.next_hop != leg.destination and not is_own_address:
        return _lost_gateway(question, leg, port) or _to_next_hop(leg, way_out)
    if port.kind in PHYSICAL and (cause := nowhere_translated(question, leg) or unlisted_machine(question, leg, port)):
        return cause
    if not is_routed or is_own_address:
        return used_by_others(question, port) or _arrives_instead(way_out)
    return _routed_astray(question, leg, way_out)


def _exit_of(question: Question, leg: Leg, port: LogicalPort) -> _Exit:
    network = question.network
    title = f"the physical network {segment_name(network.segment(port))}" if port.kind == "localnet" else called(port)
    missing = missing_routes(network, port) if port.kind in PHYSICAL else missing_guest(network, port)
    return _Exit(port, title, "the reply" if leg is question.back else "it", missing)


def _arrives_instead(way_out: _Exit) -> Fault:
    return Fault(f"it arrives at {way_out.title} instead", Row("Logical_Switch_Port", way_out.port.name, "addresses"))


def _may_come_back(question: Question, leg: Leg, way_out: _Exit) -> Fault | None:
    """The cause if a physical router could have a route that leads the packet back into OVN."""
    if way_out.port.kind not in PHYSICAL or _is_refused_outside(question, leg) or leg.stray is None:
        return None
    outcomes = routed_back(leg.stray, needs_reply=question.needs_reply)
    fact = f"{way_out.packet} leaves by {way_out.title}"
    address = leg.seen_destination
    if outcomes.possible:
        fact += f", and the databases do not show whether a router there has a route to {address}"
        return Fault(fact, fate=Fate.PERHAPS_LOST, missing=way_out.missing)
    if not outcomes.failing:
        return None
    fact += f", and would not arrive even if a router there had a route to {address}"
    if not question.is_from_internet:
        fact += f"; `pyovn why internet {address} {question.traffic}` shows the way in"
    return Fault(fact)


def _routed_astray(question: Question, leg: Leg, way_out: _Exit) -> Fault:
    """The cause if a logical router has sent the packet to the wrong port."""
    port = way_out.port
    routing = _routing_steps(leg.tables)
    last_router = routing[-1].datapath
    if port.kind in PHYSICAL:
        for step in routing:
            if cause := unused_routes(question, leg, step):
                return cause
    chosen = chosen_hop(question, leg, _steps_in(leg, last_router))
    if chosen is None:
        return cut_off(question, leg) or _arrives_instead(way_out)

    goes_to = f"{way_out.packet} goes to {way_out.title}"
    if port.kind not in PHYSICAL:
        cause = chosen.blamed(f"{goes_to}, which would have to forward it: to {chosen.title}")
        return replace(cause, fate=lost_if(not way_out.missing), missing=way_out.missing)
    if not chosen.is_default_route or question.receiver(leg) is None:
        return chosen.blamed(f"{goes_to} instead: to {chosen.title}")

    # The default route is right. A route to the receiver is missing.
    fact = f"{called(last_router)} has no better route to {leg.seen_destination} than to {way_out.title}"
    if routers := stated_routers(question.network, port.datapath):
        fact += f", and {lacks_route(question.network, routers[0], leg.seen_destination)}"
    return _missing_route(question, leg, routing[-1], fact)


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


def _to_next_hop(leg: Leg, way_out: _Exit) -> Fault:
    """The cause for a packet that a VM sends to a router outside, or to another VM."""
    missing = way_out.missing
    fact = f"{way_out.packet} goes to {way_out.title}, because {leg.source} uses the router {leg.next_hop}"
    if way_out.port.kind in PHYSICAL:
        return Fault(f"{fact}, which {'is assumed to have' if missing else 'has'} no route to {leg.seen_destination}")
    return Fault(f"{fact}, and that VM would have to forward it", fate=lost_if(not missing), missing=missing)


def nowhere_translated(question: Question, leg: Leg) -> Fault | None:
    """The cause if a load balancer or a NAT rule has translated a request to an address that no port has."""
    address = leg.seen_destination
    if leg is not question.there or address == leg.destination or owners(question.network, address):
        return None
    if cause := missing_backend(question, leg, address):
        return cause
    for step in reversed(leg.tables):
        is_translating = step.stage in (Stage.LR_IN_DNAT, Stage.LR_IN_UNSNAT)
        rule = question.of_router(step, nb.NAT, "nat") if is_translating else None
        if rule and is_within(address, rule.logical_ip):
            remedy = nbctl("set", "NAT", rule.uuid, "logical_ip=" + atom(_meant_address(question, rule)))
            fact = f"{rule.external_ip} is translated to {address}, which no port has"
            return Fault(fact, rule_row(rule, "logical_ip"), (remedy,))
    return None


def _meant_address(question: Question, rule: nb.NAT) -> str:
    port = question.network.port(rule.logical_port or "")
    if not port:
        return Blank("IP")
    for address in ips_of(port):
        if (":" in address) == question.ipv6:
            return Guess(address, "IP", "the rule's logical_port has it")
    return Blank("IP")


def chosen_hop(question: Question, leg: Leg, steps: list[TraceStep], dead_hop: str = "") -> ChosenHop | None:
    """The next hop that the last route or policy of some steps has chosen. `dead_hop` is one without a MAC address."""
    for step in reversed(steps):
        router = step.datapath
        if step.stage in (Stage.LR_IN_POLICY, Stage.LR_IN_POLICY_ECMP):
            policy = question.of_router(step, nb.LogicalRouterPolicy, "policies")
            if policy and policy.action == "reroute":
                return _rerouted_hop(question, leg, step, policy, dead_hop)
        elif step.stage in ROUTING and (
            route := question.of_router(step, nb.LogicalRouterStaticRoute, "static_routes")
        ):
            title = f"{route.nexthop}, the next hop of {called(router)}'s route {route.ip_prefix}"
            fix = commands.route_change(question, leg, step, route)
            return ChosenHop(title, route_row(router, route), fix, is_default_route=route.ip_prefix.endswith("/0"))
    return None


def _rerouted_hop(
    question: Question, leg: Leg, step: TraceStep, policy: nb.LogicalRouterPolicy, dead_hop: str
) -> ChosenHop:
    router = called(step.datapath)
    dead = entries_listing(policy.nexthops, dead_hop)
    title = f"{', '.join(dead or policy.nexthops)}, to which policy {policy.priority} of {router} reroutes it"
    if 0 < len(dead) < len(policy.nexthops):
        fix = nbctl("remove", POLICY, policy.uuid, "nexthops", *map(atom, dead))
    else:
        fix = commands.policy_exception(question, leg, step, policy)
    return ChosenHop(title, Row(POLICY, f"{router} {policy.priority}", "nexthops", policy.uuid), fix)


def looping(question: Question, leg: Leg) -> Fault:
    """The cause for a routing loop."""
    # The second half of the trace has only the routers of the loop.
    second_half = leg.tables[len(leg.tables) // 2 :]
    last_steps = {step.datapath: step for step in _routing_steps(second_half)}
    fact = f"it loops between {some_of(sorted(map(called, last_steps)))}"
    routes = {}
    for router, step in last_steps.items():
        if route := question.of_router(step, nb.LogicalRouterStaticRoute, "static_routes"):
            routes[router] = route
    if not routes:
        return Fault(fact)

    for step in last_steps.values():
        if cause := unused_routes(question, leg, step):
            return replace(cause, sentence=f"{fact}: {cause.sentence}")
    if cause := cut_off(question, leg):
        return cause
    # Blame the route with the longest prefix, whose flow has the highest priority.
    router = max(routes, key=lambda each: last_steps[each].priority)
    route = routes[router]
    fact += f": {called(router)} has the route {route.ip_prefix} via {route.nexthop}"
    return Fault(fact, route_row(router, route), (commands.route_removal(question, router, route),))
