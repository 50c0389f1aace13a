"""`ovn-trace --detach`: a daemon that answers `trace` on its control socket (ovn-trace(8), "Daemon Mode").

Each trace runs in its own thread with its own connections, and reads the current contents of the database.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Mapping
from io import StringIO
from typing import TYPE_CHECKING

from pyovn.cli.client import CommandError, ServerError, Unreachable
from pyovn.cli.options import Options
from pyovn.cli.trace import NAME, OWN_OPTIONS, answer, make_request, parse
from pyovn.command_io.ctl import connect, open_switch
from pyovn.core.management import MANY, Later
from pyovn.core.management import CommandError as Refused
from pyovn.daemons.real.program import Process, Program, run_program

if TYPE_CHECKING:
    from pyovn.diagnostics.engine.trace.request import Request

PRINTED = {"detailed", "summary", "minimal", "all"}
"""The output options, which are the only options that an individual `trace` request may set."""


def serve(line: Options, argv: list[str], env: Mapping[str, str]) -> int:
    """Run as a daemon; returns its exit status."""
    if line.operands:
        sys.stderr.write(f"{NAME}: non-option arguments not supported with --detach (use --help for help)\n")
        return 1

    def setup(process: Process) -> None:
        process.commands.register(
            "trace",
            lambda words: begin(process, line, words),
            usage="[OPTIONS] [DATAPATH] MICROFLOW",
            min_args=1,
            max_args=MANY,
        )

    return run_program(Program(NAME, "traces packets through the logical network", setup, OWN_OPTIONS), argv, env)


def begin(process: Process, line: Options, words: list[str]) -> Later:
    """Run a trace in its own thread."""
    later = Later()
    try:
        asked = parse(words)
        if not asked.values.keys() <= PRINTED:
            raise Refused("unknown option")
        request = make_request(line, asked)
    except CommandError as error:
        raise Refused(str(error).removesuffix(" (use --help for help)")) from None
    threading.Thread(target=_work, args=(process, line, request, later), daemon=True).start()
    return later


def _work(process: Process, line: Options, request: Request, later: Later) -> None:
    problem = ""
    try:
        later.text = answer(request, line, process.env, err=StringIO(), connect=connect, open_switch=open_switch)
    except Unreachable as error:
        problem = f"{error.remote}: database connection failed ({error})"
    except ServerError as error:
        problem = f"transaction error: {error.error}"
    process.loop.post(lambda: later.finish(problem))
