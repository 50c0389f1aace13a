"""Keeps a member that has lost its database file from creating a second cluster.

The options of a cluster's first member name no other member. But the others know its address, and keep connecting to it.
"""

from __future__ import annotations

import re
import socket
import time
from collections.abc import Callable
from contextlib import suppress

from pyovn.cli.services.daemon import File
from pyovn.core.remote import RemoteError, parse_remote
from pyovn.programs.services.commands import ServiceError, run

RECONNECT_S = 10.0
"""How long the members of an existing cluster get to connect. Each tries again after at most 8 s."""
MESSAGE_S, MESSAGE_SIZE = 1.0, 4096


def refuse_second_cluster(file: File, say: Callable[[str], object]) -> None:
    """Raise `ServiceError` if `file` would begin a new cluster at an address where an existing cluster has a member. Only TCP addresses
    are checked: with TLS, such a cluster cannot be told from servers that wait to join the new one.
    """
    if "create-cluster" not in file.cluster or not (address := file.cluster[-1]).startswith("tcp:"):
        return
    try:
        remote = parse_remote(address)
        listener = socket.create_server((remote.host, remote.port), family=socket.AF_INET6 if ":" in remote.host else socket.AF_INET)
    except (RemoteError, OSError):
        # ovsdb-tool or the server reports an address that cannot be used.
        return
    with listener:
        say(f"Waiting {RECONNECT_S:.0f} s to see whether an existing cluster has a member at {address}.")
        member = _await_member(listener)
    if member:
        name = run("ovsdb-tool", "schema-name", file.schema).strip()
        option = "--db-" + name.removeprefix("OVN_").replace("Northbound", "nb").replace("Southbound", "sb").replace("_", "-").lower()
        raise ServiceError(
            f"not creating a second cluster, because the cluster of {member} has a member at {address}. To replace that member, send "
            f"`cluster/kick {name} {address}` to a running one, and start this server with {option}-cluster-remote-addr=IP of that one"
        )


def _await_member(listener: socket.socket) -> str:
    """The address of the first cluster member that connects; empty if none does in time. A member begins with a `hello_request`, which a
    server that wants to join does not send.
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
