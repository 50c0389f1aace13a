"""The action `ct`: finds a packet's connection, sets the key's conntrack fields, and commits new connections.

A packet may pass `ct` several times in one zone. Only the first pass advances its connection; later passes recognize
this from the key's conntrack fields. If actions have changed the addresses or ports in between, these fields describe
another connection or direction, and the packet is tracked again.
"""

from __future__ import annotations

from pyovn.ebpf.language import Struct, be32, clear, separate, u8, u16
from pyovn.packet.flow import TCP
from pyovn.vswitch.datapath.ebpf.program import changes, connections, stages, tcp
from pyovn.vswitch.datapath.ebpf.program.connections import (
    BUSY,
    CONNECTIONS,
    FREE,
    NOWHERE,
    ORIGINAL,
    SECOND,
    STAGE,
    ZONES,
    Connection,
)
from pyovn.vswitch.datapath.ebpf.program.counters import AGAIN, GO_ON, Reason, drop
from pyovn.vswitch.datapath.ebpf.program.key import Label, Packet, Tracked, Tuple
from pyovn.vswitch.datapath.ebpf.program.nat import (
    DNAT,
    SNAT,
    Nat,
    choose_reply,
    has_new_source_port,
    keeps_mappings,
    nat_bits,
    translate,
)
from pyovn.vswitch.datapath.ebpf.program.settings import SETTINGS
from pyovn.vswitch.datapath.ebpf.program.skb import Skb
from pyovn.vswitch.datapath.ebpf.program.tuples import NO_TYPE, counterpart, has_ports, invert, is_icmp
from pyovn.vswitch.datapath.ebpf.program.validation import VALID

# Bits of `ct_state`.
NEW = 0x01
ESTABLISHED = 0x02
RELATED = 0x04
IS_REPLY = 0x08
INVALID = 0x10
TRACKED = 0x20

_END = -1
"""An internal outcome of tracking: delete the connection, then retry the action."""
_SEARCHES = 8


class Ct(Struct):
    """The arguments of the `ct` action."""

    zone: u16
    commit: u8
    force: u8
    mark: be32
    mark_mask: be32
    label: Label
    label_mask: Label
    nat: Nat


@separate
def track(skb: Skb, packet: Packet, ct: Ct) -> int:
    """Execute `ct` on a packet that has been validated. Returns an outcome as defined in `counters`."""
    tracked = packet.current.key.ct
    if packet.validity != VALID:
        return _set_invalid(tracked, ct)
    earlier = tracked.state if tracked.original.zone == ct.zone and not tracked.state & INVALID else 0
    place = NOWHERE
    # Look up the inverted tuple first: after NAT in this zone, a packet's tuple is the inverse of the other direction's
    # tuple.
    if earlier & (SNAT | DNAT) and _set_wanted(packet, ct.zone, True):
        place = connections.find(packet.wanted, NOWHERE)
    if place == NOWHERE:
        if earlier & (SNAT | DNAT):
            earlier = 0
        if not _set_wanted(packet, ct.zone, False):
            return _set_invalid(tracked, ct)
        place = connections.find(packet.wanted, NOWHERE)
        if place == NOWHERE:
            return _track_new(skb, packet, ct)
    connection = CONNECTIONS[place >> 1]
    if not connections.lock(connection):
        return AGAIN
    state = connection.state.acquire()
    outcome = AGAIN if state == BUSY else _track_known(packet, ct, connection, place & 1, earlier)
    connection.lock.release()
    if outcome != _END:
        return outcome
    connections.end(place >> 1, state)
    return AGAIN


def _set_wanted(packet: Packet, zone: int, is_inverted: int) -> bool:
    """Set the lookup tuple to the packet's tuple or its inverse; False if the packet cannot be tracked.

    An ICMP error uses the inverse of the quoted packet's tuple.
    """
    headers = packet.current.key.headers
    quote = packet.current.quote
    wanted = packet.wanted
    protocol = headers.ends.protocol
    if quote.family:
        # An ICMP error must be addressed to the sender of the packet that it quotes; otherwise it is forged.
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
    return True


@separate
def _track_known(packet: Packet, ct: Ct, connection: Connection, direction: int, earlier: int) -> int:
    """Track a packet of an existing connection, whose lock the caller holds.

    `earlier` is the `ct_state` from an earlier `ct` action in the same zone, or 0.
    """
    if not connection.exists or connection.tuples[direction] != packet.wanted:
        return AGAIN
    translated = earlier & (SNAT | DNAT)
    if translated:
        direction ^= 1
    if earlier and not _has_ct_state(packet.current.key.ct, connection.tuples[ORIGINAL], direction):
        packet.current.key.ct.state = 0
        return AGAIN
    is_error = packet.current.quote.family
    state = connection.state.value
    # Keep a connection that this packet's RST has just closed, because the packet's later `ct` actions still need it.
    if state <= packet.now and not (earlier and state & STAGE == stages.Stage.TCP_CLOSE):
        return _END
    if ct.force and direction and not is_error:
        return _END
    if not (earlier or is_error):
        outcome = _advance(packet, connection, direction, ct.zone)
        if outcome & tcp.REOPENS:
            return _END
        if outcome & tcp.REJECTS:
            return _set_invalid(packet.current.key.ct, ct)
    if ct.commit and not connection.is_replied:
        packet.has_share |= connections.has_share(ct.zone, connection.client)
    if is_error:
        ct_state = RELATED
    elif connection.is_replied:
        ct_state = ESTABLISHED
    else:
        ct_state = NEW
    _set_ct_state(packet, ct, connection, direction, translated | ct_state)
    return GO_ON


def _has_ct_state(tracked: Tracked, original: Tuple, direction: int) -> bool:
    """Whether the ct fields of the flow key describe this connection and direction."""
    recorded = tracked.original
    if direction != (tracked.state & IS_REPLY != 0) or recorded.src != original.src or recorded.dst != original.dst:
        return False
    return (recorded.sport == original.sport and recorded.dport == original.dport) or is_icmp(original.protocol)


def _advance(packet: Packet, connection: Connection, direction: int, zone: int) -> int:
    """Update a connection's state and timeout for a packet.

    Returns the new stage combined with outcome flags of `tcp`, such as `RENEWS`.
    """
    state = connection.state.value
    if packet.wanted.protocol == TCP:
        status = (
            connection.is_replied * tcp.REPLIED
            | connection.is_assured * tcp.ASSURED
            | SETTINGS[0].checks_sequence * tcp.STRICT
        )
        outcome = tcp.advance(connection.tcp, packet.segment, state & STAGE, direction, status)
    else:
        is_old = packet.now // SECOND - connection.began_s > stages.STREAM_S
        stage = stages.next_datagram_stage(state & STAGE, direction, connection.is_replied, is_old)
        outcome = stage | tcp.RENEWS | stages.is_lasting(stage) * tcp.ASSURES
    if outcome & tcp.REOPENS:
        return outcome
    connection.state.value = _state_after(outcome, state, zone, packet.now)
    if outcome & tcp.ASSURES:
        connection.is_assured = True
    is_first_reply = direction != 0 and not connection.is_replied and not outcome & tcp.REJECTS
    if is_first_reply:
        connection.is_replied = True
    if is_first_reply or (outcome & STAGE != state & STAGE and connection.is_replied):
        changes.note(connection.tuples[ORIGINAL], state & STAGE, outcome & STAGE)
    return outcome


def _state_after(outcome: int, state: int, zone: int, now: int) -> int:
    seconds = connections.POLICIES[ZONES[zone].policy].seconds
    stage = outcome & STAGE
    limit = outcome >> tcp.LIMIT_SHIFT & STAGE
    if outcome & tcp.RENEWS:
        expires = now + seconds[stage] * SECOND
    elif outcome & tcp.ENDS:
        expires = now - STAGE
    else:
        expires = state
    if limit:
        expires = min(expires, now + seconds[limit] * SECOND)
    return expires & ~STAGE | stage


@separate
def _track_new(skb: Skb, packet: Packet, ct: Ct) -> int:
    tracked = packet.current.key.ct
    stage = stages.first_stage(packet.wanted.protocol, packet.segment.kind, packet.wanted.dport)
    if stage == stages.INVALID or packet.current.quote.family:
        return _set_invalid(tracked, ct)
    if not ct.commit:
        clear(tracked)
        tracked.state = TRACKED | NEW
        _set_original_tuple(tracked, packet.wanted)
        return GO_ON
    zone = ZONES[ct.zone]
    limit = zone.limit - 1 if zone.limit else SETTINGS[0].default_zone_limit
    if limit and zone.count.value >= limit:
        return drop(Reason.DROP_ZONE_FULL)
    client = connections.client_of(packet.wanted)
    slot = _find_room(packet, ct.zone, client)
    if slot == NOWHERE:
        return drop(Reason.DROP_CONNTRACK_FULL)
    CONNECTIONS[slot].client = client
    return _commit(skb, packet, ct, slot, stage)


@separate
def _find_room(packet: Packet, zone: int, client: int) -> int:
    """Allocate a slot of the connection table, evicting if necessary.

    A packet that is within its fair share in one zone skips that check in later zones, because a router's zone is
    shared by all its VMs.
    """
    packet.has_share |= connections.has_share(zone, client)
    for _ in range(_SEARCHES):
        slot = connections.take_slot(packet.now) if packet.has_share else NOWHERE
        if slot == NOWHERE:
            slot = _evict(packet, zone, client)
        if slot != NOWHERE:
            return slot
        # Check the fair share again, because the search may have removed an expired connection.
        packet.has_share |= connections.has_share(zone, client)
        if not packet.has_share:
            break
    return NOWHERE


def _evict(packet: Packet, zone: int, client: int) -> int:
    slot = connections.evict(zone, client, packet.now)
    if slot != NOWHERE and not connections.has_share(zone, client):
        second = connections.evict(zone, client, packet.now)
        if second != NOWHERE:
            CONNECTIONS[second].state.change(BUSY, FREE)
    return slot


def _commit(skb: Skb, packet: Packet, ct: Ct, slot: int, stage: int) -> int:
    connection = CONNECTIONS[slot]
    connection.tuples[ORIGINAL] = packet.wanted
    # If two CPUs create the same connection, only one claim succeeds. The other then finds the winner's connection.
    outcome = connections.claim(packet.wanted, 2 * slot, packet.now)
    if outcome != connections.CLAIMED:
        connection.state.change(BUSY, FREE)
        return AGAIN if outcome == connections.TAKEN else drop(Reason.DROP_CONNTRACK_FULL)
    if not choose_reply(skb, slot, ct.nat, packet.now):
        connections.withdraw(packet.wanted, 2 * slot)
        connection.state.change(BUSY, FREE)
        return drop(Reason.DROP_NAT_EXHAUSTED)
    _fill(packet, ct, slot, stage)
    return GO_ON


@separate
def _fill(packet: Packet, ct: Ct, slot: int, stage: int) -> None:
    """Initialize the rest of a slot whose tuples are set, and release its ownership."""
    connection = CONNECTIONS[slot]
    clear(connection.label)
    connection.mark = 0
    connection.began_s = packet.now // SECOND
    connection.is_replied = False
    connection.is_assured = False
    connection.is_spared = packet.has_share != 0 and not connections.has_share(ct.zone, connection.client)
    connection.nat = nat_bits(connection)
    connection.exists = True
    outcome = stage | tcp.RENEWS
    if packet.wanted.protocol == TCP:
        clear(connection.tcp)
        outcome = tcp.begin(connection.tcp, packet.segment)
    # Record the SNAT mapping only if NAT had a choice. With one address and an unchanged port, the next connection gets
    # the same mapping anyway.
    if keeps_mappings(ct.nat) and (ct.nat.addresses > 1 or has_new_source_port(connection)):
        connections.list_source(slot)
    connections.add_to_count(connection, 1)
    _set_ct_state(packet, ct, connection, ORIGINAL, NEW)
    connection.state.change(BUSY, _state_after(outcome, 0, ct.zone, packet.now))


def _set_ct_state(packet: Packet, ct: Ct, connection: Connection, direction: int, state: int) -> None:
    """Set the flow key's ct fields from the packet's connection, and apply its NAT.

    As in Linux, only a commit translates a new packet.
    """
    tracked = packet.current.key.ct
    tracked.state = TRACKED | state | direction * IS_REPLY
    _exchange_marks(tracked, ct, connection)
    _set_original_tuple(tracked, connection.tuples[ORIGINAL])
    if ct.nat.kind and connection.nat and not state & (SNAT | DNAT) and (ct.commit or state != NEW):
        translate(packet.current, connection, direction)


def _set_original_tuple(tracked: Tracked, original: Tuple) -> None:
    tracked.original = original
    if is_icmp(original.protocol):
        tracked.original.sport = original.dport
        tracked.original.dport = 0


def _set_invalid(tracked: Tracked, ct: Ct) -> int:
    clear(tracked)
    tracked.state = TRACKED | INVALID
    tracked.original.zone = ct.zone
    return GO_ON


def _write_marks(ct: Ct, connection: Connection) -> None:
    label = connection.label
    mark_bits = (connection.mark ^ ct.mark) & ct.mark_mask
    high_bits = (label.high ^ ct.label.high) & ct.label_mask.high
    low_bits = (label.low ^ ct.label.low) & ct.label_mask.low
    connection.mark ^= mark_bits
    label.high ^= high_bits
    label.low ^= low_bits
    if mark_bits | high_bits | low_bits and connection.is_replied:
        stage = connection.state.value & STAGE
        changes.note(connection.tuples[ORIGINAL], stage, stage)


def _exchange_marks(tracked: Tracked, ct: Ct, connection: Connection) -> None:
    label = connection.label
    if ct.mark_mask | ct.label_mask.high | ct.label_mask.low:
        _write_marks(ct, connection)
    tracked.mark = connection.mark
    tracked.label = label
