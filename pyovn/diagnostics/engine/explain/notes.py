"""Notes for an answer of `pyovn why`: daemons that are behind, problems that hosts report for the two ports, and MTU
problems.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fix import line_of, nbctl
from pyovn.catalogue.reports import unbound_ports
from pyovn.catalogue.tunnels import small_mtu, tunnel_overhead
from pyovn.core.listing import some_of
from pyovn.core.number import whole_number
from pyovn.diagnostics.engine.explain.causes.balancing import used_balancer
from pyovn.diagnostics.engine.explain.causes.hosts import own_tunnel, tunnels
from pyovn.diagnostics.engine.explain.causes.outside import applied_rule
from pyovn.diagnostics.engine.explain.causes.owners import cloud_on_path
from pyovn.diagnostics.engine.explain.dhcp import without_lease
from pyovn.diagnostics.engine.explain.gateway_reports import yielding_gateways
from pyovn.diagnostics.engine.explain.known import dead_backends
from pyovn.diagnostics.engine.explain.near_misses import near_miss
from pyovn.diagnostics.engine.explain.outdated import outdated_on_path
from pyovn.diagnostics.engine.explain.packet_trace import Leg
from pyovn.diagnostics.engine.explain.path import host_name
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.translations import is_inside_address
from pyovn.diagnostics.model.network.addresses import is_private, is_within
from pyovn.diagnostics.model.network.view import MACHINES, PAIRED
from pyovn.diagnostics.model.outside.machines import is_on_internet, stated_ports
from pyovn.diagnostics.model.outside.routers import external_gateways, stated_machines
from pyovn.logical.uses import action_uses
from pyovn.northd.pipeline import Stage
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import RouterPortOptions, SwitchPortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds

ETHERNET_MTU = 1500


def notes(question: Question) -> Iterator[str]:
    """Facts that do not decide the answer but may matter."""
    for end in (question.start, question.goal):
        if end.is_guessed:
            yield (
                f"{end.name} has no IP address in the databases, so {end.addresses[0]} is assumed; "
                f"give its address as {end.key}@ADDRESS"
            )
    is_placed = question.start.port or question.is_from_internet or stated_ports(question.network, question.start)
    if question.entry and not is_placed:
        yield (
            f"{question.start.name} is not a VM of this network, so its packets are assumed to enter through "
            f"{question.entry.name}"
        )
    for name in sorted(without_lease(question.network, filter(None, (question.start.port, question.goal.port)))):
        row = question.northbound.named(nb.LogicalSwitchPort, name)
        if row is None or row.enabled is not False:
            yield (
                f"{name} gets no DHCP reply, so its VM is assumed to have a static address; "
                "`pyovn why VM dhcp` says why"
            )
    if question.there and question.there.arrived:
        yield from _assumed_machine(question, question.there)
        yield from _unannounced_floating_ip(question, question.there)
    yield from _translations(question)
    yield from _empty_balancers(question)
    yield from near_miss(question)
    yield from _narrow_gateways(question)
    if question.on_hosts:
        yield from _narrow_tunnels(question)
        yield from (each.sentence for each in outdated_on_path(question))
        yield from _reports(question)
        if question.there and (balancer := used_balancer(question, question.there)):
            yield from (fault.sentence for fault in dead_backends(question, balancer))
        yield from yielding_gateways(question)


def _assumed_machine(question: Question, there: Leg) -> Iterator[str]:
    """A note on a destination outside that may be a lost VIP or floating IP."""
    network = question.network
    address = there.destination
    exit_port = there.departed
    if exit_port is None or exit_port.kind != "localnet" or question.goal.port or address != there.seen_destination:
        return
    is_near = any(is_within(address, own.with_length) for _, own in network.routers(exit_port.datapath))
    gateways = map(str, external_gateways(network, exit_port.datapath))
    is_known = address in stated_machines(network) or address in gateways
    if (is_near or is_private(address)) and not is_known and not is_inside_address(network, question.goal):
        yield f"no port, VIP or NAT rule has {address}, so it is assumed to be a machine outside"


def _unannounced_floating_ip(question: Question, there: Leg) -> Iterator[str]:
    """A note on a floating IP for which no host sends a gratuitous ARP."""
    address = there.destination
    if there.port.kind != "localnet" or question.ipv6:
        return
    if all(rule.type != "dnat_and_snat" for rule in question.northbound.where(nb.NAT, "external_ip", address)):
        return
    # The port by which the provider network's switch has passed the request to a router.
    steps = [step for step in there.tables if step.datapath.uuid == there.port.datapath]
    outports = [question.network.port_at(step.packet[OUTPORT]) for step in steps]
    side = next((port for port in outports if port and port.kind in PAIRED), None)
    row = question.northbound.named(nb.LogicalSwitchPort, side.name) if side else None
    if row and not SwitchPortOptions.nat_addresses(row.options):
        fact = f"{row.name} has no options:nat-addresses, so no gratuitous ARP announces {address}"
        yield f"{fact}; after it has moved, machines outside keep its old MAC address until their entries expire"


def _translations(question: Question) -> Iterator[str]:
    """A note on the NAT rule that has chosen the receiver of a request which does not arrive."""
    there = question.there
    if there is None or there.arrived or question.goal.port:
        return
    rule = applied_rule(question, there, Stage.LR_IN_DNAT)
    if rule and rule.type != "snat" and is_within(there.seen_destination, rule.logical_ip):
        yield f"a {rule.type} rule has translated {rule.external_ip} to {rule.logical_ip}"


def _empty_balancers(question: Question) -> Iterator[str]:
    """A note on the load balancers without VIPs, if no row has the destination of a request."""
    there = question.there
    goal = question.goal
    if there is None or goal.port:
        return
    if is_on_internet(question.network, goal) or is_inside_address(question.network, goal):
        return
    if not there.is_refused and (not there.arrived or is_private(there.destination)):
        empty = sorted(row.name or row.uuid for row in question.northbound.where(nb.LoadBalancer) if not row.vips)
        if empty:
            yield f"no load balancer has the VIP {there.destination}, and these have no VIP at all: {some_of(empty)}"


def _reports(question: Question) -> Iterator[str]:
    """The problems that any ovn-controller reports for the two ports."""
    ports = [end.port.name for end in (question.start, question.goal) if end.port]
    for row in question.southbound.where(sb.ChassisPrivate):
        for port, faults in unbound_ports(row.external_ids).items():
            if port in ports:
                yield from (f"chassis {row.name} reports: {fault.sentence}" for fault in faults)


def overhead(question: Question, host: int) -> int:
    """The encapsulation overhead of a host's tunnels, in bytes."""
    chassis = question.network.chassis(host)
    encaps = question.network.encapsulations(chassis) if chassis else []
    return max((tunnel_overhead(row.type, row.ip) for row in encaps), default=tunnel_overhead("geneve", ""))


def _dhcp(question: Question, port: LogicalPort | None) -> nb.DHCPOptions | None:
    row = question.northbound.named(nb.LogicalSwitchPort, port.name) if port else None
    uuid = row.dhcpv4_options if row else None
    return question.northbound.row(nb.DHCPOptions, uuid) if uuid else None


def _machines(question: Question) -> list[LogicalPort]:
    """The ports of both ends.

    For a VIP or a NAT address, that is the port at which the packet arrives or is dropped.
    """
    receiver = question.goal.port
    if receiver is None and question.there and question.there.tables:
        receiver = question.network.port_at(question.there.tables[-1].packet[OUTPORT])
    return [port for port in (question.start.port, receiver) if port and port.kind in MACHINES]


def machine_mtu(question: Question, default: int = ETHERNET_MTU) -> int:
    """The smaller MTU of the two VMs, from DHCP or their local interfaces."""
    known = []
    for port in _machines(question):
        options = _dhcp(question, port)
        if options:
            known.append(whole_number(options.options.get("mtu", "")))
        known += [row.mtu or 0 for row in question.interfaces if InterfaceIds.iface_id(row.external_ids) == port.name]
    return min(filter(None, known), default=default)


def _too_long(question: Question, path: str, device: str, mtu: int, added: int = 0) -> Iterator[str]:
    """A note if the VMs' packets, with `added` bytes of encapsulation, exceed the MTU of a device."""
    if _machines(question) and 0 < mtu - added < machine_mtu(question):
        cloud = cloud_on_path(question)
        if cloud and not machine_mtu(question, default=0):
            # The cloud sets the MTU in another way.
            return
        options = _dhcp(question, question.start.port) or _dhcp(question, question.goal.port)
        remedy = ""
        if options and not cloud:
            fix = nbctl("set", "DHCP_Options", options.uuid, f"options:mtu={mtu - added}")
            remedy = f": {line_of(fix)}"
        sentence, evidence, advice = small_mtu(path, device, mtu, added)
        yield f"{sentence}: {evidence}; {advice}{remedy}"


def _narrow_gateways(question: Question) -> Iterator[str]:
    """Notes on router ports whose `gateway_mtu` is below the VMs' MTU."""
    for leg in question.legs:
        for table in leg.tables:
            if action_uses(table.actions).calls("check_pkt_larger"):
                port = question.network.port_at(table.packet[OUTPORT] or table.packet[INPORT])
                row = question.northbound.named(nb.LogicalRouterPort, port.name) if port else None
                mtu = RouterPortOptions.gateway_mtu(row.options) if row else 0
                yield from _too_long(question, "the router's gateway_mtu", f"its port {port and port.name}", mtu)


def _narrow_tunnels(question: Question) -> Iterator[str]:
    """Notes on local tunnels whose egress device has too small an MTU."""
    for near, far in (pair for leg in question.legs for pair in tunnels(question, leg)):
        row = own_tunnel(question, near, far)
        added = overhead(question, far)
        if row is not None and row.mtu:
            device = f"{row.status.get('tunnel_egress_iface')} of {host_name(question, near)}"
            yield from _too_long(question, "the tunnels", device, row.mtu, added)
