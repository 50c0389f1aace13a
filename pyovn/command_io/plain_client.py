"""`ovsdb-client` as a process that makes a few requests to one server and ends. `client_daemon.py` adds the rest."""

from __future__ import annotations

import time

from pyovn.command_io.blocking import BlockingClient, connect

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from pyovn.cli.ovsdb_client.job import Asked, OnNotification


class PlainClient:
    """A process without a log, a pid file or a control socket."""

    def run(self, command: Callable[[], None]) -> None:
        """Set up the process, and run the command in it."""
        command()

    def connect(self, remote: str) -> BlockingClient:
        return connect(remote)

    def wall_s(self) -> float:
        return time.time()

    def pause(self, seconds: float) -> None:
        time.sleep(seconds)

    def ready(self) -> None:
        """See `ClientConsole.ready`."""

    def follow(self, client: BlockingClient, notify: OnNotification, asked: Asked) -> None:
        """See `ClientConsole.follow`."""
        raise AssertionError("a command that follows a server runs as a `ClientDaemon`")
