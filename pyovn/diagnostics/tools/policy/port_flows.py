"""Compiles the logical flows of ports by datapath, when they are read or may change. They are most of a network's
flows.

The ovn-northd of a copy writes all other flows to its southbound database. These are kept beside it, without datapath
groups.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple, cast

from pyovn.diagnostics.model.database.fetch import Fetch, selector
from pyovn.northd import topology
from pyovn.northd.allotments import Fed
from pyovn.northd.contents import flows_of_ports
from pyovn.northd.flow import Flow
from pyovn.northd.northd import Northd
from pyovn.northd.southbound.flow_table import Identity, identity_of, tags_column
from pyovn.northd.southbound.reconcile import uuid_of_text
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.data.plain import plain
from pyovn.ovsdb.row import Table
from pyovn.query import Engine, each
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import FlowIds


class Needed(NamedTuple):
    """A row of the query engine for each switch or router whose ports are compiled."""

    uuid: str


def _switch_ports(db: Engine, ref: str) -> tuple[str, ...]:
    row = db.get(nb.LogicalSwitch, ref)
    if not row:
        return ()
    # A port that is in two switches or routers has its flows in only one of them.
    ports = (topology.switch_port(db, uuid) for uuid in row.ports)
    return tuple(port.uuid for port in ports if port and port.switch == ref)


def _router_ports(db: Engine, ref: str) -> tuple[str, ...]:
    row = db.get(nb.LogicalRouter, ref)
    if not row:
        return ()
    ports = (topology.router_port(db, uuid) for uuid in row.ports)
    return tuple(port.uuid for port in ports if port and port.router == ref)


_FLOWS = flows_of_ports(each((Needed, _switch_ports)), each((Needed, _router_ports)))


class PortFlows:
    """The flows that a compiler leaves out. Call `before` and `after` around each of its ticks."""

    def __init__(self, compiler: Northd) -> None:
        self._compiler = compiler
        self._reconciler = compiler.compile().reconciler
        self._needed: set[str] = set()
        """The northbound UUIDs of the switches and routers that have been compiled."""
        self._needs_all = False
        self._flows: dict[str, dict[Identity, list[Flow]]] = {}
        """For each of them, its flows, once for each port that yields them."""
        self._datapaths: dict[str, str] = {}
        """The southbound UUID that each of them has had while it had flows."""
        self._rows: dict[str, dict[Identity, sb.LogicalFlow]] = {}
        """The rows of those that have been read or changed."""
        self._by_uuid: dict[str, sb.LogicalFlow] = {}

    def before(self, changes: Sequence[Change]) -> None:
        """Compile the datapaths whose flows some changes may alter. The compiler must not have read these yet."""
        if all(map(_is_of_acls, changes)):
            self._need(switch for change in changes for switch in _switches_with_acls(self._compiler.db, change))
        else:
            self._need_all()

    def after(self) -> list[Change]:
        """The changes of flows since the call of `before`."""
        self._reconciler = self._compiler.compile().reconciler
        if self._needs_all:
            self._feed(self._all_datapaths())
        gained, lost = self._compiler.db.take(_FLOWS)
        touched = dict.fromkeys((cast("str", where), identity_of(flow)) for where, flow in (*lost, *gained))
        for owner, _ in touched:
            self._rows_of(owner)
        for where, flow in gained:
            self._add(cast("str", where), flow)
        for where, flow in lost:
            self._flows[cast("str", where)][identity_of(flow)].remove(flow)
        changes = (self._update_row(owner, identity) for owner, identity in touched)
        return [change for change in changes if change.old is not change.new]

    def is_compiled(self, datapath: str) -> bool:
        """Whether the flows of a southbound datapath can be read without compiling."""
        return self._needs_all or self._reconciler.key_of(datapath) in self._needed

    def all_rows(self) -> list[sb.LogicalFlow]:
        self._need(self._all_datapaths())
        return [row for owner in list(self._flows) for row in self._rows_of(owner).values()]

    def added_to(self, southbound: Fetch) -> Fetch:
        """The compiler's southbound database with these flows."""

        def fetch[T: Table](table: type[T], conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[T]]:
            results = southbound(table, conditions, columns)
            if table is not sb.LogicalFlow:
                return results
            return [rows + cast("list[T]", self._select(condition)) for condition, rows in zip(conditions, results)]

        return fetch

    def _select(self, condition: list[Any]) -> list[sb.LogicalFlow]:
        value: Any = plain(condition[2]) if condition else None
        column = condition[0] if isinstance(value, str) else ""
        if column == "logical_dp_group":
            return []
        if column == "_uuid":
            return [self._by_uuid[value]] if value in self._by_uuid else []
        if column == "logical_datapath":
            owner = str(self._reconciler.key_of(value))
            self._need([owner])
            return list(self._rows_of(owner).values()) if self._datapaths.get(owner) == value else []
        return list(filter(selector(condition), self.all_rows()))

    def _all_datapaths(self) -> list[str]:
        db = self._compiler.db
        return [*db.every(nb.LogicalSwitch), *db.every(nb.LogicalRouter)]

    def _need_all(self) -> None:
        if not self._needs_all:
            self._needs_all = True
            self._need(self._all_datapaths())

    def _need(self, owners: Iterable[str]) -> None:
        if self._feed(owners):
            for where, flow in self._compiler.db.take(_FLOWS).gained:
                self._add(cast("str", where), flow)

    def _feed(self, owners: Iterable[str]) -> bool:
        """Tell the query engine about these switches and routers. Returns whether any is new."""
        new = [owner for owner in dict.fromkeys(owners) if owner not in self._needed]
        self._needed.update(new)
        self._compiler.db.feed([Fed(Needed, owner, None, Needed(owner)) for owner in new])
        return bool(new)

    def _add(self, owner: str, flow: Flow) -> None:
        if not self._flows.get(owner):
            self._flows[owner] = {}
            self._datapaths[owner] = self._reconciler.datapath(owner)
        self._flows[owner].setdefault(identity_of(flow), []).append(flow)

    def _rows_of(self, owner: str) -> dict[Identity, sb.LogicalFlow]:
        if owner not in self._rows:
            self._rows[owner] = {}
            for identity in list(self._flows.get(owner, ())):
                self._update_row(owner, identity)
        return self._rows[owner]

    def _update_row(self, owner: str, identity: Identity) -> Change:
        old = self._rows[owner].get(identity)
        uuid = old.uuid if old else uuid_of_text(f"Logical_Flow {owner} {identity[0].stage_name} {identity[1:]}")
        flows = self._flows[owner][identity]
        if not flows:
            del self._flows[owner][identity]
            self._rows[owner].pop(identity, None)
            self._by_uuid.pop(uuid, None)
            return Change(sb.LogicalFlow, uuid, old, None)
        if old and any(FlowIds.stage_hint(old.external_ids) == flow.hint[:8] for flow in flows):
            return Change(sb.LogicalFlow, uuid, old, old)
        new = _row(uuid, self._datapaths[owner], min(flows, key=lambda flow: flow.hint))
        self._rows[owner][identity] = new
        self._by_uuid[uuid] = new
        return Change(sb.LogicalFlow, uuid, old, new)


def _row(uuid: str, datapath: str, flow: Flow) -> sb.LogicalFlow:
    ids = {str(FlowIds.source): flow.source, str(FlowIds.stage_name): flow.stage.stage_name}
    if flow.hint:
        ids[str(FlowIds.stage_hint)] = flow.hint[:8]
    columns: dict[str, Any] = {
        "logical_datapath": datapath,
        "pipeline": flow.stage.pipeline,
        "table_id": flow.stage.number,
    }
    columns |= {
        "priority": flow.priority,
        "match": flow.match,
        "actions": flow.actions,
        "tags": tags_column(flow.port, flow.tags),
        "external_ids": ids,
    }
    return sb.LogicalFlow(uuid, **columns, controller_meter=flow.meter, flow_desc=flow.desc)


def _is_of_acls(change: Change) -> bool:
    """Whether a change concerns only ACLs.

    The ports of a switch depend on these only by the switch's own `acl_policy.Policy`.
    """
    rows: list[Any] = [row for row in (change.old, change.new) if row is not None]
    if change.table is nb.ACL:
        return not any(row.network_function_group for row in rows)
    if change.table not in (nb.LogicalSwitch, nb.PortGroup) or len(rows) < 2:
        return False
    return all(
        getattr(change.old, column) == getattr(change.new, column)
        for column in change.table.__columns__
        if column != "acls"
    )


def _switches_with_acls(db: Engine, change: Change) -> Iterator[str]:
    """The switches to which a changed ACL applies, or the ACLs of a changed switch or port group."""
    holders = [change.uuid]
    if change.table is nb.ACL:
        holders = [
            *db.referrers(nb.LogicalSwitch, "acls", change.uuid),
            *db.referrers(nb.PortGroup, "acls", change.uuid),
        ]
    for holder in holders:
        group = db.get(nb.PortGroup, holder)
        if group is None:
            yield holder
            continue
        for ref in group.ports:
            yield from db.referrers(nb.LogicalSwitch, "ports", ref)
