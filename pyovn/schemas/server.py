"""OVSDB schema _Server: the status of the databases that a server offers.

Tables are classes, columns are attributes, and their docstrings are the entries in the manual.
"""

from __future__ import annotations

from typing import Annotated, Any

from pyovn.ovsdb.row import OneOf, Ref, Table

SCHEMA = "_Server"
VERSION = "1.2.0"
CKSUM = "3009684573 744"


class Database(Table, table="Database", root=True):
    """A database that the server offers."""

    name: str
    """The name of the database."""

    model: Annotated[str, OneOf("clustered", "relay", "standalone")]
    """The service model: `standalone`, `clustered` or `relay`."""

    connected: bool
    """Whether the database is usable: a relay is connected to its source, a cluster member to its cluster."""

    leader: bool
    """Whether this server is the cluster's leader; true for a standalone database."""

    schema: str | None
    """The database's schema as JSON, once it is known."""

    cid: Ref[Any] | None
    """The cluster's id."""

    sid: Ref[Any] | None
    """This member's id in the cluster."""

    index: int | None
    """The index of the last entry of the cluster's log that this member has applied."""
