"""Tracks a packet: finds its connection, sets its ct_state, commits new connections and translates addresses.

ct_state bits are those of Open vSwitch.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from pyovn.kernel_datapath import stages
from pyovn.packet import slot
from pyovn.packet.flow import ICMP, ICMPV6, TCP, Flow
from pyovn.packet.packet import Packet
from pyovn.vswitch.conntrack import nat, window
from pyovn.vswitch.conntrack.entry import NO_SEGMENT, Conntrack, CtEntry, advance, begin, find, read_segment, remove, write_marks
from pyovn.vswitch.conntrack.key import Inner, Key, key_of, quoted, reversed_key
from pyovn.vswitch.datapath.actions import Ct

NEW, ESTABLISHED, RELATED, REPLY, INVALID, TRACKED, SNAT, DNAT = (1 << bit for bit in range(8))


@dataclass(slots=True, eq=False)
class Visits:
    """What the answers to a packet depended on. While that stays, the next packets with the same headers get the same answers."""

    found: list[tuple[CtEntry, bool, int]] = field(default_factory=list)
    """Connections, each with whether the packet was a reply, and its `version` then."""
    absent: list[Key] = field(default_factory=list)
    is_unique: bool = False
    """Whether they also depended on something else."""


def track(tracker: Conntrack, packet: Packet, how: Ct, now: float, visits: Visits | None = None) -> None:
    """Track a packet: set its ct fields, translate its addresses, and commit its connection if asked. `CommitError` if the packet must be
    dropped."""
    flow, visits = packet.flow, visits or Visits()
    if flow[slot.CT_STATE] & (SNAT | DNAT) and flow[slot.CT_ZONE] == how.zone and _stays_translated(tracker, packet, how, now, visits):
        return
    frame, layers = packet.frame, packet.layers
    forget(flow)
    flow[slot.CT_STATE], flow[slot.CT_ZONE] = TRACKED | INVALID, how.zone
    key = key_of(flow, frame, layers, how.zone)
    if key is not None and (key.protocol != TCP or stages.are_valid(flow[slot.TCP_FLAGS])):
        _track(tracker, packet, key, how, now=now, visits=visits)
        return
    visits.is_unique = True
    if (inner := quoted(flow, frame, layers, how.zone)) is not None:
        _track_error(tracker, packet, inner, how=how, now=now)


def _track(tracker: Conntrack, packet: Packet, key: Key, how: Ct, *, now: float, visits: Visits) -> None:
    flow, connection = packet.flow, find(tracker, key, now)
    segment = read_segment(packet.frame, packet.layers.l4) if key.protocol == TCP else NO_SEGMENT
    if connection is not None:
        is_reply = key != connection.key
        if is_reply and how.force and how.commit:
            stage = stages.REOPEN
        elif connection.windows is None or _fits(tracker, connection, packet, is_reply=is_reply):
            stage = advance(tracker, connection, is_reply, segment, now)
        else:
            stage = stages.INVALID
        visits.is_unique |= stage in _UNSTEADY or connection.windows is not None
        if stage == stages.INVALID:
            return
        if stage != stages.REOPEN:
            _tell(packet, key, connection, how, ESTABLISHED | REPLY * is_reply if connection.replied else NEW)
            visits.found.append((connection, is_reply, connection.version))
            return
        remove(tracker, connection)
    visits.absent.append(key)
    if stages.first_stage(key.protocol, segment[2], key.dport) == stages.INVALID:
        visits.is_unique |= key.protocol == TCP
    elif not how.commit:
        flow[slot.CT_STATE] = TRACKED | NEW
        _describe(flow, key, None)
    else:
        connection = begin(tracker, key, segment[2], how.nat, now=now)
        connection.acknowledged[0], visits.is_unique = segment[1], True
        if tracker.checks_sequence and key.protocol == TCP:
            connection.windows = window.begin(window.read(packet.frame, packet.layers))
        _tell(packet, key, connection, how, NEW)


_UNSTEADY = frozenset((stages.INVALID, stages.REOPEN, stages.Stage.TCP_SYN_SENT))
"""After any other stage, all valid segments without SYN continue the connection."""


def _tell(packet: Packet, key: Key, connection: CtEntry, how: Ct, state: int) -> None:
    """Set the fields of a packet that has a connection."""
    packet.flow[slot.CT_STATE] = TRACKED | state
    if how.commit:
        write_marks(connection, how)
    _describe(packet.flow, key, connection)
    # As in Linux, only a commit translates a new packet.
    # Load balancers with affinity drop the first one, and need its repetition as it was.
    if how.nat is not None and (how.commit or state != NEW):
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
    packet.flow[slot.CT_STATE] = TRACKED | RELATED | (REPLY if reply else 0)
    _describe(packet.flow, connection.key, connection)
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


def _describe(flow: Flow, key: Key, connection: CtEntry | None) -> None:
    """Set the packet's ct_mark, ct_label and original addresses."""
    original = key
    if connection is not None:
        original = connection.key
        flow[slot.CT_MARK], flow[slot.CT_LABEL] = connection.mark, connection.label
    flow[slot.CT_NW_PROTO] = original.protocol
    if original.family == 4:
        flow[slot.CT_NW_SRC], flow[slot.CT_NW_DST] = original.src, original.dst
    else:
        flow[slot.CT_IPV6_SRC], flow[slot.CT_IPV6_DST] = original.src, original.dst
    if original.protocol in (ICMP, ICMPV6):
        flow[slot.CT_TP_SRC], flow[slot.CT_TP_DST] = original.dport, 0
    else:
        flow[slot.CT_TP_SRC], flow[slot.CT_TP_DST] = original.sport, original.dport


def _translate(packet: Packet, key: Key, connection: CtEntry) -> None:
    if not connection.translated:
        return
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
    flow[slot.CT_STATE : slot.CT_TP_DST + 1] = _UNTRACKED


_UNTRACKED = [0] * (slot.CT_TP_DST + 1 - slot.CT_STATE)
