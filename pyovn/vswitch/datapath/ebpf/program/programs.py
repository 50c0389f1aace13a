"""The entry point of the eBPF program, which receives frames from devices."""

from __future__ import annotations

from pyovn.ebpf.language import PerCpu, clear, coarse_ns, separate, sizeof, swap16
from pyovn.vswitch.datapath.ebpf.program import encap, fragments, offloads, tunnel_devices
from pyovn.vswitch.datapath.ebpf.program.actions import make_upcall, recirculate, step
from pyovn.vswitch.datapath.ebpf.program.connections import NOWHERE
from pyovn.vswitch.datapath.ebpf.program.counters import GO_ON, REDIRECT, REDIRECT_NEIGHBOR, STOP, Reason, drop
from pyovn.vswitch.datapath.ebpf.program.flow_table import look_up
from pyovn.vswitch.datapath.ebpf.program.headers import Ethernet
from pyovn.vswitch.datapath.ebpf.program.key import Key, Packet
from pyovn.vswitch.datapath.ebpf.program.parse import parse
from pyovn.vswitch.datapath.ebpf.program.settings import (
    DEVICES,
    FILTERED_PORT,
    IP_UNDERLAY,
    MACVLAN_PORT,
    SETTINGS,
    SHARED_PORT,
    TUNNEL_DEVICE,
    UNDERLAY,
    UPCALL_TAP,
    Device,
)
from pyovn.vswitch.datapath.ebpf.program.skb import NEXT_PROGRAM, SHOT, Skb, redirect, redirect_neigh
from pyovn.vswitch.datapath.ebpf.program.upcall import EXECUTIONS

# A packet gets at most `_ROUNDS` × `_STEPS` actions.
#
# The verifier walks every iteration of a loop. With nested loops in two BPF subprograms, it walks only the sum of the
# two counts.
_ROUNDS = 128
_STEPS = 64

_VLAN_ID = 0xFFF
_PACKET_OTHERHOST = 3
_PACKET = PerCpu("packet", Packet, 1)


def receive(skb: Skb) -> int:
    """The entry point.

    No frame that arrives at a port reaches the host's own stack, except as its upper devices need.
    """
    packet = _PACKET[0]
    if packet.is_going_up:
        return NEXT_PROGRAM
    role = DEVICES.get(Device(skb.ingress_ifindex))
    # The two ifindexes differ only at the egress of the upcall TAP device, to which nftables forwards the frames of
    # ports with other tools' filters, and to which `_share` and `offloads` send copies.
    is_late = skb.ifindex != skb.ingress_ifindex
    if is_late and offloads.answer_trial(skb):
        return SHOT
    if role is None:
        return SHOT if is_late else NEXT_PROGRAM
    if role.kind in (SHARED_PORT, MACVLAN_PORT):
        if not is_late:
            return _share(skb, role.kind)
    elif (role.kind == FILTERED_PORT) != is_late:
        return SHOT if is_late else NEXT_PROGRAM
    _reset(packet)
    outcome = _resume(skb, packet) if role.kind == UPCALL_TAP else _arrive(skb, packet, role.kind, role.port)
    if outcome == GO_ON:
        outcome = _rounds(skb, packet)
    if packet.datagram != NOWHERE:
        fragments.release(packet)
    if outcome == REDIRECT:
        return redirect(packet.device, 0)
    if outcome == REDIRECT_NEIGHBOR:
        return redirect_neigh(packet.device, 0, 0, 0)
    return NEXT_PROGRAM if outcome == NEXT_PROGRAM else SHOT


def _share(skb: Skb, kind: int) -> int:
    """Leave a frame to the port's upper devices, and send a copy through the datapath."""
    if not _is_for_vlan_device(skb):
        skb.clone_redirect(SETTINGS[0].upcall_tap, 0)
        if kind == MACVLAN_PORT:
            skb.change_type(_PACKET_OTHERHOST)
    return NEXT_PROGRAM


def _is_for_vlan_device(skb: Skb) -> bool:
    if not skb.vlan_present:
        return False
    return DEVICES.get(Device(skb.ifindex, swap16(skb.vlan_proto) << 16 | skb.vlan_tci & _VLAN_ID)) is not None


def _arrive(skb: Skb, packet: Packet, kind: int, port: int) -> int:
    key = packet.current.key
    key.pkt_mark = skb.mark
    if kind in (UNDERLAY, IP_UNDERLAY):
        link_size = sizeof(Ethernet) if kind == UNDERLAY else 0
        if encap.parse_tunnel(skb, packet, link_size):
            return _admit(skb, packet)
        return NEXT_PROGRAM
    if _is_for_vlan_device(skb):
        return NEXT_PROGRAM
    if kind == TUNNEL_DEVICE and not tunnel_devices.read_outer(skb, packet):
        return drop(Reason.DROP_TUNNEL_OPTIONS)
    key.in_port = port
    return _admit(skb, packet) if parse(skb, packet) else drop(Reason.DROP_RUNT)


def _admit(skb: Skb, packet: Packet) -> int:
    """Start the first pass of a frame from a port or a tunnel, unless its offloads could still change its headers."""
    result = offloads.check(skb, packet)
    if result == offloads.HARMLESS:
        return _begin(skb, packet)
    if result == offloads.INVALID:
        return drop(Reason.DROP_OFFLOAD)
    packet.current.key.generation = SETTINGS[0].generation
    make_upcall(skb, packet, Reason.UPCALL_OFFLOAD, 0)
    return STOP


def _reset(packet: Packet) -> None:
    packet.now = coarse_ns()
    packet.forks = 0
    packet.datagram = NOWHERE
    packet.cut_at = 0
    packet.is_single = False
    packet.validity = 0
    packet.has_share = False
    clear(packet.layers)
    clear(packet.current)


def _begin(skb: Skb, packet: Packet) -> int:
    """Start a packet's first pass through the flow table."""
    settings = SETTINGS[0]
    if settings.inherited_generation:
        packet.current.key.generation = settings.inherited_generation
        if look_up(packet):
            return GO_ON
    packet.current.key.generation = settings.generation
    return recirculate(skb, packet)


@separate
def _resume(skb: Skb, packet: Packet) -> int:
    """Start processing a frame that ovs-vswitchd has injected through the upcall TAP device."""
    ticket = EXECUTIONS[skb.vlan_tci]
    if not skb.vlan_present or skb.vlan_pop() or not parse(skb, packet):
        return STOP
    _take_metadata(packet.current.key, ticket.branch.key)
    packet.current.mru = ticket.branch.mru
    packet.current.action = ticket.branch.action
    packet.is_single = ticket.reason
    if packet.current.action:
        return GO_ON
    return recirculate(skb, packet) if packet.current.key.recirc_id else _begin(skb, packet)


def _take_metadata(key: Key, given: Key) -> None:
    key.in_port = given.in_port
    key.recirc_id = given.recirc_id
    key.generation = given.generation
    key.dp_hash = given.dp_hash
    key.pkt_mark = given.pkt_mark
    key.ct = given.ct
    key.tunnel = given.tunnel


def _rounds(skb: Skb, packet: Packet) -> int:
    for _ in range(_ROUNDS):
        outcome = _steps(skb, packet)
        if outcome != GO_ON:
            return outcome
    return drop(Reason.DROP_TOO_MANY_ACTIONS)


@separate
def _steps(skb: Skb, packet: Packet) -> int:
    for _ in range(_STEPS):
        outcome = step(skb, packet)
        if outcome != GO_ON and (outcome != STOP or not _next_copy(packet)):
            return outcome
    return GO_ON


@separate
def _next_copy(packet: Packet) -> bool:
    if not packet.forks:
        return False
    packet.forks -= 1
    packet.current = packet.waiting[packet.forks]
    return True
