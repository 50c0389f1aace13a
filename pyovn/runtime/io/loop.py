"""The event loop of a process: waits for file descriptors, timers and signals in one thread.

After each wait, the loop calls every task's `turn` method, which does all work that needs no waiting. So a change that
one task makes reaches the other tasks before the process sleeps again.

Most packets concern no task but the one that reads them. So their descriptor can have a *shortcut*, which runs instead
of the tasks while nothing else happens.
"""

from __future__ import annotations

import os
import select
import signal
import time
from collections.abc import Callable
from typing import Any

from pyovn.core.coverage import counter
from pyovn.core.loop import Task
from pyovn.core.machine import NEVER, Machine
from pyovn.runtime.io.replay import Player, Recorder

WAKEUPS = counter("poll_wakeup")
ZERO_TIMEOUTS = counter("poll_zero_timeout")
LONG_ITERATIONS = counter("long_poll_interval")
LONG_ITERATION_S = 1.0
CPU_SAMPLE_S = 0.02
"""The process's CPU time is read before an iteration, unless it was read this recently. It takes a system call."""

MAX_WAIT_S = 3600.0
READ_SIZE = 256 * 1024
FATAL_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGALRM)


class Loop:
    """Waits for descriptors, timers and signals, and runs tasks. It does not wait while replaying a recording."""

    def __init__(self, tape: Recorder | Player | None = None) -> None:
        self.recorder = tape if isinstance(tape, Recorder) else None
        self.player = tape if isinstance(tape, Player) else None
        self._tape = tape
        self.stopped_by: int | None = None
        self.clock: Callable[[], float] = time.monotonic
        """The clock; tests can replace it (see `timewarp`)."""
        self.is_busy = False
        """Whether this iteration began without sleeping, because a task had work left or was already due."""
        self.buffer = memoryview(bytearray(READ_SIZE))
        """The buffer that all streams read into. Allocating a buffer for each read would map and unmap memory, which
        costs five times as much as the read.
        """
        self.on_long_iteration: Callable[[float, float, float], None] | None = None
        """Called with the duration of a long iteration, and with its CPU time in user mode and in the kernel."""
        self.iteration = 0
        """The number of times that the loop has woken up."""
        self._running = True
        self._woke_at = self._sampled_at = 0.0
        self._cpu_s = _cpu_s()
        self._epoll = select.epoll()
        self._readers: dict[int, Callable[[], None]] = {}
        self._writers: dict[int, Callable[[], None]] = {}
        self._masks: dict[int, int] = {}
        self._tasks: list[Task] = []
        self._shortcuts: dict[int, Callable[[float], float]] = {}
        self._posted: list[Callable[[], None]] = []
        self._pipe = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self.watch_read(self._pipe[0], self._drain_pipe)

    def now(self) -> float:
        """The time in seconds, monotonic; during a replay, the time of the latest entry."""
        return self.clock() if self._tape is None else self._tape.now

    def watch_read(self, fd: int, call: Callable[[], None] | None) -> None:
        """Call `call` whenever `fd` is readable or has failed; None to stop."""
        _put(self._readers, fd, call)
        self._register(fd)

    def watch_write(self, fd: int, call: Callable[[], None] | None) -> None:
        """Call `call` whenever `fd` is writable or has failed; None to stop."""
        _put(self._writers, fd, call)
        self._register(fd)

    def add_shortcut(self, fd: int, serve: Callable[[float], float]) -> None:
        """If the loop sleeps and only the watched `fd` wakes it, call `serve` instead of its callback and the tasks.

        `serve` takes the time, and returns the time at which the tasks have to run because of its work.
        """
        if self._tape is None:
            self._shortcuts[fd] = serve

    def forget(self, fd: int) -> None:
        """Stop watching `fd`; call this before closing it."""
        self.watch_read(fd, None)
        self.watch_write(fd, None)
        self._shortcuts.pop(fd, None)

    def has_other_events(self, fd: int) -> bool:
        """Whether any descriptor other than `fd` is ready."""
        return any(ready != fd for ready, _ in self._epoll.poll(0, 2))

    def add(self, task: Task) -> None:
        self._tasks.append(task)

    def remove(self, task: Task) -> None:
        """Remove a task, if it was added."""
        if task in self._tasks:
            self._tasks.remove(task)

    def post(self, call: Callable[[], None]) -> None:
        """Call `call` from the loop; can be used from other threads."""
        self._posted.append(call)
        os.write(self._pipe[1], b"\0")

    def stop(self) -> None:
        """Return from `run` after this iteration, or immediately if it has not started."""
        self._running = False

    def run(self, until: Callable[[], bool] | None = None, timeout_s: float = NEVER) -> bool:
        """Run until stopped, until `until()` holds, or until the time-out; False only for the time-out."""
        if self.player is not None:
            return self._play(self.player)
        end = self.now() + timeout_s
        wait_s = 0.0
        self._begin_iteration()
        while self._running:
            WAKEUPS.count += 1
            if not wait_s:
                ZERO_TIMEOUTS.count += 1
            self.is_busy = not wait_s
            self._dispatch(wait_s)
            now = self.now() if self.recorder is None else self.recorder.turn()
            busy = False
            for task in tuple(self._tasks):
                busy = task.turn(now) or busy
            if until is not None and until():
                return True
            if now >= end:
                return False
            wait_s = 0.0 if busy else self._time_to_wait(end)
        self._running = True
        return True

    def catch_signals(self) -> None:
        """Let termination signals stop the loop; `stopped_by` then has the signal's number."""
        for number in FATAL_SIGNALS:
            signal.signal(number, self._on_signal)
        signal.signal(signal.SIGPIPE, signal.SIG_IGN)
        signal.set_wakeup_fd(self._pipe[1], warn_on_full_buffer=False)

    def close(self) -> None:
        self._epoll.close()
        for fd in self._pipe:
            os.close(fd)

    def _on_signal(self, number: int, _frame: Any) -> None:
        self.stopped_by = number
        self._running = False

    def _drain_pipe(self) -> None:
        os.read(self._pipe[0], 4096)
        self._call_posted()

    def _call_posted(self) -> None:
        posted, self._posted = self._posted, []
        for call in posted:
            call()

    def _register(self, fd: int) -> None:
        old = self._masks.get(fd, 0)
        new = (select.EPOLLIN if fd in self._readers else 0) | (select.EPOLLOUT if fd in self._writers else 0)
        if new == old:
            return
        if not old:
            self._epoll.register(fd, new)
        elif new:
            self._epoll.modify(fd, new)
        else:
            self._epoll.unregister(fd)
        _put(self._masks, fd, new or None)

    def _play(self, player: Player) -> bool:
        while self._running and player.play_until_turn():
            self._call_posted()
            for task in tuple(self._tasks):
                task.turn(player.now)
        return True

    def _dispatch(self, wait_s: float) -> None:
        if self.recorder is not None:
            self.recorder.write("wait")
        for fd, events in self._wait(wait_s):
            if self.recorder is not None:
                self.recorder.stamp()
            if events & ~select.EPOLLOUT and (read := self._readers.get(fd)) is not None:
                read()
            if events & ~select.EPOLLIN and (write := self._writers.get(fd)) is not None:
                write()

    def _wait(self, wait_s: float) -> list[tuple[int, int]]:
        """Wait for events, and serve those that have a shortcut. Returns the others, or none if the tasks are due."""
        end = self.clock() + wait_s if self._shortcuts else 0.0
        while True:
            self._end_iteration()
            ready = self._epoll.poll(wait_s)
            self._begin_iteration()
            if not wait_s or len(ready) != 1 or (serve := self._shortcuts.get(ready[0][0])) is None:
                return ready
            WAKEUPS.count += 1
            end = min(end, serve(self.clock()))
            wait_s = end - self.clock()
            if wait_s <= 0 or not self._running:
                return []

    def _begin_iteration(self) -> None:
        self.iteration += 1
        self._woke_at = time.monotonic()
        if self._woke_at >= self._sampled_at + CPU_SAMPLE_S:
            self._sampled_at, self._cpu_s = self._woke_at, _cpu_s()

    def _end_iteration(self) -> None:
        seconds = time.monotonic() - self._woke_at
        if seconds >= LONG_ITERATION_S:
            LONG_ITERATIONS.count += 1
            user_s, system_s = _cpu_s()
            if self.on_long_iteration is not None:
                self.on_long_iteration(seconds, user_s - self._cpu_s[0], system_s - self._cpu_s[1])

    def _time_to_wait(self, end: float) -> float:
        due = min((task.due() for task in self._tasks), default=NEVER)
        return min(max(0.0, min(due, end) - self.clock()), MAX_WAIT_S)


class Drive:
    """A task that ticks a state machine when it is due, and passes the machine's effects to `carry`."""

    def __init__(self, machine: Machine, carry: Callable[[Any], None]) -> None:
        self.machine = machine
        self._carry = carry

    def turn(self, now: float) -> bool:
        if self.machine.due() <= now:
            self.machine.tick(now)
        effects = self.machine.take()
        for effect in effects:
            self._carry(effect)
        return bool(effects)

    def due(self) -> float:
        return self.machine.due()


def wall_s() -> float:
    """The time in seconds since 1970; for time stamps only, not for timers."""
    return time.time()


def _cpu_s() -> tuple[float, float]:
    times = os.times()
    return times.user, times.system


def _put(table: dict[int, Any], fd: int, value: Any) -> None:
    if value is None:
        table.pop(fd, None)
    else:
        table[fd] = value
