"""The host's connection table, as far as copying needs it."""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Sequence
from typing import NamedTuple, Protocol

from pyovn.controller.ofctrl.installed import OpenFlowSession
from pyovn.openflow.message import Message
from pyovn.openflow.messages.connection_records import (
    ConnectionsMod,
    ConnectionsModReply,
    EventsReply,
    EventsRequest,
    LastingReply,
    LastingRequest,
    LookupReply,
    LookupRequest,
)
from pyovn.packet import connection_record
from pyovn.packet.connection_record import KEY_SIZE, OWN_TIMEOUT, SIZE, Change, Events, Found, Progress, TableUsage
from pyovn.packet.flow import TCP, UDP

WRITES_A_TURN = 256
DEFAULT_TIMEOUTS_S = {TCP: 432_000, UDP: 120}
"""Linux's defaults, for a table that does not tell its own."""
_REFUSAL = "the switch refuses: it must be pyovn's, 26.3.12 or later, or use the kernel module"
FULL_REPLY = 1000
"""After a reply with this many events, the switch probably has more."""


class Write(NamedTuple):
    change: Change
    records: Sequence[bytes]
    timeout_s: int = 0


class Scanned(NamedTuple):
    """A part of a scan's result."""

    records: Collection[bytes]
    examined: int
    """The number of entries that were read for this part. The scans' cost follows it."""
    is_last: bool


class Polled(NamedTuple):
    events: Events
    has_more: bool
    usage: TableUsage


class Result(NamedTuple):
    """The result of a write, a scan, a poll or a look-up. It is empty while the request runs."""

    refused: Sequence[bytes] = ()
    """The records that could not be added."""
    scanned: Scanned | None = None
    polled: Polled | None = None
    found: Sequence[Found] | None = None


class Table(Protocol):
    """One request runs at a time, and none does more than a few milliseconds of work in one turn."""

    obstacle: str
    """The reason why the table cannot be used; empty if none is known."""
    cost_s: float
    """The pause between two scans for each entry that they examine."""
    needs_second_renewal: bool
    """Whether a move's retransmissions can shorten a timeout for good, unless a renewal follows them."""

    @property
    def is_busy(self) -> bool:
        """Whether a request awaits its result."""

    @property
    def has_work(self) -> bool:
        """Whether `turn` should be called again at once."""

    def write(self, write: Write) -> None:
        """Begin to write up to `WRITES_A_TURN` records."""

    def scan(self, zones: Collection[int]) -> None:
        """Begin to read the next part of the established TCP connections and the UDP streams of these zones."""

    def poll(self) -> None:
        """Begin to read the next events, and the table's usage. In the first poll, events count as lost."""

    def look_up(self, keys: Sequence[bytes]) -> None:
        """Begin to read the connections with these keys. Closed ones may be left out."""

    def turn(self) -> Result: ...

    def close(self) -> None: ...


class Writes:
    """The writes that wait for the table, in order."""

    def __init__(self) -> None:
        self._writes: deque[Write] = deque()
        self._taken = 0
        """The number of the first write's records that are gone."""
        self.queued = 0
        self.done = 0
        """The numbers of records that were ever appended, and taken."""
        self._dropped: dict[int, int] = {}
        """For some zones, the value of `queued` up to which their records are void."""

    def __len__(self) -> int:
        return self.queued - self.done

    def drop_zone(self, number: int) -> None:
        """Skip the records of a zone that has lost its number, because another zone may get it."""
        if self:
            self._dropped[number] = self.queued

    def append(self, change: Change, records: Collection[bytes], timeout_s: int = 0) -> None:
        if records:
            self._writes.append(Write(change, list(records), timeout_s))
            self.queued += len(records)

    def take(self) -> Write | None:
        """Up to `WRITES_A_TURN` records with the same change."""
        if not self._writes:
            return None
        change, _, timeout_s = self._writes[0]
        records: list[bytes] = []
        while self._writes and len(records) < WRITES_A_TURN:
            first = self._writes[0]
            if (first.change, first.timeout_s) != (change, timeout_s):
                break
            part = first.records[self._taken : self._taken + WRITES_A_TURN - len(records)]
            records += part
            self._taken += len(part)
            if self._taken == len(first.records):
                self._writes.popleft()
                self._taken = 0
        first_number = self.done
        self.done += len(records)
        if self._dropped:
            numbered = enumerate(records, first_number)
            records = [each for at, each in numbered if at >= self._dropped.get(connection_record.zone_of(each), 0)]
        if not self:
            self._dropped.clear()
        return Write(change, records, timeout_s)


class SwitchTable:
    """The table of pyovn's eBPF or Python datapath, through OpenFlow. It lasts for one session with the switch."""

    cost_s = 20e-6
    needs_second_renewal = False

    def __init__(self, switch: OpenFlowSession) -> None:
        self.obstacle = ""
        self._switch = switch
        self._request: int | None = None
        self._following: list[Message] = []
        """The requests that must be answered too, before the result counts."""
        self._has_events: bool | None = None
        """False for the switch of 26.3.12, which can only be scanned. None until the first request has shown that."""
        self._event_position = 0
        self._owes_poll = False
        self._position = 0
        self._records: list[bytes] = []
        if switch.is_pyovn:
            self.look_up(())
        else:
            # Open vSwitch would log a warning for the request.
            self.obstacle = _REFUSAL

    @property
    def is_busy(self) -> bool:
        return self._request is not None or self._owes_poll

    @property
    def has_work(self) -> bool:
        return self._owes_poll

    def write(self, write: Write) -> None:
        change, records, timeout_s = write
        if not self._has_events and change is Change.ADOPT:
            change = Change.ADD
        if self._has_events or (change, timeout_s) != (Change.RENEW, OWN_TIMEOUT):
            self._ask(ConnectionsMod(change, timeout_s, b"".join(records)))
            return
        for protocol, seconds in DEFAULT_TIMEOUTS_S.items():
            chosen = (record for record in records if connection_record.protocol_of(record) == protocol)
            self._following.append(ConnectionsMod(change, seconds, b"".join(chosen)))
        self._ask(self._following.pop())

    def scan(self, zones: Collection[int]) -> None:
        self._ask(LastingRequest(self._position, b"".join(zone.to_bytes(2) for zone in zones)))

    def poll(self) -> None:
        if self._has_events:
            self._ask(EventsRequest(self._event_position))
        else:
            self._owes_poll = True

    def look_up(self, keys: Sequence[bytes]) -> None:
        self._ask(LookupRequest(b"".join(keys)))

    def _ask(self, message: Message) -> None:
        self._request = self._switch.ask(message)

    def turn(self) -> Result:
        if self._owes_poll:
            self._owes_poll = False
            return Result(polled=Polled(Events(are_lost=True), has_more=False, usage=TableUsage()))
        if self._request is None:
            return Result()
        for reply in self._switch.take_replies(self._request):
            if isinstance(reply, LastingReply):
                self._records += connection_record.split(reply.records)
                if reply.has_more:
                    continue
            self.close()
            if self._has_events is None:
                self._has_events = isinstance(reply, LookupReply)
                self._following.append(ConnectionsMod(Change.RENEW, OWN_TIMEOUT, b""))
            if not self._following:
                return self._result(reply)
            self._ask(self._following.pop())
        return Result()

    def _result(self, reply: Message) -> Result:
        if isinstance(reply, ConnectionsModReply):
            return Result(list(connection_record.split(reply.refused)))
        if isinstance(reply, LastingReply):
            records, self._records = self._records, []
            self._position = reply.position
            return Result(scanned=Scanned(records, len(records), is_last=not reply.position))
        if isinstance(reply, EventsReply):
            return Result(polled=self._polled(reply))
        if isinstance(reply, LookupReply):
            entries = connection_record.split(reply.entries, SIZE + 1)
            return Result(found=[Found(each[:SIZE], Progress(min(each[SIZE], Progress.CLOSED))) for each in entries])
        self.obstacle = _REFUSAL
        return Result()

    def _polled(self, reply: EventsReply) -> Polled:
        self._event_position = reply.position
        count = len(reply.events) // (KEY_SIZE + 1)
        keys = list(connection_record.split(reply.events[: count * KEY_SIZE], KEY_SIZE))
        events = Events(keys, reply.events[count * KEY_SIZE :], bool(reply.are_lost))
        return Polled(events, count >= FULL_REPLY, TableUsage(reply.used, reply.size))

    def close(self) -> None:
        if self._request is not None:
            self._switch.forget_request(self._request)
            self._request = None
