"""`ovsdb-client`: query, monitor and change databases on a server (ovsdb-client(1))."""

from __future__ import annotations

import contextlib
import logging
import os
import sys
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, NoReturn

from pyovn.cli.client import CommandError
from pyovn.cli.getopt import OptionError
from pyovn.cli.options import TLS, Options, parse_options
from pyovn.cli.ovsdb_client.job import Asked, ClientConsole, OnNotification
from pyovn.cli.ovsdb_client.program import NAME, carry_out, command_of, refusal, unsuitable, usage
from pyovn.cli.ovsdb_client.program import OPTIONS as OWN_OPTIONS
from pyovn.cli.version import version_text
from pyovn.command_io.blocking import BlockingClient, CallError, ConnectError, connect, end_after
from pyovn.command_io.ending import end, entry_point
from pyovn.command_io.follow import Killed, die_of, follow, pause
from pyovn.core.paths import default_ovs_db, paths_of
from pyovn.core.remote import WORD_OF_UNKNOWN
from pyovn.daemons.link import remotes_of
from pyovn.daemons.process import ProgramError
from pyovn.daemons.real import logging as vlog
from pyovn.daemons.real import replay_options
from pyovn.daemons.real.program import configure_log, daemon_of
from pyovn.runtime.io.loop import wall_s
from pyovn.runtime.io.replay import TapeError
from pyovn.runtime.io.storage import new_uuid
from pyovn.runtime.process.daemonize import Daemon, complete, finish, start
from pyovn.runtime.process.pidfile import DaemonError

if TYPE_CHECKING:
    from pyovn.command_io.blocking import Secure

OPTIONS = (*OWN_OPTIONS, *replay_options.OPTIONS)

RETRY_S = 0.5


class _Unreachable(CommandError):
    """No server answers at the remote. `ovsdb-client wait` retries after this error."""


@entry_point
def main() -> NoReturn:
    end(run(sys.argv[1:], os.environ))


def run(arguments: Sequence[str], env: Mapping[str, str]) -> int:
    """Run the command line; returns the exit status."""
    daemon = Daemon()
    try:
        _run(arguments, env, daemon)
    except (CommandError, OptionError, ProgramError, DaemonError, TapeError) as error:
        return _refuse(str(error))
    except ConnectError as error:
        return _refuse(f"receive failed ({error})")
    except Killed as killed:
        finish(daemon)
        die_of(killed.args[0])
    except KeyboardInterrupt:
        return 130
    finally:
        finish(daemon)
    return 0


def _run(arguments: Sequence[str], env: Mapping[str, str], daemon: Daemon) -> None:
    options = parse_options(arguments, OPTIONS)
    if "help" in options:
        sys.stdout.write(usage(OPTIONS))
        return
    if "version" in options:
        sys.stdout.write(version_text(NAME))
        return
    if timeout := options.last("timeout", ""):
        if not (timeout.isascii() and timeout.isdigit() and 0 < int(timeout) < 2**31):
            raise CommandError(f"value {timeout} on -t or --timeout is invalid")
        end_after(int(timeout))
    name, remote, _ = command_of(options, default_ovs_db(env))
    log = vlog.start_log(NAME)
    _become(daemon, log, options, env)
    while name == "wait" and "replay" not in options and "record" not in options:
        # Retry, because the server may not be running yet, or may restart.
        with contextlib.suppress(_Unreachable, ConnectError):
            _carry_out(name, remote, options, daemon, log)
            return
        complete(daemon)
        pause(RETRY_S)
    _carry_out(name, remote, options, daemon, log)


def _carry_out(name: str, remote: str, options: Options, daemon: Daemon, log: vlog.Log) -> None:
    client = _connect(remote, options)

    def ready() -> None:
        complete(daemon)

    def stay(notify: OnNotification, asked: Asked) -> None:
        # For `lock` and `steal`, a lost connection is not an error: the lock is normally held until the server exits.
        with contextlib.suppress(ConnectError) if name in ("lock", "steal") else contextlib.nullcontext():
            follow(client, NAME, notify, asked, log=log, unixctl=options.last("unixctl", ""), ready=ready)

    try:
        carry_out(options, remote, client, ClientConsole(_write, _read, wall_s, ready, stay))
    except CallError as error:
        raise refusal(name, error.error) from None
    except ConnectError as error:
        if name == "transact":
            raise CommandError(f"transaction failed ({error})") from None
        raise


def _write(text: str) -> None:
    """Write UTF-8 regardless of the locale, because a backup contains checksums of its bytes."""
    data = memoryview(text.encode(errors="surrogateescape"))
    try:
        while data:
            data = data[os.write(sys.stdout.fileno(), data) :]
    except BrokenPipeError:
        raise
    except OSError as error:
        raise CommandError(f"write to stdout failed ({error.strerror})") from None


def _read(name: str) -> bytes:
    if name == "-":
        return sys.stdin.buffer.read()
    with open(name, "rb") as file:
        return file.read()


def _become(daemon: Daemon, log: vlog.Log, options: Options, env: Mapping[str, str]) -> None:
    """Set up logging and detach as the options say; output still goes to the original streams."""
    vlog.set_levels(log, "console:warn")
    paths = paths_of(NAME, env)
    configure_log(log, options, paths)
    wanted = daemon_of(NAME, options, paths)
    daemon.detach = wanted.detach
    daemon.chdir = wanted.chdir
    daemon.monitor = wanted.monitor
    daemon.pidfile = wanted.pidfile
    daemon.overwrite_pidfile = wanted.overwrite_pidfile
    daemon.user = wanted.user
    daemon.keeps_streams = True
    start(daemon)


def _connect(remote: str, options: Options) -> BlockingClient:
    secure = None
    if "ssl:" in remote:
        from pyovn.command_io.ctl_tls import secure_with

        secure = secure_with({option.name: options.last(option.name, "") for option in TLS if option.name in options})
    try:
        taped = replay_options.tape_of(options)
        if taped is None:
            return _first_suitable(remote, options, secure)
        from pyovn.command_io.taped_socket import connect_taped

        return connect_taped(taped, remote, secure)
    except ConnectError as error:
        for module, level, text in error.log:
            logging.getLogger(module).log(vlog.LEVELS[level.lower()], "%s", text)
        kind = CommandError if error.log or str(error) == WORD_OF_UNKNOWN else _Unreachable
        raise kind(f'failed to connect to "{remote}" ({error})') from None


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


def _refuse(text: str) -> int:
    sys.stdout.flush()
    sys.stderr.write(f"{NAME}: {text}\n")
    return 1


if __name__ == "__main__":
    main()
