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
    Assign,
    ByLength,
    Copy,
    Count,
    Encapsulate,
    Entrance,
    LearnAddress,
    LearnRule,
    Op,
    Police,
    Recirculate,
    Reshape,
    Send,
    Shape,
    ShortenTimeouts,
    SlowPath,
    Tell,
    ToBfd,
    Track,
    Untrack,
    Verdict,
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
from pyovn.vswitch.model.changes import holds, touch
from pyovn.vswitch.model.frozen_state import FROM_THE_START, PIPELINE_END, REGISTERS_END, State, fresh_state
from pyovn.vswitch.model.meters import admits
from pyovn.vswitch.model.ofproto import Datapath, Inlet, port_entrance
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.tables.lifetimes import learn_rule, shorten_timeouts
from pyovn.vswitch.text.megaflows import Megaflow
from pyovn.vswitch.text.upcall_log import log_upcall
from pyovn.vswitch.tunnel import encap
from pyovn.vswitch.tunnel.arrivals import Arrival, arrival_of
from pyovn.vswitch.xlate.packet_ins import Punt
from pyovn.vswitch.xlate.translate import translate

MOST_ROUNDS = 32
"""Maximum number of recirculations of a packet before it is dropped."""

MOST_SIDE_ENTRANCES = 1000
"""Maximum number of cached states of packets from controllers, and of megaflows for each."""

SHORTEST_FRAME = 14
_DEAF = int(PortConfig.DOWN | PortConfig.NO_RECV)


def receive_frame(datapath: Datapath, interface: str, frame: bytes, now: float, offload: Offload | None = None) -> None:
    """A frame was received by a network device, possibly with offload work left."""
    inlet = datapath.inlets.get(interface)
    if inlet is None:
        return
    port = inlet.port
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
    shortcut = inlet.shortcuts.get(key)
    if shortcut is not None and by_shortcut(datapath, shortcut, frame, offload, now):
        return
    if inlet.courses and port.monitor is None and by_course(datapath, inlet, key, frame, offload, now=now):
        return
    packet = Packet(frame, 0, datapath.vlan_limit, offload)
    if offload is not None and not is_of(offload, frame, packet.flow[slot.NW_PROTO], packet.layers.l4):
        # Megaflows are about headers, so the offload work must not write anywhere but to the transport checksum.
        for whole in whole_frames(frame, offload):
            receive_frame(datapath, interface, whole, now)
        return
    port.rx_packets += 1
    port.rx_bytes += len(frame)
    if port.monitor is not None and liveness.hear(datapath.liveness, port.monitor, frame, 0, now):
        return
    _long_way(datapath, inlet, packet, Came(port, key, frame), now)


def receive_alike(datapath: Datapath, interface: str, frames: Sequence[bytes | Unfinished], now: float) -> int:
    """Frames were received by a network device: forward the first ones together if that is possible, and return their number."""
    inlet = datapath.inlets.get(interface)
    if inlet is None or inlet.port.config & _DEAF or inlet.port.policers:
        return 0
    return by_one_shortcut(datapath, inlet, frames, b"", now)


def receive_outgoing(datapath: Datapath, interface: str, frame: bytes, now: float) -> None:
    """The host's own network sends a frame by a bridge's device."""
    found = datapath.by_device.get(interface)
    if found is None or found[1].config & _DEAF:
        return
    bridge, port = found
    port.rx_packets += 1
    port.rx_bytes += len(frame)
    enter_once(datapath, fresh_state(bridge, port.number, FROM_THE_START), Packet(frame), now)


def receive_datagram(datapath: Datapath, datagram: Datagram, now: float) -> None:
    """A datagram, or several alike, were received on a tunnel's UDP port."""
    arrival = arrival_of(datapath.tunnels, datapath.arrivals, datagram)
    payload, size = datagram.payload, datagram.size
    frame = b"" if arrival is None else payload[arrival.size :]
    if not size:
        if arrival is not None:
            _receive_inner(datapath, datagram, arrival, frame, left_open(frame), now=now)
        return
    if arrival is not None and is_one_packet(frame):
        # `size` is that of the VM's own UDP segments. If they look like tunnel headers, too, either reading could cross networks.
        offload, second = left_open(frame, size), datagram._replace(payload=payload[size : 2 * size])
        if offload is None or is_cut_fine(frame, offload) or arrival_of(datapath.tunnels, {}, second) is not None:
            arrival.port.rx_errors += 1
        else:
            _receive_inner(datapath, datagram, arrival, frame, offload, now=now)
        return
    starts = range(0, len(payload), size)
    if arrival is None or not all(payload.startswith(arrival.header, at, at + size) for at in starts):
        for at in starts:
            receive_datagram(datapath, datagram._replace(payload=payload[at : at + size], size=0), now)
        return
    frames = [payload[at + arrival.size : at + size] for at in starts]
    done = by_one_shortcut(datapath, datapath.inlets[arrival.port.name], frames, arrival.prefix, now)
    for frame, offload in coalesce(frames[done:]):
        _receive_inner(datapath, datagram, arrival, frame, offload, now=now)


def _receive_inner(
    datapath: Datapath, datagram: Datagram, arrival: Arrival, frame: bytes, offload: Offload | None, *, now: float
) -> None:
    """What a tunnel's datagrams contained."""
    port, got = arrival.port, arrival.got
    inlet = datapath.inlets[port.name]
    if len(frame) < SHORTEST_FRAME:
        port.rx_errors += 1
        return
    key = exact_key(frame) if arrival.is_steady else b""
    if key:
        key = arrival.prefix + key
        shortcut = inlet.shortcuts.get(key)
        if shortcut is not None and by_shortcut(datapath, shortcut, frame, offload, now):
            return
    if port.monitor is not None and liveness.hear(datapath.liveness, port.monitor, frame, got.key, now):
        port.rx_packets += 1
        return
    if inlet.courses and by_course(datapath, inlet, key, frame, offload, now=now):
        return
    packet = Packet(frame, 0, datapath.vlan_limit, offload)
    if offload is not None and not is_of(offload, frame, packet.flow[slot.NW_PROTO], packet.layers.l4):
        for whole in whole_frames(frame, offload):
            _receive_inner(datapath, datagram, arrival, whole, None, now=now)
        return
    flow = packet.flow
    encap.write_fields(flow, got, family=datagram.family, remote=datagram.remote, local=datagram.local)
    flow[slot.TUN_TOS], flow[slot.TUN_TTL] = datagram.tos, datagram.ttl
    if not encap.write_options(flow, got, arrival.bridge.tlv.values()) or not encap.take_congestion(flow, datagram.tos):
        port.rx_dropped += 1
        return
    port.rx_packets += 1
    port.rx_bytes += len(frame)
    _long_way(datapath, inlet, packet, Came(port, key, frame, arrival), now)


def _long_way(datapath: Datapath, inlet: Inlet, packet: Packet, came: Came, now: float) -> None:
    """Run a packet through the pipeline; packets like it get a shortcut or a course if possible."""
    datapath.trail = trail = Trail()
    enter(datapath, inlet.entrance or port_entrance(datapath, inlet), packet, now)
    datapath.trail = None
    carry.sweep(datapath)
    if trail.is_refused:
        return
    if came.key and trail.sent:
        carry.offer(datapath, came, trail, now)
    course.learn(datapath.shortcuts, datapath.changes, inlet.courses, came, trail)


def enter(datapath: Datapath, entrance: Entrance, packet: Packet, now: float, rounds: int = 0) -> None:
    """Process a packet at an entrance."""
    if rounds > MOST_ROUNDS:
        return
    flow = packet.flow
    state = entrance.state
    flow[:PIPELINE_END] = state.head
    flow[slot.REG0 : REGISTERS_END] = state.registers
    verdict = megaflow_cache.find(entrance.cache, flow)
    if verdict is None or (verdict.generation != datapath.changes.generation and not _holds(datapath, entrance.cache, packet, verdict)):
        verdict = _reach(datapath, entrance, packet, verdict, now)
        if verdict is None:
            return
    else:
        datapath.hits += 1
    count(datapath, verdict, packet.length, now)
    if datapath.trail is not None:
        datapath.trail.verdicts.append(verdict)
        datapath.trail.lengths.append(packet.length)
    carry_out(datapath, packet, verdict.ops, now, rounds)


def _holds(datapath: Datapath, known: Cache[Verdict], packet: Packet, verdict: Verdict) -> bool:
    """Whether the megaflow's dependencies are unchanged; if so its generation is updated, else it is removed."""
    if holds(datapath.changes, verdict.dependencies, verdict.generation):
        verdict.generation = datapath.changes.generation
        return True
    megaflow_cache.drop(known, packet.flow, verdict)
    return False


def _reach(datapath: Datapath, entrance: Entrance, packet: Packet, old: Verdict | None, now: float) -> Verdict | None:
    """Run the pipeline and cache the result, which continues the counters of an outdated megaflow with the same match."""
    datapath.misses += 1
    if entrance.state.bridge not in datapath.bridges:
        return None
    verdict, walk = translate(datapath, entrance.state, packet.flow, entrance.origin)
    log_upcall(datapath, Megaflow(entrance, verdict, packet.flow), walk, now)
    verdict.first_bytes = packet.length
    if old is not None and old.read == verdict.read:
        inherit(verdict, old)
    if entrance.cache.count >= megaflow_cache.MOST_VERDICTS:
        megaflow_cache.clear(entrance.cache)
    megaflow_cache.keep(entrance.cache, packet.flow, verdict.read, verdict)
    return verdict


def enter_once(datapath: Datapath, state: State, packet: Packet, now: float) -> None:
    """Process a packet that a controller sent or resumed. It has no datapath entrance, but its megaflow is cached for others like it."""
    if state.bridge not in datapath.bridges:
        return
    flow = packet.flow
    flow[:PIPELINE_END] = state.head
    flow[slot.REG0 : REGISTERS_END] = state.registers
    if len(datapath.side_entrances) >= MOST_SIDE_ENTRANCES:
        datapath.side_entrances.clear()
    known = datapath.side_entrances.setdefault(state, Cache())
    verdict = megaflow_cache.find(known, flow)
    if verdict is None or (verdict.generation != datapath.changes.generation and not _holds(datapath, known, packet, verdict)):
        if known.count >= MOST_SIDE_ENTRANCES:
            megaflow_cache.clear(known)
        verdict, _ = translate(datapath, state, flow)
        megaflow_cache.keep(known, flow, verdict.read, verdict)
    count(datapath, verdict, packet.length, now)
    carry_out(datapath, packet, verdict.ops, now)


def teach(datapath: Datapath, packet: Packet, ops: Sequence[Op], now: float) -> None:
    """Learn addresses and flows from a packet, and show it to controllers, without forwarding it."""
    for op in ops:
        if isinstance(op, Copy):
            teach(datapath, packet.copy(), op.ops, now)
        elif isinstance(op, LearnAddress | LearnRule | Assign | Reshape | Tell):
            _CARRY_OUT[type(op)](datapath, packet, op, now, 0)


def carry_out(datapath: Datapath, packet: Packet, ops: Sequence[Op], now: float, rounds: int = 0) -> None:
    """Carry out the operations of a megaflow, up to a commit that fails."""
    if datapath.trail is not None:
        datapath.trail.ops += ops
    try:
        if packet.flow[slot.NW_FRAG]:
            _carry_out_fragment(datapath, packet, ops, now, rounds)
            return
        for op in ops:
            if not _CARRY_OUT[type(op)](datapath, packet, op, now, rounds):
                return
    except CommitError:
        if datapath.trail is not None:
            datapath.trail.is_refused = True


def _carry_out_fragment(datapath: Datapath, packet: Packet, ops: Sequence[Op], now: float, rounds: int) -> None:
    """Carry out a megaflow's operations on a fragment, which waits for the others before connection tracking."""
    for number, op in enumerate(ops, 1):
        if isinstance(op, Track):
            for part in conntrack.track_fragment(datapath.conntrack, packet, op, tuple(ops[number:]), now):
                _leave_tracker(datapath, part.packet, part.how, now, rounds)
                _carry_out_fragment(datapath, part.packet, part.rest, now, rounds)
            return
        if not _CARRY_OUT[type(op)](datapath, packet, op, now, rounds):
            return


def send_own(datapath: Datapath, now: float, port: BridgePort, frame: bytes, oam: bool) -> None:
    """Send a frame of the switch itself, bypassing the tables."""
    if port.kind.is_device:
        count_sent(port, frame)
        datapath.effects.append(Transmit(port.name, frame))
    elif port.peer in datapath.patches and datapath.patches[port.peer][1].peer == port.name:
        count_sent(port, frame)
        receive_frame(datapath, port.peer, frame, now)
    elif port.tunnel is not None and port.tunnel.remote:
        config, remote = port.tunnel, port.tunnel.remote
        local, key = config.local or 0, config.out_key or 0
        op = Encapsulate(port, remote, local, config.family, key, (), oam)
        datapath.effects.extend(encap.datagrams(op, [frame]))


# One function per operation, which returns whether the remaining operations follow.


def _assign(datapath: Datapath, packet: Packet, op: Assign, now: float, rounds: int) -> bool:
    flow = packet.flow
    for at, keep, value in op.slots:
        flow[at] = flow[at] & keep | value
    return True


def _send(datapath: Datapath, packet: Packet, op: Send, now: float, rounds: int) -> bool:
    port, frame, offload = op.port, packet.frame, packet.offload
    if datapath.trail is not None:
        datapath.trail.sent, datapath.trail.is_open = frame, offload is not None
    if op.max_len or (offload is not None and packet.flow[slot.ETH_TYPE] in MPLS_TYPES):
        # The kernel does not segment frames with MPLS labels.
        for whole in packet.whole_frames():
            part = whole[: op.max_len or None]
            count_sent(port, part)
            datapath.effects.append(Transmit(port.name, part, queue=op.queue))
        return True
    count_sent(port, frame)
    datapath.effects.append(Transmit(port.name, frame, offload, op.queue))
    return True


def _encapsulate(datapath: Datapath, packet: Packet, op: Encapsulate, now: float, rounds: int) -> bool:
    frame, frames = packet.frame, packet.whole_frames()
    if datapath.trail is not None:
        datapath.trail.sent, datapath.trail.is_open = frame, packet.offload is not None
    datapath.effects.extend(encap.datagrams(op, [each[: op.max_len] for each in frames] if op.max_len else frames, now))
    return True


def _count(datapath: Datapath, packet: Packet, op: Count, now: float, rounds: int) -> bool:
    op.mirror.packets += 1
    op.mirror.bytes += packet.length
    return True


def _copy(datapath: Datapath, packet: Packet, op: Copy, now: float, rounds: int) -> bool:
    carry_out(datapath, packet.copy(), op.ops, now, rounds)
    return True


def _track(datapath: Datapath, packet: Packet, op: Track, now: float, rounds: int) -> bool:
    connection = conntrack.track(datapath.conntrack, packet, op, now)
    if datapath.trail is not None:
        datapath.trail.connections.append((connection, None if connection is None else connection.state))
        flow = packet.flow
        if connection is None:
            datapath.trail.unknown.append(key_of(flow, packet.frame, packet.layers, op.zone))
        datapath.trail.tracks.append((op, (flow[slot.CT_STATE], flow[slot.CT_MARK], flow[slot.CT_LABEL])))
    _leave_tracker(datapath, packet, op, now, rounds)
    return True


def _leave_tracker(datapath: Datapath, packet: Packet, op: Track, now: float, rounds: int) -> None:
    if op.then is not None:
        enter(datapath, op.then, packet if op.last else packet.copy(), now, rounds + 1)
    if not op.last:
        conntrack.forget(packet.flow)


def _untrack(datapath: Datapath, packet: Packet, op: Untrack, now: float, rounds: int) -> bool:
    conntrack.forget(packet.flow)
    return True


def _by_length(datapath: Datapath, packet: Packet, op: ByLength, now: float, rounds: int) -> bool:
    # As in Open vSwitch, the length is that of the IP packet with its Ethernet header; for a long frame, that of its segments.
    is_longer = packet.longest > op.length
    if datapath.trail is not None:
        datapath.trail.is_longer |= is_longer
    enter(datapath, op.longer if is_longer else op.other, packet.copy(), now, rounds + 1)
    return True


def _reshape(datapath: Datapath, packet: Packet, op: Reshape, now: float, rounds: int) -> bool:
    if op.shape is Shape.PUSH_VLAN:
        # A tag that the pipeline adds hides no headers from it.
        packet.vlan_limit = 2
    _SHAPES[op.shape](packet, op.eth_type)
    return True


def _recirculate(datapath: Datapath, packet: Packet, op: Recirculate, now: float, rounds: int) -> bool:
    enter(datapath, op.then, packet.copy(), now, rounds + 1)
    return True


def _to_bfd(datapath: Datapath, packet: Packet, op: ToBfd, now: float, rounds: int) -> bool:
    liveness.hear(datapath.liveness, op.monitor, packet.frame, 0, now)
    return True


def _shorten_timeouts(datapath: Datapath, packet: Packet, op: ShortenTimeouts, now: float, rounds: int) -> bool:
    shorten_timeouts(datapath, op)
    return True


_SHAPES: dict[Shape, Callable[[Packet, int], None]] = {
    Shape.PUSH_VLAN: Packet.push_vlan,
    Shape.POP_VLAN: lambda packet, eth_type: packet.pop_vlan(),
    Shape.PUSH_MPLS: Packet.push_mpls,
    Shape.POP_MPLS: Packet.pop_mpls,
    Shape.ADD_MPLS: Packet.add_mpls,
    Shape.STRIP_MPLS: lambda packet, eth_type: packet.strip_mpls(),
}


def _police(datapath: Datapath, packet: Packet, op: Police, now: float, rounds: int) -> bool:
    return admits(op.meter, packet.length, now)


def _tell(datapath: Datapath, packet: Packet, op: Tell, now: float, rounds: int) -> bool:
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
            datapath.packet_ins.append(Punt(op, frame, metadata))
    return True


_TOLD = (*range(slot.TUN_ID, slot.TUN_FLAGS + 1), slot.TUN_GBP_ID, slot.TUN_GBP_FLAGS, *range(slot.CT_STATE, slot.CT_TP_DST + 1))


def _learn_rule(datapath: Datapath, packet: Packet, op: LearnRule, now: float, rounds: int) -> bool:
    learn_rule(datapath, op.bridge, op.rule, limit=op.limit, now=now)
    return True


def _learn_address(datapath: Datapath, packet: Packet, op: LearnAddress, now: float, rounds: int) -> bool:
    macs, key = op.bridge.macs, (op.vlan, op.address)
    news = mac_learning.learn(macs, *key, op.port, now=now)
    if op.hold and mac_learning.hold(macs, *key, now):
        news = (*news, key)
    for changed in news:
        touch(datapath.changes, mac_of(op.bridge, *changed))
    return True


CarryOut = Callable[[Datapath, Packet, Any, float, int], bool]
_CARRY_OUT: dict[type[object], CarryOut] = {
    Assign: _assign,
    Send: _send,
    Encapsulate: _encapsulate,
    Copy: _copy,
    Count: _count,
    Track: _track,
    Untrack: _untrack,
    ByLength: _by_length,
    Reshape: _reshape,
    ToBfd: _to_bfd,
    SlowPath: lambda datapath, packet, op, now, rounds: True,
    Recirculate: _recirculate,
    ShortenTimeouts: _shorten_timeouts,
    Police: _police,
    Tell: _tell,
    LearnRule: _learn_rule,
    LearnAddress: _learn_address,
}
