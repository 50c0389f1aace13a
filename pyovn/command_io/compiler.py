"""Sends management commands to the local `ovn-northd`, which has both databases in memory, or to another OVN daemon."""

from __future__ import annotations

import os

from pyovn.command_io import blocking

COMPILERS = ("ovn-northd", "ovn-central")
PATIENCE_S = 2.0


def ask(command: str, *arguments: str, is_long: bool = False, daemons: tuple[str, ...] = COMPILERS) -> str | None:
    """Send a unixctl command to the first of `daemons` that answers, and return the reply.

    Returns None if no daemon runs, replies in time and has the command (upstream's daemons lack pyovn's commands). With
    `is_long`, there is no time limit once `list-commands` has shown that the daemon has the command.
    """
    directory = os.environ.get("OVN_RUNDIR") or "/var/run/ovn"
    for name in daemons:
        try:
            with open(f"{directory}/{name}.pid", "rb") as pidfile:
                client = blocking.connect(f"unix:{directory}/{name}.{int(pidfile.readline(32))}.ctl")
        except OSError, ValueError, blocking.ConnectError:
            continue
        try:
            if not is_long or command in str(client.call("list-commands", [], PATIENCE_S)):
                return str(client.call(command, list(arguments), None if is_long else PATIENCE_S))
        except blocking.CallError, blocking.ConnectError, TimeoutError:
            continue
        finally:
            client.close()
    return None
