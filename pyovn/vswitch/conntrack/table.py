"""Tracks a packet: finds its connection, sets its ct_state, commits new connections and translates addresses.

The ct_state bits are those of Open vSwitch. A packet may pass `ct` several times in one zone. Only the first pass
advances its connection; later passes recognize this from the packet's ct fields. If actions have changed the addresses
or ports in between, these fields describe another connection or direction, and the packet is tracked again.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from pyovn.core.coverage import counter
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ICMP, ICMPV6, TCP, PacketFields
from pyovn.packet.packet import Packet
from pyovn.vswitch.conntrack import nat
from pyovn.vswitch.conntrack.entry import Conntrack, CtEntry, advance, begin, find, has_share, remove, write_marks
from pyovn.vswitch.conntrack.key import Inner, Key, key_of, quoted, reversed_key
from pyovn.vswitch.conntrack.prediction import advance_usual, tcp_layout
from pyovn.vswitch.conntrack.validation import NO_SEGMENT, Segment, addresses_at, is_intact, new_segment, read_segment
from pyovn.vswitch.datapath.actions import Ct
from pyovn.vswitch.datapath.ebpf.program import stages
from pyovn.vswitch.datapath.ebpf.program.tcp import REJECTS, REOPENS

NEW, ESTABLISHED, RELATED, REPLY, INVALID, TRACKED, SNAT, DNAT = (1 << bit for bit in range(8))

INVALID_FLAGS = counter("conntrack_invalid_tcp_flags")
BAD_CHECKSUM = counter("conntrack_bad_checksum", "conntrack_l4csum_err")
"""Counts packets with a bad L4 checksum or a wrong UDP length."""

type Visit = tuple[CtEntry, bool, int]
"""A connection that a packet matched, whether the packet was a reply, and the connection's `version` at that time."""


@dataclass(slots=True, eq=False)
class Visits:
    """The conntrack lookups of one packet: the connections that were found and the keys that were absent.

    As long as these are unchanged, packets with the same headers get the same conntrack results.
    """

    found: list[Visit] = field(default_factory=list)
    absent: list[Key] = field(default_factory=list)
    made: list[CtEntry] = field(default_factory=list)
    """The connections that the packet created. Their keys are also in `absent`."""
    is_unique: bool = False
    """Whether the results also depended on state that is not recorded here, so that they cannot be reused."""
    has_share: bool = False
    """Whether the packet passed the fair-share check (`entry.has_share`) in some zone. Later zones then skip the check,
    because a router's zone is shared by all its VMs.
    """
    segment: Segment | None = None
    """The packet's TCP segment, once a `ct` action has validated it."""


def track(tracker: Conntrack, packet: Packet, how: Ct, now: float, visits: Visits | None = None) -> None:
    """Execute a `ct` action: set the packet's ct fields, translate its addresses, and commit its connection if asked.

    Raises `CommitError` if the packet must be dropped.
    """
    flow = packet.flow
    visits = visits or Visits()
    earlier = flow[slot.CT_STATE] if flow[slot.CT_ZONE] == how.zone and not flow[slot.CT_STATE] & INVALID else 0
    if earlier & (SNAT | DNAT):
        if _stays_translated(tracker, packet, how, now, visits):
            return
        earlier = 0
    key = key_of(flow, *packet.as_written, how.zone)
    segment = visits.segment = (
        None if key is None else visits.segment or _validated(packet, key.protocol, is_known=bool(earlier))
    )
    if key is None or segment is None:
        visits.is_unique = True
        _set_invalid(flow, how.zone)
        inner = quoted(flow, packet.frame, packet.layers, how.zone)
        if inner is not None and _validated(packet, flow[slot.NW_PROTO], is_known=bool(earlier)) is not None:
            _track_error(tracker, packet, inner, how=how, now=now)
        return
    connection = _find_again(tracker, key, now) if earlier else None
    if connection is None or not _has_ct_state(flow, connection, is_reply=key != connection.original):
        connection = find(tracker, key, now)
        earlier = 0
    if connection is not None:
        is_reply = key != connection.original
        if is_reply and how.force and how.commit:
            outcome = REOPENS
        elif earlier or (segment is not NO_SEGMENT and _advance_usual(tracker, packet, connection, is_reply, now)):
            outcome = 0
        else:
            outcome = advance(tracker, connection, is_reply, segment, now)
        visits.is_unique |= bool(outcome & (REJECTS | REOPENS))
        if outcome & REJECTS:
            _set_invalid(flow, how.zone)
            return
        if not outcome & REOPENS:
            if how.commit:
                write_marks(tracker, connection, how)
            _set_ct_state(packet, key, connection, how, ESTABLISHED | REPLY * is_reply if connection.replied else NEW)
            visits.has_share = visits.has_share or (
                how.commit and not connection.replied and has_share(tracker, connection.original)
            )
            if earlier:
                _visit_again(visits, connection)
            else:
                visits.found.append((connection, is_reply, connection.version))
            return
        remove(tracker, connection)
    _track_new(tracker, packet, key, segment, how, now=now, visits=visits)


def _advance_usual(tracker: Conntrack, packet: Packet, connection: CtEntry, is_reply: bool, now: float) -> bool:
    """Try header prediction for a valid TCP segment.

    It does not apply if the packet has IP options or extension headers.
    """
    frame, (l3, l4, _) = packet.as_written
    layout = tcp_layout(l3, packet.flow[slot.ETH_TYPE] == ETH_IPV4)
    return l4 == layout.l4 and advance_usual(tracker, [(connection, is_reply, 0)], layout, frame, now)


def _validated(packet: Packet, protocol: int, *, is_known: bool) -> Segment | None:
    """Validate a packet whose transport header is complete, and return its TCP segment (`NO_SEGMENT` for other
    protocols).

    Returns None if the packet is invalid. `is_known` skips the checksum, because an earlier `ct` action has verified
    it.
    """
    frame, layers = packet.as_written
    if protocol == TCP and not 20 <= frame[layers.l4 + 12] >> 4 << 2 <= layers.end - layers.l4:
        return None
    if not (is_known or packet.has_offload or packet.flow[slot.NW_FRAG]):
        addresses = addresses_at(layers.l3, is_ipv4=packet.flow[slot.ETH_TYPE] == ETH_IPV4)
        if not is_intact(frame, addresses, layers.l4, layers.end, protocol):
            BAD_CHECKSUM.count += 1
            return None
    segment = read_segment(new_segment(), frame, layers.l4, layers.end) if protocol == TCP else NO_SEGMENT
    if segment is None:
        INVALID_FLAGS.count += 1
    return segment


def _find_again(tracker: Conntrack, key: Key, now: float) -> CtEntry | None:
    """Like `find`, but also return a connection that this packet's RST has just closed, because the packet's later `ct`
    actions still need it.
    """
    connection = tracker.by_key.get(key)
    return (
        connection if connection is not None and connection.state == stages.Stage.TCP_CLOSE else find(tracker, key, now)
    )


def _has_ct_state(flow: PacketFields, connection: CtEntry, *, is_reply: bool) -> bool:
    """Whether the ct fields are those of this connection and direction."""
    return is_reply == bool(flow[slot.CT_STATE] & REPLY) and tuple(flow[_ORIGINAL_SLOTS]) == _fields_of(
        connection.original
    )


def _visit_again(visits: Visits, connection: CtEntry) -> None:
    visits.is_unique |= connection not in visits.made and all(connection is not each for each, _, _ in visits.found)


def _track_new(
    tracker: Conntrack, packet: Packet, key: Key, segment: Segment, how: Ct, *, now: float, visits: Visits
) -> None:
    visits.absent.append(key)
    if stages.first_stage(key.protocol, segment.kind, key.dport) == stages.INVALID:
        visits.is_unique |= key.protocol == TCP
        _set_invalid(packet.flow, key.zone)
    elif not how.commit:
        _describe(packet.flow, TRACKED | NEW, key, 0, 0)
    else:
        visits.has_share = visits.has_share or has_share(tracker, key)
        connection = begin(tracker, key, segment, how.nat, now=now, is_admitted=visits.has_share)
        visits.made.append(connection)
        write_marks(tracker, connection, how)
        _set_ct_state(packet, key, connection, how, NEW)


def _set_invalid(flow: PacketFields, zone: int) -> None:
    forget(flow)
    flow[slot.CT_STATE] = TRACKED | INVALID
    flow[slot.CT_ZONE] = zone


def _set_ct_state(packet: Packet, key: Key, connection: CtEntry, how: Ct, state: int) -> None:
    """Set the ct fields of a packet from its connection, and apply the connection's NAT."""
    _describe(packet.flow, TRACKED | state, connection.original, connection.mark, connection.label)
    # As in Linux, only a commit translates a new packet. Load balancers with affinity drop the first packet, and need
    # its retransmission untranslated.
    if connection.translated and how.nat is not None and (how.commit or state != NEW):
        _translate(packet, key, connection)


def _stays_translated(tracker: Conntrack, packet: Packet, how: Ct, now: float, visits: Visits) -> bool:
    """Track a packet that NAT in this zone has already translated, so that it matches neither key of its connection.

    Returns False if the packet must instead be tracked by its current headers. A connection gets its translation when
    it is committed; later NAT requests have no effect.
    """
    flow = packet.flow
    # Look up the reversed tuple: after NAT, a packet's tuple is the reverse of the other direction's key.
    key = key_of(flow, packet.frame, packet.layers, how.zone)
    inner = quoted(flow, packet.frame, packet.layers, how.zone) if key is None else None
    if key is not None:
        wanted = reversed_key(key)
    elif inner is not None:
        wanted = inner.key
    else:
        return False
    connection = _find_again(tracker, wanted, now)
    if connection is None:
        visits.absent.append(wanted)
        return False
    _visit_again(visits, connection)
    if not _has_ct_state(flow, connection, is_reply=wanted == connection.original):
        return False
    if how.force and how.commit and wanted == connection.original:
        remove(tracker, connection)
        return False
    if how.commit:
        write_marks(tracker, connection, how)
    flow[slot.CT_MARK], flow[slot.CT_LABEL] = connection.mark, connection.label
    return True


def _track_error(tracker: Conntrack, packet: Packet, inner: Inner, *, how: Ct, now: float) -> None:
    """Track an ICMP error as part of the connection of the packet that it contains, if there is one."""
    # Look up the reversed tuple: the quoted packet left this host after NAT, so its tuple is the reverse of the other
    # direction's key.
    connection = find(tracker, reversed_key(inner.key), now)
    target = packet.flow[slot.NW_DST if inner.key.family == 4 else slot.IPV6_DST]
    # An ICMP error must be sent to the sender of the packet that it contains. Others are forged.
    if connection is None or target != inner.key.src:
        return
    came_back = reversed_key(inner.key)
    reply = came_back == connection.reply
    _describe(packet.flow, TRACKED | RELATED | REPLY * reply, connection.original, connection.mark, connection.label)
    if how.nat is not None and connection.translated:
        original = connection.original if reply else connection.reply
        flow = packet.flow
        source_at, target_at = (slot.NW_SRC, slot.NW_DST) if inner.key.family == 4 else (slot.IPV6_SRC, slot.IPV6_DST)
        if _nat_bits(connection, reply=reply) & SNAT:
            # The quoted packet's sender knows only the address before DNAT, so the error must appear to come from that
            # address.
            flow[source_at] = original.dst
        flow[target_at] = original.src
        frame = packet.frame
        packet.frame = nat.rewrite_quote(frame, packet.layers, inner, original)
        flow[slot.CT_STATE] |= _nat_bits(connection, reply=reply)


def _describe(flow: PacketFields, state: int, original: Key, mark: int, label: int) -> None:
    """Set all ct fields of a packet."""
    flow[_CT_SLOTS] = state, original.zone, mark, label, *_fields_of(original)


def _fields_of(original: Key) -> tuple[int, ...]:
    _, family, protocol, src, dst, sport, dport = original
    if protocol in (ICMP, ICMPV6):
        sport, dport = dport, 0
    return (protocol, src, dst, 0, 0, sport, dport) if family == 4 else (protocol, 0, 0, src, dst, sport, dport)


def _translate(packet: Packet, key: Key, connection: CtEntry) -> None:
    reply = key == connection.reply
    target = reversed_key(connection.original if reply else connection.reply)
    nat.rewrite_flow(packet.flow, key, target)
    if key.protocol in (ICMP, ICMPV6) and key.sport != target.sport:
        packet.frame = nat.rewrite_identifier(packet.frame, packet.layers, target.sport)
    packet.flow[slot.CT_STATE] |= _nat_bits(connection, reply=reply)


def _nat_bits(connection: CtEntry, *, reply: bool) -> int:
    """The ct_state bits for translated source or destination addresses."""
    key = connection.original
    wire = reversed_key(connection.reply)
    source = (key.src, key.sport) != (wire.src, wire.sport)
    destination = (key.dst, key.dport) != (wire.dst, wire.dport)
    return DNAT * source | SNAT * destination if reply else SNAT * source | DNAT * destination


def forget(flow: PacketFields) -> None:
    """Clear all ct fields of a packet."""
    flow[_CT_SLOTS] = _UNTRACKED


_CT_SLOTS = slice(slot.CT_STATE, slot.CT_TP_DST + 1)
_ORIGINAL_SLOTS = slice(slot.CT_NW_PROTO, slot.CT_TP_DST + 1)
_UNTRACKED = [0] * (slot.CT_TP_DST + 1 - slot.CT_STATE)
