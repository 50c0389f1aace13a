"""Runs a ctl program as a process: arguments, streams, the database's socket, and a fast exit."""

from __future__ import annotations

import gc
import sys

from pyovn.cli.client import CommandError
from pyovn.command_io.ending import end
from pyovn.command_io.environment import SOCKET, environment, file_kind
from pyovn.core.file_text import text_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import NoReturn

    from pyovn.cli.client import Client, Switch, Target
    from pyovn.cli.ctl.program import Program


MAX_COMPLETION_S = 3
MAX_FILE_BYTES = 4 << 20
"""The size limit for a `pyovn check` file: about 100,000 lines."""


def connect(target: Target) -> Client:
    """Connect to a database's socket, or read the file of a northbound or southbound database."""
    if is_database_file(target.database, target.remotes):
        return _read(target)
    from pyovn.command_io.ctl_client import connect_to

    return connect_to(target)


def is_database_file(database: str, remotes: str) -> bool:
    """Whether this names a file or pipe with one of OVN's databases, even a missing one, rather than servers."""
    if database not in ("OVN_Northbound", "OVN_Southbound"):
        return False
    kind = file_kind(remotes)
    return bool(remotes) and ":" not in remotes if kind is None else kind != SOCKET


def _read(target: Target) -> Client:
    from pyovn.core.role import reach_packages

    reach_packages()
    from pyovn.cli.copies import ReadOnlyClient
    from pyovn.command_io.database_copy import read_for_queries
    from pyovn.command_io.southbound_file import SouthboundFile
    from pyovn.schemas import nb, sb

    store = read_for_queries(nb if target.database == nb.SCHEMA else sb, target.remotes)
    return ReadOnlyClient(
        store.database, target.remotes, store.add_flows if isinstance(store, SouthboundFile) else None
    )


def open_switch(remote: str, tls: Mapping[str, str]) -> Switch:
    """Open a session with an OpenFlow switch."""
    from pyovn.core.role import reach_packages

    reach_packages()
    from pyovn.cli.ofctl.client import OpenFlowClient
    from pyovn.command_io.openflow_client import dial_switch

    return OpenFlowClient(dial_switch(remote, tls), remote)


def ask_for_preview(request: str) -> str | None:
    """The reply of the local ovn-northd to `pyovn/preview`; None if it does not answer."""
    from pyovn.command_io import compiler

    return compiler.ask("pyovn/preview", request, is_long=True)


def ask_controller(command: str) -> str | None:
    """The reply of the local ovn-controller to a management command; None if it does not answer."""
    from pyovn.command_io import compiler

    return compiler.ask(command, daemons=("ovn-controller",))


def read_file(name: str) -> str:
    """The text of a small file, or for `-` of the standard input. Raises `CommandError`."""
    try:
        with open(0 if name == "-" else name, "rb", closefd=name != "-") as file:
            data = file.read(MAX_FILE_BYTES + 1)
    except OSError as error:
        raise CommandError(f"{name}: {error.strerror}") from None
    if len(data) > MAX_FILE_BYTES:
        raise CommandError(f"{name} is larger than {MAX_FILE_BYTES >> 20} MiB")
    return text_of(data)


def run_as_process(program: Program) -> NoReturn:
    """Run a ctl program on the arguments of this process, and end it."""
    # Objects live as long as the command, so garbage collection would only cost time.
    gc.disable()
    words = sys.argv[1:]
    env = environment()
    if words[:1] == ["--complete"]:
        end(complete(program, words[1:], env))
    if concerns(program, words, env):
        from pyovn.command_io.ctl_daemon import run as run_by_daemon

        status = run_by_daemon(program, words, env, out=sys.stdout, err=sys.stderr)
        if status is not None:
            end(status)
    end(run_here(program, words, env))


def run_here(program: Program, words: list[str], env: Mapping[str, str]) -> int:
    """Run a ctl program with the streams, sockets and files of this process; returns the exit status."""
    from pyovn.cli.ctl.session import run

    return run(
        program,
        words,
        env,
        out=sys.stdout,
        err=sys.stderr,
        connect=connect,
        open_switch=open_switch,
        read_file=read_file,
        ask_compiler=ask_for_preview,
        ask_controller=ask_controller,
    )


def complete(program: Program, words: list[str], env: Mapping[str, str]) -> int:
    """Print completions for bash, with a time limit; returns the exit status."""
    from pyovn.cli.ctl.complete import run
    from pyovn.command_io.blocking import end_after

    end_after(MAX_COMPLETION_S)
    return run(program, words, env, out=sys.stdout, connect=connect)


def concerns(program: Program, argv: list[str], env: Mapping[str, str]) -> bool:
    """Whether the command line may start a daemon or be sent to one.

    This cheap test avoids importing the daemon code for ordinary command lines.
    """
    if not program.daemon_variable:
        return False
    return bool(env.get(program.daemon_variable)) or any(word.startswith(("-u", "--u", "--det")) for word in argv)
