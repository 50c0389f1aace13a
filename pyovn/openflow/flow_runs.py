"""Decodes a *run*: consecutive messages of a bundle that each add a permanent flow, or each delete one flow.

A controller's update can have tens of thousands of such messages. As a run, they share the work of framing and
dispatch. Every other message, including every invalid one, ends the run and is decoded by itself.
"""

from __future__ import annotations

import struct
from typing import Final

from pyovn.openflow.actions.instruction import decode_instructions
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.message_registry import Message
from pyovn.openflow.messages.bundles import BundleAdd
from pyovn.openflow.messages.flow_mods import FLOW_MOD_TYPE, FlowCommand, FlowMod
from pyovn.openflow.wire.oxm import decode_match

BUNDLE_ADD_TYPE: Final = 34
"""The message type from OpenFlow 1.4 on."""
MAX_RUN: Final = 32
"""The most flows in a run. The switch does not pause within a run, so this bounds one step of its work."""

_HEAD: Final = struct.Struct(">2sHI8s2sHIQ8sB5sH16s")
"""A `BundleAdd` and the `FlowMod` in it, up to the match."""
_BUNDLE: Final = struct.Struct(">I2xH")
_BUNDLE_AT: Final = 8
_FLOW_MOD_AT: Final = 16
_COMMAND_AT: Final = 41
_RESERVED_TABLE: Final = 254
_NO_COOKIE_MASK: Final = bytes(8)
_COMMANDS: Final = {bytes([command]) + bytes(4): command for command in (FlowCommand.ADD, FlowCommand.DELETE_STRICT)}
"""The commands of runs, by the bytes of the command and of both timeouts."""
_NO_OPTIONS: Final = b"\xff" * 12 + bytes(4)
"""No buffer, output port, output group, flags or importance."""


class FlowRun(Message, frozen=True):
    """Several `BundleAdd` messages.

    Their flows have the same command, have no timeouts or flags, and are for tables that controllers may use.
    """

    bundle_id: int
    flags: int
    command: FlowCommand
    flows: list[tuple[int, FlowMod]]
    """Each flow with the transaction id of its message."""

    def messages(self) -> list[tuple[int, Message]]:
        """The single messages, with their transaction ids."""
        return [(xid, BundleAdd(self.bundle_id, flow, self.flags)) for xid, flow in self.flows]


def read_run(data: bytes, at: int, version: int) -> tuple[FlowRun, list[bytes]] | None:
    """Decode the run that begins at offset `at`.

    Returns it with the bytes of each message, or None if no run begins there.
    """
    outer_start = bytes((version, BUNDLE_ADD_TYPE))
    inner_start = bytes((version, FLOW_MOD_TYPE))
    bundle = data[at + _BUNDLE_AT : at + _FLOW_MOD_AT]
    flows: list[tuple[int, FlowMod]] = []
    frames: list[bytes] = []
    first_command = data[at + _COMMAND_AT : at + _COMMAND_AT + 5]
    kind = _COMMANDS.get(first_command)
    if kind is None:
        return None
    for _ in range(MAX_RUN):
        if at + _HEAD.size > len(data):
            break
        head = _HEAD.unpack_from(data, at)
        (
            outer,
            size,
            xid,
            own_bundle,
            inner,
            inner_size,
            inner_xid,
            cookie,
            cookie_mask,
            table,
            command,
            priority,
            options,
        ) = head
        if outer != outer_start or own_bundle != bundle or inner != inner_start:
            break
        if inner_size != size - _FLOW_MOD_AT or inner_xid != xid or at + size > len(data):
            break
        if (
            command != first_command
            or options != _NO_OPTIONS
            or cookie_mask != _NO_COOKIE_MASK
            or table >= _RESERVED_TABLE
        ):
            break
        frame = data[at : at + size]
        try:
            match, match_end = decode_match(frame, _HEAD.size)
            actions = decode_instructions(frame[match_end:], version)
        except OpenFlowError, struct.error, IndexError, RecursionError:
            break
        flows.append((xid, FlowMod(match, actions, kind, table, priority, cookie)))
        frames.append(frame)
        at += size
    if not flows:
        return None
    bundle_id, flags = _BUNDLE.unpack(bundle)
    return FlowRun(bundle_id, flags, kind, flows), frames
