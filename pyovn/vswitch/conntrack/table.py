"""Tracks a packet: finds its connection, sets its ct_state, commits new connections and translates addresses.

ct_state bits are those of Open vSwitch.
"""

from __future__ import annotations

from pyovn.packet import slot
from pyovn.packet.flow import ICMP, ICMPV6, TCP, Flow
from pyovn.packet.packet import Packet
from pyovn.vswitch.conntrack import fragments, nat, tcp, window
from pyovn.vswitch.conntrack.entry import Conntrack, CtEntry, begin, find, note_packet, remove, write_marks
from pyovn.vswitch.conntrack.fragments import Part
from pyovn.vswitch.conntrack.key import Inner, Key, begins, key_of, quoted, reversed_key
from pyovn.vswitch.conntrack.tcp import Update
from pyovn.vswitch.datapath.actions import Ct, DpAction

NEW, ESTABLISHED, RELATED, REPLY, INVALID, TRACKED, SNAT, DNAT = (1 << bit for bit in range(8))


def track_fragment(tracker: Conntrack, packet: Packet, how: Ct, rest: tuple[DpAction, ...], now: float) -> list[Part]:
    """Keep a fragment, with the `rest` of its actions, until its datagram is complete.

    Returns all fragments if it is: they share the first one's ct_state and translation, and its `CommitError`.
    """
    parts = fragments.gather(tracker.fragments, fragments.part_of(packet, how, rest), now)
    if not parts:
        tracker.sweep_at = min(tracker.sweep_at, now + fragments.LIFE_S)
        return []
    first = parts[0].packet.flow
    track(tracker, parts[0].packet, parts[0].how, now)
    for part in parts[1:]:
        for at in _TOLD:
            part.packet.flow[at] = first[at]
    return parts


_TOLD = (slot.NW_SRC, slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST, *range(slot.CT_STATE, slot.CT_TP_DST + 1))


def track(tracker: Conntrack, packet: Packet, how: Ct, now: float) -> CtEntry | None:
    """Track a packet: set its ct fields, translate its addresses, and commit its connection if asked. Returns the connection that its own
    headers belong to; `CommitError` if the packet must be dropped."""
    return _stays_translated(tracker, packet, how, now) or _track(tracker, packet, how, now)


def _track(tracker: Conntrack, packet: Packet, how: Ct, now: float) -> CtEntry | None:
    frame, layers, flow = packet.frame, packet.layers, packet.flow
    forget(flow)
    flow[slot.CT_ZONE] = how.zone
    key = key_of(flow, frame, layers, how.zone)
    if key is None:
        inner = quoted(flow, frame, layers, how.zone)
        if inner is None or not _track_error(tracker, packet, inner, how=how, now=now):
            flow[slot.CT_STATE] = TRACKED | INVALID
        return None
    connection = find(tracker, key, now)
    if connection is not None and how.force and how.commit and key != connection.key:
        remove(tracker, connection)
        connection = None
    state = NEW
    if connection is not None:
        state, connection = _continue(tracker, connection, key, packet, now=now)
    elif not _may_begin(key, flow):
        state = INVALID
    if connection is None and state == NEW and how.commit:
        connection = begin(tracker, key, flow[slot.TCP_FLAGS], how.nat, now=now)
        if tracker.checks_sequence and key.protocol == TCP:
            connection.windows = window.begin(window.read(frame, layers))
    flow[slot.CT_STATE] = state | TRACKED
    _describe(flow, key, connection)
    if connection is not None:
        if how.commit:
            write_marks(tracker, connection, how)
            flow[slot.CT_MARK], flow[slot.CT_LABEL] = connection.mark, connection.label
        # As in Linux, only a commit translates a new packet.
        # Load balancers with affinity drop the first one, and need its repetition as it was.
        if how.nat is not None and not state & INVALID and (how.commit or state != NEW):
            _translate(packet, key, connection)
    return None if state & INVALID else connection


def _stays_translated(tracker: Conntrack, packet: Packet, how: Ct, now: float) -> CtEntry | None:
    """The connection of a packet that this zone has translated before, which therefore matches neither direction's key.

    A connection is translated once, when it is committed; later requests have no effect.
    """
    flow = packet.flow
    if not flow[slot.CT_STATE] & (SNAT | DNAT) or flow[slot.CT_ZONE] != how.zone:
        return None
    # The packet looks like a reversed packet of the other direction. So the packet in an ICMP error looks like one of its own direction.
    key = key_of(flow, packet.frame, packet.layers, how.zone)
    inner = quoted(flow, packet.frame, packet.layers, how.zone) if key is None else None
    wanted = reversed_key(key) if key is not None else inner.key if inner is not None else None
    connection = find(tracker, wanted, now) if wanted is not None else None
    if connection is None:
        return None
    if how.force and how.commit and wanted == connection.key:
        remove(tracker, connection)
        return None
    if how.commit:
        write_marks(tracker, connection, how)
    flow[slot.CT_MARK], flow[slot.CT_LABEL] = connection.mark, connection.label
    return connection


def _may_begin(key: Key, flow: Flow) -> bool:
    return begins(key) if key.protocol != TCP else tcp.may_begin(flow[slot.TCP_FLAGS])


def _continue(tracker: Conntrack, connection: CtEntry, key: Key, packet: Packet, *, now: float) -> tuple[int, CtEntry | None]:
    """The relation of a packet to an existing connection. If the packet begins a new connection, the old one is removed."""
    reply = key == connection.answer and key != connection.key
    after, update = None, None
    if connection.progress is not None:
        after, update = tcp.advance(connection.progress, packet.flow[slot.TCP_FLAGS], reply=reply)
        if update is Update.AGAIN:
            remove(tracker, connection)
            return NEW, None
        if update is Update.INVALID or (update is Update.VALID and not _fits(tracker, connection, packet, reply=reply)):
            return INVALID, connection
    note_packet(tracker, connection, after, reply, now)
    return told_of(connection, update, reply=reply), connection


def _fits(tracker: Conntrack, connection: CtEntry, packet: Packet, *, reply: bool) -> bool:
    """Whether a TCP segment has valid sequence numbers; always true if they are not checked."""
    if not tracker.checks_sequence:
        connection.windows = None
    if connection.windows is None or connection.progress is None:
        return True
    return window.takes(connection.windows, window.read(packet.frame, packet.layers), connection.progress, reply=reply)


def told_of(connection: CtEntry, update: Update | None, *, reply: bool) -> int:
    """The ct_state of a packet of this connection; `update` is its effect on the TCP state."""
    begins = update is Update.NEW if update is not None else not (reply or connection.replied)
    return NEW if begins else ESTABLISHED | REPLY if reply else ESTABLISHED


def _track_error(tracker: Conntrack, packet: Packet, inner: Inner, *, how: Ct, now: float) -> bool:
    """Track an ICMP error as part of the connection of the packet that it contains; False if there is none."""
    # The packet in the error has already left the tracker, so it looks like a reversed packet of the other direction.
    connection = find(tracker, reversed_key(inner.key), now)
    target = packet.flow[slot.NW_DST if inner.key.family == 4 else slot.IPV6_DST]
    # An ICMP error must be sent to the sender of the packet that it contains. Others are forged.
    if connection is None or target != inner.key.src:
        return False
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
    return True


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
