"""Explains faults of a VM's port that disconnect it for all traffic and that the logical flows do not show, such as a
missing port binding.

`port_faults` runs the `CHECKS` at the end of this file. `catalogue/binding.py` says why a port has no host.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from pyovn.catalogue import binding, links, ports
from pyovn.catalogue.fault import Fate, Fault, Row, Stop, lost_if
from pyovn.catalogue.fix import Blank, Guess, command, nbctl
from pyovn.catalogue.kinds import Kind
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.absent_hosts import needs_tunnel
from pyovn.diagnostics.engine.explain.binding_facts import QuestionFacts, address_of_others, as_port, is_plugged_here
from pyovn.diagnostics.engine.explain.path import host_name
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.stops import AT_SENDER, OFF_PATH, at_end, at_step, before_end, stopping
from pyovn.diagnostics.engine.undecided.duplicates import duplicates_on
from pyovn.diagnostics.model.clouds.needs import EnablePort, PlugLocalPort
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import addresses_in
from pyovn.diagnostics.model.network.view import PAIRED
from pyovn.diagnostics.model.network.words import called
from pyovn.packet.address import parse_mac
from pyovn.packet.address_list import parse_address_lists
from pyovn.schemas import nb, sb
from pyovn.schemas.vswitch_settings import InterfaceIds

PortCheck = Callable[[Question, LogicalPort, nb.LogicalSwitchPort], Iterator[Fault]]


def port_faults(question: Question, port: LogicalPort | None) -> Iterator[Fault]:
    """The faults of the port itself."""
    return _placed_faults(question, port, {})


def sender_faults(question: Question, port: LogicalPort | None) -> Iterator[Fault]:
    """The faults of the sender's port, with the places at which they stop the traffic."""
    stops = dict.fromkeys(_UNPLUGGED, AT_SENDER)
    if port and port.security and question.there and question.there.tables:
        # Without port security, only the VM itself refuses the reply.
        stops[wrong_mac] = at_step(question, question.there, question.there.tables[0])
    for fault in _placed_faults(question, port, stops):
        # A host that has lost its chassis may be off, or may still forward with its old flows.
        yield replace(fault, stop=OFF_PATH) if fault.kind is Kind.ABSENT_HOST else fault


def receiver_faults(question: Question, port: LogicalPort | None) -> Iterator[Fault]:
    """The same for the receiver's port."""
    stops = {}
    if there := question.there:
        stops = dict.fromkeys(_UNPLUGGED, before_end(question, there))
        stops[wrong_mac] = at_end(question, there)
    return _placed_faults(question, port, stops)


def _placed_faults(question: Question, port: LogicalPort | None, stops: Mapping[PortCheck, Stop]) -> Iterator[Fault]:
    row = question.northbound.named(nb.LogicalSwitchPort, port.name) if port else None
    if port is not None and row is not None:
        for check in CHECKS:
            yield from stopping(stops.get(check), check(question, port, row))


def _of(row: nb.LogicalSwitchPort, column: str) -> Row:
    return Row("Logical_Switch_Port", row.name, column, row.uuid)


def disabled(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Fault]:
    if row.enabled is False and port.kind != "external":
        yield Fault(
            f"{called(port)} is disabled",
            _of(row, "enabled"),
            (nbctl("lsp-set-enabled", port.name, "enabled", need=EnablePort(port)),),
        )


def no_addresses(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Fault]:
    """The cause if the port has no addresses, so that its switch cannot deliver to it."""
    listed = ", ".join(row.addresses)
    if port.kind or "unknown" in port.addresses or parse_address_lists(port.addresses):
        return
    if "dynamic" in listed:
        switch = question.network.datapath(port.datapath)
        subnet = next((str(own.network) for _, own in question.routers(switch) if own.version == 4), Blank("SUBNET"))
        fact = (
            f"{called(port)} was assigned no dynamic address: switch {called(switch)} has no "
            "other_config:subnet, or it is full"
        )
        remedy = nbctl("set", "Logical_Switch", question.record(switch), "other_config:subnet=" + subnet)
        yield Fault(fact, Row("Logical_Switch", called(switch), "other_config", switch.northbound), (remedy,))
    else:
        fact = (
            f"the addresses of {port.name} do not begin with a MAC address ({listed})"
            if listed
            else f"{called(port)} has no addresses"
        )
        secured = port.security if addresses_in(port.security) and "/" not in "".join(port.security) else ()
        remedy = nbctl(
            "lsp-set-addresses",
            port.name,
            *secured or [Blank("MAC IP") if listed else Guess("unknown", "MAC IP", "the port may have had addresses")],
        )
        yield Fault(f"{fact}, so its switch sends it nothing", _of(row, "addresses"), (remedy,))


def missing_type(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Fault]:
    """The cause if the port has the options of a localnet or router port, but no type."""
    fault = links.missing_type(row, called(port))
    if fault and not port.chassis:
        yield fault


def missing_tag(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Fault]:
    """The cause if a container port has no VLAN tag."""
    if fault := binding.missing_tag(as_port(port, row)):
        yield fault


def wrong_mac(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Fault]:
    """The cause if the `attached-mac` of the local interface differs from the port's MAC address."""
    plugged = [each for each in question.interfaces if InterfaceIds.iface_id(each.external_ids) == port.name]
    for name, ids in ((each.name, each.external_ids) for each in plugged):
        mac = parse_mac(InterfaceIds.attached_mac(ids))
        if fault := ports.wrong_mac(as_port(port, row), port.addresses, port.security, mac, question.goal.addresses):
            unbound_ports = question.southbound.where(sb.PortBinding, "chassis", None, columns="logical_port type mac")
            owner = ports.port_with_mac((each for each in unbound_ports if not each.type), mac)
            yield ports.foreign_interface(port.name, name, owner) if owner else fault


def unbound(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Fault]:
    """The cause if the port is not bound to a host. The machine of an external port reaches its neighbors even so."""
    if port.kind != "external" and (fault := binding_fault(question, port)):
        yield fault


def unbound_external_receiver(question: Question) -> Iterator[Fault]:
    """The fault that `unbound` leaves out. It loses no packet by itself, but belongs to the account of a loss."""
    port = question.goal.port
    if port and port.kind == "external" and (fault := binding_fault(question, port)):
        yield fault


def binding_fault(question: Question, port: LogicalPort) -> Fault | None:
    """The reason why a port has no host, with its effect on the packets of the question."""
    row = question.northbound.named(nb.LogicalSwitchPort, port.name)
    if row is None or port.chassis or not question.on_hosts:
        return None
    facts = QuestionFacts(question, lambda parent: next(port_faults(question, parent), None))
    fault = binding.why_unbound(as_port(port, row), facts)
    if fault is None or port.kind:
        return fault

    if fault.kind is Kind.ABSENT_HOST:
        # The host may have kept its flows.
        return replace(fault, fate=lost_if(needs_tunnel(question)))
    parent = question.network.port(row.parent_name) if row.parent_name else None
    if fault.kind is Kind.REQUESTED_CHASSIS and parent and parent.chassis:
        # Upstream's ovn-controller may keep the flows of the released container, so traffic within its host passes.
        hosts = {end.port.chassis for end in (question.start, question.goal) if end.port}
        return replace(fault, fate=lost_if(hosts - {"", parent.chassis}))
    return fault


def used_by_others(question: Question, port: LogicalPort) -> Fault | None:
    """The cause if other VMs use the address of an unbound port."""
    row = question.northbound.named(nb.LogicalSwitchPort, port.name)
    if row is None or port.kind or port.chassis or is_plugged_here(question, port) or not question.on_hosts:
        return None
    shared = address_of_others(question, port)
    return ports.not_virtual(as_port(port, row), shared.address, shared.users) if shared else None


def unplugged_localport(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Fault]:
    """The cause if the sender is on this host, and a port that each host serves by itself has no interface here."""
    sender = question.start.port
    if (
        port.kind == "localport"
        and sender
        and is_plugged_here(question, sender)
        and not is_plugged_here(question, port)
    ):
        host = host_name(question, question.network.host_of(sender))
        remedy = ports.interface_fix(Blank("DEVICE"), {InterfaceIds.iface_id: port.name}).but(
            need=PlugLocalPort(host), is_northbound=True
        )
        yield Fault(f"{called(port)} has no interface on {host}", _of(row, "type"), (remedy,))


def not_up(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Fault]:
    """The cause if the port is bound, but not yet up."""
    if question.on_hosts and port.kind == "" and port.chassis and row.up is False:
        yield Fault(
            f"{called(port)} is bound to a host, but is not up yet",
            _of(row, "up"),
            (command("ovn-nbctl", "--wait=hv", "--timeout=10", "sync"),),
        )


def duplicate_addresses(question: Question) -> Iterator[Fault]:
    """The causes if the path depends on an IP or MAC address that two ports of a switch have.

    Either may get the packets.
    """
    ends = [end.port for end in (question.start, question.goal)]
    for duplicate in dict.fromkeys(
        each for journey in question.journeys for each, _ in duplicates_on(question.network, journey)
    ):
        # Suggest a change to the port that is neither a router's nor in the question.
        kept, other = sorted(duplicate.ports, key=lambda port: (port.kind not in PAIRED, [*ends, port].index(port)))
        cause = replace(duplicate.faults[duplicate.ports.index(kept)], fate=Fate.PERHAPS_LOST)
        yield replace(cause, remedy=()) if other.kind in PAIRED else cause


CHECKS = (disabled, missing_type, no_addresses, unbound, unplugged_localport, missing_tag, not_up, wrong_mac)
"""The checks that `port_faults` runs, in order of precedence."""
_UNPLUGGED: tuple[PortCheck, ...] = (missing_type, unbound, unplugged_localport, missing_tag, not_up)
"""The checks for the faults with which no host connects the VM to its switch."""
