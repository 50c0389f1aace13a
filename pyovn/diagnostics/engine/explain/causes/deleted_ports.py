"""Explains that a VM has lost its logical port. The VM's interface still has the port's name and MAC address."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fault, Row
from pyovn.catalogue.fix import Blank, Guess, atom, joined, nbctl
from pyovn.diagnostics.engine.explain.causes.router_rows import subnet_of
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import owners
from pyovn.diagnostics.model.endpoints.translations import is_inside_address
from pyovn.diagnostics.model.network.addresses import is_within, macs_in, parse_address
from pyovn.packet.address import format_mac, parse_mac
from pyovn.schemas import nb, sb, vswitch
from pyovn.schemas.vswitch_settings import InterfaceIds

TABLE = "Logical_Switch_Port"
NEW_PORT = (
    "a new port lacks the old one's port security, options and port groups; `pyovn why --history` finds the deleted row"
)


def orphaned_interface(question: Question, name: str) -> vswitch.Interface | None:
    """The local interface whose `iface-id` is this name, if no port has the name."""
    plugged = [each for each in question.interfaces if name and InterfaceIds.iface_id(each.external_ids) == name]
    return plugged[0] if plugged and _is_gone(question, name) else None


def _is_gone(question: Question, name: str) -> bool:
    return not question.network.port(name) and not question.northbound.where(
        nb.LogicalSwitchPort, "name", name, columns=""
    )


def deleted_receiver(question: Question) -> Iterator[Fault]:
    """The cause if no port has the destination of a request, but a floating IP or a stated VM shows which
    port had it.
    """
    network = question.network
    there = question.there
    goal = question.goal
    if not question.is_for_bare_address or (there and there.arrived):
        return
    for rule in question.northbound.where(nb.NAT, "external_ip", goal.addresses[0]):
        if rule.logical_port and _is_gone(question, rule.logical_port) and not owners(network, rule.logical_ip):
            yield deleted_port(question, rule.logical_port, rule.logical_ip)
            return

    address = there.seen_destination if there else ""
    if not network.guests or not address or owners(network, address):
        return
    if is_inside_address(network, goal.at(address)._replace(port=None)):
        return
    names = _stated_ports_for(question, address)
    if len(names) == 1:
        yield deleted_port(question, names[0], address)


def _stated_ports_for(question: Question, address: str) -> list[str]:
    """The ports that the user's file names, that no longer exist, and that may have had an address.

    If no such guest states the address, those count that state none, and have their router in its subnet.
    """
    guests = list(question.network.guests.values())
    subnet = str(subnet_of(address))
    in_subnet = [guest for guest in guests if any(is_within(route.via, subnet) for route in guest.routes)]
    is_router = any(address == route.via for guest in in_subnet for route in guest.routes)
    if is_router:
        return []
    with_address = [guest.port for guest in guests if address in guest.addresses and _is_gone(question, guest.port)]
    return with_address or [guest.port for guest in in_subnet if not guest.addresses and _is_gone(question, guest.port)]


def deleted_port(question: Question, name: str, address: str) -> Fault:
    """The cause for a VM whose port does not exist. `address` is empty if it is not known."""
    interface = orphaned_interface(question, name)
    mac = parse_mac(InterfaceIds.attached_mac(interface.external_ids)) if interface else None
    fact = f"there is no port {name}"
    if interface:
        fact += f", although interface {interface.name} on this host has that iface-id"
    else:
        fact += f", which seems to have had {address}"
    if mac and (renamed := _unbound_with(question, mac)):
        remedy = nbctl("set", TABLE, renamed.name, "name=" + atom(name))
        return Fault(
            f"{fact}; the unbound port {renamed.name} has its MAC address", Row(TABLE, renamed.name, "name"), (remedy,)
        )
    addresses = joined(" ", [format_mac(mac) if mac else Blank("MAC"), address or Blank("IP")])
    words = "lsp-add", _switch_of(question, address), name, "--", "lsp-set-addresses", name, addresses
    advice = "" if interface else "on its host, `pyovn why` also finds the MAC address"
    return Fault(fact, Row(TABLE, name, "name"), (nbctl(*words, joins=True, advice=advice, notes=(NEW_PORT,)),))


def _unbound_with(question: Question, mac: int) -> LogicalPort | None:
    rows = question.southbound.where(sb.PortBinding, "chassis", None, columns="logical_port type mac")
    names = [row.logical_port for row in rows if not row.type and mac in macs_in(row.mac)]
    return question.network.port(names[0]) if len(names) == 1 else None


def _switch_of(question: Question, address: str) -> str:
    """The only switch whose router has the subnet of an address, or else a placeholder."""
    network = question.network
    wanted = parse_address(address)
    routed = [
        each
        for each in network.switches()
        if wanted and any(own.covers(wanted) for _, own in network.routers(each.uuid))
    ]
    if len(routed) != 1:
        return Blank("SWITCH")
    return Guess(question.record(routed[0]), "SWITCH", f"it has the subnet of {address}")
