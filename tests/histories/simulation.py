"""Processes in simulated time.

A `Process` replaces `pyovn.runtime.io.loop.Loop`, so it runs the same tasks as a real daemon.
"""

from __future__ import annotations

import uuid
from random import Random

from pyovn.core.machine import NEVER
from pyovn.ovsdb.storage.world import World
from pyovn.runtime.io.loop import READ_SIZE

TURN_S = 0.001
"""The simulated duration of one event loop iteration. It is nonzero, so that work that takes many iterations overlaps
with other events.
"""

MAX_BUSY_TURNS = 30_000
"""With the smallest budgets, a server takes two iterations for each row of a download."""


class Simulation:
    """The clock, the source of all randomness, and the processes."""

    def __init__(self, seed):
        self.now = 0.0
        self.random = Random(seed)
        self.processes = []
        self.latest = None
        """The process that has run last."""

    def new_uuid(self):
        return str(uuid.UUID(int=self.random.getrandbits(128), version=4))

    def world(self, disk, classes):
        """The `World` for databases on this disk, with simulated time and seeded uuids."""
        return World(disk, self.new_uuid, lambda: int(self.now * 1000), classes)

    def run(self, seconds, until=None):
        """Advance the clock by `seconds`, or until `until()` is true; returns whether it became true.

        Exceptions of processes propagate.
        """
        end = self.now + seconds
        # Wake every process, because the caller may have given any of them work.
        for process in self.processes:
            process.wake(self.now)
        while until is None or not until():
            first = min(
                (each for each in self.processes if not each.frozen), key=lambda each: each.wake_at, default=None
            )
            if first is None or first.wake_at > end:
                self.now = end
                return False
            self.now = max(self.now, first.wake_at)
            self.latest = first
            first.iterate()
        return True


class Process:
    """A process on `host`. While `frozen`, as by SIGSTOP, it does not run, but its sockets still receive data."""

    recorder = player = None
    buffer = memoryview(bytearray(READ_SIZE))

    def __init__(self, simulation, host):
        self.simulation = simulation
        self.host = host
        self.frozen = False
        self.sockets = {}
        """The open sockets and listeners, as an ordered set. Each socket object serves as its own file descriptor."""
        self.wake_at = simulation.now
        self._idle_at = simulation.now
        self._busy_turns = 0
        self._tasks = []
        self._posted = []
        self._readers = {}
        self._writers = {}
        simulation.processes.append(self)

    @property
    def alive(self):
        return self in self.simulation.processes

    def kill(self, *, silently=False):
        """End the process as SIGKILL does.

        With `silently`, simulate a power cut: peers get no notice that the connections ended.
        """
        self.simulation.processes.remove(self)
        for socket in tuple(self.sockets):
            socket.close(silently=silently)

    def wake(self, when):
        """Schedule an iteration for `when` at the latest."""
        self.wake_at = min(self.wake_at, max(when, self._idle_at))

    def iterate(self):
        """One iteration of the event loop: handle the ready sockets, then call `turn` on each task."""
        now = self.now()
        self._idle_at = now + TURN_S
        self.wake_at = NEVER
        posted, self._posted = self._posted, []
        for call in posted:
            call()
        for socket in tuple(self.sockets):
            if socket in self._readers and socket.readable_at() <= now:
                self._readers[socket]()
            if socket in self._writers and socket.is_writable():
                self._writers[socket]()
        is_busy = any([task.turn(now) for task in tuple(self._tasks)])  # noqa: C419
        due = now if is_busy else min((task.due() for task in self._tasks), default=NEVER)
        self._busy_turns = self._busy_turns + 1 if due <= now else 0
        assert self._busy_turns < MAX_BUSY_TURNS, f"a process on {self.host} never sleeps"
        self.wake(
            min(
                [
                    due,
                    *(each.readable_at() for each in self._readers),
                    *(now for each in self._writers if each.is_writable()),
                ]
            )
        )

    # The part of `Loop`'s interface that tasks and streams use

    def now(self):
        return self.simulation.now

    def add(self, task):
        self._tasks.append(task)

    def remove(self, task):
        if task in self._tasks:
            self._tasks.remove(task)

    def post(self, call):
        self._posted.append(call)
        self.wake(self.now())

    def watch_read(self, socket, call):
        _put(self._readers, socket, call)

    def watch_write(self, socket, call):
        _put(self._writers, socket, call)

    def forget(self, socket):
        self.watch_read(socket, None)
        self.watch_write(socket, None)


def _put(watchers, socket, call):
    if call is None:
        watchers.pop(socket, None)
    else:
        watchers[socket] = call
