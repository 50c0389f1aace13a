"""The state of a packet in the pipeline while a megaflow is made: its fields, which of them were read, and the
remaining actions.

Every read of a field is recorded (`fields.py`), except for bits that the pipeline has written itself, which are
constants. A *slot* (`at`) is the index of a field in `PacketFields`.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable
from enum import Enum
from typing import Final, NamedTuple, final

from pyovn.openflow import ports
from pyovn.openflow.action import Action, Actions
from pyovn.openflow.fields import Field, Subfield
from pyovn.openflow.message import PacketInReason
from pyovn.packet import slot
from pyovn.vswitch.conntrack.table import TRACKED
from pyovn.vswitch.datapath.actions import (
    Clone,
    DpAction,
    Recirc,
    SetFields,
    Userspace,
    leaves_as_it_is,
    make_set_fields,
    without_final_copy,
)
from pyovn.vswitch.datapath.megaflow import Learning
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.bits import PIPELINE_END, REGISTERS_END
from pyovn.vswitch.model.bridge import Bridge, Mirror
from pyovn.vswitch.model.changes import Dependency
from pyovn.vswitch.model.classifier import Classifier, Partition
from pyovn.vswitch.model.frozen_state import FrozenState, Todo, head_of
from pyovn.vswitch.model.ofproto import Ofproto, recirc_point, with_userdata
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.model.rule import Rule, Tally
from pyovn.vswitch.xlate.fields import Fields
from pyovn.vswitch.xlate.loads import Load, is_port, parts_of

MAX_DEPTH: Final = 64
MAX_RESUBMITS: Final = 4096
"""The limits on the nesting depth and the number of lookups for one packet, which stop loops. A packet that exceeds
them is dropped.
"""
WIDE: Final = 32
RESUBMITS_PER_COPY, MAX_COPIES = 32, 8192
"""The extra lookups for floods. A flow with more than `WIDE` actions, or a group with that many buckets, copies packets
to many ports.

When a packet first reaches such a flow or group, each action or bucket raises the lookup limit by `RESUBMITS_PER_COPY`,
for at most `MAX_COPIES` actions and buckets in total.
"""

_BY_ACTION: Final[int] = PacketInReason.ACTION
_TRACKED: Final[int] = TRACKED
_NOT_MIRRORED: Final[frozenset[str]] = frozenset()

MAX_PUSHES: Final = 65536 // 5
"""The maximum depth of the `push` stack: the number of register values that fit on Open vSwitch's stack."""


class Excess(Enum):
    """The limits of the pipeline. Each value holds the trace's summary text and its detail text."""

    DEPTH = "Recursion too deep", f"over max translation depth {MAX_DEPTH}"
    RESUBMITS = "Too many resubmits", f"over {MAX_RESUBMITS} resubmit actions"
    STACK = "Stack too deep", "resubmits yielded over 64 kB of stack"


class Step:
    """A prepared action (`steps.py`)."""

    @abstractmethod
    def run(self, xlate: Xlate, frame: ActionFrame) -> None:
        """Execute the action, which is one of those of `frame`."""


@final
class ActionFrame:
    """An action list that is being executed."""

    def __init__(
        self,
        actions: Actions,
        table: int = 0,
        cookie: int = 0,
        depth: int = 0,
        *,
        explain_depth: int = 0,
        reason: int = _BY_ACTION,
    ) -> None:
        self.actions = actions
        self.at = 0
        """The index of the next action."""
        self.table = table
        self.cookie = cookie
        self.depth = depth
        self.explain_depth = explain_depth
        self.reason = reason
        """The `PacketInReason` of packets that these actions send to a controller."""
        self.rule: Rule | None = None
        """The flow that has these actions."""
        self.steps: list[Step] | None = None
        """The actions in their prepared form, if they have one."""

    def nested(self, actions: Actions) -> ActionFrame:
        """The `ActionFrame` for an action list that is nested in one of these actions, as in `clone`."""
        frame = ActionFrame(
            actions, self.table, self.cookie, self.depth + 1, explain_depth=self.explain_depth, reason=self.reason
        )
        frame.rule = self.rule
        return frame


class Hit(NamedTuple):
    """A trace event for a table lookup, with the flow that matched. `otherwise` is printed if no flow matched."""

    depth: int
    table: int
    rule: Rule | None
    otherwise: str = "No match."
    clauses: tuple[Rule, ...] = ()
    """The flows through which the packet satisfies the flow's conjunctive match."""


class Did(NamedTuple):
    """A trace event for an executed action."""

    depth: int
    action: Action


class Remark(NamedTuple):
    """A trace event for a remark about an action."""

    depth: int
    text: str


class Branch(NamedTuple):
    """A trace event for entering a bridge, a group bucket or the action set."""

    depth: int
    title: str
    is_bridge: bool = False


type TraceEvent = Hit | Did | Remark | Branch


@final
class Xlate:
    """The state of a packet in the pipeline. It starts at a recirculation point."""

    def __init__(
        self, ofproto: Ofproto, state: FrozenState, flow: Fields, prepare: Callable[[Actions], list[Step]] | None
    ) -> None:
        self.ofproto = ofproto
        self.bridge = ofproto.bridges[state.bridge]
        self.flow = flow
        self.prepare = prepare
        """The function that prepares a flow's actions. Without one, actions run one by one, and `events` records them
        for a trace.
        """
        self.frames = [
            ActionFrame(todo.actions, todo.table, todo.cookie, todo.depth, reason=todo.reason) for todo in state.todo
        ]
        self.stack = list(state.stack) if state.stack else []
        """The stack of the `push` and `pop` actions, as (value, width in bits)."""
        self.action_set = list(state.action_set) if state.action_set else []
        self.tracked = self.was_tracked = state.tracked
        self.tunnelled = state.tunnelled
        self.hashed = state.hashed
        self.is_new = state.is_new
        self.has_share = state.has_share
        self.mirrored: set[str] = set(state.mirrored) if state.mirrored else set()
        self.membership = state.membership
        self.budget = MAX_RESUBMITS
        """The number of look-ups that are still allowed."""
        self.copiers: dict[object, int] = {}
        """The flooding flows and groups that have raised `budget` (see `allow_copies`), each with its number of packet
        copies.
        """
        self.may_be_translated = False
        """Whether NAT in this pass may have given the packet other addresses and ports than `flow` has."""
        self.failed: Excess | None = None
        """The limit that was exceeded, if any. The packet is then dropped."""
        self.warning = ""
        """A description of an error in the OpenFlow flows, such as a stack underflow, for the log."""
        self.is_unparsed = False
        """Whether the removal of a tag or of the last MPLS label has uncovered headers that are unknown."""
        self.origin: BridgePort | None = None
        """The port that received the packet."""
        self.events: list[TraceEvent] | None = [] if prepare is None else None
        self.explain_depth = 0
        # The remaining attributes become the fields of `Megaflow` with the same names.
        self.actions: list[DpAction] = []
        self.is_slow = False
        self.learning: list[Learning] = []
        self.rules: list[Rule] = []
        self.dependencies: set[Dependency] = set()
        self.partitions: list[Partition] = []
        self.missed: list[Classifier] = []
        self.tallies: list[Tally | Mirror] = []
        self.patches: list[tuple[BridgePort, BridgePort]] = []


def consult(xlate: Xlate, at: int, mask: int) -> None:
    """Record that translation has read the bits `mask` of field `at`, so that the megaflow matches them."""
    xlate.flow.consult(at, mask)


def peek(xlate: Xlate, at: int) -> int:
    """Read the whole field `at`, and add it to the megaflow's mask."""
    consult(xlate, at, -1)
    return xlate.flow[at]


def read(xlate: Xlate, source: Subfield) -> int:
    """Read some bits of a field, and add them to the megaflow's mask."""
    entry = source.field
    offset = source.offset
    at = entry.slot
    ones = (1 << source.bits) - 1
    if entry.parts > 1:
        # Skip the mask: only registers span several entries of `PacketFields`, and reading a register adds no bits to
        # the megaflow's mask.
        whole = 0
        for part in xlate.flow.span(at, at + entry.parts):
            whole = whole << 32 | part
        return whole >> offset & ones
    shift = entry.shift
    full = entry.full
    consult(xlate, at, (ones << offset & full) << shift)
    value = xlate.flow[at]
    return (ports.to_wide(value) if is_port(at) and entry.bits == 32 else value >> shift & full) >> offset & ones


def write(xlate: Xlate, target: Subfield, value: int) -> None:
    """Set some bits of a field to a constant."""
    offset = target.offset
    put(xlate, target.field, value << offset, (1 << target.bits) - 1 << offset)


def put(xlate: Xlate, entry: Field, value: int, mask: int) -> None:
    """Set the bits of a field under `mask` to a constant."""
    for load in loads_to_put(entry, value, mask):
        store(xlate, load.at, load.value, load.mask)


def loads_to_put(entry: Field, value: int, mask: int) -> list[Load]:
    """The writes to `PacketFields` that set the bits of a field under `mask`."""
    loads = parts_of(entry, value, mask)
    if entry.slot == slot.VLAN_TCI and entry.bits < 16:
        loads.append(Load(slot.VLAN_TCI, slot.VLAN_PRESENT, slot.VLAN_PRESENT))
    return loads


def store(xlate: Xlate, at: int, value: int, mask: int) -> None:
    """Set the bits of field `at` under `mask` to a constant."""
    xlate.flow.store(at, value, mask)


def push(xlate: Xlate, value: int, bits: int) -> None:
    """Put a value of this many bits on the stack."""
    xlate.stack.append((value, bits))
    if len(xlate.stack) > MAX_PUSHES:
        exceed(xlate, Excess.STACK)


def commit(xlate: Xlate) -> None:
    """Emit a `SetFields` action for the pending writes, if any."""
    pending = xlate.flow.pending
    if not pending:
        return
    slots = tuple([(at, ~pending[at], xlate.flow[at] & pending[at]) for at in sorted(pending)])
    xlate.actions.append(make_set_fields((slots,)))
    pending.clear()


def userspace(xlate: Xlate, action: Userspace) -> None:
    """Add an action that passes the packet from the datapath to ovs-vswitchd."""
    commit(xlate)
    xlate.actions.append(with_userdata(xlate.ofproto, action))


def depend(xlate: Xlate, what: Dependency) -> None:
    """Record a dependency of the megaflow."""
    xlate.dependencies.add(what)


def frozen(xlate: Xlate, todo: tuple[Todo, ...], *, tracked: bool = False, was_committed: bool = False) -> FrozenState:
    """Capture the pipeline's state, with `todo` as the remaining actions.

    `tracked` means that the packet passes conntrack first.
    """
    flow = xlate.flow
    return FrozenState(
        xlate.bridge.name,
        head_of(flow.span(0, PIPELINE_END)),
        tuple(flow.span(slot.REG0, REGISTERS_END)),
        todo,
        tuple(xlate.stack),
        tuple(xlate.action_set),
        is_tracked(xlate) or tracked,
        xlate.tunnelled,
        frozenset(xlate.mirrored) if xlate.mirrored else _NOT_MIRRORED,
        tuple([(at, flow[at] & mask, mask) for at, mask in sorted(flow.tunnel.items())]) if flow.tunnel else (),
        False,
        xlate.is_new,
        was_committed,
        xlate.has_share,
    )


def point_for(xlate: Xlate, state: FrozenState) -> RecircPoint:
    """End the pass, and return the recirculation point at which the packet continues in this state."""
    commit(xlate)
    point = recirc_point(xlate.ofproto, state)
    point.origin = point.origin or xlate.origin
    return point


def freeze(xlate: Xlate) -> RecircPoint:
    """The recirculation point at which the packet continues with all its remaining actions."""
    return point_for(xlate, frozen(xlate, remaining(xlate)))


def remaining(xlate: Xlate) -> tuple[Todo, ...]:
    """The actions that the packet has yet to pass."""
    return tuple([_rest(frame) for frame in xlate.frames if frame.at < len(frame.actions)])


def stop(xlate: Xlate) -> None:
    """Skip all remaining actions."""
    xlate.frames.clear()
    xlate.action_set.clear()


def recirculate(xlate: Xlate) -> None:
    """Leave the remaining actions to another pass, for which the packet is parsed again."""
    then = freeze(xlate)
    xlate.actions.append(Recirc(then))
    stop(xlate)


@final
class OnCopy:
    """A context manager that runs the enclosed actions on a copy, without effect on the packet itself."""

    def __init__(self, xlate: Xlate) -> None:
        commit(xlate)
        self._xlate = xlate
        self._fields = xlate.flow.save()
        self._stack = xlate.stack.copy()
        self._tunnel = xlate.flow.tunnel.copy()
        self._state = xlate.tracked, xlate.tunnelled, xlate.bridge, xlate.is_unparsed
        self._outer = xlate.actions

    def __enter__(self) -> None:
        self._xlate.actions = []

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        xlate = self._xlate
        # Discard pending writes to the copy, because no output follows them.
        xlate.flow.pending.clear()
        inner, xlate.actions = xlate.actions, self._outer
        xlate.flow.restore(self._fields)
        xlate.stack = self._stack
        xlate.flow.tunnel = self._tunnel
        xlate.tracked, xlate.tunnelled, xlate.bridge, xlate.is_unparsed = self._state
        changes = [action for action in inner if not leaves_as_it_is(action)]
        if not changes:
            xlate.actions.extend(inner)
        elif all(_is_reversible(xlate, action) for action in changes):
            _add_and_undo(xlate, inner)
        else:
            xlate.actions.append(Clone(without_final_copy(inner)))


def _is_reversible(xlate: Xlate, action: DpAction) -> bool:
    """Whether an action can be undone. Removing a VLAN tag cannot, because its Ethernet type is not a field."""
    if not isinstance(action, SetFields) or xlate.may_be_translated:
        return False
    return not xlate.flow[slot.VLAN_TCI] or all(at != slot.VLAN_TCI for at, _, _ in action.slots)


def _add_and_undo(xlate: Xlate, actions: list[DpAction]) -> None:
    """Instead of cloning, change the packet itself, and restore its fields before the next action.

    This avoids a limit of Linux: after three recirculations it must defer clones, and it can defer only nine per
    packet.
    """
    for action in actions:
        if not isinstance(action, SetFields):
            continue
        for at, keep, _ in action.slots:
            consult(xlate, at, ~keep)
            xlate.flow.pending[at] = xlate.flow.pending.get(at, 0) | ~keep
    last = xlate.actions[-1] if xlate.actions else None
    if isinstance(last, SetFields) and isinstance(actions[0], SetFields) and not last.removes_tag():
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
        consult(xlate, slot.CT_STATE, _TRACKED)
    return xlate.tracked or bool(xlate.flow[slot.CT_STATE] & _TRACKED)


def forget_connection(xlate: Xlate) -> None:
    """Clear the connection tracking state."""
    xlate.flow.clear(slot.CT_STATE, slot.ETH_SRC)
    xlate.tracked = False


def cross_to(xlate: Xlate, bridge: Bridge, in_port: int) -> None:
    """Enter another bridge, with cleared registers; the frame, its mark and its queue are kept."""
    flow = xlate.flow
    if xlate.tunnelled or flow.tunnel:
        flow.clear(slot.TUN_ID, slot.CT_STATE)
        flow.clear(slot.TUN_METADATA0, slot.SLOTS)
    xlate.tunnelled = False
    flow.tunnel = {}
    xlate.bridge = bridge
    for at in (slot.METADATA, slot.CONJ_ID, slot.RECIRC_ID, slot.PACKET_TYPE):
        flow[at] = 0
    flow[slot.ACTSET_OUTPUT] = ports.UNSET
    flow.store(slot.IN_PORT, in_port, -1)
    flow.clear(slot.REG0, REGISTERS_END)
    xlate.stack.clear()
    xlate.mirrored = set()


def _rest(frame: ActionFrame) -> Todo:
    return Todo(frame.actions[frame.at :], frame.table, frame.cookie, frame.depth, frame.reason)
