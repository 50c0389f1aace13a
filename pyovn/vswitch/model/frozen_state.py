"""The state of the OpenFlow pipeline that is saved across a recirculation: registers, stack, action set and the
remaining actions.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from pyovn.openflow import ports
from pyovn.openflow.action import Actions, GotoTable
from pyovn.openflow.message import NO_COOKIE, PacketInReason
from pyovn.packet import slot
from pyovn.packet.flow import PacketFields
from pyovn.packet.membership import Membership
from pyovn.vswitch.model.bits import PIPELINE_END, REGISTERS_END
from pyovn.vswitch.model.bridge import Bridge


def is_tunnel(at: int) -> bool:
    """Whether the field with this index in `PacketFields` is a tunnel field."""
    return slot.TUN_ID <= at < slot.CT_STATE or at >= slot.TUN_METADATA0


def is_header(at: int) -> bool:
    """Whether the field with this index in `PacketFields` is a header field of the frame."""
    return slot.ETH_SRC <= at < slot.REG0


class Todo(NamedTuple):
    """The remaining actions of one OpenFlow flow, with that flow's table and cookie."""

    actions: Actions
    table: int = 0
    cookie: int = 0
    depth: int = 0
    reason: int = PacketInReason.ACTION
    """The reason for the packet-ins that these actions send."""


class FrozenState(NamedTuple):
    """The pipeline's state at a recirculation point; equal states share a recirculation point and its cache."""

    bridge: str
    head: tuple[int, ...]
    """The packet's fields below index `PIPELINE_END`, such as the input port and `metadata`."""
    registers: tuple[int, ...]
    todo: tuple[Todo, ...]
    """The remaining action lists, as a stack: the last one runs first."""
    stack: tuple[tuple[int, int], ...] = ()
    action_set: Actions = ()
    tracked: bool = False
    """Whether the packet has connection tracking fields."""
    tunnelled: bool = False
    """Whether the fields of the tunnel that received the packet are visible."""
    mirrored: frozenset[str] = frozenset()
    """The uuids of the mirrors that have already received the packet."""
    tunnel: tuple[tuple[int, int, int], ...] = ()
    """The tunnel fields that flows have written, as (field index, value, mask). The datapath itself keeps the tunnel
    fields that the packet arrived with.
    """
    hashed: bool = False
    """Whether `dp_hash` has been computed for the select group that comes next."""
    is_new: bool = False
    """Whether the packet has opened a connection in an earlier pass. Only recorded for `pyovn observe`."""
    was_committed: bool = False
    """Whether the recirculation comes from `ct(commit)`. Only recorded for `pyovn observe`."""
    has_share: bool = False
    """Whether a commit has found the packet within its share of the connection table (`Ofproto.over_share`)."""
    from_host: bool = False
    """Whether the packet may have connection tracking fields from the host's own stack."""
    membership: Membership | None = None
    """The packet's IGMP or MLD message, if ovs-vswitchd has read it."""


def thaw(flow: PacketFields, state: FrozenState) -> None:
    """Restore the pipeline's state in the fields of a packet from the datapath."""
    kept = flow[slot.PKT_MARK], flow[slot.DP_HASH]
    flow[:PIPELINE_END] = state.head
    flow[slot.PKT_MARK], flow[slot.DP_HASH] = kept
    flow[slot.REG0 : REGISTERS_END] = state.registers
    if not (state.tracked or state.from_host):
        flow[slot.CT_STATE : slot.ETH_SRC] = _NO_CONNECTION
    if not state.tunnelled:
        clear_tunnel(flow)
    for at, value, mask in state.tunnel:
        flow[at] = flow[at] & ~mask | value


def clear_tunnel(flow: PacketFields) -> None:
    """Set all tunnel fields to zero."""
    flow[slot.TUN_ID : slot.CT_STATE] = _NO_TUNNEL
    flow[slot.TUN_METADATA0 :] = _NO_OPTIONS


def head_of(flow: PacketFields) -> tuple[int, ...]:
    """`FrozenState.head` for a packet in the pipeline."""
    head = flow[:PIPELINE_END]
    head[slot.PKT_MARK] = head[slot.DP_HASH] = 0
    return tuple(head)


_NO_CONNECTION = (0,) * (slot.ETH_SRC - slot.CT_STATE)
_NO_TUNNEL = (0,) * (slot.CT_STATE - slot.TUN_ID)
_NO_OPTIONS = (0,) * slot.TUN_OPTIONS
_NO_HEAD = tuple(ports.UNSET if at == slot.ACTSET_OUTPUT else 0 for at in range(1, PIPELINE_END))
_NO_REGISTERS = (0,) * (REGISTERS_END - slot.REG0)


def fresh_state(bridge: Bridge, in_port: int, todo: tuple[Todo, ...], *, tunnelled: bool = False) -> FrozenState:
    """The state of a received packet: all zero except the input port."""
    return FrozenState(bridge.name, (in_port, *_NO_HEAD), _NO_REGISTERS, todo, tunnelled=tunnelled)


NO_FLOW: Final = -1
"""The `Todo.depth` of a packet's initial lookup, which no flow has requested."""


def from_table(table: int) -> tuple[Todo, ...]:
    """The remaining actions of a packet that starts in this table."""
    return _FROM_TABLES[table]


_FROM_TABLES: Final[list[tuple[Todo, ...]]] = [
    (Todo((GotoTable(table),), table, depth=NO_FLOW),) for table in range(256)
]


def by_packet_out(actions: Actions) -> tuple[Todo, ...]:
    """The remaining actions of a packet-out."""
    return (Todo(actions, cookie=NO_COOKIE, reason=PacketInReason.PACKET_OUT),)


def is_by_packet_out(todo: tuple[Todo, ...]) -> bool:
    """Whether only the actions of a packet-out itself remain."""
    return len(todo) == 1 and todo == by_packet_out(todo[0].actions)


FROM_THE_START: Final = from_table(0)
"""The first action for received packets: a look-up in table 0."""
