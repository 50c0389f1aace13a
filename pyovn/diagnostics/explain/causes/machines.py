"""Explains faults of a VM's port that disconnect it for all traffic and that the logical flows do not show, such as a missing port
binding.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from pyovn.diagnostics.catalogue.placement import changed_hostname, is_registered
from pyovn.diagnostics.catalogue.reports import decode
from pyovn.diagnostics.checks.duplicates import duplicates_on
from pyovn.diagnostics.checks.vm_mac import mac_mismatch
from pyovn.diagnostics.clouds.needs import EnablePort, PlugLocalPort, Rebind
from pyovn.diagnostics.explain.absent_hosts import cause_of, is_stranded, on_absent_host, without_last_host
from pyovn.diagnostics.explain.path import host_name
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.explain.result import Cause, Row
from pyovn.diagnostics.network.addresses import mac_in
from pyovn.diagnostics.network.endpoints import ips_of
from pyovn.diagnostics.network.hosts import all_hosts
from pyovn.diagnostics.network.view import PAIRED
from pyovn.diagnostics.network.words import Command, atom, called, command, nbctl, nearest, on_host, set_port, vsctl
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.packet.address import format_mac, parse_mac
from pyovn.packet.address_list import parse_address_lists
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import SwitchPortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds, InterfaceOptions

REQUESTED = SwitchPortOptions.requested_chassis


def port_faults(question: Question, port: LogicalPort | None) -> Iterator[Cause]:
    """The faults of the port itself."""
    row = question.northbound.named(nb.LogicalSwitchPort, port.name) if port else None
    if port is not None and row is not None:
        for check in CHECKS:
            yield from check(question, port, row)


def _of(row: nb.LogicalSwitchPort, column: str) -> Row:
    return Row("Logical_Switch_Port", row.name, column, row.uuid)


def disabled(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Cause]:
    if row.enabled is False and port.kind != "external":
        yield Cause(
            f"{called(port)} is disabled", _of(row, "enabled"), (nbctl("lsp-set-enabled", port.name, "enabled", need=EnablePort(port)),)
        )


def no_addresses(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Cause]:
    """The cause if the port has no addresses, so that its switch cannot deliver to it."""
    listed = ", ".join(row.addresses)
    if port.kind or "unknown" in port.addresses or parse_address_lists(port.addresses):
        return
    if "dynamic" in listed:
        switch = question.network.datapath(port.datapath)
        subnet = next((str(own.network) for _, own in question.routers(switch) if own.version == 4), "SUBNET")
        fact = f"{called(port)} was assigned no dynamic address: switch {called(switch)} has no other_config:subnet, or it is full"
        remedy = nbctl("set", "Logical_Switch", question.record(switch), f"other_config:subnet={subnet}")
        yield Cause(fact, Row("Logical_Switch", called(switch), "other_config", switch.northbound), (remedy,))
    else:
        fact = f"the addresses of {port.name} do not begin with a MAC address ({listed})" if listed else f"{called(port)} has no addresses"
        remedy = nbctl("lsp-set-addresses", port.name, "MAC IP" if listed else "unknown")
        yield Cause(f"{fact}, so its switch sends it nothing", _of(row, "addresses"), (remedy,))


def missing_type(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Cause]:
    """The cause if the port has the options of a localnet or router port, but no type."""
    for option, kind in ((SwitchPortOptions.network_name, "localnet"), (SwitchPortOptions.router_port, "router")):
        if option in row.options and not row.type and not port.chassis:
            remedy = nbctl("lsp-set-type", port.name, kind)
            yield Cause(f"{called(port)} has options:{option}, but not the type {kind}", _of(row, "type"), (remedy,))


def missing_tag(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Cause]:
    """The cause if a container port has no VLAN tag."""
    if row.parent_name and not row.tag:
        fact = f"{called(port)} is a container in {row.parent_name}, and has no VLAN tag"
        yield Cause(fact, _of(row, "tag_request"), (set_port(port.name, "tag_request", "VLAN"),))


def wrong_mac(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Cause]:
    """The cause if the `attached-mac` of the local interface differs from the port's MAC address."""
    for ids in (each.external_ids for each in question.interfaces if InterfaceIds.iface_id(each.external_ids) == port.name):
        if found := mac_mismatch(port.name, port.addresses, port.security, parse_mac(InterfaceIds.attached_mac(ids))):
            yield Cause(found[0], _of(row, "addresses"), (found[1],))


def unbound(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Cause]:
    """The cause if the port is not bound to a host."""
    if port.kind not in ("", "virtual", "remote") or port.chassis or not question.on_hosts:
        return
    if port.kind == "remote":
        wanted = REQUESTED(row.options)
        reason = (
            f"the southbound database has no remote chassis {wanted}"
            if wanted
            else "it has no requested-chassis, and ovn-ic has given it no gateway"
        )
        yield Cause(f"{called(port)} leads to another availability zone, but has no host: {reason}", _of(row, "options"))
        return
    if port.kind == "virtual":
        parents = SwitchPortOptions.virtual_parents(row.options) or "none"
        fact = f"{called(port)} is a virtual port, and none of its parents has announced its address yet: {parents}"
        yield Cause(fact, _of(row, "options"), certain=SwitchPortOptions.virtual_parents not in row.options)
        return
    parent = row.parent_name
    if parent:
        yield from _in_vm(question, row, parent)
        return
    wanted = REQUESTED(row.options)
    remedy = nbctl("remove", "Logical_Switch_Port", port.name, "options", REQUESTED, need=Rebind(port.name, _this_host(question)))
    if wanted and not is_registered(wanted.split(","), all_hosts(question.network)):
        yield _renamed_host(question, port, wanted) or on_absent_host(
            question, port, f"{called(port)} may only be on host", wanted.split(","), row=_of(row, "options"), correction=remedy
        )
    elif is_stranded(question.network, port):
        yield without_last_host(question, port, _of(row, "up"))
    elif wanted and _is_plugged_on_another_host(question, port, wanted.split(",")):
        yield Cause(f"{called(port)} may only be on host {wanted}, but its interface is on this host", _of(row, "options"), (remedy,))
    elif wanted and not is_plugged_here(question, port) and (host := _refusing_host(question, port)):
        remedy = nbctl("remove", "Logical_Switch_Port", port.name, "options", REQUESTED, need=Rebind(port.name, host))
        yield Cause(f"{called(port)} may only be on host {wanted}, but its interface is on {host}", _of(row, "options"), (remedy,))
    else:
        yield _unplugged(question, port, row)


def _refusing_host(question: Question, port: LogicalPort) -> str:
    """The only host that reports that it has the port's interface, but is not requested; otherwise empty."""
    hosts = []
    for row in question.southbound.where(sb.ChassisPrivate):
        if any(each.subject == f"port:{port.name}" and f"{REQUESTED}=" in each.remedy for each in decode(row.external_ids)):
            hosts += question.southbound.where(sb.Chassis, "name", row.name)
    return hosts[0].hostname or hosts[0].name if len(hosts) == 1 else ""


def _renamed_host(question: Question, port: LogicalPort, wanted: str) -> Cause | None:
    ports = question.northbound.where(nb.LogicalSwitchPort, columns="options")
    requests = Counter(name for row in ports for name in REQUESTED(row.options).split(","))
    fault = changed_hostname(wanted, all_hosts(question.network), requests)
    return fault and cause_of(fault._replace(sentence=f"{fault.sentence}, including {called(port)}"))


def is_plugged_here(question: Question, port: LogicalPort) -> bool:
    return any(InterfaceIds.iface_id(each.external_ids) == port.name for each in question.interfaces)


def _this_host(question: Question) -> str:
    """The name of the only host to which this one has no tunnel; empty if there are several."""
    remote, names = {InterfaceOptions.remote_ip(each.options) for each in question.interfaces}, []
    question.southbound.note(sb.Encap, "_uuid", question.southbound.where(sb.Encap))
    for row in question.southbound.where(sb.Chassis):
        if remote.isdisjoint(encap.ip for encap in question.network.encapsulations(row)):
            names.append(row.hostname or row.name)
    return names[0] if len(names) == 1 else ""


def unplugged_localport(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Cause]:
    """The cause if the sender is on this host, and a port that each host serves by itself has no interface here."""
    sender = question.start.port
    if port.kind == "localport" and sender and is_plugged_here(question, sender) and not is_plugged_here(question, port):
        host = host_name(question, question.network.host_of(sender))
        remedy = Command(vsctl("set", "Interface", "DEVICE", f"external_ids:iface-id={atom(port.name)}"), need=PlugLocalPort(host))
        yield Cause(f"{called(port)} has no interface on {host}", _of(row, "type"), (remedy,))


def _is_plugged_on_another_host(question: Question, port: LogicalPort, wanted: list[str]) -> bool:
    """Whether the port's interface is on this host although `requested-chassis` names only others. They are taken to be others if this
    host has a tunnel to each.
    """
    if not is_plugged_here(question, port):
        return False
    remote = {InterfaceOptions.remote_ip(each.options) for each in question.interfaces}
    hosts = (row for row in question.southbound.where(sb.Chassis) if row.name in wanted or row.hostname in wanted)
    return all(any(encap.ip in remote for encap in question.network.encapsulations(row)) for row in hosts)


def _in_vm(question: Question, row: nb.LogicalSwitchPort, parent: str) -> Iterator[Cause]:
    """Causes for a container whose parent port is missing or unbound, or that is not bound although its parent is."""
    vm = question.northbound.named(nb.LogicalSwitchPort, parent)
    port = question.network.port(parent)
    if vm is not None and port is not None and not vm.parent_name:
        yield from list(unbound(question, port, vm)) or _left_out(question, row, port)
        return
    names = {each.name for each in question.northbound.where(nb.LogicalSwitchPort, "type", "")} - {row.name}
    near = (nearest(parent, sorted(names), 0.5) or ["VM"])[0]
    remedy = set_port(row.name, "parent_name", near)
    yield Cause(f"{row.name} is a container in {parent}, and there is no port {parent}", _of(row, "parent_name"), (remedy,))


def _left_out(question: Question, row: nb.LogicalSwitchPort, parent: LogicalPort) -> Iterator[Cause]:
    """The cause if a container has a VLAN tag, but its parent's host has not claimed it."""
    host, wanted = question.network.chassis(question.network.host_of(parent)), REQUESTED(row.options)
    if host and wanted and {host.name, host.hostname}.isdisjoint(wanted.split(",")):
        fact = f"{row.name} may only be on host {wanted}, but its parent {parent.name} is on {host.hostname or host.name}"
        # Upstream's ovn-controller may keep the flows of the released port, so that traffic within its host still passes.
        is_far = any(end.port and end.port.chassis not in ("", parent.chassis) for end in (question.start, question.goal))
        yield Cause(fact, _of(row, "options"), (nbctl("remove", "Logical_Switch_Port", row.name, "options", REQUESTED),), certain=is_far)
    elif row.tag:
        yield Cause(f"{row.name} is a container in {parent.name}, and no host has bound it", _of(row, "parent_name"))


def _unplugged(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Cause:
    """The cause if no host has claimed the port. Looks for a local interface with a wrong `iface-id-ver`, or a missing or misspelled
    `iface-id`.
    """
    iface_ids = {each.name: InterfaceIds.iface_id(each.external_ids) for each in question.interfaces}
    broken = next((each for each in question.interfaces if iface_ids[each.name] == port.name), None)
    wanted, version = REQUESTED(row.options), SwitchPortOptions.iface_id_ver(row.options)
    if broken is not None and version and InterfaceIds.iface_id_ver(broken.external_ids) != version:
        fact = f"{called(port)} is not bound to a host: it needs external_ids:iface-id-ver={version}, which interface {broken.name} lacks"
        remedy = vsctl("set", "Interface", broken.name, f"external_ids:iface-id-ver={atom(version)}")
        return Cause(fact, Row("Interface", broken.name, "external_ids"), (remedy,))
    if broken is not None:
        requested = f" Is this host {wanted}, which options:requested-chassis names?" if wanted else ""
        reason = broken.error or f"is ovn-controller running, and the interface on its bridge?{requested}"
        fact = f"{called(port)} is not bound to a host, although interface {broken.name} on this host names it: {reason}"
        return Cause(fact, Row("Interface", broken.name, "error" if broken.error else "external_ids"))
    # Ignore interfaces whose `iface-id` names an existing port, because that is not a misspelling.
    iface_ids = {name: iface_id for name, iface_id in iface_ids.items() if question.network.port(iface_id) is None}
    near = nearest(port.name, iface_ids.values(), 0.7)
    device = (
        port.name if port.name in iface_ids else next((name for name, iface_id in iface_ids.items() if near and iface_id == near[0]), "")
    )
    ids = {InterfaceIds.iface_id: port.name} | ({InterfaceIds.iface_id_ver: version} if version else {})
    needed = " and ".join(f"external_ids:{key}={value}" for key, value in ids.items())
    fact = f"{called(port)} is not bound to a host: no interface {f'on its requested-chassis {wanted} ' if wanted else ''}has {needed}"
    fact += f"; interface {device} has {iface_ids[device] or 'none'}" if device else ""
    fact += "; if the VM runs on another host, requested-chassis is wrong" if wanted and not device else ""
    remedy = vsctl("set", "Interface", device or "DEVICE", *(f"external_ids:{key}={atom(value)}" for key, value in ids.items()))
    return Cause(fact, _of(row, "name"), (remedy if device else on_host(remedy, wanted.partition(",")[0] or "its host"),))


def not_up(question: Question, port: LogicalPort, row: nb.LogicalSwitchPort) -> Iterator[Cause]:
    """The cause if the port is bound, but not yet up."""
    if question.on_hosts and port.kind == "" and port.chassis and row.up is False:
        yield Cause(f"{called(port)} is bound to a host, but is not up yet", _of(row, "up"), (command("ovn-nbctl", "--wait=hv", "sync"),))


def duplicate_addresses(question: Question) -> Iterator[Cause]:
    """The causes if the path depends on an IP or MAC address that two ports of a switch have. Either may get the packets."""
    ends = [end.port for end in (question.start, question.goal)]
    for duplicate in dict.fromkeys(each for journey in question.journeys for each, _ in duplicates_on(question.network, journey)):
        # Suggest a change to the port that is neither a router's nor in the question.
        kept, other = sorted(duplicate.ports, key=lambda port: (port.kind not in PAIRED, [*ends, port].index(port)))
        entry = " ".join(["MAC", *ips_of(other)]) if duplicate.ipv6 is None else format_mac(mac_in(other.addresses))
        remedy = () if other.kind in PAIRED else (nbctl("lsp-set-addresses", other.name, entry),)
        sentence = duplicate._replace(ports=(kept, other)).sentence
        yield Cause(sentence, Row("Logical_Switch_Port", other.name, "addresses"), remedy, certain=False)


CHECKS = (disabled, missing_type, no_addresses, unbound, unplugged_localport, missing_tag, not_up, wrong_mac)
"""The checks that `port_faults` runs, in order of precedence."""
