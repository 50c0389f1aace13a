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
    LastingReply,
    LastingRequest,
)
from pyovn.packet import connection_record
from pyovn.packet.connection_record import Change

WRITES_A_TURN = 96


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


class Table(Protocol):
    """One request runs at a time, and none does more than a few milliseconds of work in one turn."""

    obstacle: str
    """The reason why the table cannot be used; empty if none is known."""
    cost_s: float
    """The pause between two scans for each entry that they examine."""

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

    def turn(self) -> tuple[list[bytes], Scanned | None]:
        """The records that could not be added, and the result of `scan` if that has arrived."""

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
        self.done += len(records)
        return Write(change, records, timeout_s)


class SwitchTable:
    """The table of pyovn's eBPF or Python datapath, through OpenFlow. It lasts for one session with the switch."""

    cost_s = 20e-6
    has_work = False

    def __init__(self, switch: OpenFlowSession) -> None:
        self.obstacle = ""
        self._switch = switch
        self._request: int | None = None
        self._position = 0
        self._records: list[bytes] = []
        # A first request shows whether the switch knows these messages.
        self.write(Write(Change.RENEW, ()))

    @property
    def is_busy(self) -> bool:
        return self._request is not None

    def write(self, write: Write) -> None:
        self._ask(ConnectionsMod(write.change, write.timeout_s, b"".join(write.records)))

    def scan(self, zones: Collection[int]) -> None:
        self._ask(LastingRequest(self._position, b"".join(zone.to_bytes(2) for zone in zones)))

    def _ask(self, message: Message) -> None:
        self._request = self._switch.ask(message)

    def turn(self) -> tuple[list[bytes], Scanned | None]:
        if self._request is None:
            return [], None
        for reply in self._switch.take_replies(self._request):
            if isinstance(reply, LastingReply):
                self._records += connection_record.split(reply.records)
                if reply.has_more:
                    continue
            self.close()
            return self._result(reply)
        return [], None

    def _result(self, reply: Message) -> tuple[list[bytes], Scanned | None]:
        if isinstance(reply, ConnectionsModReply):
            return list(connection_record.split(reply.refused)), None
        if isinstance(reply, LastingReply):
            records, self._records = self._records, []
            self._position = reply.position
            return [], Scanned(records, len(records), is_last=not reply.position)
        self.obstacle = "the switch refuses: it must be pyovn's, 26.3.12 or later, or use the kernel module"
        return [], None

    def close(self) -> None:
        if self._request is not None:
            self._switch.forget_request(self._request)
            self._request = None
