"""Explains that a VM has lost its logical port, and writes the command that recreates it.

The VM's interface still has the port's name and MAC address. The subnet shows the switch, and the other VMs there show its protection.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.evidence import Evidence, Row
from pyovn.catalogue.fix import Blank, Fix, joined
from pyovn.diagnostics.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.endpoints.lookup import ips_of, owners
from pyovn.diagnostics.endpoints.translations import is_inside_address
from pyovn.diagnostics.explain.causes.new_links import link_to_new_switch
from pyovn.diagnostics.explain.causes.router_ports import switches_for, unlinked
from pyovn.diagnostics.explain.causes.router_rows import covers, free_ports, subnet_of
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.addresses import address_of, is_within, macs_in
from pyovn.diagnostics.network.words import atom, called, nbctl
from pyovn.diagnostics.outside.routers import external_gateways
from pyovn.packet.address import format_mac, parse_mac
from pyovn.schemas import nb, sb, vswitch
from pyovn.schemas.vswitch_settings import InterfaceIds

TABLE = "Logical_Switch_Port"
NEW_PORT = "a new port lacks the old one's options and port groups; `pyovn why --history` finds the deleted row"


def orphaned_interface(question: Question, name: str) -> vswitch.Interface | None:
    """The local interface whose `iface-id` is this name, if no port has the name."""
    plugged = [each for each in question.interfaces if name and InterfaceIds.iface_id(each.external_ids) == name]
    return plugged[0] if plugged and _is_gone(question, name) else None


def _is_gone(question: Question, name: str) -> bool:
    return not question.network.port(name) and not question.northbound.where(nb.LogicalSwitchPort, "name", name, columns="")


def deleted_receiver(question: Question) -> Iterator[Evidence]:
    """The cause if no port has the destination of a request, but a floating IP or a stated VM shows which port had it."""
    network, there, goal = question.network, question.there, question.goal
    if not question.is_for_bare_address or (there and there.arrived):
        return
    for rule in question.northbound.where(nb.NAT, "external_ip", goal.addresses[0]):
        if rule.logical_port and _is_gone(question, rule.logical_port) and not owners(network, rule.logical_ip):
            yield deleted_port(question, rule.logical_port, rule.logical_ip)
            return
    address = there.seen_destination if there else ""
    if not network.guests or not address or owners(network, address) or is_inside_address(network, goal.at(address)._replace(port=None)):
        return
    subnet = str(subnet_of(address))
    beside = [guest for guest in network.guests.values() if any(is_within(route.via, subnet) for route in guest.routes)]
    if any(address == route.via for guest in beside for route in guest.routes):
        return
    names = [guest.port for guest in beside if not guest.addresses and _is_gone(question, guest.port)]
    names = [guest.port for guest in network.guests.values() if address in guest.addresses and _is_gone(question, guest.port)] or names
    if len(names) == 1:
        yield deleted_port(question, names[0], address)


def deleted_port(question: Question, name: str, address: str) -> Evidence:
    """The cause for a VM whose port does not exist. `address` is empty if it is not known."""
    interface = orphaned_interface(question, name)
    mac = parse_mac(InterfaceIds.attached_mac(interface.external_ids)) if interface else None
    fact = f"there is no port {name}"
    fact += f", although interface {interface.name} on this host has that iface-id" if interface else f", which seems to have had {address}"
    if mac and (renamed := _unbound_with(question, mac)):
        remedy = nbctl("set", TABLE, renamed.name, "name=" + atom(name))
        return Evidence(f"{fact}; the unbound port {renamed.name} has its MAC address", Row(TABLE, renamed.name, "name"), (remedy,))
    switch, record, words = _switch_of(question, address) if address else (None, Blank("SWITCH"), [])
    words += "lsp-add", record, name, "--", *_settings(question, switch, name, format_mac(mac) if mac else Blank("MAC"), address)
    advice = "" if interface else "on its host, `pyovn why` also finds the MAC address"
    row = Row("Logical_Switch", called(switch), "ports", switch.northbound) if switch else Row(TABLE, name, "name")
    return Evidence(fact, row, (nbctl(*words, advice=advice, notes=(NEW_PORT,)),))


def _unbound_with(question: Question, mac: int) -> LogicalPort | None:
    rows = question.southbound.where(sb.PortBinding, "chassis", None, columns="logical_port type mac")
    names = [row.logical_port for row in rows if not row.type and mac in macs_in(row.mac)]
    return question.network.port(names[0]) if len(names) == 1 else None


def _switch_of(question: Question, address: str) -> tuple[Datapath | None, str, list[str]]:
    """The switch of an address, the word by which commands name it, and the commands that first link it to its router or create it."""
    network, wanted = question.network, address_of(address)
    routed = [each for each in network.switches() if any(own.covers(wanted) for _, own in network.routers(each.uuid))]
    routed = routed or [each for each in network.switches() if any(own.covers(wanted) for own in external_gateways(network, each.uuid))]
    free = [row for row in free_ports(question) if covers(row, address)]
    if len(free) == 1 and not routed:
        switches = switches_for(question, free[0])
        if not switches:
            name, words = link_to_new_switch(question, free[0])
            return None, name, [*words, "--"]
        if len(switches) == 1 and isinstance(link := unlinked(question, free[0], switches[0]).remedy[0], Fix):
            return switches[0], question.record(switches[0]), [*link.words[1:], "--"]
    found = routed or [each for each in network.switches() if _has_neighbors(question, each, address)]
    return (found[0], question.record(found[0]), []) if len(found) == 1 and len(free) < 2 else (None, Blank("SWITCH"), [])


def _has_neighbors(question: Question, switch: Datapath, address: str) -> bool:
    subnet = str(subnet_of(address))
    return any(is_within(own, subnet) for port in question.network.ports(switch.uuid, "") for own in ips_of(port))


def _settings(question: Question, switch: Datapath | None, name: str, mac: str, address: str) -> list[str]:
    """The commands that give a new port its addresses, and protect it like the other VMs of its switch."""
    others = question.network.ports(switch.uuid, "") if switch else []
    is_virtual = any(address in ips_of(port) for port in question.network.ports(switch.uuid, "virtual")) if switch else False
    entry = mac if is_virtual else joined(" ", [mac, address or Blank("IP")])
    words = ["lsp-set-addresses", name, entry]
    if any(port.security for port in others):
        words += "--", "lsp-set-port-security", name, joined(" ", [mac, address or Blank("IP")])
    if groups := _blocking_groups(question, others):
        words += "--", "--id=@port", "get", TABLE, name
    for group in groups:
        words += "--", "add", "Port_Group", group, "ports", "@port"
    return words


def _blocking_groups(question: Question, ports: list[LogicalPort]) -> list[str]:
    """The port groups that have all of these ports, and whose ACLs only block traffic. Other groups would grant rights by a guess."""
    northbound, names = question.northbound, list[str]()
    members = {row.uuid for row in northbound.among(nb.LogicalSwitchPort, "name", [port.name for port in ports], columns="name")}
    for group in northbound.where(nb.PortGroup, "ports", min(members)) if members else []:
        actions = {row.action for row in northbound.among(nb.ACL, "_uuid", group.acls)}
        if members.issubset(group.ports) and actions and actions <= {"drop", "reject"}:
            names.append(group.name)
    return sorted(names)
