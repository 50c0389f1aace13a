"""Address resolution by VMs and routers.

ARP and neighbor discovery packets are followed through the logical flows, like any others.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pyovn.diagnostics.database.ports import LogicalPort
from pyovn.diagnostics.endpoints.translations import distributed_addresses
from pyovn.diagnostics.network.addresses import PortAddress, address_of, addresses_in, mac_in
from pyovn.diagnostics.network.links import disabled_addresses
from pyovn.diagnostics.network.ranges import exactly
from pyovn.diagnostics.network.view import ANY_HOST, MACHINES, NO_HOST, PHYSICAL
from pyovn.diagnostics.outside.machines import absent_from_segment
from pyovn.diagnostics.outside.segments import contested_learners
from pyovn.diagnostics.reach.assignments import symbolic
from pyovn.diagnostics.reach.packets import PacketSet, entering
from pyovn.diagnostics.reach.space import Box, Divided, divide, intersect, subtract, tidy
from pyovn.diagnostics.reach.values import (
    HOST,
    INPORT,
    OUTPORT,
    Bits,
    cases,
    cut,
    equal,
    is_chosen,
    join,
    looked_up,
    number_at,
    read,
    within,
    write,
)
from pyovn.diagnostics.reach.walk import SetWalk, WalkContext, effect
from pyovn.logical.actions import neighbors
from pyovn.logical.actions.nested import Nested
from pyovn.logical.actions.reader import subfield_of
from pyovn.packet import slot
from pyovn.packet.flow import ETH_ARP, ETH_IPV6, ICMPV6
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions

BROADCAST = 0xFFFFFFFFFFFF
GROUPS = 0x3333FF
SOLICITED_NODE = 0xFF0200000000000000000001FF
SOLICIT = 135
ADVERT = 136
REQUEST = 1
REPLY = 2


class Resolution:
    """Resolves the next hop of some packets by ARP or neighbor discovery.

    `asker` supplies the requesting port, its host, and the source addresses. For a distributed gateway port, `gateway`
    is the only chassis on which replies are accepted.
    """

    def __init__(self, context: WalkContext, asker: PacketSet, target: Bits, gateway: int = ANY_HOST) -> None:
        self._scene = context
        self._port = asker.fields[INPORT]
        self._target = target
        self._gateway = gateway
        self.left = asker.boxes
        """The packets whose next hop is unresolved."""
        self.found: list[tuple[Bits, list[Box], tuple[tuple[Bits, str], ...]]] = []
        """The resolved packets, as tuples of the next hop's MAC address, the packets, and the assumptions that were
        needed.
        """
        self.request = _request(asker, target)
        self.walk = SetWalk(context, [self.request], self._is_answered)
        """The walk through the logical flows of the ARP or ND request, or of the last reply."""
        self._take_replies((), is_watched=False)
        if self.left or context.watched:
            for received, assumed in self._owners(self.walk.delivered):
                is_watched = context.network.port_number.names[number_at(received.fields[OUTPORT], 0)] in (
                    context.watched or ()
                )
                received.boxes = received.boxes if is_watched and not assumed else intersect(received.boxes, self.left)
                if received.boxes:
                    self.walk = SetWalk(context.turned(), [self._reply(received)], self._is_answered)
                    self._take_replies(assumed, is_watched=is_watched)

    def packets(self, waiting: PacketSet) -> Iterator[PacketSet]:
        """The waiting packets whose next hop is resolved, with its MAC address as their destination."""
        for mac, boxes, assumed in self.found:
            ready = waiting.copy(boxes)
            ready.fields[slot.ETH_DST] = mac
            ready.assumed += assumed
            yield ready

    def _is_answered(self, packets: PacketSet) -> bool:
        """Whether packets are replies at the requesting port.

        A request that returns to this port from the physical network goes on into the router, which may answer it on
        another host.
        """
        return packets.fields[OUTPORT] == self._port and _is_reply(packets)

    def _take_replies(self, assumed: tuple[tuple[Bits, str], ...], *, is_watched: bool) -> None:
        """Record the ARP or ND replies that have reached the requesting port.

        The first reply wins. With `is_watched`, the reply comes from a port under test for spoofing, and is recorded
        anyway, because it might arrive first.
        """
        for packets in filter(_is_reply, self.walk.delivered):
            boxes = equal(packets.fields[OUTPORT], self._port, packets.boxes)[0]
            if self._gateway > NO_HOST and packets.fields[HOST] not in (ANY_HOST, NO_HOST):
                boxes = equal(packets.fields[HOST], self._gateway, boxes)[0]
            boxes = boxes if is_watched else subtract(boxes, (box for _, known, _ in self.found for box in known))
            if boxes:
                self.found.append((packets.fields[slot.ARP_THA if packets.ipv6 else slot.ARP_SHA], boxes, assumed))
                self.left = subtract(self.left, boxes)

    def _owners(self, delivered: list[PacketSet]) -> list[tuple[PacketSet, tuple[tuple[Bits, str], ...]]]:
        """The ports that may reply, in order of preference: the address's owner, the physical network, a VM with
        `unknown` addresses.
        """
        candidates: list[tuple[int, PacketSet, tuple[tuple[Bits, str], ...]]] = []
        receiver = self._scene.receiver
        # Collect the packets for which OVN has answered ARP or ND itself. Their next hop is not external, even if that
        # reply is lost.
        answered = (
            [] if self._scene.watched else [box for each in filter(_is_reply, self.walk.lost) for box in each.boxes]
        )
        for received in delivered:
            if not _is_reply(received):
                for number, boxes in cases(received.fields[OUTPORT], received.boxes):
                    port = self._scene.network.port_at(number)
                    assert port is not None
                    there = received.copy(boxes)
                    there.fields[OUTPORT] = number
                    own, others = owned(self._scene, port, there)
                    candidates.append((0, _at_parent(self._scene, port, there.copy(own)), ()))
                    # On a provider network, assume that an address without a port is outside, not on a VM with
                    # `unknown` addresses, even if the physical network is unreachable.
                    may_be_inside = self._scene.watched or not self._scene.network.localnets(port.datapath)
                    if port.kind in PHYSICAL or (
                        "unknown" in port.addresses and (may_be_inside or port.kind not in MACHINES)
                    ):
                        # Exclude the addresses of routers, NAT rules and load balancers, because no machine owns them.
                        inside = (
                            equal(receiver.ip, self._target, divide(others, receiver.dimension, receiver.virtual)[0])[0]
                            + answered
                        )
                        inside += self._for_nobody(port, others)
                        others = subtract(others, inside) if inside else others
                        candidates.append(
                            (1 if port.kind in PHYSICAL else 2, there.copy(others), ((self._target, port.name),))
                        )
        return [(received, assumed) for _, received, assumed in sorted(candidates, key=lambda each: each[0])]

    def _for_nobody(self, port: LogicalPort, boxes: list[Box]) -> list[Box]:
        """The packets at a physical port whose next hop is no machine outside: it is a disabled router, or a complete
        segment lacks it.
        """
        if port.kind not in PHYSICAL or self._scene.watched:
            return []
        network = self._scene.network
        absent = exactly(disabled_addresses(network, port.datapath)) | absent_from_segment(network, port)
        return within(self._target, absent.ranges(), boxes)[0]

    def _reply(self, received: PacketSet) -> PacketSet:
        number = received.fields[OUTPORT]
        network = self._scene.network
        port = network.port_at(number)
        assert port is not None
        reply = entering(
            received.datapath, number, ANY_HOST if port.kind == "localnet" else received.fields[HOST], received.boxes
        )
        reply.fields[: slot.REG0] = received.fields[: slot.REG0]
        _turn(reply, mac_in(port.addresses))
        return reply


def owned(context: WalkContext, port: LogicalPort, packets: PacketSet) -> Divided:
    """Split packets by whether the VM behind a port owns their destination address, or their ARP or ND target."""
    wanted = packets.fields[slot.ND_TARGET] or packets.destination
    receiver = context.receiver
    there, left = equal(receiver.port, context.network.port_number(port.name), packets.boxes)
    matching, others = equal(receiver.ip, wanted, there)
    left = left + others
    if context.watched and port.name in context.watched:
        return within(wanted, context.watched[port.name], packets.boxes)
    guest = context.network.guests.get(port.name)
    for address in (*addresses_in(port.addresses), *map(address_of, guest.addresses if guest else ())):
        if address.ipv6 == packets.ipv6:
            more, left = equal(wanted, address.ip, left)
            matching = matching + more
    return matching, left


def _at_parent(context: WalkContext, port: LogicalPort, received: PacketSet) -> PacketSet:
    """Redirect a request for a virtual port's address to the VM that has claimed the port, which answers with its own
    MAC address.
    """
    row = context.network.southbound.one(sb.PortBinding, "logical_port", port.name) if port.kind == "virtual" else None
    if row and (parent := context.network.port(row.virtual_parent or "")):
        received.fields[OUTPORT] = context.network.port_number(parent.name)
    return received


def _request(asker: PacketSet, target: Bits) -> PacketSet:
    """The ARP request or neighbor solicitation for an address."""
    request = entering(asker.datapath, asker.fields[INPORT], asker.fields[HOST], asker.boxes)
    fields = request.fields
    request.hops = asker.hops
    fields[slot.ETH_SRC] = fields[slot.ARP_SHA] = asker.fields[slot.ETH_SRC]
    if asker.ipv6:
        # If the target is a spoofer's arbitrary address, solicit it by unicast, which routers and VMs also answer. The
        # solicited-node address would need the target's low 24 bits, and these cannot be expressed as a short list of
        # ranges.
        low = 0 if is_chosen(target) else cut(target, 0, 24), 24
        fields[slot.ETH_DST] = join((low, (GROUPS, 24)))
        fields[slot.ETH_TYPE] = ETH_IPV6
        fields[slot.NW_TTL] = 255
        fields[slot.NW_PROTO] = ICMPV6
        fields[slot.TP_SRC] = SOLICIT
        fields[slot.ND_TARGET] = target
        fields[slot.IPV6_SRC], fields[slot.IPV6_DST] = (
            asker.source,
            target if is_chosen(target) else join((low, (SOLICITED_NODE, 104))),
        )
    else:
        fields[slot.ETH_DST] = BROADCAST
        fields[slot.ETH_TYPE] = ETH_ARP
        fields[slot.NW_PROTO] = REQUEST
        fields[slot.NW_SRC] = asker.source
        fields[slot.NW_DST] = target
    return request


def _turn(packets: PacketSet, mac: Bits) -> None:
    """Turn requests into their replies."""
    fields = packets.fields
    fields[slot.ETH_SRC], fields[slot.ETH_DST] = mac, fields[slot.ETH_SRC]
    if packets.ipv6:
        fields[slot.TP_SRC] = ADVERT
        fields[slot.ARP_SHA] = 0
        fields[slot.ARP_THA] = mac
        fields[slot.IPV6_SRC], fields[slot.IPV6_DST] = fields[slot.ND_TARGET], fields[slot.IPV6_SRC]
    else:
        fields[slot.NW_PROTO], fields[slot.NW_SRC], fields[slot.NW_DST] = (
            REPLY,
            fields[slot.NW_DST],
            fields[slot.NW_SRC],
        )
        fields[slot.ARP_SHA], fields[slot.ARP_THA] = mac, fields[slot.ARP_SHA]


def _is_reply(packets: PacketSet) -> bool:
    return packets.fields[slot.TP_SRC] == ADVERT if packets.ipv6 else packets.fields[slot.NW_PROTO] == REPLY


@effect(Nested)
def replace(walk: SetWalk, packets: PacketSet, action: Nested) -> Sequence[PacketSet]:
    """Run an action with a nested block.

    `nd_na { … };` answers a solicitation. The other actions reject the packet or request an unresolved next hop, so the
    packet is lost.
    """
    if action.keyword in ("nd_na", "nd_na_router"):
        _turn(packets, packets.fields[slot.ETH_DST])
        walk.act(packets, action.actions)
    else:
        walk.lost.append(packets)
    return ()


@effect(neighbors.GetMac)
def get_mac(walk: SetWalk, packets: PacketSet, action: neighbors.GetMac) -> Sequence[PacketSet] | None:
    """`get_arp(PORT, IP);` uses a MAC binding, or else resolves the address."""
    network = walk.network
    ipv6 = action.address.bits != 32
    number, target = (read(packets.fields, subfield_of(ref)) for ref in (action.port, action.address))
    port = network.port_at(number)
    packets.fields[slot.ETH_DST] = 0
    if port is None:
        return None
    parts = []
    known = {ip: mac for (ip, family), mac in network.mac_bindings(port.name).items() if family == ipv6}
    bound, left = looked_up(target, known, packets.boxes)
    for ip, boxes in bound:
        parts.append(packets.copy(boxes))
        parts[-1].fields[slot.ETH_DST] = symbolic(known[ip], walk.context.receiver.mac, boxes)
    resolutions, left = (
        resolve_by_router(walk.context, packets.copy(left), port, target, ipv6=ipv6) if left else ([], [])
    )
    parts += (ready for resolution in resolutions for ready in resolution.packets(packets))
    return [*parts, packets.copy(tidy(left))] if left else parts


def resolve_by_router(
    context: WalkContext, packets: PacketSet, port: LogicalPort, target: Bits, *, ipv6: bool
) -> tuple[list[Resolution], list[Box]]:
    """Send a router port's ARP or ND requests for the next hop of some packets.

    Also returns the packets that stay unresolved.
    """
    network = context.network
    peer = network.peer(port)
    own = next((each for each in addresses_in(port.addresses) if each.ipv6 == ipv6), None)
    if peer is None or own is None:
        return [], packets.boxes
    # A distributed gateway port sends its ARP and ND requests from its gateway chassis.
    gateway = network.host_of(network.port(PortOptions.chassis_redirect_port(port.options)) or port)
    found = [Resolution(context, _asker(context, packets, peer, own, gateway), target, gateway)]
    left = found[0].left
    # For a VM with a distributed floating IP, the router sends the request from the VM's chassis, with that IP as its
    # source.
    if left and gateway > NO_HOST:
        for inner, floating, *_ in distributed_addresses(network, port.datapath):
            boxes, others = equal(packets.source, inner.ip, left) if inner.ipv6 == packets.ipv6 == ipv6 else ([], left)
            if boxes:
                found.append(
                    Resolution(context, _asker(context, packets.copy(boxes), peer, floating, ANY_HOST), target)
                )
                left = others + found[-1].left
    return found, left


def _asker(context: WalkContext, waiting: PacketSet, side: LogicalPort, source: PortAddress, host: int) -> PacketSet:
    """The packet set from which a router's ARP request on a switch is built.

    If `host` is `ANY_HOST`, the request is sent on the host of the waiting packets.
    """
    network = context.network
    asker = entering(
        network.datapath(side.datapath), network.port_number(side.name), host or waiting.fields[HOST], waiting.boxes
    )
    asker.fields[slot.ETH_SRC], asker.fields[slot.ETH_TYPE], asker.hops = (
        source.mac,
        ETH_IPV6 if source.ipv6 else 0,
        waiting.hops + 1,
    )
    asker.fields[slot.IPV6_SRC if source.ipv6 else slot.NW_SRC] = source.ip
    return asker


@effect(neighbors.GetFdb)
def get_fdb(walk: SetWalk, packets: PacketSet, action: neighbors.GetFdb) -> Sequence[PacketSet] | None:
    """`PORT = get_fdb(MAC);`: look up the port on which the MAC address was learned."""
    learned = {} if action.keyword == "get_remote_fdb" else walk.network.fdb(packets.datapath.uuid)
    target = subfield_of(action.target)
    # Any frame can move the entries of these ports. The best case is that there is no entry, so that the frames are
    # flooded.
    for port in contested_learners(walk.network, packets.datapath.uuid):
        learned = {mac: number for mac, number in learned.items() if number != walk.network.port_number(port.name)}
    parts = []
    known, others = looked_up(read(packets.fields, subfield_of(action.mac)), learned, packets.boxes)
    for mac, boxes in [*known, (-1, tidy(others))] if others else known:
        parts.append(packets.copy(boxes))
        write(parts[-1].fields, target, learned.get(mac, 0))
    return parts
