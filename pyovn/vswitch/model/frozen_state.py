"""The pipeline's state between two passes: registers, stack, action set and the remaining actions."""

from __future__ import annotations

from typing import NamedTuple

from pyovn.openflow import ports
from pyovn.openflow.action import Actions, GotoTable
from pyovn.openflow.message import NO_COOKIE, PacketInReason
from pyovn.packet import slot
from pyovn.vswitch.model.bridge import Bridge

PIPELINE_END = slot.TUN_ID
"""Slots below this, and the registers, are pipeline state, which is not kept across recirculation."""

REGISTERS_END = slot.REG0 + slot.REGISTERS


def is_pipeline(at: int) -> bool:
    """Whether the slot is pipeline state."""
    return at < PIPELINE_END or slot.REG0 <= at < REGISTERS_END


def is_header(at: int) -> bool:
    """Whether the slot is part of the frame."""
    return slot.ETH_SRC <= at < slot.REG0


class Todo(NamedTuple):
    """Remaining actions of a flow with this cookie, in a look-up in this table."""

    actions: Actions
    table: int = 0
    cookie: int = 0
    depth: int = 0
    reason: int = PacketInReason.ACTION
    """Of packet-ins by these actions."""


class FrozenState(NamedTuple):
    """The pipeline's state at a recirculation point; equal states share a recirculation point and its cache."""

    bridge: str
    head: tuple[int, ...]
    """The slots below PIPELINE_END."""
    registers: tuple[int, ...]
    todo: tuple[Todo, ...]
    """The remaining actions, last first."""
    stack: tuple[tuple[int, int], ...] = ()
    action_set: Actions = ()
    tracked: bool = False
    """Whether the packet has connection tracking fields."""
    tunnelled: bool = False
    """Whether the packet has tunnel fields."""
    mirrored: frozenset[str] = frozenset()
    """The mirrors that already have the packet."""


_NO_HEAD = tuple(ports.UNSET if at == slot.ACTSET_OUTPUT else 0 for at in range(1, PIPELINE_END))
_NO_REGISTERS = (0,) * (REGISTERS_END - slot.REG0)


def fresh_state(bridge: Bridge, in_port: int, todo: tuple[Todo, ...], *, tunnelled: bool = False) -> FrozenState:
    """The state of a received packet: all zero except the input port."""
    return FrozenState(bridge.name, (in_port, *_NO_HEAD), _NO_REGISTERS, todo, tunnelled=tunnelled)


NO_FLOW = -1
"""The depth of a look-up that no flow asked for."""


def from_table(table: int) -> tuple[Todo, ...]:
    """What a packet has before it that begins in this table."""
    return (Todo((GotoTable(table),), table, depth=NO_FLOW),)


def by_packet_out(actions: Actions) -> tuple[Todo, ...]:
    """What a packet has before it that a controller sends with these actions."""
    return (Todo(actions, cookie=NO_COOKIE, reason=PacketInReason.PACKET_OUT),)


FROM_THE_START = from_table(0)
"""The first action for received packets: a look-up in table 0."""
