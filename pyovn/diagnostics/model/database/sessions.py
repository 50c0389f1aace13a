"""The hosts that are connected to the southbound server, as a row that a `Fetch` returns. A file has no such row."""

from __future__ import annotations

from pyovn.ovsdb.row import Table


class Sessions(Table, table="_Sessions", root=True):
    """The state of a running southbound server. Only pyovn's server tells its sessions."""

    hosts: tuple[str, ...]
    """The names of the chassis that have a session."""
    is_complete: bool
    """Whether no other chassis is connected, for example through a relay."""
    time_ms: int
    """The time of the question, in milliseconds since 1970; 0 if it is not known."""
