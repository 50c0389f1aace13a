"""Datapath actions, modeled on those of Linux's openvswitch module.

They contain only constants, computed during translation.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from enum import Enum
from typing import Final, NamedTuple

from pyovn.packet import slot
from pyovn.packet.flow import PacketFields
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.frozen_state import FrozenState
from pyovn.vswitch.model.meters import MeterState
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.model.tuples import maker


class SetFields(NamedTuple):
    """Write header fields or `pkt_mark`. Each item is (index in `PacketFields`, mask of the bits to keep, new value of
    the other bits).

    Writing VLAN_TCI adds an 802.1Q tag, or changes or removes the outer tag. A changed tag keeps its Ethernet type.
    """

    slots: tuple[tuple[int, int, int], ...]

    def apply(self, flow: PacketFields) -> None:
        for at, keep, value in self.slots:
            flow[at] = flow[at] & keep | value

    def removes_tag(self) -> bool:
        """Whether the action removes a VLAN tag. Merged with one that adds a tag, it would only change the old tag."""
        return (slot.VLAN_TCI, ~0xFFFF, 0) in self.slots

    def followed_by(self, later: SetFields) -> SetFields:
        """Merge this action and a later `SetFields` into one action."""
        slots = {at: (keep, value) for at, keep, value in self.slots}
        for at, keep, value in later.slots:
            old_keep, old_value = slots.get(at, (-1, 0))
            slots[at] = old_keep & keep, old_value & keep | value
        return SetFields(tuple((at, *slots[at]) for at in sorted(slots)))


class Output(NamedTuple):
    """Send the frame out of a port. A nonzero `max_len` truncates it to that many bytes."""

    port: BridgePort
    max_len: int = 0
    queue: int = 0
    """The egress queue of the device; 0 selects the default queue."""


class TunnelOutput(NamedTuple):
    """Send the frame through a tunnel. Addresses are integers; if `local` is 0, routing chooses the source address.

    The other fields of the outer header come from `port.tunnel` (see `encap.outer_of`).
    """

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
    """The egress queue of the underlay device."""


class Clone(NamedTuple):
    """Carry out the actions on a copy of the packet."""

    actions: tuple[DpAction, ...]


class Nat(NamedTuple):
    """NAT in `Ct`: address and port ranges, zero for any; `kind` is src, dst, or "" to apply the connection's
    translation.
    """

    kind: str
    first: int = 0
    last: int = 0
    first_port: int = 0
    last_port: int = 0
    hashed: bool = False
    random: bool = False
    persistent: bool = False


class Ct(NamedTuple):
    """Send the packet through connection tracking; mark and label are (value, mask) if they are set."""

    zone: int
    commit: bool = False
    force: bool = False
    mark: tuple[int, int] | None = None
    label: tuple[int, int] | None = None
    nat: Nat | None = None
    then: RecircPoint | None = None
    """The point at which a copy of the tracked packet recirculates, if any."""
    last: bool = False
    """Whether this is the last action, so that the packet itself can recirculate without being copied."""
    helper: str = ""
    """The conntrack helper (ALG) that recognizes related connections: "ftp", "tftp" or none."""


class CtClear(NamedTuple):
    """Clear the connection tracking state."""


class CheckPktLen(NamedTuple):
    """Recirculate a copy at one of two points, depending on whether the frame, or each of its segments, is longer than
    `length` bytes.
    """

    length: int
    longer: RecircPoint
    other: RecircPoint


class Shape(Enum):
    """The push and pop operations of `Reshape`."""

    PUSH_VLAN = "push_vlan"
    POP_VLAN = "pop_vlan"
    PUSH_MPLS = "push_mpls"
    POP_MPLS = "pop_mpls"
    ADD_MPLS = "add_mpls"
    """Push an MPLS label in front of the Ethernet header, and an all-zero Ethernet header in front of the label."""
    STRIP_MPLS = "strip_mpls"


class Reshape(NamedTuple):
    """Push or pop a VLAN tag or MPLS label. A pushed header is all zeros.

    `eth_type` is the Ethernet type of the pushed header or, for a pop, of the payload.
    """

    shape: Shape
    eth_type: int = 0


class Choice(NamedTuple):
    """The choice of a select group's bucket, among buckets of equal weight, by a hash of the packet fields in `slots`.

    The result is the same as in `xlate.selection`.
    """

    seed: int
    slots: tuple[int, ...]
    bucket_ids: tuple[int, ...]


class Recirc(NamedTuple):
    """Recirculate a copy of the packet."""

    then: RecircPoint
    hash_basis: int | None = None
    """If set, the copy gets a `dp_hash` that is the same for all packets of its connection."""
    choice: Choice | None = None
    """If set, the copy's `dp_hash` is the chosen bucket's id plus one. Only for a datapath that `chooses_buckets`."""


class Meter(NamedTuple):
    """Drop the packet if it exceeds a meter."""

    meter: MeterState


EXPLICIT_MISS, IMPLICIT_MISS = 6, 7
"""Internal packet-in reasons for a table-miss flow (priority 0, no match) and for no flow at all. Their encoding
depends on the OpenFlow version.
"""


class Controller(NamedTuple):
    """Send the packet to the OpenFlow controllers through an upcall identified by `userdata`, unless it exceeds
    `meter`.
    """

    bridge: Bridge
    state: FrozenState
    """The metadata fields and registers to report in the packet-in."""
    controller_id: int
    reason: int
    max_len: int
    table: int
    cookie: int
    note: bytes = b""
    """The `userdata` of the OpenFlow action."""
    resume: RecircPoint | None = None
    meter: MeterState | None = None
    userdata: int = 0


class SlowPath(NamedTuple):
    """Pass the packet to the port's BFD, LACP or STP state machine in ovs-vswitchd, through an upcall identified by
    `userdata`.
    """

    port: BridgePort
    protocol: str
    """The protocol's name: "bfd", "lacp" or "stp"."""
    userdata: int = 0


class Snoop(NamedTuple):
    """Pass an IGMP or MLD message to ovs-vswitchd, which continues its translation in `state` (`xlate/snooping.py`)."""

    state: FrozenState
    userdata: int = 0


class SflowSample(NamedTuple):
    """The facts about a megaflow's packets that an sFlow sample reports."""

    bridge: str
    in_port: BridgePort | None
    outputs: tuple[Output | TunnelOutput, ...]
    out_tag: int | None
    """The VLAN tag with which the packets leave, if the actions change it."""
    is_final: bool
    """Whether `outputs` is complete, because the packets do not recirculate."""


class FlowSample(NamedTuple):
    """The parameters of an IPFIX sample, from the OpenFlow action `sample` or from `Bridge.ipfix`."""

    bridge: str
    collector_set_id: int
    domain: int
    point: int
    in_port: BridgePort | None
    is_egress: bool
    out_port: BridgePort | None = None


class Ending(Enum):
    """The outcome of a megaflow's packets, for `pyovn observe`."""

    NEW = "new"
    """Packets that begin a connection, and leave by a port."""
    DROPPED = "dropped"
    TO_CONTROLLER = "to-controller"
    """Packets that are sent only to a controller."""
    TOO_BIG = "too-big"
    """ICMP errors about the MTU that leave by a port."""
    GOES_ON = "goes-on"


class Observed(NamedTuple):
    """The description of a megaflow's packets for `pyovn observe`."""

    fate: Ending
    in_port: str
    out_port: str
    trail: tuple[tuple[int, int, int], ...]
    """The table, cookie and metadata of the last OpenFlow flows that the packets matched."""
    zones: tuple[int, ...]
    """The conntrack zones whose connection limits might make the commit of these packets fail."""


class Sample(NamedTuple):
    """Pass a random sample of the packets to ovs-vswitchd, through an upcall identified by `userdata`."""

    probability: float
    cookie: FlowSample | SflowSample | Observed
    userdata: int = 0


Userspace = Controller | SlowPath | Sample | Snoop
type DpAction = (
    SetFields | Output | TunnelOutput | Clone | Ct | CtClear | CheckPktLen | Reshape | Recirc | Meter | Userspace
)

make_ct: Final = maker(Ct)
make_set_fields: Final = maker(SetFields)

_CHANGES: Final = frozenset((SetFields, Ct, CtClear, Meter, Reshape))


def leaves_as_it_is(action: DpAction) -> bool:
    """Whether the action leaves the packet unchanged for the next one."""
    return type(action) not in _CHANGES


def without_final_copy(actions: list[DpAction]) -> tuple[DpAction, ...]:
    """Optimize an action list so that its last action does not copy the packet."""
    if not actions:
        return ()
    last = actions[-1]
    if type(last) is Clone:
        return without_final_copy([*actions[:-1], *last.actions])
    if type(last) is Ct and not last.last:
        final = make_ct(
            (last.zone, last.commit, last.force, last.mark, last.label, last.nat, last.then, True, last.helper)
        )
        return (*actions[:-1], final)
    return tuple(actions)


def flattened(actions: Iterable[DpAction]) -> list[DpAction]:
    """All actions in order, with each `Clone` replaced by its nested actions."""
    flat: list[DpAction] = []
    for action in actions:
        if type(action) is Clone:
            flat += flattened(action.actions)
        else:
            flat.append(action)
    return flat


def continuations(actions: Iterable[DpAction]) -> Iterator[RecircPoint]:
    """The recirculation points at which these actions send packets through the OpenFlow tables again."""
    for action in flattened(actions):
        match action:
            case Ct(then=RecircPoint() as point) | Recirc(point) | Controller(resume=RecircPoint() as point):
                yield point
            case CheckPktLen(_, longer, other):
                yield from (longer, other)


def ids_in(actions: Sequence[DpAction]) -> Iterator[int]:
    """The recirculation ids and userdata values that these actions use."""
    yield from (point.recirc_id for point in continuations(actions))
    yield from (action.userdata for action in flattened(actions) if isinstance(action, Userspace))
