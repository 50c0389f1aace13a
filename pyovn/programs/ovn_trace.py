"""The entry point of `ovn-trace`."""

from __future__ import annotations

import os
import sys

from pyovn.cli.client import CommandError
from pyovn.cli.trace import NAME, parse, run
from pyovn.command_io.ctl import connect, open_switch
from pyovn.command_io.ending import end, entry_point
from pyovn.core.role import reach_packages


@entry_point
def main() -> None:
    """Run the command line of this process, or become a daemon."""
    words = sys.argv[1:]
    try:
        line = parse(words)
    except CommandError as error:
        sys.stderr.write(f"{NAME}: {error}\n")
        end(1)
    if "version" in line and "help" not in line:
        from pyovn.cli.version import version_text

        sys.stdout.write(version_text(NAME))
        end(0)
    if "detach" in line and "help" not in line:
        from pyovn.runtime.process.lasting import restart_if_lean

        restart_if_lean()
        from pyovn.command_io.trace_service import serve

        end(serve(line, words, os.environ))
    reach_packages()
    end(run(words, os.environ, out=sys.stdout, err=sys.stderr, connect=connect, open_switch=open_switch))


if __name__ == "__main__":
    main()
