"""The worker: changes in order, chores between them, and a loop that keeps running."""

import os
import threading
from contextlib import closing

import pytest

from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.worker import Chore, Worker, in_worker, together
from tests.waiting import PATIENCE_S


@pytest.fixture
def seen():
    return []


@pytest.fixture
def worker(seen):
    with closing(Loop()) as loop, closing(Worker(loop, lambda: seen.append("done"))) as made:
        loop.add(made)
        yield made


def test_changes_run_in_order_and_their_calls_in_another_thread(worker, seen):
    async def change():
        seen.append(threading.get_ident() != await in_worker(threading.get_ident))
        try:
            await in_worker(int, "x")
        except ValueError:
            seen.append("refused")

    worker.submit(change)
    worker.submit(change)
    assert worker.loop.run(lambda: "done" in seen, PATIENCE_S)
    assert seen == [True, "refused", True, "refused", "done"]


def test_loop_runs_while_a_call_waits(worker, seen):
    lock = threading.Event()

    async def change():
        worker.loop.post(lock.set)
        seen.append(await in_worker(lock.wait, PATIENCE_S))

    worker.submit(change)
    assert worker.loop.run(lambda: "done" in seen, PATIENCE_S)
    assert seen == [True, "done"]


def test_chore_runs_whenever_its_descriptor_is_readable_even_behind_endless_changes(worker, seen):
    reading, writing = os.pipe()

    async def read():
        seen.append(await in_worker(os.read, reading, 10))

    async def change():
        if b"b" not in seen:
            worker.submit(change)

    chore = Chore(worker, read, [reading])
    worker.submit(change)
    for byte in (b"a", b"b"):
        os.write(writing, byte)
        assert worker.loop.run(lambda byte=byte: byte in seen, PATIENCE_S)
    chore.cancel()
    os.close(reading)
    os.close(writing)


def test_coroutines_advance_together_and_each_gets_its_own_results_and_errors(worker, seen):
    async def part(*texts):
        try:
            return [await in_worker(int, text) for text in texts]
        except ValueError:
            return "refused"

    async def change():
        seen.append(await together([part("1", "2"), part("x"), part(), part("3")]))

    worker.submit(change)
    assert worker.loop.run(lambda: "done" in seen, PATIENCE_S)
    assert seen == [[[1, 2], "refused", [], [3]], "done"]


def test_close_finishes_the_queued_changes(seen):
    async def change():
        seen.append(await in_worker(len, seen))

    with closing(Loop()) as loop, closing(Worker(loop, bool)) as worker:
        worker.submit(change)
        worker.submit(change)
        worker.turn(loop.now())
    assert seen == [0, 1]


def test_exception_in_a_change_ends_neither_its_other_parts_nor_later_changes(worker, seen, left_out):
    async def part(*texts):
        seen.append([await in_worker(int, text) for text in texts])

    worker.submit(lambda: together([part("x"), part("1", "2")]))
    worker.submit(lambda: part("3"))
    assert worker.loop.run(lambda: "done" in seen, PATIENCE_S)
    assert seen == [[1, 2], [3], "done"] and len(left_out) == 1


def test_chore_that_fails_runs_again(worker, seen, left_out, monkeypatch):
    monkeypatch.setattr("pyovn.runtime.io.worker.RETRY_S", 0.01)
    texts = iter("x1")

    async def work():
        seen.append(await in_worker(int, next(texts)))

    Chore(worker, work).request()
    assert worker.loop.run(lambda: seen == [1], PATIENCE_S) and len(left_out) == 1
