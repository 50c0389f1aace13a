"""Where the rows of a zone came from.

Files are copied one by one, so the two databases need not show the same moment.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from pyovn.ovsdb.change import Change
    from pyovn.schemas import nb, sb


class Copy(NamedTuple):
    """The file or server from which a database was read."""

    name: str
    time_ms: int = 0
    """The time of its last change; 0 if that is not known."""
    is_live: bool = False
    """Whether it is a server that is read while the question is answered."""
    tail: tuple[tuple[Change, ...], ...] = ()
    """The transactions at the end of a northbound cluster member's log, which may or may not have committed. The rows
    lack them.
    """
    moving_ports: frozenset[str] = frozenset()
    """The UUIDs of the port bindings whose host such a transaction of a southbound member changes."""

    def __str__(self) -> str:
        if not self.time_ms:
            return self.name
        return f"{self.name} (last changed {time_text(self.time_ms)})"


class Provenance(NamedTuple):
    northbound: Copy
    southbound: Copy | None
    """None if the flows were compiled in this process."""
    roots: tuple[nb.NBGlobal, sb.SBGlobal] | None = None
    """The zone's own global rows, if the network has those of several zones."""

    @property
    def may_differ(self) -> bool:
        """Whether the flows may not be those of the newest northbound state."""
        return self.southbound is not None or bool(self.northbound.tail)

    @property
    def is_live(self) -> bool:
        """Whether both databases are servers, between which ovn-northd should be at work."""
        return self.northbound.is_live and self.southbound is not None and self.southbound.is_live


def time_text(time_ms: int) -> str:
    """A time in UTC, with milliseconds because two copies may be that close."""
    from datetime import UTC, datetime

    seconds, milliseconds = divmod(time_ms, 1000)
    try:
        return f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%d %H:%M:%S}.{milliseconds:03} UTC"
    except ValueError, OverflowError, OSError:
        return "at an invalid time"
