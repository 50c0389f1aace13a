"""Splits a flow statistics reply of OpenFlow 1.3 or later into flows whose matches and instructions stay encoded.

That is many times faster than decoding the reply.
"""

from __future__ import annotations

from struct import Struct, error

from pyovn.core.value import Value
from pyovn.openflow.actions.instruction import decode_instructions
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.messages.flow_mods import FLOW_MOD_HEAD, FLOW_MOD_TYPE, FlowCommand, FlowMod
from pyovn.openflow.messages.flow_parts import ANY_GROUP, NO_BUFFER
from pyovn.openflow.versions import OF13, OF15
from pyovn.openflow.wire.layout import ONES32
from pyovn.openflow.wire.oxm import decode_match

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

_FIRST_ENTRY = 16
_TYPE_AND_LENGTH = 4
_HEAD, _HEAD15 = Struct(">HB9x5H2xQ16x2xH"), Struct(">H2xBx5HQ2xH")
"""The fields of an entry, up to the length of its match."""


class FlowEntry(Value, frozen=True, gc=False):
    """A flow without its statistics."""

    version: int
    table: int
    priority: int
    idle_timeout: int
    hard_timeout: int
    flags: int
    importance: int
    cookie: int
    match: bytes
    instructions: bytes

    def decoded(self) -> FlowMod:
        """The request that adds this flow, without its flags."""
        return FlowMod(
            decode_match(self.match)[0],
            decode_instructions(self.instructions, self.version),
            FlowCommand.ADD,
            self.table,
            self.priority,
            self.cookie,
            0,
            self.idle_timeout,
            self.hard_timeout,
            0,
            self.importance,
        )

    def addition(self, xid: int, flags: int) -> bytes:
        """The bytes of the request that adds this flow, with these flags."""
        body = self.match + self.instructions
        return (
            FLOW_MOD_HEAD.pack(
                self.version,
                FLOW_MOD_TYPE,
                FLOW_MOD_HEAD.size + len(body),
                xid,
                self.cookie,
                0,
                self.table,
                FlowCommand.ADD,
                self.idle_timeout,
                self.hard_timeout,
                self.priority,
                NO_BUFFER,
                ONES32,
                ANY_GROUP,
                flags,
                self.importance,
            )
            + body
        )


def flow_entries(reply: bytes) -> Iterator[FlowEntry]:
    """The flows of one part of a reply. Raises `OpenFlowError` if their lengths do not fit."""
    version = reply[0]
    at = _FIRST_ENTRY
    head = _HEAD15 if version == OF15 else _HEAD
    while at < len(reply):
        try:
            size, table, priority, idle, hard, flags, importance, cookie, match_size = head.unpack_from(reply, at)
        except error:
            raise OpenFlowError(Fault.OFPBRC_BAD_LEN, "the reply ends within a flow") from None
        start = at + head.size - _TYPE_AND_LENGTH
        rest = end = start + match_size + -match_size % 8
        if version == OF15:
            counters_size = int.from_bytes(reply[end + 2 : end + 4])
            rest += counters_size + -counters_size % 8
        at += size
        if not rest <= at <= len(reply):
            raise OpenFlowError(Fault.OFPBRC_BAD_LEN, f"bad length {size} of a flow")
        importance = 0 if version == OF13 else importance
        yield FlowEntry(
            version, table, priority, idle, hard, flags, importance, cookie, reply[start:end], reply[rest:at]
        )
