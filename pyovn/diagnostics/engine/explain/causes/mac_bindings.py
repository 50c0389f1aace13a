"""Finds the MAC bindings that a packet uses, and explains packet loss due to a stale one."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise
from typing import NamedTuple

from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.fix import command, nbctl
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.neighbors import resolve_by_router
from pyovn.diagnostics.engine.reach.packets import entering
from pyovn.diagnostics.engine.reach.values import HOST, INPORT, OUTPORT, number_at
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import owners
from pyovn.diagnostics.model.endpoints.translations import translating
from pyovn.diagnostics.model.network.addresses import UNKNOWN_MAC, PortAddress, address_of, parse_address
from pyovn.diagnostics.model.network.links import own_addresses
from pyovn.diagnostics.model.outside.machines import absent_from_segment
from pyovn.diagnostics.model.outside.routers import stated_routers
from pyovn.logical.uses import action_uses
from pyovn.packet import slot
from pyovn.packet.address import format_mac, parse_mac
from pyovn.schemas import sb


class UsedBinding(NamedTuple):
    """A MAC binding from which a router takes a packet's destination MAC address."""

    port: LogicalPort
    address: PortAddress
    """The next hop, with the binding's MAC address."""
    step: TraceStep


def used_bindings(question: Question, leg: Leg) -> Iterator[UsedBinding]:
    for step, following in pairwise(leg.tables):
        actions = action_uses(step.actions)
        if not actions.calls("get_arp", "get_nd"):
            continue
        port = question.network.port_at(step.packet[OUTPORT])
        if port is None:
            continue
        ipv6 = actions.calls("get_nd")
        ip = step.next_hop(ipv6=ipv6)
        mac = following.packet[slot.ETH_DST]
        if question.network.mac_bindings(port.name).get((ip, ipv6)) == mac:
            yield UsedBinding(port, PortAddress(ip, ipv6, 0, mac), step)


def stale_bindings(question: Question, leg: Leg) -> Iterator[Fault]:
    """Causes for the MAC bindings of a packet that differ from the ARP or ND reply that OVN or one of its VMs would
    send.
    """
    for binding in used_bindings(question, leg):
        # Any parent may hold the address of a virtual port that is not bound.
        is_unclaimed = any(
            port.kind == "virtual" and not port.chassis for port in owners(question.network, str(binding.address))
        )
        answers = set() if is_unclaimed else _answers(leg, binding)
        if answers and binding.address.mac not in answers:
            yield _stale(question, binding, min(answers))


def contradicted_bindings(question: Question, leg: Leg) -> Iterator[Fault]:
    """The causes for the MAC bindings of a machine outside that has another MAC address.

    The user may have stated that address, or, for a static binding, a router on that network may have learned it.
    """
    network = question.network
    if not leg.arrived:
        return
    for binding in used_bindings(question, leg):
        port, address, _ = binding
        side = network.peer(port)
        static = question.southbound.where(sb.StaticMACBinding, "logical_port", port.name)
        if side is None or not network.localnets(side.datapath):
            continue
        macs = stated = _stated_macs(question, leg, side.datapath, binding)
        if not macs and any(_has(row, address) for row in static):
            names = {each.name for each, _ in network.routers(side.datapath)}
            rows = question.southbound.where(sb.MACBinding, "ip", str(address))
            macs = {parse_mac(row.mac) or 0 for row in rows if row.logical_port in names} - {0}
        if macs and address.mac not in macs:
            yield replace(_stale(question, binding, min(macs), is_stated=bool(stated)), fate=Fate.PERHAPS_LOST)


def _stated_macs(question: Question, leg: Leg, switch: str, binding: UsedBinding) -> set[int]:
    """The MAC addresses that the user has stated for a next hop.

    One that a complete segment lacks can only stand for a stated router.
    """
    network = question.network
    hop = binding.address
    interfaces = [own for router in stated_routers(network, switch) for own in router.interfaces]
    is_absent = any(absent_from_segment(network, port).has(hop.ip) for port in network.localnets(switch))
    is_alias = is_absent and not (
        hop.ip in own_addresses(network, switch) or translating(network, str(hop)) or owners(network, str(hop))
    )
    # A router on another switch of the segment may have the address.
    is_alias = is_alias and not _answers(leg, binding)
    macs = {parse_mac(own.mac) or 0 for own in interfaces if is_alias or address_of(own.address).ip == hop.ip}
    return set() if 0 in macs else macs


def _answers(leg: Leg, binding: UsedBinding) -> set[int]:
    """The MAC addresses that the router would learn without the binding, except those of machines that are only assumed
    to exist.
    """
    assert leg.context is not None and leg.journey is not None
    port, address, step = binding
    packets = entering(step.datapath, step.packet[INPORT], step.packet[HOST], leg.journey.steps[-1].boxes)
    packets.fields[:] = step.packet
    resolutions, _ = resolve_by_router(leg.context, packets, port, address.ip, ipv6=address.ipv6)
    return {number_at(mac, 0) for each in resolutions for mac, _, assumed in each.found if not assumed} - {UNKNOWN_MAC}


def _stale(question: Question, binding: UsedBinding, right: int, *, is_stated: bool = False) -> Fault:
    port, address, _ = binding
    fact = f"has {format_mac(address.mac)} for {address}, but that address is at {format_mac(right)}"
    for row in question.southbound.where(sb.StaticMACBinding, "logical_port", port.name):
        if _has(row, address):
            decided = Row("Static_MAC_Binding", row.ip, "mac")
            remedy = nbctl("static-mac-binding-del", port.name, row.ip)
            if is_stated:
                remedy = nbctl("--may-exist", "static-mac-binding-add", port.name, row.ip, format_mac(right))
            return Fault(f"a static MAC binding of {port.name} {fact}", decided, (remedy,))
    learned = next(
        row for row in question.southbound.where(sb.MACBinding, "logical_port", port.name) if _has(row, address)
    )
    decided = Row("MAC_Binding", learned.ip, "mac", learned.uuid)
    remedy = command("ovn-sbctl", "destroy", "MAC_Binding", learned.uuid)
    return Fault(f"a stale MAC binding of {port.name} {fact}", decided, (remedy,))


def _has(row: sb.MACBinding | sb.StaticMACBinding, address: PortAddress) -> bool:
    listed = parse_address(row.ip)
    return listed is not None and (listed.ip, listed.ipv6, parse_mac(row.mac)) == (
        address.ip,
        address.ipv6,
        address.mac,
    )
