"""The two programs: `receive` at the ingress of devices, and `sweep`, which the daemon runs."""

from __future__ import annotations

from pyovn.ebpf.language import Array, PerCpu, Struct, clear, coarse_ns, i64, separate
from pyovn.kernel_datapath import connections, encap
from pyovn.kernel_datapath.actions import recirculate, step
from pyovn.kernel_datapath.counters import GO_ON, REDIRECT, REDIRECT_NEIGHBOR, STOP, Reason, drop
from pyovn.kernel_datapath.flow_table import look_up
from pyovn.kernel_datapath.key import Key, Packet
from pyovn.kernel_datapath.parse import parse
from pyovn.kernel_datapath.settings import DEVICES, SETTINGS, UNDERLAY, UPLINK, Device
from pyovn.kernel_datapath.skb import NEXT_PROGRAM, SHOT, Skb, redirect, redirect_neigh
from pyovn.kernel_datapath.upcall import EXECUTIONS

_ROUNDS, _STEPS = 128, 64
"""A packet gets so many actions. The verifier walks every round of a loop; for loops in two functions, its work adds up while the rounds
multiply."""
_PACKET = PerCpu("packet", Packet, 1)


def receive(skb: Skb) -> int:
    """Nothing that comes in by a port reaches the host's own stack."""
    role = DEVICES.get(Device(skb.ifindex))
    if role is None:
        return NEXT_PROGRAM
    packet = _PACKET[0]
    _reset(packet)
    outcome = _resume(skb, packet) if role.kind == UPLINK else _arrive(skb, packet, role.kind, role.port)
    if outcome == GO_ON:
        outcome = _rounds(skb, packet)
    if outcome == REDIRECT:
        return redirect(packet.device, 0)
    if outcome == REDIRECT_NEIGHBOR:
        return redirect_neigh(packet.device, 0, 0, 0)
    return NEXT_PROGRAM if outcome == NEXT_PROGRAM else SHOT


def _arrive(skb: Skb, packet: Packet, kind: int, port: int) -> int:
    key = packet.current.key
    key.pkt_mark = skb.mark
    if kind == UNDERLAY:
        return _begin(skb, packet) if encap.parse_tunnel(skb, packet) else NEXT_PROGRAM
    key.in_port = port
    return _begin(skb, packet) if parse(skb, packet) else drop(Reason.DROP_RUNT)


def _reset(packet: Packet) -> None:
    packet.now = coarse_ns()
    packet.forks = 0
    packet.is_single = False
    clear(packet.layers)
    clear(packet.current)


@separate
def _begin(skb: Skb, packet: Packet) -> int:
    """The first pass."""
    settings = SETTINGS[0]
    if settings.inherited_generation:
        packet.current.key.generation = settings.inherited_generation
        if look_up(packet):
            return GO_ON
    packet.current.key.generation = settings.generation
    return recirculate(skb, packet)


@separate
def _resume(skb: Skb, packet: Packet) -> int:
    """Take a frame from the daemon."""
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


ROW = 64
SWEPT_AT_ONCE = ROW * ROW
ALL_ZONES = -1


class Sweep(Struct):
    """Which connections `sweep` ends: those in some slots and a zone that expire until a time."""

    first: i64
    last: i64
    zone: i64
    until: i64


SWEEP = Array("sweep", Sweep, 1)


def sweep(skb: Skb) -> int:
    """Keeps the zones' counts fresh, and flushes. Finding room for a new connection does not depend on it."""
    request = SWEEP[0]
    now = coarse_ns()
    for row in range(ROW):
        _sweep_row(request, request.first + row * ROW, now)
    return 0


@separate
def _sweep_row(request: Sweep, first: int, now: int) -> None:
    for column in range(ROW):
        if first + column > request.last:
            break
        connection = connections.CONNECTIONS[first + column]
        if connection.exists and connection.state.value <= request.until:
            _sweep_slot(request, first + column, now)


@separate
def _sweep_slot(request: Sweep, slot: int, now: int) -> None:
    connection = connections.CONNECTIONS[slot]
    # A packet may renew the connection meanwhile.
    for _ in range(4):
        state = connection.state.value
        is_meant = request.zone == ALL_ZONES or request.zone == connection.tuples[connections.ORIGINAL].zone
        if state > request.until or not connection.exists or not is_meant or connections.end(slot, state, now):
            break
