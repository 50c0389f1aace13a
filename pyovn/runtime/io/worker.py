"""A thread for the system calls that can wait for a kernel lock or a disk, so that the event loop never does.

A *job* is a coroutine. It runs in the loop's thread, and hands each such call to the worker with
`await in_worker(function, …)`. Only one job runs at a time. So `function` may use any state that only jobs use, but
must not change what the rest of the loop reads.
"""

from __future__ import annotations

import os
import threading
from collections import deque
from collections.abc import Callable, Coroutine, Generator, Iterable, Sequence
from functools import partial
from queue import SimpleQueue
from types import coroutine
from typing import Any

from pyovn.core.failure import LeftOut, log_skipped
from pyovn.core.machine import NEVER
from pyovn.runtime.io.loop import Loop

type Job = Coroutine[Any, Any, None]
type _Call = Callable[[], object]
type _Outcome = tuple[object, Exception | None]
"""The result of a call, or its exception."""

CHORE_PAUSE_S = 0.05
"""While changes wait, chores run only at this interval, and so handle the notifications of several changes at once."""
RETRY_S = 1.0
"""The time after which work that has failed is tried again."""


async def in_worker[**P, T](function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
    """Call a function in the worker's thread. The loop continues until it returns."""
    result: T = await _hand_over(partial(function, *args, **kwargs))
    return result


@coroutine
def _hand_over(call: _Call) -> Generator[_Call, Any, Any]:
    return (yield call)


async def together[T](parts: Iterable[Coroutine[Any, Any, T]]) -> list[T]:
    """The results of several coroutines that advance in step. Their calls are handed over together, which saves most
    thread switches.

    If one raises an exception, the others are still completed.
    """
    results: dict[int, T] = {}
    errors: list[Exception] = []

    async def run(number: int, part: Coroutine[Any, Any, T]) -> None:
        try:
            results[number] = await part
        except Exception as error:
            errors.append(error)

    outcomes: dict[Job, _Outcome] = {run(*each): (None, None) for each in enumerate(parts)}
    while calls := {job: call for job, outcome in outcomes.items() if (call := _resume(job, outcome)) is not None}:
        outcomes = dict(zip(calls, await in_worker(list, map(_outcome_of, calls.values()))))
    if errors:
        raise errors[0]
    return [results[number] for number in sorted(results)]


def run_blocking(job: Job, outcome: _Outcome = (None, None)) -> None:
    """Run a job to its end in this thread.

    Only for times when the loop has nothing else to do, and no other job is waiting for a call.
    """
    while (call := _resume(job, outcome)) is not None:
        outcome = _outcome_of(call)


def _resume(job: Job, outcome: _Outcome) -> _Call | None:
    """Continue a job until its next call; None if it has ended."""
    result, error = outcome
    try:
        call: _Call = job.send(result) if error is None else job.throw(error)
    except StopIteration:
        return None
    return call


def _outcome_of(call: _Call) -> _Outcome:
    try:
        return call(), None
    except Exception as error:
        return None, error


class Worker:
    """Runs jobs. *Changes* run once and in order.

    A `Chore` follows the host's state, and runs between changes. An exception ends only its job, and is logged.
    """

    def __init__(self, loop: Loop, on_changes_done: Callable[[], None], *, has_thread: bool = True) -> None:
        """Without `has_thread`, the calls block the loop.

        A recording needs that, because it cannot replay the timing of a thread.
        """
        self.loop = loop
        self._on_changes_done = on_changes_done
        self._has_thread = has_thread
        self.changes: deque[Callable[[], Job]] = deque()
        """The changes that have not ended, including the one that runs."""
        self.chores: list[Chore] = []
        self.chores_at = NEVER
        """No chore is due before this time."""
        self._due_chores: deque[Chore] = deque()
        self._pause_ends = 0.0
        self._job: Job | None = None
        """The job that waits for a call."""
        self._calls: SimpleQueue[_Call | None] = SimpleQueue()
        self._outcomes: SimpleQueue[_Outcome] = SimpleQueue()
        self._has_outcome = os.eventfd(0, os.EFD_CLOEXEC)
        self._thread = threading.Thread(target=self._make_calls, name="worker", daemon=True)
        if has_thread:
            loop.watch_read(self._has_outcome, self._take_outcome)
            self._thread.start()

    def submit(self, change: Callable[[], Job]) -> None:
        """Queue a change. It does not start before the next `turn`."""
        self.changes.append(change)

    def turn(self, now: float) -> bool:
        """Start the next job, unless one is running.

        Returns whether a job has ended, because it may have left work for other tasks.
        """
        if self._job is not None:
            return False
        if now >= self.chores_at and not self._due_chores and (now >= self._pause_ends or not self.changes):
            self._due_chores.extend(chore for chore in self.chores if chore.take_request(now))
            self.chores_at = min((chore.at for chore in self.chores), default=NEVER)
        if self._due_chores:
            job = self._run_chore(self._due_chores.popleft())
        elif self.changes:
            job = self._run_change()
        else:
            return False
        if self._has_thread:
            self._go_on(job, (None, None))
        else:
            run_blocking(job)
        return self._job is None

    def due(self) -> float:
        """The time at which `turn` must run next."""
        if self._job is not None:
            return NEVER
        return 0.0 if self.changes or self._due_chores else self.chores_at

    def close(self) -> None:
        """Finish the running job and all changes, and end the thread."""
        job, self._job = self._job, None
        if job is not None:
            run_blocking(job, self._outcomes.get())
        while self.changes:
            run_blocking(self._run_change())
        if self._has_thread:
            self._calls.put(None)
            self._thread.join()
            self.loop.forget(self._has_outcome)
        os.close(self._has_outcome)

    async def _run_chore(self, chore: Chore) -> None:
        await chore.run()
        self._pause_ends = self.loop.now() + CHORE_PAUSE_S

    async def _run_change(self) -> None:
        with LeftOut(lambda: "the rest of a change of the host"):
            await self.changes[0]()
        self.changes.popleft()
        if not self.changes:
            self._on_changes_done()

    def _go_on(self, job: Job, outcome: _Outcome) -> None:
        self._job = None
        if (call := _resume(job, outcome)) is not None:
            self._job = job
            self._calls.put(call)

    def _take_outcome(self) -> None:
        assert self._job is not None
        os.eventfd_read(self._has_outcome)
        self._go_on(self._job, self._outcomes.get())

    def _make_calls(self) -> None:
        for call in iter(self._calls.get, None):
            self._outcomes.put(_outcome_of(call))
            os.eventfd_write(self._has_outcome, 1)


class Chore:
    """A job that runs on request, whenever one of `descriptors` is readable, and every `interval_s`.

    Requests that arrive before it starts cause only one run. After an exception, it runs again in `RETRY_S`.
    """

    def __init__(
        self, worker: Worker, job: Callable[[], Job], descriptors: Sequence[int] = (), interval_s: float = NEVER
    ) -> None:
        self._worker = worker
        self._job = job
        self._descriptors = descriptors
        self._interval_s = interval_s
        self.at = NEVER
        worker.chores.append(self)
        self._await_cause()

    def request(self, at: float = 0.0) -> None:
        """Run the job at this time, or as soon as possible afterwards."""
        self.at = min(self.at, at)
        self._worker.chores_at = min(self._worker.chores_at, at)

    def take_request(self, now: float) -> bool:
        """Whether the job is due. The caller must then run it."""
        is_due = now >= self.at
        if is_due:
            self.at = NEVER
        return is_due

    async def run(self) -> None:
        try:
            await self._job()
        except Exception as error:
            log_skipped(f"the work of {self._job.__qualname__}", error)
            self.request(self._worker.loop.now() + RETRY_S)
        self._await_cause()

    def cancel(self) -> None:
        """Never run the job again.

        Call this from a change, or after `Worker.close`, and before closing the descriptors.
        """
        self._worker.chores.remove(self)
        self._watch(None)

    def _await_cause(self) -> None:
        self._watch(self._on_readable)
        self.request(self._worker.loop.now() + self._interval_s)

    def _on_readable(self) -> None:
        # Stop watching, because the descriptors stay readable until the job has run.
        self._watch(None)
        self.request()

    def _watch(self, call: Callable[[], None] | None) -> None:
        for descriptor in self._descriptors:
            self._worker.loop.watch_read(descriptor, call)
