"""The scheduler of the slow path: reads packets from devices, tunnels and the kernel's datapaths, and passes them to
`Switch`.

- BFD, LACP and the spanning trees have a separate queue, which is served first in each round.
- While OpenFlow sessions, the configuration or the revalidator have work, packets get half of the time.
- Ports share that time by fair queueing: among the ports with waiting packets, the one that has used the least time is
  served next. So a scan or a flood gets all idle time, but no more than any other busy port.
- The upcalls of one port are served round-robin by destination, which separates the VMs behind a physical NIC or a
  tunnel.
- A socket of the Python datapath has room for a burst of bulk TCP, and so for thousands of short frames. If these are
  expensive, ovs-vswitchd would lag by many seconds, even long after a flood. So the scheduler drops a backlog that has
  waited too long.
"""

from __future__ import annotations

import select
from collections import deque
from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass, field
from functools import partial
from operator import attrgetter
from typing import Any, Protocol

from pyovn.core.budget import Steps
from pyovn.core.coverage import counter
from pyovn.core.fair_queue import RoundRobin
from pyovn.core.machine import NEVER
from pyovn.packet.offload import USUAL_SEGMENTS
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.linux.netdev import NetdevError, packet_age
from pyovn.vswitch.effects import Datagram, OffloadedFrame
from pyovn.vswitch.model.ofproto import count_lost
from pyovn.vswitch.switch import Switch

BATCHES = counter("netdev_received")

STAY_S = 0.01
"""Under continuous traffic, other event loop tasks run only at this interval, because an iteration costs as much as
several packets.
"""
SLICE_S, BULK_SLICE_S = 0.001, 0.004
"""The time slices for a port's upcalls and for a source's frames. The latter is longer, because bulk TCP is cheaper in
bursts.
"""

MANY = 8
"""A batch of at least this many frames may be a burst of one connection, so batch forwarding is tried."""
COUNT_S = 1.0
"""The interval at which the kernel's drop counters are read."""
HOLD_S = 0.25
"""How long an upcall still counts as waiting after the slow path had to drop its packet. The kernel then drops the
following upcalls itself, which is cheaper.
"""
LATE_S, MAX_LATE = 0.5, 512
"""A packet is late after waiting `LATE_S` in its socket. `MAX_LATE` late packets in a row are still served, so that a
brief stall of the daemon loses little.
"""
MAX_LATE_S = 0.75
"""Late packets in a row are served for at most this long, because `MAX_LATE` expensive packets can take
many seconds.
"""
TIDY_S = 5.0
"""The interval at which empty upcall queues are freed, such as those of deleted ports."""
MAX_CATCH_UP_READS = 32
"""`Intake.catch_up` waits for at most this many batches of one descriptor, because a flooded one may never become
empty.
"""
URGENT = -1
"""The pseudo port number of the queue for BFD, LACP and the spanning trees."""

type Serve = Callable[[Any, float], None]
"""A callback that takes a packet and the time, and is called instead of `Switch.receive`."""


class Source(Protocol):
    """A device or a socket."""

    def fileno(self) -> int:
        """The descriptor to watch."""

    def read(self) -> Sequence[bytes | OffloadedFrame | Datagram]:
        """Read a batch of packets. Raises `NetdevError` if the device has disappeared."""

    def dropped(self) -> int:
        """How many packets the kernel has dropped so far instead of queueing them for `read`."""


@dataclass(eq=False)
class Queue:
    """The packets of one device or socket, or the upcalls of one port, that are waiting to be processed."""

    name: str | None
    """The port's name; None for a socket that several ports share."""
    serve: Serve | None
    slice_s: float
    lose: Callable[[str], None] | None = None
    """Called with the reason if the device has disappeared."""
    dropped: int = 0
    """The source's drop counter when it was last read."""
    packets: deque[Any] | RoundRobin[Any] = field(default_factory=deque)
    served_s: float = 0.0
    """The processing time that the queue has received."""
    is_urgent: bool = False
    drops_late: bool = False
    late: int = 0
    """The number of late packets in a row."""
    late_since: float = 0.0
    """The time at which the first of those was read."""


_SERVED = attrgetter("served_s")


class Intake:
    """Reads all packet sources and serves them fairly.

    `carry_out` is called to send the resulting output of the `Switch`.
    """

    def __init__(self, loop: Loop, switch: Switch, carry_out: Callable[[], object]) -> None:
        self._loop = loop
        self._switch = switch
        self._carry_out = carry_out
        self._epoll = select.epoll()
        self._readers: dict[int, Callable[[], None]] = {}
        self._queues: dict[Source, Queue] = {}
        self._upcalls: dict[int, tuple[Queue, RoundRobin[Any]]] = {}
        """The upcall queue of each datapath port, with its packets."""
        self._waiting: set[Queue] = set()
        self._min_served_s = 0.0
        """The lowest `served_s` of the last round. A queue that was empty continues from this value, so it cannot save
        up time.
        """
        self._credit_s = STAY_S
        """The time left for packets before the other work of the `Switch` runs; negative if packets have used more than
        their half.
        """
        self._is_contested = False
        """Whether the `Switch` had work other than packets when the last call of `turn` ended."""
        self._is_readable = False
        self._held: deque[tuple[float, Callable[[], None]]] = deque()
        self._read_since_count: set[Source] = set()
        """The sources that were read since their drops were counted."""
        self._reads_left: dict[int, int] = {}
        """The descriptors that `catch_up` waits for, each with the number of reads after which it gives up."""
        self._left_at = self._count_at = self._tidy_at = 0.0
        loop.watch_read(self._epoll.fileno(), self._note_readable)

    def add(
        self,
        source: Source,
        name: str | None = None,
        lose: Callable[[str], None] | None = None,
        serve: Serve | None = None,
        *,
        is_urgent: bool = False,
    ) -> None:
        """Start reading a port's device or a socket."""
        queue = Queue(name, serve, SLICE_S if is_urgent else BULK_SLICE_S, lose, source.dropped(), is_urgent=is_urgent)
        if serve is None and not is_urgent:
            queue.drops_late = True
            packet_age(source.fileno())
        self._queues[source] = queue
        self._register(source.fileno(), partial(self._read_source, source, queue))

    def remove(self, source: Source) -> None:
        """Stop reading a source, and count its queued packets as lost. Call this before closing the source."""
        if (queue := self._queues.pop(source, None)) is None:
            return
        count_lost(self._switch.ofproto, queue.name, len(queue.packets))
        queue.packets.clear()
        self._waiting.discard(queue)
        self._read_since_count.discard(source)
        self.forget(source.fileno())

    def put(self, port: int, destination: Hashable, upcall: Any, serve: Serve) -> None:
        """Queue an upcall of a datapath's port, or of `URGENT`. The provider has to limit how many wait."""
        if port not in self._upcalls:
            packets: RoundRobin[Any] = RoundRobin()
            self._upcalls[port] = Queue(None, serve, SLICE_S, packets=packets, is_urgent=port == URGENT), packets
        queue, packets = self._upcalls[port]
        packets.append(destination, upcall)
        self._waiting.add(queue)

    def put_back(self, port: int, destination: Hashable, upcall: Any) -> None:
        """Return an upcall that is being served to the front of its destination's queue, because it has more work."""
        _, packets = self._upcalls[port]
        packets.appendleft(destination, upcall)

    def backlog(self, port: int, destination: Hashable) -> tuple[int, int]:
        """The number of waiting upcalls of a port, and of those with one destination."""
        entry = self._upcalls.get(port)
        return (0, 0) if entry is None else (len(entry[1]), entry[1].count(destination))

    def hold(self, release: Callable[[], None]) -> None:
        """Call `release` after `HOLD_S`."""
        self._held.append((self._loop.now() + HOLD_S, release))

    def drop_waiting(self, port: int | None = None) -> None:
        """Drop the queued upcalls of a port.

        Without a port, drop all upcalls, and the callbacks that wait in `hold`.
        """
        if port is None:
            self._held.clear()
        for number in list(self._upcalls) if port is None else self._upcalls.keys() & {port}:
            queue = self._upcalls.pop(number)[0]
            queue.packets.clear()
            self._waiting.discard(queue)

    def watch(self, descriptor: int, read: Callable[[], None]) -> None:
        """Call `read` whenever a descriptor has packets."""

        def read_and_note() -> None:
            read()
            self._note_read(descriptor)

        self._register(descriptor, read_and_note)

    def _register(self, descriptor: int, read: Callable[[], None]) -> None:
        self._readers[descriptor] = read
        self._epoll.register(descriptor, select.EPOLLIN)

    def forget(self, descriptor: int) -> None:
        """Stop watching a descriptor, if it is still watched."""
        self._reads_left.pop(descriptor, None)
        if self._readers.pop(descriptor, None) is not None:
            self._epoll.unregister(descriptor)

    def catch_up(self) -> Steps:
        """Wait until the packets that have arrived by now are served. Packets that arrive later do not prolong the wait
        without bound.

        This serves nothing itself: the caller takes one step in each iteration of the event loop. Only one wait can be
        in progress.
        """
        yield from self._await_arrived(only_urgent=False)
        # After its miss, a frame of BFD or LACP may come up from the kernel once more.
        yield from self._await_arrived(only_urgent=True)

    def _await_arrived(self, *, only_urgent: bool) -> Steps:
        """Follow the present packets through their stages: the kernel, the queues of sources, and the queues of
        upcalls.
        """
        readable = self._epoll.poll(0, len(self._readers) + 1)
        self._reads_left = {descriptor: MAX_CATCH_UP_READS for descriptor, _ in readable}
        while self._reads_left:
            yield None
            # A descriptor can also become empty without a read here, for example when its device goes away.
            still_readable = dict(self._epoll.poll(0, len(self._readers) + 1))
            self._reads_left = {
                descriptor: left for descriptor, left in self._reads_left.items() if descriptor in still_readable
            }
        # Each read of a source makes a new deque, so these only shrink.
        batches = [queue.packets for queue in self._awaited_queues(only_urgent) if isinstance(queue.packets, deque)]
        while any(batches):
            yield None
        arrived = [
            (queue, list(queue.packets))
            for queue in self._awaited_queues(only_urgent)
            if isinstance(queue.packets, RoundRobin)
        ]
        for queue, upcalls in arrived:
            identities = set(map(id, upcalls))
            while not identities.isdisjoint(map(id, queue.packets)):
                yield None

    def _awaited_queues(self, only_urgent: bool) -> list[Queue]:
        return [queue for queue in self._waiting if queue.is_urgent or not only_urgent]

    def _note_read(self, descriptor: int) -> None:
        """After a read, stop waiting for a descriptor that is empty now, or that has been read often enough."""
        if descriptor not in self._reads_left:
            return
        self._reads_left[descriptor] -= 1
        poll = select.poll()
        poll.register(descriptor, select.POLLIN)
        if not self._reads_left[descriptor] or not poll.poll(0):
            del self._reads_left[descriptor]

    def close(self) -> None:
        self._loop.forget(self._epoll.fileno())
        self._epoll.close()

    def due(self) -> float:
        """The time at which `turn` must run next: immediately, if packets are waiting."""
        if self._waiting:
            return 0.0
        return min(self._count_at if self._read_since_count else NEVER, self._held[0][0] if self._held else NEVER)

    def turn(self, now: float) -> None:
        """Serve packets, and count those that the kernel has dropped."""
        while self._held and self._held[0][0] <= now:
            self._held.popleft()[1]()
        if self._waiting or self._is_readable:
            self._is_readable = False
            self._take_turn()
        if self._read_since_count and now >= self._count_at:
            self._count_at = now + COUNT_S
            for source in self._read_since_count:
                self.count_drops(source)
            self._read_since_count.clear()
        if now >= self._tidy_at:
            self._tidy_at = now + TIDY_S
            self._upcalls = {port: entry for port, entry in self._upcalls.items() if entry[1]}

    def serve_without_tasks(self, due: Callable[[], float]) -> None:
        """Let packets be served without a turn of the loop's tasks.

        `due` gives the time at which those must run after the packets.
        """

        def serve(now: float) -> float:
            packet_ins = self._switch.packet_ins
            self._is_contested = False
            self._serve_until(now, now + STAY_S)
            return due() if self._switch.packet_ins == packet_ins else 0.0

        self._loop.add_shortcut(self._epoll.fileno(), serve)

    def count_drops(self, source: Source) -> None:
        """Count the packets of a source that the kernel has dropped since the last call."""
        if (queue := self._queues.get(source)) is not None:
            before, queue.dropped = queue.dropped, source.dropped()
            count_lost(self._switch.ofproto, queue.name, max(0, queue.dropped - before))

    def _note_readable(self) -> None:
        self._is_readable = True

    def _take_turn(self) -> None:
        """Serve packets.

        If the `Switch` has other work, packets get only as much time as that work has used since packets were last
        served.
        """
        began = self._loop.now()
        is_busy = self._loop.is_busy or bool(self._waiting)
        was_contested, self._is_contested = self._is_contested, is_busy and self._switch.due() <= began
        earned_s = began - self._left_at + (self._credit_s if was_contested else 0.0)
        self._credit_s = min(earned_s, STAY_S) if self._is_contested else STAY_S
        self._serve_until(began, began + self._credit_s)
        self._credit_s = max(self._credit_s - (self._left_at - began), -STAY_S)

    def _serve_until(self, now: float, end: float) -> None:
        """Read and serve packets until time `end`: as long as some are waiting, or while traffic is continuous and the
        event loop has no other work.
        """
        switch = self._switch
        packet_ins = switch.packet_ins
        looked_at = now
        is_alone = not self._loop.is_busy
        stays = is_alone and now < self._left_at + SLICE_S
        events = self._epoll.poll(0)
        self._left_at = now
        while events or self._waiting:
            for descriptor, _ in events:
                if (read := self._readers.get(descriptor)) is not None:
                    read()
            now = self._left_at = self._serve_round(only_urgent=now >= end)
            if now >= end or not (is_alone or self._waiting) or switch.packet_ins != packet_ins:
                return
            if now >= looked_at + SLICE_S:
                looked_at = now
                if self._loop.has_other_events(self._epoll.fileno()):
                    return
            events = self._epoll.poll(SLICE_S if stays and not self._waiting else 0)

    def _read_source(self, source: Source, queue: Queue) -> None:
        """Read a source into its queue. While the queue is not empty, further packets wait in the kernel."""
        if queue.packets:
            return
        try:
            queue.packets = deque(self._read_timely(source, queue) if queue.drops_late else source.read())
        except NetdevError as error:
            self._reads_left.pop(source.fileno(), None)
            if queue.lose is not None:
                self.remove(source)
                queue.lose(str(error))
            return
        self._note_read(source.fileno())
        BATCHES.count += bool(queue.packets)
        self._read_since_count.add(source)
        self._waiting.add(queue)

    def _read_timely(self, source: Source, queue: Queue) -> Sequence[bytes | OffloadedFrame | Datagram]:
        """Read a batch of packets. After `MAX_LATE` late packets or `MAX_LATE_S`, further late packets are dropped.

        Dropping lasts at most one slice at a time. Then one packet is served, so that the port never stops entirely.
        """
        packets = source.read()
        began = None
        while len(packets) >= MANY and packet_age(source.fileno()) > LATE_S:
            now = self._loop.now()
            if not queue.late:
                queue.late_since = now
            queue.late += len(packets)
            began = now if began is None else began
            if queue.late <= MAX_LATE and now < queue.late_since + MAX_LATE_S:
                return packets
            if now >= began + queue.slice_s:
                count_lost(self._switch.ofproto, queue.name, len(packets) - 1)
                return packets[-1:]
            count_lost(self._switch.ofproto, queue.name, len(packets))
            packets = source.read()
        queue.late = 0
        return packets

    def _serve_round(self, *, only_urgent: bool) -> float:
        """Serve the urgent queues, and then for about one slice the queues that have used the least time.

        Returns the current time.
        """
        now = self._loop.now()
        queues = sorted(self._waiting, key=_SERVED)
        end = now + BULK_SLICE_S
        for queue in [queue for queue in queues if queue.is_urgent]:
            queues.remove(queue)
            if now < end:
                now = self._serve(queue, now)
        if only_urgent or not queues:
            return now
        end = now + BULK_SLICE_S
        self._min_served_s = max(self._min_served_s, queues[0].served_s)
        for queue in queues:
            if now >= end or queue.served_s >= self._min_served_s + queue.slice_s:
                break
            now = self._serve(queue, now)
        return now

    def _serve(self, queue: Queue, now: float) -> float:
        """Forward a queue's packets until its slice is over. Returns the current time."""
        switch = self._switch
        name = queue.name
        packets = queue.packets
        clock = self._loop.now
        end = now + queue.slice_s
        if name is not None and queue.serve is None and isinstance(packets, deque) and len(packets) >= MANY:
            for _ in range(switch.receive_alike(name, packets, now)):
                packets.popleft()
        serve = queue.serve
        while packets:
            packet = packets.popleft()
            if serve is None:
                switch.receive(name, packet, now)
            else:
                serve(packet, now)
            if packets and (clock() >= end or _is_costly_to_send(packet)):
                break
        self._carry_out()
        if not packets:
            self._waiting.discard(queue)
        ended = clock()
        queue.served_s = max(queue.served_s, self._min_served_s) + ended - now
        return ended


def _is_costly_to_send(packet: object) -> bool:
    """Whether the kernel may have to cut a frame into very many segments. The clock shows that only after the slice."""
    if not isinstance(packet, OffloadedFrame):
        return False
    frame, offload = packet
    return 0 < offload.size * USUAL_SEGMENTS < len(frame)
