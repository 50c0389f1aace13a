"""OVSDB schema Local_Config: a database server's own remotes.

Tables are classes, columns are attributes, and the sentence below each is its entry in the manual.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ovsdb.row import EPHEMERAL, Range, Ref, Table

SCHEMA = "Local_Config"
VERSION = "1.0.0"
CKSUM = "2048726482 1858"


class Config(Table, table="Config", root=True, max_rows=1):
    """Global settings of the server, in one row."""

    connections: tuple[Ref[Connection], ...]
    """The connection methods of the database server."""


class Connection(Table, table="Connection", indexes=(("target",),)):
    """A connection method of the database server."""

    target: str
    """The connection method: `ptcp:PORT[:HOST]` or `pssl:…` to listen, `tcp:HOST:PORT` or `ssl:…` to connect."""

    max_backoff: Annotated[int, Range(1000, None)] | None
    """Maximum time between connection attempts, in milliseconds."""

    inactivity_probe: int | None
    """Idle time after which an inactivity probe is sent, in milliseconds; 0 disables probes."""

    read_only: bool
    """Whether clients of this connection may only read."""

    role: str
    """The role (RBAC_Role) of this connection's clients; empty for no restriction."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    is_connected: Annotated[bool, EPHEMERAL]
    """Whether at least one connection is established through this target."""

    status: Annotated[dict[str, str], EPHEMERAL]
    """The connection's status: its state, the seconds in that state, the last error, the bound port and the
    locks held.
    """
