"""The rows of one zone, and the renaming of those whose names or UUIDs another zone has too."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from functools import cache, cached_property
from typing import Any

from pyovn.diagnostics.model.database.ports import named_datapath
from pyovn.diagnostics.model.network.provenance import Provenance
from pyovn.logical.lexer import STRING_LITERAL, quote
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.row import Table, column_type, replaced
from pyovn.schemas import nb, sb

_PORT_COLUMNS: dict[type[Table], tuple[str, ...]] = {
    nb.BFD: ("logical_port",),
    nb.ForwardingGroup: ("child_port",),
    nb.LogicalRouterPort: ("name", "peer"),
    nb.LogicalRouterStaticRoute: ("output_port",),
    nb.LogicalSwitchPort: ("name", "parent_name"),
    nb.NAT: ("logical_port",),
    nb.StaticMACBinding: ("logical_port",),
    sb.BFD: ("logical_port",),
    sb.MACBinding: ("logical_port",),
    sb.PortBinding: ("logical_port", "parent_port", "virtual_parent"),
    sb.PortGroup: ("ports",),
    sb.ServiceMonitor: ("logical_port",),
    sb.StaticMACBinding: ("logical_port",),
}
_PORT_OPTIONS = ("peer", "router-port", "distributed-port", "chassis-redirect-port", "virtual-parents")
_EXPRESSIONS: dict[type[Table], tuple[str, ...]] = {
    nb.ACL: ("match",),
    nb.LogicalRouterPolicy: ("match",),
    nb.NAT: ("match",),
    nb.QoS: ("match",),
    sb.LogicalFlow: ("match", "actions"),
    sb.PortBinding: ("nat_addresses",),
}
_NAME = re.compile(rf"{STRING_LITERAL}|\$[A-Za-z_][\w.]*")
"""Matches a string or an address set in a match or in actions."""


class ZoneRows:
    """The rows of both databases of a zone."""

    def __init__(
        self,
        name: str,
        northbound: list[Change],
        southbound: list[Change],
        *,
        has_hosts: bool,
        provenance: Provenance | None = None,
    ) -> None:
        """Without `has_hosts`, the southbound rows were compiled in this process. A test copy has no `provenance`."""
        self.provenance = provenance
        self.name = name
        self.northbound = northbound
        self.southbound = southbound
        self.has_hosts = has_hosts
        self._tables: dict[type[Table], dict[str, Any]] = {}
        for row in (*northbound, *southbound):
            self._tables.setdefault(row.table, {})[row.uuid] = row.new

    def table[T: Table](self, table: type[T]) -> Mapping[str, T]:
        return self._tables.get(table, {})

    @cached_property
    def ports(self) -> dict[str, sb.PortBinding]:
        return {row.logical_port: row for row in self.table(sb.PortBinding).values()}

    @cached_property
    def switches(self) -> dict[str, str]:
        """The name of each switch, by the UUID of its datapath."""
        datapaths = (
            named_datapath(row.uuid, row.tunnel_key, row.external_ids)
            for row in self.table(sb.DatapathBinding).values()
        )
        return {each.uuid: each.name for each in datapaths if not each.is_router}

    def chassis_of(self, port: sb.PortBinding | None) -> sb.Chassis | None:
        return self.table(sb.Chassis).get(port.chassis or "") if port else None


class Renaming:
    """The new names of a zone's ports and address sets, and the new UUIDs of its rows."""

    def __init__(self) -> None:
        self.ports: dict[str, str] = {}
        self.sets: dict[str, str] = {}
        self.uuids: dict[str, str] = {}

    @cached_property
    def _words(self) -> dict[str, str]:
        return {quote(old): quote(new) for old, new in self.ports.items()} | {
            f"${old}": f"${new}" for old, new in self.sets.items()
        }

    def _expression(self, text: str) -> str:
        words = self._words
        return _NAME.sub(lambda found: words.get(found[0], found[0]), text) if '"' in text or "$" in text else text

    def row[T: Table](self, row: T) -> T:
        """A row with the new names and UUIDs."""
        table = type(row)
        new = {column: _mapped(getattr(row, column), self.ports) for column in _PORT_COLUMNS.get(table, ())}
        for column in _EXPRESSIONS.get(table, ()):
            value = getattr(row, column)
            new[column] = self._expression(value) if isinstance(value, str) else tuple(map(self._expression, value))
        if isinstance(row, sb.PortBinding | nb.LogicalSwitchPort):
            keys = row.options.keys() & _PORT_OPTIONS
            new["options"] = row.options | {
                key: ",".join(_mapped(tuple(row.options[key].split(",")), self.ports)) for key in keys
            }
        elif isinstance(row, sb.AddressSet | nb.AddressSet):
            new["name"] = self.sets.get(row.name, row.name)
        if self.uuids:
            new |= {column: _mapped(getattr(row, column), self.uuids) for column in _references(table)}
        return (
            replaced(row, new, row.version)
            if any(value != getattr(row, column) for column, value in new.items())
            else row
        )


@cache
def _references(table: type[Table]) -> tuple[str, ...]:
    """The attributes of a row that hold UUIDs."""
    types = {column: column_type(table, column) for column in table.__columns__}
    columns = [column for column, each in types.items() if each.key.ref_table or (each.value and each.value.ref_table)]
    return "uuid", *columns, *(("external_ids", "nb_uuid") if table is sb.DatapathBinding else ())


def _mapped(value: Any, new: Mapping[str, str]) -> Any:
    if isinstance(value, dict):
        return {key: new.get(each, each) for key, each in value.items()}
    return tuple([new.get(each, each) for each in value]) if isinstance(value, tuple) else new.get(value, value)


def insertions(rows: Iterable[Table]) -> list[Change]:
    return [Change(type(row), row.uuid, None, row) for row in rows]
