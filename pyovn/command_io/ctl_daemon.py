"""Daemon mode of the ctl programs: becoming a daemon, and sending command lines to one (ovn-nbctl(8),
"Daemon Mode").
"""

from __future__ import annotations

import gc

from pyovn.cli.client import CommandError
from pyovn.cli.ctl import grammar
from pyovn.cli.ctl.session import Session

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from pyovn.cli.client import Writer
    from pyovn.cli.ctl.program import Program


def run(program: Program, argv: list[str], env: Mapping[str, str], *, out: Writer, err: Writer) -> int | None:
    """Start a daemon, or send the command line to a running daemon; returns the exit status.

    Returns None if this process must run the command line itself.
    """
    words = env.get(program.options_variable, "").split() + argv
    session = Session(program, argv, env, err)
    try:
        session.options, rest = grammar.parse_globals(program, words)
        if session.options.action:
            return None
        if "detach" in session.options.daemon:
            return detach(session, words, rest)
        socket = session.options.daemon.get("unixctl") or env.get(program.daemon_variable, "")
        if not socket:
            return None
        if refused := stays_here(session):
            from pyovn.cli.ctl.session import warn

            warn(session, "ovn_dbctl", f"not using {program.name} daemon because of {refused} option")
            return None
        if not session.options.timeout_s:
            grammar.limit_by_environment(session.options, env)
            # Pass the time limit to the daemon, or it could carry out the command after this process has given up.
            words = [f"--timeout={session.options.timeout_s}", *words] if session.options.timeout_s else words
        out.write(ask(program, socket, words, session.options.timeout_s))
    except CommandError as error:
        err.write(f"{program.name}: {error}\n")
        return 1
    return 0


def detach(session: Session, words: list[str], rest: list[str]) -> int:
    """Become a daemon."""
    if rest:
        raise CommandError("non-option arguments not supported with --detach (use --help for help)")
    from pyovn.runtime.process.lasting import restart_if_lean

    restart_if_lean()
    from pyovn.command_io.ctl_service import serve

    gc.enable()
    return serve(session, words)


def stays_here(session: Session) -> str:
    """The name of an option that prevents sending the command line to a daemon; empty if there is none."""
    options = session.options
    if options.database is not None:
        return "db"
    if options.outside:
        return "outside"
    if options.check:
        return "check"
    return next(iter(options.tls), "")


def ask(program: Program, socket: str, words: list[str], timeout_s: int) -> str:
    """Send a command line to the daemon at `socket`, and return its output."""
    from pyovn.command_io.blocking import CallError, ConnectError, connect
    from pyovn.command_io.ctl_client import limit

    if timeout_s:
        limit(timeout_s)
    try:
        client = connect(f"unix:{socket}")
    except ConnectError as error:
        raise CommandError(
            f"{socket}: could not connect to {program.name} daemon ({error}); "
            f"unset {program.daemon_variable} to avoid using daemon"
        ) from None
    try:
        return str(client.call("run", without_socket(words)))
    except CallError as error:
        raise CommandError(str(error.error).rstrip("\n")) from None
    except ConnectError as error:
        raise CommandError(f"{socket}: transaction error ({error})") from None


def without_socket(words: list[str]) -> list[str]:
    """A command line without its -u SOCKET."""
    left: list[str] = []
    at = 0
    while at < len(words):
        if not words[at].startswith("-") or words[at] == "--":
            return left + words[at:]
        if words[at] in ("-u", "--unixctl"):
            at += 2
        else:
            if not words[at].startswith(("-u", "--unixctl=")):
                left.append(words[at])
            at += 1
    return left
