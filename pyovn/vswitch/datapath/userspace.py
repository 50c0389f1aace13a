"""Forwards packets: finds the megaflow for a packet, or runs the pipeline to make one, and carries out its operations."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from pyovn.openflow.match import Match
from pyovn.openflow.message import PortConfig
from pyovn.packet import slot
from pyovn.packet.coalesce import coalesce
from pyovn.packet.offload import Offload, is_cut_fine, is_of, whole_frames
from pyovn.packet.packet import MPLS_TYPES, Packet
from pyovn.packet.untold_offload import is_one_packet, left_open
from pyovn.vswitch.conntrack import table as conntrack
from pyovn.vswitch.conntrack.entry import CommitError
from pyovn.vswitch.conntrack.key import key_of
from pyovn.vswitch.datapath import megaflow_cache
from pyovn.vswitch.datapath.actions import (
    CheckPktLen,
    Clone,
    Controller,
    Count,
    Ct,
    CtClear,
    DpAction,
    LearnAddress,
    LearnRule,
    Megaflow,
    Meter,
    Output,
    Recirc,
    RecircPoint,
    Reshape,
    SetFields,
    Shape,
    ShortenTimeouts,
    SlowPath,
    ToBfd,
    TunnelOutput,
    inherit,
)
from pyovn.vswitch.datapath.cached_forward import by_course, by_one_shortcut, by_shortcut, count_sent
from pyovn.vswitch.datapath.megaflow_cache import Cache
from pyovn.vswitch.datapath.revalidator import count
from pyovn.vswitch.effects import Datagram, Transmit, Unfinished
from pyovn.vswitch.fastpath import carry, course
from pyovn.vswitch.fastpath.headers import exact_key
from pyovn.vswitch.fastpath.shortcut import Came, Trail
from pyovn.vswitch.model import liveness, mac_learning
from pyovn.vswitch.model.bridge import mac_of
from pyovn.vswitch.model.changes import holds, invalidate
from pyovn.vswitch.model.frozen_state import FROM_THE_START, PIPELINE_END, REGISTERS_END, FrozenState, fresh_state
from pyovn.vswitch.model.meters import admits
from pyovn.vswitch.model.ofproto import IngressPort, Ofproto, port_recirc_point
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.tables.lifetimes import learn_rule, shorten_timeouts
from pyovn.vswitch.text.megaflows import DumpedFlow
from pyovn.vswitch.text.upcall_log import log_upcall
from pyovn.vswitch.tunnel import encap
from pyovn.vswitch.tunnel.arrivals import Arrival, arrival_of
from pyovn.vswitch.xlate.packet_ins import Punt
from pyovn.vswitch.xlate.translate import translate

MAX_RECIRC_DEPTH = 32
"""Maximum number of recirculations of a packet before it is dropped."""

MAX_PACKET_OUT_CACHES = 1000
"""Maximum number of cached states of packets from controllers, and of megaflows for each."""

SHORTEST_FRAME = 14
_DEAF = int(PortConfig.DOWN | PortConfig.NO_RECV)


def receive_frame(ofproto: Ofproto, interface: str, frame: bytes, now: float, offload: Offload | None = None) -> None:
    """A frame was received by a network device, possibly with offload work left."""
    ingress = ofproto.ingress_ports.get(interface)
    if ingress is None:
        return
    port = ingress.port
    if port.config & _DEAF:
        port.rx_dropped += 1
        return
    if len(frame) < SHORTEST_FRAME or (offload is not None and offload.kind and is_cut_fine(frame, offload)):
        port.rx_errors += 1
        return
    if port.policers and not all(admits(policer, len(frame), now) for policer in port.policers):
        port.rx_dropped += 1
        return
    key = exact_key(frame)
    shortcut = ingress.shortcuts.get(key)
    if shortcut is not None and by_shortcut(ofproto, shortcut, frame, offload, now):
        return
    if ingress.courses and port.monitor is None and by_course(ofproto, ingress, key, frame, offload, now=now):
        return
    packet = Packet(frame, 0, ofproto.vlan_limit, offload)
    if offload is not None and not is_of(offload, frame, packet.flow[slot.NW_PROTO], packet.layers.l4):
        # Megaflows are about headers, so the offload work must not write anywhere but to the transport checksum.
        for whole in whole_frames(frame, offload):
            receive_frame(ofproto, interface, whole, now)
        return
    port.rx_packets += 1
    port.rx_bytes += len(frame)
    if port.monitor is not None and liveness.hear(ofproto.liveness, port.monitor, frame, 0, now):
        return
    _slow_path(ofproto, ingress, packet, Came(port, key, frame), now)


def receive_alike(ofproto: Ofproto, interface: str, frames: Sequence[bytes | Unfinished], now: float) -> int:
    """Frames were received by a network device: forward the first ones together if that is possible, and return their number."""
    ingress = ofproto.ingress_ports.get(interface)
    if ingress is None or ingress.port.config & _DEAF or ingress.port.policers:
        return 0
    return by_one_shortcut(ofproto, ingress, frames, b"", now)


def receive_outgoing(ofproto: Ofproto, interface: str, frame: bytes, now: float) -> None:
    """The host's own network sends a frame by a bridge's device."""
    found = ofproto.by_device.get(interface)
    if found is None or found[1].config & _DEAF:
        return
    bridge, port = found
    port.rx_packets += 1
    port.rx_bytes += len(frame)
    enter_once(ofproto, fresh_state(bridge, port.number, FROM_THE_START), Packet(frame), now)


def receive_datagram(ofproto: Ofproto, datagram: Datagram, now: float) -> None:
    """A datagram, or several alike, were received on a tunnel's UDP port."""
    arrival = arrival_of(ofproto.tunnels, ofproto.arrivals, datagram)
    payload, size = datagram.payload, datagram.size
    frame = b"" if arrival is None else payload[arrival.size :]
    if not size:
        if arrival is not None:
            _receive_inner(ofproto, datagram, arrival, frame, left_open(frame), now=now)
        return
    if arrival is not None and is_one_packet(frame):
        # `size` is that of the VM's own UDP segments. If they look like tunnel headers, too, either reading could cross networks.
        offload, second = left_open(frame, size), datagram._replace(payload=payload[size : 2 * size])
        if offload is None or is_cut_fine(frame, offload) or arrival_of(ofproto.tunnels, {}, second) is not None:
            arrival.port.rx_errors += 1
        else:
            _receive_inner(ofproto, datagram, arrival, frame, offload, now=now)
        return
    starts = range(0, len(payload), size)
    if arrival is None or not all(payload.startswith(arrival.header, at, at + size) for at in starts):
        for at in starts:
            receive_datagram(ofproto, datagram._replace(payload=payload[at : at + size], size=0), now)
        return
    frames = [payload[at + arrival.size : at + size] for at in starts]
    done = by_one_shortcut(ofproto, ofproto.ingress_ports[arrival.port.name], frames, arrival.prefix, now)
    for frame, offload in coalesce(frames[done:]):
        _receive_inner(ofproto, datagram, arrival, frame, offload, now=now)


def _receive_inner(ofproto: Ofproto, datagram: Datagram, arrival: Arrival, frame: bytes, offload: Offload | None, *, now: float) -> None:
    """What a tunnel's datagrams contained."""
    port, got = arrival.port, arrival.got
    ingress = ofproto.ingress_ports[port.name]
    if len(frame) < SHORTEST_FRAME:
        port.rx_errors += 1
        return
    key = exact_key(frame) if arrival.is_steady else b""
    if key:
        key = arrival.prefix + key
        shortcut = ingress.shortcuts.get(key)
        if shortcut is not None and by_shortcut(ofproto, shortcut, frame, offload, now):
            return
    if port.monitor is not None and liveness.hear(ofproto.liveness, port.monitor, frame, got.key, now):
        port.rx_packets += 1
        return
    if ingress.courses and by_course(ofproto, ingress, key, frame, offload, now=now):
        return
    packet = Packet(frame, 0, ofproto.vlan_limit, offload)
    if offload is not None and not is_of(offload, frame, packet.flow[slot.NW_PROTO], packet.layers.l4):
        for whole in whole_frames(frame, offload):
            _receive_inner(ofproto, datagram, arrival, whole, None, now=now)
        return
    flow = packet.flow
    encap.write_fields(flow, got, family=datagram.family, remote=datagram.remote, local=datagram.local)
    flow[slot.TUN_TOS], flow[slot.TUN_TTL] = datagram.tos, datagram.ttl
    if not encap.write_options(flow, got, arrival.bridge.tlv.values()) or not encap.take_congestion(flow, datagram.tos):
        port.rx_dropped += 1
        return
    port.rx_packets += 1
    port.rx_bytes += len(frame)
    _slow_path(ofproto, ingress, packet, Came(port, key, frame, arrival), now)


def _slow_path(ofproto: Ofproto, ingress: IngressPort, packet: Packet, came: Came, now: float) -> None:
    """Run a packet through the pipeline; packets like it get a shortcut or a course if possible."""
    ofproto.trail = trail = Trail()
    enter(ofproto, ingress.point or port_recirc_point(ofproto, ingress), packet, now)
    ofproto.trail = None
    carry.sweep(ofproto)
    if trail.is_refused:
        return
    if came.key and trail.sent:
        carry.offer(ofproto, came, trail, now)
    course.learn(ofproto.shortcuts, ofproto.changes, ingress.courses, came, trail)


def enter(ofproto: Ofproto, point: RecircPoint, packet: Packet, now: float, depth: int = 0) -> None:
    """Process a packet at a recirculation point."""
    if depth > MAX_RECIRC_DEPTH:
        return
    flow = packet.flow
    state = point.state
    flow[:PIPELINE_END] = state.head
    flow[slot.REG0 : REGISTERS_END] = state.registers
    megaflow = megaflow_cache.find(point.cache, flow)
    if megaflow is None or (megaflow.generation != ofproto.changes.generation and not _holds(ofproto, point.cache, packet, megaflow)):
        megaflow = _handle_miss(ofproto, point, packet, megaflow, now)
        if megaflow is None:
            return
    else:
        ofproto.hits += 1
    count(ofproto, megaflow, packet.length, now)
    if ofproto.trail is not None:
        ofproto.trail.megaflows.append(megaflow)
        ofproto.trail.lengths.append(packet.length)
    execute(ofproto, packet, megaflow.ops, now, depth)


def _holds(ofproto: Ofproto, known: Cache[Megaflow], packet: Packet, megaflow: Megaflow) -> bool:
    """Whether the megaflow's dependencies are unchanged; if so its generation is updated, else it is removed."""
    if holds(ofproto.changes, megaflow.dependencies, megaflow.generation):
        megaflow.generation = ofproto.changes.generation
        return True
    megaflow_cache.drop(known, packet.flow, megaflow)
    return False


def _handle_miss(ofproto: Ofproto, point: RecircPoint, packet: Packet, old: Megaflow | None, now: float) -> Megaflow | None:
    """Run the pipeline and cache the result, which continues the counters of an outdated megaflow with the same match."""
    ofproto.misses += 1
    if point.state.bridge not in ofproto.bridges:
        return None
    megaflow, xlate = translate(ofproto, point.state, packet.flow, point.origin)
    log_upcall(ofproto, DumpedFlow(point, megaflow, packet.flow), xlate, now)
    megaflow.first_bytes = packet.length
    if old is not None and old.read == megaflow.read:
        inherit(megaflow, old)
    if point.cache.count >= megaflow_cache.MAX_MEGAFLOWS:
        megaflow_cache.clear(point.cache)
    megaflow_cache.keep(point.cache, packet.flow, megaflow.read, megaflow)
    return megaflow


def enter_once(ofproto: Ofproto, state: FrozenState, packet: Packet, now: float) -> None:
    """Process a packet that a controller sent or resumed. It has no recirculation point, but its megaflow is cached for others like it."""
    if state.bridge not in ofproto.bridges:
        return
    flow = packet.flow
    flow[:PIPELINE_END] = state.head
    flow[slot.REG0 : REGISTERS_END] = state.registers
    if len(ofproto.packet_out_caches) >= MAX_PACKET_OUT_CACHES:
        ofproto.packet_out_caches.clear()
    known = ofproto.packet_out_caches.setdefault(state, Cache())
    megaflow = megaflow_cache.find(known, flow)
    if megaflow is None or (megaflow.generation != ofproto.changes.generation and not _holds(ofproto, known, packet, megaflow)):
        if known.count >= MAX_PACKET_OUT_CACHES:
            megaflow_cache.clear(known)
        megaflow, _ = translate(ofproto, state, flow)
        megaflow_cache.keep(known, flow, megaflow.read, megaflow)
    count(ofproto, megaflow, packet.length, now)
    execute(ofproto, packet, megaflow.ops, now)


def teach(ofproto: Ofproto, packet: Packet, ops: Sequence[DpAction], now: float) -> None:
    """Learn addresses and flows from a packet, and show it to controllers, without forwarding it."""
    for op in ops:
        if isinstance(op, Clone):
            teach(ofproto, packet.copy(), op.ops, now)
        elif isinstance(op, LearnAddress | LearnRule | SetFields | Reshape | Controller):
            _EXECUTE[type(op)](ofproto, packet, op, now, 0)


def execute(ofproto: Ofproto, packet: Packet, ops: Sequence[DpAction], now: float, depth: int = 0) -> None:
    """Carry out the operations of a megaflow, up to a commit that fails."""
    if ofproto.trail is not None:
        ofproto.trail.ops += ops
    try:
        if packet.flow[slot.NW_FRAG]:
            _execute_fragment(ofproto, packet, ops, now, depth)
            return
        for op in ops:
            if not _EXECUTE[type(op)](ofproto, packet, op, now, depth):
                return
    except CommitError:
        if ofproto.trail is not None:
            ofproto.trail.is_refused = True


def _execute_fragment(ofproto: Ofproto, packet: Packet, ops: Sequence[DpAction], now: float, depth: int) -> None:
    """Carry out a megaflow's operations on a fragment, which waits for the others before connection tracking."""
    for number, op in enumerate(ops, 1):
        if isinstance(op, Ct):
            for part in conntrack.track_fragment(ofproto.conntrack, packet, op, tuple(ops[number:]), now):
                _leave_tracker(ofproto, part.packet, part.how, now, depth)
                _execute_fragment(ofproto, part.packet, part.rest, now, depth)
            return
        if not _EXECUTE[type(op)](ofproto, packet, op, now, depth):
            return


def send_own(ofproto: Ofproto, now: float, port: BridgePort, frame: bytes, oam: bool) -> None:
    """Send a frame of the switch itself, bypassing the tables."""
    if port.kind.is_device:
        count_sent(port, frame)
        ofproto.effects.append(Transmit(port.name, frame))
    elif port.peer in ofproto.patches and ofproto.patches[port.peer][1].peer == port.name:
        count_sent(port, frame)
        receive_frame(ofproto, port.peer, frame, now)
    elif port.tunnel is not None and port.tunnel.remote:
        config, remote = port.tunnel, port.tunnel.remote
        local, key = config.local or 0, config.out_key or 0
        op = TunnelOutput(port, remote, local, config.family, key, (), oam)
        ofproto.effects.extend(encap.datagrams(op, [frame]))


# One function per operation, which returns whether the remaining operations follow.


def _assign(ofproto: Ofproto, packet: Packet, op: SetFields, now: float, depth: int) -> bool:
    flow = packet.flow
    for at, keep, value in op.slots:
        flow[at] = flow[at] & keep | value
    return True


def _send(ofproto: Ofproto, packet: Packet, op: Output, now: float, depth: int) -> bool:
    port, frame, offload = op.port, packet.frame, packet.offload
    if ofproto.trail is not None:
        ofproto.trail.sent, ofproto.trail.is_open = frame, offload is not None
    if op.max_len or (offload is not None and packet.flow[slot.ETH_TYPE] in MPLS_TYPES):
        # The kernel does not segment frames with MPLS labels.
        for whole in packet.whole_frames():
            part = whole[: op.max_len or None]
            count_sent(port, part)
            ofproto.effects.append(Transmit(port.name, part, queue=op.queue))
        return True
    count_sent(port, frame)
    ofproto.effects.append(Transmit(port.name, frame, offload, op.queue))
    return True


def _encapsulate(ofproto: Ofproto, packet: Packet, op: TunnelOutput, now: float, depth: int) -> bool:
    frame, frames = packet.frame, packet.whole_frames()
    if ofproto.trail is not None:
        ofproto.trail.sent, ofproto.trail.is_open = frame, packet.offload is not None
    ofproto.effects.extend(encap.datagrams(op, [each[: op.max_len] for each in frames] if op.max_len else frames, now))
    return True


def _count(ofproto: Ofproto, packet: Packet, op: Count, now: float, depth: int) -> bool:
    op.mirror.packets += 1
    op.mirror.bytes += packet.length
    return True


def _copy(ofproto: Ofproto, packet: Packet, op: Clone, now: float, depth: int) -> bool:
    execute(ofproto, packet.copy(), op.ops, now, depth)
    return True


def _track(ofproto: Ofproto, packet: Packet, op: Ct, now: float, depth: int) -> bool:
    connection = conntrack.track(ofproto.conntrack, packet, op, now)
    if ofproto.trail is not None:
        ofproto.trail.connections.append((connection, None if connection is None else connection.state))
        flow = packet.flow
        if connection is None:
            ofproto.trail.unknown.append(key_of(flow, packet.frame, packet.layers, op.zone))
        ofproto.trail.tracks.append((op, (flow[slot.CT_STATE], flow[slot.CT_MARK], flow[slot.CT_LABEL])))
    _leave_tracker(ofproto, packet, op, now, depth)
    return True


def _leave_tracker(ofproto: Ofproto, packet: Packet, op: Ct, now: float, depth: int) -> None:
    if op.then is not None:
        enter(ofproto, op.then, packet if op.last else packet.copy(), now, depth + 1)
    if not op.last:
        conntrack.forget(packet.flow)


def _untrack(ofproto: Ofproto, packet: Packet, op: CtClear, now: float, depth: int) -> bool:
    conntrack.forget(packet.flow)
    return True


def _by_length(ofproto: Ofproto, packet: Packet, op: CheckPktLen, now: float, depth: int) -> bool:
    # As in Open vSwitch, the length is that of the IP packet with its Ethernet header; for a long frame, that of its segments.
    is_longer = packet.longest > op.length
    if ofproto.trail is not None:
        ofproto.trail.is_longer |= is_longer
    enter(ofproto, op.longer if is_longer else op.other, packet.copy(), now, depth + 1)
    return True


def _reshape(ofproto: Ofproto, packet: Packet, op: Reshape, now: float, depth: int) -> bool:
    if op.shape is Shape.PUSH_VLAN:
        # A tag that the pipeline adds hides no headers from it.
        packet.vlan_limit = 2
    _SHAPES[op.shape](packet, op.eth_type)
    return True


def _recirculate(ofproto: Ofproto, packet: Packet, op: Recirc, now: float, depth: int) -> bool:
    enter(ofproto, op.then, packet.copy(), now, depth + 1)
    return True


def _to_bfd(ofproto: Ofproto, packet: Packet, op: ToBfd, now: float, depth: int) -> bool:
    liveness.hear(ofproto.liveness, op.monitor, packet.frame, 0, now)
    return True


def _shorten_timeouts(ofproto: Ofproto, packet: Packet, op: ShortenTimeouts, now: float, depth: int) -> bool:
    shorten_timeouts(ofproto, op)
    return True


_SHAPES: dict[Shape, Callable[[Packet, int], None]] = {
    Shape.PUSH_VLAN: Packet.push_vlan,
    Shape.POP_VLAN: lambda packet, eth_type: packet.pop_vlan(),
    Shape.PUSH_MPLS: Packet.push_mpls,
    Shape.POP_MPLS: Packet.pop_mpls,
    Shape.ADD_MPLS: Packet.add_mpls,
    Shape.STRIP_MPLS: lambda packet, eth_type: packet.strip_mpls(),
}


def _police(ofproto: Ofproto, packet: Packet, op: Meter, now: float, depth: int) -> bool:
    return admits(op.meter, packet.length, now)


def _tell(ofproto: Ofproto, packet: Packet, op: Controller, now: float, depth: int) -> bool:
    flow = packet.flow
    carried = [(at, flow[at]) for at in _TOLD if flow[at]]
    if flow[slot.CT_STATE]:
        # Without it, the other conntrack fields have no meaning.
        carried.append((slot.ETH_TYPE, flow[slot.ETH_TYPE]))
    options = ((slot.TUN_METADATA0 + index, flow[slot.TUN_METADATA0 + index]) for index in op.bridge.tlv)
    told = sorted((*op.state, *carried, *(option for option in options if option[1])))
    metadata = Match(tuple((at, value, megaflow_cache.WIDTHS[at]) for at, value in told))
    for frame in packet.whole_frames():
        if op.meter is None or admits(op.meter, len(frame), now):
            ofproto.packet_ins.append(Punt(op, frame, metadata))
    return True


_TOLD = (*range(slot.TUN_ID, slot.TUN_FLAGS + 1), slot.TUN_GBP_ID, slot.TUN_GBP_FLAGS, *range(slot.CT_STATE, slot.CT_TP_DST + 1))


def _learn_rule(ofproto: Ofproto, packet: Packet, op: LearnRule, now: float, depth: int) -> bool:
    learn_rule(ofproto, op.bridge, op.rule, limit=op.limit, now=now)
    return True


def _learn_address(ofproto: Ofproto, packet: Packet, op: LearnAddress, now: float, depth: int) -> bool:
    macs, key = op.bridge.macs, (op.vlan, op.address)
    news = mac_learning.learn(macs, *key, op.port, now=now)
    if op.hold and mac_learning.hold(macs, *key, now):
        news = (*news, key)
    for changed in news:
        invalidate(ofproto.changes, mac_of(op.bridge, *changed))
    return True


Execute = Callable[[Ofproto, Packet, Any, float, int], bool]
_EXECUTE: dict[type[object], Execute] = {
    SetFields: _assign,
    Output: _send,
    TunnelOutput: _encapsulate,
    Clone: _copy,
    Count: _count,
    Ct: _track,
    CtClear: _untrack,
    CheckPktLen: _by_length,
    Reshape: _reshape,
    ToBfd: _to_bfd,
    SlowPath: lambda ofproto, packet, op, now, depth: True,
    Recirc: _recirculate,
    ShortenTimeouts: _shorten_timeouts,
    Meter: _police,
    Controller: _tell,
    LearnRule: _learn_rule,
    LearnAddress: _learn_address,
}
