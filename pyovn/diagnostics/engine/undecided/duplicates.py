"""Finds the traffic that depends on an IP or MAC address which two ports of one switch have.

Each of the two ports then gets logical flows with the same priority for the same packets, and it is undefined which of
them a host installs. If the switch does not answer ARP for the ports, both VMs do. `catalogue/addresses.py` has the
rule.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from itertools import combinations
from typing import NamedTuple

from pyovn.catalogue.addresses import Holder, duplicate_fault
from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.engine.reach.exchange import Journey
from pyovn.diagnostics.engine.reach.space import Box
from pyovn.diagnostics.engine.reach.values import OUTPORT, equal, within
from pyovn.diagnostics.engine.reach.walk import Step
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import addresses_in, macs_in, text_of
from pyovn.diagnostics.model.network.view import PAIRED, ReadNetwork
from pyovn.logical.sets import merge
from pyovn.packet import slot
from pyovn.packet.address import format_mac
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import PortOptions


class Duplicate(NamedTuple):
    """An address that two ports of a switch have."""

    ports: tuple[LogicalPort, LogicalPort]
    address: int
    ipv6: bool | None
    """The family of an IP address; None for a MAC address."""
    is_routed: bool
    """Whether routers have a flow for each of the ports. They have none for a disabled port."""
    faults: tuple[Fault, ...]
    """For each of the ports, the fault whose fix leaves the address to it."""

    @property
    def sentence(self) -> str:
        return self.faults[0].sentence


def duplicates_on(network: ReadNetwork, journey: Journey) -> Iterator[tuple[Duplicate, list[Box]]]:
    """The duplicate addresses on which a journey depends, each with the affected packets.

    An address may be listed repeatedly.
    """
    sent = journey.sent
    if journey.next_hop is not None:
        for duplicate in _duplicates(network, sent.datapath.uuid):
            if duplicate.ipv6 != sent.ipv6:
                continue
            boxes, _ = equal(journey.next_hop or 0, duplicate.address, sent.boxes)
            if boxes:
                yield duplicate, boxes
    for step in journey.steps:
        switch = _switch_of(network, step)
        if switch:
            for duplicate in _duplicates(network, switch):
                if boxes := _affected(network, duplicate, step, ipv6=sent.ipv6):
                    yield duplicate, boxes


def _switch_of(network: ReadNetwork, step: Step) -> str:
    """The switch on which the packets are, or to which a router sends them. Empty if there is none."""
    outport = step.fields[OUTPORT]
    if not step.datapath.is_router:
        return step.datapath.uuid
    port = network.port_at(outport)
    peer = network.peer(port) if port else None
    return peer.datapath if peer and not network.datapath(peer.datapath).is_router else ""


def _affected(network: ReadNetwork, duplicate: Duplicate, step: Step, *, ipv6: bool) -> list[Box]:
    """The packets that have a duplicate MAC address, or whose destination or next hop may be a duplicate IP address."""
    fields = step.fields
    if duplicate.ipv6 is None:
        # The source address counts too, because ARP replies are sent to it.
        sides = (slot.ETH_SRC,) if step.datapath.is_router else (slot.ETH_SRC, slot.ETH_DST)
        return [box for at in sides for box in equal(fields[at], duplicate.address, step.boxes)[0]]
    if duplicate.ipv6 != ipv6 or not duplicate.is_routed or step.datapath.is_router:
        return []
    entries = _entries(network, duplicate.ports[0].datapath)
    listed = [each for port in duplicate.ports for each in addresses_in(entries[port.name]) if each.ipv6 == ipv6]
    macs = merge((each.mac, each.mac) for each in listed if each.ip == duplicate.address)
    other_ips = merge((each.ip, each.ip) for each in listed if each.ip != duplicate.address)
    to_either_port, _ = within(fields[slot.ETH_DST], macs, step.boxes)
    # A packet for another address of these ports has not used the duplicate one to find its MAC address.
    _, affected = within(fields[slot.IPV6_DST if ipv6 else slot.NW_DST], other_ips, to_either_port)
    return affected


class _Address(NamedTuple):
    number: int
    ipv6: bool | None
    """The family of an IP address; None for a MAC address."""

    def __str__(self) -> str:
        return format_mac(self.number) if self.ipv6 is None else text_of(self.number, ipv6=self.ipv6)


@remembered
def _duplicates(network: ReadNetwork, switch: str) -> list[Duplicate]:
    """The duplicate addresses of a switch, with the IP addresses first."""
    owners: dict[_Address, list[str]] = {}
    for name, entries in _entries(network, switch).items():
        for address in _addresses(entries):
            owners.setdefault(address, []).append(name)

    found = []
    for address, names in owners.items():
        if len(names) < 2:
            continue
        ports = filter(None, map(network.port, names))
        for pair in combinations(ports, 2):
            one = _holder(network, pair[0])
            other = _holder(network, pair[1])
            both_ways = duplicate_fault(str(address), one, other), duplicate_fault(str(address), other, one)
            if faults := tuple(filter(None, both_ways)):
                is_routed = one.is_enabled and other.is_enabled
                found.append(Duplicate(pair, address.number, address.ipv6, is_routed, faults))
    return sorted(found, key=lambda each: (each.ipv6 is None, each.sentence))


@lru_cache(maxsize=1 << 14)
def _addresses(entries: tuple[str, ...]) -> frozenset[_Address]:
    """The IP and MAC addresses in a port's column `addresses`."""
    ips = [_Address(address.ip, address.ipv6) for address in addresses_in(entries)]
    macs = [_Address(mac, None) for mac in macs_in(entries)]
    return frozenset(ips + macs)


@remembered
def _entries(network: ReadNetwork, switch: str) -> dict[str, tuple[str, ...]]:
    """Maps the name of each port of a switch to its `addresses`, and those of the router port behind it."""
    rows = [row for row in network.bindings(switch) if row.type != "chassisredirect"]
    entries = {row.logical_port: network.addresses(row) for row in rows}
    sides = {PortOptions.peer(row.options): row.logical_port for row in rows if row.type in PAIRED}
    for row in network.southbound.among(sb.PortBinding, "logical_port", list(sides), columns="logical_port mac"):
        entries[sides[row.logical_port]] += row.mac
    return entries


def _holder(network: ReadNetwork, port: LogicalPort) -> Holder:
    row = network.northbound.named(nb.LogicalSwitchPort, port.name)
    is_enabled = row is None or row.enabled is not False
    return Holder(port.name, port.kind, port.options, is_enabled, port.configured_addresses)
