"""Tracks a packet: finds its connection, sets its ct_state, commits new connections and translates addresses.

ct_state bits are those of Open vSwitch.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import cache

from pyovn.kernel_datapath import stages
from pyovn.packet import slot
from pyovn.packet.flow import ICMP, ICMPV6, TCP, Flow
from pyovn.packet.packet import Packet
from pyovn.vswitch.conntrack import nat, window
from pyovn.vswitch.conntrack.entry import NO_SEGMENT, Conntrack, CtEntry, Segment, advance, begin, find, read_segment, remove, write_marks
from pyovn.vswitch.conntrack.key import Inner, Key, key_of, quoted, reversed_key
from pyovn.vswitch.datapath.actions import Ct

NEW, ESTABLISHED, RELATED, REPLY, INVALID, TRACKED, SNAT, DNAT = (1 << bit for bit in range(8))

_are_valid = cache(stages.are_valid)


@dataclass(slots=True, eq=False)
class Visits:
    """What the answers to a packet depended on. While that stays, the next packets with the same headers get the same answers."""

    found: list[tuple[CtEntry, bool, int]] = field(default_factory=list)
    """Connections, each with whether the packet was a reply, and its `version` then."""
    absent: list[Key] = field(default_factory=list)
    made: list[CtEntry] = field(default_factory=list)
    """The connections that the packet has begun; their keys are among the absent ones."""
    is_unique: bool = False
    """Whether they also depended on something else."""


def track(tracker: Conntrack, packet: Packet, how: Ct, now: float, visits: Visits | None = None) -> None:
    """Track a packet: set its ct fields, translate its addresses, and commit its connection if asked. `CommitError` if the packet must be
    dropped."""
    flow, visits = packet.flow, visits or Visits()
    if flow[slot.CT_STATE] & (SNAT | DNAT) and flow[slot.CT_ZONE] == how.zone and _stays_translated(tracker, packet, how, now, visits):
        return
    frame, layers = packet.as_written
    key = key_of(flow, frame, layers, how.zone)
    if key is None or (key.protocol == TCP and not _are_valid(flow[slot.TCP_FLAGS])):
        visits.is_unique = True
        _tell_invalid(flow, how.zone)
        if (inner := quoted(flow, packet.frame, packet.layers, how.zone)) is not None:
            _track_error(tracker, packet, inner, how=how, now=now)
        return
    segment = read_segment(frame, layers.l4) if key.protocol == TCP else NO_SEGMENT
    if (connection := find(tracker, key, now)) is not None:
        is_reply = key != connection.key
        if is_reply and how.force and how.commit:
            stage = stages.REOPEN
        elif connection.windows is None or _fits(tracker, connection, packet, is_reply=is_reply):
            stage = advance(tracker, connection, is_reply, segment, now)
        else:
            stage = stages.INVALID
        visits.is_unique |= stage in _UNSTEADY or connection.windows is not None
        if stage == stages.INVALID:
            _tell_invalid(flow, how.zone)
            return
        if stage != stages.REOPEN:
            _tell(packet, key, connection, how, ESTABLISHED | REPLY * is_reply if connection.replied else NEW)
            visits.found.append((connection, is_reply, connection.version))
            return
        remove(tracker, connection)
    _track_new(tracker, packet, key, segment, how, now=now, visits=visits)


def _track_new(tracker: Conntrack, packet: Packet, key: Key, segment: Segment, how: Ct, *, now: float, visits: Visits) -> None:
    visits.absent.append(key)
    stage = stages.first_stage(key.protocol, segment[2], key.dport)
    if stage == stages.INVALID:
        visits.is_unique |= key.protocol == TCP
        _tell_invalid(packet.flow, key.zone)
    elif not how.commit:
        _describe(packet.flow, TRACKED | NEW, key, 0, 0)
    else:
        connection = begin(tracker, key, stage, how.nat, now=now)
        connection.acknowledged[0] = segment[1]
        visits.made.append(connection)
        if tracker.checks_sequence and key.protocol == TCP:
            connection.windows, visits.is_unique = window.begin(window.read(packet.frame, packet.layers)), True
        _tell(packet, key, connection, how, NEW)


_UNSTEADY = frozenset((stages.INVALID, stages.REOPEN, stages.REFUSED, stages.Stage.TCP_SYN_SENT))
"""After any other stage, all valid segments without SYN continue the connection."""


def _tell_invalid(flow: Flow, zone: int) -> None:
    forget(flow)
    flow[slot.CT_STATE], flow[slot.CT_ZONE] = TRACKED | INVALID, zone


def _tell(packet: Packet, key: Key, connection: CtEntry, how: Ct, state: int) -> None:
    """Set the fields of a packet that has a connection."""
    if how.commit:
        write_marks(connection, how)
    _describe(packet.flow, TRACKED | state, connection.key, connection.mark, connection.label)
    # As in Linux, only a commit translates a new packet.
    # Load balancers with affinity drop the first one, and need its repetition as it was.
    if connection.translated and how.nat is not None and (how.commit or state != NEW):
        _translate(packet, key, connection)


def _stays_translated(tracker: Conntrack, packet: Packet, how: Ct, now: float, visits: Visits) -> bool:
    """Track a packet that this zone has translated before, which therefore matches neither direction's key. False if it has to be tracked
    as it is.

    A connection is translated once, when it is committed; later requests have no effect.
    """
    flow = packet.flow
    # The packet looks like a reversed packet of the other direction. So the packet in an ICMP error looks like one of its own direction.
    key = key_of(flow, packet.frame, packet.layers, how.zone)
    inner = quoted(flow, packet.frame, packet.layers, how.zone) if key is None else None
    wanted = reversed_key(key) if key is not None else inner.key if inner is not None else None
    if wanted is None:
        return False
    connection = find(tracker, wanted, now)
    if connection is None:
        visits.absent.append(wanted)
        return False
    if how.force and how.commit and wanted == connection.key:
        remove(tracker, connection)
        return False
    if how.commit:
        write_marks(connection, how)
    flow[slot.CT_MARK], flow[slot.CT_LABEL] = connection.mark, connection.label
    visits.is_unique |= all(connection is not each for each, _, _ in visits.found)
    return True


def _fits(tracker: Conntrack, connection: CtEntry, packet: Packet, *, is_reply: bool) -> bool:
    """Whether a TCP segment has valid sequence numbers. A SYN that begins the connection anew may have any."""
    segment = window.read(packet.frame, packet.layers)
    is_anew = stages.next_tcp_stage(connection.stage, segment.flags, is_reply, True, True) == stages.REOPEN
    if not tracker.checks_sequence:
        connection.windows = None
    return connection.windows is None or is_anew or window.takes(connection.windows, segment, connection.stage, reply=is_reply)


def _track_error(tracker: Conntrack, packet: Packet, inner: Inner, *, how: Ct, now: float) -> None:
    """Track an ICMP error as part of the connection of the packet that it contains, if there is one."""
    # The packet in the error has already left the tracker, so it looks like a reversed packet of the other direction.
    connection = find(tracker, reversed_key(inner.key), now)
    target = packet.flow[slot.NW_DST if inner.key.family == 4 else slot.IPV6_DST]
    # An ICMP error must be sent to the sender of the packet that it contains. Others are forged.
    if connection is None or target != inner.key.src:
        return
    came_back = reversed_key(inner.key)
    reply = came_back == connection.answer
    _describe(packet.flow, TRACKED | RELATED | REPLY * reply, connection.key, connection.mark, connection.label)
    if how.nat is not None and connection.translated:
        original = connection.key if reply else connection.answer
        flow = packet.flow
        source_at, target_at = (slot.NW_SRC, slot.NW_DST) if inner.key.family == 4 else (slot.IPV6_SRC, slot.IPV6_DST)
        if inner.key.dst != original.dst:
            # The sender knows only the translated address, so the error must come from there.
            flow[source_at] = original.dst
        flow[target_at] = original.src
        frame = packet.frame
        packet.frame = nat.rewrite_quote(frame, packet.layers, inner, original)
        flow[slot.CT_STATE] |= _nat_bits(connection, reply=reply)


def _describe(flow: Flow, state: int, original: Key, mark: int, label: int) -> None:
    """Set all ct fields of a packet."""
    zone, family, protocol, src, dst, sport, dport = original
    addresses = (src, dst, 0, 0) if family == 4 else (0, 0, src, dst)
    ports = (dport, 0) if protocol in (ICMP, ICMPV6) else (sport, dport)
    flow[_CT_SLOTS] = state, zone, mark, label, protocol, *addresses, *ports


def _translate(packet: Packet, key: Key, connection: CtEntry) -> None:
    reply = key == connection.answer
    target = reversed_key(connection.key if reply else connection.answer)
    nat.rewrite_flow(packet.flow, key, target)
    if key.protocol in (ICMP, ICMPV6) and key.sport != target.sport:
        packet.frame = nat.rewrite_identifier(packet.frame, packet.layers, target.sport)
    packet.flow[slot.CT_STATE] |= _nat_bits(connection, reply=reply)


def _nat_bits(connection: CtEntry, *, reply: bool) -> int:
    """The ct_state bits for translated source or destination addresses."""
    key, wire = connection.key, reversed_key(connection.answer)
    source, destination = (key.src, key.sport) != (wire.src, wire.sport), (key.dst, key.dport) != (wire.dst, wire.dport)
    return DNAT * source | SNAT * destination if reply else SNAT * source | DNAT * destination


def forget(flow: Flow) -> None:
    """Clear all ct fields of a packet."""
    flow[_CT_SLOTS] = _UNTRACKED


_CT_SLOTS = slice(slot.CT_STATE, slot.CT_TP_DST + 1)
_UNTRACKED = [0] * (slot.CT_TP_DST + 1 - slot.CT_STATE)
