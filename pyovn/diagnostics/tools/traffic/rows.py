"""The database rows that name the switch's flows."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cached_property
from typing import Any

from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.ovsdb.client.copy import Interest
from pyovn.ovsdb.operation import Condition
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import FlowIds, PortOptions

ACL_STAGES = ("ls_in_acl_eval", "ls_in_acl_after_lb_eval", "ls_out_acl_eval")
UNSNAT, DNAT, UNDNAT, SNAT = "lr_in_unsnat", "lr_in_dnat", "lr_out_undnat", "lr_out_snat"
BALANCER_STAGES = ("ls_in_lb", DNAT)
QOS_STAGES = ("ls_in_qos", "ls_out_qos", "ls_in_qos_meter", "ls_out_qos_meter")
"""Older releases of OVN have the last two."""
_STAGES = (*ACL_STAGES, UNSNAT, UNDNAT, SNAT, *BALANCER_STAGES, *QOS_STAGES)


def _columns(names: str) -> tuple[str, ...]:
    return tuple(names.split())


SOUTHBOUND_ROWS: dict[type[Table], Interest] = {
    sb.DatapathBinding: Interest(_columns("tunnel_key external_ids")),
    sb.LogicalDPGroup: Interest(_columns("datapaths")),
    sb.PortBinding: Interest(_columns("logical_port type datapath tunnel_key mac options external_ids")),
    sb.LoadBalancer: Interest(_columns("name vips protocol ls_datapath_group lr_datapath_group external_ids")),
    sb.LogicalFlow: Interest(
        _columns("logical_datapath logical_dp_group priority match actions tags external_ids"),
        tuple(Condition("external_ids", "includes", {str(FlowIds.stage_name): stage}) for stage in _STAGES),
    ),
}
NORTHBOUND_ROWS: dict[type[Table], Interest] = {
    nb.ACL: Interest(_columns("name direction priority match action tier options external_ids")),
    nb.LogicalSwitch: Interest(_columns("acls")),
    nb.LoadBalancer: Interest(_columns("name external_ids")),
}

Tables = Mapping[type[Table], Iterable[Any]]
"""The rows of each table."""


def fetch_tables(fetch: Fetch, interests: Mapping[type[Table], Interest]) -> Tables:
    """Read the rows once. Each condition is a request of its own, so that the server can serve others in between."""
    tables: dict[type[Table], list[Any]] = {}
    for table, interest in interests.items():
        columns = ["_uuid", *(interest.columns or ())]
        tables[table] = []
        for condition in map(_as_json, interest.where) if interest.where else [[]]:
            tables[table] += fetch(table, [condition], columns)[0]
    return tables


def _as_json(condition: Condition) -> list[Any]:
    pairs = [list(pair) for pair in condition.value.items()]
    return [condition.column, condition.function, ["map", pairs]]


def cookie_of(row: Table) -> int:
    """The cookie of the OpenFlow flows that come from a southbound row."""
    return int(row.uuid[:8], 16)


def stage_of(flow: sb.LogicalFlow) -> str:
    return FlowIds.stage_name(flow.external_ids)


def hint_of(flow: sb.LogicalFlow) -> str:
    """The first eight digits of the northbound row that a logical flow comes from; empty if it has none.

    Equal flows of several rows are one logical flow, which names only one of them. Upstream's ovn-northd even keeps the
    hint of a deleted row while an equal row exists.
    """
    return FlowIds.stage_hint(flow.external_ids).zfill(8) if FlowIds.stage_hint in flow.external_ids else ""


def grouped[T: Table](rows: Iterable[T], key: Callable[[T], Any]) -> Mapping[Any, list[T]]:
    groups = defaultdict(list)
    for row in rows:
        groups[key(row)].append(row)
    return dict(groups)


class Rows:
    """One state of the databases, with indexes. The northbound tables may be missing."""

    def __init__(self, tables: Tables) -> None:
        self._tables = {table: list(rows) for table, rows in tables.items()}
        self.datapaths: dict[str, sb.DatapathBinding] = {row.uuid: row for row in self.of(sb.DatapathBinding)}
        self.datapath_by_key = {row.tunnel_key: row.uuid for row in self.of(sb.DatapathBinding)}
        self.ports = {row.logical_port: row for row in self.of(sb.PortBinding)}
        self._ports_by_datapath = grouped(self.of(sb.PortBinding), lambda row: row.datapath)
        self._flows = grouped(self.of(sb.LogicalFlow), lambda row: row.logical_datapath or row.logical_dp_group)

    def of[T: Table](self, table: type[T]) -> list[T]:
        return self._tables.get(table, [])

    def name_of(self, datapath: str) -> str:
        """The name of the switch or router."""
        return self.ids_of(datapath).get("name") or datapath

    def ids_of(self, datapath: str) -> Mapping[str, str]:
        row = self.datapaths.get(datapath)
        return row.external_ids if row else {}

    def ports_on(self, datapath: str) -> list[sb.PortBinding]:
        return self._ports_by_datapath.get(datapath, [])

    def peer_of(self, port: sb.PortBinding) -> sb.PortBinding | None:
        return self.ports.get(PortOptions.peer(port.options))

    def groups_of(self, datapath: str) -> list[str]:
        """The UUIDs of the datapath groups that have this member."""
        return self._groups.get(datapath, [])

    @cached_property
    def _groups(self) -> Mapping[str, list[str]]:
        groups: dict[str, list[str]] = defaultdict(list)
        for row in self.of(sb.LogicalDPGroup):
            for datapath in row.datapaths:
                groups[datapath].append(row.uuid)
        return groups

    def flows_on(self, datapath: str) -> Iterator[sb.LogicalFlow]:
        for holder in (datapath, *self.groups_of(datapath)):
            yield from self._flows.get(holder, ())
