"""Forwards packets without the pipeline: by the shortcut of their connection, or by a course."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import islice

from pyovn.packet import offload as offloads
from pyovn.packet.flow import UDP
from pyovn.packet.offload import Offload, completed, whole_frames
from pyovn.vswitch.conntrack.entry import CommitError, Conntrack, catch_up, move
from pyovn.vswitch.conntrack.tcp import ACK, SYN, advance
from pyovn.vswitch.datapath.actions import Output
from pyovn.vswitch.effects import Unfinished, make_transmit
from pyovn.vswitch.fastpath import carry, course, openings
from pyovn.vswitch.fastpath.headers import FLAGS, exact_key, header_reader
from pyovn.vswitch.fastpath.rewriting import Rewriting, apply
from pyovn.vswitch.fastpath.shortcut import Lane, Passes, Shortcut, hand_over
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.tunnel import encap
from pyovn.vswitch.userspace.state import DatapathState, PortCache


def by_shortcut(dp: DatapathState, shortcut: Shortcut, frame: bytes, offload: Offload | None, now: float) -> bool:
    """Forward a frame by a shortcut; False if that does not apply to it."""
    lane = shortcut.lane
    if not _fits(lane, frame, offload):
        return False
    if lane.flags_at:
        flags = frame[lane.flags_at] & FLAGS
        if not shortcut.segments >> flags & 1:
            return False
        _advance(dp.conntrack, shortcut.passes, flags)
    for connection, _ in shortcut.passes:
        connection.used = now
    shortcut.used = now
    if not shortcut.is_offered:
        hand_over(dp.shortcuts, shortcut)
    _leave(dp, lane, frame, offload, now)
    return True


def by_one_shortcut(dp: DatapathState, ingress: PortCache, received: Sequence[bytes | Unfinished], prefix: bytes, now: float) -> int:
    """Forward the first frames together, as far as they are short datagrams with the same shortcut and length; returns their number.

    `prefix` is that of their tunnel.
    """
    first, offload = received[0] if isinstance(received[0], Unfinished) else (received[0], None)
    shortcut = ingress.shortcuts.get(prefix + exact_key(first))
    if shortcut is None or shortcut.lane.before.protocol != UDP or (offload is not None and offload.kind):
        return 0
    if not by_shortcut(dp, shortcut, first, offload, now):
        return 0
    lane, how, way, frames = shortcut.lane, shortcut.lane.rewriting, shortcut.lane.exit, []
    read = header_reader(how.skip, how.is_ipv4)
    length, headers = len(first), read(first)
    for got in islice(received, 1, None):
        frame, own = got if isinstance(got, Unfinished) else (got, None)
        if own != offload or len(frame) != length or read(frame) != headers:
            break
        frames.append(apply(how, frame, is_open=offload is not None))
    carry.count_received(dp.shortcuts, lane.source, lane.chain, len(frames) * length, now, packets=len(frames))
    offload = _moved(how, offload)
    if isinstance(way, Output):
        way.port.tx_packets += len(frames)
        way.port.tx_bytes += sum(map(len, frames))
        dp.ofproto.effects += [make_transmit((way.port.name, frame, offload, way.queue)) for frame in frames]
    elif frames:
        dp.ofproto.effects += encap.datagrams(way, frames if offload is None else [completed(frame, offload) for frame in frames], now)
    return 1 + len(frames)


def _advance(tracker: Conntrack, passes: Passes, flags: int) -> None:
    """Update the states of TCP connections for a segment."""
    for connection, is_reply in passes:
        if connection.number:
            catch_up(tracker, connection)
        before = connection.progress
        if before is not None and (flags != ACK or not before.is_steady):
            after, _ = advance(before, flags, reply=is_reply)
            if after is not before:
                move(tracker, connection, after)


def by_course(dp: DatapathState, ingress: PortCache, key: bytes, frame: bytes, offload: Offload | None, *, now: float) -> bool:
    """Forward a frame by a course; False if it must go through the pipeline."""
    packet = course.read_plain(frame, key)
    plan = None if packet is None else course.find(dp.conntrack, ingress.courses, packet, now)
    if plan is None or packet is None:
        return False
    chain, lane, flags = plan[0].chain, plan[0].lane, packet[3] & FLAGS
    # The offloads of a frame that is dropped do not matter.
    if not (_fits(lane, frame, offload) if lane is not None else not 0 < chain.longest < len(frame)):
        return False
    try:
        begun = course.through_tracker(dp.conntrack, plan, packet, now)
    except CommitError:
        begun, lane = {}, None
    carry.sweep(dp)
    if lane is None:
        carry.count_received(dp.shortcuts, ingress.port, chain, len(frame), now)
    else:
        _leave(dp, lane, frame, offload, now)
        if flags == SYN:
            openings.expect(dp.openings, dp.shortcuts, plan[0], key, begun, now=now)
        elif chain.live:
            openings.go_on(dp.openings, dp.shortcuts, plan, key, flags, now=now)
    return True


def _fits(lane: Lane, frame: bytes, offload: Offload | None) -> bool:
    """Whether a frame is short enough, and its offload work only the transport checksum."""
    longest = lane.chain.longest
    if offload is None:
        return not longest or len(frame) <= longest
    return offload[:2] == lane.rewriting.offloaded and (not longest or offloads.longest(frame, offload) <= longest)


def _moved(how: Rewriting, offload: Offload | None) -> Offload | None:
    """The offloads after a tag was pushed or popped."""
    return offload if offload is None or how.network == how.skip else offload._replace(start=offload.start + how.network - how.skip)


def _leave(dp: DatapathState, lane: Lane, frame: bytes, offload: Offload | None, now: float) -> None:
    """Count a frame, rewrite it and send it."""
    how, way = lane.rewriting, lane.exit
    carry.count_received(dp.shortcuts, lane.source, lane.chain, len(frame), now)
    frame, offload = apply(how, frame, is_open=offload is not None), _moved(how, offload)
    if isinstance(way, Output):
        count_sent(way.port, frame)
        dp.ofproto.effects.append(make_transmit((way.port.name, frame, offload, way.queue)))
        return
    dp.ofproto.effects.extend(encap.datagrams(way, [frame] if offload is None else whole_frames(frame, offload), now))


def count_sent(port: BridgePort, frame: bytes) -> None:
    """Count a sent frame."""
    port.tx_packets += 1
    port.tx_bytes += len(frame)
