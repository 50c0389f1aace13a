"""The packets that pass between the eBPF program and ovs-vswitchd through the upcall TAP device.

A frame on that device has an extra VLAN tag with the index of its *ticket*, a map entry that holds the frame's
metadata.
"""

from __future__ import annotations

import time
from collections import deque
from struct import Struct
from typing import Any, Final, final

from pyovn.ebpf.language import offsetof
from pyovn.packet import offload as offloads
from pyovn.packet.offload import HEADER_SIZE, Offload
from pyovn.runtime.linux.bpf_loader import Maps, SharedArray
from pyovn.vswitch.datapath.ebpf import keys
from pyovn.vswitch.datapath.ebpf.fragments import KernelFragments
from pyovn.vswitch.datapath.ebpf.program import upcall
from pyovn.vswitch.datapath.ebpf.program.counters import Reason
from pyovn.vswitch.datapath.ebpf.program.settings import PORTS, Port
from pyovn.vswitch.host.devices import Tap

_TAG: Final = Struct(">HH")
_TAG_TYPE: Final = 0x88A8
_TAG_AT: Final = HEADER_SIZE + 12
_TICKET: Final = Struct(f"=qqIIqII{keys.SIZE}s")
"""The layout of `upcall.Ticket`, the metadata of an upcall, up to the end of its flow key."""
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

    def __init__(self, ticket: tuple[Any, ...]) -> None:
        self.sent_ns: int = ticket[0]
        self.reason: int = ticket[1]
        """A `Reason`."""
        self.datagram: int = ticket[2]
        self.rest: int = ticket[3]
        self.destination: int = ticket[4]
        self.action: int = ticket[5]
        self.mru: int = ticket[6]
        self.key: bytes = ticket[7]
        self.port = keys.IN_PORT.read(self.key)
        self.is_urgent = self.reason == _PROTOCOL
        self.frame = b""
        """The frame; empty if part of a reassembled datagram was lost."""
        self.offload: Offload | None = None
        self.cost = 0
        """The amount charged against the limits on pending upcalls. If the kernel split a frame, its first part carries
        the whole cost.
        """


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
        self._tickets: SharedArray[Any] = maps.array(upcall.UPCALLS)
        self._executions: SharedArray[Any] = maps.array(upcall.EXECUTIONS)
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
            tag_type, number = _TAG.unpack_from(data, _TAG_AT)
            # Ignore frames without the tag of an upcall; the host's network stack sends such frames on any TAP device.
            if tag_type != _TAG_TYPE or number >= self._tickets.length:
                continue
            new = self._ticket(number)
            if not new.sent_ns:
                continue
            header = offloads.shortened(data[:HEADER_SIZE], _TAG.size)
            new.frame, new.offload = offloads.read(header, data[HEADER_SIZE:_TAG_AT] + data[_TAG_AT + _TAG.size :])
            new.cost = upcall.cost_of(new.rest) if self._is_first(number) else 0
            if new.rest:
                new.frame = (
                    (self._fragments.whole(new.frame, new.datagram, new.rest, new.sent_ns) or b"") if new.cost else b""
                )
            if new.action:
                self._unserved.add(new)
            found.append(new)
        return found

    def note_served(self, served: Upcall) -> None:
        self._unserved.discard(served)

    def awaited_actions(self) -> set[int]:
        """The indexes of the actions that waiting upcalls refer to, whether these have been read or not."""
        actions = {each.action for each in self._unserved}
        for number, _ in self._unread_tickets():
            actions.add(self._ticket(number).action)
        return actions

    def _unread_tickets(self) -> list[tuple[int, int]]:
        """The number of each ticket whose frame has not been read, and the time when it was taken."""
        times: list[int] = self._tickets.words[:: self._tickets.stride // 8].tolist()
        return [
            (number, sent_ns) for number, sent_ns in enumerate(times) if sent_ns > 0 and number not in self._is_read
        ]

    def _ticket(self, number: int) -> Upcall:
        return Upcall(_TICKET.unpack_from(self._tickets.memory, number * self._tickets.stride))

    def _free_ticket(self, number: int) -> None:
        self._tickets.words[number * self._tickets.stride // 8] = 0

    def _is_first(self, ticket: int) -> bool:
        if ticket in self._is_read:
            return False
        self._is_read.add(ticket)
        self._read.append(ticket)
        if len(self._read) > _KEPT_TICKETS:
            oldest = self._read.popleft()
            self._is_read.remove(oldest)
            self._free_ticket(oldest)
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
                lost = self._ticket(number)
                ports.append(lost.port)
                self.refund(lost, upcall.cost_of(lost.rest))
                self._free_ticket(number)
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
        _TICKET.pack_into(
            self._executions.memory, number * self._executions.stride, 0, is_single, 0, 0, 0, action, mru, key
        )
        tagged = frame[:12] + _TAG.pack(_TAG_TYPE, number) + frame[12:]
        return self.tap.write(tagged, None if offload is None else offload._replace(start=offload.start + _TAG.size))
