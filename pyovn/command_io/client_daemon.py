"""`ovsdb-client` with the parts of a daemon: a log, a pid file, a control socket, TLS, several remotes and replay."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from pyovn.cli.client import CommandError
from pyovn.cli.options import TLS, Options
from pyovn.cli.ovsdb_client.program import NAME, unsuitable
from pyovn.command_io.blocking import BlockingClient, ConnectError, connect
from pyovn.command_io.follow import Killed, die_of, follow
from pyovn.command_io.plain_client import PlainClient
from pyovn.core.paths import paths_of
from pyovn.daemons.link import remotes_of
from pyovn.daemons.process import ProgramError
from pyovn.daemons.real import logging as vlog
from pyovn.daemons.real.program import configure_log, daemon_of
from pyovn.daemons.real.replay_options import tape_of
from pyovn.runtime.io.replay import TapeError
from pyovn.runtime.io.storage import new_uuid
from pyovn.runtime.process.daemonize import complete, finish, start
from pyovn.runtime.process.pidfile import DaemonError

if TYPE_CHECKING:
    from pyovn.cli.ovsdb_client.job import Asked, OnNotification
    from pyovn.command_io.blocking import Secure


class ClientDaemon(PlainClient):
    """A process that logs and detaches as its options say. Its output still goes to the original streams."""

    def __init__(self, options: Options, env: Mapping[str, str]) -> None:
        self._options = options
        self._paths = paths_of(NAME, env)
        self._log = vlog.start_log(NAME)
        self._daemon = daemon_of(NAME, options, self._paths)
        self._daemon.keeps_streams = True

    def run(self, command: Callable[[], None]) -> None:
        try:
            vlog.set_levels(self._log, "console:warn")
            configure_log(self._log, self._options, self._paths)
            start(self._daemon)
            command()
        except (ProgramError, DaemonError, TapeError) as error:
            raise CommandError(str(error)) from None
        except Killed as killed:
            finish(self._daemon)
            die_of(killed.args[0])
        finally:
            finish(self._daemon)

    def connect(self, remote: str) -> BlockingClient:
        secure = None
        if "ssl:" in remote:
            from pyovn.command_io.ctl_tls import secure_with

            given = [option.name for option in TLS if option.name in self._options]
            secure = secure_with({name: self._options.last(name, "") for name in given})
        try:
            taped = tape_of(self._options)
            if taped is None:
                return _first_suitable(remote, self._options, secure)
            from pyovn.command_io.taped_socket import connect_taped

            return connect_taped(taped, remote, secure)
        except ConnectError as error:
            for module, level, text in error.log:
                logging.getLogger(module).log(vlog.LEVELS[level.lower()], "%s", text)
            raise

    def ready(self) -> None:
        complete(self._daemon)

    def follow(self, client: BlockingClient, notify: OnNotification, asked: Asked) -> None:
        follow(client, NAME, notify, asked, log=self._log, unixctl=self._options.last("unixctl", ""), ready=self.ready)


def _first_suitable(remote: str, options: Options, secure: Secure | None) -> BlockingClient:
    """Connect to the server.

    Of several remotes, choose one that is connected to its cluster and, if required, is the leader.
    """
    remotes = remotes_of(remote, new_uuid())
    if len(remotes) < 2:
        return connect(remote, secure=secure)
    for each in remotes:
        try:
            client = connect(each, secure=secure)
            problem = ConnectError(unsuitable(options, client))
        except ConnectError as error:
            problem = error
            continue
        if not str(problem):
            return client
        client.close()
    raise problem
