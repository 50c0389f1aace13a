"""The event loop: running tasks, timers, file descriptors, and calls from other threads."""

from __future__ import annotations

import os
import threading
from collections.abc import Iterator

import pytest

from pyovn.core.machine import NEVER
from pyovn.runtime.io.loop import Drive, Loop


@pytest.fixture
def loop() -> Iterator[Loop]:
    made = Loop()
    yield made
    made.close()


class Alarm:
    """A state machine that emits an effect `times` times, one millisecond apart."""

    def __init__(self, start: float, times: int) -> None:
        self.next = start
        self.left = times
        self.effects: list[int] = []

    def receive(self, port: object, data: object, now: float) -> None:
        """Ignore input."""

    def tick(self, now: float) -> None:
        if self.left and now >= self.next:
            self.left -= 1
            self.next = now + 0.001
            self.effects.append(self.left)

    def due(self) -> float:
        return self.next if self.left else NEVER

    def take(self) -> list[int]:
        effects, self.effects = self.effects, []
        return effects


def test_loop_ticks_a_state_machine_at_its_deadlines_and_runs_its_effects(loop: Loop) -> None:
    rings: list[int] = []
    loop.add(Drive(Alarm(loop.now(), 3), rings.append))
    assert loop.run(until=lambda: len(rings) == 3, timeout_s=120)
    assert rings == [2, 1, 0]


def test_stop_requested_before_run_ends_only_the_next_run(loop: Loop) -> None:
    loop.stop()
    assert loop.run(timeout_s=120)
    assert not loop.run(timeout_s=0)  # The stop request applies only to one run.


def test_removed_task_does_not_run(loop: Loop) -> None:
    rings: list[int] = []
    task = Drive(Alarm(loop.now(), 3), rings.append)
    loop.add(task)
    loop.remove(task)
    loop.remove(task)
    assert not loop.run(timeout_s=0.01)
    assert rings == []


def test_descriptor_is_polled_until_it_is_removed(loop: Loop) -> None:
    reading, writing = os.pipe()
    received: list[bytes] = []
    loop.watch_read(reading, lambda: received.append(os.read(reading, 10)))
    os.write(writing, b"a")
    assert loop.run(until=lambda: bool(received), timeout_s=120)
    loop.forget(reading)
    os.write(writing, b"b")
    assert not loop.run(timeout_s=0.01)
    assert received == [b"a"]
    os.close(reading)
    os.close(writing)


def test_callback_posted_from_another_thread_runs_in_the_loop_thread(loop: Loop) -> None:
    made_by: list[int] = []
    threading.Thread(target=lambda: loop.post(lambda: made_by.append(threading.get_ident()))).start()
    assert loop.run(until=lambda: bool(made_by), timeout_s=120)
    assert made_by == [threading.get_ident()]


def test_stop_makes_the_event_loop_return(loop: Loop) -> None:
    loop.post(loop.stop)
    assert loop.run(timeout_s=120)


class Turns:
    """A task that only counts its turns."""

    count = 0

    def turn(self, now):
        self.count += 1
        return False

    def due(self):
        return NEVER


@pytest.fixture
def pipe():
    ends = os.pipe()
    yield ends
    for end in ends:
        os.close(end)


def run_with_shortcut(loop, pipe, serve):
    """Run a loop whose pipe has `serve` as its shortcut and five bytes to read, once the loop sleeps.

    Returns the task's turns.
    """
    task = Turns()
    loop.add(task)
    loop.watch_read(pipe[0], lambda: None)
    loop.add_shortcut(pipe[0], lambda now: serve(os.read(pipe[0], 1), now))
    os.write(pipe[1], b"12345")
    assert loop.run(timeout_s=10)
    return task.count


def test_shortcut_serves_its_descriptor_without_the_tasks(loop, pipe):
    def serve(byte, now):
        if byte == b"5":
            loop.stop()
        return NEVER

    assert run_with_shortcut(loop, pipe, serve) == 2


def test_tasks_run_when_a_shortcut_makes_them_due(loop, pipe):
    def serve(byte, now):
        if byte == b"5":
            loop.stop()
        return now if byte in b"13" else NEVER

    assert run_with_shortcut(loop, pipe, serve) == 4


def test_busy_shortcut_does_not_delay_a_timer(loop, pipe):
    alarm = Alarm(loop.now() + 0.01, 1)
    loop.add(Drive(alarm, lambda _: loop.stop()))

    assert run_with_shortcut(loop, pipe, lambda byte, now: NEVER if os.write(pipe[1], byte) else now) <= 3
    assert not alarm.left
