"""Keeps `ovsdb-client` running as a process: handles notifications, signals, and commands of
`ovs-appctl -t ovsdb-client`.
"""

from __future__ import annotations

import logging
import os
import signal
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from typing import Any

from pyovn.cli.client import CommandError
from pyovn.cli.ovsdb_client.program import refusal
from pyovn.cli.version import version_text
from pyovn.command_io.blocking import BlockingClient, CallError, ConnectError
from pyovn.core import management
from pyovn.core.management import Commands
from pyovn.core.paths import ovs_paths
from pyovn.core.remote import RemoteError
from pyovn.daemons.real.logging import Log
from pyovn.daemons.real.unixctl import serve_commands, socket_file
from pyovn.daemons.real.vlog_commands import offer_log_commands
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network

OnNotification = Callable[[str, Any], None]
Ask = Callable[[list[str]], str]


class Killed(Exception):
    """The process received the signal `args[0]`, and should end by it after cleaning up."""


def die_of(number: int) -> None:
    """End this process by the signal."""
    signal.signal(number, signal.SIG_DFL)
    os.kill(os.getpid(), number)


def follow(
    client: BlockingClient,
    program: str,
    notify: OnNotification,
    asked: Mapping[str, tuple[Ask, int]],
    *,
    log: Log,
    unixctl: str,
    ready: Callable[[], None],
) -> None:
    """Call `notify` for every notification, until the server disconnects (`ConnectError`) or a signal or `exit` ends
    the program.

    `asked` has further management commands, each with its number of arguments. Notifications that a command causes are
    handled at once. `unixctl` is the value of `--unixctl`, and `ready` is called once the control sockets exist.
    """
    loop = Loop()
    commands = Commands()
    ends = list[ConnectError]()

    def listen() -> None:
        try:
            for method, params in client.take():
                notify(method, params)
        except ConnectError as error:
            ends.append(error)
            loop.stop()

    def carry_out(name: str, ask: Ask) -> Ask:
        def run(words: list[str]) -> str:
            try:
                return ask(words)
            except CommandError as error:
                raise management.CommandError(str(error)) from None
            except CallError as error:
                raise management.CommandError(str(refusal(name, error.error))) from None
            finally:
                listen()

        return run

    def leave(words: list[str]) -> str:
        loop.stop()
        return ""

    commands.register("exit", leave)
    commands.register("list-commands", lambda _: commands.listing())
    commands.register("version", lambda _: version_text(program))
    offer_log_commands(commands, log)
    for name, (ask, words) in asked.items():
        commands.register(name, carry_out(name, ask), min_args=words, max_args=words)
    with ExitStack() as sockets:
        if unixctl != "none":
            # The default socket stays beside a named one, so that `ovs-appctl -t ovsdb-client` always finds it.
            for name in {"", unixctl}:
                sockets.callback(_offer(loop, commands, program, name))
        ready()
        listen()
        loop.catch_signals()
        loop.watch_read(client.fileno(), listen)
        loop.run(until=lambda: bool(ends))
    if ends:
        raise ends[0]
    if loop.stopped_by is not None:
        raise Killed(loop.stopped_by)


def _offer(loop: Loop, commands: Commands, program: str, unixctl: str) -> Callable[[], None]:
    """Serve the commands on a control socket, if possible; returns a function that removes it."""
    # The path must stay valid after a detached client has changed its directory.
    rundir = os.path.abspath(ovs_paths(os.environ).rundir)
    file = socket_file(rundir, program, unixctl)
    try:
        service, listener = serve_commands(Network(loop, rundir), commands, file)
    except RemoteError as error:
        # Most users cannot write to the run directory, so warn only those who asked for a socket.
        if unixctl:
            logging.getLogger("unixctl").warning("%s: could not initialize control socket (%s)", file, error)
        return lambda: None
    loop.add(service)
    return listener.close
