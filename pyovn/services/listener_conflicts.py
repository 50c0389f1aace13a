"""Refuses to start a database server that would have one listener with TLS and one without on the same port.

Only the first would open, so some clients could not connect, or would need no certificate. Two listeners of the same
kind are harmless.
"""

from __future__ import annotations

import json
import os
from contextlib import suppress
from tempfile import TemporaryDirectory

from pyovn.cli.services.daemon import Daemon
from pyovn.core.remote import Remote, RemoteError, parse_remote
from pyovn.services.commands import ServiceError, run
from pyovn.services.database_files import is_clustered

_WILDCARDS = ("", "0.0.0.0", "::")


def refuse_shared_port(server: Daemon) -> None:
    """Compare the listeners on a server's command line with each other, and with those in its database's file."""
    remotes = [word.removeprefix("--remote=") for word in server.command if word.startswith("--remote=")]
    given = _listeners(remotes)
    if not any(remote.scheme == "ptcp" for remote in given.values()):
        return
    stored = _listeners(_stored_targets(server))
    for text, plain in given.items():
        for other_text, other in (given | stored).items():
            is_same_address = plain.host == other.host or plain.host in _WILDCARDS or other.host in _WILDCARDS
            if (plain.scheme, other.scheme) == ("ptcp", "pssl") and 0 < plain.port == other.port and is_same_address:
                option = f"--db-{server.name.removeprefix('ovsdb-server-')}"
                raise ServiceError(
                    f"{server.name} would have two listeners on port {plain.port}: {text} and {other_text}. "
                    f"Leave out {option}-create-insecure-remote, or choose another {option}-port"
                )


def _listeners(targets: list[str]) -> dict[str, Remote]:
    found = {}
    for target in targets:
        with suppress(RemoteError):
            if target.startswith(("ptcp:", "pssl:")):
                found[target] = parse_remote(target)
    return found


def _stored_targets(server: Daemon) -> list[str]:
    """The targets in the table Connection. If the file cannot be read, a later step reports that.

    In a cluster they count even if the server itself does not open them, because `ovn-member` does.
    """
    if not server.file or not os.path.exists(server.file.path):
        return []
    path = server.file.path
    with suppress(ServiceError), TemporaryDirectory() as folder:
        if is_clustered(path):
            run("ovsdb-tool", "cluster-to-standalone", f"{folder}/copy.db", path)
            return _targets_in(f"{folder}/copy.db")
        if any(word.startswith("--remote=db:") for word in server.command):
            return _targets_in(path)
    return []


def _targets_in(path: str) -> list[str]:
    name = run("ovsdb-tool", "db-name", path).strip()
    select = {"op": "select", "table": "Connection", "where": [], "columns": ["target"]}
    printed = run("ovsdb-tool", "query", path, json.dumps([name, select]))
    return [row["target"] for row in json.loads(printed)[0].get("rows", ())]
