"""The logical flows of datapaths.

Flows are fetched and cached for each datapath and each datapath group (their owner), so a group's flows are stored
once.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import lru_cache, partial
from operator import itemgetter
from typing import NamedTuple

from pyovn.diagnostics.engine.reach.conjuncts import KEPT, port_group_of
from pyovn.diagnostics.engine.reach.flow_index import FlowIndex
from pyovn.diagnostics.engine.reach.registers import Term, guard_of, loads_of
from pyovn.diagnostics.engine.reach.space import Box
from pyovn.diagnostics.engine.reach.values import Bits
from pyovn.diagnostics.model.database.memory import RowListCache
from pyovn.diagnostics.model.database.rows import FetchedRows, RowChange
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.packet import slot
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import FlowIds

type TableId = tuple[str, int]
"""A pipeline and the number of a table in it."""
BEFORE_TABLES: TableId = "ingress", -1
"""The place of packets that have not entered their first datapath yet."""

COLUMNS = ("_uuid", "pipeline", "table_id", "priority", "match", "actions")
_DROPS = re.compile(r"\bdrop\b|reject \{|reg8\[1[78]\] = 1")
"""Matches actions that drop or reject a packet, or that record such an ACL verdict."""
LARGE = 32
"""A datapath or datapath group with more flows than this in one table keeps its own `FlowIndex`. Smaller sets of flows
are merged into one index.
"""


def precedence(flow: sb.LogicalFlow) -> tuple[int, bool, str, str]:
    """The sort key for trying flows.

    OVN leaves the order of equal priorities undefined; here, a flow that drops comes first.
    """
    return -flow.priority, lets_pass(flow.actions), flow.match, flow.actions


@lru_cache(maxsize=KEPT)
def lets_pass(actions: str) -> bool:
    """Whether actions neither drop nor reject a packet."""
    return not _DROPS.search(actions)


class PossibleFlows(NamedTuple):
    """The flows of a table that remain possible for packets with certain register values."""

    flows: list[sb.LogicalFlow]
    """The unindexed flows that the packets may match, by precedence."""
    loads: tuple[Term, ...] | None
    """The register writes of the first flow, if all packets match that flow and it only sets registers;
    otherwise None.
    """
    by_group: dict[int, dict[str, list[sb.LogicalFlow]]]
    """Further flows, which apply only to members of a port group. Keyed by the index of the field `inport` or
    `outport`, then by group name.
    """


type GroupsOf = Callable[[int, Mapping[str, list[sb.LogicalFlow]]], Iterable[str]]
"""Given the index of the field `inport` or `outport` and the flows of each port group, returns the groups that may
contain that port for the packets being traced.
"""


class LogicalTable:
    """One logical table, shared by the datapaths that have the same flows in it.

    Flows for specific addresses and ports are indexed.
    """

    __slots__ = ("_guarded", "_indexes", "_listed", "_parts", "_possible", "_top", "is_idle", "stage_name")

    def __init__(self, parts: list[FlowIndex]) -> None:
        self._parts = parts
        small = [part for part in parts if len(part.flows) <= LARGE]
        merged = (
            small[0]
            if len(small) == 1
            else FlowIndex({uuid: flow for part in small for uuid, flow in part.flows.items()})
        )
        indexes = [*(part for part in parts if len(part.flows) > LARGE), merged]
        flows = sorted((flow for index in indexes for flow in index.unkeyed()), key=precedence)
        self._listed = [(flow, guard_of(flow.match)) for flow in flows]
        self._indexes = [index for index in indexes if index.top >= 0]
        self._top = max(index.top for index in indexes)
        self._guarded = itemgetter(slot.ETH_TYPE, *{at for _, guard in self._listed for at, _, _ in guard.terms})
        self._possible: dict[object, PossibleFlows] = {}
        self.is_idle = not self._indexes and [(flow.match, flow.actions) for flow in flows[:1]] == [("1", "next;")]
        """Whether the table only passes all packets to the next one."""
        self.stage_name: str | None = None
        """Caches the result of `LogicalTables.stage_name`."""

    def possible_flows(self, fields: list[Bits]) -> PossibleFlows:
        """The flows that are possible with these register values. The result is cached."""
        key = self._guarded(fields)
        return self._possible.get(key) or self._possible.setdefault(key, self._look(fields))

    def _look(self, fields: list[Bits]) -> PossibleFlows:
        flows: list[sb.LogicalFlow] = []
        all_match_first = False
        for flow, guard in self._listed:
            verdict = guard.verdict(fields)
            if verdict is False:
                continue
            if not flows:
                all_match_first = bool(verdict)
            flows.append(flow)

        next_priority = max(self._top, flows[1].priority if len(flows) > 1 else -1)
        loads = None
        if all_match_first and flows[0].priority > next_priority:
            loads = loads_of(flows[0].actions)

        for_all_ports = []
        by_group: dict[int, dict[str, list[sb.LogicalFlow]]] = {}
        for flow in flows:
            if group := port_group_of(flow.match):
                field, name = group
                by_group.setdefault(field, {}).setdefault(name, []).append(flow)
            else:
                for_all_ports.append(flow)
        return PossibleFlows(for_all_ports, loads, by_group)

    def candidates(
        self,
        fields: list[Bits],
        boxes: list[Box],
        name_of: Callable[[int], str],
        groups_of: GroupsOf = lambda at, flows: flows,
    ) -> list[sb.LogicalFlow]:
        """The flows that some of these packets may match, by precedence.

        `name_of` returns the name of a port number.
        """
        listed, _, by_group = self.possible_flows(fields)
        if not self._indexes and not by_group:
            return listed
        keyed = [flow for index in self._indexes for flow in index.candidates(fields, boxes, name_of)]
        for at, flows in by_group.items():
            keyed += (flow for name in groups_of(at, flows) for flow in flows[name])
        return sorted(keyed + listed, key=precedence) if keyed else listed

    def all_flows(self) -> Iterator[sb.LogicalFlow]:
        return (flow for part in self._parts for flow in part.flows.values())

    def any_uuid(self) -> str:
        """The uuid of one of the flows; empty if there is none."""
        return next((uuid for part in self._parts for uuid in part.flows), "")


class LogicalTables:
    """A cache of the logical tables of the datapaths that packets have reached."""

    def __init__(self, southbound: FetchedRows, kept: RowListCache) -> None:
        self._southbound = southbound
        self._kept = kept
        self._flows: dict[str, dict[TableId, FlowIndex]] = {}
        """The flow indexes of each datapath or datapath group, by table."""
        self._owners: dict[str, set[str]] = {}
        self._parts: dict[str, dict[TableId, list[FlowIndex]]] = {}
        """For each datapath, `_owners` has the datapath itself and its groups, and `_parts` has their flow indexes by
        table.
        """
        self._tables: dict[tuple[str, TableId], LogicalTable] = {}
        self._shared: dict[frozenset[FlowIndex], LogicalTable] = {}
        """The tables, keyed by their flow indexes, so that switches with equal flows share one table."""

    def table(self, place: tuple[str, TableId]) -> LogicalTable:
        """The table for a (datapath, table id) pair. Its flows are fetched on first use."""
        logical_table = self._tables.get(place)
        if logical_table is None:
            datapath, table_id = place
            parts_by_table = self._parts.get(datapath) or self._parts_of(datapath)
            parts = parts_by_table.get(table_id, [])
            key = frozenset(parts)
            logical_table = self._shared.get(key) or LogicalTable(parts)
            self._shared[key] = logical_table
            self._tables[place] = logical_table
        return logical_table

    def stage_name(self, table: LogicalTable) -> str:
        """The name of a table's stage, which is fetched on first use; empty if the table has no flows."""
        if table.stage_name is None:
            uuid = table.any_uuid()
            rows = (
                self._southbound.fetch(sb.LogicalFlow, [["_uuid", "==", ["uuid", uuid]]], ("_uuid", "external_ids"))[0]
                if uuid
                else []
            )
            table.stage_name = FlowIds.stage_name(rows[0].external_ids) if rows else ""
        return table.stage_name

    def by_stage(self, datapath: str) -> list[tuple[str, list[sb.LogicalFlow]]]:
        """The flows of each table of a datapath, with the name of its stage."""
        parts = self._parts.get(datapath) or self._parts_of(datapath)
        tables = [[flow for part in some for flow in part.flows.values()] for some in parts.values()]
        tables = [flows for flows in tables if flows]
        conditions = [["_uuid", "==", ["uuid", flows[0].uuid]] for flows in tables]
        examples = self._southbound.fetch(sb.LogicalFlow, conditions, ("_uuid", "external_ids")) if conditions else []
        return [(FlowIds.stage_name(rows[0].external_ids), flows) for rows, flows in zip(examples, tables) if rows]

    def _parts_of(self, datapath: str) -> dict[TableId, list[FlowIndex]]:
        if datapath not in self._owners:
            groups = self._southbound.prefetch(sb.LogicalDPGroup, "datapaths", [datapath], columns="").found.get(
                datapath, {}
            )
            self._fetch("logical_datapath", [datapath])
            self._fetch("logical_dp_group", groups)
            self._owners[datapath] = {datapath, *groups}
        parts = self._parts[datapath] = {}
        for owner in self._owners[datapath]:
            for table, part in self._flows[owner].items():
                parts.setdefault(table, []).append(part)
        return parts

    def _fetch(self, column: str, owners: Iterable[str]) -> None:
        missing = [owner for owner in owners if owner not in self._flows]
        conditions = [[column, "==", ["uuid", owner]] for owner in missing]
        for owner, flows in zip(
            missing, self._southbound.fetch(sb.LogicalFlow, conditions, COLUMNS) if missing else ()
        ):
            self._flows[owner] = self._kept.get(owner, flows, partial(_by_table, flows))

    def take(self, changes: list[RowChange]) -> list[tuple[str, sb.LogicalFlow]]:
        """Apply the changes of one transaction.

        Returns each flow that a cached datapath has gained or lost, with the datapath.
        """
        flows = [(old, new) for table, old, new in changes if table is sb.LogicalFlow]
        groups = [(old, new) for table, old, new in changes if table is sb.LogicalDPGroup]
        lost = [each for old, _ in flows if old for each in self._put(old, None)]
        lost += [each for old, new in groups if old for each in self._leave(old, new)]
        for old, new in groups:
            if old and not new:
                self._flows.pop(old.uuid, None)
            elif new and not old:
                self._flows.setdefault(new.uuid, {})
        gained = [each for _, new in groups if new for each in self._join(new)]
        gained += [each for _, new in flows if new for each in self._put(new, new)]
        for datapath, flow in lost + gained:
            self._tables.pop((datapath, (flow.pipeline, flow.table_id)), None)
            self._parts.pop(datapath, None)
            self._shared.clear()
        # Report only real changes: a flow that has moved between a datapath and a datapath group, or between two
        # groups, is unchanged for the datapaths that have it both before and after.
        before = _by_contents(lost)
        after = _by_contents(gained)
        return [before.get(key) or after[key] for key in before.keys() ^ after.keys()]

    def _put(self, flow: sb.LogicalFlow, new: sb.LogicalFlow | None) -> list[tuple[str, sb.LogicalFlow]]:
        owner = flow.logical_datapath or flow.logical_dp_group
        if owner not in self._flows:
            return []
        self._flows[owner].setdefault((flow.pipeline, flow.table_id), FlowIndex({})).put(flow.uuid, new)
        return [(datapath, flow) for datapath, owners in self._owners.items() if owner in owners]

    def _leave(self, old: sb.LogicalDPGroup, new: sb.LogicalDPGroup | None) -> Iterator[tuple[str, sb.LogicalFlow]]:
        staying = set(new.datapaths if new else ())
        for datapath in old.datapaths:
            if datapath not in staying and old.uuid in self._owners.get(datapath, ()):
                self._owners[datapath].remove(old.uuid)
                yield from self._all(datapath, old.uuid)

    def _join(self, new: sb.LogicalDPGroup) -> Iterator[tuple[str, sb.LogicalFlow]]:
        for datapath in new.datapaths:
            if datapath in self._owners and new.uuid not in self._owners[datapath]:
                self._fetch("logical_dp_group", [new.uuid])
                self._owners[datapath].add(new.uuid)
                yield from self._all(datapath, new.uuid)

    def _all(self, datapath: str, owner: str) -> list[tuple[str, sb.LogicalFlow]]:
        return [(datapath, flow) for index in self._flows[owner].values() for flow in index.flows.values()]


def _by_contents(flows: list[tuple[str, sb.LogicalFlow]]) -> dict[tuple[object, ...], tuple[str, sb.LogicalFlow]]:
    """Key pairs of a datapath and a flow by everything but the flow's owner."""
    found: dict[tuple[object, ...], tuple[str, sb.LogicalFlow]] = {}
    for datapath, flow in flows:
        key = datapath, flow.uuid, flow.pipeline, flow.table_id, flow.priority, flow.match, flow.actions
        found[key] = datapath, flow
    return found


def _by_table(flows: list[sb.LogicalFlow]) -> dict[TableId, FlowIndex]:
    tables: dict[TableId, dict[str, sb.LogicalFlow]] = {}
    for flow in flows:
        tables.setdefault((flow.pipeline, flow.table_id), {})[flow.uuid] = flow
    return {table: FlowIndex(some) for table, some in tables.items()}


def tables_in(network: ReadNetwork) -> LogicalTables:
    if network.tables is None:
        network.tables = LogicalTables(network.southbound, network.indexes)
    tables: LogicalTables = network.tables
    return tables
