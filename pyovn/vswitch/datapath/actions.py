"""Megaflows, their operations, and the recirculation points of the pipeline to which these lead.

Operations contain only constants, computed when the megaflow was made.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple, TypeAlias

from pyovn.openflow.message import FlowMod
from pyovn.vswitch.datapath.megaflow_cache import Cache
from pyovn.vswitch.model.bfd_monitor import Monitor
from pyovn.vswitch.model.bridge import Bridge, Mirror
from pyovn.vswitch.model.changes import Dependency
from pyovn.vswitch.model.flow_table import Tally
from pyovn.vswitch.model.frozen_state import FrozenState
from pyovn.vswitch.model.meters import MeterState
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.model.rule import Rule


class SetFields(NamedTuple):
    """Write fields, given as (slot, mask of the bits to keep, value of the others)."""

    slots: tuple[tuple[int, int, int], ...]
    on_wire: bool
    """Whether a header changes."""


class Output(NamedTuple):
    """Send the frame, or its first `max_len` bytes if that is not 0, by a port."""

    port: BridgePort
    max_len: int = 0
    queue: int = 0
    """The queue of the device; 0: the default."""


class TunnelOutput(NamedTuple):
    """Send the frame through a tunnel; addresses are numbers, `local` 0 leaves the source to routing."""

    port: BridgePort
    remote: int
    local: int
    family: int
    key: int
    options: tuple[tuple[int, int, bytes], ...]
    """Geneve options as (class, type, data)."""
    oam: bool = False
    max_len: int = 0
    queue: int = 0
    """The queue of the device by which the tunnel leaves."""


class Count(NamedTuple):
    """Count a packet for a mirror."""

    mirror: Mirror


class Clone(NamedTuple):
    """Carry out the operations on a copy of the packet."""

    ops: tuple[DpAction, ...]


class Nat(NamedTuple):
    """NAT in `Ct`: address and port ranges, zero for any; `kind` is src, dst, or "" to apply the connection's translation."""

    kind: str
    first: int = 0
    last: int = 0
    first_port: int = 0
    last_port: int = 0
    hashed: bool = False
    random: bool = False


class Ct(NamedTuple):
    """Send the packet through connection tracking; mark and label are (value, mask) if they are set."""

    zone: int
    commit: bool = False
    force: bool = False
    mark: tuple[int, int] | None = None
    label: tuple[int, int] | None = None
    nat: Nat | None = None
    then: RecircPoint | None = None
    """The recirculation point for the tracked copy."""
    last: bool = False
    """Whether no operations follow, so that the packet itself can continue there."""


class CtClear(NamedTuple):
    """Clear the connection tracking state."""


class CheckPktLen(NamedTuple):
    """Continue in one of two ways, depending on whether the packet is longer than `length` bytes."""

    length: int
    longer: RecircPoint
    other: RecircPoint


class Shape(Enum):
    """What can be added or removed before the packet's headers."""

    PUSH_VLAN = "push_vlan"
    POP_VLAN = "pop_vlan"
    PUSH_MPLS = "push_mpls"
    POP_MPLS = "pop_mpls"
    ADD_MPLS = "add_mpls"
    """A label before the Ethernet header, and an Ethernet header of zeros before that."""
    STRIP_MPLS = "strip_mpls"


class Reshape(NamedTuple):
    """Push or pop a tag or label, with its Ethernet type or that of the payload."""

    shape: Shape
    eth_type: int = 0


class Recirc(NamedTuple):
    """Let a copy of the packet continue at a recirculation point, because its headers had to be parsed again."""

    then: RecircPoint


class SlowPath(NamedTuple):
    """Nothing, but the packet gets no shortcut and no entry in the kernel."""


class ToBfd(NamedTuple):
    """Pass the packet to the BFD session of a patch port."""

    monitor: Monitor


class ShortenTimeouts(NamedTuple):
    """Reduce the timeouts of a flow whose TCP connection ends; 0 keeps one."""

    bridge: Bridge
    rule: Rule
    idle_timeout: int
    hard_timeout: int


class Meter(NamedTuple):
    """Drop the packet if it exceeds a meter."""

    meter: MeterState


EXPLICIT_MISS, IMPLICIT_MISS = 6, 7
"""Reasons of packet-ins that depend on the controller's version: a flow that matches everything with priority 0, and no flow at all."""


class Controller(NamedTuple):
    """Send the packet to controllers; `state` has the pipeline's fields as (slot, value)."""

    bridge: Bridge
    controller_id: int
    reason: int
    max_len: int
    table: int
    cookie: int
    state: tuple[tuple[int, int], ...]
    userdata: bytes = b""
    resume: RecircPoint | None = None
    meter: MeterState | None = None


class LearnRule(NamedTuple):
    """Add or refresh the flow of a `learn` action."""

    bridge: Bridge
    rule: FlowMod
    limit: int = 0


class LearnAddress(NamedTuple):
    """Learn an Ethernet address on a port."""

    bridge: Bridge
    vlan: int
    address: int
    port: int
    hold: bool = False
    """Whether the packet is gratuitous ARP."""


DpAction: TypeAlias = (
    SetFields | Output | TunnelOutput | Count | Clone | Ct | CtClear | CheckPktLen | Reshape | Recirc | Meter | Controller
    | LearnRule | LearnAddress | ShortenTimeouts | ToBfd | SlowPath
)  # fmt: skip

_CHANGES = (SetFields, Ct, CtClear, Meter, Reshape)


def leaves_as_it_is(op: DpAction) -> bool:
    """Whether the operation leaves the packet unchanged for the next one."""
    return not isinstance(op, _CHANGES)


def the_last_itself(ops: Iterable[DpAction]) -> tuple[DpAction, ...]:
    """The same operations, of which the last does not copy the packet, because none follows."""
    found = list(ops)
    while found and isinstance(found[-1], Clone):
        found[-1:] = found[-1].ops
    if found and isinstance(found[-1], Ct):
        found[-1] = found[-1]._replace(last=True)
    return tuple(found)


@dataclass(slots=True, eq=False)
class Megaflow:
    """A megaflow: what is done with the packets that match it, and why."""

    ops: tuple[DpAction, ...]
    rules: tuple[Rule, ...]
    """The flows it hit, whose counters it updates; a flow that was hit twice is listed twice."""
    dependencies: tuple[Dependency, ...]
    generation: int
    """The generation of the tables for which it was last valid."""
    read: tuple[tuple[int, int], ...] = ()
    """The slots that were read, with masks."""
    packets: int = 0
    bytes: int = 0
    used: float = 0.0
    """Hits since the flows' counters were last updated."""
    told_packets: int = 0
    told_bytes: int = 0
    """The bytes that were already added to the flows' counters."""
    first_bytes: int = 0
    """The length of the first packet."""
    first: Sequence[int] = ()
    """The first packet's slots before the registers."""
    tallies: Sequence[Tally] = ()
    """The counters of the tables, groups and buckets on the way."""
    patches: Sequence[tuple[BridgePort, BridgePort]] = ()
    """The pairs of patch ports on the way."""


def is_slow(megaflow: Megaflow) -> bool:
    """Whether a flow keeps its packets off the fast paths."""
    return any(isinstance(op, SlowPath) for op in megaflow.ops)


def inherit(new: Megaflow, old: Megaflow) -> None:
    """Let a megaflow continue the counters of the one that it replaces."""
    new.told_packets, new.told_bytes = old.told_packets + old.packets, old.told_bytes + old.bytes
    new.used, new.first_bytes = old.used, old.first_bytes


def hit(unsettled: list[Megaflow], megaflow: Megaflow, packets: int, length: int, now: float) -> None:
    """Count packets of `length` bytes in total; `unsettled` collects the megaflows whose flows must be updated."""
    if not megaflow.packets:
        unsettled.append(megaflow)
    megaflow.packets += packets
    megaflow.bytes += length
    megaflow.used = max(megaflow.used, now)


FIRST_BEGINNING = 1 << 32


@dataclass(slots=True, eq=False)
class RecircPoint:
    """A point where packets enter or re-enter the pipeline, with its state and its megaflows."""

    state: FrozenState
    number: int
    """From FIRST_BEGINNING on for received packets."""
    cache: Cache[Megaflow] = field(default_factory=Cache)
    origin: BridgePort | None = None
    """The port that received the first packet which came here."""
    tunnel: Sequence[int] = ()
    """That packet's tunnel fields, for traces that begin here."""
