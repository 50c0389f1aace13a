"""Finds and runs other programs."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
from typing import TextIO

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
    """Print a line. If that fails, redirect the stream to /dev/null, so that a closed terminal or pipe does not leave a command
    half done.
    """
    try:
        print(text, file=stream, flush=True)
    except OSError:
        with open(os.devnull, "wb") as null:
            os.dup2(null.fileno(), stream.fileno())


def program(name: str) -> str:
    """The path of a program: in the directory of this Python if pyovn is installed there, and otherwise from PATH."""
    folder = os.path.dirname(sys.executable)
    is_ours = os.path.exists(f"{folder}/ovn-central") and os.path.exists(f"{folder}/{name}")
    return f"{folder}/{name}" if is_ours and "/" not in name else shutil.which(name) or name


def run(*command: str, umask: int = -1, detaches: bool = False) -> str:
    """Run a command and return its output. If it fails, raises `ServiceError` with the last line that it wrote.

    A command that `detaches` outlives this process, so it must not inherit the ignored SIGHUP and SIGINT of a restart (see
    `uninterrupted`). It gets its own session instead, where the terminal cannot signal it.
    """
    try:
        done = subprocess.run(
            [program(command[0]), *command[1:]],
            capture_output=True,
            text=True,
            check=False,
            umask=umask,
            start_new_session=detaches,
            preexec_fn=_reset_terminal_signals if detaches else None,
        )
    except OSError as error:
        raise ServiceError(f"{command[0]}: {error.strerror}") from None
    if done.returncode:
        lines = (done.stderr or done.stdout).strip().splitlines()
        raise ServiceError(lines[-1] if lines else f"{command[0]} ended with status {done.returncode}")
    return done.stdout


def _reset_terminal_signals() -> None:
    for number in TERMINAL_SIGNALS:
        signal.signal(number, signal.SIG_DFL)


def run_in_foreground(*command: str) -> int:
    """Run a command on this process's streams; returns its exit status. Signals that would end this process end the command instead."""
    try:
        child = subprocess.Popen(command)
    except OSError as error:
        raise ServiceError(f"{command[0]}: {error.strerror}") from None
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda number, _: child.send_signal(number))
    status = child.wait()
    return status if status >= 0 else 128 - status
