"""Reads packets from devices, tunnels and the kernel's datapaths, and passes them to the switch.

Ports share the daemon by fair queueing: of those with waiting packets, the one that has had the least time is served next. So a scan or
a flood gets all the time that nobody else wants, and no more than any other port that does.
"""

from __future__ import annotations

import select
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from operator import attrgetter
from typing import Any, Protocol, TypeAlias

from pyovn.core.machine import NEVER
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.vswitch.datapath.interface import DpPacket
from pyovn.vswitch.effects import Datagram, OffloadedFrame
from pyovn.vswitch.model.ofproto import count_lost
from pyovn.vswitch.switch import Switch

STAY_S = 0.01
"""Under continuous traffic, the loop's other tasks run only at this interval, because a turn costs as much as several packets."""
SLICE_S, BULK_SLICE_S = 0.001, 0.004
"""How long upcalls from a shared descriptor, and how long a source is served at a time. Bursts of bulk TCP are cheaper in one piece."""

MANY = 8
"""This many frames in one read may be a burst of one connection."""
COUNT_S = 1.0
"""The interval for counting what the kernel has dropped."""

Serve: TypeAlias = Callable[[Any, float], None]
"""Takes a packet in the switch's place, with the time."""


class Source(Protocol):
    """A device or a tunnel socket."""

    def fileno(self) -> int:
        """The descriptor to watch."""

    def read(self) -> Sequence[bytes | OffloadedFrame | Datagram | DpPacket]:
        """Some received packets; `NetdevError` if the device has disappeared."""

    def dropped(self) -> int:
        """How many packets the kernel has dropped so far instead of queueing them for `read`."""


@dataclass(slots=True, eq=False)
class Queue:
    """The packets of a source that wait for their turn."""

    name: str | None
    """The port; None for a tunnel socket, which all tunnels share."""
    serve: Serve | None
    slice_s: float
    lose: Callable[[str], None] | None = None
    """Called with the reason if the device has disappeared."""
    dropped: int = 0
    """What the source said last."""
    packets: deque[Any] = field(default_factory=deque)
    served_s: float = 0.0
    """The time that it has had."""


_SERVED = attrgetter("served_s")


class Intake:
    """All sources of packets; `carry_out` sends what the switch has made of them."""

    def __init__(self, loop: Loop, switch: Switch, carry_out: Callable[[], object]) -> None:
        self._loop, self._switch, self._carry_out = loop, switch, carry_out
        self._epoll = select.epoll()
        self._readers: dict[int, Callable[[], None]] = {}
        self._queues: dict[Source, Queue] = {}
        self._shared: dict[int, Queue] = {}
        """The queues of `put`."""
        self._waiting: set[Queue] = set()
        self._min_served_s = 0.0
        """The least `served_s` of the last round. A queue that was empty goes on from there: it saves up no time."""
        self._heard: set[Source] = set()
        """The sources that were read since their drops were counted."""
        self._left_at = self._count_at = 0.0
        loop.watch_read(self._epoll.fileno(), self._read)

    def add(self, source: Source, name: str | None = None, lose: Callable[[str], None] | None = None, serve: Serve | None = None) -> None:
        """Read the device of a port, or a tunnel socket."""
        queue = self._queues[source] = Queue(name, serve, BULK_SLICE_S, lose, source.dropped())
        self.watch(source.fileno(), partial(self._read_source, source, queue))

    def remove(self, source: Source) -> None:
        """Stop reading, before the source is closed."""
        queue = self._queues.pop(source)
        count_lost(self._switch.ofproto, queue.name, len(queue.packets))
        queue.packets.clear()
        self._waiting.discard(queue)
        self._heard.discard(source)
        self.forget(source.fileno())

    def put(self, port: int, packet: Any, serve: Serve) -> None:
        """Queue a packet from a descriptor that ports share. The kernel has to limit how many of each port wait."""
        if port not in self._shared:
            self._shared[port] = Queue(None, serve, SLICE_S)
        self._shared[port].packets.append(packet)
        self._waiting.add(self._shared[port])

    def drop_waiting(self) -> None:
        """Forget the packets of `put`."""
        while self._shared:
            queue = self._shared.popitem()[1]
            queue.packets.clear()
            self._waiting.discard(queue)

    def watch(self, descriptor: int, read: Callable[[], None]) -> None:
        """Call `read` whenever a descriptor has packets."""
        self._readers[descriptor] = read
        self._epoll.register(descriptor, select.EPOLLIN)

    def forget(self, descriptor: int) -> None:
        """Stop that."""
        del self._readers[descriptor]
        self._epoll.unregister(descriptor)

    def close(self) -> None:
        """Stop reading."""
        self._epoll.close()

    def due(self) -> float:
        """When `turn` is needed next: at once, while packets wait."""
        return 0.0 if self._waiting else self._count_at if self._heard else NEVER

    def turn(self, now: float) -> None:
        """Serve waiting packets, and count those that the kernel has dropped."""
        if self._waiting:
            self._read()
        if self._heard and now >= self._count_at:
            self._count_at = now + COUNT_S
            for source in self._heard:
                queue = self._queues[source]
                before, queue.dropped = queue.dropped, source.dropped()
                count_lost(self._switch.ofproto, queue.name, max(0, queue.dropped - before))
            self._heard.clear()

    def _read(self) -> None:
        """Read and serve packets, for up to `STAY_S`: as long as some wait, or if traffic is continuous and the loop has no other work."""
        switch, now = self._switch, self._loop.now()
        packet_ins, end, looked_at = switch.packet_ins, now + STAY_S, now
        stays = now < self._left_at + SLICE_S and not self._loop.is_busy
        events = self._epoll.poll(0, 64)
        while events or self._waiting:
            for descriptor, _ in events:
                if (read := self._readers.get(descriptor)) is not None:
                    read()
            now = self._left_at = self._serve_round()
            if now >= end or not (stays or self._waiting) or switch.packet_ins != packet_ins:
                return
            if now >= looked_at + SLICE_S:
                looked_at = now
                if self._loop.has_other_events(self._epoll.fileno()):
                    return
            events = self._epoll.poll(0 if self._waiting else SLICE_S, 64)

    def _read_source(self, source: Source, queue: Queue) -> None:
        """Further packets of a queue that is not empty wait in the kernel."""
        if queue.packets:
            return
        try:
            queue.packets += source.read()
        except NetdevError as error:
            if queue.lose is not None:
                queue.lose(str(error))
            return
        self._heard.add(source)
        self._waiting.add(queue)

    def _serve_round(self) -> float:
        """Serve, for about one slice, the queues that are less than a slice ahead of the last one; returns the time."""
        now = self._loop.now()
        end, queues = now + BULK_SLICE_S, sorted(self._waiting, key=_SERVED)
        if queues and queues[0].served_s > self._min_served_s:
            self._min_served_s = queues[0].served_s
        for queue in queues:
            if now >= end or queue.served_s >= self._min_served_s + queue.slice_s:
                break
            began, now = now, self._serve(queue, now)
            queue.served_s = max(queue.served_s, self._min_served_s) + now - began
        return now

    def _serve(self, queue: Queue, now: float) -> float:
        """Forward a queue's packets, until its slice is over; returns the time."""
        switch, name, packets, clock, end = self._switch, queue.name, queue.packets, self._loop.now, now + queue.slice_s
        if name is not None and queue.serve is None and len(packets) >= MANY and not isinstance(packets[0], DpPacket):
            for _ in range(switch.receive_alike(name, packets, now)):
                packets.popleft()
        serve = queue.serve or partial(switch.receive, name)
        while packets:
            serve(packets.popleft(), now)
            if packets and clock() >= end:
                break
        self._carry_out()
        if not packets:
            self._waiting.discard(queue)
        return clock()
