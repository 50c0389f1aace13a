"""How every program ends: quickly, and without a message if the reader of its output has gone, as in
`ovn-sbctl lflow-list | head`.
"""

from __future__ import annotations

import posix  # Importing `os` or `functools` would add a tenth to the run time of a short command.
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import NoReturn


PIPE_CLOSED = 141
"""The exit status as shells show it for SIGPIPE. The signal itself stays ignored, because a closed socket raises it
too.
"""


def entry_point[**P, T](main: Callable[P, T]) -> Callable[P, T]:
    """Decorate a program's `main`, so that the process ends with `PIPE_CLOSED` when its output cannot be written to a
    pipe.
    """

    def guarded(*arguments: P.args, **keywords: P.kwargs) -> T:
        try:
            try:
                return main(*arguments, **keywords)
            finally:
                if sys.stdout:
                    sys.stdout.flush()
        except BrokenPipeError:
            end_if_pipe_is_closed()
            raise

    vars(guarded)["__wrapped__"] = main
    guarded.__doc__ = main.__doc__
    return guarded


def end_if_pipe_is_closed() -> None:
    """End the process if the standard output or error leads to a pipe or socket that nobody reads any more."""
    import select

    streams = select.poll()
    for descriptor in (1, 2):
        streams.register(descriptor, 0)
    if any(events & (select.POLLERR | select.POLLHUP) for _, events in streams.poll(0)):
        posix._exit(PIPE_CLOSED)


def end(status: int, *, unwritten: int = 1) -> NoReturn:
    """Flush the output and exit without the interpreter's clean-up, which would cost time.

    If the output is lost, the exit status is at least `unwritten`.
    """
    for stream in filter(None, (sys.stdout, sys.stderr)):
        try:
            stream.flush()
        except OSError as error:
            end_if_pipe_is_closed()
            status = max(status, unwritten)
            if stream is sys.stdout and sys.stderr:
                sys.stderr.write(f"cannot write the output: {error.strerror}\n")
    posix._exit(status)
