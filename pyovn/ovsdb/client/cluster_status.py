"""The reply to `cluster/status`, a management command of upstream's ovsdb-server."""

from __future__ import annotations

import re
from typing import NamedTuple

MINIMUM_SILENCE_MS = 5000
"""How long a follower may at least be silent before its leader counts it as absent. A follower answers three heartbeats
in each period of the election timer.
"""
_SERVER = re.compile(r"^ +(\S+) \((\w+) at (\S+)\)(.*)", re.M)


class Member(NamedTuple):
    """A server that counts toward the majority of a cluster."""

    id: str
    """The first digits of the server ID, which `cluster/kick` accepts."""
    address: str
    """The Raft address, such as `tcp:192.0.2.1:6644`."""
    absence: str
    """The evidence that the member is out of touch with the server that replied; empty if it is in touch, or is that
    server.
    """


class ClusterStatus(NamedTuple):
    """What one server knows about its cluster."""

    id: str
    """The first digits of the cluster ID; empty if the server has not yet reached the cluster."""
    address: str
    fault: str
    """The server's status if it is not connected to its cluster; otherwise empty. Such a server still answers from its
    last copy.
    """
    leader: str
    """The address of the leader; empty during an election."""
    members: tuple[Member, ...]


def parse_cluster_status(text: str) -> ClusterStatus:
    """Parse a reply.

    Only the leader gets regular messages from all members, so a follower knows only their connections.
    """
    fields = dict(re.findall(r"^(\w[\w ]*): (.*)", text, re.M))
    connections = fields.get("Connections", "").split()
    leader = fields.get("Leader")
    limit_ms = max(MINIMUM_SILENCE_MS, 2 * int(fields.get("Election timer", "0").split()[0]))
    servers = _SERVER.findall(text)
    address = fields.get("Address", "")
    status = fields.get("Status", "")
    has_predecessor = sum(at == address for _, _, at, _ in servers) > 1

    def absence(name: str, at: str, notes: str) -> str:
        if "(self)" in notes:
            return ""
        if leader == "self" and (last := re.search(r"last msg (\d+) ms ago", notes)) and int(last[1]) > limit_ms:
            return f"its last message came {int(last[1]) // 1000} s ago"
        if has_predecessor and at != address:
            # The others still send to the server that had this address before, so this one cannot identify their
            # connections.
            return ""
        # Ignore the outgoing connection, because it can lead to another server that now has the member's address.
        return "" if f"<-{name}" in connections else "it has no connection to this server"

    return ClusterStatus(
        id="".join(re.findall(r"^(\w+) \(", fields.get("Cluster ID", ""))),
        address=address,
        fault="" if status == "cluster member" else status,
        leader=address if leader == "self" else next((at for name, _, at, _ in servers if name == leader), ""),
        members=tuple(Member(number, at, absence(name, at, notes)) for name, number, at, notes in servers),
    )
