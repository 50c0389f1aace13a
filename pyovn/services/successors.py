"""Checks that daemons can load their code and accept their options, before a restart stops their predecessors.

The check runs in a new interpreter, because a damaged compiled module can crash its process.
"""

from __future__ import annotations

import importlib
import subprocess
import sys
from collections.abc import Iterable, Sequence

from pyovn.cli.services.daemon import Daemon
from pyovn.services import commands
from pyovn.services.commands import ServiceError

LOAD_LIMIT_S = 120.0


def check(daemons: Iterable[Daemon]) -> None:
    """Raise `ServiceError` if a daemon's program belongs to this installation, and could not start."""
    for daemon in daemons:
        program = daemon.command[0]
        problem = _problem_of(daemon.command) if commands.is_ours(program) else ""
        if problem:
            raise ServiceError(f"the next {program} cannot start ({problem}); nothing was stopped")


def _problem_of(words: Sequence[str]) -> str:
    """The reason why a command line cannot start its daemon; empty if it can."""
    command = [sys.executable, "-P", "-m", __name__, *words]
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


def _try(name: str, *arguments: str) -> None:
    from pyovn.daemons.real.refusals import refusals

    module = importlib.import_module(f"pyovn.programs.{name.replace('-', '_')}")
    if name == "ovs-vswitchd":
        module.import_switch()
    program = module.program() if name == "ovs-vswitchd" else module.PROGRAM
    try:
        sys.exit(next(refusals(program, arguments), None))
    except OSError as error:
        sys.exit(f"{error.filename}: {error.strerror}")


if __name__ == "__main__":
    _try(*sys.argv[1:])
