"""Explains packet loss due to load balancers that do not deliver a packet to a backend."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from pyovn.catalogue.evidence import Evidence, Fate, Row
from pyovn.catalogue.fix import Blank, Guess
from pyovn.core.value import replace
from pyovn.diagnostics.clouds.needs import AddBackend, Listen
from pyovn.diagnostics.database.ports import Datapath
from pyovn.diagnostics.endpoints.lookup import ips_of, owners, plain_address
from pyovn.diagnostics.endpoints.routes import router_addresses
from pyovn.diagnostics.endpoints.translations import translating
from pyovn.diagnostics.explain.causes.health_checks import unprobed
from pyovn.diagnostics.explain.causes.outside import by_nat, without_gateway
from pyovn.diagnostics.explain.causes.owners import balancer_title
from pyovn.diagnostics.explain.causes.permissions import by_stateless
from pyovn.diagnostics.explain.causes.route_commands import destination_of
from pyovn.diagnostics.explain.external_router import RoutedBack, routed_back
from pyovn.diagnostics.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.addresses import address_of, is_private
from pyovn.diagnostics.network.balancers import balancers_of, vips_of, without_port
from pyovn.diagnostics.network.links import distances, tenant_of
from pyovn.diagnostics.network.stages import REFUSING
from pyovn.diagnostics.network.view import MACHINES, PHYSICAL
from pyovn.diagnostics.network.words import atom, called, nbctl, place
from pyovn.diagnostics.reach.values import OUTPORT
from pyovn.logical.actions.balance import CtLb
from pyovn.logical.templates import template_names
from pyovn.logical.uses import action_uses
from pyovn.northd.pipeline import Stage
from pyovn.schemas import nb

STAGES = (Stage.LS_IN_LB, Stage.LR_IN_DNAT)
"""The stages in which load balancers choose a backend."""


def used(question: Question, leg: Leg) -> nb.LoadBalancer | None:
    """The load balancer that chose the packet's backend, or None."""
    hints = (table.hint for table in leg.tables if table.stage in STAGES)
    return next((row for hint in hints if (row := question.northbound.hinted(nb.LoadBalancer, hint)) is not None), None)


def without_backend(question: Question, leg: Leg, last: TraceStep) -> Evidence:
    """The cause for a VIP whose backends are missing or all offline."""
    row = question.northbound.hinted(nb.LoadBalancer, last.hint)
    if row is None:
        return Evidence(f"a load balancer rejects it: {last.match}")
    vips = _vips(question, row).items()
    vip, backends = max(vips, key=lambda each: each[0].endswith(f":{question.traffic.port}"), default=("", ""))
    decided = Row("Load_Balancer", question.balancer_name(row), "vips", row.uuid)
    if not backends:
        remedy = nbctl("--may-exist", "lb-add", question.balancer_name(row), vip, Blank("IP:PORT"), need=AddBackend())
        is_literal = vip in row.vips and not row.vips[vip]
        return Evidence(
            f"{balancer_title(question, row)} has no backends for {vip}", decided, (remedy,) if is_literal else ()
        )
    fact = f"health checks say that all backends of {balancer_title(question, row)} are offline: {backends}"
    return unprobed(question, row, fact) or Evidence(fact, decided)


def empty_template(question: Question, leg: Leg) -> Evidence | None:
    """The cause if a load balancer has not translated a packet, because its variable for the backends is empty."""
    for step in leg.tables:
        if step.stage in STAGES and _lists_no_backend(step):
            return without_backend(question, leg, step)
    return None


def _lists_no_backend(step: TraceStep) -> bool:
    actions = action_uses(step.actions)
    return actions.calls("backends") and any(not action.backends for action in actions.of(CtLb))


def undefined_template(question: Question, step: TraceStep, rows: Iterable[nb.LoadBalancer]) -> Evidence | None:
    """The cause if one of these load balancers has a VIP for the packet's L4 port, but a template variable of the host
    is wrong.
    """
    network = question.network
    traffic = question.traffic
    chassis = question.network.chassis(step.host)
    attached = balancers_of(network, step.datapath.uuid)
    for row in rows:
        if row.uuid in attached and _protocol(row) == traffic.protocol:
            for vip in (each for each in row.vips if each.endswith(f":{traffic.port}")):
                used_names = template_names(f"{vip} {row.vips[vip]}")
                if chassis and used_names and (cause := _wrong_variable(question, step, chassis.name, vip, used_names)):
                    return replace(
                        cause, sentence=f"{balancer_title(question, row)} has the VIP {vip}, but {cause.sentence}"
                    )
    return None


def _wrong_variable(
    question: Question, step: TraceStep, chassis: str, vip: str, names: Collection[str]
) -> Evidence | None:
    """The cause if a host lacks one of these variables, or if the one that stands for a VIP's address is no address of
    its router.
    """
    network = question.network
    address = destination_of(step)
    values = network.template_variables(step.host, step.datapath.uuid)[0]
    own = vip.rpartition(":")[0].strip("[]").removeprefix("^")
    decided = Row("Chassis_Template_Var", chassis, "variables")
    value = values.get(own, address)
    for name in sorted(set(names) - values.keys()):
        remedy = _define(question, chassis, name, _as_asked(address) if name == own else Blank("IP"))
        return Evidence(f"{chassis} has no template variable {name}", decided, (remedy,))
    is_own = any(value in ips_of(port) for port in network.ports(step.datapath.uuid))
    if step.datapath.is_router and not is_own and value != address and (":" in value) == question.ipv6:
        return Evidence(
            f"on {chassis}, {own} is {value}, and not {address}",
            decided,
            (_define(question, chassis, own, _as_asked(address)),),
        )
    return None


def _as_asked(address: str) -> Guess:
    return Guess(address, "IP", "it is the address that was asked about")


def _define(question: Question, chassis: str, variable: str, value: str) -> str:
    """The command that gives a host a template variable."""
    setting = f"variables:{variable}=" + atom(value)
    if question.northbound.where(nb.ChassisTemplateVar, "chassis", chassis, columns=""):
        return nbctl("set", "Chassis_Template_Var", chassis, setting)
    return nbctl("create", "Chassis_Template_Var", "chassis=" + atom(chassis), setting)


def missing_backend(question: Question, leg: Leg, address: str) -> Evidence | None:
    """The cause if no port has the address of the chosen backend."""
    row = used(question, leg)
    if row is None:
        return None
    fitting = [
        (vip, backends)
        for vip, backends in vips_of(question.network, row)
        if address in map(without_port, backends.split(","))
    ]
    if not fitting:
        return None
    vip, backends = fitting[0]
    others = ",".join(each for each in backends.split(",") if without_port(each) != address) or Blank("IP:PORT")
    decided = Row("Load_Balancer", question.balancer_name(row), "vips", row.uuid)
    remedy = nbctl("--may-exist", "lb-add", question.balancer_name(row), vip, others)
    return Evidence(
        f"no port has the address {address}, a backend of {balancer_title(question, row)}", decided, (remedy,)
    )


def _vips(question: Question, row: nb.LoadBalancer) -> dict[str, str]:
    """The VIPs of a load balancer whose IP address is the destination that the user asked about, each with its
    backends.
    """
    address = question.goal.addresses[0]
    return {vip: backends for vip, backends in vips_of(question.network, row) if without_port(vip) == address}


def bypassed(question: Question, leg: Leg) -> Iterator[Evidence]:
    """Causes for a packet that was sent to a VIP but not load balanced."""
    yield from _at_reserved_address(question, leg)
    if question.goal.port is not None or leg.is_understood or used(question, leg) is not None:
        return
    if leg.seen_destination != leg.destination if leg.resolved else leg.next_hop != leg.destination:
        # Do not blame the load balancer: a NAT rule has the same address, or the packet did not reach a router.
        return
    if not leg.departed and leg.tables and leg.tables[-1].stage in REFUSING:
        # Do not blame the load balancer: the packet was dropped before the load balancing stage.
        return
    traffic = question.traffic
    address = question.goal.addresses[0]
    rows = [row for row in question.northbound.where(nb.LoadBalancer) if _vips(question, row)]
    is_outside = leg.departed is not None and leg.departed.kind in PHYSICAL
    back = routed_back(leg.stray) if rows and is_outside and leg.stray else RoutedBack([], [])
    if fitting := [row for row in rows if _services(question, row) & {"all", str(traffic)}]:
        cause = _unmet(question, leg, fitting[0])
        if back.possible and {table.datapath.uuid for table in leg.tables} & set(
            translating(question.network, address)
        ):
            sentence = f"{cause.sentence}, so it arrives only if a physical router sends it back"
            yield replace(cause, sentence=sentence, fate=Fate.PERHAPS_LOST)
        elif not any(back) and not _is_lost_before(question, leg, cause):
            yield cause
    elif rows and not back.possible and not (leg.arrived and leg.departed and leg.departed.kind in MACHINES):
        # A VM that gets the packet may serve other ports of the address, as a node of ovn-kubernetes does behind its
        # management port.
        yield from _unserved(question, leg, rows)


def _is_lost_before(question: Question, leg: Leg, cause: Evidence) -> bool:
    """Whether a packet is dropped on its way to a router that has its VIP.

    If the `cause` is that a switch lacks the load balancer, the VIP must be in a subnet of that router, and not of the
    sender's own.
    """
    network = question.network
    visited = {step.datapath.uuid for step in leg.tables}
    routers = [each for each in translating(network, leg.destination) if network.datapath(each).is_router]
    if not leg.resolved or leg.departed or not routers or not visited.isdisjoint(routers):
        return False
    return bool(cause.row and cause.row.table == "Load_Balancer") or not set(_routers_around(question)).isdisjoint(
        routers
    )


def _routers_around(question: Question) -> list[str]:
    """The routers that have the destination in one of their subnets."""
    wanted = address_of(question.goal.addresses[0])
    ports = (question.network.port(name) for name, own in router_addresses(question.network) if own.covers(wanted))
    return list(dict.fromkeys(port.datapath for port in ports if port))


def emptied_balancers(question: Question) -> Iterator[Evidence]:
    """The faults of the load balancers without any VIP that are on a request's path, or on a router of its
    destination's subnet. The backends are known if several others have the same ones for that L4 port, as the NodePorts
    of different nodes do.
    """
    network = question.network
    goal = question.goal
    traffic = question.traffic
    if not question.is_for_bare_address or not traffic.port or question.there is None:
        return
    rows = [row for row in question.northbound.where(nb.LoadBalancer) if _protocol(row) == traffic.protocol]
    empty = [row for row in rows if not row.vips]
    if not empty or any(str(traffic) in _services(question, row) for row in rows):
        return
    if not is_private(goal.addresses[0]) and not _routers_around(question):
        return
    near = {*(step.datapath.uuid for step in question.there.tables), *_routers_around(question)}
    address = goal.addresses[0]
    vip = f"[{address}]:{traffic.port}" if ":" in address else f"{address}:{traffic.port}"
    own = {str(each) for _, each in router_addresses(network)}
    alike = [
        backends
        for row in rows
        for key, backends in row.vips.items()
        if key.endswith(f":{traffic.port}") and without_port(key) in own
    ]
    backends = (
        Guess(alike[0], "IP:PORT", "other load balancers have these backends for that port")
        if address in own and len(alike) > 1 and len(set(alike)) == 1
        else Blank("IP:PORT")
    )
    for row in empty:
        if any(row.uuid in balancers_of(network, each) for each in near):
            name = question.balancer_name(row)
            decided = Row("Load_Balancer", name, "vips", row.uuid)
            remedy = nbctl("lb-add", name, Guess(vip, "VIP", "it is the address that was asked about"), backends)
            yield Evidence(f"{balancer_title(question, row)} has no VIP", decided, (remedy,))


def _at_reserved_address(question: Question, leg: Leg) -> Iterator[Evidence]:
    """The cause if traffic that a VIP does not serve is lost at a port without a VM, which only reserves
    the address.
    """
    port = (
        question.network.port_at(leg.tables[-1].packet[OUTPORT])
        if leg.tables and leg.resolved and not leg.arrived
        else None
    )
    if (
        port is None
        or port.kind not in MACHINES
        or port.chassis
        or leg.seen_destination not in ips_of(port)
        or not question.on_hosts
    ):
        return
    attached = question.northbound.among(
        nb.LoadBalancer, "_uuid", sorted(balancers_of(question.network, port.datapath))
    )
    rows = [row for row in attached if _vips(question, row) and leg.seen_destination in map(without_port, row.vips)]
    if rows and not any(_services(question, row) & {"all", str(question.traffic)} for row in rows):
        yield from _unserved(question, leg, rows)


def _unserved(question: Question, leg: Leg, rows: list[nb.LoadBalancer]) -> Iterator[Evidence]:
    """The cause if these load balancers have the address only for other traffic."""
    traffic = question.traffic
    address = question.goal.addresses[0]
    row = max(rows, key=lambda row: _protocol(row) == traffic.protocol)
    name = question.balancer_name(row)
    decided = Row("Load_Balancer", name, "vips", row.uuid)
    if traffic.protocol == "icmp":
        # A router answers ping at its own address, so the load balancer is not the reason.
        if question.northbound.where(nb.NAT, "external_ip", address) or any(
            str(own) == address for _, own in router_addresses(question.network)
        ):
            return
        yield Evidence(
            f"{address} is an address of {balancer_title(question, row)}, which does not answer ping", decided
        )
    else:
        fact = (
            f"{balancer_title(question, row)} has {address} for {' and '.join(sorted(_services(question, row)))}, "
            f"not for {traffic}"
        )
        yield Evidence(fact, decided, (_more(question, leg, row),) if traffic.port else ())


def _protocol(row: nb.LoadBalancer) -> str:
    return str(row.protocol or "tcp")


def _services(question: Question, row: nb.LoadBalancer) -> set[str]:
    """The protocols and ports, such as `tcp/80`, that a load balancer serves on the destination address that the user
    asked about.
    """
    return {
        "all" if plain_address(vip) else f"{_protocol(row)}/{vip.rpartition(':')[2]}" for vip in _vips(question, row)
    }


def _home(question: Question, leg: Leg, row: nb.LoadBalancer) -> Datapath | None:
    """The datapath to which a load balancer must be attached to handle this packet; None if that may be any of several
    routers.

    That is the sender's logical switch, or its router if the sender is external or if the VIP needs an ARP reply.
    """
    network = question.network
    switch = question.network.datapath(leg.port.datapath)
    address = question.goal.addresses[0]
    addresses = map(without_port, ",".join(_vips(question, row).values()).split(","))
    backends = [port.datapath for each in addresses if each for port in owners(network, each)]
    sides = question.routers(switch) if leg.port.kind in PHYSICAL or not leg.resolved else []
    routers = list(dict.fromkeys(port.datapath for port, _ in sides))
    if backends and distances(network, switch.uuid).keys().isdisjoint(backends):
        # Only the physical network leads from the sender to the backends, so their own router must translate the VIP.
        routers = [
            each for each in _routers_around(question) if not distances(network, each).keys().isdisjoint(backends)
        ] or routers
    if len(routers) < 2:
        return network.datapath(routers[0]) if routers else switch
    # Tenants can have the same private addresses, so the backends are the weakest sign.
    users = [each for each in translating(network, address) if row.uuid in balancers_of(network, each)]
    beside = []
    for datapaths in (users, backends):
        others = set(datapaths) - {switch.uuid}
        beside.append({port.datapath for each in others for port, _ in network.routers(each)})
    signs = set(users), {port.datapath for port, own in sides if str(own.ip) == address}, *beside
    found = next(filter(None, (each.intersection(routers) for each in signs)), set())
    return network.datapath(min(found)) if len(found) == 1 or found & set(users) else None


def _attached(question: Question, home: Datapath, row: nb.LoadBalancer, fact: str) -> Evidence | None:
    """The cause if a load balancer is not attached to a switch or router."""
    table, command = ("Logical_Router", "lr-lb-add") if home.is_router else ("Logical_Switch", "ls-lb-add")
    if row.uuid in balancers_of(question.network, home.uuid):
        return None
    decided = Row(table, called(home), "load_balancer", home.northbound)
    if _is_foreign(question, home, row):
        return Evidence(f"{fact}; it serves only networks that are not linked to this one", decided)
    return Evidence(fact, decided, (nbctl(command, question.record(home), question.balancer_name(row)),))


def _is_foreign(question: Question, home: Datapath, row: nb.LoadBalancer) -> bool:
    """Whether only the switches and routers of other tenants have a load balancer.

    Its backends' addresses may exist here too.
    """
    network = question.network
    addresses = set(map(without_port, _vips(question, row)))
    holders = {
        each
        for address in addresses
        for each in translating(network, address)
        if row.uuid in balancers_of(network, each)
    }
    return bool(holders) and holders.isdisjoint(tenant_of(network, home.uuid))


def _unmet(question: Question, leg: Leg, row: nb.LoadBalancer) -> Evidence:
    """Explain why a load balancer with a matching VIP did not handle the packet."""
    name = question.balancer_name(row)
    home = _home(question, leg, row)
    fact = f"{leg.destination} is {balancer_title(question, row)}"
    decided = Row("Load_Balancer", name, "vips", row.uuid)
    if home is None:
        return Evidence(
            f"{fact}, which no router on the sender's switch has", decided, (nbctl("lr-lb-add", Blank("ROUTER"), name),)
        )
    unanswered = Evidence(f"{fact}, but it is in the sender's own subnet, where no router answers ARP for it", decided)
    if not leg.resolved and not home.is_router:
        return unanswered
    cause = next(
        (undefined_template(question, step, [row]) for step in reversed(leg.tables) if step.datapath is home), None
    )
    cause = cause or _attached(question, home, row, f"{fact}, which {place(home)} does not have")
    cause = cause or by_stateless(question, home, f"{fact}, which the packet does not reach")
    if cause is None and leg.port.kind in PHYSICAL:
        cause = without_gateway(question, home.uuid, leg.port.datapath, f"{fact}: {called(home)} has it")
    return cause or (
        Evidence(f"{fact}, which {place(home)} does not apply to it", decided) if leg.resolved else unanswered
    )


def is_mistranslated(question: Question) -> bool:
    """Whether NAT has given the reply a source address that the request never had as its destination."""
    there = question.there
    back = question.back
    return (
        there is not None
        and back is not None
        and back.resolved
        and back.seen_source not in map(destination_of, there.tables)
    )


def wrong_reply_source(question: Question, back: Leg) -> Iterator[Evidence]:
    """Causes for a reply whose source is not the requested address, because it bypassed the load balancer
    or NAT rule.
    """
    if back.is_understood or question.there is None:
        return
    row = used(question, question.there)
    switch = question.network.datapath(question.there.port.datapath)
    fact = (
        f"the reply comes from {back.seen_source}, not from {question.there.destination}, to which the request was sent"
    )
    cause = None
    if row is not None and not is_mistranslated(question):
        name = question.balancer_name(row)
        fact = f"{fact}: it bypasses {balancer_title(question, row)}"
        if question.there.port.kind not in PHYSICAL:
            cause = _attached(question, switch, row, f"{fact}, which {place(switch)} does not have")
        cause = (
            cause
            or by_stateless(question, switch, fact)
            or Evidence(fact, Row("Load_Balancer", name, "vips", row.uuid))
        )
    yield cause or by_nat(question, question.there, fact)


def hairpin(question: Question, there: Leg) -> Evidence:
    """The cause for a packet that a router has sent back to its sender with the sender's own source address.

    Only a load balancer on a logical switch rewrites the source of such packets.
    """
    row = used(question, there)
    fact = f"it returns to its sender with the sender's own address {there.seen_source}"
    return (row and _attached(question, question.network.datapath(there.port.datapath), row, fact)) or by_nat(
        question, there, fact
    )


def _more(question: Question, leg: Leg, row: nb.LoadBalancer) -> str:
    """The command that makes the load balancer serve the protocol and port that the user asked about."""
    address = question.goal.addresses[0]
    traffic = question.traffic
    vip = f"[{address}]:{traffic.port}" if ":" in address else f"{address}:{traffic.port}"
    known = next(iter(_vips(question, row).values())).split(",")
    same_port = ",".join(f"{each.rpartition(':')[0]}:{traffic.port}" for each in known if each)
    backends = Guess(same_port, "IP:PORT", "these are the backends of its other VIP, which may not serve that port")
    need = Listen(row, address, traffic.protocol, traffic.port)
    if traffic.protocol == _protocol(row):
        return nbctl("lb-add", question.balancer_name(row), vip, backends, need=need)
    name = f"{question.balancer_name(row)}-{traffic.protocol}"
    home = _home(question, leg, row)
    attach = (
        "ls-lb-add" if home and not home.is_router else "lr-lb-add",
        question.record(home) if home else Blank("ROUTER"),
        name,
    )
    return nbctl("lb-add", name, vip, backends, traffic.protocol, "--", *attach, need=need)
