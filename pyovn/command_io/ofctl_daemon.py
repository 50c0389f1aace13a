"""The daemon features of `ovs-ofctl`: logging and, for `monitor` and `snoop`, a control socket and `--detach`."""

from __future__ import annotations

import gc
import logging
import os
import sys

from pyovn.cli.client import Unreachable
from pyovn.cli.ofctl.program import NAME
from pyovn.cli.options import DAEMON, LOGGING, Option, parse_options
from pyovn.core import management
from pyovn.core.paths import ovs_paths
from pyovn.daemons.process import ProgramError
from pyovn.daemons.real import logging as vlog
from pyovn.daemons.real.program import Process, Program, configure_log, run_program

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from pyovn.cli.ofctl.monitor import SwitchWatcher
    from pyovn.cli.ofctl.options import OfctlOptions

_LEVELS = {"DBG": logging.DEBUG, "INFO": logging.INFO, "WARN": logging.WARNING, "ERR": logging.ERROR}


class OfctlDaemon:
    """Logging and daemon mode for `ovs-ofctl`. The constructor raises ValueError if the logging options are invalid."""

    def __init__(self, options: OfctlOptions) -> None:
        self._options = options
        try:
            configure_log(vlog.start_log(NAME), parse_options(self._words(LOGGING), LOGGING), ovs_paths(os.environ))
        except ProgramError as error:
            raise ValueError(str(error)) from None

    def _words(self, group: Sequence[Option]) -> list[str]:
        return [f"--{name}={value}" if value else f"--{name}" for name, value in self._options.among(group)]

    def log(self, module: str, level: str, text: str) -> None:
        logging.getLogger(module).log(_LEVELS[level], "%s", text)

    def serve(self, watcher: SwitchWatcher) -> int:
        """Run until the session ends or the program is told to exit."""
        sys.stdout.flush()
        gc.enable()
        return run_program(
            Program(NAME, "", lambda process: _watch(process, watcher)), self._words((*DAEMON, *LOGGING))
        )


def _watch(process: Process, watcher: SwitchWatcher) -> None:
    socket: Any = watcher.client.stream

    def read() -> None:
        try:
            watcher.client.receive()
            watcher.print_received()
        except Unreachable as error:
            raise ProgramError(f"{error.remote}: {error}") from None

    def reading(call: Callable[[], None] | None) -> str:
        process.loop.watch_read(socket.fileno(), call)
        return ""

    watcher.offer(process.commands)
    process.commands.register(
        "ofctl/set-output-file", lambda words: _redirect(2, words[0]), usage="FILE", min_args=1, max_args=1
    )
    process.commands.register("ofctl/block", lambda words: reading(None))
    process.commands.register("ofctl/unblock", lambda words: reading(read))
    process.daemon.keeps_streams = True
    if process.daemon.detach:
        _redirect(1, os.devnull)
    watcher.print_received()
    reading(read)


def _redirect(stream: int, name: str) -> str:
    try:
        with open(name, "wb") as file:
            os.dup2(file.fileno(), stream)
    except OSError as error:
        raise management.CommandError(error.strerror) from None
    return ""
