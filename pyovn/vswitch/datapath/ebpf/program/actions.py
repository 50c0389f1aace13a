"""The actions of flows.

Each action holds the index of the next, so a flow's actions form a tree in one array. Index 0 ends the current copy of
the packet.
"""

from __future__ import annotations

from enum import IntEnum, auto
from typing import Annotated

from pyovn.ebpf.language import Array, Struct, clear, i64, random32, separate, sizeof, u32, view
from pyovn.packet.slot import VLAN_PRESENT
from pyovn.vswitch.datapath.ebpf.program import choice, encap, fragments, tunnel_devices
from pyovn.vswitch.datapath.ebpf.program.connections import NOWHERE
from pyovn.vswitch.datapath.ebpf.program.conntrack import Ct, track
from pyovn.vswitch.datapath.ebpf.program.counters import (
    AGAIN,
    GO_ON,
    REDIRECT,
    REDIRECT_NEIGHBOR,
    STOP,
    Reason,
    count,
    drop,
)
from pyovn.vswitch.datapath.ebpf.program.encap import Encap, Path
from pyovn.vswitch.datapath.ebpf.program.flow_table import look_up
from pyovn.vswitch.datapath.ebpf.program.headers import Ethernet
from pyovn.vswitch.datapath.ebpf.program.index import NUMBER, mix
from pyovn.vswitch.datapath.ebpf.program.key import MAX_FORKS, Headers, Key, Packet, Tag, Words
from pyovn.vswitch.datapath.ebpf.program.meter import METERS, admits
from pyovn.vswitch.datapath.ebpf.program.parse import parse_again
from pyovn.vswitch.datapath.ebpf.program.rewrite import lacks_sctp_ports, retag, rewrite, size_of_tags
from pyovn.vswitch.datapath.ebpf.program.settings import BY_DAEMON, PORTS, SETTINGS
from pyovn.vswitch.datapath.ebpf.program.skb import Skb
from pyovn.vswitch.datapath.ebpf.program.tuples import has_ports
from pyovn.vswitch.datapath.ebpf.program.upcall import divert, send_up
from pyovn.vswitch.datapath.ebpf.program.validation import validate

MAX_ACTIONS = 1 << 17
CHANGES = 4
FIRST_SOURCE_PORT = 32768
SOURCE_PORTS = 28233
_MIN_MTU = 576
"""A datagram of up to this size fits any path, so its path MTU is not checked."""


class Kind(IntEnum):
    """The kinds of actions. The docstring of each kind explains `Action.number` and `Action.other`."""

    SET = 1
    """`number` is the number of changes to the key."""
    RECIRC = auto()
    """`number` is the recirculation id."""
    CT = auto()
    CT_CLEAR = auto()
    OUTPUT = auto()
    """`number` is the output port, and `other` the skb priority that selects the device's queue."""
    TUNNEL = auto()
    """`number` is the tunnel port, and `other` the skb priority."""
    HASH = auto()
    """`number` is the hash basis."""
    CLONE = auto()
    """A copy of the packet executes the actions at index `other` first."""
    CHECK_PKT_LEN = auto()
    """A packet longer than `number` bytes continues at action `other`."""
    METER = auto()
    """`number` is the meter. A packet that exceeds it is dropped or, if `other` is set, skips the next action."""
    USERSPACE = auto()
    """`number` is the userdata. A packet is skipped with probability `other` / 2**32, which implements sampling."""
    PUSH_VLAN = auto()
    """`number` holds the tag's TPID and TCI."""
    POP_VLAN = auto()
    PROTOCOL = auto()
    """An urgent upcall for BFD, LACP or STP. `number` is the userdata."""
    HASH_FIELDS = auto()
    """`number` is the number of fields to hash; see `choice`."""
    DRAW = auto()
    """`number` is the number of buckets in this step; see `choice`."""


class Change(Struct):
    """A change of one word of the key."""

    word: i64
    keep: i64
    value: i64


class Changes(Struct):
    """The arguments of SET."""

    at: Annotated[list[Change], CHANGES]


class Action(Struct):
    """One encoded action. `next` is the index of the following action."""

    kind: u32
    next: u32
    other: u32
    number: u32
    arguments: Changes
    """The arguments of SET. Other kinds read this memory as a `Ct`, an `Encap`, or the arguments of `choice`."""


ACTIONS = Array("actions", Action, MAX_ACTIONS)


def step(skb: Skb, packet: Packet) -> int:
    """Execute the next action of the packet's current copy. Returns an outcome as defined in `counters`."""
    index = packet.current.action
    if not index:
        return STOP
    action = ACTIONS[index]
    packet.current.action = 0 if packet.is_single else action.next
    kind = action.kind
    if kind == Kind.SET:
        _set(view(packet.current.key, Words), action)
        return GO_ON
    if kind == Kind.RECIRC:
        packet.current.key.recirc_id = action.number
        return recirculate(skb, packet)
    if kind == Kind.CT:
        ct = view(action.arguments, Ct)
        is_gathered = packet.current.key.frag != 0 and SETTINGS[0].gathered_families >> packet.wire.ends.family & 1 != 0
        if not (is_gathered or packet.validity):
            validate(skb, packet)
        outcome = _reassemble(skb, packet, ct.zone, index) if is_gathered else track(skb, packet, ct)
        if outcome != AGAIN:
            return outcome
        packet.current.action = index
        return GO_ON
    if kind in (Kind.OUTPUT, Kind.TUNNEL):
        return (
            _output_fragment(skb, packet, action, index) if packet.current.mru else _output(skb, packet, action, index)
        )
    return _rare_step(skb, packet, action, index)


@separate
def _rare_step(skb: Skb, packet: Packet, action: Action, index: int) -> int:
    key = packet.current.key
    kind = action.kind
    if kind == Kind.CT_CLEAR:
        clear(key.ct)
    elif kind == Kind.HASH:
        key.dp_hash = max(hash_of(key, action.number), 1)
    elif kind == Kind.HASH_FIELDS:
        choice.hash_fields(choice.SCRATCH[0], key, view(action.arguments, choice.Fields), action.number)
    elif kind == Kind.DRAW:
        choice.draw(choice.SCRATCH[0], key, view(action.arguments, choice.Buckets), action.number)
    elif kind == Kind.CLONE:
        if packet.forks >= MAX_FORKS:
            return drop(Reason.DROP_TOO_MANY_COPIES)
        packet.waiting[packet.forks] = packet.current
        packet.forks += 1
        packet.current.action = action.other
    elif kind == Kind.CHECK_PKT_LEN:
        if _longest(skb, packet) > action.number:
            packet.current.action = action.other
    elif kind == Kind.METER:
        if not admits(METERS[action.number], packet.length):
            count(Reason.DROP_METER)
            packet.current.action = ACTIONS[action.next].next if action.other else 0
    elif kind in (Kind.USERSPACE, Kind.PROTOCOL):
        if random32() >= action.other:
            make_upcall(
                skb, packet, Reason.UPCALL_USERSPACE if kind == Kind.USERSPACE else Reason.UPCALL_PROTOCOL, index
            )
    elif kind == Kind.PUSH_VLAN:
        return _push_vlan(key.headers, action.number)
    elif kind == Kind.POP_VLAN:
        key.headers.outer_tag = key.headers.inner_tag
        clear(key.headers.inner_tag)
    return GO_ON


def recirculate(skb: Skb, packet: Packet) -> int:
    """Look up the packet's flow and continue with its actions. On a miss, send the packet to ovs-vswitchd."""
    if look_up(packet):
        return GO_ON
    if packet.current.key.generation != SETTINGS[0].generation:
        return drop(Reason.DROP_INHERITED_MISS)
    make_upcall(skb, packet, Reason.UPCALL_MISS, 0)
    return STOP


def _set(key: Words, action: Action) -> None:
    for position in range(CHANGES):
        if position >= action.number:
            break
        change = action.arguments.at[position]
        key.at[change.word] = key.at[change.word] & change.keep | change.value


def _push_vlan(headers: Headers, tag: int) -> int:
    if headers.inner_tag.tci & VLAN_PRESENT:
        return drop(Reason.DROP_TOO_MANY_TAGS)
    headers.inner_tag = headers.outer_tag
    headers.outer_tag = Tag(tag >> 16, tag | VLAN_PRESENT)
    return GO_ON


def hash_of(key: Key, basis: int) -> int:
    """A 32-bit hash that is the same for all packets of a connection, in both directions."""
    ends = key.headers.ends
    # Hash fragments without ports, because only the first fragment has them.
    with_ports = has_ports(ends.protocol) and not key.frag
    source = mix(mix(mix(basis, ends.src.high), ends.src.middle), ends.src.low << 16 | ends.sport * with_ports)
    target = mix(mix(mix(basis, ends.dst.high), ends.dst.middle), ends.dst.low << 16 | ends.dport * with_ports)
    return mix((source >> 1) + (target >> 1), ends.protocol) & NUMBER


def _longest(skb: Skb, packet: Packet) -> int:
    """The longest frame that the packet becomes on the wire: the frame itself, a GSO segment, or a fragment of a
    reassembled packet.
    """
    layers = packet.layers
    tags = size_of_tags(packet.current.key.headers)
    if packet.current.mru:
        return sizeof(Ethernet) + tags + packet.current.mru
    length = skb.length - layers.l2 - max(size_of_tags(packet.wire) - sizeof(Tag), 0) + tags
    return min(length, sizeof(Ethernet) + tags + layers.payload + skb.gso_size) if skb.gso_size else length


def _finish_frame(skb: Skb, packet: Packet) -> bool:
    """Rewrite the frame so that it agrees with the key."""
    old = packet.wire
    new = packet.current.key.headers
    if (packet.layers.l2 and not encap.decapsulate(skb, packet)) or not rewrite(skb, packet):
        return False
    return (old.outer_tag == new.outer_tag and old.inner_tag == new.inner_tag) or retag(skb, packet)


@separate
def make_upcall(skb: Skb, packet: Packet, reason: int, index: int) -> int:
    """Send a copy of the packet to ovs-vswitchd. `index` is the action that asks for this, or 0."""
    if not _finish_frame(skb, packet):
        return drop(Reason.DROP_REWRITE_FAILED)
    if reason != Reason.UPCALL_PROTOCOL or not divert(skb, packet, ACTIONS[index].number):
        send_up(skb, packet, reason, index)
    return GO_ON


@separate
def _reassemble(skb: Skb, packet: Packet, zone: int, index: int) -> int:
    """Add a fragment to its datagram.

    Returns AGAIN if the packet is now reassembled, or if the action must be retried.
    """
    if not _finish_frame(skb, packet):
        return drop(Reason.DROP_REWRITE_FAILED)
    outcome = fragments.gather(skb, packet, zone)
    if outcome != GO_ON:
        return outcome
    # Continue in the kernel only if no pending copy needs the unchanged frame, and the transport header lies well
    # within the first `fragments.HEAD` bytes.
    if (
        not packet.forks
        and fragments.become_head(skb, packet)
        and parse_again(skb, packet)
        and 0 < packet.layers.l4 <= fragments.HEAD // 2
    ):
        return AGAIN
    packet.layers.rest = fragments.size_of(packet)
    send_up(skb, packet, Reason.UPCALL_FRAGMENT, index)
    packet.layers.rest = 0
    fragments.release(packet)
    return STOP


@separate
def _output_fragment(skb: Skb, packet: Packet, action: Action, index: int) -> int:
    """Output a reassembled packet, one fragment per call.

    ovs-vswitchd fragments the packet instead if the packet has no reassembly buffer, or if its SCTP checksum must be
    recomputed.
    """
    if not packet.cut_at:
        if packet.datagram == NOWHERE or lacks_sctp_ports(packet):
            return make_upcall(skb, packet, Reason.UPCALL_REFRAGMENT, index)
        if not _finish_frame(skb, packet) or not fragments.keep_head(skb, packet):
            return drop(Reason.DROP_REWRITE_FAILED)
    is_cut = fragments.become_fragment(skb, packet)
    if packet.cut_at:
        packet.current.action = index
    outcome = _output(skb, packet, action, index) if is_cut else drop(Reason.DROP_REWRITE_FAILED)
    if outcome == STOP:
        packet.cut_at = 0
    if packet.cut_at or _is_last(packet) or fragments.become_head(skb, packet):
        return outcome
    packet.forks = 0
    return drop(Reason.DROP_REWRITE_FAILED)


@separate
def _output(skb: Skb, packet: Packet, action: Action, index: int) -> int:
    if lacks_sctp_ports(packet):
        return make_upcall(skb, packet, Reason.UPCALL_SCTP_CHECKSUM, index)
    skb.mark = packet.current.key.pkt_mark
    skb.priority = action.other
    port = PORTS[action.number]
    if action.kind == Kind.TUNNEL:
        outcome = _tunnel(skb, packet, view(action.arguments, Encap), port.ifindex)
        return make_upcall(skb, packet, Reason.UPCALL_TUNNEL, index) if outcome == AGAIN else outcome
    if port.ifindex == BY_DAEMON:
        return make_upcall(skb, packet, Reason.UPCALL_TAP, index)
    if not port.ifindex:
        count(Reason.DROP_NO_PORT)
        return GO_ON
    if not _finish_frame(skb, packet):
        return drop(Reason.DROP_REWRITE_FAILED)
    if skb.length > sizeof(Ethernet) + sizeof(Tag) + port.mtu and not skb.gso_size:
        port.too_long.total.add(1)
        port.too_long_octets.total.add(packet.length)
        count(Reason.DROP_TOO_LONG)
        return GO_ON
    return _send(skb, packet, port.ifindex)


def _is_last(packet: Packet) -> bool:
    return not packet.current.action and not packet.forks


def _send(skb: Skb, packet: Packet, ifindex: int) -> int:
    if _is_last(packet):
        packet.device = ifindex
        return REDIRECT
    skb.clone_redirect(ifindex, 0)
    return GO_ON


def _tunnel(skb: Skb, packet: Packet, how: Encap, device: int) -> int:
    """Output to a tunnel.

    Returns AGAIN if ovs-vswitchd must send the frame, or must tell the sender that the frame is too long.
    """
    length = _longest(skb, packet) + encap.overhead(how) - sizeof(Ethernet)
    if device and how.ends.family and (length <= _MIN_MTU or how.may_fragment):
        return _by_device(skb, packet, how, device)
    path = encap.PATHS.get(how.ends)
    if path is None or length > path.mtu:
        return AGAIN
    if device:
        return _by_device(skb, packet, how, device)
    return REDIRECT_NEIGHBOR if _encapsulate(skb, packet, how, path) else AGAIN


@separate
def _by_device(skb: Skb, packet: Packet, how: Encap, device: int) -> int:
    if _finish_frame(skb, packet) and tunnel_devices.write_outer(skb, packet, how):
        return _send(skb, packet, device)
    return AGAIN


def _encapsulate(skb: Skb, packet: Packet, how: Encap, path: Path) -> bool:
    """Encapsulate and send a frame; returns success.

    Only the last action can do this, because the kernel resolves the next hop only for the original frame, not for a
    clone.
    """
    key = packet.current.key
    if how.needs_host or not path.ifindex or not _is_last(packet):
        return False
    if not packet.wire.ends.family or packet.layers.l3 != sizeof(Ethernet) or size_of_tags(key.headers):
        return False
    if not rewrite(skb, packet) or (size_of_tags(packet.wire) and not retag(skb, packet)):
        return False
    packet.device = path.ifindex
    return encap.encapsulate(skb, packet, how, path.src, FIRST_SOURCE_PORT + hash_of(key, 0) % SOURCE_PORTS)
