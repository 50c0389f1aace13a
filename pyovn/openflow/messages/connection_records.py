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


class EventsRequest(Message, frozen=True):
    """Read the next events of connections. The switch queues them only while such requests keep coming."""

    position: int
    """The position from the previous reply."""


class EventsReply(Message, frozen=True):
    position: int
    used: int
    size: int
    """The number of entries in the table, and its size."""
    are_lost: int
    events: bytes
    """The keys, and then one byte for each, which says whether the connection has ended."""


class LookupRequest(Message, frozen=True):
    keys: bytes


class LookupReply(Message, frozen=True):
    entries: bytes
    """For each connection that exists, its record, and one byte with its `Progress`."""


declare(LastingRequest, None, WireForm("PYT_LASTING_REQUEST", "1.0+", 0, "position:I", raw("zones")))
declare(LastingReply, None, WireForm("PYT_LASTING_REPLY", "1.0+", 1, "position:I has_more:B 3x", raw("records")))
declare(ConnectionsMod, None, WireForm("PYT_CONNECTIONS_MOD", "1.0+", 2, "change:B 3x timeout_s:I", raw("records")))
declare(ConnectionsModReply, None, WireForm("PYT_CONNECTIONS_MOD_REPLY", "1.0+", 3, raw("refused")))
declare(EventsRequest, None, WireForm("PYT_EVENTS_REQUEST", "1.0+", 4, "position:Q"))
declare(
    EventsReply, None, WireForm("PYT_EVENTS_REPLY", "1.0+", 5, "position:Q used:I size:I are_lost:B 7x", raw("events"))
)
declare(LookupRequest, None, WireForm("PYT_LOOKUP_REQUEST", "1.0+", 6, raw("keys")))
declare(LookupReply, None, WireForm("PYT_LOOKUP_REPLY", "1.0+", 7, raw("entries")))
