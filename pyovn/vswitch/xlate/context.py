"""The state of a packet in the pipeline while a megaflow is made: its fields, which of them were read, and the remaining actions.

Every read of a field is recorded here, except for bits that the pipeline has written itself, which are constants.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import Enum
from functools import cache
from typing import Any, NamedTuple, TypeAlias

from pyovn.openflow import ports
from pyovn.openflow.action import Action, Actions
from pyovn.openflow.fields import Field, Subfield, read_bits
from pyovn.openflow.message import PacketInReason
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, Flow
from pyovn.vswitch.conntrack.table import TRACKED
from pyovn.vswitch.datapath.actions import Clone, DpAction, Recirc, SetFields, Userspace, leaves_as_it_is, without_final_copy
from pyovn.vswitch.datapath.megaflow import Learning
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.bits import PIPELINE_END, REGISTERS_END, Masks, is_pipeline, unpacked
from pyovn.vswitch.model.bridge import Bridge, Mirror
from pyovn.vswitch.model.changes import Dependency
from pyovn.vswitch.model.classifier import Classifier, Partition
from pyovn.vswitch.model.frozen_state import (
    FrozenState,
    Todo,
    clear_tunnel,
    fresh_state,
    head_of,
    is_header,
    is_tunnel,
    thaw,
)
from pyovn.vswitch.model.ofproto import Ofproto, recirc_point, with_userdata
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.model.rule import Rule, Tally

MAX_DEPTH = 64
MAX_RESUBMITS = 4096
"""Maximum depth and number of look-ups for one packet; it is dropped if it exceeds them. These limits are against loops."""
WIDE, RESUBMITS_PER_COPY, MAX_COPIES = 32, 32, 8192
"""A flow with more than `WIDE` actions, or a group with that many buckets, copies packets to many ports. On a packet's first visit, each
action or bucket raises the look-up limit, for at most `MAX_COPIES` actions and buckets in total."""

MAX_PUSHES = 65536 // 5
"""The number of registers that fit on Open vSwitch's stack."""


class Excess(Enum):
    """The limits of the pipeline, each with its two texts in traces."""

    DEPTH = "Recursion too deep", f"over max translation depth {MAX_DEPTH}"
    RESUBMITS = "Too many resubmits", f"over {MAX_RESUBMITS} resubmit actions"
    STACK = "Stack too deep", "resubmits yielded over 64 kB of stack"


Step: TypeAlias = tuple[Callable[["Xlate", Any, "ActionFrame"], None], Any, int]
"""A function, its argument, and the index of the action that follows it."""


@dataclass(slots=True, eq=False)
class ActionFrame:
    """An action list being carried out."""

    actions: Actions
    at: int = 0
    table: int = 0
    cookie: int = 0
    depth: int = 0
    explain_depth: int = 0
    reason: int = PacketInReason.ACTION
    rule: Rule | None = None
    """The flow that has these actions."""
    steps: Sequence[Step] = ()
    """The actions in their prepared form, if they have one (`shortcuts.py`)."""

    def nested(self, actions: Actions) -> ActionFrame:
        """The frame for an action list within one of these actions."""
        return ActionFrame(actions, 0, self.table, self.cookie, self.depth + 1, self.explain_depth, self.reason, self.rule)


class Hit(NamedTuple):
    """A look-up, for traces: depth, position, and the flow found."""

    depth: int
    table: int
    rule: Rule | None
    otherwise: str = "No match."


class Did(NamedTuple):
    """An action, for traces."""

    depth: int
    action: Action


class Remark(NamedTuple):
    """A comment on an action, for traces."""

    depth: int
    text: str


class Branch(NamedTuple):
    """The beginning of a bridge or a bucket, for traces."""

    depth: int
    title: str
    is_bridge: bool = False


TraceEvent: TypeAlias = Hit | Did | Remark | Branch


@dataclass(slots=True, eq=False)
class Xlate:
    """The state of a packet in the pipeline."""

    ofproto: Ofproto
    bridge: Bridge
    flow: Flow
    known: Masks
    wildcards: Masks
    frames: list[ActionFrame] = field(default_factory=list)
    pending: dict[int, int] = field(default_factory=dict)
    """Written bits that are not yet part of an action, by slot."""
    tunnel: dict[int, int] = field(default_factory=dict)
    """The written bits of tunnel fields, by slot."""
    actions: list[DpAction] = field(default_factory=list)
    learning: list[Learning] = field(default_factory=list)
    rules: list[Rule] = field(default_factory=list)
    dependencies: set[Dependency] = field(default_factory=set)
    partitions: list[Partition] = field(default_factory=list)
    missed: list[Classifier] = field(default_factory=list)
    writes: list[int] = field(default_factory=list)
    """See `Megaflow`."""
    stack: list[tuple[int, int]] = field(default_factory=list)
    """The (value, bits) of `push`."""
    action_set: list[Action] = field(default_factory=list)
    tracked: bool = False
    was_tracked: bool = False
    """Whether the packet came from connection tracking to this pass."""
    tunnelled: bool = False
    mirrored: set[str] = field(default_factory=set)
    """The mirrors of this bridge that already have the packet."""
    hashed: bool = False
    is_new: bool = False
    """See `FrozenState`."""
    is_slow: bool = False
    budget: int = MAX_RESUBMITS
    """The number of look-ups that are still allowed."""
    copiers: dict[object, int] = field(default_factory=dict)
    """The wide flows and groups that have added to the budget, with their numbers of copies."""
    may_be_translated: bool = False
    """Whether NAT in this pass may have given the packet other addresses and ports than `flow` has."""
    failed: Excess | None = None
    """The limit that was exceeded: the packet is dropped."""
    warning: str = ""
    """A mistake in the flows, for the log."""
    is_unparsed: bool = False
    """Whether the last MPLS label was removed, so that the headers behind it are unknown."""
    origin: BridgePort | None = None
    """The port that received the packet."""
    tallies: list[Tally | Mirror] = field(default_factory=list)
    patches: list[tuple[BridgePort, BridgePort]] = field(default_factory=list)
    events: list[TraceEvent] | None = None
    explain_depth: int = 0


def begin(ofproto: Ofproto, state: FrozenState, packet_flow: Flow, *, explain: bool = False) -> Xlate:
    """Start at a recirculation point; `packet_flow` is copied."""
    flow = packet_flow.copy()
    thaw(flow, state)
    known = _constants(state.tracked or state.from_host, state.tunnelled).copy()
    xlate = Xlate(ofproto, ofproto.bridges[state.bridge], flow, known, [0] * slot.SLOTS)
    # The meaning of other slots depends on these.
    xlate.wildcards[slot.ETH_TYPE] = 0xFFFF
    if flow[slot.ETH_TYPE] in (ETH_IPV4, ETH_IPV6):
        xlate.wildcards[slot.NW_FRAG] = -1
    xlate.stack.extend(state.stack)
    xlate.action_set.extend(state.action_set)
    xlate.tracked, xlate.tunnelled, xlate.mirrored = state.tracked, state.tunnelled, set(state.mirrored)
    xlate.was_tracked, xlate.hashed, xlate.is_new = state.tracked, state.hashed, state.is_new
    for at, _, mask in state.tunnel:
        xlate.tunnel[at] = mask
        known[at] |= mask
    xlate.frames.extend(ActionFrame(todo.actions, 0, todo.table, todo.cookie, todo.depth, 0, todo.reason) for todo in state.todo)
    xlate.events = [] if explain else None
    return xlate


@cache
def _constants(tracked: bool, tunnelled: bool) -> Masks:
    """The bits that are the same for all packets at a recirculation point."""
    known = [-1 if is_pipeline(at) else 0 for at in range(slot.SLOTS)]
    _know(known, () if tracked else range(slot.CT_STATE, slot.CT_TP_DST + 1))
    _know(known, () if tunnelled else _TUNNEL_SLOTS)
    return known


def consult(xlate: Xlate, at: int, mask: int) -> None:
    """Record that these bits of a slot were read."""
    xlate.wildcards[at] |= mask & ~xlate.known[at]


def consult_bits(xlate: Xlate, bits: int) -> None:
    """Record that the classifier has read these bits."""
    wildcards, known = xlate.wildcards, xlate.known
    for at, mask in unpacked(bits):
        wildcards[at] |= mask & ~known[at]


def peek(xlate: Xlate, at: int) -> int:
    """Read a whole slot."""
    consult(xlate, at, -1)
    return xlate.flow[at]


def read(xlate: Xlate, source: Subfield) -> int:
    """Read some bits of a field."""
    for at, mask in slots_of(source):
        consult(xlate, at, mask)
    if source.field.slot in _PORTS and source.field.bits == 32:
        return (ports.to_wide(xlate.flow[source.field.slot]) & source.mask) >> source.offset
    return read_bits(xlate.flow, source)


def write(xlate: Xlate, target: Subfield, value: int) -> None:
    """Set some bits of a field to a constant."""
    put(xlate, target.field, value << target.offset, target.mask)


def put(xlate: Xlate, entry: Field, value: int, mask: int) -> None:
    """Set the bits of a field under `mask` to a constant."""
    for at, part, bits in parts_of(entry, value, mask):
        store(xlate, at, part, bits)
    if entry.slot == slot.VLAN_TCI and entry.bits < 16:
        store(xlate, slot.VLAN_TCI, slot.VLAN_PRESENT, slot.VLAN_PRESENT)


def parts_of(entry: Field, value: int, mask: int) -> Iterable[tuple[int, int, int]]:
    """The (slot, value, mask) for some bits of a field. A value may have further bits."""
    if entry.slot in _PORTS:
        value &= 0xFFFF
    mask &= entry.full
    if entry.parts == 1:
        return ((entry.slot, value << entry.shift, mask << entry.shift),) if mask else ()
    shifts = range(32 * (entry.parts - 1), -1, -32)
    return [(at, value >> shift, bits) for at, shift in enumerate(shifts, entry.slot) if (bits := mask >> shift & 0xFFFFFFFF)]


def store(xlate: Xlate, at: int, value: int, mask: int) -> None:
    """Set the bits of a slot under `mask` to a constant. Bits of headers count as read, so that a megaflow knows what it changes."""
    if at in _HEADER_SLOTS:
        consult(xlate, at, mask)
    xlate.flow[at] = xlate.flow[at] & ~mask | value & mask
    xlate.known[at] |= mask
    xlate.writes += at, xlate.flow[at]
    if at in _TUNNEL_SLOTS:
        xlate.tunnel[at] = xlate.tunnel.get(at, 0) | mask
    elif at not in _PIPELINE_SLOTS:
        xlate.pending[at] = xlate.pending.get(at, 0) | mask


def slots_of(bits: Subfield) -> Iterable[tuple[int, int]]:
    """The slots, with masks, that some bits of a field are in."""
    entry = bits.field
    mask = bits.mask & entry.full
    if entry.parts == 1:
        return ((entry.slot, mask << entry.shift),)
    parts = ((entry.slot + part, mask >> 32 * (entry.parts - 1 - part) & 0xFFFFFFFF) for part in range(entry.parts))
    return tuple((at, part) for at, part in parts if part)


def commit(xlate: Xlate) -> None:
    """Make an action of the bits written so far."""
    if not xlate.pending:
        return
    slots = tuple((at, ~mask, xlate.flow[at] & mask) for at, mask in sorted(xlate.pending.items()))
    xlate.actions.append(SetFields(slots))
    xlate.pending.clear()


def userspace(xlate: Xlate, action: Userspace) -> None:
    """Add an action that passes the packet to the daemon."""
    commit(xlate)
    xlate.actions.append(with_userdata(xlate.ofproto, action))


def depend(xlate: Xlate, what: Dependency) -> None:
    """Record a dependency of the megaflow."""
    xlate.dependencies.add(what)


def frozen(xlate: Xlate, frames: Iterable[ActionFrame | Todo]) -> FrozenState:
    """The pipeline's state, with these actions left to do."""
    flow = xlate.flow
    todo = (entry if isinstance(entry, Todo) else _rest(entry) for entry in frames)
    return FrozenState(
        xlate.bridge.name,
        head_of(flow),
        tuple(flow[slot.REG0 : REGISTERS_END]),
        tuple(entry for entry in todo if entry.actions),
        tuple(xlate.stack),
        tuple(xlate.action_set),
        is_tracked(xlate),
        xlate.tunnelled,
        frozenset(xlate.mirrored),
        tuple((at, flow[at] & mask, mask) for at, mask in sorted(xlate.tunnel.items())),
        is_new=xlate.is_new,
    )


def freeze(xlate: Xlate, frames: Iterable[ActionFrame | Todo], **changed: Any) -> RecircPoint:
    """The point at which a packet continues with these actions after recirculation; `changed` are fields of its `FrozenState`."""
    commit(xlate)
    point = recirc_point(xlate.ofproto, frozen(xlate, frames)._replace(**changed))
    point.origin = point.origin or xlate.origin
    return point


def stop(xlate: Xlate) -> None:
    """Skip all remaining actions."""
    xlate.frames.clear()
    xlate.action_set.clear()


def recirculate(xlate: Xlate) -> None:
    """Leave the remaining actions to another pass, for which the packet is parsed again."""
    then = freeze(xlate, xlate.frames)
    xlate.actions.append(Recirc(then))
    stop(xlate)


@contextmanager
def on_a_copy(xlate: Xlate) -> Iterator[None]:
    """Run the enclosed actions on a copy, without effect on the packet itself."""
    commit(xlate)
    fields = xlate.flow.copy(), xlate.known.copy(), xlate.stack.copy(), xlate.tunnel.copy()
    kept = xlate.tracked, xlate.tunnelled, xlate.bridge, xlate.is_unparsed
    outer, xlate.actions = xlate.actions, []
    yield
    # Changes after the last output have no effect.
    xlate.pending.clear()
    inner, xlate.actions = xlate.actions, outer
    xlate.flow, xlate.known, xlate.stack, xlate.tunnel = fields
    xlate.tracked, xlate.tunnelled, xlate.bridge, xlate.is_unparsed = kept
    if all(map(leaves_as_it_is, inner)):
        xlate.actions.extend(inner)
    elif all(leaves_as_it_is(action) or _is_reversible(xlate, action) for action in inner):
        _add_and_undo(xlate, inner)
    else:
        xlate.actions.append(Clone(without_final_copy(inner)))


def _is_reversible(xlate: Xlate, action: DpAction) -> bool:
    """Whether an action can be undone. Removing a VLAN tag cannot, because its Ethernet type is not a field."""
    if not isinstance(action, SetFields) or xlate.may_be_translated:
        return False
    return not xlate.flow[slot.VLAN_TCI] or all(at != slot.VLAN_TCI for at, _, _ in action.slots)


def _add_and_undo(xlate: Xlate, actions: list[DpAction]) -> None:
    """Change the packet itself, and change it back before the next action. Linux can defer only nine clones of one packet, and has to
    defer them after three recirculations."""
    for action in actions:
        for at, keep, _ in action.slots if isinstance(action, SetFields) else ():
            consult(xlate, at, ~keep)
            xlate.pending[at] = xlate.pending.get(at, 0) | ~keep
    if xlate.actions and isinstance(last := xlate.actions[-1], SetFields) and isinstance(actions[0], SetFields):
        actions[0] = last.followed_by(actions[0])
        xlate.actions.pop()
    xlate.actions += actions


def allow_copies(xlate: Xlate, copier: object, copies: int) -> None:
    """Raise the look-up limit for a flow or group that makes this many copies of the packet."""
    if copies > WIDE and copier not in xlate.copiers:
        xlate.copiers[copier] = min(copies, MAX_COPIES - sum(xlate.copiers.values()))
        xlate.budget += RESUBMITS_PER_COPY * xlate.copiers[copier]


def remark(xlate: Xlate, text: str, sign: str = "->") -> None:
    """Add a comment for traces."""
    if xlate.events is not None:
        xlate.events.append(Remark(xlate.explain_depth, f" {sign} {text}"))


def caution(xlate: Xlate, text: str) -> None:
    """Add a warning to the trace, for an action that does not have its usual effect."""
    remark(xlate, text, ">>")


def exceed(xlate: Xlate, excess: Excess) -> None:
    """Drop the packet because of a limit."""
    if not xlate.failed:
        remark(xlate, f"{excess.value[1]} <<<<", ">>>>")
    xlate.failed, xlate.warning = excess, f"{excess.value[1]} on bridge {xlate.bridge.name}"


def is_tracked(xlate: Xlate) -> bool:
    """Whether the packet has connection tracking state, from an earlier pass or from the host's own stack."""
    if not xlate.tracked:
        consult(xlate, slot.CT_STATE, TRACKED)
    return xlate.tracked or bool(xlate.flow[slot.CT_STATE] & TRACKED)


def forget_connection(xlate: Xlate) -> None:
    """Clear the connection tracking state."""
    xlate.flow[_CONNECTION], xlate.known[_CONNECTION] = _NO_CONNECTION, _KNOWN_CONNECTION
    xlate.tracked = False


def cross_to(xlate: Xlate, bridge: Bridge, in_port: int) -> None:
    """Enter another bridge, with cleared registers; the frame, its mark and its queue are kept."""
    clear_tunnel(xlate.flow)
    if xlate.tunnelled:
        _know(xlate.known, _TUNNEL_SLOTS)
    xlate.tunnelled, xlate.tunnel = False, {}
    xlate.bridge = bridge
    kept = {at: xlate.flow[at] for at in (slot.PKT_MARK, slot.DP_HASH, slot.SKB_PRIORITY)}
    xlate.flow[:PIPELINE_END] = fresh_state(bridge, in_port, ()).head
    for at, value in kept.items():
        xlate.flow[at] = value
    xlate.writes += slot.IN_PORT, in_port
    xlate.flow[slot.REG0 : REGISTERS_END] = [0] * (REGISTERS_END - slot.REG0)
    xlate.stack.clear()
    xlate.mirrored = set()


def _rest(frame: ActionFrame) -> Todo:
    return Todo(frame.actions[frame.at :], frame.table, frame.cookie, frame.depth, frame.reason)


def _know(known: Masks, slots: Iterable[int]) -> None:
    for at in slots:
        known[at] = -1


_PORTS = (slot.IN_PORT, slot.ACTSET_OUTPUT)
"""Slots that hold port numbers of 16 bits, also for fields of 32."""
_CONNECTION = slice(slot.CT_STATE, slot.CT_TP_DST + 1)
_NO_CONNECTION, _KNOWN_CONNECTION = ((bits,) * (_CONNECTION.stop - _CONNECTION.start) for bits in (0, -1))

_TUNNEL_SLOTS, _HEADER_SLOTS, _PIPELINE_SLOTS = (frozenset(filter(kind, range(slot.SLOTS))) for kind in (is_tunnel, is_header, is_pipeline))
