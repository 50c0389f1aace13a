"""Namespaces and containers that last as long as this process.

The first process in each namespace or container reads from a pipe that only this process can write to. However this
process ends, the pipe closes and that first process exits. The kernel then removes the other processes, the devices and
the mounts.
"""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from tempfile import TemporaryFile
from typing import IO

from pyovn.core.mistake import Failed
from pyovn.lab.unix.shell import Outcome

NEEDED = ("unshare", "nsenter", "ip", "mount")
ENGINES = ("podman", "docker")
STAY = "echo ready; cat > /dev/null; exit"
"""The script that keeps a namespace alive until its stdin closes. While the shell waits for `cat`, it also reaps
orphans.
"""


def check_machine() -> None:
    """Raise `Failed` unless this machine allows creating namespaces."""
    if os.geteuid():
        raise Failed("a real network needs root; leave out --real to simulate it")
    if missing := [name for name in NEEDED if shutil.which(name) is None]:
        raise Failed(f"{', '.join(missing)}: not found; install util-linux and iproute2")


def container_engine() -> str:
    """The name of the installed container engine, podman or docker. Raises `Failed` if neither is installed."""
    for engine in filter(shutil.which, ENGINES):
        return engine
    raise Failed("a VM with an image needs podman or docker; install one of them, or remove the image")


class Launched:
    """A child process whose output goes to temporary files.

    A pipe would not reach EOF while a daemon that the child started is still running.
    """

    def __init__(
        self, command: Sequence[str], env: Mapping[str, str] | None = None, stdin: str = "", fds: Sequence[int] = ()
    ) -> None:
        self._out, self._err = TemporaryFile(), TemporaryFile()  # noqa: SIM115
        with TemporaryFile() as given:
            given.write(stdin.encode(errors="surrogateescape"))
            given.seek(0)
            self.process = subprocess.Popen(
                command, stdin=given, stdout=self._out, stderr=self._err, env=env, pass_fds=fds, start_new_session=True
            )

    def outcome(self) -> Outcome:
        """Wait for the program to exit."""
        status = self.process.wait()
        return Outcome(_text(self._out), _text(self._err), status)


def _text(file: IO[bytes]) -> str:
    with file:
        file.seek(0)
        return file.read().decode(errors="surrogateescape")


def run_watched(command: Sequence[str], env: Mapping[str, str]) -> int:
    """Run a program on this process's terminal, and return its exit status. Ctrl-C interrupts only that program."""
    before = signal.signal(signal.SIGINT, lambda number, frame: None)
    was_foreground = _is_foreground()
    try:
        return subprocess.call(command, env=env, stdin=None if sys.stdin.isatty() else subprocess.DEVNULL)
    finally:
        signal.signal(signal.SIGINT, before)
        if was_foreground:
            _take_terminal()


def _is_foreground() -> bool:
    try:
        return os.tcgetpgrp(0) == os.getpgrp()
    except OSError:
        return False


def _take_terminal() -> None:
    """Make this process group the terminal's foreground group again.

    A shell in a host's PID namespace cannot do that when it exits, because it cannot see this process.
    """
    before = signal.signal(signal.SIGTTOU, signal.SIG_IGN)
    os.tcsetpgrp(0, os.getpgrp())
    signal.signal(signal.SIGTTOU, before)


def end_processes_in(namespace_file: str) -> None:
    """Kill the processes of one of the lab's network namespaces, as turning a VM off does."""
    try:
        namespace = os.stat(namespace_file)
    except FileNotFoundError:
        return
    for pid in filter(str.isdecimal, os.listdir("/proc")):
        with suppress(OSError):
            if os.path.samestat(os.stat(f"/proc/{pid}/ns/net"), namespace):
                os.kill(int(pid), signal.SIGKILL)


class Kept:
    """A process that keeps namespaces or a container alive by running the `STAY` script until `close`.

    It has its own session, so that Ctrl-C at the prompt does not reach it.
    """

    def __init__(self, command: Sequence[str], failure: str) -> None:
        with TemporaryFile() as errors:
            self.process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, start_new_session=True
            )
            if self.process.stdout is None or self.process.stdout.readline() != b"ready\n":
                self.close()
                raise Failed(f"{failure}: {' '.join(_text(errors).splitlines()[-1:])}")

    def close(self) -> None:
        """End the command, and wait until its processes have exited."""
        self.process.communicate()


class KernelHost(Kept):
    """A host made of new network, mount, PID, UTS and IPC namespaces. `script` runs in them first."""

    def __init__(self, name: str, script: str = ":") -> None:
        unshare = ["unshare", "--mount", "--net", "--uts", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc"]
        super().__init__(
            [*unshare, "sh", "-ec", f"{script}\n{STAY}", "sh", name], f"the namespaces of {name} could not be created"
        )
        self.pid = self.process.pid

    def inside(self, *command: str) -> list[str]:
        """The command line that runs a program in the host's namespaces."""
        return [
            "nsenter",
            "-t",
            str(self.pid),
            "-m",
            "-n",
            "-u",
            "-i",
            "-w",
            f"--pid=/proc/{self.pid}/ns/pid_for_children",
            "--",
            *command,
        ]


class GuestContainer(Kept):
    """A container without a network, in which only a shell runs."""

    def __init__(self, name: str, image: str) -> None:
        self._engine = container_engine()
        self._name = f"pyovn-{os.getpid()}-{name}"
        options = [
            "--rm",
            "-i",
            "--network=none",
            "--cap-add=NET_ADMIN",
            "--cap-add=NET_RAW",
            f"--name={self._name}",
            "--entrypoint=sh",
        ]
        super().__init__([self._engine, "run", *options, image, "-c", STAY], f"{self._engine} could not start {image}")
        self.pid = int(Launched([self._engine, "inspect", "--format={{.State.Pid}}", self._name]).outcome().out)

    def inside(self, *command: str, terminal: bool = False) -> list[str]:
        """The command line that runs a program in the container."""
        return [self._engine, "exec", *(["-it"] if terminal else []), self._name, *command]
