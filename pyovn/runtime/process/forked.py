"""Runs work in a fork of this process, which has a copy of the daemon's memory and may change it while the daemon
continues.
"""

from __future__ import annotations

import logging
import os
import signal
from collections.abc import Callable
from contextlib import suppress
from typing import NoReturn

from pyovn.core.machine import NEVER
from pyovn.core.management import Later
from pyovn.runtime.io.loop import FATAL_SIGNALS, READ_SIZE, Loop
from pyovn.runtime.process.privileges import end_with_parent
from pyovn.runtime.process.title import set_title

FIRST_TO_BE_KILLED = "1000"
"""The `oom_score_adj` that makes the kernel kill the fork before the daemon if memory runs out."""


class Forked:
    """A task that runs `work` in a fork, and lasts until the fork has ended.

    `later` receives the text that `work` returns; if `later` is abandoned, the fork is killed. The constructor raises
    `OSError`.
    """

    def __init__(self, loop: Loop, title: str, work: Callable[[], str]) -> None:
        self.later = Later()
        self._loop = loop
        self._output = bytearray()
        self._pipe, writing = os.pipe()
        try:
            self._pid = os.fork()
            if not self._pid:
                _work(title, work, writing)
        except OSError:
            os.close(self._pipe)
            raise
        finally:
            os.close(writing)
        loop.watch_read(self._pipe, self._read)
        loop.add(self)

    def turn(self, now: float) -> bool:
        if self.later.is_abandoned and not self.later.done:
            os.kill(self._pid, signal.SIGKILL)
        return False

    def due(self) -> float:
        return NEVER

    def _read(self) -> None:
        if data := os.read(self._pipe, READ_SIZE):
            self._output += data
            return
        # The pipe is closed, so `waitpid` does not block for long: the kernel closes a process's descriptors after it
        # has released the process's memory.
        status = os.waitstatus_to_exitcode(os.waitpid(self._pid, 0)[1])
        self._loop.remove(self)
        self._loop.forget(self._pipe)
        os.close(self._pipe)
        self.later.text = self._output.decode(errors="replace")
        self.later.finish(f"its process has ended with status {status}" if status else "")


def result_of(title: str, work: Callable[[], str]) -> str:
    """Run `work` in a fork and wait for its text, so that its garbage does not stay in this process.

    Raises `OSError` if it fails.
    """
    reading, writing = os.pipe()
    with open(reading, encoding="utf-8") as output:
        try:
            pid = os.fork()
            if not pid:
                _work(title, work, writing)
        finally:
            os.close(writing)
        text = output.read()
    if status := os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]):
        raise ChildProcessError(f"its process has ended with status {status}")
    return text


def _work(title: str, work: Callable[[], str], output: int) -> NoReturn:
    """The main function of the forked process.

    It first closes the inherited sockets and files, so that it does not keep the daemon's connections and locks open.
    """
    status = 1
    try:
        logging.disable()
        signal.set_wakeup_fd(-1)
        for number in FATAL_SIGNALS:
            signal.signal(number, signal.SIG_DFL)
        os.closerange(3, output)
        os.closerange(output + 1, os.sysconf("SC_OPEN_MAX"))
        end_with_parent()
        set_title(title)
        with suppress(OSError), open("/proc/self/oom_score_adj", "w") as score:
            score.write(FIRST_TO_BE_KILLED)
        with open(output, "w", encoding="utf-8", errors="replace", closefd=False) as file:
            file.write(work())
        status = 0
    finally:
        os._exit(status)
