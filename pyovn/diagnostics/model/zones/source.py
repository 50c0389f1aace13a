"""A copy of a northbound or southbound database that has not been loaded yet, and the order of several copies."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Protocol

from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.provenance import Copy
from pyovn.diagnostics.model.zones.outline import Outline, outline_of_store
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.storage.log import Contents
from pyovn.ovsdb.storage.position import Position, newest_member
from pyovn.schemas import sb


class Source(Protocol):
    """A northbound or southbound database. The methods raise `Unclear` if it is damaged."""

    name: str
    database: str
    """The name of its schema."""

    def position(self) -> Position: ...

    def committed_to(self, index: int) -> Source:
        """The same member of a cluster, given that its log is committed up to this entry."""

    def load(self) -> tuple[Local, Copy]:
        """The committed rows, and their origin."""

    def records(self) -> tuple[Database, Contents]:
        """The database in its own schema, and the committed records of its file."""

    def outline(self) -> Outline:
        """The outline of a northbound database."""

    def refers_to(self, uuids: Collection[str]) -> bool:
        """Whether a southbound database has a datapath for one of these northbound rows."""


class LoadedSource:
    """A `Source` whose rows are in memory. For a server, `time_ms` is the time at which they were read."""

    def __init__(self, name: str, database: str, store: Local, time_ms: int = 0) -> None:
        self.name = name
        self.database = database
        self._store = store
        self._time_ms = time_ms

    def position(self) -> Position:
        return Position(self._time_ms)

    def committed_to(self, index: int) -> Source:
        return self

    def load(self) -> tuple[Local, Copy]:
        return Local(self._store.database), Copy(self.name)

    def records(self) -> tuple[Database, Contents]:
        raise Unclear(f"{self.name} has no log that can be read here; name it without a directory or an archive")

    def outline(self) -> Outline:
        return outline_of_store(self._store)

    def refers_to(self, uuids: Collection[str]) -> bool:
        datapaths = self._store.rows(sb.DatapathBinding).values()
        return any(value in uuids for row in datapaths for value in row.external_ids.values())


def newest_first(copies: Sequence[Source]) -> list[Source]:
    """Sort the copies of one database: the members of a cluster by their logs, and anything else by the time of its
    last change. Equal copies keep their order.
    """
    clusters: dict[object, list[Source]] = {}
    for number, copy in enumerate(copies):
        clusters.setdefault(copy.position().cluster or number, []).append(copy)
    groups = list(map(_members_in_order, clusters.values()))
    groups.sort(key=lambda members: members[0].position().time_ms, reverse=True)
    return [member for members in groups for member in members]


def _members_in_order(members: Sequence[Source]) -> list[Source]:
    left = {number: member.position() for number, member in enumerate(members)}
    ordered = []
    while left:
        number, committed = newest_member(left)
        member = members[number]
        ordered.append(member if left.pop(number).committed == committed else member.committed_to(committed))
    return ordered
