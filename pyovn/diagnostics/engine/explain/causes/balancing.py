"""Explains packet loss due to load balancers that do not deliver a packet to a backend."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.fix import Blank, Fix, Guess, nbctl
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.health_checks import unprobed
from pyovn.diagnostics.engine.explain.causes.outside import by_nat, without_gateway
from pyovn.diagnostics.engine.explain.causes.owners import balancer_title
from pyovn.diagnostics.engine.explain.causes.permissions import by_stateless
from pyovn.diagnostics.engine.explain.causes.route_commands import destination_of
from pyovn.diagnostics.engine.explain.causes.variables import set_variable_command
from pyovn.diagnostics.engine.explain.external_router import RoutedBack, routed_back
from pyovn.diagnostics.engine.explain.own_link import lacks_gateway, missing_gateway
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.values import OUTPORT
from pyovn.diagnostics.model.clouds.needs import AddBackend, Listen
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.diagnostics.model.endpoints.lookup import ips_of, owners, plain_address
from pyovn.diagnostics.model.endpoints.routes import router_addresses
from pyovn.diagnostics.model.endpoints.translations import translating
from pyovn.diagnostics.model.network.addresses import address_of, is_private
from pyovn.diagnostics.model.network.balancers import balancers_of, vips_of, without_port
from pyovn.diagnostics.model.network.links import distances, tenant_of
from pyovn.diagnostics.model.network.stages import REFUSING
from pyovn.diagnostics.model.network.view import MACHINES, PHYSICAL
from pyovn.diagnostics.model.network.words import called, place
from pyovn.logical.actions.balance import CtLb
from pyovn.logical.templates import template_names
from pyovn.logical.uses import action_uses
from pyovn.northd.pipeline import Stage
from pyovn.schemas import nb

STAGES = (Stage.LS_IN_LB, Stage.LR_IN_DNAT)
"""The stages in which load balancers choose a backend."""


def used_balancer(question: Question, leg: Leg) -> nb.LoadBalancer | None:
    """The load balancer that chose the packet's backend, or None."""
    for step in leg.tables:
        if step.stage in STAGES:
            row = question.northbound.hinted(nb.LoadBalancer, step.hint)
            if row is not None:
                return row
    return None


def _vips_row(question: Question, row: nb.LoadBalancer) -> Row:
    return Row("Load_Balancer", question.balancer_name(row), "vips", row.uuid)


def _requested_vip(question: Question) -> str:
    """The address and L4 port that the user asked about, written as a VIP."""
    address = question.goal.addresses[0]
    port = question.traffic.port
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def without_backend(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a VIP whose backends are missing or all offline."""
    row = question.northbound.hinted(nb.LoadBalancer, last.hint)
    if row is None:
        return Fault(f"a load balancer rejects it: {last.match}")

    vips = _vips(question, row)
    vip = max(vips, key=lambda vip: vip.endswith(f":{question.traffic.port}"), default="")
    culprit = _vips_row(question, row)
    if backends := vips.get(vip):
        fact = f"health checks say that all backends of {balancer_title(question, row)} are offline: {backends}"
        return unprobed(question, row, fact) or Fault(fact, culprit)

    fact = f"{balancer_title(question, row)} has no backends for {vip}"
    is_literal = vip in row.vips and not row.vips[vip]
    if not is_literal:
        return Fault(fact, culprit)
    remedy = nbctl("--may-exist", "lb-add", question.balancer_name(row), vip, Blank("IP:PORT"), need=AddBackend())
    return Fault(fact, culprit, (remedy,))


def empty_template(question: Question, leg: Leg) -> Fault | None:
    """The cause if a load balancer has not translated a packet, because its variable for the backends is empty."""
    for step in leg.tables:
        if step.stage in STAGES and _lists_no_backend(step):
            return without_backend(question, leg, step)
    return None


def _lists_no_backend(step: TraceStep) -> bool:
    actions = action_uses(step.actions)
    return actions.calls("backends") and any(not action.backends for action in actions.of(CtLb))


def undefined_template(question: Question, step: TraceStep, rows: Iterable[nb.LoadBalancer]) -> Fault | None:
    """The cause if one of these load balancers serves the packet's L4 port, but a template variable is wrong."""
    traffic = question.traffic
    chassis = question.network.chassis(step.host)
    attached = balancers_of(question.network, step.datapath.uuid)
    if not chassis:
        return None

    for row in rows:
        if row.uuid not in attached or _protocol(row) != traffic.protocol:
            continue
        for vip, backends in row.vips.items():
            if not vip.endswith(f":{traffic.port}"):
                continue
            names = template_names(f"{vip} {backends}")
            if names and (cause := _wrong_variable(question, step, chassis.name, vip, names)):
                sentence = f"{balancer_title(question, row)} has the VIP {vip}, but {cause.sentence}"
                return replace(cause, sentence=sentence)
    return None


def _wrong_variable(
    question: Question, step: TraceStep, chassis: str, vip: str, names: Collection[str]
) -> Fault | None:
    """The cause if a host lacks one of these variables, or if the VIP's variable is no address of its router."""
    network = question.network
    address = destination_of(step)
    values = network.template_variables(step.host, step.datapath.uuid)[0]
    vip_variable = vip.rpartition(":")[0].strip("[]").removeprefix("^")
    culprit = Row("Chassis_Template_Var", chassis, "variables")

    if missing := set(names) - values.keys():
        name = min(missing)
        new_value = _guess_from_question(address) if name == vip_variable else Blank("IP")
        remedy = set_variable_command(question, chassis, name, new_value)
        return Fault(f"{chassis} has no template variable {name}", culprit, (remedy,))

    value = values.get(vip_variable, address)
    is_port_address = any(value in ips_of(port) for port in network.ports(step.datapath.uuid))
    is_same_family = (":" in value) == question.ipv6
    if step.datapath.is_router and not is_port_address and value != address and is_same_family:
        remedy = set_variable_command(question, chassis, vip_variable, _guess_from_question(address))
        return Fault(f"on {chassis}, {vip_variable} is {value}, and not {address}", culprit, (remedy,))
    return None


def _guess_from_question(address: str) -> Guess:
    return Guess(address, "IP", "it is the address that was asked about")


def missing_backend(question: Question, leg: Leg, address: str) -> Fault | None:
    """The cause if no port has the address of the chosen backend."""
    row = used_balancer(question, leg)
    if row is None:
        return None

    for vip, text in vips_of(question.network, row):
        backends = text.split(",")
        if address in map(without_port, backends):
            others = ",".join(backend for backend in backends if without_port(backend) != address)
            remedy = nbctl("--may-exist", "lb-add", question.balancer_name(row), vip, others or Blank("IP:PORT"))
            fact = f"no port has the address {address}, a backend of {balancer_title(question, row)}"
            return Fault(fact, _vips_row(question, row), (remedy,))
    return None


def _vips(question: Question, row: nb.LoadBalancer) -> dict[str, str]:
    """A load balancer's VIPs at the address that the user asked about, each with its backends."""
    address = question.goal.addresses[0]
    return {vip: backends for vip, backends in vips_of(question.network, row) if without_port(vip) == address}


def bypassed(question: Question, leg: Leg) -> Iterator[Fault]:
    """Causes for a packet that was sent to a VIP but not load balanced."""
    yield from _at_reserved_address(question, leg)
    if not _may_have_bypassed(question, leg):
        return
    rows = [row for row in question.northbound.where(nb.LoadBalancer) if _vips(question, row)]
    if not rows:
        return

    is_outside = leg.departed is not None and leg.departed.kind in PHYSICAL
    # A physical router may send the packet back, after which it may arrive (`possible`) or is lost (`failing`).
    back = routed_back(leg.stray) if is_outside and leg.stray else RoutedBack([], [])
    serving = [row for row in rows if _serves_traffic(question, row)]
    if not serving:
        # A VM that gets the packet may serve other ports of the address, as a node of ovn-kubernetes does behind its
        # management port.
        is_at_vm = leg.arrived and leg.departed and leg.departed.kind in MACHINES
        if not back.possible and not is_at_vm:
            yield from _wrong_service(question, leg, rows)
        return

    cause = _why_not_applied(question, leg, serving[0])
    visited = {step.datapath.uuid for step in leg.tables}
    if back.possible and visited.intersection(translating(question.network, question.goal.addresses[0])):
        sentence = f"{cause.sentence}, so it arrives only if a physical router sends it back"
        yield replace(cause, sentence=sentence, fate=Fate.PERHAPS_LOST)
    elif not back.possible and not back.failing and not _is_lost_before(question, leg, cause):
        yield cause


def _may_have_bypassed(question: Question, leg: Leg) -> bool:
    """Whether no load balancer has handled a packet, and its trace shows no other reason for that."""
    if question.goal.port is not None or leg.is_understood or used_balancer(question, leg) is not None:
        return False
    if leg.resolved and leg.seen_destination != leg.destination:
        # A NAT rule has the same address.
        return False
    if not leg.resolved and leg.next_hop != leg.destination:
        # The packet did not reach a router.
        return False
    is_refused = not leg.departed and leg.tables and leg.tables[-1].stage in REFUSING
    return not is_refused


def _is_lost_before(question: Question, leg: Leg, cause: Fault) -> bool:
    """Whether a packet is dropped on its way to a router that has its VIP.

    If the `cause` is that a switch lacks the load balancer, the VIP must be in a subnet of that router, and not of the
    sender's own.
    """
    network = question.network
    visited = {step.datapath.uuid for step in leg.tables}
    routers = {uuid for uuid in translating(network, leg.destination) if network.datapath(uuid).is_router}
    if not leg.resolved or leg.departed or not routers or visited & routers:
        return False
    if cause.row and cause.row.table == "Load_Balancer":
        return True
    return not routers.isdisjoint(_routers_around(question))


def _routers_around(question: Question) -> list[str]:
    """The routers that have the destination in one of their subnets."""
    wanted = address_of(question.goal.addresses[0])
    ports = (question.network.port(name) for name, own in router_addresses(question.network) if own.covers(wanted))
    return list(dict.fromkeys(port.datapath for port in ports if port))


def emptied_balancers(question: Question) -> Iterator[Fault]:
    """The faults of load balancers without any VIP, on a request's path or on a router of its destination's subnet."""
    traffic = question.traffic
    if not question.is_for_bare_address or not traffic.port or question.there is None:
        return
    rows = [row for row in question.northbound.where(nb.LoadBalancer) if _protocol(row) == traffic.protocol]
    empty = [row for row in rows if not row.vips]
    if not empty or any(str(traffic) in _services(question, row) for row in rows):
        return
    routers = _routers_around(question)
    if not is_private(question.goal.addresses[0]) and not routers:
        return

    datapaths = {step.datapath.uuid for step in question.there.tables}
    datapaths.update(routers)
    vip = Guess(_requested_vip(question), "VIP", "it is the address that was asked about")
    backends = _likely_backends(question, rows)
    for row in empty:
        if any(row.uuid in balancers_of(question.network, datapath) for datapath in datapaths):
            remedy = nbctl("lb-add", question.balancer_name(row), vip, backends)
            yield Fault(f"{balancer_title(question, row)} has no VIP", _vips_row(question, row), (remedy,))


def _likely_backends(question: Question, rows: list[nb.LoadBalancer]) -> Guess | Blank:
    """The backends for a missing VIP.

    They can be guessed if several VIPs at routers' own addresses have the same ones for that L4 port, as the NodePorts
    of different nodes do.
    """
    router_ips = {str(address) for _, address in router_addresses(question.network)}
    backend_lists = []
    for row in rows:
        for vip, backends in row.vips.items():
            if vip.endswith(f":{question.traffic.port}") and without_port(vip) in router_ips:
                backend_lists.append(backends)

    all_agree = len(backend_lists) > 1 and len(set(backend_lists)) == 1
    if all_agree and question.goal.addresses[0] in router_ips:
        return Guess(backend_lists[0], "IP:PORT", "other load balancers have these backends for that port")
    return Blank("IP:PORT")


def _at_reserved_address(question: Question, leg: Leg) -> Iterator[Fault]:
    """The cause if traffic that a VIP does not serve is lost at an unbound port, which only reserves the address."""
    if not leg.tables or not leg.resolved or leg.arrived:
        return
    port = question.network.port_at(leg.tables[-1].packet[OUTPORT])
    if port is None or port.kind not in MACHINES or port.chassis:
        return
    if leg.seen_destination not in ips_of(port) or not question.on_hosts:
        return

    uuids = sorted(balancers_of(question.network, port.datapath))
    attached = question.northbound.among(nb.LoadBalancer, "_uuid", uuids)
    rows = [row for row in attached if _vips(question, row) and leg.seen_destination in map(without_port, row.vips)]
    if rows and not any(_serves_traffic(question, row) for row in rows):
        yield from _wrong_service(question, leg, rows)


def _wrong_service(question: Question, leg: Leg, rows: list[nb.LoadBalancer]) -> Iterator[Fault]:
    """The cause if these load balancers have the address only for other traffic."""
    traffic = question.traffic
    address = question.goal.addresses[0]
    row = max(rows, key=lambda row: _protocol(row) == traffic.protocol)
    culprit = _vips_row(question, row)
    if traffic.protocol != "icmp":
        services = " and ".join(sorted(_services(question, row)))
        fact = f"{balancer_title(question, row)} has {address} for {services}, not for {traffic}"
        remedy = (_add_vip_command(question, leg, row),) if traffic.port else ()
        yield Fault(fact, culprit, remedy)
        return

    # A router answers ping at its own address, so the load balancer is not the reason.
    if question.northbound.where(nb.NAT, "external_ip", address):
        return
    if any(str(own) == address for _, own in router_addresses(question.network)):
        return
    yield Fault(f"{address} is an address of {balancer_title(question, row)}, which does not answer ping", culprit)


def _protocol(row: nb.LoadBalancer) -> str:
    return str(row.protocol or "tcp")


def _services(question: Question, row: nb.LoadBalancer) -> set[str]:
    """The traffic, such as `tcp/80` or `all`, that a load balancer serves at the address that the user asked about."""
    services = set()
    for vip in _vips(question, row):
        if plain_address(vip):
            services.add("all")
        else:
            _, _, port = vip.rpartition(":")
            services.add(f"{_protocol(row)}/{port}")
    return services


def _serves_traffic(question: Question, row: nb.LoadBalancer) -> bool:
    services = _services(question, row)
    return "all" in services or str(question.traffic) in services


def _attachment_point(question: Question, leg: Leg, row: nb.LoadBalancer) -> Datapath | None:
    """The datapath to which a load balancer must be attached to handle this packet.

    That is the sender's logical switch, or its router if the sender is external or if the VIP needs an ARP reply. None
    if it may be any of several routers.
    """
    network = question.network
    switch = network.datapath(leg.port.datapath)
    address = question.goal.addresses[0]
    backend_switches = _backend_switches(question, row)

    def leads_to_backends(datapath: str) -> bool:
        return not distances(network, datapath).keys().isdisjoint(backend_switches)

    def routers_beside(datapaths: set[str]) -> set[str]:
        return {port.datapath for uuid in datapaths - {switch.uuid} for port, _ in network.routers(uuid)}

    needs_router = leg.port.kind in PHYSICAL or not leg.resolved
    router_ports = question.routers(switch) if needs_router else []
    routers = {port.datapath for port, _ in router_ports}
    if backend_switches and not leads_to_backends(switch.uuid):
        # Only the physical network leads from the sender to the backends, so their own router must translate the VIP.
        routers = set(filter(leads_to_backends, _routers_around(question))) or routers
    if not routers:
        return switch
    if len(routers) == 1:
        return network.datapath(routers.pop())

    # The first sign that fits any router decides. Tenants can have the same private addresses, so the backends are the
    # weakest sign.
    with_balancer = {uuid for uuid in translating(network, address) if row.uuid in balancers_of(network, uuid)}
    with_address = {port.datapath for port, own in router_ports if str(own.ip) == address}
    for sign in (with_balancer, with_address, routers_beside(with_balancer), routers_beside(backend_switches)):
        if candidates := sign & routers:
            is_clear = len(candidates) == 1 or sign is with_balancer
            return network.datapath(min(candidates)) if is_clear else None
    return None


def _backend_switches(question: Question, row: nb.LoadBalancer) -> set[str]:
    """The switches on which a VM has the address of one of the VIP's backends."""
    switches = set[str]()
    for backends in _vips(question, row).values():
        for backend in backends.split(","):
            if address := without_port(backend):
                switches.update(port.datapath for port in owners(question.network, address))
    return switches


def _missing_attachment(question: Question, home: Datapath, row: nb.LoadBalancer, fact: str) -> Fault | None:
    """The cause if a load balancer is not attached to a switch or router."""
    table, command = ("Logical_Router", "lr-lb-add") if home.is_router else ("Logical_Switch", "ls-lb-add")
    if row.uuid in balancers_of(question.network, home.uuid):
        return None
    culprit = Row(table, called(home), "load_balancer", home.northbound)
    if _is_foreign(question, home, row):
        return Fault(f"{fact}; it serves only networks that are not linked to this one", culprit)
    return Fault(fact, culprit, (nbctl(command, question.record(home), question.balancer_name(row)),))


def _is_foreign(question: Question, home: Datapath, row: nb.LoadBalancer) -> bool:
    """Whether only the switches and routers of other tenants have a load balancer.

    Its backends' addresses may exist here too.
    """
    network = question.network
    addresses = set(map(without_port, _vips(question, row)))
    holders = {
        datapath
        for address in addresses
        for datapath in translating(network, address)
        if row.uuid in balancers_of(network, datapath)
    }
    return bool(holders) and holders.isdisjoint(tenant_of(network, home.uuid))


def _why_not_applied(question: Question, leg: Leg, row: nb.LoadBalancer) -> Fault:
    """Explain why a load balancer with a matching VIP did not handle the packet."""
    culprit = _vips_row(question, row)
    datapath = _attachment_point(question, leg, row)
    fact = f"{leg.destination} is {balancer_title(question, row)}"
    if datapath is None:
        remedy = nbctl("lr-lb-add", Blank("ROUTER"), question.balancer_name(row))
        return Fault(f"{fact}, which no router on the sender's switch has", culprit, (remedy,))
    unanswered = Fault(f"{fact}, but it is in the sender's own subnet, where no router answers ARP for it", culprit)
    if not leg.resolved and lacks_gateway(question, leg):
        sentence = f"{fact}, and the databases do not show the gateway to which {called(leg.port)} sends such packets"
        return Fault(sentence, fate=Fate.PERHAPS_LOST, missing=missing_gateway(leg))
    if not leg.resolved and not datapath.is_router:
        return unanswered

    steps = [step for step in leg.tables if step.datapath is datapath]
    if steps and (cause := undefined_template(question, steps[-1], [row])):
        return cause
    if cause := _missing_attachment(question, datapath, row, f"{fact}, which {place(datapath)} does not have"):
        return cause
    if cause := by_stateless(question, datapath, f"{fact}, which the packet does not reach"):
        return cause
    if leg.port.kind in PHYSICAL:
        cause = without_gateway(question, datapath.uuid, leg.port.datapath, f"{fact}: {called(datapath)} has it")
        if cause:
            return cause

    if not leg.resolved:
        return unanswered
    return Fault(f"{fact}, which {place(datapath)} does not apply to it", culprit)


def is_mistranslated(question: Question) -> bool:
    """Whether NAT has given the reply a source address that the request never had as its destination."""
    there = question.there
    back = question.back
    if there is None or back is None or not back.resolved:
        return False
    return back.seen_source not in map(destination_of, there.tables)


def wrong_reply_source(question: Question, back: Leg) -> Iterator[Fault]:
    """Causes for a reply that has bypassed the load balancer or NAT rule, and so has the wrong source address."""
    there = question.there
    if back.is_understood or there is None:
        return
    row = used_balancer(question, there)
    switch = question.network.datapath(there.port.datapath)
    fact = f"the reply comes from {back.seen_source}, not from {there.destination}, to which the request was sent"
    if row is None or is_mistranslated(question):
        yield by_nat(question, there, fact)
        return

    culprit = _vips_row(question, row)
    fact = f"{fact}: it bypasses {balancer_title(question, row)}"
    cause = None
    if there.port.kind not in PHYSICAL:
        cause = _missing_attachment(question, switch, row, f"{fact}, which {place(switch)} does not have")
    yield cause or by_stateless(question, switch, fact) or Fault(fact, culprit)


def hairpin(question: Question, there: Leg) -> Fault:
    """The cause for a packet that a router has sent back to its sender with the sender's own source address.

    Only a load balancer on a logical switch rewrites the source of such packets.
    """
    fact = f"it returns to its sender with the sender's own address {there.seen_source}"
    if row := used_balancer(question, there):
        switch = question.network.datapath(there.port.datapath)
        if cause := _missing_attachment(question, switch, row, fact):
            return cause
    return by_nat(question, there, fact)


def _add_vip_command(question: Question, leg: Leg, row: nb.LoadBalancer) -> Fix:
    """The command that makes the load balancer serve the protocol and port that the user asked about."""
    traffic = question.traffic
    vip = _requested_vip(question)
    other_backends = next(iter(_vips(question, row).values()))
    addresses = [backend.rpartition(":")[0] for backend in other_backends.split(",") if backend]
    same_port = ",".join(f"{address}:{traffic.port}" for address in addresses)
    backends = Guess(same_port, "IP:PORT", "these are the backends of its other VIP, which may not serve that port")
    need = Listen(row, question.goal.addresses[0], traffic.protocol, traffic.port)
    if traffic.protocol == _protocol(row):
        return nbctl("lb-add", question.balancer_name(row), vip, backends, need=need)

    # A load balancer has only one protocol, so add a second load balancer.
    name = f"{question.balancer_name(row)}-{traffic.protocol}"
    datapath = _attachment_point(question, leg, row)
    attach = "ls-lb-add" if datapath and not datapath.is_router else "lr-lb-add"
    record = question.record(datapath) if datapath else Blank("ROUTER")
    return nbctl("lb-add", name, vip, backends, traffic.protocol, "--", attach, record, name, need=need)
