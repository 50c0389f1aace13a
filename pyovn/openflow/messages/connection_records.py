"""pyovn's own messages, by which ovn-controller reads and writes the switch's connections.

The records are those of `packet/connection_record.py`.
"""

from __future__ import annotations

from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.wire.layout import raw


class LastingRequest(Message, frozen=True):
    """Read a part of the established TCP connections and of the UDP streams of some zones."""

    position: int
    """0, or the position from the previous reply."""
    zones: bytes
    """Two bytes for each zone."""


class LastingReply(Message, frozen=True):
    position: int
    """The position for the next request; 0 at the end of the table."""
    has_more: int
    """Whether another reply to the same request follows."""
    records: bytes


class ConnectionsMod(Message, frozen=True):
    """Add, renew or remove connections."""

    change: int
    timeout_s: int
    records: bytes


class ConnectionsModReply(Message, frozen=True):
    refused: bytes
    """The records that could not be added."""


declare(LastingRequest, None, WireForm("PYT_LASTING_REQUEST", "1.0+", 0, "position:I", raw("zones")))
declare(LastingReply, None, WireForm("PYT_LASTING_REPLY", "1.0+", 1, "position:I has_more:B 3x", raw("records")))
declare(ConnectionsMod, None, WireForm("PYT_CONNECTIONS_MOD", "1.0+", 2, "change:B 3x timeout_s:I", raw("records")))
declare(ConnectionsModReply, None, WireForm("PYT_CONNECTIONS_MOD_REPLY", "1.0+", 3, raw("refused")))
