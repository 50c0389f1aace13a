"""Normalizes rows for comparing two databases: each becomes a line of JSON, with UUIDs replaced by names."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Callable, Container, Iterator
from typing import Any

from pyovn.ovsdb.data.value import from_json
from pyovn.ovsdb.row import Table, make, table_schema, tables_of
from pyovn.schemas import nb, sb
from tests.northd.reference import Dump

NUMBERS = re.compile(r"\b(reg7|reg8\[0\.\.15\]|reg8\[16\.\.31\]|reg9\[16\.\.31\])( ?==? ?)[1-9]\d*\b(?!\.)")
"""Finds the ids of route tables, ECMP groups, their members and policy chains. Upstream's ids depend on history, so
they are masked.
"""
NUMBERED = {
    "lr_in_ip_routing_pre",
    "lr_in_ip_routing",
    "lr_in_ip_routing_ecmp",
    "lr_in_policy",
    "lr_in_policy_ecmp",
    "lr_in_defrag",
}
"""The stages whose flows contain the ids that `NUMBERS` finds."""

UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")

NB_TABLES = tables_of(nb)
SB_TABLES = tables_of(sb)

NATURAL: dict[str, Callable[[dict[str, Any]], str]] = {
    "Datapath_Binding": lambda row: dict(row["external_ids"][1]).get("name", "?"),
    "Port_Binding": lambda row: str(row["logical_port"]),
    "Chassis": lambda row: str(row["name"]),
    "RBAC_Permission": lambda row: str(row["table"]),
    "HA_Chassis_Group": lambda row: str(row["name"]),
    "Gateway_Chassis": lambda row: str(row["name"]),
    "Meter_Band": lambda row: f"{row['action']} {row['rate']} {row['burst_size']}",
    "Mirror": lambda row: str(row["name"]),
}
"""By table: the function that names a row, for replacing references to it."""


LEFT_OUT = {"timestamp", "nb_cfg_timestamp", "sb_cfg_timestamp", "hv_cfg_timestamp", "disc"}
"""Columns that are not compared: time stamps, and the random discriminators of BFD sessions."""


def row_from_json(table: type[Table], uuid: str, columns: dict[str, Any]) -> Table:
    """Build a row object from its columns in RFC 7047's JSON form."""
    schema = table_schema(table)
    return make(table, uuid, [from_json(schema.columns[name].type, columns[name]) for name in table.__columns__])


def names_of(dump: Dump) -> dict[str, str]:
    """The name of every row that others refer to, by uuid."""
    names = {
        uuid: f"{table}:{name(row)}" for table, name in NATURAL.items() for uuid, row in dump.get(table, {}).items()
    }
    for uuid, row in dump.get("Logical_DP_Group", {}).items():
        names[uuid] = "group:" + ",".join(
            sorted(names[member] for member in UUID.findall(json.dumps(row["datapaths"])))
        )
    for uuid, row in dump.get("HA_Chassis", {}).items():
        names[uuid] = f"HA_Chassis:{row['priority']}"
    return names


def normal(dump: Dump, only: Container[str] | None = None) -> Iterator[str]:
    """Each row, or each row in `only`, as one line of JSON.

    UUIDs become names; time stamps and a flow's `source` are left out.
    """
    names = names_of(dump)
    for table, rows in sorted(dump.items()):
        lines = []
        for row in (row for uuid, row in rows.items() if only is None or uuid in only):
            columns = {name: _sorted(name, value, names) for name, value in row.items() if name not in LEFT_OUT}
            if table == "BFD":
                # Upstream keeps the chassis that the port had when the row was created, so this column is not compared.
                columns.pop("chassis_name", None)
            if table == "Logical_Flow":
                columns |= _without_history(columns)
            lines.append(f"{table} {json.dumps(columns, sort_keys=True)}")
        # Upstream may have two datapath groups with the same members, depending on history. Count them once.
        yield from dict.fromkeys(lines) if table == "Logical_DP_Group" else lines


def _without_history(columns: dict[str, Any]) -> dict[str, Any]:
    """Replacement values for the columns of a flow that, in upstream, depend on the order of earlier changes: ids are
    masked, and ambiguous stage hints are removed.
    """
    ids = dict(map(tuple, columns["external_ids"]))
    text = columns["match"] + columns["actions"]
    replaced: dict[str, Any] = {}
    if ids.get("stage-name") in NUMBERED:
        replaced = {name: NUMBERS.sub(r"\1\2N", columns[name]) for name in ("match", "actions")}
    is_announcement = (ids.get("stage-name"), columns["priority"]) == ("ls_in_l2_lkup", 90) and "arp.spa" in text
    if (
        is_announcement
        or "ecmp_reply" in text
        or columns["actions"] == "ct_next;"
        or ids.get("stage-name", "").endswith("_ecmp")
    ):
        replaced["external_ids"] = [pair for pair in columns["external_ids"] if pair[0] != "stage-hint"]
    return replaced


def _sorted(name: str, value: Any, names: dict[str, str]) -> Any:
    if isinstance(value, list) and value and value[0] == "uuid":
        return names.get(value[1], value[1])
    if isinstance(value, list) and value and value[0] == "set":
        members = [_sorted(name, member, names) for member in value[1]]
        return sorted(members, key=str) if len(members) != 1 else members[0]
    if isinstance(value, list) and value and value[0] == "map":
        pairs = [[key, _sorted(name, item, names)] for key, item in value[1]]
        return sorted(pair for pair in pairs if name != "external_ids" or pair[0] != "source")
    return value


def fingerprint(line: str) -> str:
    """A hash of a normalized row, as twelve hexadecimal digits."""
    return hashlib.blake2b(line.encode(), digest_size=6).hexdigest()
