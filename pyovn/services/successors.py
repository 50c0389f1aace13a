"""Checks that the code of daemons can be loaded, before a restart stops their running predecessors.

The check runs in a new interpreter, because a damaged compiled module can crash its process.
"""

from __future__ import annotations

import importlib
import subprocess
import sys
from collections.abc import Iterable

from pyovn.cli.services.daemon import Daemon
from pyovn.services import commands, service
from pyovn.services.commands import ServiceError

LOAD_LIMIT_S = 120.0


def check_code(daemons: Iterable[Daemon]) -> None:
    """Raise `ServiceError` if a running daemon's program belongs to this installation, and cannot be loaded."""
    programs = {daemon.command[0] for daemon in daemons if service.pid_of(daemon)}
    for program in sorted(programs):
        if not commands.is_ours(program):
            continue
        problem = _problem_of(program)
        if problem:
            raise ServiceError(f"the next {program} cannot start ({problem}); nothing was stopped")


def _problem_of(program: str) -> str:
    """The reason why a program's code cannot be loaded; empty if it can."""
    command = [sys.executable, "-P", "-m", __name__, program]
    try:
        done = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=LOAD_LIMIT_S, check=False
        )
    except subprocess.TimeoutExpired:
        return f"its code did not load within {LOAD_LIMIT_S:.0f} s"
    except OSError as error:
        return f"{sys.executable}: {error.strerror}"
    if done.returncode == 0:
        return ""
    if done.returncode < 0:
        return f"loading its code ended with signal {-done.returncode}"
    lines = done.stderr.strip().splitlines()
    return lines[-1] if lines else f"loading its code ended with status {done.returncode}"


def _load(program: str) -> None:
    module = importlib.import_module(f"pyovn.programs.{program.replace('-', '_')}")
    if program == "ovs-vswitchd":
        module.import_switch()


if __name__ == "__main__":
    _load(sys.argv[1])
