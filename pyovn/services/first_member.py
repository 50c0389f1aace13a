"""Keeps a member that has lost its database file from creating a second cluster.

The cluster options of a first member name no other member. But ovn-northd's options usually do, and the others keep
connecting to it.
"""

from __future__ import annotations

import json
import re
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from pyovn.cli.services.daemon import File
from pyovn.core.remote import RemoteError, parse_remote
from pyovn.services.commands import ServiceError, run

RECONNECT_S = 10.0
"""How long the members of an existing cluster get to connect. Each tries again after at most 8 s."""
QUERY_S = 3
MESSAGE_S = 1.0
MESSAGE_SIZE = 4096


def refuse_second_cluster(file: File, say: Callable[[str], object]) -> None:
    """Raise `ServiceError` if `file` would begin a new cluster although this server's cluster exists.

    The evidence is kept in a file until the server joins. The other members stop connecting once the old server has
    been removed, and systemd repeats a failed start.
    """
    record = Path(f"{file.path}.existing-cluster")
    if "create-cluster" not in file.cluster:
        if file.cluster:
            record.unlink(missing_ok=True)
        return
    name = run("ovsdb-tool", "schema-name", file.schema).strip()
    address = file.cluster[-1]
    if not record.exists():
        if not (member := _running_member(file, name) or _connecting_member(address, say)):
            return
        record.write_text(f"{member}\n")
    option = (
        "--db-"
        + name.removeprefix("OVN_").replace("Northbound", "nb").replace("Southbound", "sb").replace("_", "-").lower()
    )
    raise ServiceError(
        f"not creating a second cluster, because {record.read_text().strip()} belongs to an existing one. "
        f"To replace this member, send `cluster/kick {name} {address}` to a running one, and start this server with "
        f"{option}-cluster-remote-addr=IP of that one. If that cluster is gone for good, delete {record}"
    )


def _running_member(file: File, name: str) -> str:
    """The first of ovn-northd's servers that is connected to a cluster; empty if none is.

    A server that waits to join is not.
    """
    where = [["name", "==", name], ["model", "==", "clustered"], ["connected", "==", True]]
    query = json.dumps(["_Server", {"op": "select", "table": "Database", "where": where, "columns": ["name"]}])
    for remote in file.northd_remotes:
        with suppress(ServiceError):
            if name in run(
                "ovsdb-client", f"--timeout={QUERY_S}", "--no-leader-only", *file.northd_tls, "query", remote, query
            ):
                return remote
    return ""


def _connecting_member(address: str, say: Callable[[str], object]) -> str:
    """A member of a cluster that expects one of its servers at `address`; empty if none connects.

    Only TCP addresses are checked: with TLS, such a member cannot be told from a server that waits to join the new
    cluster.
    """
    if not address.startswith("tcp:"):
        return ""
    try:
        remote = parse_remote(address)
        listener = socket.create_server(
            (remote.host, remote.port), family=socket.AF_INET6 if ":" in remote.host else socket.AF_INET
        )
    except RemoteError, OSError:
        # ovsdb-tool or the server reports an address that cannot be used.
        return ""
    with listener:
        say(f"Waiting {RECONNECT_S:.0f} s to see whether an existing cluster has a member at {address}.")
        return _await_member(listener)


def _await_member(listener: socket.socket) -> str:
    """The address of the first cluster member that connects; empty if none does in time.

    A member begins with a `hello_request`, which a server that wants to join does not send.
    """
    end = time.monotonic() + RECONNECT_S
    while (left := end - time.monotonic()) > 0:
        listener.settimeout(left)
        with suppress(OSError), listener.accept()[0] as connection:
            connection.settimeout(MESSAGE_S)
            text = connection.recv(MESSAGE_SIZE).decode(errors="replace")
            if '"hello_request"' in text and (address := re.search(r'"address": ?"([\w.:\[\]-]+)"', text)):
                return address[1]
    return ""
