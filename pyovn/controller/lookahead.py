"""Asks the southbound server which datapaths and datapath groups a new port leads to, so that their rows can be
requested together.

A new network then takes three round trips: one for the port and this search, one for the datapaths' rows, and one for
the address sets and port groups that their flows name. A server that lacks the extension needs a round trip for each
link on the way (`select_search.py`).

The rows that the search returns are *hints*. Only the engine that computes the monitor conditions sees them, and only
until the next change of conditions is answered. So a wrong or missing hint costs time, but changes no flow.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import msgspec

from pyovn.controller.binding.local_datapaths import is_local
from pyovn.controller.facts import Fact
from pyovn.controller.needs import LINK_TYPES, MANY, Clause
from pyovn.controller.select_search import SelectSearch
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.data.value import from_json
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.protocol.jsonrpc import Reply
from pyovn.ovsdb.protocol.lookahead import METHOD, Lookup, Search, Source
from pyovn.ovsdb.row import Table, defaults_of, make, table_schema
from pyovn.ovsdb.store import Store
from pyovn.query import Engine
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions

PORTS = sb.PortBinding.__table__
GROUPS = sb.LogicalDPGroup.__table__

GATEWAY_OPTIONS = (str(PortOptions.chassis_redirect_port), str(PortOptions.l3gateway_chassis))
"""The search does not enter a datapath through a port with one of these options, because other tenants' routers are
behind them.
"""

_DATAPATH = Source(PORTS, "datapath", unless=tuple(("options", option) for option in GATEWAY_OPTIONS))
_NAMES = tuple(
    Source(PORTS, "options", str(option)) for option in (PortOptions.peer, PortOptions.chassis_redirect_port)
)
LOOKUPS = (
    Lookup(PORTS, "logical_port", _NAMES),
    Lookup(PORTS, "parent_port"),
    Lookup(PORTS, "ha_chassis_group"),
    Lookup(PORTS, "datapath", (_DATAPATH,), only=("type", LINK_TYPES)),
    Lookup(GROUPS, "datapaths", (_DATAPATH,)),
)
_NUMBERS = {(lookup.table, lookup.column): number for number, lookup in enumerate(LOOKUPS)}

COLUMNS: dict[type[Table], tuple[str, ...]] = {
    sb.PortBinding: ("logical_port", "type", "datapath", "options", "parent_port", "ha_chassis_group"),
    sb.LogicalDPGroup: ("datapaths",),
}
"""The columns that decide which datapaths are local."""


class Lookahead:
    """Sends the searches, and adds their results to `db` and removes them again."""

    def __init__(self, store: Store, db: Engine) -> None:
        self._store = store
        self._db = db
        self._received: list[Table] = []
        self._hints: dict[tuple[type[Table], str], Table] = {}
        """The hints that are in the engine, by `_identity`."""
        self._explored: set[str] = set()
        """The datapaths that the last search has entered."""
        self.is_refused = False
        """Whether the server that answered last lacks the extension, as upstream's does."""
        self.searches = 0
        """The number of requests that were sent."""
        self._selects: SelectSearch | None = None
        self._asked_in = -1
        """The number of the connection on which the last search was sent."""

    def test_server(self) -> None:
        """Find out whether the server of this connection has the extension, unless that is known."""
        store = self._store
        if isinstance(store, Replica) and store.connected and store.epoch != self._asked_in:
            self._search(store, Search((), (), {}, MANY))

    def ask(self, clauses: Iterable[Clause]) -> None:
        """Search from the monitor clauses that are about to be sent."""
        store = self._store
        if not isinstance(store, Replica) or not store.connected:
            return
        unexplored = filter(self._is_unexplored, clauses)
        starts = sorted((_NUMBERS[clause.table.__table__, clause.column], str(clause.value)) for clause in unexplored)
        if not starts:
            return

        columns = {table.__table__: names for table, names in COLUMNS.items()}
        search = Search(LOOKUPS, tuple(starts), columns, MANY)
        if self.is_refused and store.epoch == self._asked_in:
            self._selects = SelectSearch(store, search, self._is_worth_a_select)
            self.searches += self._selects.steps
        else:
            self._search(store, search)

    def _is_worth_a_select(self, lookup: Lookup, value: str) -> bool:
        """Whether a lookup is likely to find rows that the host neither has nor has asked for."""
        if lookup.column == "logical_port":
            return not self._db.find(sb.PortBinding, "logical_port", value)
        if lookup.column in ("datapath", "datapaths"):
            return value not in self._store.rows(sb.DatapathBinding) or not is_local(self._db, value)
        # Few ports have nested ones.
        return lookup.column != "parent_port"

    def advance(self) -> bool:
        """Continue a search by selects; returns whether none is in progress any more."""
        selects = self._selects
        if selects is None:
            return True
        steps = selects.steps
        selects.advance()
        self.searches += selects.steps - steps
        if selects.is_done:
            self._received = list(selects.rows.values())
            self._selects = None
        return selects.is_done

    def _search(self, store: Replica, search: Search) -> None:
        self._asked_in = store.epoch
        self.searches += 1
        store.forward(METHOD, [store.name, msgspec.to_builtins(search)], self._receive)

    def _is_unexplored(self, clause: Clause) -> bool:
        if (clause.table.__table__, clause.column) not in _NUMBERS or clause.value in self._explored:
            return False
        return clause.column != "logical_port" or not self._db.find(sb.PortBinding, "logical_port", clause.value)

    def _receive(self, reply: Reply) -> None:
        if not self._store.connected:
            return
        self.is_refused = False
        try:
            tables = msgspec.convert(reply.result, dict[str, dict[str, dict[str, Any]]])
            self._received = [row for table in COLUMNS for row in _decode_rows(table, tables.get(table.__table__, {}))]
        except msgspec.ValidationError, OvsdbError:
            self.is_refused = True

    def add_hints(self) -> None:
        """Add the rows of the last search that the replica lacks."""
        rows, self._received = self._received, []
        for row in rows:
            is_known = row.uuid in self._store.rows(type(row))
            if isinstance(row, sb.PortBinding):
                is_known = is_known or bool(self._db.find(sb.PortBinding, "logical_port", row.logical_port))
                if row.options.keys().isdisjoint(GATEWAY_OPTIONS):
                    self._explored.add(row.datapath)
            if not is_known:
                self._hints[_identity(row)] = row
        self._db.feed(Fact(type(row), row.uuid, None, row) for row in self._hints.values())

    def supersede(self, changes: list[Change]) -> None:
        """Remove the hints for rows that have arrived, so that a port that was created again never exists twice."""
        if not self._hints:
            return
        arrived = [_identity(change.new) for change in changes if change.new is not None and change.table in COLUMNS]
        superseded = [self._hints.pop(identity) for identity in arrived if identity in self._hints]
        self._remove(superseded)

    def drop_hints(self) -> bool:
        """Remove all hints; returns whether there were any."""
        hints = list(self._hints.values())
        self._hints = {}
        self._explored = set()
        self._remove(hints)
        return bool(hints)

    def _remove(self, hints: list[Table]) -> None:
        """Remove hints from the engine, unless the real rows have already replaced them."""
        remaining = [row for row in hints if self._db.get(type(row), row.uuid) is row]
        self._db.feed([Fact(type(row), row.uuid, row, None) for row in remaining])


def _identity(row: Table) -> tuple[type[Table], str]:
    """The key by which a hint and its real row are recognized as the same."""
    if isinstance(row, sb.PortBinding):
        return type(row), row.logical_port
    return type(row), row.uuid


def _decode_rows(table: type[Table], encoded: dict[str, dict[str, Any]]) -> Iterable[Table]:
    defaults = defaults_of(table)
    columns = table_schema(table).columns
    for uuid, row in encoded.items():
        values = {name: from_json(columns[name].type, row.get(name)) for name in COLUMNS[table]}
        yield make(table, uuid, (defaults | values).values())
