"""The latest northbound transactions and the daemons' latest warnings as text, for the report of a failed test."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from pyovn.diagnostics.model.database.row_changes import change_lines
from pyovn.lab.daemons.log_file import KEPT_WARNINGS, timestamp
from pyovn.lab.network import Network
from pyovn.ovsdb.engine.database import Committed

MAX_LINES = 15
"""The number of lines that are shown of one transaction."""


def recent_transactions(network: Network) -> str:
    """The latest changes of each northbound database, oldest first."""
    lines = []
    with network.lock:
        for node in network.nodes.values():
            if node.central is None or node.central.databases.host is not node:
                continue
            for wall_ms, committed in node.central.recent:
                comment = " ".join(committed.comment.split())
                lines.append(f"{timestamp(wall_ms)} {node.name} {comment}".rstrip())
                lines += (f"  {line}" for line in _lines_of(committed))
    return "\n".join(lines)


def _lines_of(committed: Committed) -> Iterator[str]:
    lines = change_lines(committed.changes)
    yield from (line.rstrip() for line in islice(lines, MAX_LINES))
    if next(lines, None) is not None:
        yield f"... ({len(committed.changes)} rows in all)"


def recent_warnings(network: Network) -> str:
    """The latest warnings and errors of all daemons, oldest first."""
    with network.lock:
        found = [(warned, node.name) for node in network.nodes.values() for warned in node.warnings]
    found.sort(key=lambda each: each[0].wall_ms)
    return "\n".join(
        f"{timestamp(warned.wall_ms)} {host} {warned.daemon}: {warned.text}" for warned, host in found[-KEPT_WARNINGS:]
    )
