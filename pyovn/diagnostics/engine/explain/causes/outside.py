"""Explains packet loss due to NAT rules, and due to private addresses that are visible on physical networks."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Interface, IPv6Interface

from pyovn.catalogue.fault import Fate, Fault, Row, Strength
from pyovn.catalogue.fix import Blank, Fix, Guess, atom, nbctl
from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.new_links import gateway_host
from pyovn.diagnostics.engine.explain.causes.route_commands import nat_rules, network_of
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.shared_address import for_host
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.routing import in_networks
from pyovn.diagnostics.engine.reach.space import Box
from pyovn.diagnostics.engine.reach.values import OUTPORT, Bits, equal
from pyovn.diagnostics.engine.reach.walk import Step
from pyovn.diagnostics.model.clouds.needs import Masquerade, Publish
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import gateways_of_one_host, ips_of, owners
from pyovn.diagnostics.model.endpoints.routes import router_addresses
from pyovn.diagnostics.model.endpoints.translations import balanced, external_addresses, is_inside_address
from pyovn.diagnostics.model.network.addresses import (
    address_of,
    addresses_in,
    is_private,
    is_within,
    parse_address,
    text_of,
)
from pyovn.diagnostics.model.network.balancers import vips_of, without_port
from pyovn.diagnostics.model.network.links import distances, has_gateway
from pyovn.diagnostics.model.network.view import PHYSICAL, ReadNetwork
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.facts import missing_place, missing_routes
from pyovn.diagnostics.model.outside.machines import stated_ports
from pyovn.diagnostics.model.outside.places import behind_vms, may_be_behind
from pyovn.diagnostics.model.outside.routers import knows_all_routes, translates
from pyovn.diagnostics.model.outside.zones import all_remote_ports
from pyovn.northd.pipeline import Stage
from pyovn.packet import slot
from pyovn.packet.address_objects import as_address
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import LoadBalancerOptions

GUESSED_SNAT = Guess("snat", "TYPE", "only that type accepts a subnet")


def as_uplink_address(address: object) -> Guess:
    return Guess(str(address), "EXTERNAL_IP", "it is the address of the router's uplink")


def unknown_outside(question: Question) -> Iterator[Fault]:
    """The cause for a packet from the internet to a private address."""
    if question.start.port is not None:
        return
    address = next(iter(question.goal.family(ipv6=question.ipv6)), "")
    if not is_private(address) or not question.is_from_internet:
        return
    if question.there and question.there.next_hop == address:
        return

    port = question.goal.port
    fact = f"{address} is a private address"
    if port is None or address not in ips_of(port):
        yield Fault(f"{fact}, to which the internet has no route; name a machine on a physical network")
    elif vips := _forwarding_vips(question, address):
        yield Fault(f"{fact}; a load balancer forwards {some_of(vips)} to it, so ask about that address and port")
    else:
        yield _no_external_address(question, port, address)


def _no_external_address(question: Question, port: LogicalPort, address: str) -> Fault:
    """The cause if no NAT rule or load balancer leads to a VM's private address."""
    router, external_ip = _free_address(question, port)
    remedy = _publish_command(question, port, router, external_ip, address)

    family = ""
    if any((":" in ip) != question.ipv6 for ip in ips_of(port)):
        family = "IPv6 " if question.ipv6 else "IPv4 "
    fact = f"{called(port)} has only the {family}address {address}, which is unreachable from outside"
    culprit = Row("Logical_Router", router, "nat")
    return Fault(f"{fact}: no NAT rule gives it an external address", culprit, (remedy,))


def unknown_entry(question: Question) -> Iterator[Fault]:
    """The cause if a sender without a port does not get in from a physical network, but may come another way."""
    network = question.network
    start = question.start
    goal = question.goal
    if start.port is not None or stated_ports(network, start) or (question.back and question.back.arrived):
        return

    if not question.is_from_other_zone and is_inside_address(network, start):
        fact = f"{start.name} is an address of a router, a NAT rule or a load balancer, and not of a machine outside"
        yield Fault(f"{fact}; name the VM behind it", fate=Fate.PERHAPS_LOST)
    elif cause := _entry_through_vm(question):
        yield cause
    elif question.entry is None and goal.port is None and not is_inside_address(network, goal):
        fact = f"neither {start.name} nor {goal.name} is in this network; name a VM, a VIP or a NAT address"
        yield Fault(fact, fate=Fate.PERHAPS_LOST)
    elif _is_unclaimed_neighbor(question) and all_remote_ports(network):
        fact = f"this availability zone does not have {goal.name}, but another zone or a machine outside may"
        yield Fault(fact, fate=Fate.PERHAPS_LOST)
    elif question.entry is None and (cause := _entry_through_zone(question)):
        yield cause


def _entry_through_vm(question: Question) -> Fault | None:
    """The cause if the sender's address may be behind a VM."""
    start = question.start
    address = parse_address(start.key)
    if question.is_from_other_zone or not address:
        return None
    missing = missing_place(question.network, start.key)
    if not missing:
        return None
    ports = [place.port for place in behind_vms(question.network, address)]
    if not ports:
        return None

    # Name the receiver itself only if there is no other VM.
    vm = min(ports, key=lambda port: port is question.goal.port)
    return Fault(may_be_behind(start.name, vm), fate=Fate.PERHAPS_LOST, missing=missing)


def _entry_through_zone(question: Question) -> Fault | None:
    """The cause if another availability zone is linked to the receiver. Records its port in `remote_exits`."""
    network = question.network
    goal = question.goal
    ports = list(all_remote_ports(network))
    if ports and goal.port:
        linked = distances(network, goal.port.datapath)
        ports = [port for port in ports if port.datapath in linked]
    if not ports:
        return None

    name = ports[0].name
    network.remote_exits.add(name)
    fact = f"no physical network leads to {goal.name}, but the availability zone behind {name} may forward the packets"
    return Fault(f"{fact}; ask in that zone", fate=Fate.PERHAPS_LOST)


def _is_unclaimed_neighbor(question: Question) -> bool:
    """Whether a sender outside gets no ARP reply for a destination on the physical network, and no row has that
    address.
    """
    there = question.there
    goal = question.goal
    is_unanswered = there is not None and not there.resolved and there.next_hop == there.destination
    return is_unanswered and goal.port is None and not is_inside_address(question.network, goal)


def decided_elsewhere(question: Question) -> Iterator[Fault]:
    """The first cause if the traffic from another availability zone to an address that no port has fails.

    In ovn-kubernetes, the sender's own zone translates VIPs, and sends packets for external addresses to its own
    physical network.
    """
    if question.is_from_other_zone and question.goal.port is None and question.there:
        fact = (
            f"{question.start.name} is in another availability zone, which may translate {question.there.destination}"
        )
        yield Fault(f"{fact} or route it another way; ask in that zone", fate=Fate.PERHAPS_LOST)


def answered_by_host(question: Question, leg: Leg) -> Iterator[Fault]:
    """The cause if a gateway router refuses a request that its host may answer, because they share the address."""
    if leg.journey and question.goal.port is None:
        yield from (replace(cause, fate=Fate.PERHAPS_LOST) for cause in for_host(question.network, leg.journey))


def _forwarding_vips(question: Question, address: str) -> list[str]:
    """The external VIPs that forward to `address` on the L4 port of the question, but listen on another L4 port."""
    network = question.network
    traffic = question.traffic
    subnets = []
    if question.entry:
        switch = network.datapath(question.entry.datapath)
        subnets = [str(own.network) for _, own in question.routers(switch)]

    def is_external(vip: str) -> bool:
        ip = without_port(vip)
        return bool(ip) and any(is_within(ip, subnet) for subnet in subnets)

    backend = _with_port(address, traffic.port)
    vips = set[str]()
    for row in question.northbound.where(nb.LoadBalancer):
        if (row.protocol or "tcp") == traffic.protocol:
            vips.update(vip for vip, backends in vips_of(network, row) if backend in backends.split(","))
    return sorted(vip for vip in vips if is_external(vip) and not vip.endswith(f":{traffic.port}"))


def _with_port(address: str, port: int) -> str:
    """`IP:PORT` or `[IP]:PORT`. A guess or a blank keeps its kind."""
    if ":" in address:
        address = "[" + address + "]"
    return address + f":{port}"


def _publish_command(question: Question, port: LogicalPort, router: str, outside: str, inside: str) -> Fix:
    """The command that exposes a VM externally: a load balancer for one L4 port, or else a NAT rule."""
    traffic = question.traffic
    need = Publish(router, port, inside, outside, traffic.protocol, traffic.port)
    if not traffic.port:
        return nbctl("lr-nat-add", router, "dnat_and_snat", outside, inside, need=need)

    name = f"{question.goal.name}-{traffic.protocol}-{traffic.port}"
    vip = _with_port(outside, traffic.port)
    backend = _with_port(inside, traffic.port)
    return nbctl("lb-add", name, vip, backend, traffic.protocol, "--", "lr-lb-add", router, name, need=need)


def _free_address(question: Question, machine: LogicalPort) -> tuple[str, str]:
    """The VM's nearest router on a physical network, and an address there that is unused according to the databases."""
    network = question.network
    uplinks = question.routers(network.datapath(question.entry.datapath)) if question.entry else []
    if question.entry is None or not uplinks:
        return Blank("ROUTER"), Blank("EXTERNAL_IP")
    distance = distances(network, machine.datapath)
    unreachable = len(distance)
    port, address = min(uplinks, key=lambda uplink: distance.get(uplink[0].datapath, unreachable))

    used = {row.external_ip for row in question.northbound.where(nb.NAT)}
    used.update(str(own.ip) for _, own in uplinks)
    used.update(balanced(network))
    used.update(row.nexthop for row in question.northbound.where(nb.LogicalRouterStaticRoute))
    used.update(ip for neighbor in network.ports(question.entry.datapath) for ip in ips_of(neighbor))
    used.update(text_of(ip, ipv6=ipv6) for ip, ipv6 in network.mac_bindings(port.name))

    router = question.record(network.datapath(port.datapath))
    for candidate in map(str, address.network.hosts()):
        if candidate not in used:
            return router, Guess(candidate, "EXTERNAL_IP", "no row has this address, but a machine outside may")
    return router, Blank("EXTERNAL_IP")


def untranslated(question: Question, leg: Leg) -> Iterator[Fault]:
    """Causes for a NAT rule on a router without a gateway chassis."""
    network = question.network
    address = leg.destination
    is_from_outside = leg.port.kind in PHYSICAL
    is_unapplied = leg.seen_destination == address and not leg.is_refused and question.goal.port is None
    if not is_unapplied and not is_from_outside:
        return

    for router in external_addresses(network).get(address, ()):
        switches = _switches_with_subnet(network, router, address)
        if is_from_outside:
            switches = [leg.port.datapath]
        fact = f"{called(network.datapath(router))} has a NAT rule for {address}"
        for switch in switches:
            if cause := without_gateway(question, router, switch, fact):
                yield cause


def _switches_with_subnet(network: ReadNetwork, router: str, address: str) -> list[str]:
    """The switches on which a router has a subnet that contains an address."""
    ip = address_of(address)
    ports = [port for port in network.ports(router) if any(own.covers(ip) for own in addresses_in(port.addresses))]
    return [peer.datapath for peer in map(network.peer, ports) if peer]


def without_gateway(question: Question, router: str, switch: str, fact: str) -> Fault | None:
    """The cause if a router's port on a switch has no gateway chassis, so that no host applies its NAT rules."""
    ports = [port for port, _ in question.network.routers(switch) if port.datapath == router]
    if not ports or any(map(has_gateway, ports)):
        return None
    remedy = nbctl("lrp-set-gateway-chassis", ports[0].name, gateway_host(question, switch))
    culprit = Row("Logical_Router_Port", ports[0].name, "gateway_chassis")
    return Fault(f"{fact}, but NAT needs a router port with a gateway chassis", culprit, (remedy,))


def applied_rule(question: Question, leg: Leg, stage: Stage) -> nb.NAT | None:
    """The last NAT rule that a packet matched in a stage."""
    for step in reversed(leg.tables):
        if step.stage == stage and (rule := question.of_router(step, nb.NAT, "nat")):
            return rule
    return None


def rule_row(row: nb.NAT, column: str) -> Row:
    return Row("NAT", f"{row.type} {row.external_ip}", column, row.uuid)


def by_nat(question: Question, there: Leg, fact: str) -> Fault:
    """The cause if a NAT rule translates only the request or only the reply."""
    back = question.back
    if rule := applied_rule(question, there, Stage.LR_IN_DNAT):
        fact += f": the {rule.type} rule for {rule.logical_ip} translates only the request"
        return Fault(fact, rule_row(rule, "logical_ip"))
    if back and (rule := applied_rule(question, back, Stage.LR_OUT_SNAT)):
        fact += f": the {rule.type} rule for {rule.logical_ip} translates only the reply"
        return Fault(fact, rule_row(rule, "logical_ip"))
    if not back or not back.seen_source or there.seen_destination != there.destination:
        return Fault(fact)

    for row in question.northbound.where(nb.LoadBalancer):
        if LoadBalancerOptions.use_stateless_nat(row.options) and back.seen_source in map(without_port, row.vips):
            name = question.balancer_name(row)
            remedy = nbctl("remove", "Load_Balancer", row.uuid, "options", "use_stateless_nat")
            fact += f": load balancer {name} has use_stateless_nat, so it translates every reply of its backends"
            return Fault(fact, Row("Load_Balancer", name, "options", row.uuid), (remedy,))
    return Fault(fact)


def only_for_snat(question: Question, leg: Leg, last: TraceStep) -> Fault | None:
    """The cause if a router has dropped a request for an address that only its snat rules have."""
    router = last.datapath
    address = leg.seen_destination
    if leg is not question.there or not router.is_router:
        return None
    rules = [rule for rule in nat_rules(question, router) if rule.external_ip == address]
    if not rules or any(rule.type != "snat" for rule in rules) or address in balanced(question.network):
        return None

    rule = rules[0]
    fact = f"{called(router)} has only a snat rule for {address}, which lets in replies but no new connections"
    is_shared = len(rules) > 1 or any(str(own) == address for _, own in router_addresses(question.network))
    if is_shared or not owners(question.network, rule.logical_ip):
        return Fault(fact, rule_row(rule, "type"))

    # A rule that gives one VM an address of its own differs from a floating IP only in its type.
    new_type = Guess("dnat_and_snat", "TYPE", "the rule gives one VM an address of its own")
    remedy = nbctl("set", "NAT", rule.uuid, "type=" + new_type)
    return Fault(fact, rule_row(rule, "type"), (remedy,))


def without_snat(question: Question, leg: Leg) -> Iterator[Fault]:
    """The cause for a packet that leaves without SNAT, because the rule's router has no gateway chassis."""
    if not leg.arrived or not leg.departed or not leg.journey:
        return
    for router, _ in snat_without_gateway(question.network, leg.journey.sent.source, leg.journey.steps[-1]):
        fact = f"only an external route can bring replies back to {leg.source}: {called(router)} has a snat rule for it"
        if cause := without_gateway(question, router.uuid, leg.departed.datapath, fact):
            yield replace(cause, fate=Fate.PERHAPS_LOST, missing=missing_routes(question.network, leg.departed))


def snat_without_gateway(
    network: ReadNetwork, source: Bits, arrival: PacketSet | Step
) -> Iterator[tuple[Datapath, list[Box]]]:
    """The routers whose SNAT rules no host applies, each with the packets from `source` that leave untranslated."""
    switch = arrival.datapath.uuid
    boxes, _ = equal(arrival.source, source, arrival.boxes)
    if not boxes or network.kind_at(arrival.fields[OUTPORT]) not in PHYSICAL or knows_all_routes(network, switch):
        return

    sending_ports = {port for port, own in network.routers(switch) if own.mac == arrival.fields[slot.ETH_SRC]}
    for port in sending_ports:
        if has_gateway(port) or network.ports(port.datapath, "chassisredirect"):
            continue
        router = network.datapath(port.datapath)
        rules = _snat_rules(network, router.northbound)
        prefixes = [prefix for rule in rules if (prefix := parse_address(rule.logical_ip))]
        covered, _ = in_networks(source, prefixes, boxes)
        if covered:
            yield router, covered


def private_source(question: Question, leg: Leg) -> Iterator[Fault]:
    """Causes for a packet that leaves with a private source address, to which external hosts cannot reply."""
    if not leg.arrived or leg.departed is None or leg.departed.kind not in PHYSICAL or is_private(leg.seen_destination):
        return
    source = leg.seen_source
    switch = question.network.datapath(leg.departed.datapath)
    uplinks = question.routers(switch)
    is_on_link = any(as_address(ip) in own.network for ip in (source, leg.seen_destination) for _, own in uplinks)
    if not is_private(source) or not uplinks or is_on_link or leg.is_understood:
        return
    if translates(question.network, leg.departed.datapath):
        return
    if leg.port.datapath == leg.departed.datapath and question.back and question.back.next_hop == source:
        # The VM's subnet has a physical router, which may translate its address.
        return

    visited = {step.datapath.uuid for step in leg.tables}
    port, address = max(uplinks, key=lambda uplink: uplink[0].datapath in visited)
    # A physical router may route the address, or translate it.
    yield replace(_snat_fault(question, leg, switch, port, address), max_strength=Strength.ASSUMPTION)


def _snat_fault(
    question: Question, leg: Leg, switch: Datapath, uplink: LogicalPort, address: IPv4Interface | IPv6Interface
) -> Fault:
    """Explain why a router has not given a packet the `address` of its `uplink` on `switch` as the source."""
    network = question.network
    router = network.datapath(uplink.datapath)
    source = leg.seen_source
    external_ip = as_uplink_address(address.ip)
    logical_ip = network_of(question, source) or source
    need = Masquerade(router.name, switch.name, str(address.ip))
    add_rule = nbctl("lr-nat-add", question.record(router), "snat", external_ip, logical_ip, need=need)
    rules = _snat_rules(network, router.northbound)

    is_translated = source != leg.source
    if is_translated and any(uplink in gateways_of_one_host(network, ip)[1:] for ip in ips_of(uplink)):
        fact = f"it leaves router {called(router)} with the address {source}"
        doubt = "the databases do not show whether the host's provider bridge translates that"
        return Fault(f"{fact}, and {doubt}", fate=Fate.PERHAPS_LOST)

    applied = applied_rule(question, leg, Stage.LR_OUT_SNAT)
    if is_translated and applied and any(rule.uuid == applied.uuid for rule in rules):
        problem = f"the packet leaves with the address {source}, to which external machines cannot reply"
        remedy = nbctl("set", "NAT", applied.uuid, "external_ip=" + atom(external_ip))
        fact = f"{problem}: {uplink.name} is on {address.network}"
        return Fault(fact, rule_row(applied, "external_ip"), (remedy,))

    problem = f"the packet leaves with its own address {source}, to which external machines cannot reply"
    covering = next((rule for rule in rules if is_within(source, rule.logical_ip)), None)
    if covering is not None:
        fact = f"{problem}: {called(router)} has a {covering.type} rule for it"
        if cause := without_gateway(question, router.uuid, switch.uuid, fact):
            return cause
        return _not_applied(covering, f"{fact}, which does not apply at {uplink.name}", address)

    others = [rule for rule in rules if rule.type == "snat" and (":" in rule.logical_ip) == question.ipv6]
    if others:
        prefixes = [rule.logical_ip for rule in others]
        fact = f"{problem}: the snat rule of {called(router)} is for {some_of(prefixes)}"
        return Fault(fact, rule_row(others[0], "logical_ip"), (add_rule,))

    culprit = Row("Logical_Router", called(router), "nat", router.northbound)
    return Fault(f"{problem}: {called(router)} has no snat rule", culprit, (add_rule,))


def _not_applied(rule: nb.NAT, fact: str, uplink_address: IPv4Interface | IPv6Interface) -> Fault:
    """The cause for a rule that covers a source but has not translated it."""
    prefix = parse_address(rule.logical_ip)
    if rule.type != "snat" and prefix and prefix.has_subnet:
        remedy = nbctl("set", "NAT", rule.uuid, "type=" + GUESSED_SNAT)
        return Fault(f"{fact}: only snat accepts a subnet", rule_row(rule, "type"), (remedy,))
    if rule.type == "snat" and not is_within(rule.external_ip, str(uplink_address.network)):
        remedy = nbctl("set", "NAT", rule.uuid, "external_ip=" + atom(as_uplink_address(uplink_address.ip)))
        return Fault(fact, rule_row(rule, "external_ip"), (remedy,))
    return Fault(fact, rule_row(rule, "external_ip"))


def _snat_rules(network: ReadNetwork, router: str) -> list[nb.NAT]:
    """A router's `snat` and `dnat_and_snat` rules."""
    row = network.northbound.row(nb.LogicalRouter, router)
    own = row.nat if row else []
    return [rule for rule in network.northbound.where(nb.NAT) if rule.uuid in own and rule.type != "dnat"]
