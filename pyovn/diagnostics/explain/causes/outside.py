"""Explains packet loss due to NAT rules, and due to private addresses that are visible on physical networks."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_address

from pyovn.catalogue.evidence import Evidence, Fate, Row
from pyovn.catalogue.fix import Blank, Guess
from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.diagnostics.clouds.needs import Masquerade, Publish
from pyovn.diagnostics.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.endpoints.lookup import gateways_of_one_host, ips_of, owners
from pyovn.diagnostics.endpoints.routes import router_addresses
from pyovn.diagnostics.endpoints.translations import balanced, external_addresses, is_inside_address
from pyovn.diagnostics.explain.causes.new_links import gateway_host
from pyovn.diagnostics.explain.causes.route_commands import nat_rules, network_of
from pyovn.diagnostics.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.explain.shared_address import for_host
from pyovn.diagnostics.network.addresses import address_of, addresses_in, is_private, is_within, parse_address, text_of
from pyovn.diagnostics.network.balancers import vips_of, without_port
from pyovn.diagnostics.network.links import distances, has_gateway
from pyovn.diagnostics.network.view import PHYSICAL, ReadNetwork
from pyovn.diagnostics.network.words import atom, called, nbctl
from pyovn.diagnostics.outside.facts import missing_place, missing_routes
from pyovn.diagnostics.outside.machines import stated_ports
from pyovn.diagnostics.outside.places import behind_vms, may_be_behind
from pyovn.diagnostics.outside.routers import knows_all_routes, translates
from pyovn.diagnostics.outside.zones import all_remote_ports
from pyovn.diagnostics.reach.packets import PacketSet
from pyovn.diagnostics.reach.routing import in_networks
from pyovn.diagnostics.reach.space import Box
from pyovn.diagnostics.reach.values import OUTPORT, Bits, equal
from pyovn.diagnostics.reach.walk import Step
from pyovn.northd.pipeline import Stage
from pyovn.packet import slot
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import LoadBalancerOptions

SNAT = Guess("snat", "TYPE", "only that type accepts a subnet")


def as_uplink_address(address: object) -> Guess:
    return Guess(str(address), "EXTERNAL_IP", "it is the address of the router's uplink")


def unknown_outside(question: Question) -> Iterator[Evidence]:
    """The cause for a packet from the internet to a private address."""
    if question.start.port is not None:
        return
    port = question.goal.port
    address = next(iter(question.goal.family(ipv6=question.ipv6)), "")
    if (
        not is_private(address)
        or not question.is_from_internet
        or (question.there and question.there.next_hop == address)
    ):
        return
    if port is None or address not in ips_of(port):
        yield Evidence(
            f"{address} is a private address, to which the internet has no route; name a machine on a physical network"
        )
    elif vips := _forwarding_vips(question, address):
        yield Evidence(
            f"{address} is a private address; a load balancer forwards {some_of(vips)} to it, so ask about that "
            "address and port"
        )
    else:
        router, free = _free_address(question, port)
        remedy = _published(question, port, router, free, address)
        family = ""
        if any((":" in ip) != question.ipv6 for ip in ips_of(port)):
            family = "IPv6 " if question.ipv6 else "IPv4 "
        fact = f"{called(port)} has only the {family}address {address}, which is unreachable from outside"
        yield Evidence(
            f"{fact}: no NAT rule gives it an external address", Row("Logical_Router", router, "nat"), (remedy,)
        )


def unknown_entry(question: Question) -> Iterator[Evidence]:
    """The cause if the packets of a sender without a port do not arrive from a physical network, but may come another
    way.
    """
    network = question.network
    start = question.start
    goal = question.goal
    if start.port is not None or stated_ports(network, start) or (question.back and question.back.arrived):
        return
    address = None if question.is_from_other_zone else parse_address(start.key)
    if not question.is_from_other_zone and is_inside_address(network, start):
        fact = f"{start.name} is an address of a router, a NAT rule or a load balancer, and not of a machine outside"
        yield Evidence(f"{fact}; name the VM behind it", fate=Fate.PERHAPS_LOST)
    elif address and (missing := missing_place(network, start.key)) and (places := behind_vms(network, address)):
        vm = min((place.port for place in places), key=lambda port: port is goal.port)
        yield Evidence(may_be_behind(start.name, vm), fate=Fate.PERHAPS_LOST, missing=missing)
    elif question.entry is None and goal.port is None and not is_inside_address(network, goal):
        yield Evidence(
            f"neither {start.name} nor {goal.name} is in this network; name a VM, a VIP or a NAT address",
            fate=Fate.PERHAPS_LOST,
        )
    elif _is_unclaimed_neighbor(question) and all_remote_ports(network):
        yield Evidence(
            f"this availability zone does not have {goal.name}, but another zone or a machine outside may",
            fate=Fate.PERHAPS_LOST,
        )
    elif question.entry is None and (zones := all_remote_ports(network)):
        linked = distances(network, goal.port.datapath) if goal.port else None
        if port := next((each for each in zones if linked is None or each.datapath in linked), None):
            network.remote_exits.add(port.name)
            fact = (
                f"no physical network leads to {goal.name}, but the availability zone behind {port.name} may "
                "forward the packets"
            )
            yield Evidence(f"{fact}; ask in that zone", fate=Fate.PERHAPS_LOST)


def _is_unclaimed_neighbor(question: Question) -> bool:
    """Whether a sender outside gets no ARP reply for a destination on the physical network, and no row has that
    address.
    """
    there = question.there
    goal = question.goal
    is_unanswered = there is not None and not there.resolved and there.next_hop == there.destination
    return is_unanswered and goal.port is None and not is_inside_address(question.network, goal)


def decided_elsewhere(question: Question) -> Iterator[Evidence]:
    """The first cause if the traffic from another availability zone to an address that no port has fails.

    In ovn-kubernetes, the sender's own zone translates VIPs, and sends packets for external addresses to its own
    physical network.
    """
    if question.is_from_other_zone and question.goal.port is None and question.there:
        fact = (
            f"{question.start.name} is in another availability zone, which may translate {question.there.destination}"
        )
        yield Evidence(f"{fact} or route it another way; ask in that zone", fate=Fate.PERHAPS_LOST)


def answered_by_host(question: Question, leg: Leg) -> Iterator[Evidence]:
    """The cause if a gateway router refuses a request that its host may answer, because they share the address."""
    if leg.journey and question.goal.port is None:
        yield from (replace(each, fate=Fate.PERHAPS_LOST) for each in for_host(question.network, leg.journey))


def _forwarding_vips(question: Question, address: str) -> list[str]:
    """The external load balancer VIPs that forward to `address` on the L4 port that the user asked about, but listen on
    a different L4 port.
    """
    network = question.network
    port = question.traffic.port
    subnets = (
        [str(own.network) for _, own in question.routers(network.datapath(question.entry.datapath))]
        if question.entry
        else []
    )
    backend = f"[{address}]:{port}" if ":" in address else f"{address}:{port}"
    rows = (
        row
        for row in question.northbound.where(nb.LoadBalancer)
        if (row.protocol or "tcp") == question.traffic.protocol
    )
    vips = {vip for row in rows for vip, backends in vips_of(network, row) if backend in backends.split(",")}
    outer = (
        vip for vip in vips if without_port(vip) and any(is_within(without_port(vip), subnet) for subnet in subnets)
    )
    return sorted(vip for vip in outer if not vip.endswith(f":{port}"))


def _published(question: Question, port: LogicalPort, router: str, outside: str, inside: str) -> str:
    """The command that exposes a VM externally: a load balancer for one L4 port, or else a NAT rule."""
    traffic = question.traffic
    need = Publish(router, port, inside, outside, traffic.protocol, traffic.port)
    if not traffic.port:
        return nbctl("lr-nat-add", router, "dnat_and_snat", outside, inside, need=need)
    name = f"{question.goal.name}-{traffic.protocol}-{traffic.port}"
    ends = ("[" + ip + "]" if ":" in ip else ip for ip in (outside, inside))
    return nbctl(
        "lb-add",
        name,
        *(ip + f":{traffic.port}" for ip in ends),
        traffic.protocol,
        "--",
        "lr-lb-add",
        router,
        name,
        need=need,
    )


def _free_address(question: Question, machine: LogicalPort) -> tuple[str, str]:
    """The VM's nearest router on a physical network, and an address there that is unused according to the databases."""
    network = question.network
    routers = question.routers(network.datapath(question.entry.datapath)) if question.entry else []
    if question.entry is None or not routers:
        return Blank("ROUTER"), Blank("EXTERNAL_IP")
    far = distances(network, machine.datapath)
    port, address = min(routers, key=lambda each: far.get(each[0].datapath, len(far)))
    used = (
        {row.external_ip for row in question.northbound.where(nb.NAT)}
        | {str(own.ip) for _, own in routers}
        | balanced(network).keys()
    )
    used |= {row.nexthop for row in question.northbound.where(nb.LogicalRouterStaticRoute)}
    used |= {ip for each in network.ports(question.entry.datapath) for ip in ips_of(each)}
    used |= {text_of(ip, ipv6=ipv6) for ip, ipv6 in network.mac_bindings(port.name)}
    unused = (str(each) for each in address.network.hosts() if str(each) not in used)
    free = next(
        (Guess(each, "EXTERNAL_IP", "no row has this address, but a machine outside may") for each in unused),
        Blank("EXTERNAL_IP"),
    )
    return question.record(network.datapath(port.datapath)), free


def untranslated(question: Question, leg: Leg) -> Iterator[Evidence]:
    """Causes for a NAT rule on a router without a gateway chassis."""
    network = question.network
    address = leg.destination
    wanted = address_of(leg.destination)
    is_unapplied = leg.seen_destination == address and not leg.is_refused and question.goal.port is None
    if not is_unapplied and leg.port.kind not in PHYSICAL:
        return
    for router in external_addresses(network).get(address, ()):
        near = [
            port for port in network.ports(router) if any(own.covers(wanted) for own in addresses_in(port.addresses))
        ]
        sides = [side.datapath for side in map(network.peer, near) if side]
        fact = f"{called(network.datapath(router))} has a NAT rule for {address}"
        for switch in [leg.port.datapath] if leg.port.kind in PHYSICAL else sides:
            yield from filter(None, [without_gateway(question, router, switch, fact)])


def without_gateway(question: Question, router: str, switch: str, fact: str) -> Evidence | None:
    """The cause if a router's port on a switch has no gateway chassis, so that no host applies its NAT rules."""
    ports = [port for port, _ in question.network.routers(switch) if port.datapath == router]
    if not ports or any(map(has_gateway, ports)):
        return None
    remedy = nbctl("lrp-set-gateway-chassis", ports[0].name, gateway_host(question, switch))
    decided = Row("Logical_Router_Port", ports[0].name, "gateway_chassis")
    return Evidence(f"{fact}, but no port with a gateway chassis, where it would apply", decided, (remedy,))


def applied_rule(question: Question, leg: Leg, stage: Stage) -> nb.NAT | None:
    """The last NAT rule that a packet matched in a stage."""
    return next(
        filter(
            None, (question.of_router(table, nb.NAT, "nat") for table in reversed(leg.tables) if table.stage == stage)
        ),
        None,
    )


def rule_row(row: nb.NAT, column: str) -> Row:
    return Row("NAT", f"{row.type} {row.external_ip}", column, row.uuid)


def by_nat(question: Question, there: Leg, fact: str) -> Evidence:
    """The cause if a NAT rule translates only the request or only the reply."""
    if rule := applied_rule(question, there, Stage.LR_IN_DNAT):
        return Evidence(
            f"{fact}: the {rule.type} rule for {rule.logical_ip} translates only the request",
            rule_row(rule, "logical_ip"),
        )
    if question.back and (rule := applied_rule(question, question.back, Stage.LR_OUT_SNAT)):
        return Evidence(
            f"{fact}: the {rule.type} rule for {rule.logical_ip} translates only the reply",
            rule_row(rule, "logical_ip"),
        )
    source = question.back.seen_source if question.back and there.seen_destination == there.destination else ""
    if not source:
        return Evidence(fact)
    for row in question.northbound.where(nb.LoadBalancer):
        if LoadBalancerOptions.use_stateless_nat(row.options) and source in map(without_port, row.vips):
            name = question.balancer_name(row)
            remedy = nbctl("remove", "Load_Balancer", row.uuid, "options", "use_stateless_nat")
            fact += f": load balancer {name} has use_stateless_nat, so it translates every reply of its backends"
            return Evidence(fact, Row("Load_Balancer", name, "options", row.uuid), (remedy,))
    return Evidence(fact)


def only_for_snat(question: Question, leg: Leg, last: TraceStep) -> Evidence | None:
    """The cause if a router has dropped a request for an address that only its snat rules have."""
    router = last.datapath
    address = leg.seen_destination
    if leg is not question.there or not router.is_router:
        return None
    rules = [rule for rule in nat_rules(question, router) if rule.external_ip == address]
    if not rules or any(rule.type != "snat" for rule in rules) or address in balanced(question.network):
        return None
    fact = f"{called(router)} has only a snat rule for {address}, which lets in replies but no new connections"
    # A rule that gives one VM an address of its own differs from a floating IP only in its type.
    is_shared = len(rules) > 1 or any(str(own) == address for _, own in router_addresses(question.network))
    is_floating = not is_shared and owners(question.network, rules[0].logical_ip)
    return Evidence(
        fact,
        rule_row(rules[0], "type"),
        (
            nbctl(
                "set",
                "NAT",
                rules[0].uuid,
                "type=" + Guess("dnat_and_snat", "TYPE", "the rule gives one VM an address of its own"),
            ),
        )
        if is_floating
        else (),
    )


def without_snat(question: Question, leg: Leg) -> Iterator[Evidence]:
    """The cause for a packet that leaves without SNAT, because the rule's router has no gateway chassis."""
    if leg.arrived and leg.departed and leg.journey:
        for router, _ in snat_without_gateway(question.network, leg.journey.sent.source, leg.journey.steps[-1]):
            fact = (
                f"only an external route can bring replies back to {leg.source}: {called(router)} has a "
                "snat rule for it"
            )
            if found := without_gateway(question, router.uuid, leg.departed.datapath, fact):
                yield replace(found, fate=Fate.PERHAPS_LOST, missing=missing_routes(question.network, leg.departed))


def snat_without_gateway(
    network: ReadNetwork, source: Bits, arrival: PacketSet | Step
) -> Iterator[tuple[Datapath, list[Box]]]:
    """The routers whose SNAT rules no host applies, each with the packets from `source` that therefore leave
    untranslated.
    """
    switch = arrival.datapath.uuid
    boxes = equal(arrival.source, source, arrival.boxes)[0]
    if not boxes or network.kind_at(arrival.fields[OUTPORT]) not in PHYSICAL or knows_all_routes(network, switch):
        return
    for port in {port for port, own in network.routers(switch) if own.mac == arrival.fields[slot.ETH_SRC]}:
        if not has_gateway(port) and not network.ports(port.datapath, "chassisredirect"):
            router = network.datapath(port.datapath)
            prefixes = [
                prefix for rule in _sources(network, router.northbound) if (prefix := parse_address(rule.logical_ip))
            ]
            if covered := in_networks(source, prefixes, boxes)[0]:
                yield router, covered


def private_source(question: Question, leg: Leg) -> Iterator[Evidence]:
    """Causes for a packet that leaves with a private source address, to which external hosts cannot reply."""
    if not leg.arrived or leg.departed is None or leg.departed.kind not in PHYSICAL or is_private(leg.seen_destination):
        return
    source = leg.seen_source
    routers = question.routers(question.network.datapath(leg.departed.datapath))
    is_near = any(
        ip_address(each) in address.network for each in (source, leg.seen_destination) for _, address in routers
    )
    if (
        not is_private(source)
        or not routers
        or is_near
        or leg.is_understood
        or translates(question.network, leg.departed.datapath)
    ):
        return
    if leg.port.datapath == leg.departed.datapath and question.back and question.back.next_hop == source:
        # The VM's subnet has a physical router, which may translate its address.
        return
    passed = {table.datapath.uuid for table in leg.tables}
    port, own = max(routers, key=lambda each: each[0].datapath in passed)
    router = question.network.datapath(port.datapath)
    need = Masquerade(router.name, question.network.datapath(leg.departed.datapath).name, str(own.ip))
    remedy = nbctl(
        "lr-nat-add",
        question.record(router),
        "snat",
        as_uplink_address(own.ip),
        network_of(question, source) or source,
        need=need,
    )
    problem = f"it leaves with its own address {source}, to which external machines cannot reply"
    rules = _sources(question.network, router.northbound)
    fitting = next((rule for rule in rules if is_within(source, rule.logical_ip)), None)
    if source != leg.source and any(port in gateways_of_one_host(question.network, each)[1:] for each in ips_of(port)):
        fact = f"it leaves router {called(router)} with the address {source}"
        yield Evidence(
            f"{fact}, and the databases do not show whether the host's provider bridge translates that",
            fate=Fate.PERHAPS_LOST,
        )
    elif (
        (applied := applied_rule(question, leg, Stage.LR_OUT_SNAT))
        and applied.uuid in {rule.uuid for rule in rules}
        and source != leg.source
    ):
        fact = (
            f"it leaves with the address {source}, to which external machines cannot reply: {port.name} is "
            f"on {own.network}"
        )
        yield Evidence(
            fact,
            rule_row(applied, "external_ip"),
            (nbctl("set", "NAT", applied.uuid, "external_ip=" + atom(as_uplink_address(own.ip))),),
        )
    elif fitting is not None:
        fact = f"{problem}: {called(router)} has a {fitting.type} rule for it"
        found = without_gateway(question, router.uuid, leg.departed.datapath, fact)
        yield found or _not_applied(
            fitting, f"{fact}, which does not apply at {port.name}", str(own.ip), str(own.network)
        )
    elif rules := [rule for rule in rules if rule.type == "snat" and (":" in rule.logical_ip) == question.ipv6]:
        fact = f"{problem}: the snat rule of {called(router)} is for {some_of([rule.logical_ip for rule in rules])}"
        yield Evidence(fact, rule_row(rules[0], "logical_ip"), (remedy,))
    else:
        row = Row("Logical_Router", called(router), "nat", router.northbound)
        yield Evidence(f"{problem}: {called(router)} has no snat rule", row, (remedy,))


def _not_applied(rule: nb.NAT, fact: str, own: str, subnet: str) -> Evidence:
    """The cause for a rule that covers a source but has not translated it.

    `own` and `subnet` are those of the router's uplink.
    """
    prefix = parse_address(rule.logical_ip)
    if rule.type != "snat" and prefix and prefix.has_subnet:
        return Evidence(
            f"{fact}: only snat accepts a subnet",
            rule_row(rule, "type"),
            (nbctl("set", "NAT", rule.uuid, "type=" + SNAT),),
        )
    is_foreign = rule.type == "snat" and not is_within(rule.external_ip, subnet)
    if not is_foreign:
        return Evidence(fact, rule_row(rule, "external_ip"))
    remedy = nbctl("set", "NAT", rule.uuid, "external_ip=" + atom(as_uplink_address(own)))
    return Evidence(fact, rule_row(rule, "external_ip"), (remedy,))


def _sources(network: ReadNetwork, router: str) -> list[nb.NAT]:
    """A router's `snat` and `dnat_and_snat` rules."""
    row = network.northbound.row(nb.LogicalRouter, router)
    own = row.nat if row else []
    return [rule for rule in network.northbound.where(nb.NAT) if rule.uuid in own and rule.type != "dnat"]
