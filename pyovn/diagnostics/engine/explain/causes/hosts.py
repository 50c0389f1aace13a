"""Explains packet loss due to the hosts: a missing gateway chassis, bridge mapping or tunnel.

The logical flows know no hosts, but each step of a trace has the host on which it runs. For example:

    vm1 on n1 → web → r1 ⇒ r1's gateway on n2 → provider network

This path needs a host for the gateway port, a tunnel from n1 to n2, and a bridge mapping on n2. `host_faults` checks
each of these.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import chain, pairwise

from pyovn.catalogue.fault import Fate, Fault, Row, Stop, Strength, lost_if
from pyovn.catalogue.fix import Blank, Fix, Guess, atom, command, nbctl
from pyovn.catalogue.hosts import Host, mapping_fix, missing_bridge, title_of, unmapped
from pyovn.catalogue.placement import GATEWAYS, Gateway, half_claimed, is_registered, without_host
from pyovn.catalogue.tunnels import large_datapath_key, large_port_key, loopback_endpoint, obstacles, tunnel_fault
from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.absent_hosts import is_stranded, needs_tunnel
from pyovn.diagnostics.engine.explain.causes.machines import port_faults
from pyovn.diagnostics.engine.explain.causes.permissions import HIGHEST
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.stops import at_start, at_step, before_end, stopping
from pyovn.diagnostics.engine.reach.matches import actions_of
from pyovn.diagnostics.engine.reach.physical import is_vxlan
from pyovn.diagnostics.engine.reach.values import HOST, INPORT, OUTPORT
from pyovn.diagnostics.engine.reach.walk import RESIDENT
from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import ips_of, owners
from pyovn.diagnostics.model.network.addresses import is_within
from pyovn.diagnostics.model.network.hosts import all_hosts, host_at, is_mapped, unseen_successors
from pyovn.diagnostics.model.network.liveness import (
    CHECK_COMMAND,
    WITHOUT_SWITCH,
    doubtful_hosts,
    is_starting,
    tunnel_fate,
    witnesses_of_death,
)
from pyovn.diagnostics.model.network.view import ANY_HOST, PHYSICAL, bridge_mappings
from pyovn.diagnostics.model.network.words import called, nearest
from pyovn.diagnostics.model.outside.segments import joined, physical_ports
from pyovn.logical.actions.fields import Load
from pyovn.logical.actions.reader import subfield_of
from pyovn.logical.lexer import unquote
from pyovn.logical.tables import Pipeline
from pyovn.northd.pipeline import Stage
from pyovn.schemas import nb, sb, vswitch
from pyovn.schemas.sb_settings import PortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds, InterfaceOptions


def host_faults(question: Question, leg: Leg) -> Iterator[Fault]:
    """The host faults on a packet's path."""
    if question.on_hosts:
        yield from _gateways(question, leg)
        yield from _physical(question, leg)
        checked = tunnels(question, question.there) if question.there and leg is question.back else []
        for near, far in around_tunnels(question, leg):
            if (far.host, near.host) not in checked:
                faults = _tunnel_on_path(question, leg, near.host, far.host)
                yield from stopping(_before_tunnel(question, leg, near), faults)
        yield from _large_keys(question, leg)


def _tunnel_on_path(question: Question, leg: Leg, near: int, far: int) -> Iterator[Fault]:
    """The faults of a tunnel. They are only doubts if a standby may have taken the place of one of its ends."""
    faults = list(_tunnel(question, near, far))
    standbys = sorted(set(_unseen_standbys(question, leg, (near, far)))) if faults else []
    if not standbys:
        yield from faults
        return
    yield from (replace(fault, fate=Fate.PERHAPS_LOST) for fault in faults)
    fact = f"the switch of {some_of(standbys)} may have taken over, but no ovn-controller reports that"
    yield Fault(fact, fate=Fate.PERHAPS_LOST)


def _unseen_standbys(question: Question, leg: Leg, hosts: tuple[int, int]) -> Iterator[str]:
    """The standbys that may serve those routers of a path whose gateway ports are bound to one of `hosts`."""
    network = question.network
    for router in {step.datapath.uuid for step in leg.tables if step.datapath.is_router}:
        for port in network.ports(router, "chassisredirect"):
            if network.host_of(port) in hosts:
                yield from map(title_of, unseen_successors(network, port))


def _before_tunnel(question: Question, leg: Leg, near: TraceStep) -> Stop:
    """The stop of a packet whose tunnel fails. If its first host is dead, it does not get that far."""
    host = host_at(question.network, near.host)
    if host and near.host == _first_host(leg.tables) and witnesses_of_death(question.network, host.name):
        return at_start(question, leg)
    return at_step(question, leg, near)


def _gateways(question: Question, leg: Leg) -> Iterator[Fault]:
    """Causes for gateway ports and distributed floating IPs that are not bound to a host."""
    network = question.network
    # The ports whose hosts should take a packet from a physical network, by `is_chassis_resident()`.
    resident = []
    # A switch outputs in the table that chooses the port, and the egress pipeline sees only the distributed port.
    chosen = []
    for step in leg.tables:
        if step.packet[HOST] == ANY_HOST:
            resident += [(network.port(unquote(literal)), step) for literal in RESIDENT.findall(step.match)]
        if step.stage == Stage.LS_IN_L2_LKUP:
            chosen += [(network.port(name), step) for name in _chosen_ports(step)]
    outports = [(network.port_at(step.packet[OUTPORT]), step) for step in leg.tables]

    first_steps: dict[LogicalPort | None, TraceStep] = {}
    for port, step in (*resident, *chosen, *outports):
        first_steps.setdefault(port, step)
    for port, step in first_steps.items():
        if port is None or port.chassis:
            continue
        is_resident = (port, step) in resident
        stop = _on_physical_network(question, leg, step) if is_resident else at_step(question, leg, step)
        if port.kind in GATEWAYS:
            yield replace(_no_gateway(question, port), stop=stop)
        elif is_resident and port is not question.goal.port:
            yield from stopping(stop, _unbound_floating_ip(question, port))


def _on_physical_network(question: Question, leg: Leg, step: TraceStep) -> Stop:
    """The stop of a packet that no host takes from the physical network over which it should get to a step."""
    stop = at_start(question, leg)
    for before, after in pairwise(leg.tables):
        if before is step:
            break
        if _enters_from_localnet(question, before, after):
            stop = at_step(question, leg, before)
    return stop


def _unbound_floating_ip(question: Question, port: LogicalPort) -> Iterator[Fault]:
    """The causes if a distributed floating IP should be served by the host of a port that has none."""
    rule = question.northbound.one(nb.NAT, "logical_port", port.name)
    if rule is None:
        return
    faults = list(port_faults(question, port))
    if not port.kind:
        # The port's host may have kept its flows.
        yield from (fault for fault in faults if not fault.is_lost)

    row = Row("NAT", f"{rule.type} {rule.external_ip}", "logical_port", rule.uuid)
    fact = f"{rule.external_ip} is served by the host of {port.name}, but that port is not bound to a host"
    vms = owners(question.network, rule.logical_ip)
    meant = Guess(vms[0].name, "PORT", "it has the logical_ip") if vms else Blank("PORT")
    if meant != port.name:
        yield Fault(fact, row, (nbctl("set", "NAT", rule.uuid, "logical_port=" + atom(meant)),))
    else:
        yield Fault(fact, row, faults[0].remedy if faults else ())


def _chosen_ports(table: TraceStep) -> Iterator[str]:
    """The names that the actions of an ingress table assign to `outport`."""
    for action in actions_of(table.actions, Pipeline.INGRESS, table.number)[0]:
        if (
            isinstance(action, Load)
            and isinstance(action.value, str)
            and subfield_of(action.target).field.slot == OUTPORT
        ):
            yield action.value


def gateway_faults(question: Question, port: LogicalPort, switch: Datapath | None = None) -> Iterator[Fault]:
    """The causes if no host serves a gateway port, or if that host is not on the physical network of the port's
    `switch`.
    """
    network = question.network
    gateway = network.port(PortOptions.chassis_redirect_port(port.options)) or port
    if not question.on_hosts or gateway.kind not in GATEWAYS:
        return
    if not gateway.chassis:
        yield _no_gateway(question, gateway)
    elif switch and network.localnets(switch.uuid):
        yield from _without_bridge(question, network.host_of(gateway), switch.uuid)


def distant_gateway(question: Question, port: LogicalPort) -> Fault:
    """The cause if a VM sends to a gateway port on another host.

    The fix moves the gateway only if all VMs of its switch share a host.
    """
    network = question.network
    side = question.network.peer(port)
    column = Row("Logical_Router_Port", port.name, "gateway_chassis")
    fact = f"{port.name} is a gateway port, which accepts packets only on its gateway chassis"
    bound = {vm.chassis for vm in network.ports(side.datapath, "") if vm.chassis} if side else set()
    hosts = [host for host in all_hosts(network) if bound == {host.uuid}]
    if not hosts:
        return Fault(fact, column)
    remedy = _renamed_member(question, column, hosts) or (
        nbctl(
            "lrp-set-gateway-chassis",
            port.name,
            hosts[0].name,
            HIGHEST,
            guess="it is a guess that the port is meant to be a gateway port",
        ),
    )
    return Fault(f"{fact}, but all VMs of its switch are on {hosts[0].title}", column, remedy)


def _no_gateway(question: Question, port: LogicalPort) -> Fault:
    """The cause for a gateway port without a host."""
    network = question.network
    # The chassisredirect port of a switch follows that of its router.
    is_of_switch = not network.datapath(port.datapath).is_router
    side = network.port(PortOptions.distributed_port(port.options)) if is_of_switch else None
    router_port = network.peer(side) if side else None
    if router_port and (gateway := network.port(PortOptions.chassis_redirect_port(router_port.options))):
        host = host_at(network, network.host_of(gateway))
        return half_claimed(router_port.name, port.name, host) if host else _no_gateway(question, gateway)

    column, record, wanted = _assignment(question, port)
    hosts = all_hosts(network)
    fault = without_host([Gateway(column, record, is_stranded(network, port))], wanted, hosts)
    fault = replace(fault, remedy=_renamed_member(question, column, hosts) or fault.remedy)
    states = doubtful_hosts(network)
    if any(states.get(network.host_number(host.uuid)) == WITHOUT_SWITCH for host in hosts if host.name in wanted):
        # A switch that has lost its ovn-controller still forwards with its old flows.
        return replace(fault, fate=Fate.PERHAPS_LOST)
    return replace(fault, fate=lost_if(not wanted or is_registered(wanted, hosts) or needs_tunnel(question)))


def _renamed_member(question: Question, column: Row, hosts: list[Host]) -> tuple[Fix, ...]:
    """The fix if the name of a Gateway_Chassis row shows which host it had.

    `lrp-set-gateway-chassis` would collide with that name.
    """
    row = question.northbound.named(nb.LogicalRouterPort, column.name) if column.column == "gateway_chassis" else None
    if not row:
        return ()
    for member in question.northbound.among(nb.GatewayChassis, "_uuid", row.gateway_chassis):
        for host in hosts:
            if member.name == f"{column.name}-{host.name}" and member.chassis_name != host.name:
                chassis = Guess(host.name, "HOST", "the row's name ends with it")
                return (nbctl("set", "Gateway_Chassis", member.uuid, "chassis_name=" + atom(chassis)),)
    return ()


def _assignment(question: Question, port: LogicalPort) -> tuple[Row, str, list[str]]:
    """The `column` and `record` of a port's `Gateway`, and the hosts to which it is assigned."""
    northbound = question.northbound
    if port.kind == "l3gateway":
        both = [question.network.datapath(each.datapath) for each in (port, question.network.peer(port)) if each]
        router = max(both, key=lambda each: each.is_router)
        column = Row("Logical_Router", called(router), "options", router.northbound)
        return column, question.record(router), [PortOptions.l3gateway_chassis(port.options)]
    name = PortOptions.distributed_port(port.options) or port.name
    row = northbound.named(nb.LogicalRouterPort, name) or nb.LogicalRouterPort("")
    for group in northbound.among(nb.HAChassisGroup, "_uuid", present(row.ha_chassis_group)):
        wanted = sorted(member.chassis_name for member in northbound.among(nb.HAChassis, "_uuid", group.ha_chassis))
        return Row("Logical_Router_Port", name, "ha_chassis_group", row.uuid), group.name, wanted
    wanted = sorted(member.chassis_name for member in northbound.among(nb.GatewayChassis, "_uuid", row.gateway_chassis))
    return Row("Logical_Router_Port", name, "gateway_chassis", row.uuid), name, wanted


def _enters_from_localnet(question: Question, before: TraceStep, after: TraceStep) -> bool:
    """Whether a packet has crossed a physical network between two tables."""
    port = question.network.port_at(after.packet[INPORT])
    is_same_pass = before.is_ingress and before.datapath == after.datapath
    return after.is_ingress and not is_same_pass and port is not None and port.kind == "localnet"


def tunnels(question: Question, leg: Leg) -> list[tuple[int, int]]:
    """The pairs of hosts between which a packet crosses a tunnel."""
    return [(one.host, other.host) for one, other in around_tunnels(question, leg)]


def uplink_hosts(question: Question, leg: Leg) -> Iterator[int]:
    """The hosts that send a packet to a physical network, or receive it from there."""
    for one, other in pairwise(leg.tables):
        # A packet from a physical network is on no particular host until it gets to a port.
        if one.packet[HOST] == ANY_HOST or _enters_from_localnet(question, one, other):
            yield from (one.host, other.host)
    if leg.tables and leg.departed and leg.departed.kind in PHYSICAL:
        yield leg.tables[-1].host


def around_tunnels(question: Question, leg: Leg) -> Iterator[tuple[TraceStep, TraceStep]]:
    """The tables before and after each tunnel that a packet crosses."""
    for before, after in pairwise(leg.tables):
        changes_host = before.host and after.host and before.host != after.host
        if changes_host and not _enters_from_localnet(question, before, after):
            yield before, after


def _large_keys(question: Question, leg: Leg) -> Iterator[Fault]:
    """Causes for tunnel keys that VXLAN cannot carry."""
    network = question.network
    for before, after in around_tunnels(question, leg):
        datapath = network.southbound.row(sb.DatapathBinding, after.datapath.uuid)
        port = network.port_at(after.packet[OUTPORT])
        if datapath is None or port is None or not is_vxlan(network, before.host, after.host):
            continue
        binding = network.southbound.one(
            sb.PortBinding, "logical_port", PortOptions.chassis_redirect_port(port.options) or port.name
        )
        if binding and (fault := large_datapath_key(datapath) or large_port_key(binding, datapath)):
            yield replace(fault, stop=at_step(question, leg, before))


def _physical(question: Question, leg: Leg) -> Iterator[Fault]:
    """Causes for hosts that lack a bridge mapping where the packet enters from or leaves for a physical network."""
    network = question.network
    if leg.port.kind == "localnet":
        faults = _without_bridge(question, _first_host(leg.tables), leg.port.datapath)
        yield from stopping(at_start(question, leg), faults)
    for position, (before, after) in enumerate(pairwise(leg.tables), 1):
        if _enters_from_localnet(question, before, after):
            left_switch = before.datapath if network.localnets(before.datapath.uuid) else after.datapath
            on_leaving = _without_bridge(question, before.host, left_switch.uuid)
            on_entering = _without_bridge(question, _first_host(leg.tables[position:]), after.datapath.uuid)
            yield from stopping(at_step(question, leg, before), chain(on_leaving, on_entering))
    if leg.arrived and leg.departed and leg.departed.kind == "localnet":
        faults = _without_bridge(question, leg.tables[-1].host, leg.departed.datapath)
        yield from stopping(before_end(question, leg), faults)


def _first_host(steps: Sequence[TraceStep]) -> int:
    """A packet from a physical network is on no particular host until it gets to a port."""
    return next((step.host for step in steps if step.host), ANY_HOST)


def _without_bridge(question: Question, host_number: int, switch: str) -> Iterator[Fault]:
    """The cause if a host has a bridge for none of the localnet ports of a switch."""
    network = question.network
    localnets = network.localnets(switch)
    host = host_at(network, host_number)
    if host is None or any(_has_bridge(question, host_number, port) for port in localnets):
        return
    needed = {PortOptions.network_name(port.options): port.name for port in localnets}
    named = {PortOptions.network_name(port.options) for port in chain(*physical_ports(network).values())}
    unused = sorted(host.mappings.keys() - named)
    fault = unmapped(host, needed, all_hosts(network), unused, _stated_network(question, switch, host))
    yield fault or _missing_bridge(question, host, min(needed.keys() & host.mappings.keys()))


def _stated_network(question: Question, switch: str, host: Host) -> str:
    """The physical network of a host on which a stated router has an address in a subnet of a switch; empty unless
    there is one.
    """
    network = question.network
    addresses = [str(own) for _, own in network.routers(switch)]
    for port in network.ports(switch, ""):
        addresses += ips_of(port)
    stated = set()
    for router in network.outside.router:
        for interface in router.interfaces:
            if any(is_within(address, interface.address) for address in addresses):
                stated.add(joined(network, interface.network))
    return min((name for name in host.mappings if {joined(network, name)} == stated), default="")


def _missing_bridge(question: Question, host: Host, network: str) -> Fault:
    """A bridge has an interface of its own name.

    Only a name that both this machine and another host use is proposed.
    """
    usual = {other.mappings.get(network) for other in all_hosts(question.network)}
    cause = missing_bridge(host, network, [row.name for row in question.interfaces if row.name in usual])
    # A bridge that serves another physical network too is right if the user has stated that both are one segment.
    alike = [
        bridge for name, bridge in host.mappings.items() if name != network and _is_one_segment(question, name, network)
    ]
    for bridge in nearest(host.mappings[network], alike, 0.8)[:1]:
        return replace(cause, remedy=(mapping_fix(host.machine, host.mappings | {network: bridge}),))
    return cause


def _is_one_segment(question: Question, one: str, other: str) -> bool:
    return joined(question.network, one) == joined(question.network, other)


def _has_bridge(question: Question, host: int, port: LogicalPort) -> bool:
    """Whether a host has its mapped bridge.

    Upstream's ovn-controller does not report a missing one, so check the local interfaces too.
    """
    bridge = bridge_mappings(question.network.chassis(host)).get(PortOptions.network_name(port.options))
    is_missing = _is_here(question, host) and all(row.name != bridge for row in question.interfaces)
    return is_mapped(question.network, host, port) and not is_missing


def _is_here(question: Question, host: int) -> bool:
    """Whether `pyovn why` is running on `host`.

    That is assumed if an endpoint that is bound to `host` has an interface on this machine.
    """
    plugged = {InterfaceIds.iface_id(row.external_ids) for row in question.interfaces}
    ports = (question.start.port, question.goal.port)
    return any(
        port.chassis and port.name in plugged and question.network.host_of(port) == host for port in filter(None, ports)
    )


def own_tunnel(question: Question, near: int, far: int) -> vswitch.Interface | None:
    """The Interface row of the tunnel from host `near` to host `far`; None unless `pyovn why` is running on `near`."""
    chassis = question.network.chassis(far)
    if chassis is None or not _is_here(question, near):
        return None
    addresses = {row.ip for row in question.network.encapsulations(chassis)}
    return next((row for row in question.interfaces if InterfaceOptions.remote_ip(row.options) in addresses), None)


def _tunnel(question: Question, near: int, far: int) -> Iterator[Fault]:
    """Causes for a tunnel that is missing or down."""
    network = question.network
    first = host_at(network, near)
    second = host_at(network, far)
    if first is None or second is None:
        return
    for kind in obstacles(first, second):
        yield tunnel_fault(kind, first, second, all_hosts(network))
    if fault := loopback_endpoint(first, second) or loopback_endpoint(second, first):
        yield fault
    for host in (first, second):
        if witnesses := witnesses_of_death(network, host.name):
            titles = sorted(each.title for each in all_hosts(network) if each.name in witnesses)
            fact = f"{host.title} is down or cut off: it has no session with the southbound database"
            remedy = (command("pyovn", "doctor", host=host.title),)
            yield Fault(f"{fact}, and BFD is down between it and {some_of(titles)}", host.column("encaps"), remedy)
            return
    yield from _bfd(question, near, far, first, second)


def _bfd(question: Question, near: int, far: int, first: Host, second: Host) -> Iterator[Fault]:
    """The evidence if the hosts report that BFD is down between them, or if the switch of this machine shows that."""
    network = question.network
    own = filter(None, (own_tunnel(question, near, far), own_tunnel(question, far, near)))
    fate = tunnel_fate(network, first.name, second.name)
    is_new = fate is not None and is_starting(network, first.name, second.name)
    if not is_new and any(row.bfd_status.get("state") == "down" for row in own):
        fate = Fate.LOST
    if fate is None:
        return
    ends = " and ".join(f"{host.title} ({some_of(sorted(host.ips))})" for host in (first, second))
    types = "/".join(sorted(first.types))
    fact = (
        f"BFD is down on the tunnel between {ends}: a host is down, its address is wrong, or a firewall drops {types}"
    )
    show_sessions = command("ovs-appctl", "bfd/show", host=first.title)
    yield Fault(fact, Row("Chassis", second.title, "encaps"), (show_sessions,), fate, max_strength=Strength.PLACE)
    if is_new:
        yield Fault("the BFD session may merely be starting; ask again in a few seconds", fate=Fate.PERHAPS_LOST)
    elif fate is not Fate.LOST:
        yield Fault(
            f"only one host reports that, and nothing shows that it is alive; `{CHECK_COMMAND}` checks that", fate=fate
        )
