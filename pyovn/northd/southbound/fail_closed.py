"""Blocks traffic while the southbound database refuses a row that ACLs, port security or routing policies depend on.

The affected datapaths and ports drop all packets. The drop flows are added to the transaction that writes the other
rows, and are removed by the transaction that finally writes the refused row.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from pyovn.northd.faults import Subject, Write, by_subject, subject_of, values_in
from pyovn.northd.flow import ALWAYS, DROP, quoted
from pyovn.northd.pipeline import Stage
from pyovn.northd.southbound.reconcile import made_uuid
from pyovn.ovsdb.operation import Delete, Insert, Operation
from pyovn.ovsdb.row import Table, defaults_of, values_of
from pyovn.ovsdb.store import Store
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import DatapathIds, FlowIds

HARMLESS = {stage.stage_name for stage in Stage if not re.search("ACL|STATEFUL|PORT_SEC|POLICY", stage.name)}
"""The names of the stages in which a missing or stale flow cannot let a packet bypass an ACL, port security or a
routing policy.
"""

FIRST_STAGES = {
    False: (Stage.LS_IN_CHECK_PORT_SEC, Stage.LS_OUT_LOOKUP_FDB),
    True: (Stage.LR_IN_ADMISSION, Stage.LR_OUT_CHK_DNAT_LOCAL),
}
"""The first ingress and egress stage, by whether the datapath is a router."""

MAX_PRIORITY = 65535
REASON = "A row was refused; see ovn-nbctl problems"

Values = Mapping[str, Any]


class Versions:
    """Looks up both the existing and the desired version of rows."""

    def __init__(self, store: Store, operations: Sequence[Operation]) -> None:
        self._store = store
        self._wanted: dict[tuple[type[Table], str], dict[str, Any]] = {}
        for subject, operation in by_subject(operations).items():
            if subject.kind is not Delete:
                before = self.of(subject.table, subject.uuid) or [defaults_of(subject.table)]
                self._wanted[subject.table, subject.uuid] = {**before[-1], **values_in(operation)}

    def of(self, table: type[Table], uuid: str | None) -> list[Values]:
        """The existing and then the desired version of a row, if any.

        In the desired version, a mutated set has only the new elements.
        """
        row = self._store.rows(table).get(uuid)  # type: ignore[call-overload]
        return [values for values in (values_of(row) if row else None, self._wanted.get((table, uuid or ""))) if values]

    def every(self, table: type[Table]) -> Iterator[tuple[str, Values]]:
        """The versions of all rows, with their uuids."""
        yield from ((uuid, values_of(row)) for uuid, row in self._store.rows(table).items())
        yield from ((uuid, values) for (of, uuid), values in self._wanted.items() if of is table)

    def guarded_by(self, flow: Values) -> set[str]:
        """The UUIDs of the datapaths whose security depends on a logical flow: the flow's datapaths, or none if its
        stage is in `HARMLESS`.
        """
        if FlowIds.stage_name(flow["external_ids"]) in HARMLESS:
            return set()
        grouped = {
            uuid for group in self.of(sb.LogicalDPGroup, flow["logical_dp_group"]) for uuid in group["datapaths"]
        }
        return grouped | {flow["logical_datapath"]} - {None}

    def naming(self, pattern: str) -> set[str]:
        """The UUIDs of the datapaths that have a flow whose match contains the regular expression `pattern`.

        Flows in `HARMLESS` stages are ignored.
        """
        word = re.compile(pattern)
        return {
            uuid
            for _, flow in self.every(sb.LogicalFlow)
            if word.search(flow["match"])
            for uuid in self.guarded_by(flow)
        }


def fail_closed(store: Store, kept: list[Operation], left_out: Sequence[Write]) -> list[Operation]:
    """The transaction to send while the operations `left_out` are refused: `kept` plus the drop flows, and without the
    update of `nb_cfg`.
    """
    if not left_out:
        return kept
    versions = Versions(store, [*kept, *left_out])
    operations = by_subject(kept)
    flows: dict[str, Insert] = {}
    for datapath, port in sorted({place for operation in left_out for place in _exposed(versions, operation)}):
        is_there = (
            datapath in store.rows(sb.DatapathBinding)
            or Subject(sb.DatapathBinding, datapath, Insert, ()) in operations
        )
        if is_there and Subject(sb.DatapathBinding, datapath, Delete, ()) not in operations:
            is_router = DatapathIds.logical_router in versions.of(sb.DatapathBinding, datapath)[-1]["external_ids"]
            flows.update((flow.uuid or "", flow) for flow in _dropping(datapath, port, is_router=is_router))
    rest = (
        each for subject, each in operations.items() if subject.uuid not in flows and subject.columns != ("nb_cfg",)
    )
    return [*rest, *(flow for uuid, flow in flows.items() if uuid not in store.rows(sb.LogicalFlow))]


def _exposed(versions: Versions, operation: Write) -> Iterator[tuple[str, str]]:
    """Yields (datapath UUID, port name) for the traffic that may bypass ACLs, port security or policies if `operation`
    is left out. An empty name means all ports.
    """
    subject = subject_of(operation)
    rows = versions.of(subject.table, subject.uuid)
    if subject.table is not sb.PortBinding:
        yield from ((datapath, "") for row in rows for datapath in _datapaths(versions, subject, row))
    elif subject.kind is Delete or "port_security" in subject.columns:
        # Block the port. If its binding could not be deleted, it is no longer in any port group, so their ACLs do not
        # apply to it.
        yield rows[0]["datapath"], rows[0]["logical_port"]


def _datapaths(versions: Versions, subject: Subject, row: Values) -> set[str]:
    match subject.table:
        case sb.LogicalFlow:
            return versions.guarded_by(row)
        case sb.LogicalDPGroup:
            users = (flow for _, flow in versions.every(sb.LogicalFlow) if flow["logical_dp_group"] == subject.uuid)
            return next(filter(None, map(versions.guarded_by, users)), set())
        case sb.AddressSet:
            return versions.naming(rf"\${re.escape(row['name'])}\b")
        case sb.PortGroup:
            key, _, name = row["name"].partition("_")
            with_key = {
                uuid for uuid, datapath in versions.every(sb.DatapathBinding) if str(datapath["tunnel_key"]) == key
            }
            return with_key & versions.naming(rf"@{re.escape(name)}\b")
        case sb.ChassisTemplateVar:
            return versions.naming(r"\^")
        case sb.DatapathBinding if "tunnel_key" in subject.columns:
            # Block the datapath, because the names of its port groups begin with its tunnel key and no longer match.
            return {subject.uuid}
    return set()


def _dropping(datapath: str, port: str, *, is_router: bool) -> Iterator[Insert]:
    for stage, field in zip(FIRST_STAGES[is_router], ("inport", "outport")):
        columns = {
            "logical_datapath": datapath,
            "pipeline": stage.pipeline,
            "table_id": stage.number,
            "priority": MAX_PRIORITY,
            "match": f"{field} == {quoted(port)}" if port else ALWAYS,
            "actions": f"{DROP} /* {REASON} */",
            "external_ids": {FlowIds.stage_name: stage.stage_name},
        }
        yield Insert(sb.LogicalFlow, columns, uuid=made_uuid(REASON, (datapath, port, field)))
