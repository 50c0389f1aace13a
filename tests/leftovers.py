"""Finds and removes the processes and network namespaces that tests have left behind."""

import ctypes
import os
import re
import select
import signal
import subprocess
from contextlib import ExitStack, suppress
from pathlib import Path

from pyovn.runtime.process.descriptors import pidfd_open
from tests.waiting import PATIENCE_S

GONE = (FileNotFoundError, ProcessLookupError)
"""The exceptions from reading /proc for a process that has just ended."""
SYS_PIDFD_SEND_SIGNAL = 424


def descendants(pid):
    """All descendants of a process. Processes that exit meanwhile may be missing."""
    for child in children(pid):
        yield child
        yield from descendants(child)


def children(pid):
    """The children of all threads of a process."""
    with suppress(*GONE):
        for task in os.listdir(f"/proc/{pid}/task"):
            with suppress(*GONE):
                yield from map(int, Path(f"/proc/{pid}/task/{task}/children").read_text().split())


def daemons(folder):
    """The processes whose run directory is inside `folder`.

    This finds detached daemons, which are no longer descendants.
    """
    setting = re.compile(rb"(^|\0)OV[NS]_RUNDIR=" + re.escape(os.fsencode(folder)) + rb"[/\0]")
    for name in filter(str.isdigit, os.listdir("/proc")):
        with suppress(*GONE, PermissionError):
            if setting.search(Path(f"/proc/{name}/environ").read_bytes()):
                yield int(name)


class Processes(ExitStack):
    """Holds a pidfd for each of the processes that is still running, so that a reused pid cannot be signaled by
    mistake.
    """

    def __init__(self, pids):
        super().__init__()
        self.held = []
        for pid in pids:
            with suppress(ProcessLookupError):
                self.held.append(pidfd_open(pid))
                self.callback(os.close, self.held[-1])

    def send(self, number):
        for process in self.held:
            # Use the raw system call, because not every build of Python has signal.pidfd_send_signal. It fails only for
            # a process that has ended.
            ctypes.CDLL(None).syscall(*map(ctypes.c_long, (SYS_PIDFD_SEND_SIGNAL, process, number, 0, 0)))

    def end_by_themselves(self):
        """Wait for all the processes to exit. Returns False on a timeout."""
        return all(select.select([process], [], [], PATIENCE_S)[0] for process in self.held)

    def kill(self):
        """Kill all the processes. They are stopped first, so that no monitor can restart its daemon."""
        self.send(signal.SIGSTOP)
        self.send(signal.SIGKILL)
        assert self.end_by_themselves()


def namespaces():
    """The network namespaces that this process has created, recognized by a name that starts with `py` and contains its
    pid.
    """
    names = os.listdir("/run/netns") if os.path.isdir("/run/netns") else []
    return [name for name in names if re.match(rf"py\D*{os.getpid()}(\D|$)", name)]


def remove(folder):
    """Kill this process's descendants and the daemons that run in `folder`, and delete its network namespaces."""
    with Processes({*descendants(os.getpid()), *daemons(folder)}) as left:
        left.kill()
    for name in namespaces():
        subprocess.run(["ip", "netns", "del", name], check=False)
