"""The action `ct`: find a packet's connection, tell the key about it, and commit new ones."""

from __future__ import annotations

from pyovn.ebpf.language import Struct, be32, clear, separate, u8, u16
from pyovn.kernel_datapath import connections, stages
from pyovn.kernel_datapath.connections import BUSY, CONNECTIONS, FREE, NOWHERE, ORIGINAL, REPLY, SECOND, STAGE, ZONES, Connection
from pyovn.kernel_datapath.counters import AGAIN, GO_ON, Reason, drop
from pyovn.kernel_datapath.key import Label, Packet, Tracked, Tuple
from pyovn.kernel_datapath.nat import DNAT, SNAT, Nat, choose_reply, nat_bits, translate
from pyovn.kernel_datapath.settings import SETTINGS
from pyovn.kernel_datapath.tuples import NO_TYPE, counterpart, has_ports, invert, is_icmp
from pyovn.packet.flow import TCP

NEW, ESTABLISHED, RELATED, IS_REPLY, INVALID, TRACKED = (1 << bit for bit in range(6))
"""Bits of `ct_state`."""


class Ct(Struct):
    """The arguments of the action."""

    zone: u16
    commit: u8
    force: u8
    mark: be32
    mark_mask: be32
    label: Label
    label_mask: Label
    nat: Nat


@separate
def track(packet: Packet, ct: Ct) -> int:
    """The outcome of the action for a packet that is not a fragment."""
    key = packet.current.key
    # A packet that this zone has translated looks like an inverted packet of the other direction.
    if key.ct.state & (SNAT | DNAT) and key.ct.original.zone == ct.zone and _track_translated(packet, ct):
        return GO_ON
    if not _set_wanted(packet, ct.zone, False):
        return _tell_invalid(key.ct, ct)
    place = connections.find(packet.wanted, NOWHERE)
    if place == NOWHERE:
        return _track_new(packet, ct)
    connection = CONNECTIONS[place >> 1]
    state = connection.state.acquire()
    if state == BUSY or not connection.exists or connection.tuples[place & 1] != packet.wanted:
        return AGAIN
    is_error = packet.current.quote.family
    if state <= packet.now or (ct.force and place & REPLY and not is_error):
        connections.end(place >> 1, state, packet.now)
        return AGAIN
    if is_error:
        _tell(packet, ct, connection, place & 1, RELATED)
        return GO_ON
    return _continue(packet, ct, connection, place, state)


@separate
def _set_wanted(packet: Packet, zone: int, is_inverted: int) -> bool:
    """The tuple of the packet, or its inverse; False if it cannot be tracked. An ICMP error has the inverse of what it quotes."""
    headers = packet.current.key.headers
    quote = packet.current.quote
    wanted = packet.wanted
    protocol = headers.ends.protocol
    if quote.family:
        # An error goes to the sender of the packet that it quotes. Others are forged.
        if quote.src != headers.ends.dst:
            return False
        packet.wanted = quote
        is_inverted = not is_inverted
    elif not packet.layers.payload and (not headers.ends.family or has_ports(protocol) or is_icmp(protocol)):
        return False
    else:
        packet.wanted = headers.ends
        if is_icmp(protocol):
            wanted.sport = headers.identifier
            wanted.dport = headers.ends.sport
            if counterpart(protocol, wanted.dport) == NO_TYPE:
                return False
        elif not has_ports(protocol):
            wanted.sport = 0
            wanted.dport = 0
    wanted.zone = zone
    if is_inverted:
        inverse = Tuple()
        invert(inverse, wanted)
        packet.wanted = inverse
    return protocol != TCP or stages.are_valid(headers.tcp_flags)


def _track_translated(packet: Packet, ct: Ct) -> bool:
    """A connection is translated once. False if the packet has to be tracked as it is."""
    if not _set_wanted(packet, ct.zone, True):
        return False
    place = connections.find(packet.wanted, NOWHERE)
    if place == NOWHERE:
        return False
    connection = CONNECTIONS[place >> 1]
    if ct.force and place & 1 == ORIGINAL:
        connections.end(place >> 1, connection.state.value, packet.now)
        return False
    _exchange_marks(packet.current.key.ct, ct, connection)
    return True


def _continue(packet: Packet, ct: Ct, connection: Connection, place: int, state: int) -> int:
    direction = place & 1
    stage = _next_stage(packet, connection, direction, state & STAGE)
    if stage == stages.INVALID:
        return _tell_invalid(packet.current.key.ct, ct)
    if stage == stages.REOPEN:
        connections.end(place >> 1, state, packet.now)
        return AGAIN
    after = state if stage == stages.REFUSED else state_for(ct.zone, stage, packet.now)
    if after != state and not connection.state.change(state, after):
        return AGAIN
    if direction and not connection.is_replied:
        connection.is_replied = True
    _tell(packet, ct, connection, direction, ESTABLISHED if connection.is_replied else NEW)
    if stage == stages.REFUSED:
        connections.end(place >> 1, state, packet.now)
    return GO_ON


@separate
def _next_stage(packet: Packet, connection: Connection, direction: int, stage: int) -> int:
    protocol = packet.wanted.protocol
    is_replied = connection.is_replied | direction
    if protocol != TCP:
        return stages.next_datagram_stage(stage, protocol, is_replied, packet.now // SECOND - connection.began_s > stages.STREAM_S)
    flags = packet.current.key.headers.tcp_flags
    is_expected = flags & stages.RST != 0 and packet.sequence == connection.acknowledged[1 - direction]
    stage = stages.next_tcp_stage(stage, flags, direction, is_replied, is_expected)
    if stage > stages.INVALID and flags & stages.ACK and connection.acknowledged[direction] != packet.acknowledgment:
        connection.acknowledged[direction] = packet.acknowledgment
    return stage


def state_for(zone: int, stage: int, now: int) -> int:
    """The state of a connection that has just had a packet."""
    return now + connections.POLICIES[ZONES[zone].policy].seconds[stage] * SECOND & ~STAGE | stage


@separate
def _track_new(packet: Packet, ct: Ct) -> int:
    tracked = packet.current.key.ct
    stage = stages.first_stage(packet.wanted.protocol, packet.current.key.headers.tcp_flags, packet.wanted.dport)
    if stage == stages.INVALID or packet.current.quote.family:
        return _tell_invalid(tracked, ct)
    if not ct.commit:
        clear(tracked)
        tracked.state = TRACKED | NEW
        _tell_original(tracked, packet.wanted)
        return GO_ON
    zone = ZONES[ct.zone]
    limit = zone.limit - 1 if zone.limit else SETTINGS[0].default_zone_limit
    if limit and zone.count.value >= limit:
        return drop(Reason.DROP_ZONE_FULL)
    slot = connections.take_slot(packet.now)
    return drop(Reason.DROP_CONNTRACK_FULL) if slot == NOWHERE else _commit(packet, ct, slot, stage)


def _commit(packet: Packet, ct: Ct, slot: int, stage: int) -> int:
    connection = CONNECTIONS[slot]
    connection.tuples[ORIGINAL] = packet.wanted
    # If two processors begin the same connection, this decides. The loser will find the winner's.
    outcome = connections.claim(packet.wanted, 2 * slot, packet.now)
    if outcome != connections.CLAIMED:
        connection.state.change(BUSY, FREE)
        return AGAIN if outcome == connections.TAKEN else drop(Reason.DROP_CONNTRACK_FULL)
    if not choose_reply(slot, ct.nat, packet.now):
        connections.withdraw(packet.wanted, 2 * slot)
        connection.state.change(BUSY, FREE)
        return drop(Reason.DROP_NAT_EXHAUSTED)
    clear(connection.label)
    connection.mark = 0
    connection.began_s = packet.now // SECOND
    connection.acknowledged[ORIGINAL] = packet.acknowledgment
    connection.acknowledged[REPLY] = 0
    connection.is_replied = False
    connection.nat = nat_bits(connection)
    connection.exists = True
    ZONES[ct.zone].count.add(1)
    _tell(packet, ct, connection, ORIGINAL, NEW)
    connection.state.change(BUSY, state_for(ct.zone, stage, packet.now))
    return GO_ON


@separate
def _tell(packet: Packet, ct: Ct, connection: Connection, direction: int, state: int) -> None:
    """Set the key's fields for a packet that has a connection. As in Linux, only a commit translates a new packet."""
    tracked = packet.current.key.ct
    tracked.state = TRACKED | state | direction * IS_REPLY
    _exchange_marks(tracked, ct, connection)
    _tell_original(tracked, connection.tuples[ORIGINAL])
    if ct.nat.kind and connection.nat and (ct.commit or state != NEW):
        translate(packet.current, connection, direction)


def _tell_original(tracked: Tracked, original: Tuple) -> None:
    tracked.original = original
    if is_icmp(original.protocol):
        tracked.original.sport = original.dport
        tracked.original.dport = 0


def _tell_invalid(tracked: Tracked, ct: Ct) -> int:
    clear(tracked)
    tracked.state = TRACKED | INVALID
    tracked.original.zone = ct.zone
    return GO_ON


def _exchange_marks(tracked: Tracked, ct: Ct, connection: Connection) -> None:
    label = connection.label
    if ct.mark_mask:
        connection.mark ^= (connection.mark ^ ct.mark) & ct.mark_mask
    if ct.label_mask.high | ct.label_mask.low:
        label.high ^= (label.high ^ ct.label.high) & ct.label_mask.high
        label.low ^= (label.low ^ ct.label.low) & ct.label_mask.low
    tracked.mark = connection.mark
    tracked.label = label
