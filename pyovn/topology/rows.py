"""The configuration in a northbound database: rows without default values, and without what the daemons write.

The rows follow the server's own schema, so those of an older and of a newer release compare equal.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cache
from typing import TYPE_CHECKING, Any

from pyovn.cli.ctl.datum import default, from_wire
from pyovn.cli.ctl.schema import Schema
from pyovn.cli.selections import select
from pyovn.northd.corrections import STATUS_COLUMNS
from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb

if TYPE_CHECKING:
    from pyovn.cli.client import Client
    from pyovn.ovsdb.data.types import Column

GLOBAL = "NB_Global"
SWITCH = "Logical_Switch"
PORT = "Logical_Switch_Port"
ROUTER = "Logical_Router"
ROUTER_PORT = "Logical_Router_Port"
ROUTE = "Logical_Router_Static_Route"
BALANCER = "Load_Balancer"
GROUP = "Port_Group"
IDS = "external_ids"

SERVER_TABLES = ("Connection", "SSL")
"""The tables that configure the database's server, and not the network."""
GLOBAL_COLUMNS = ("name", "ipsec", "options", IDS)
KEYS_OF_NORTHD = (
    "ovn-last-tunnel-key",
    "ovn-resting-keys",
    "ovn-tunnel-key",
    "mac_prefix",
    "svc_monitor_mac",
    "svc_monitor_mac_dst",
    "max_tunid",
    "northd_internal_version",
)
"""The keys of `external_ids`, and of the `options` of NB_Global, that ovn-northd writes."""
_EMPTY = (["set", []], ["map", []])

Values = dict[str, Any]
"""The value of each column: an atom, a sorted list or a dictionary."""


@cache
def own_schema_json() -> Any:
    return schema_of(nb).to_json()


@cache
def own_schema() -> Schema:
    return Schema(own_schema_json())


def members(value: Any) -> list[Any]:
    """The atoms of a set, or of a column with at most one."""
    if isinstance(value, list):
        return value
    return [] if value is None else [value]


@dataclass(slots=True, eq=False)
class Row:
    table: str
    uuid: str
    values: Values
    wire: dict[str, Any] = field(default_factory=dict)
    """All columns, as the server has sent them."""

    def __getitem__(self, column: str) -> Any:
        return self.values.get(column)

    @property
    def name(self) -> str:
        return str(self.values.get("name", ""))

    def map(self, column: str) -> dict[str, Any]:
        return self.values.get(column) or {}


def configured_columns(schema: Schema, table: str) -> list[str]:
    """The columns that users write. Of these, ovn-northd also writes the `tag` of a port that has a `tag_request`."""
    names = schema.tables[table].column_names
    if table == GLOBAL:
        return [name for name in names if name in GLOBAL_COLUMNS]
    return [name for name in names if name == "tag" or name not in STATUS_COLUMNS.get(table, ())]


def _remove_what_means_nothing(table: str, values: Values) -> None:
    if "tag_request" in values:
        values.pop("tag", None)
    if table in (SWITCH, ROUTER):
        _remove_keys(values, IDS, KEYS_OF_NORTHD)
    elif table == "NAT" and values.get("options", {}).get("stateless") == "false":
        # Upstream's lr-nat-add writes this default.
        _remove_keys(values, "options", ("stateless",))


def _remove_keys(values: Values, column: str, keys: tuple[str, ...]) -> None:
    if rest := {key: value for key, value in values.pop(column, {}).items() if key not in keys}:
        values[column] = rest


class Snapshot:
    """The rows of a database at one moment. `tables` has them as a server sends them."""

    def __init__(self, schema: Schema, tables: dict[str, list[Any]]) -> None:
        self.schema = schema
        self.tables = tables
        self.rows: dict[str, Row] = {}
        self._by_table: dict[str, list[Row]] = defaultdict(list)
        self._reference_columns: dict[str, list[str]] = {}
        for table, wires in tables.items():
            if table not in SERVER_TABLES:
                self._add_table(table, wires)
        self._referrers: dict[str, list[tuple[Row, str]]] = defaultdict(list)
        for row in self.rows.values():
            for column, target in self.references(row):
                self._referrers[target.uuid].append((row, column))

    @classmethod
    def read(cls, client: Client) -> Snapshot:
        schema = Schema(client.call("get_schema", [nb.SCHEMA]))
        return cls(schema, select(client, nb.SCHEMA, [(table, []) for table in schema.tables]))

    def _add_table(self, table: str, wires: list[Any]) -> None:
        columns = [self.column(table, name) for name in configured_columns(self.schema, table)]
        defaults = [(column, default(column)) for column in columns]
        self._reference_columns[table] = [column.name for column in columns if is_reference(column)]
        for wire in wires:
            values: Values = {}
            for column, nothing in defaults:
                given = wire[column.name]
                if given not in _EMPTY and (value := from_wire(column, given)) != nothing:
                    values[column.name] = sorted(value) if isinstance(value, list) else value
            _remove_what_means_nothing(table, values)
            row = Row(table, wire["_uuid"][1], values, wire)
            self.rows[row.uuid] = row
            self._by_table[table].append(row)

    def of(self, table: str) -> list[Row]:
        return self._by_table.get(table, [])

    @property
    def root(self) -> Row:
        """The row of NB_Global. In a database without one, it has no UUID."""
        return next(iter(self.of(GLOBAL)), Row(GLOBAL, "", {}))

    def column(self, table: str, name: str) -> Column:
        return self.schema.tables[table].column(name)

    def is_root(self, row: Row) -> bool:
        return self.schema.tables[row.table].is_root

    def targets(self, row: Row, column: str) -> list[Row]:
        """The rows to which a column refers."""
        return [self.rows[uuid] for uuid in members(row[column]) if uuid in self.rows]

    def references(self, row: Row) -> Iterator[tuple[str, Row]]:
        """Each row to which this one refers, with the column."""
        for column in self._reference_columns[row.table]:
            if column in row.values:
                yield from ((column, target) for target in self.targets(row, column))

    def referrers(self, row: Row) -> list[tuple[Row, str]]:
        """Each row that refers to this one, with its column."""
        return self._referrers.get(row.uuid, [])

    def holders(self, row: Row) -> list[Row]:
        """The rows that refer to this one strongly. Unless its table is a root, it exists only as long as they do."""
        return [each for each, name in self.referrers(row) if not self.column(each.table, name).type.key.weak]

    def plain(self, row: Row) -> Values:
        """The values other than references."""
        references = self._reference_columns[row.table]
        return {column: value for column, value in row.values.items() if column not in references}

    def localnet_ports(self, switch: Row) -> list[Row]:
        return [port for port in self.targets(switch, "ports") if port["type"] == "localnet"]


def is_reference(column: Column) -> bool:
    return column.type.key.ref_table is not None and not column.type.is_map
