"""Finds all packets that senders can deliver to targets if they choose their headers freely.

For example, an ACL of db1 allows only `ip4.src == 10.0.1.2`, which is web1's address. If web2 has no port security,
`arrivals` from web2 to db1 has the packets with that source. With `well_behaved`, it has none.

`_plan` turns each sender into spoofers: a port, with the addresses that can be sent from it. `Attack` follows their
packets through the logical flows, and `_at_targets` decides which target each delivered packet counts for.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import product
from typing import NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.core.value import replace
from pyovn.diagnostics.engine.comparison.on_path import out_of_step_between
from pyovn.diagnostics.engine.explain.verdict import NO, verdict_after
from pyovn.diagnostics.engine.reach import headers
from pyovn.diagnostics.engine.reach.forging import MAX_STEPS, Attack, Spoofer, Watch, routes_toward
from pyovn.diagnostics.engine.reach.headers import ANY_MAC, IP_DST, IP_SRC, UNICAST
from pyovn.diagnostics.engine.reach.neighbors import owned
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.parties import PartyMember
from pyovn.diagnostics.engine.reach.physical import vm_addresses
from pyovn.diagnostics.engine.reach.space import (
    PORT,
    PROTOCOL,
    SENDER,
    Box,
    divide,
    intersect,
    members,
    spread,
    subtract,
    tidy,
)
from pyovn.diagnostics.engine.reach.traffic import ANY_PORT, OTHERS, is_ping
from pyovn.diagnostics.engine.reach.values import OUTPORT, is_chosen, number_at, within
from pyovn.diagnostics.engine.undecided.not_understood import not_understood
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.groups import EndSet
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, NEIGHBOR, End, sending_port
from pyovn.diagnostics.model.endpoints.routes import router_addresses
from pyovn.diagnostics.model.network.addresses import (
    PROTOCOLS,
    UNKNOWN_MAC,
    PortAddress,
    addresses_in,
    allowed_by,
    mac_in,
    parse_address,
)
from pyovn.diagnostics.model.network.prefixes import ANY_ADDRESS, MULTICAST, PUBLIC, subnets, union
from pyovn.diagnostics.model.network.ranges import RangeSet, exactly
from pyovn.diagnostics.model.network.view import MACHINES, OUTWARD, ReadNetwork
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.inward import routed_to_vm
from pyovn.diagnostics.model.outside.routers import routed_to
from pyovn.diagnostics.tools.policy.watched import addresses_of, children, is_whole, ports_of, span_of, watch_of
from pyovn.logical.port_security import entries_in_effect
from pyovn.packet import slot
from pyovn.packet.address import link_local
from pyovn.packet.flow import ICMP
from pyovn.schemas import sb

DATAPATHS = "whether it arrives depends on the datapath's connection tracking"


class ExposureTerms(NamedTuple):
    """The options of a search for spoofed packets: the traffic to look for, the assumptions about the senders, and the
    work limit.
    """

    traffic: tuple[Box, ...]
    well_behaved: bool = False
    """Whether senders use only their own addresses, and open connections as unprivileged processes do."""
    max_steps: int = MAX_STEPS
    through_external_routers: bool = True
    """Whether to follow the packets that an external router may send back in."""
    sources: tuple[RangeSet, RangeSet] = (ANY_ADDRESS[False], ANY_ADDRESS[True])
    """The IPv4 and IPv6 source addresses to try for the senders that can choose them. A family without any
    is left out.
    """
    destinations: tuple[RangeSet, RangeSet] = (ANY_ADDRESS[False], ANY_ADDRESS[True])
    bystanders: frozenset[str] = frozenset()
    """See `Watch`."""
    ports: int = -1
    """The L4 destination ports to try."""


class Arrival(NamedTuple):
    """Packets that are delivered to a target."""

    attack: Attack
    senders: dict[int, End]
    """The endpoint for each element of the `SENDER` dimension."""
    target: End
    packets: PacketSet
    doubt: str = ""
    """A condition outside the databases on which the arrival depends, if any."""
    is_routed_back: bool = False
    """Whether that condition is that an external router sends the packets back in."""


class _Plan(NamedTuple):
    spoofers: dict[int, Spoofer]
    senders: dict[int, End]


def arrivals(network: ReadNetwork, senders: EndSet, targets: EndSet, terms: ExposureTerms) -> Iterator[Arrival]:
    """All packets of `terms.traffic` from the senders that arrive, or may arrive, at the targets.

    Raises `Undecidable`.
    """
    for ipv6 in (False, True):
        attack = _attack(network, senders, targets, terms, ipv6) if terms.sources[ipv6] else None
        if attack is None:
            continue
        ends = _plan(network, senders, targets, terms, ipv6).senders
        unread = _not_understood(attack)
        for target, packets, relay_doubt in _at_targets(attack, targets, terms):
            doubt = relay_doubt or packets.doubt
            is_routed_back = packets.is_routed_back and not relay_doubt
            elements = members(spread(packets.boxes, SENDER))
            itself = sum(1 << each for each in elements if _is_same(ends[each], target, attack.watch, packets))
            _, from_others = divide(packets.boxes, SENDER, itself)
            boxes = tidy(_belonging_to(packets.copy(from_others), terms.traffic))
            for reason in unread:
                if doubted := intersect(boxes, reason.packets):
                    yield Arrival(attack, ends, target, packets.copy(doubted), reason.sentence)
                    boxes = subtract(boxes, doubted)
            sure = [] if doubt else headers.certain(boxes, ipv6=ipv6)
            if sure:
                yield Arrival(attack, ends, target, packets.copy(sure))
            if boxes:
                yield Arrival(attack, ends, target, packets.copy(boxes), doubt or DATAPATHS, is_routed_back)


def ways_not_followed(network: ReadNetwork, senders: EndSet, targets: EndSet, terms: ExposureTerms) -> Iterator[Fault]:
    """The things that pyovn does not understand, and that may let further packets of the senders arrive."""
    for ipv6 in (False, True):
        if attack := _attack(network, senders, targets, terms, ipv6):
            yield from (reason for reason in _not_understood(attack) if not verdict_after([reason], NO).certain)
    yield from out_of_step_between(network, list(senders), list(targets))


def _not_understood(attack: Attack) -> list[Fault]:
    reasons = not_understood(attack.context)
    return [replace(each, packets=tuple(box[: headers.DIMENSIONS] for box in each.packets)) for each in reasons]


def _is_same(sender: End, target: End, watch: Watch, packets: PacketSet) -> bool:
    """Whether two endpoints are the same VM, or are both external with no NAT between them."""
    if sender.port is not None or target.port is not None:
        return sender.port is target.port
    is_backend = target not in (sender, INTERNET, NEIGHBOR) and not is_chosen(packets.destination)
    return not is_backend and not span_of(target, ipv6=watch.ipv6) & watch.translated


@remembered
def _attack(network: ReadNetwork, senders: EndSet, targets: EndSet, terms: ExposureTerms, ipv6: bool) -> Attack | None:
    spoofers = _plan(network, senders, targets, terms, ipv6).spoofers
    # Send to all L4 ports, because a load balancer may translate another port to one that the expectation names.
    protocols = sum(protocols_of(box, ipv6=ipv6) for box in _by_protocol(terms.traffic))
    packets, _ = divide(headers.all_packets(ipv6=ipv6), PROTOCOL, protocols)
    packets = headers.restricted(
        packets, {IP_SRC: terms.sources[ipv6], IP_DST: terms.destinations[ipv6], PORT: terms.ports}
    )
    packets = headers.well_behaved(packets, ipv6=ipv6) if terms.well_behaved else packets
    watch = watch_of(network, targets, ipv6)._replace(
        through_external_routers=terms.through_external_routers, bystanders=terms.bystanders
    )
    return Attack(network, spoofers, watch, packets, max_steps=terms.max_steps) if spoofers else None


def _by_protocol(traffic: tuple[Box, ...]) -> list[Box]:
    return tidy([(-1, -1, box[PROTOCOL], -1, -1) for box in traffic])


def protocols_of(traffic: Box, *, ipv6: bool) -> int:
    """The protocol numbers of some traffic, as a set of bits: bit 6 is TCP.

    `icmp` means the family's own ICMP, and `other` all protocols without a name.
    """
    protocols = int(traffic[PROTOCOL])
    has_icmp = protocols & (1 << ICMP)
    has_others = protocols & OTHERS == OTHERS
    own_icmp = 1 << headers.icmp_of(ipv6=ipv6)
    if has_icmp:
        protocols &= ~(1 << ICMP)
        protocols |= own_icmp
    if has_others:
        named = own_icmp | sum(1 << number for number in PROTOCOLS.values())
        protocols |= headers.BYTES & ~named
    return protocols


def _belonging_to(packets: PacketSet, traffic: tuple[Box, ...]) -> list[Box]:
    """The packets that belong to `traffic`, judged by their L4 port either as sent or as delivered."""
    found = []
    delivered_port = packets.fields[slot.TP_DST]
    for kind in traffic:
        names_ports = not is_ping(kind) and not kind[PROTOCOL] & OTHERS and kind[PORT] != ANY_PORT
        # The field is a plain number only if a load balancer has set it.
        is_translated_to_one = isinstance(delivered_port, int) and kind[PORT] >> delivered_port & 1
        sent_ports = kind[PORT] if names_ports and not is_translated_to_one else -1
        protocols = protocols_of(kind, ipv6=packets.ipv6)
        found += headers.restricted(packets.boxes, {PROTOCOL: protocols, PORT: sent_ports})
    return found


@remembered
def _plan(network: ReadNetwork, senders: EndSet, targets: EndSet, terms: ExposureTerms, ipv6: bool) -> _Plan:
    planned = _Plan({}, {})
    watch = watch_of(network, targets, ipv6)
    for end in sorted(senders, key=lambda end: end.key):
        spoofers_of = _spoofers_of_vm if end.port else _spoofers_of_outsider
        for spoofer in spoofers_of(network, end, watch, terms):
            assert spoofer.member.port is not None
            pinned = f"{spoofer.member.address} {spoofer.member.address.mac}" if spoofer.sources is None else ""
            element = network.spoofer_number(f"{end.key} {spoofer.member.port.name} {pinned}")
            planned.spoofers[element] = spoofer
            planned.senders[element] = end
    return planned


def _spoofers_of_outsider(network: ReadNetwork, end: End, watch: Watch, terms: ExposureTerms) -> Iterator[Spoofer]:
    """A `Spoofer` for each port by which an external sender's packets can enter."""
    ipv6 = watch.ipv6
    span = span_of(end, ipv6=ipv6)
    if not span or (terms.well_behaved and end == NEIGHBOR):
        return
    own = _first_of_family(map(parse_address, end.addresses), ipv6=ipv6)
    for port in ports_of(network, end):
        on_link = subnets((address for _, address in network.routers(port.datapath)), ipv6=ipv6)
        is_behind_routers = end == INTERNET or not (span - PUBLIC[ipv6] or span & on_link)
        if is_behind_routers:
            # Its packets come from a router's MAC address, and only if the routers send their destination to this port.
            destinations = routed_to(network, port.datapath, ipv6)
            if end != INTERNET:
                # A named subnet may be the operator's own, with routes to the private addresses that are used outside.
                destinations = union([destinations, *routes_toward(network, port.datapath, watch).values()])
            macs, source_macs = UNICAST, _source_macs(network)
        else:
            destinations = ANY_ADDRESS[ipv6]
            macs, source_macs = ANY_MAC, UNICAST
        if end != INTERNET:
            sources = span
        elif terms.well_behaved:
            sources = span - _inside(network, ipv6)
        else:
            sources = ANY_ADDRESS[ipv6]
        # Examples use this address. Without one of its own, the sender gets one at the end of the subnet.
        usual = own or PortAddress(span.nearest(on_link[-1] - 2 if on_link else 1), ipv6, -1)
        yield Spoofer(PartyMember(port, usual), sources, macs, destinations, source_macs, (end.key, is_behind_routers))


def _first_of_family(addresses: Iterable[PortAddress | None], *, ipv6: bool) -> PortAddress | None:
    return next((each for each in addresses if each and each.ipv6 == ipv6), None)


@remembered
def _inside(network: ReadNetwork, ipv6: bool) -> RangeSet:
    """The addresses of all VMs and the subnets of all routers."""
    return RangeSet.of(vm_addresses(network, ipv6)) | subnets((own for _, own in router_addresses(network)), ipv6=ipv6)


def _source_macs(network: ReadNetwork) -> RangeSet:
    """The MAC addresses that an external router may have.

    That of OVN's health checks, which bypasses all ACLs, is not among them.
    """
    rows = network.southbound.where(sb.AddressSet, "name", "svc_monitor_mac")
    return UNICAST - exactly({mac_in((text,)) for row in rows for text in row.addresses} - {UNKNOWN_MAC})


def _spoofers_of_vm(network: ReadNetwork, end: End, watch: Watch, terms: ExposureTerms) -> Iterator[Spoofer]:
    """A `Spoofer` for the VM's own port and for each port of its containers, which it can use by VLAN tag.

    Port security is applied later, when the packets are followed.
    """
    ipv6 = watch.ipv6
    anywhere = ANY_ADDRESS[ipv6]
    names_address = "@" in end.key and not network.port(end.key)
    ports = [port for port in ports_of(network, end) if port.kind in MACHINES]
    if not terms.well_behaved:
        ports += [child for parent in ports for child in children(network).get(parent.name, ())]
    for port in ports:
        entry = sending_port(network, port)
        mac = mac_in((*port.addresses, *port.security))
        own = _first_of_family((parse_address(text, mac) for text in end.addresses), ipv6=ipv6)
        own = own or PortAddress(1, ipv6, -1, mac_in(port.addresses))
        if names_address:
            yield Spoofer(PartyMember(entry, own), span_of(end, ipv6=ipv6), ANY_MAC, anywhere)
        elif terms.well_behaved:
            listed = (*allowed_by(port.security), *addresses_in(port.addresses))
            usable = {each.ip: each for each in listed if each.ipv6 == ipv6}
            if not usable and end.family(ipv6=ipv6):
                usable = {own.ip: own}
            for address in usable.values():
                yield Spoofer(PartyMember(entry, address), None, UNICAST, anywhere - MULTICAST[ipv6])
        elif (secured := secured_addresses(port, ipv6=ipv6)) is not None:
            # A shortcut: no other source would pass port security and a router. Without a router, the unspecified
            # address would pass too, for DHCP, MLD and duplicate address detection.
            if port.datapath in watch.near:
                secured += [PortAddress(0, ipv6, -1, mac) for mac in sorted({each.mac for each in secured})]
            for address in secured:
                yield Spoofer(PartyMember(entry, address), None, ANY_MAC, anywhere)
        else:
            yield Spoofer(PartyMember(entry, own), anywhere, ANY_MAC, anywhere)


def secured_addresses(port: LogicalPort, *, ipv6: bool) -> list[PortAddress] | None:
    """All source addresses that port security allows toward a router.

    None unless `port_security` lists each address individually.
    """
    listed = allowed_by(port.security)
    if port.kind or not listed or not all(map(_is_one_address, listed)):
        return None
    if not all(entry.ips and not entry.is_virtual for entry in entries_in_effect(port.security)):
        return None
    found = [each for each in listed if each.ipv6 == ipv6]
    if ipv6:
        found += {PortAddress(link_local(each.mac), True, -1, each.mac) for each in found}
    return found


def _is_one_address(address: PortAddress) -> bool:
    """In port security, 10.0.0.5/24 and 10.0.0.5/32 allow one address, and 10.0.0.0/24 allows the subnet."""
    has_host_part = address.ip & ~address.mask
    has_full_mask = address.mask & 1
    return bool(has_host_part or has_full_mask)


def _at_targets(attack: Attack, targets: EndSet, terms: ExposureTerms) -> Iterator[tuple[End, PacketSet, str]]:
    """The delivered packets, each with the target that they are attributed to, and the doubt if they need a relay."""
    network = attack.network
    ipv6 = attack.watch.ipv6
    by_port: dict[str, list[End]] = {}
    for end in targets:
        for each in ports_of(network, end):
            by_port.setdefault(each.name, []).append(end)
    addresses = [end for end in targets if end.port is None and end.addresses and end != INTERNET]
    for packets in attack.delivered:
        port = network.port_at(number_at(packets.fields[OUTPORT], 0))
        assert port is not None
        for end in by_port.get(port.name, ()):
            yield end, packets.copy(_for_end(attack, end, port, packets, terms)), ""
        if not is_chosen(packets.destination):
            for end in addresses:
                yield end, packets.copy(divide(packets.boxes, IP_DST, span_of(end, ipv6=ipv6))[0]), ""
        yield from _relayed(attack, targets, port, packets)
    for end, packets in product(addresses, attack.reflected):
        yield end, packets.copy(divide(packets.boxes, IP_DST, span_of(end, ipv6=ipv6))[0]), ""


def _for_end(attack: Attack, end: End, port: LogicalPort, packets: PacketSet, terms: ExposureTerms) -> list[Box]:
    """Of the packets that leave by one of an endpoint's ports, those that are attributed to that endpoint."""
    ipv6 = attack.watch.ipv6
    if not is_whole(attack.network, end):
        wanted = span_of(end, ipv6=ipv6) - (attack.watch.translated if end.port is None else RangeSet())
        inside, others = within(packets.destination, wanted.ranges(), packets.boxes)
        return inside + (divide(others, IP_DST, wanted)[0] if end.port else [])
    if terms.well_behaved:
        own = addresses_of(attack.network, port, ipv6=ipv6)
        if port.name in attack.watch.next_hops:
            own |= routed_to_vm(attack.network, port, ipv6=ipv6)
        return within(packets.destination, own.ranges(), packets.boxes)[0]
    return packets.boxes


def _relayed(
    attack: Attack, targets: EndSet, port: LogicalPort, packets: PacketSet
) -> Iterator[tuple[End, PacketSet, str]]:
    """Packets for a target that are delivered to another VM, which may forward them."""
    is_diverted = not is_chosen(packets.fields[slot.ETH_DST]) or port.name in attack.watch.relays
    is_flooded = packets.fields[slot.ETH_DST] == UNKNOWN_MAC and attack.network.localnets(port.datapath)
    if not is_diverted or is_flooded or (port.kind in OUTWARD and port.kind != "remote"):
        return
    _, for_others = owned(attack.context, port, packets)
    strays, _ = within(packets.destination, attack.watch.addresses.ranges(), for_others)
    for end in targets:
        if not strays or port in ports_of(attack.network, end):
            continue
        if end.port and is_whole(attack.network, end) and not end.is_guessed:
            span = addresses_of(attack.network, end.port, ipv6=packets.ipv6)
        else:
            span = span_of(end, ipv6=packets.ipv6)
        boxes, _ = within(packets.destination, span.ranges(), strays)
        yield end, packets.copy(boxes), f"it goes to {called(port)}, which may forward it"
