"""Forwards packets: finds the megaflow for a packet, or runs the pipeline to make one, and carries out its actions."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from pyovn.core.coverage import counter
from pyovn.packet import slot
from pyovn.packet.fragmentation import fragment
from pyovn.packet.gro import coalesce
from pyovn.packet.infer_offload import is_one_packet, left_open
from pyovn.packet.offload import MAX_SEGMENTS, Offload, is_cut_fine, may_stay_pending, whole_frames
from pyovn.packet.packet import MPLS_TYPES, Packet
from pyovn.vswitch.conntrack import fragments
from pyovn.vswitch.conntrack import table as conntrack
from pyovn.vswitch.conntrack.entry import CommitError
from pyovn.vswitch.datapath.actions import (
    CheckPktLen,
    Clone,
    Controller,
    Ct,
    CtClear,
    DpAction,
    Meter,
    Output,
    Recirc,
    Reshape,
    Sample,
    SetFields,
    SlowPath,
    Snoop,
    TunnelOutput,
)
from pyovn.vswitch.datapath.counters import count
from pyovn.vswitch.datapath.dp_hash import dp_hash
from pyovn.vswitch.datapath.learning import learn
from pyovn.vswitch.datapath.packet import TunnelKey
from pyovn.vswitch.datapath.python.exact_match import MeterUse, Trail
from pyovn.vswitch.datapath.python.headers import exact_key
from pyovn.vswitch.datapath.python.state import DatapathState, PortCache
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.datapath.revalidator import find
from pyovn.vswitch.datapath.upcalls import is_sampled, new_megaflow, packet_out, reshape, set_fields, to_userspace
from pyovn.vswitch.effects import Datagram, OffloadedFrame, Transmit, make_transmit
from pyovn.vswitch.model import liveness
from pyovn.vswitch.model.frozen_state import FROM_THE_START, fresh_state
from pyovn.vswitch.model.meters import MeterState, admits, has_tokens
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.tunnel import encap
from pyovn.vswitch.tunnel.arrivals import Arrival, arrival_of
from pyovn.vswitch.tunnel.fields import write_fields, write_options
from pyovn.vswitch.tunnel.unknown_source import count_unknown_source

RUNTS = counter("datapath_drop_rx_invalid_packet")
TOO_DEEP = counter("datapath_drop_recirc_error")
BAD_TUNNEL_OPTIONS = counter("drop_action_invalid_tunnel_metadata")
CONGESTED = counter("drop_action_congestion")

MAX_RECIRC_DEPTH = 32
"""Maximum number of recirculations of a packet before it is dropped."""

MIN_FRAME = 14


def receive_frame(dp: DatapathState, interface: str, frame: bytes, now: float, offload: Offload | None = None) -> None:
    """Process a frame received on a network device. `offload` describes any pending checksum or segmentation work."""
    ingress = dp.ports.get(interface)
    if ingress is None:
        return
    port = ingress.port
    if port.config and port.send_only:
        port.rx_dropped += 1
        return
    if len(frame) < MIN_FRAME or (offload is not None and offload.kind and _is_cut_too_fine(frame, offload)):
        RUNTS.count += 1
        port.rx_errors += 1
        return
    if port.policers and not all(admits(policer, len(frame), now) for policer in port.policers):
        port.rx_dropped += 1
        return
    key = exact_key(frame)
    entry = ingress.entries.get(key)
    if entry is not None and dp.cache.forward(dp.conntrack, entry, frame, offload, now):
        return
    if key and dp.cache.forward_by_pattern(dp.conntrack, port, ingress.entries, (key, frame, offload), now):
        return
    packet = Packet(frame, 0, dp.ofproto.vlan_limit, offload)
    if offload is not None and not may_stay_pending(offload, frame, packet.flow, packet.layers):
        # Finish the offloads now, or they could later change headers that the megaflows have checked.
        for whole in whole_frames(frame, offload):
            receive_frame(dp, interface, whole, now)
        return
    port.rx_packets += 1
    port.rx_bytes += len(frame)
    if port.monitor is not None and liveness.receive_frame(dp.ofproto.liveness, port.monitor, frame, 0, now):
        return
    _by_megaflows(dp, ingress, packet, key, now)


def _is_cut_too_fine(frame: bytes, offload: Offload) -> bool:
    return len(frame) > MAX_SEGMENTS * offload.size or is_cut_fine(frame, offload)


def receive_alike(dp: DatapathState, interface: str, frames: Sequence[bytes | OffloadedFrame], now: float) -> int:
    """Forward the leading frames from a network device in one batch if possible, and return how many were forwarded."""
    ingress = dp.ports.get(interface)
    if ingress is None or ingress.port.send_only or ingress.port.policers:
        return 0
    return dp.cache.forward_alike(dp.conntrack, ingress.entries, frames, b"", now)


def receive_outgoing(dp: DatapathState, interface: str, frame: bytes, now: float) -> None:
    """Process a frame that the host's network stack sends through a bridge's device."""
    found = dp.ofproto.by_device.get(interface)
    if found is None or found[1].send_only:
        return
    bridge, port = found
    port.rx_packets += 1
    port.rx_bytes += len(frame)
    packet_out(dp.ofproto, fresh_state(bridge, port.number, FROM_THE_START), Packet(frame), now)


def receive_datagram(dp: DatapathState, datagram: Datagram, now: float) -> None:
    """Process a datagram received on a tunnel's UDP port, or several equal-sized datagrams that GRO has joined."""
    arrival = arrival_of(dp.tunnels_from, dp.arrivals, datagram)
    payload = datagram.payload
    size = datagram.size
    frame = b"" if arrival is None else payload[arrival.size :]
    if not size:
        if arrival is not None:
            _receive_inner(dp, datagram, arrival, frame, left_open(frame), now=now)
        else:
            count_unknown_source(dp.ofproto, datagram.family, datagram.remote, now)
        return
    if arrival is not None and is_one_packet(frame):
        # Check the segments strictly: `size` describes the VM's own UDP segments, and if these also look like tunnel
        # headers, misreading them could leak data between networks.
        offload = left_open(frame, size)
        second = datagram._replace(payload=payload[size : 2 * size])
        if offload is None or is_cut_fine(frame, offload) or arrival_of(dp.tunnels_from, {}, second) is not None:
            arrival.port.rx_errors += 1
        else:
            _receive_inner(dp, datagram, arrival, frame, offload, now=now)
        return
    starts = range(0, len(payload), size)
    if arrival is None or not all(payload.startswith(arrival.header, at, at + size) for at in starts):
        for at in starts:
            receive_datagram(dp, datagram._replace(payload=payload[at : at + size], size=0), now)
        return
    frames = [payload[at + arrival.size : at + size] for at in starts]
    done = dp.cache.forward_alike(dp.conntrack, dp.ports[arrival.port.name].entries, frames, arrival.prefix, now)
    for frame, offload in coalesce(frames[done:]):
        _receive_inner(dp, datagram, arrival, frame, offload, now=now)


def _receive_inner(
    dp: DatapathState, datagram: Datagram, arrival: Arrival, frame: bytes, offload: Offload | None, *, now: float
) -> None:
    """Process the inner frame of a tunnel's datagrams."""
    port = arrival.port
    got = arrival.got
    ingress = dp.ports[port.name]
    if len(frame) < MIN_FRAME:
        RUNTS.count += 1
        port.rx_errors += 1
        return
    key = exact_key(frame) if arrival.is_steady else b""
    if key:
        key = arrival.prefix + key
        entry = ingress.entries.get(key)
        if entry is not None and dp.cache.forward(dp.conntrack, entry, frame, offload, now):
            return
        if dp.cache.forward_by_pattern(dp.conntrack, port, ingress.entries, (key, frame, offload), now):
            return
    if port.monitor is not None and liveness.receive_frame(dp.ofproto.liveness, port.monitor, frame, got.key, now):
        port.rx_packets += 1
        return
    packet = Packet(frame, 0, dp.ofproto.vlan_limit, offload)
    if offload is not None and not may_stay_pending(offload, frame, packet.flow, packet.layers):
        for whole in whole_frames(frame, offload):
            _receive_inner(dp, datagram, arrival, whole, None, now=now)
        return
    flow = packet.flow
    write_fields(
        flow, TunnelKey(datagram.family, datagram.remote, datagram.local, got.key, datagram.tos, datagram.ttl, got.oam)
    )
    has_valid_options = write_options(flow, got.options, arrival.bridge.tlv)
    if not has_valid_options or not encap.take_congestion(flow, datagram.tos):
        (CONGESTED if has_valid_options else BAD_TUNNEL_OPTIONS).count += 1
        port.rx_dropped += 1
        return
    port.rx_packets += 1
    port.rx_bytes += len(frame)
    _by_megaflows(dp, ingress, packet, key, now)


def _by_megaflows(dp: DatapathState, ingress: PortCache, packet: Packet, key: bytes, now: float) -> None:
    """Process a packet through the megaflows. If it has an exact-match key, try to cache its path for later packets."""
    trail = dp.trail = Trail(key, packet.frame, packet.offload) if key else None
    enter(dp, ingress.point, packet, now)
    dp.trail = None
    dp.conntrack.advanced.clear()
    if trail is not None and trail.sent:
        dp.cache.follow(dp.conntrack, ingress.port, ingress.entries, trail)


def enter(dp: DatapathState, point: RecircPoint, packet: Packet, now: float, depth: int = 0) -> None:
    """Find or create the megaflow for a packet at a recirculation point, and execute its actions."""
    if depth > MAX_RECIRC_DEPTH:
        TOO_DEEP.count += 1
        return
    ofproto = dp.ofproto
    length = packet.length
    megaflow = find(ofproto, point, packet.flow)
    if megaflow is not None:
        ofproto.hits += 1
    elif point.state.bridge in ofproto.bridges:
        ofproto.misses += 1
        megaflow = new_megaflow(ofproto, point, packet.flow.copy(), length, now)
    else:
        return
    count(ofproto, megaflow, length, now)
    if megaflow.learning:
        learn(ofproto, megaflow, now)
    if dp.trail is not None:
        dp.trail.passes.append((megaflow, length - len(dp.trail.received)))
    execute(dp, packet, megaflow.actions, now, depth)


def execute(dp: DatapathState, packet: Packet, actions: Sequence[DpAction], now: float, depth: int = 0) -> None:
    """Execute the actions of a megaflow, stopping if one drops the packet."""
    last = actions[-1] if actions else None
    for action in actions:
        if action is last and type(action) is Output and not packet.reassembled:
            _output(dp, packet, action, now, depth, is_last=True)
        elif not _EXECUTE[type(action)](dp, packet, action, now, depth):
            return


# One function per action. Each returns whether the remaining actions are executed.


def _set_fields(dp: DatapathState, packet: Packet, action: SetFields, now: float, depth: int) -> bool:
    set_fields(packet, action)
    return True


def _output(
    dp: DatapathState, packet: Packet, action: Output, now: float, depth: int, *, is_last: bool = False
) -> bool:
    port = action.port
    frame, offload = packet.outgoing() if is_last else (packet.frame, packet.offload)
    if dp.trail is not None:
        dp.trail.sent = frame
    if action.max_len or packet.reassembled or (offload is not None and packet.flow[slot.ETH_TYPE] in MPLS_TYPES):
        # Send whole frames, because truncation and refragmentation need them, and the kernel does not segment frames
        # with MPLS labels.
        for whole in _frames_of(packet):
            part = whole[: action.max_len or None]
            _count_sent(port, part)
            dp.ofproto.effects.append(Transmit(port.name, part, queue=action.queue))
        return True
    _count_sent(port, frame)
    dp.ofproto.effects.append(make_transmit((port.name, frame, offload, action.queue)))
    return True


def _count_sent(port: BridgePort, frame: bytes) -> None:
    port.tx_packets += 1
    port.tx_bytes += len(frame)


def _frames_of(packet: Packet) -> list[bytes]:
    """The frames to send: segments, or fragments of the size that the packet arrived in."""
    return (
        fragment(packet, *packet.reassembled) if packet.reassembled and packet.layers.l4 >= 0 else packet.whole_frames()
    )


def _tunnel_output(dp: DatapathState, packet: Packet, action: TunnelOutput, now: float, depth: int) -> bool:
    frames = _frames_of(packet)
    if dp.trail is not None:
        dp.trail.sent = packet.frame
    dp.ofproto.effects.extend(
        encap.datagrams(action, [each[: action.max_len] for each in frames] if action.max_len else frames, now)
    )
    return True


def _clone(dp: DatapathState, packet: Packet, action: Clone, now: float, depth: int) -> bool:
    execute(dp, packet.copy(), action.actions, now, depth)
    return True


def _ct(dp: DatapathState, packet: Packet, action: Ct, now: float, depth: int) -> bool:
    if packet.flow[slot.NW_FRAG] and not _reassemble(dp, packet, action.zone, now):
        return False
    try:
        conntrack.track(dp.conntrack, packet, action, now, None if dp.trail is None else dp.trail.visits)
    except CommitError:
        if dp.trail is not None:
            dp.trail.visits.is_unique = True
        return False
    if action.then is not None:
        enter(dp, action.then, packet if action.last else packet.copy(), now, depth + 1)
    return True


def _reassemble(dp: DatapathState, packet: Packet, zone: int, now: float) -> bool:
    """Store a fragment.

    As in Linux, the fragment that completes a datagram becomes the whole packet; for the others, return False.
    """
    tracker = dp.conntrack
    if not tracker.fragments.enabled[fragments.version_of(packet)]:
        return True
    whole = fragments.gather(tracker.fragments, packet.copy(), zone, now)
    if whole is None:
        tracker.sweep_at = min(tracker.sweep_at, now + fragments.LIFE_S)
        return False
    packet.frame = whole.frame
    packet.reassembled = (whole.mru, whole.identification)
    return True


def _ct_clear(dp: DatapathState, packet: Packet, action: CtClear, now: float, depth: int) -> bool:
    conntrack.forget(packet.flow)
    return True


def _check_pkt_len(dp: DatapathState, packet: Packet, action: CheckPktLen, now: float, depth: int) -> bool:
    # As in Open vSwitch, compare the length of the IP packet plus its Ethernet header. For a GSO or reassembled packet,
    # use its longest segment or fragment.
    is_longer = (packet.layers.l3 + packet.reassembled[0] if packet.reassembled else packet.longest) > action.length
    if dp.trail is not None:
        dp.trail.visits.is_unique |= is_longer
    enter(dp, action.longer if is_longer else action.other, packet.copy(), now, depth + 1)
    return True


def _reshape(dp: DatapathState, packet: Packet, action: Reshape, now: float, depth: int) -> bool:
    reshape(packet, action)
    return True


def _recirc(dp: DatapathState, packet: Packet, action: Recirc, now: float, depth: int) -> bool:
    copy = packet.copy()
    if action.hash_basis is not None:
        copy.flow[slot.DP_HASH] = dp_hash(copy.flow, action.hash_basis)
    enter(dp, action.then, copy, now, depth + 1)
    return True


def _meter(dp: DatapathState, packet: Packet, action: Meter, now: float, depth: int) -> bool:
    is_admitted = admits(action.meter, packet.length, now)
    if dp.trail is not None:
        dp.trail.visits.is_unique |= not is_admitted
        _record_meter(dp.trail, action.meter, packet, must_admit=True)
    return is_admitted


def _record_meter(trail: Trail, meter: MeterState, packet: Packet, *, must_admit: bool) -> None:
    trail.meters.append(MeterUse(meter, packet.length - len(trail.received), must_admit))


def _userspace(
    dp: DatapathState, packet: Packet, action: Controller | SlowPath | Snoop, now: float, depth: int
) -> bool:
    meter = action.meter if isinstance(action, Controller) else None
    if meter is not None:
        if dp.trail is not None:
            _record_meter(dp.trail, meter, packet, must_admit=False)
        if not has_tokens(meter, packet.length, now):
            # As in Linux, a packet that exceeds the meter counts once, without being segmented.
            admits(meter, packet.length, now)
            return True
    frames = [frame for frame in packet.whole_frames() if meter is None or admits(meter, len(frame), now)]
    to_userspace(dp.ofproto, action, packet.flow, frames, now)
    return True


def _sample(dp: DatapathState, packet: Packet, action: Sample, now: float, depth: int) -> bool:
    if is_sampled(dp.ofproto, action.probability):
        to_userspace(dp.ofproto, action, packet.flow, packet.whole_frames(), now)
    return True


Execute = Callable[[DatapathState, Packet, Any, float, int], bool]
_EXECUTE: dict[type[object], Execute] = {
    SetFields: _set_fields,
    Output: _output,
    TunnelOutput: _tunnel_output,
    Clone: _clone,
    Ct: _ct,
    CtClear: _ct_clear,
    CheckPktLen: _check_pkt_len,
    Reshape: _reshape,
    Recirc: _recirc,
    Meter: _meter,
    Controller: _userspace,
    SlowPath: _userspace,
    Snoop: _userspace,
    Sample: _sample,
}
