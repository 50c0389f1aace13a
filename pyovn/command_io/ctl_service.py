"""A ctl program as a daemon: `--detach` serves the command `run` on its control socket (ovn-nbctl(8), "Daemon Mode").

Each command line has its own thread and connection, so that a waiting command does not block others.
"""

from __future__ import annotations

import sys
import threading
from io import StringIO
from typing import TYPE_CHECKING

from pyovn.cli.client import Target
from pyovn.cli.ctl.grammar import global_options
from pyovn.cli.ctl.session import run, target_of
from pyovn.cli.options import COMMON, DAEMON, LOGGING, TLS, Option
from pyovn.command_io.ctl_client import DeadlineClient
from pyovn.core.management import MANY, Later
from pyovn.daemons.real.program import Process, run_program
from pyovn.daemons.real.program import Program as Service
from pyovn.daemons.real.unixctl import socket_file

if TYPE_CHECKING:
    from typing import Any

    from pyovn.cli.client import Client
    from pyovn.cli.ctl.program import Program
    from pyovn.cli.ctl.session import Session


def serve(session: Session, words: list[str]) -> int:
    """Run as a daemon with the options in `words`; returns its exit status."""
    target = target_of(session)
    # In daemon mode, a command waits until the database is reachable.
    target.retry = True
    known = {option.name for option in (*COMMON, *DAEMON, *LOGGING, *TLS)}
    arguments: dict[bool | None, Any] = {True: "required", False: "no", None: "optional"}
    own = [
        Option(name, arguments[takes]) for name, takes in global_options(session.program).items() if name not in known
    ]

    def setup(process: Process) -> None:
        process.commands.register("run", lambda given: begin(process, session.program, target, given), max_args=MANY)
        sys.stdout.write(socket_file(process.paths.rundir, process.name, process.options.last("unixctl", "")) + "\n")
        sys.stdout.flush()

    return run_program(Service(session.program.name, session.program.title, setup, tuple(own)), words)


def begin(process: Process, program: Program, target: Target, words: list[str]) -> Later:
    """Run a command line in its own thread."""
    later = Later()

    def connect(wanted: Target) -> Client:
        return DeadlineClient(target, wanted.timeout_s)

    def work() -> None:
        out = StringIO()
        err = StringIO()
        status = run(program, words, {}, out=out, err=err, connect=connect)
        later.text = out.getvalue()
        message = err.getvalue().rpartition(f"{program.name}: ")[2]
        process.loop.post(lambda: later.finish("" if status == 0 else message or "error"))

    threading.Thread(target=work, daemon=True).start()
    return later
