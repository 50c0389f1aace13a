"""Explains faults of a VM's port that disconnect it for all traffic and that the logical flows do not show, such as a
missing port binding.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from pyovn.catalogue import links, ports
from pyovn.catalogue.fault import Fate, Fault, Row, lost_if
from pyovn.catalogue.fix import Blank, Guess, command, nbctl
from pyovn.catalogue.placement import changed_hostname, is_registered, unclaimed
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.absent_hosts import is_stranded, lagging_hosts, needs_tunnel
from pyovn.diagnostics.engine.explain.guest_doubts import hosts_with_interface
from pyovn.diagnostics.engine.explain.path import host_name
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.undecided.duplicates import duplicates_on
from pyovn.diagnostics.model.clouds.needs import EnablePort, PlugLocalPort
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import ips_of
from pyovn.diagnostics.model.network.addresses import addresses_in, allowed_by, macs_in
from pyovn.diagnostics.model.network.hosts import all_hosts, host_at
from pyovn.diagnostics.model.network.view import PAIRED
from pyovn.diagnostics.model.network.words import called, nearest, set_port
from pyovn.packet.address import parse_mac
from pyovn.packet.address_list import parse_address_lists
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import SwitchPortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds, InterfaceOptions

REQUESTED = SwitchPortOptions.requested_chassis


def port_faults(question: Question, port: LogicalPort | None) -> Iterator[Fault]:
    """The faults of the port itself."""
    row = question.northbound.named(nb.LogicalSwitchPort, port.name) if port else None
    if port is not None and row is not None:
        for check in CHECKS:
            yield from check(question, port, row)


def _of(row: nb.LogicalSwitchPort, column: str) -> Row:
    return Row("Logical_Switch_Port", row.name, column, row.uuid)


def _subject(port: LogicalPort, row: nb.LogicalSwitchPort) -> ports.Port:
    return ports.Port(port.name, row.options, row.uuid, port.friendly)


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
    if row.parent_name and not row.tag:
        fact = f"{called(port)} is a container in {row.parent_name}, and has no VLAN tag"
        yield Fault(fact, _of(row, "tag_request"), (set_port(port.name, "tag_request", Blank("VLAN")),))


def wrong_mac(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Fault]:
    """The cause if the `attached-mac` of the local interface differs from the port's MAC address."""
    plugged = [each for each in question.interfaces if InterfaceIds.iface_id(each.external_ids) == port.name]
    for name, ids in ((each.name, each.external_ids) for each in plugged):
        mac = parse_mac(InterfaceIds.attached_mac(ids))
        if fault := ports.wrong_mac(_subject(port, row), port.addresses, port.security, mac, question.goal.addresses):
            unbound_ports = question.southbound.where(sb.PortBinding, "chassis", None, columns="logical_port type mac")
            owner = ports.port_with_mac((each for each in unbound_ports if not each.type), mac)
            yield ports.foreign_interface(port.name, name, owner) if owner else fault


def unbound(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Fault]:
    """The cause if the port is not bound to a host."""
    if port.kind not in ("", "virtual", "remote") or port.chassis or not question.on_hosts:
        return
    wanted = REQUESTED(row.options)
    if port.kind == "remote":
        yield ports.without_remote_host(_subject(port, row))
    elif port.kind == "virtual":
        yield _unannounced(question, port, row)
    elif row.parent_name:
        yield from _in_vm(question, row, row.parent_name)
    elif wanted and not is_registered(wanted.split(","), all_hosts(question.network)):
        yield _on_absent_host(question, port, row)
    elif is_stranded(question.network, port):
        yield ports.stranded(_subject(port, row), is_lost=needs_tunnel(question))
    else:
        yield (_on_wrong_host(question, port, row) or used_by_others(question, port) or _unplugged(question, port, row))


def used_by_others(question: Question, port: LogicalPort) -> Fault | None:
    """The cause if the question, the user's file or `port_security` gives an unbound port's address to other VMs."""
    network = question.network
    row = question.northbound.named(nb.LogicalSwitchPort, port.name)
    is_plugged = any(InterfaceIds.iface_id(each.external_ids) == port.name for each in question.interfaces)
    if row is None or port.kind or port.chassis or is_plugged or not question.on_hosts:
        return None
    ends = question.start, question.goal
    for address in (each for each in ips_of(port) if (":" in each) == question.ipv6):
        users = []
        for other in network.ports(port.datapath, ""):
            guest = network.guests.get(other.name)
            claimed = [str(each) for each in allowed_by(other.security) if not each.has_subnet]
            if guest:
                claimed += (each.partition("/")[0] for each in guest.addresses)
            claimed += (each for end in ends if end.port and end.port.name == other.name for each in end.addresses)
            if other.chassis and address in claimed and address not in ips_of(other):
                users.append(other.name)
        if users:
            return ports.not_virtual(_subject(port, row), address, sorted(users))
    return None


def _unannounced(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Fault:
    """The cause if no parent has claimed a virtual port."""
    names = SwitchPortOptions.virtual_parents(row.options)
    parents = list(filter(None, map(question.network.port, names.split(","))))
    security = {parent.name: parent.security for parent in parents if parent.datapath == port.datapath}
    if fault := ports.forbidden_virtual_ip(_subject(port, row), security):
        return fault
    fact = f"{called(port)} is a virtual port, and none of its parents has announced its address yet: {names or 'none'}"
    faults = [next(port_faults(question, parent), None) for parent in parents if not parent.kind]
    if faults and all(faults) and faults[0]:
        return replace(faults[0], sentence=f"{called(port)} is a virtual port, and its parent {faults[0].sentence}")
    return Fault(fact, _of(row, "options"), fate=lost_if(SwitchPortOptions.virtual_parents not in row.options))


def _on_absent_host(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Fault:
    """The cause if none of the hosts that a port requests is registered."""
    wanted = REQUESTED(row.options)
    hosts = all_hosts(question.network)
    others = question.northbound.where(nb.LogicalSwitchPort, columns="options")
    if fault := changed_hostname(
        wanted, hosts, Counter(name for each in others for name in REQUESTED(each.options).split(","))
    ):
        return replace(fault, sentence=f"{fault.sentence}, including {called(port)}")
    column = Row(ports.TABLE, row.name, "options", row.uuid)
    fix = nbctl("remove", ports.TABLE, row.name, "options", REQUESTED)
    subject = f"{called(port)} may only be on host"
    was_up = is_stranded(question.network, port)
    return replace(
        unclaimed(subject, wanted.split(","), hosts, column=column, fix=fix, was_up=was_up),
        fate=lost_if(needs_tunnel(question)),
    )


def _on_wrong_host(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Fault | None:
    """The cause if the port's interface is on a host that it does not request: on this one, or on one that reports
    that.
    """
    if not REQUESTED(row.options):
        return None
    hosts = all_hosts(question.network)
    if is_plugged_here(question, port):
        # This host is among those to which it has no tunnel.
        remote = {InterfaceOptions.remote_ip(each.options) for each in question.interfaces}
        possible = [host for host in hosts if host.ips.isdisjoint(remote)]
    else:
        possible = hosts_with_interface(question.network, port)
    if not possible or is_registered(REQUESTED(row.options).split(","), possible):
        return None
    return ports.requested_elsewhere(_subject(port, row), possible[0] if len(possible) == 1 else None, hosts)


def is_plugged_here(question: Question, port: LogicalPort) -> bool:
    return any(InterfaceIds.iface_id(each.external_ids) == port.name for each in question.interfaces)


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


def _in_vm(question: Question, row: nb.LogicalSwitchPort, parent: str) -> Iterator[Fault]:
    """Causes for a container whose parent port is missing or unbound, or that is not bound although its parent is."""
    vm = question.northbound.named(nb.LogicalSwitchPort, parent)
    port = question.network.port(parent)
    if vm is not None and port is not None and not vm.parent_name:
        yield from list(unbound(question, port, vm)) or _left_out(question, row, port)
        return
    names = {each.name for each in question.northbound.where(nb.LogicalSwitchPort, "type", "")} - {row.name}
    near = next((Guess(name, "VM", "its name is similar") for name in nearest(parent, sorted(names), 0.5)), Blank("VM"))
    remedy = set_port(row.name, "parent_name", near)
    yield Fault(
        f"{row.name} is a container in {parent}, and there is no port {parent}", _of(row, "parent_name"), (remedy,)
    )


def _left_out(question: Question, row: nb.LogicalSwitchPort, parent: LogicalPort) -> Iterator[Fault]:
    """The cause if a container has a VLAN tag, but its parent's host has not claimed it."""
    host = host_at(question.network, question.network.host_of(parent))
    subject = ports.Port(row.name, row.options, row.uuid)
    if host and (fault := ports.requested_elsewhere(subject, host, all_hosts(question.network), parent.name)):
        # Upstream's ovn-controller may keep the flows of the released port, so that traffic within its host still
        # passes.
        is_far = any(
            end.port and end.port.chassis not in ("", parent.chassis) for end in (question.start, question.goal)
        )
        yield replace(fault, fate=lost_if(is_far))
    elif row.tag:
        yield Fault(f"{row.name} is a container in {parent.name}, and no host has bound it", _of(row, "parent_name"))


def _unplugged(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Fault:
    """The cause if no host has claimed the port.

    Looks for a local interface with a wrong `iface-id-ver`, or a missing or misspelled `iface-id`.
    """
    iface_ids = {each.name: InterfaceIds.iface_id(each.external_ids) for each in question.interfaces}
    broken = next((each for each in question.interfaces if iface_ids[each.name] == port.name), None)
    if broken is not None:
        if fault := ports.wrong_version(_subject(port, row), broken.name, broken.external_ids):
            return fault
        wanted = REQUESTED(row.options)
        requested = f" Is this host {wanted}, which options:requested-chassis names?" if wanted else ""
        reason = broken.error or f"is ovn-controller running, and the interface on its bridge?{requested}"
        fact = (
            f"{called(port)} is not bound to a host, although interface {broken.name} on this host names it: {reason}"
        )
        return Fault(fact, Row("Interface", broken.name, "error" if broken.error else "external_ids"))
    # Ignore interfaces whose `iface-id` names an existing port, because that is not a misspelling.
    iface_ids = {name: iface_id for name, iface_id in iface_ids.items() if question.network.port(iface_id) is None}
    near = nearest(port.name, iface_ids.values(), 0.7)
    for each in question.interfaces:
        if parse_mac(InterfaceIds.attached_mac(each.external_ids)) in macs_in(port.addresses):
            return ports.unplugged(_subject(port, row), each.name, InterfaceIds.iface_id(each.external_ids))
    device = (
        port.name if port.name in iface_ids else next((name for name in iface_ids if iface_ids[name] in near[:1]), "")
    )
    if device:
        guess = Guess(device, "DEVICE", "its name or its iface-id is similar to the port's name")
        return ports.unplugged(_subject(port, row), guess, iface_ids[device])
    return ports.on_lagging_host(_subject(port, row), lagging_hosts(question.network)) or ports.unplugged(
        _subject(port, row)
    )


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
