"""Runs the same northbound history through upstream's ovn-northd and pyovn's, and compares all southbound rows and
write-backs.

A history is the northbound contents, plus the southbound data written by chassis, after each command. It is made by
running upstream. Recordings keep fingerprints of upstream's rows, so that the comparison also runs where upstream is
not installed.

    PYOVN_REFERENCE=/opt/reference python -m tests.northd.differential 'ovn-nbctl ls-add sw0' …
        # print the differences
    PYOVN_REFERENCE=/opt/reference python -m tests.northd.differential --record [NETWORK…]
        # record upstream's results
"""

from __future__ import annotations

import dataclasses
import json
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from types import ModuleType
from typing import Any
from uuid import UUID

from pyovn.northd.northd import Northd
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.data.value import to_json
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.row import Table, replace, schema_of, table_schema, tables_of, values_of
from pyovn.schemas import nb, sb
from tests.northd.leeway import Past, in_common, is_refusal_with_group, unexplained_differences, with_upstream_faults
from tests.northd.networks import NETWORKS, commands
from tests.northd.reference import Dump, Fault, central
from tests.northd.rows import NB_TABLES, SB_TABLES, fingerprint, normal, row_from_json
from tests.northd.rows import UUID as UUID_TEXT

WRITE_BACKS: dict[str, tuple[str, ...]] = {
    "Logical_Switch_Port": ("up", "dynamic_addresses", "tag"),
    "Logical_Router_Port": ("status", "ipv6_prefix"),
    "Logical_Switch_Port_Health_Check": ("status",),
    "BFD": ("status",),
    "Network_Function_Group": ("network_function_active",),
    "NB_Global": ("sb_cfg", "hv_cfg", "nb_cfg_timestamp", "sb_cfg_timestamp", "hv_cfg_timestamp", "options"),
}
"""The northbound columns that ovn-northd writes."""

CHOSEN_AT_RANDOM = ("mac_prefix", "svc_monitor_mac", "svc_monitor_mac_dst")
"""Options that upstream generates at random. Their values are copied to pyovn, so that the flows can be compared."""

FOREIGN = ("Chassis", "Encap", "Chassis_Private", "MAC_Binding", "FDB")
"""The southbound tables that chassis write."""

FOREIGN_COLUMNS = ("chassis", "additional_chassis", "encap", "additional_encap", "up", "virtual_parent")
"""The Port_Binding columns that chassis write."""

NOTES = ("ipv6_ra_pd_list", "additional-chassis-activated", "vport-last-claim", "vport-backoff")
"""The Port_Binding options that chassis write."""


@dataclass(frozen=True, slots=True)
class Step:
    """The northbound database, and the southbound data written by chassis, after one command."""

    northbound: Dump
    southbound: Dump


@dataclass(frozen=True, slots=True)
class History:
    """The database contents after each command on a test network, and the normalized rows of upstream's databases at
    the end.
    """

    steps: tuple[Step, ...]
    rows: tuple[str, ...]
    fault: str = ""
    """The reason why upstream failed before the last command; "" if it did not."""


Command = str | list[dict[str, Any]]
"""A shell command, or a northbound transaction."""


def reference_history(commands: Iterable[Command]) -> History:
    """Run the commands on upstream, one step each. If upstream fails on a command, the history ends before it."""
    wanted = list(commands)
    fault = ""
    while True:
        done: list[Step] = []
        try:
            return dataclasses.replace(_history(wanted, done), fault=fault)
        except Fault as found:
            wanted = wanted[: min(len(done), len(wanted) - 1)]
            fault = f"{found}, after {len(wanted)} commands"


def _history(commands: Sequence[Command], done: list[Step]) -> History:
    with central() as node:
        node.settle()
        for command in commands:
            node.execute(command)
            node.settle()
            done.append(Step(node.dump("nb"), chassis_rows(node.dump("sb"))))
        node.recompute()
        last = Step(node.dump("nb"), chassis_rows(node.dump("sb")))
        return History((*done, last), tuple(sorted(outcome(node.dump("nb"), node.dump("sb")))))


def chassis_rows(dump: Dump) -> Dump:
    """The parts of a southbound dump that chassis wrote, rather than ovn-northd."""
    names = {uuid: row["logical_port"] for uuid, row in dump["Port_Binding"].items()}
    bindings = {
        names[uuid]: {name: row[name] for name in FOREIGN_COLUMNS} | _notes(row)
        for uuid, row in dump["Port_Binding"].items()
    }
    datapaths = {
        uuid: dict(row["external_ids"][1]).get("logical-router", "") for uuid, row in dump["Datapath_Binding"].items()
    }
    learned = {uuid: {**row, "datapath": datapaths[row["datapath"][1]]} for uuid, row in dump["MAC_Binding"].items()}
    sessions = {f"{row['logical_port']} {row['dst_ip']}": {"status": row["status"]} for row in dump["BFD"].values()}
    return {
        **{table: dump[table] for table in FOREIGN},
        "MAC_Binding": learned,
        "Port_Binding": bindings,
        "BFD": sessions,
        "IGMP_Group": _igmp_groups(dump, names),
        "Service_Monitor": _found(dump),
        "Learned_Route": _learned_routes(dump, names),
    }


def _found(dump: Dump) -> dict[str, dict[str, Any]]:
    """The status of each Service_Monitor row, keyed by probe."""
    return {_probed(row): {"status": row["status"]} for row in dump["Service_Monitor"].values()}


def _probed(row: dict[str, Any]) -> str:
    return f"{row['logical_port']} {row['ip']} {row['port']} {row['protocol']}"


def _igmp_groups(dump: Dump, names: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """The IGMP_Group rows, with each switch given by its northbound UUID and each port by its name."""
    found = {}
    for uuid, row in dump["IGMP_Group"].items():
        binding = dump["Datapath_Binding"].get(row["datapath"][1], {}) if row["datapath"][1] else {}
        ports = [names[port] for port in UUID_TEXT.findall(json.dumps(row["ports"])) if port in names]
        found[uuid] = {**row, "datapath": binding.get("nb_uuid", ["set", []])[1], "ports": ports}
    return found


def _learned_routes(dump: Dump, names: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """The Learned_Route rows, with each router given by its northbound UUID and each port by its name."""
    datapaths = {uuid: row["nb_uuid"] for uuid, row in dump["Datapath_Binding"].items()}
    return {
        uuid: {**row, "datapath": datapaths[row["datapath"][1]], "logical_port": names[row["logical_port"][1]]}
        for uuid, row in dump["Learned_Route"].items()
    }


def _notes(binding: dict[str, Any]) -> dict[str, Any]:
    notes = [pair for pair in binding["options"][1] if pair[0] in NOTES]
    return {"notes": notes} if notes else {}


def outcome(northbound: Dump, southbound: Dump) -> Iterator[str]:
    """Everything that ovn-northd writes to both databases, as normalized rows."""
    yield from in_common(normal(southbound))
    for table, columns in WRITE_BACKS.items():
        told = ("name", "dst_ip", "address", *columns)
        rows = {
            uuid: {name: row[name] for name in told if name in row} for uuid, row in northbound.get(table, {}).items()
        }
        yield from in_common(normal({table: rows}))


def new_database(module: ModuleType) -> Database:
    """An empty database that draws its uuids from a counter."""
    numbers = count(1)
    return Database(schema_of(module), tables_of(module), lambda: str(UUID(int=next(numbers) << 64 | 0x8000 << 48)))


class InProcessNorthd:
    """pyovn's ovn-northd on two in-process databases."""

    def __init__(self) -> None:
        self.nb = new_database(nb)
        self.sb = new_database(sb)
        self.northd = Northd(Local(self.nb), Local(self.sb))
        self.past = Past(self.northd.db)

    @with_upstream_faults()
    def follow(self, step: Step) -> None:
        """Load a step's northbound rows and chassis data, and let ovn-northd compile them."""
        put(self.nb, {table: self._northbound_rows(table, rows) for table, rows in step.northbound.items()})
        self.northd.tick(0.0)
        recorded_rows = {**step.southbound, "MAC_Binding": self._learned(step.southbound["MAC_Binding"])}
        put(
            self.sb,
            {name: [row_from_json(SB_TABLES[name], *item) for item in recorded_rows[name].items()] for name in FOREIGN},
        )
        bindings = []
        for row in self.sb.tables["Port_Binding"].rows.values():
            recorded_rows = step.southbound["Port_Binding"].get(row.logical_port, {})  # type: ignore[attr-defined]
            full = {**row_to_json(row), **recorded_rows}
            full["options"] = [
                "map",
                [[name, value] for name, value in (dict(full["options"][1]) | dict(full.pop("notes", []))).items()],
            ]
            bindings.append(row_from_json(SB_TABLES["Port_Binding"], row.uuid, full))
        sessions = self._sessions(step.southbound.get("BFD", {}))
        monitors = self._monitors(step.southbound.get("Service_Monitor", {}))
        put(
            self.sb,
            {
                "Port_Binding": bindings,
                "BFD": sessions,
                "IGMP_Group": self._igmp_groups(step),
                "Service_Monitor": monitors,
            },
        )
        put(self.sb, {"Learned_Route": self._learned_routes(step.southbound.get("Learned_Route", {}))})
        self.northd.tick(0.0)
        self.past.note()

    def _learned(self, recorded_rows: dict[str, dict[str, Any]]) -> dict[str, dict[str, Any]]:
        """The recorded MAC_Binding rows, rewritten to refer to this database's datapaths."""
        ours = {row.nb_uuid: uuid for uuid, row in self.sb.tables["Datapath_Binding"].rows.items()}  # type: ignore[attr-defined]
        return {
            uuid: {**row, "datapath": ["uuid", ours[row["datapath"]]]}
            for uuid, row in recorded_rows.items()
            if row["datapath"] in ours
        }

    def _learned_routes(self, recorded_rows: dict[str, dict[str, Any]]) -> list[Table]:
        """The recorded Learned_Route rows, rewritten to refer to this database's datapaths and ports."""
        datapaths = {row.nb_uuid: uuid for uuid, row in self.sb.tables["Datapath_Binding"].rows.items()}  # type: ignore[attr-defined]
        ports = {row.logical_port: uuid for uuid, row in self.sb.tables["Port_Binding"].rows.items()}  # type: ignore[attr-defined]
        rows = []
        for uuid, row in recorded_rows.items():
            datapath = datapaths.get(row["datapath"][1])
            port = ports.get(row["logical_port"])
            if datapath and port:
                full = {**row, "datapath": ["uuid", datapath], "logical_port": ["uuid", port]}
                rows.append(row_from_json(SB_TABLES["Learned_Route"], uuid, full))
        return rows

    def _sessions(self, recorded_rows: dict[str, dict[str, Any]]) -> list[Table]:
        """This database's BFD rows, with the recorded status copied in if a chassis would have set it: a change to up
        or init, or from these to down.
        """
        sessions = []
        for row in self.sb.tables["BFD"].rows.values():
            own = row_to_json(row)
            status = recorded_rows.get(f"{own['logical_port']} {own['dst_ip']}", own)["status"]
            if status in ("up", "init") or (status == "down" and own["status"] in ("up", "init")):
                own["status"] = status
            sessions.append(row_from_json(SB_TABLES["BFD"], row.uuid, own))
        return sessions

    def _monitors(self, recorded_rows: dict[str, dict[str, Any]]) -> list[Table]:
        """This database's Service_Monitor rows, with the recorded status."""
        own = [(row.uuid, row_to_json(row)) for row in self.sb.tables["Service_Monitor"].rows.values()]
        return [
            row_from_json(SB_TABLES["Service_Monitor"], uuid, {**row, **recorded_rows.get(_probed(row), {})})
            for uuid, row in own
        ]

    def _igmp_groups(self, step: Step) -> list[Table]:
        datapaths = {row.nb_uuid: row.uuid for row in self.sb.tables["Datapath_Binding"].rows.values()}  # type: ignore[attr-defined]
        ports = {row.logical_port: row.uuid for row in self.sb.tables["Port_Binding"].rows.values()}  # type: ignore[attr-defined]
        rows = []
        for uuid, columns in step.southbound.get("IGMP_Group", {}).items():
            datapath = datapaths.get(columns["datapath"]) if columns["datapath"] else None
            members = ["set", [["uuid", ports[name]] for name in columns["ports"] if name in ports]]
            full = {**columns, "datapath": ["uuid", datapath] if datapath else ["set", []], "ports": members}
            rows.append(row_from_json(SB_TABLES["IGMP_Group"], uuid, full))
        return rows

    def _northbound_rows(self, table: str, rows: dict[str, dict[str, Any]]) -> list[Table]:
        made = []
        for uuid, columns in rows.items():
            row = row_from_json(NB_TABLES[table], uuid, columns)
            ours = self.nb.tables[table].rows.get(uuid)
            kept = {name: getattr(ours, name) if ours else None for name in WRITE_BACKS.get(table, ())}
            if table == "NB_Global":
                kept = {name: value if ours else 0 for name, value in kept.items()}
                kept["options"] = {
                    name: value for name, value in columns["options"][1] if name in CHOSEN_AT_RANDOM or name not in MADE
                }
            if table == "Logical_Router_Port" and ours is None:
                kept = {"status": {}, "ipv6_prefix": ()}
            made.append(replace(row, **kept) if kept else row)
        return made

    def outcome(self) -> list[str]:
        """The sorted, normalized rows that ovn-northd has written, for comparison with upstream's."""
        rows = outcome(dump_of(self.nb), dump_of(self.sb))
        return sorted(row for row in rows if not is_refusal_with_group(row, self.past))


MADE = ("max_tunid", "northd_internal_version")


def put(database: Database, tables: dict[str, list[Table]]) -> None:
    """Replace the contents of the tables with these rows."""
    changes: list[tuple[Any, str, Table | None]] = []
    for name, rows in tables.items():
        data = database.tables[name]
        wanted = {row.uuid for row in rows}
        changes += [(data, uuid, None) for uuid in data.rows if uuid not in wanted]
        for row in rows:
            old = data.rows.get(row.uuid)
            if old is None or values_of(old) != values_of(row):
                changes.append((data, row.uuid, row))
    database.apply(changes)


def row_to_json(row: Table) -> dict[str, Any]:
    """A row's columns as JSON."""
    columns = table_schema(type(row)).columns
    return {name: to_json(columns[name].type, value) for name, value in values_of(row).items()}


def dump_of(database: Database) -> Dump:
    """Every row of a database, as JSON."""
    return {name: {uuid: row_to_json(row) for uuid, row in data.rows.items()} for name, data in database.tables.items()}


def our_outcome(steps: Iterable[Step]) -> list[str]:
    """The normalized rows that pyovn's ovn-northd produces for a history."""
    return run_steps(steps).outcome()


def run_steps(steps: Iterable[Step]) -> InProcessNorthd:
    """pyovn's ovn-northd and its databases (`InProcessNorthd`), after it has processed all steps."""
    ours = InProcessNorthd()
    for step in steps:
        ours.follow(step)
    return ours


def essential_differences(history: History) -> list[str]:
    """The differences from upstream's rows, except the accepted ones that `leeway.py` lists."""
    ours = run_steps(history.steps)
    return unexplained_differences(differences(history.rows, ours.outcome()), ours.past)


def differences(theirs: Iterable[str], ours: Iterable[str]) -> list[str]:
    """The rows that only one side has, marked `-` for upstream and `+` for pyovn."""
    their_rows = Counter(theirs)
    our_rows = Counter(ours)
    missing = their_rows - our_rows
    extra = our_rows - their_rows
    return sorted(
        [f"- {line}" for line in missing.elements()] + [f"+ {line}" for line in extra.elements()],
        key=lambda line: line[2:],
    )


def fingerprints(rows: Iterable[str]) -> list[str]:
    """The sorted fingerprints of rows. Recordings store these instead of upstream's rows."""
    return sorted(map(fingerprint, rows))


def recorded_path(name: str) -> Path:
    """The path of a network's recording."""
    return Path(__file__).parent / "recorded" / f"{name.replace(' ', '_')}.json"


def record(name: str, history: History) -> None:
    """Save a history: the changes of each step, and the fingerprints of upstream's final rows."""
    steps = []
    before = Step({}, {})
    for step in history.steps:
        steps.append([_changed(before.northbound, step.northbound), _changed(before.southbound, step.southbound)])
        before = step
    text = json.dumps({"steps": steps, "rows": fingerprints(history.rows)}, separators=(",", ":"), sort_keys=True)
    recorded_path(name).write_text(text + "\n")


def recorded(name: str) -> tuple[list[Step], list[str]]:
    """Load a recording: its steps, and the fingerprints of upstream's final rows."""
    kept = json.loads(recorded_path(name).read_text())
    steps = []
    before = Step({}, {})
    for northbound, southbound in kept["steps"]:
        before = Step(_applied(before.northbound, northbound), _applied(before.southbound, southbound))
        steps.append(before)
    return steps, kept["rows"]


def _changed(before: Dump, after: Dump) -> dict[str, dict[str, Any]]:
    """The rows that changed between two dumps, with their new contents; None for a deleted row."""
    changes: dict[str, dict[str, Any]] = {}
    for table in after:
        old = before.get(table, {})
        new = after[table]
        rows: dict[str, Any] = {uuid: row for uuid, row in new.items() if old.get(uuid) != row}
        rows |= dict.fromkeys(old.keys() - new.keys())
        if rows or table not in before:
            changes[table] = rows
    return changes


def _applied(before: Dump, changes: dict[str, dict[str, Any]]) -> Dump:
    after = {table: dict(rows) for table, rows in before.items()}
    for table, rows in changes.items():
        held = after.setdefault(table, {})
        for uuid, row in rows.items():
            if row is None:
                del held[uuid]
            else:
                held[uuid] = row
    return after


def main(arguments: list[str]) -> int:
    """Print the differences for the given commands, and return 1 if there are any.

    With `--record`, record the named networks instead.
    """
    if arguments[:1] == ["--record"]:
        for name in arguments[1:] or NETWORKS:
            record(name, reference_history(commands(name)))
        return 0
    history = reference_history(arguments)
    found = differences(history.rows, our_outcome(history.steps))
    print(*found, f"{len(history.rows)} rows, {len(found)} differences", sep="\n")
    return bool(found)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
