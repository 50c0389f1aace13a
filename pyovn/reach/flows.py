"""The logical flows of datapaths. They are fetched and kept by their home, a datapath or a group of datapaths, so shared ones only once."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from functools import partial
from typing import TypeAlias

from pyovn.reach.flow_index import FEW, FlowIndex
from pyovn.reach.memory import KeptFromRows
from pyovn.reach.rows import FetchedRows, RowChange, only
from pyovn.trace.network import Row, as_list

TableId: TypeAlias = tuple[str, int]
"""A pipeline and the number of a table in it."""

COLUMNS = ("_uuid", "pipeline", "table_id", "priority", "match", "actions")
_DROPS = re.compile(r"\bdrop\b|reject \{|reg8\[1[78]\] = 1")
"""Actions that drop or reject, or note that as an ACL's verdict."""
LARGE = 32
"""More flows than this in a table of a home have an index of their own, which datapaths share."""


def precedence(flow: Row) -> tuple[int, bool, str]:
    """Sorts flows as they are tried. Which of two with the same priority applies is undefined: here one that drops."""
    return -flow["priority"], not _DROPS.search(flow["actions"]), flow["match"]


class LogicalTable:
    """The flows of one table of one datapath: a few in order, or many in indexes."""

    __slots__ = ("few", "indexes", "is_idle")

    def __init__(self, parts: list[FlowIndex]) -> None:
        rest: dict[str, Row] = {}
        for part in parts:
            rest |= part.flows if len(part.flows) <= LARGE else {}
        self.indexes = [part for part in parts if len(part.flows) > LARGE] + ([FlowIndex(rest)] if len(rest) > FEW else [])
        self.few = [] if len(rest) > FEW else sorted(rest.values(), key=precedence)
        self.is_idle = not self.indexes and [(flow["match"], flow["actions"]) for flow in self.few[:1]] == [("1", "next;")]
        """Whether all packets just go on to the next table."""

    def any_uuid(self) -> str:
        """The uuid of one of the flows; empty if there is none."""
        return str(self.few[0]["_uuid"]) if self.few else next((uuid for index in self.indexes for uuid in index.flows), "")


class LogicalTables:
    """The tables of all datapaths that packets have come to."""

    def __init__(self, southbound: FetchedRows, kept: KeptFromRows) -> None:
        self._southbound, self._kept = southbound, kept
        self._flows: dict[str, dict[TableId, FlowIndex]] = {}
        """By home."""
        self._homes: dict[str, set[str]] = {}
        """By datapath."""
        self._tables: dict[tuple[str, TableId], LogicalTable] = {}

    def table(self, datapath: str, table: TableId) -> LogicalTable:
        """One table of a datapath."""
        found = self._tables.get((datapath, table))
        if found is None:
            parts = [part for home in self._homes_of(datapath) if (part := self._flows[home].get(table))]
            found = self._tables[datapath, table] = LogicalTable(parts)
        return found

    def _homes_of(self, datapath: str) -> set[str]:
        if datapath not in self._homes:
            groups = self._southbound.prefetch("Logical_DP_Group", "datapaths", [datapath], columns="").found.get(datapath, {})
            self._fetch("logical_datapath", [datapath])
            self._fetch("logical_dp_group", groups)
            self._homes[datapath] = {datapath, *groups}
        return self._homes[datapath]

    def _fetch(self, column: str, homes: Iterable[str]) -> None:
        missing = [home for home in homes if home not in self._flows]
        conditions = [[column, "==", ["uuid", home]] for home in missing]
        for home, flows in zip(missing, self._southbound.fetch("Logical_Flow", conditions, COLUMNS) if missing else ()):
            self._flows[home] = self._kept.get(home, flows, partial(_by_table, flows))

    def take(self, changes: list[RowChange]) -> list[tuple[str, Row]]:
        """Follow the changes of one transaction; returns the flows that known datapaths have gained or lost, with the datapath."""
        flows = [(old, new) for table, old, new in changes if table == "Logical_Flow"]
        groups = [(old, new) for table, old, new in changes if table == "Logical_DP_Group"]
        lost = [each for old, _ in flows if old for each in self._put(old, None)]
        lost += [each for old, new in groups if old for each in self._leave(old, new)]
        for old, new in groups:
            if old and not new:
                self._flows.pop(old["_uuid"], None)
            elif new and not old:
                self._flows.setdefault(new["_uuid"], {})
        gained = [each for _, new in groups if new for each in self._join(new)]
        gained += [each for _, new in flows if new for each in self._put(new, new)]
        for datapath, flow in lost + gained:
            self._tables.pop((datapath, (flow["pipeline"], flow["table_id"])), None)
        # A flow that has only moved to another home is no news for the datapaths of both.
        before, after = ({(datapath, *map(flow.get, COLUMNS)): (datapath, flow) for datapath, flow in some} for some in (lost, gained))
        return [before.get(key) or after[key] for key in before.keys() ^ after.keys()]

    def _put(self, flow: Row, new: Row | None) -> list[tuple[str, Row]]:
        home = only(flow["logical_datapath"]) or only(flow["logical_dp_group"])
        if home not in self._flows:
            return []
        self._flows[home].setdefault((flow["pipeline"], flow["table_id"]), FlowIndex({})).put(flow["_uuid"], new)
        return [(datapath, flow) for datapath, homes in self._homes.items() if home in homes]

    def _leave(self, old: Row, new: Row | None) -> Iterator[tuple[str, Row]]:
        staying = set(as_list(new["datapaths"]) if new else ())
        for datapath in as_list(old["datapaths"]):
            if datapath not in staying and old["_uuid"] in self._homes.get(datapath, ()):
                self._homes[datapath].remove(old["_uuid"])
                yield from self._all(datapath, old["_uuid"])

    def _join(self, new: Row) -> Iterator[tuple[str, Row]]:
        for datapath in as_list(new["datapaths"]):
            if datapath in self._homes and new["_uuid"] not in self._homes[datapath]:
                self._fetch("logical_dp_group", [new["_uuid"]])
                self._homes[datapath].add(new["_uuid"])
                yield from self._all(datapath, new["_uuid"])

    def _all(self, datapath: str, home: str) -> list[tuple[str, Row]]:
        return [(datapath, flow) for index in self._flows[home].values() for flow in index.flows.values()]


def _by_table(flows: list[Row]) -> dict[TableId, FlowIndex]:
    tables: dict[TableId, dict[str, Row]] = {}
    for flow in flows:
        tables.setdefault((flow["pipeline"], flow["table_id"]), {})[flow["_uuid"]] = flow
    return {table: FlowIndex(some) for table, some in tables.items()}
