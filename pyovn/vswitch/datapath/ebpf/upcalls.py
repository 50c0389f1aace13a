"""The packets that pass between the eBPF program and ovs-vswitchd through the upcall TAP device.

A frame on that device has an extra VLAN tag with the index of its *ticket*, a map entry that holds the frame's
metadata.
"""

from __future__ import annotations

import time
from collections import deque
from typing import Any, Final, final

from pyovn.core.binary import (
    BytesWriter,
    i64,
    read_u16_be,
    read_u32_le,
    read_u64_le,
    write_u16_be,
    write_u32_le,
    write_u64_le,
)
from pyovn.ebpf.language import offsetof
from pyovn.packet import offload as offloads
from pyovn.packet.offload import Offload
from pyovn.runtime.linux.bpf_loader import Maps, SharedArray
from pyovn.vswitch.datapath.ebpf import keys
from pyovn.vswitch.datapath.ebpf.fragments import KernelFragments
from pyovn.vswitch.datapath.ebpf.program import upcall
from pyovn.vswitch.datapath.ebpf.program.counters import Reason
from pyovn.vswitch.datapath.ebpf.program.settings import PORTS, Port
from pyovn.vswitch.host.devices import Tap

_NO_OFFLOADS: Final = offloads.WHOLE
"""The virtio-net header of most frames."""
_FRAME_AT: Final[i64] = offloads.HEADER_SIZE
_ADDRESSES: Final = 12
_TAG_AT: Final[i64] = _FRAME_AT + _ADDRESSES
_TAG_SIZE: Final = 4
_TAG_TYPE: Final = 0x88A8
_KEY_AT: Final = 40
_TICKET_SIZE: Final = _KEY_AT + keys.SIZE
"""The size of an `upcall.Ticket`, the metadata of an upcall, up to the end of its flow key."""
_KEPT_TICKETS: Final = 512
"""The number of most recently read upcall tickets that stay reserved, because the kernel may split a long frame into
several upcalls with the same ticket.
"""
_READ_AT_ONCE: Final = 512
"""The maximum number of upcalls read in one batch. The upcall TAP device is a FIFO, so it is drained into the
scheduler's fair queues.
"""
_PROTOCOL: Final = int(Reason.UPCALL_PROTOCOL)


@final
class Upcall:
    """A frame that the eBPF program has sent to ovs-vswitchd, with the metadata from its ticket."""

    def __init__(self, ticket: bytes) -> None:
        self.sent_ns = int(read_u64_le(ticket, 0))
        self.reason = int(read_u32_le(ticket, 8))
        """A `Reason`."""
        self.segments = int(read_u32_le(ticket, 12))
        self.datagram = int(read_u32_le(ticket, 16))
        self.rest = int(read_u32_le(ticket, 20))
        self.destination = int(read_u64_le(ticket, 24))
        self.action = int(read_u32_le(ticket, 32))
        self.mru = int(read_u32_le(ticket, 36))
        self.key = ticket[_KEY_AT:]
        self.port = keys.IN_PORT.read(self.key)
        self.is_urgent = self.reason == _PROTOCOL
        self.frame = b""
        """The frame; empty if part of a reassembled datagram was lost."""
        self.offload: Offload | None = None
        self.cost = 0
        """The amount charged against the limits on pending upcalls. If the kernel split a frame, its first part carries
        the whole cost.
        """
        self.has_more = False
        """Whether the last call of `next_frames` has left segments."""
        self._next_segment = 0

    def next_frames(self, *, only_first: bool = False) -> list[bytes]:
        """Finish the frame's offloads. More than the usual number of segments need several calls."""
        if self.offload is None:
            return [self.frame]
        if only_first:
            return offloads.whole_frames(self.frame, self.offload, 1)
        frames = offloads.whole_frames(self.frame, self.offload, offloads.USUAL_SEGMENTS, first=self._next_segment)
        self._next_segment += len(frames)
        self.has_more = self._next_segment < offloads.count_segments(self.frame, self.offload)
        return frames


@final
class _Tickets:
    """A map of tickets."""

    def __init__(self, array: SharedArray[Any]) -> None:
        self.length = array.length
        self._stride = array.stride
        self._memory = array.memory
        self._words = array.words

    def read(self, number: int) -> Upcall:
        start = number * self._stride
        return Upcall(self._memory[start : start + _TICKET_SIZE])

    def write(self, number: int, key: bytes, action: int, mru: int, *, is_single: bool) -> None:
        """Fill in the ticket of an injected frame."""
        ticket = BytesWriter()
        write_u64_le(ticket, 0)
        write_u64_le(ticket, 1 if is_single else 0)
        # The next two words matter only in upcalls.
        write_u64_le(ticket, 0)
        write_u64_le(ticket, 0)
        write_u32_le(ticket, action)
        write_u32_le(ticket, mru)
        ticket.write(key)
        start = number * self._stride
        self._memory[start : start + _TICKET_SIZE] = ticket.getvalue()

    def free(self, number: int) -> None:
        self._words[number * self._stride // 8] = 0

    def times(self) -> list[int]:
        """For each ticket, the time when it was taken, or 0."""
        return self._words[:: self._stride // 8].tolist()


@final
class _Backlogs:
    """The `Backlog` that is at byte `offset` in each entry of a map."""

    def __init__(self, array: SharedArray[Any], offset: int = 0) -> None:
        self._words = array.words
        self._first = offset // 8
        self._step = array.stride // 8

    def refund(self, index: int, cost: int) -> None:
        sent_at = self._first + index * self._step
        self._words[sent_at + 1] = min(self._words[sent_at + 1] + cost, self._words[sent_at])

    def clear(self) -> None:
        self._words[self._first + 1 :: self._step] = self._words[self._first :: self._step]


@final
class Upcalls:
    """Reads upcalls and injects packets. The upcalls that a previous process has left unread are given up."""

    def __init__(self, maps: Maps, tap: Tap, fragments: KernelFragments) -> None:
        self.tap = tap
        self._fragments = fragments
        self._tickets = _Tickets(maps.array(upcall.UPCALLS))
        self._executions = _Tickets(maps.array(upcall.EXECUTIONS))
        self._ports = _Backlogs(maps.array(PORTS), offsetof(Port, "backlog"))
        self._urgent = _Backlogs(maps.array(upcall.URGENT))
        self._destinations = _Backlogs(maps.array(upcall.DESTINATIONS))
        self._read: deque[int] = deque()
        self._is_read: set[int] = set()
        self._unserved: set[Upcall] = set()
        """The upcalls that refer to an action, from `read` until `note_served`."""
        self._sent = 0
        self.reclaim_tickets(time.monotonic_ns())
        for backlogs in (self._ports, self._urgent, self._destinations):
            backlogs.clear()

    def read(self) -> list[Upcall]:
        """Read a batch of upcalls. Raises `NetdevError` if the upcall TAP device was deleted."""
        found = []
        for data in self.tap.read_raw(_READ_AT_ONCE):
            # Ignore frames without the tag of an upcall; the host's network stack sends such frames on any TAP device.
            if len(data) < _TAG_AT + _TAG_SIZE or read_u16_be(data, _TAG_AT) != _TAG_TYPE:
                continue
            number = int(read_u16_be(data, _TAG_AT + 2))
            if number >= self._tickets.length:
                continue
            new = self._tickets.read(number)
            if not new.sent_ns:
                continue
            new.frame = data[_FRAME_AT:_TAG_AT] + data[_TAG_AT + _TAG_SIZE :]
            if not data.startswith(_NO_OFFLOADS):
                header = offloads.shortened(data[:_FRAME_AT], _TAG_SIZE)
                new.frame, new.offload = offloads.read(header, new.frame)
            new.cost = upcall.cost_of(new.rest, new.segments) if self._is_first(number) else 0
            if new.rest:
                new.frame = self._reassembled(new)
            if new.action:
                self._unserved.add(new)
            found.append(new)
        return found

    def _reassembled(self, new: Upcall) -> bytes:
        """The whole frame of an upcall whose end is in a reassembly buffer; empty if that is lost."""
        if not new.cost:
            return b""
        return self._fragments.whole(new.frame, new.datagram, new.rest, new.sent_ns) or b""

    def note_served(self, served: Upcall) -> None:
        if served.action:
            self._unserved.discard(served)

    def awaited_actions(self) -> set[int]:
        """The indexes of the actions that waiting upcalls refer to, whether these have been read or not."""
        actions = {each.action for each in self._unserved}
        for number, _ in self._unread_tickets():
            actions.add(self._tickets.read(number).action)
        return actions

    def _unread_tickets(self) -> list[tuple[int, int]]:
        """The number of each ticket whose frame has not been read, and the time when it was taken."""
        times = self._tickets.times()
        return [
            (number, sent_ns) for number, sent_ns in enumerate(times) if sent_ns > 0 and number not in self._is_read
        ]

    def _is_first(self, ticket: int) -> bool:
        if ticket in self._is_read:
            return False
        self._is_read.add(ticket)
        self._read.append(ticket)
        if len(self._read) > _KEPT_TICKETS:
            oldest = self._read.popleft()
            self._is_read.remove(oldest)
            self._tickets.free(oldest)
        return True

    def refund(self, served: Upcall, cost: int) -> None:
        """Subtract a cost from the pending upcalls of an upcall's input port and destination.

        A negative cost adds to them.
        """
        if served.is_urgent:
            self._urgent.refund(0, cost)
        else:
            self._ports.refund(served.port, cost)
        self._destinations.refund(served.destination, cost)

    def reclaim_tickets(self, until_ns: int) -> list[int]:
        """Free the tickets that were taken until `until_ns` and whose frames have not arrived, and return their input
        ports. A late frame is ignored.
        """
        ports = []
        for number, sent_ns in self._unread_tickets():
            if sent_ns <= until_ns:
                lost = self._tickets.read(number)
                ports.append(lost.port)
                self.refund(lost, upcall.cost_of(lost.rest, lost.segments))
                self._tickets.free(number)
        return ports

    def execute(
        self,
        frame: bytes,
        key: bytes,
        action: int,
        mru: int = 0,
        *,
        is_single: bool = False,
        offload: Offload | None = None,
    ) -> bool:
        """Inject a frame into the eBPF program, with the metadata in the flow key `key`. Returns False if the kernel
        refuses the frame.

        Processing starts at the action with index `action` or, if that is 0, at the flow lookup.
        """
        number = self._sent = (self._sent + 1) % self._executions.length
        self._executions.write(number, key, action, mru, is_single=is_single)

        data = BytesWriter()
        data.write(_NO_OFFLOADS)
        data.write(frame[:_ADDRESSES])
        write_u16_be(data, _TAG_TYPE)
        write_u16_be(data, number)
        data.write(frame[_ADDRESSES:])
        if offload is None:
            return self.tap.write_raw(data.getvalue())
        return self.tap.write(data.getvalue()[_FRAME_AT:], offload._replace(start=offload.start + _TAG_SIZE))
