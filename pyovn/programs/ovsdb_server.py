"""`ovsdb-server`: serves databases from files and from other servers (ovsdb-server(1))."""

from __future__ import annotations

import logging
import os
import sys
from dataclasses import replace as with_fields

from pyovn.cli.options import REPLAY, Option
from pyovn.cli.version import version_text
from pyovn.command_io.ending import entry_point
from pyovn.daemons import ovsdb_server
from pyovn.daemons.real.program import MANY, Process, Program, run_program, run_until_child_ends
from pyovn.replacement import ORIGINAL
from pyovn.replacement.clustered import hand_over
from pyovn.runtime.process.restart_state import Memory

OPTIONS = (
    *ovsdb_server.OPTIONS,
    Option("run", "required", metavar="COMMAND", help="run a command once the server listens, and exit when it ends"),
    *REPLAY,
)

log = logging.getLogger("ovsdb_server")


@entry_point
def main() -> None:
    if original := os.environ.get(ORIGINAL):
        hand_over(PROGRAM, original, sys.argv[1:])
    # Changes made at run time are kept in memory shared with the monitor process, so they survive a crash.
    memory = Memory()
    sys.exit(run_program(with_fields(PROGRAM, setup=lambda process: setup(process, memory))))


def setup(process: Process, memory: Memory) -> None:
    """Set the daemon up, and run the command of `--run`."""
    if "run" not in process.options:
        # Log the version only once the loop runs, so that a detaching daemon does not print it on the console.
        process.loop.post(lambda: log.info(version_text(process.name).splitlines()[0]))
    ovsdb_server.setup(process, memory)
    if "run" in process.options:
        run_until_child_ends(process, process.options.last("run", "true"))


PROGRAM = Program("ovsdb-server", "Open vSwitch database server", lambda process: None, OPTIONS, "[DATABASE...]", MANY)


if __name__ == "__main__":
    main()
