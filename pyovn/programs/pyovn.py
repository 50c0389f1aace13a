"""`pyovn`: the commands that upstream OVN lacks. `pyovn/commands/__init__.py` lists them."""

from __future__ import annotations

import posix
import sys

from pyovn.command_io.ending import end, end_if_pipe_is_closed
from pyovn.commands import COMMANDS, usage

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

NAME = "pyovn"
TRACEBACK = "--traceback"
INTERRUPTED = 130
UNEXPECTED = 2
"""The exit status after an unexpected exception. Python's own, 1, is the answer "no" of several commands."""


def run(words: Sequence[str]) -> int:
    """Run a command line; returns the exit status."""
    if not words or words[0] in ("-h", "--help"):
        sys.stdout.write(usage())
        return 0
    if words[0] in ("-V", "--version", "version"):
        from pyovn.cli.version import version_text
        from pyovn.runtime.commit import commit

        sys.stdout.write(version_text(NAME) + (f"commit {known}\n" if (known := commit()) else ""))
        return 0
    if words[0] not in COMMANDS:
        from difflib import get_close_matches

        near = get_close_matches(words[0], COMMANDS)
        advice = f"did you mean {' or '.join(sorted(near))}?" if near else "`pyovn --help` lists the commands"
        sys.stderr.write(f"{NAME}: unknown command '{words[0]}'; {advice}\n")
        return 1
    from pyovn.core.role import reach_packages

    if words[0] != "why":
        # Do not import `site` for `pyovn why`, whose whole run usually takes less time than adding site-packages to the
        # import path.
        reach_packages()
    import os

    from pyovn.commands.call import run_command
    from pyovn.programs.this_host import FlushedOutput, ThisHost

    return run_command(words[0], words[1:], os.environ, out=FlushedOutput(), err=sys.stderr, host=ThisHost())


def main() -> None:
    words = sys.argv[1:]
    shows_traceback = words[:1] == [TRACEBACK]
    try:
        end(run(words[1:] if shows_traceback else words), unwritten=UNEXPECTED)
    except KeyboardInterrupt:
        try:
            sys.stdout.flush()
        finally:
            # Exit even if the flush fails, or a second signal interrupts it.
            posix._exit(INTERRUPTED)
    except Exception as error:
        if isinstance(error, BrokenPipeError):
            end_if_pipe_is_closed()
        try:
            _report(error, shows_traceback=shows_traceback)
        finally:
            end(UNEXPECTED)


def _report(error: Exception, *, shows_traceback: bool) -> None:
    if shows_traceback:
        sys.excepthook(type(error), error, error.__traceback__)
        return
    if isinstance(error, MemoryError):
        sys.stderr.write(f"{NAME}: there is not enough memory for this command and its input\n")
        return
    text = " ".join(f"{type(error).__name__}: {error}".split()).removesuffix(":")
    sys.stderr.write(f"{NAME}: unexpected error ({text}); `{NAME} {TRACEBACK} COMMAND` shows where it happened\n")


if __name__ == "__main__":
    main()
