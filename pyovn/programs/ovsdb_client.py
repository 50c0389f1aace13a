"""`ovsdb-client`: query, monitor and change databases on a server (ovsdb-client(1))."""

from __future__ import annotations

import gc
import posix
import sys

from pyovn.cli.client import CommandError
from pyovn.cli.options import DAEMON, LOGGING, REPLAY, TLS, parse_options
from pyovn.cli.ovsdb_client.job import ClientConsole
from pyovn.cli.ovsdb_client.program import NAME, carry_out, command_of, refusal, usage
from pyovn.cli.ovsdb_client.program import OPTIONS as OWN_OPTIONS
from pyovn.cli.version import version_text
from pyovn.command_io.blocking import UNKNOWN_REMOTE, CallError, ConnectError, end_after
from pyovn.command_io.ending import end, entry_point
from pyovn.command_io.environment import environment
from pyovn.command_io.plain_client import PlainClient
from pyovn.core.paths import default_ovs_db
from pyovn.core.role import is_lean, reach_packages

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import NoReturn

    from pyovn.cli.options import Options
    from pyovn.cli.ovsdb_client.job import Asked, OnNotification

OPTIONS = (*OWN_OPTIONS, *REPLAY)

RETRY_S = 0.5
LASTING = ("monitor", "monitor-cond", "monitor-cond-since", "lock", "steal")
WITH_ENGINE = ("backup", "restore", "convert", "needs-conversion")


class _Unreachable(CommandError):
    """No server answers at the remote. `ovsdb-client wait` retries after this error."""


@entry_point
def main() -> NoReturn:
    end(run(sys.argv[1:], environment()))


def run(arguments: Sequence[str], env: Mapping[str, str]) -> int:
    """Run the command line; returns the exit status."""
    try:
        _run(arguments, env)
    except CommandError as error:
        return _refuse(str(error))
    except ConnectError as error:
        return _refuse(f"receive failed ({error})")
    except KeyboardInterrupt:
        return 130
    return 0


def _run(arguments: Sequence[str], env: Mapping[str, str]) -> None:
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
    process = _process_for(name, remote, options, env)
    process.run(lambda: _carry_out_patiently(name, remote, options, process))


def _process_for(name: str, remote: str, options: Options, env: Mapping[str, str]) -> PlainClient:
    """Choose the kind of process. Most calls need none of a daemon's parts, whose import takes longer than they do."""
    if name in LASTING:
        from pyovn.runtime.process.lasting import restart_if_lean

        restart_if_lean()
    elif name != "wait" and is_lean():
        # Objects live as long as the command, so garbage collection would only cost time.
        gc.disable()
    is_plain = name not in LASTING and name not in WITH_ENGINE and "ssl:" not in remote and "," not in remote
    if is_plain and not options.of((*DAEMON, *LOGGING, *TLS, *REPLAY)):
        return PlainClient()
    reach_packages()
    from pyovn.command_io.client_daemon import ClientDaemon

    return ClientDaemon(options, env)


def _carry_out_patiently(name: str, remote: str, options: Options, process: PlainClient) -> None:
    while name == "wait" and not options.of(REPLAY):
        # Retry, because the server may not be running yet, or may restart.
        try:
            _carry_out(name, remote, options, process)
        except _Unreachable, ConnectError:
            process.ready()
            process.pause(RETRY_S)
        else:
            return
    _carry_out(name, remote, options, process)


def _carry_out(name: str, remote: str, options: Options, process: PlainClient) -> None:
    try:
        client = process.connect(remote)
    except ConnectError as error:
        kind = CommandError if error.log or str(error) == UNKNOWN_REMOTE else _Unreachable
        raise kind(f'failed to connect to "{remote}" ({error})') from None

    def stay(notify: OnNotification, asked: Asked) -> None:
        try:
            process.follow(client, notify, asked)
        except ConnectError:
            # A lock is normally held until the server exits.
            if name not in ("lock", "steal"):
                raise

    try:
        carry_out(options, remote, client, ClientConsole(_write, _read, process.wall_s, process.ready, stay))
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
            data = data[posix.write(sys.stdout.fileno(), data) :]
    except BrokenPipeError:
        raise
    except OSError as error:
        raise CommandError(f"write to stdout failed ({error.strerror})") from None


def _read(name: str) -> bytes:
    if name == "-":
        return sys.stdin.buffer.read()
    with open(name, "rb") as file:
        return file.read()


def _refuse(text: str) -> int:
    sys.stdout.flush()
    sys.stderr.write(f"{NAME}: {text}\n")
    return 1


if __name__ == "__main__":
    main()
