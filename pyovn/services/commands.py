"""Finds and runs other programs."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Mapping
from typing import TextIO

from pyovn.runtime.io.log_files import open_log

TERMINAL_SIGNALS = (signal.SIGHUP, signal.SIGINT)


class ServiceError(Exception):
    """A failed step, with its message for the user."""


def say(text: str) -> None:
    """Print a line and flush it, so that it appears before a daemon's output."""
    _print(text, sys.stdout)


def warn(text: str) -> None:
    """Print a line on standard error."""
    _print(text, sys.stderr)


def _print(text: str, stream: TextIO) -> None:
    """Print a line.

    If that fails, redirect the stream to /dev/null, so that a closed terminal or pipe does not leave a command half
    done.
    """
    try:
        print(text, file=stream, flush=True)
    except OSError:
        with open(os.devnull, "wb") as null:
            os.dup2(null.fileno(), stream.fileno())


def program(name: str) -> str:
    """The path of a program: in the directory of this Python if pyovn is installed there, and otherwise from PATH."""
    return f"{os.path.dirname(sys.executable)}/{name}" if is_ours(name) else shutil.which(name) or name


def is_ours(name: str) -> bool:
    """Whether `program` finds a program of this installation."""
    folder = os.path.dirname(sys.executable)
    return "/" not in name and os.path.exists(f"{folder}/ovn-central") and os.path.exists(f"{folder}/{name}")


def run(*command: str, umask: int = -1, detaches: bool = False) -> str:
    """Run a command and return its output. If it fails, raises `ServiceError` with the last line that it wrote.

    A command that `detaches` outlives this process, so it must not inherit the ignored SIGHUP and SIGINT of a restart
    (see `uninterrupted`). It gets its own session instead, where the terminal cannot signal it.
    """
    return output_of(spawn(*command, umask=umask, detaches=detaches), command[0])


def spawn(
    *command: str, umask: int, detaches: bool, descriptors: Mapping[str, int] | None = None
) -> subprocess.Popen[str]:
    """The first half of `run`. The command inherits `descriptors`, each with its number in an environment variable."""
    try:
        return subprocess.Popen(
            [program(command[0]), *command[1:]],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            env=os.environ | {name: str(number) for name, number in descriptors.items()} if descriptors else None,
            pass_fds=list(descriptors.values()) if descriptors else (),
            umask=umask,
            start_new_session=detaches,
            preexec_fn=_reset_terminal_signals if detaches else None,
        )
    except OSError as error:
        raise ServiceError(f"{command[0]}: {error.strerror}") from None


def output_of(process: subprocess.Popen[str], name: str) -> str:
    """The second half of `run`."""
    try:
        output, errors = process.communicate()
    except KeyboardInterrupt:
        process.kill()
        raise
    if process.returncode:
        lines = (errors or output).strip().splitlines()
        raise ServiceError(lines[-1] if lines else f"{name} ended with status {process.returncode}")
    return output


def _reset_terminal_signals() -> None:
    for number in TERMINAL_SIGNALS:
        signal.signal(number, signal.SIG_DFL)


def run_apart(*command: str, log: str) -> None:
    """Start a command that may stop this process, and the systemd unit in which it runs. Its output goes to a log."""
    is_in_unit = "INVOCATION_ID" in os.environ and os.path.isdir("/run/systemd/system")
    scope = ["systemd-run", "--quiet", "--collect", "--scope"] if is_in_unit else []
    of_unit = ("INVOCATION_ID", "NOTIFY_SOCKET", "WATCHDOG_")
    env = {name: value for name, value in os.environ.items() if not name.startswith(of_unit)}
    with open_log(log) as output:
        words = [*scope, program(command[0]), *command[1:]]
        subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=env, start_new_session=True)


def run_in_foreground(*command: str) -> int:
    """Run a command on this process's streams; returns its exit status.

    Signals that would end this process end the command instead.
    """
    try:
        child = subprocess.Popen(command)
    except OSError as error:
        raise ServiceError(f"{command[0]}: {error.strerror}") from None
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda number, _: child.send_signal(number))
    status = child.wait()
    return status if status >= 0 else 128 - status
