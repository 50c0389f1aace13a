"""Decodes a *run*: consecutive messages that each add a permanent flow to the same bundle.

A controller's first update has tens of thousands of such messages. As a run, they share the work of framing and
dispatch. Every other message, including every invalid one, ends the run and is decoded by itself.
"""

from __future__ import annotations

import struct

from pyovn.openflow.actions.instruction import decode_instructions
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.message_registry import Message
from pyovn.openflow.messages.bundles import BundleAdd
from pyovn.openflow.messages.flow_mods import FLOW_MOD_TYPE, FlowCommand, FlowMod
from pyovn.openflow.wire.oxm import decode_match

BUNDLE_ADD_TYPE = 34
"""The message type from OpenFlow 1.4 on."""
MAX_RUN = 32
"""The most flows in a run. The switch does not pause within a run, so this bounds one step of its work."""

_HEAD = struct.Struct(">2sHI8s2sHIQ8sB5sH16s")
"""A `BundleAdd` and the `FlowMod` in it, up to the match."""
_BUNDLE = struct.Struct(">I2xH")
_BUNDLE_AT = 8
_FLOW_MOD_AT = 16
_RESERVED_TABLE = 254
_NO_COOKIE_MASK = bytes(8)
_PERMANENT_ADDITION = bytes(5)
"""The command and both timeouts."""
_NO_OPTIONS = b"\xff" * 12 + bytes(4)
"""No buffer, output port, output group, flags or importance."""


class AdditionRun(Message, frozen=True):
    """Several `BundleAdd` messages.

    Their flows have no timeouts or flags, and are for tables that controllers may use.
    """

    bundle_id: int
    flags: int
    flows: list[tuple[int, FlowMod]]
    """Each flow with the transaction id of its message."""

    def messages(self) -> list[tuple[int, Message]]:
        """The single messages, with their transaction ids."""
        return [(xid, BundleAdd(self.bundle_id, flow, self.flags)) for xid, flow in self.flows]


def read_run(data: bytes, at: int, version: int) -> tuple[AdditionRun, list[bytes]] | None:
    """Decode the run that begins at offset `at`.

    Returns it with the bytes of each message, or None if no run begins there.
    """
    outer_start = bytes((version, BUNDLE_ADD_TYPE))
    inner_start = bytes((version, FLOW_MOD_TYPE))
    bundle = data[at + _BUNDLE_AT : at + _FLOW_MOD_AT]
    flows: list[tuple[int, FlowMod]] = []
    frames: list[bytes] = []
    add = FlowCommand.ADD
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
            command != _PERMANENT_ADDITION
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
        flows.append((xid, FlowMod(match, actions, add, table, priority, cookie)))
        frames.append(frame)
        at += size
    if not flows:
        return None
    bundle_id, flags = _BUNDLE.unpack(bundle)
    return AdditionRun(bundle_id, flags, flows), frames
