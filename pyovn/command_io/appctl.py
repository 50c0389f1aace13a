"""The options of `ovs-appctl` and `ovn-appctl`, and their connection to a daemon."""

from __future__ import annotations

import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from pyovn.cli.options import Option


class AppctlError(Exception):
    """The command failed; the text goes to stderr after the program's name. `status` is the exit status."""

    def __init__(self, text: str, status: int = 1) -> None:
        super().__init__(text)
        self.status = status


def known_options() -> tuple[Option, ...]:
    """The options of `ovs-appctl` and `ovn-appctl`."""
    from pyovn.cli.options import COMMON, LOGGING, Option

    return (
        Option("target", "required", short="t"),
        Option("execute", short="e"),
        Option("format", "required", short="f"),
        *COMMON[:1],
        Option("option", short="o"),
        Option("pretty"),
        *COMMON[1:],
        Option("timeout", "required", short="T"),
        *LOGGING,
    )


def default_target(name: str) -> str:
    """The daemon to use without --target."""
    return "ovn-controller" if name == "ovn-appctl" else "ovs-vswitchd"


def socket_of(name: str, target: str, env: Mapping[str, str]) -> str:
    """The path of a daemon's control socket, found through its pid file.

    If `target` is an absolute path, it is returned unchanged.
    """
    if target.startswith("/"):
        return target
    from pyovn.core.paths import ovn_paths, ovs_paths
    from pyovn.runtime.process.pidfile import DaemonError, read_pidfile

    rundir = (ovn_paths(env) if name == "ovn-appctl" else ovs_paths(env)).rundir
    pidfile = f"{rundir}/{target}.pid"
    try:
        return f"{rundir}/{target}.{read_pidfile(pidfile, in_any_namespace=True)}.ctl"
    except DaemonError as error:
        raise AppctlError(f'cannot read pidfile "{pidfile}" ({error})') from None


def ask(socket: str, target: str, output: str, words: Sequence[str]) -> object:
    """Send a command to a daemon and return the reply. `output` is the requested format, "text" or "json"."""
    from pyovn.command_io.blocking import CallError, ConnectError, connect

    try:
        client = connect(f"unix:{socket}")
    except ConnectError as error:
        raise AppctlError(f'cannot connect to "{socket}" ({error})') from None
    try:
        if output == "json":
            client.call("set-options", ["--format", "json"])
        return client.call(words[0], list(words[1:]))
    except ConnectError as error:
        raise AppctlError(f"{target}: transaction error ({error})") from None
    except CallError as error:
        sys.stderr.write(shown(error.error, pretty=False))
        raise AppctlError(f"{target}: server returned an error", 2) from None


def shown(answer: object, *, pretty: bool) -> str:
    """Format a reply for printing: JSON values as text, with a final newline."""
    if not isinstance(answer, str):
        from pyovn.cli.table import json_text

        answer = json_text(answer, pretty)
    return answer if not answer or answer.endswith("\n") else answer + "\n"
