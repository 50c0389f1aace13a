"""A cache of database rows. Rows are fetched on first use, and then updated from reported changes."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Any, TypeAlias, TypeVar

from pyovn.diagnostics.network.fetch import Fetch, elements
from pyovn.diagnostics.network.memory import ResultCache
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb, sb

T = TypeVar("T", bound=Table)
RowChange: TypeAlias = tuple[type[Table], Any, Any]
"""A table, and one of its rows before and after a change."""

NORTHBOUND: dict[type[Table], str] = {
    nb.ACL: "name priority direction match action tier options external_ids",
    nb.BFD: "dst_ip status",
    nb.DHCPOptions: "cidr options",
    nb.DHCPRelay: "servers",
    nb.DNS: "records",
    nb.ForwardingGroup: "child_port",
    nb.GatewayChassis: "name chassis_name priority",
    nb.HAChassis: "chassis_name priority",
    nb.HAChassisGroup: "name ha_chassis",
    nb.LoadBalancer: "name vips protocol options",
    nb.LoadBalancerGroup: "load_balancer",
    nb.LogicalRouter: "name enabled nat static_routes policies ports options load_balancer load_balancer_group",
    nb.LogicalRouterPolicy: "priority match action nexthop nexthops chain",
    nb.LogicalRouterPort: "name enabled mac networks peer options gateway_chassis ha_chassis_group ipv6_ra_configs",
    nb.LogicalRouterStaticRoute: "ip_prefix nexthop output_port policy route_table bfd",
    nb.LogicalSwitch: "name ports acls load_balancer load_balancer_group other_config dns_records",
    nb.LogicalSwitchPort: "name type addresses dynamic_addresses enabled up options external_ids parent_name tag dhcpv4_options",
    nb.Mirror: "type sink",
    nb.NAT: "type external_ip logical_ip logical_port external_mac match allowed_ext_ips exempted_ext_ips gateway_port",
    nb.NBGlobal: "nb_cfg sb_cfg options",
    nb.NetworkFunction: "inport outport",
    nb.PortGroup: "name ports acls",
}
"""For each northbound table, the columns that are fetched besides `_uuid`."""
SOUTHBOUND: dict[type[Table], str] = {
    sb.AddressSet: "name addresses",
    sb.Chassis: "name hostname encaps other_config transport_zones",
    sb.ChassisPrivate: "name nb_cfg external_ids",
    sb.ChassisTemplateVar: "chassis variables",
    sb.DatapathBinding: "tunnel_key external_ids",
    sb.Encap: "type ip",
    sb.FDB: "dp_key mac port_key",
    sb.LearnedRoute: "ip_prefix nexthop",
    sb.LogicalDPGroup: "datapaths",
    sb.LogicalFlow: "logical_datapath logical_dp_group pipeline table_id priority match actions tags",
    sb.MACBinding: "logical_port ip mac",
    sb.MulticastGroup: "datapath name ports",
    sb.PortBinding: (
        "logical_port type tunnel_key datapath options external_ids port_security chassis additional_chassis mac tag virtual_parent "
        "parent_port"
    ),
    sb.PortGroup: "name ports",
    sb.StaticMACBinding: "logical_port ip mac override_dynamic_mac",
}

_REFERENCES = ("_uuid", "datapath", "datapaths", "acls", "ports", "nat")
"""The reference columns by which rows are looked up. Their values must be sent as `["uuid", VALUE]`."""
_SETS = ("addresses", "datapaths", "acls", "ports", "nat")
MANY = 400
"""The whole table is fetched instead if one request has more look-ups than this, or more than `FEW` requests have cached this many."""
FEW, SHORT_TABLES = 25, (sb.Chassis, sb.ChassisPrivate, sb.DatapathBinding, sb.Encap, sb.LogicalDPGroup)
"""`FEW` replaces `MANY` for these tables, which grow only with the number of hosts, switches and routers, and for cached tables."""


class _Lookups:
    """Cached rows of a table, keyed by the value of one column. Without a column, all rows have the key `""`."""

    __slots__ = ("column", "columns", "found", "is_complete", "requests")

    def __init__(self, column: str, columns: str) -> None:
        self.column, self.columns = column, ("_uuid", *columns.split())
        self.found: dict[Any, dict[str, Any]] = {}
        self.is_complete = False
        self.requests = 0

    def values(self, row: Table | None) -> set[Any]:
        """The keys under which a row is cached: one for each element of the column."""
        return set() if row is None else set(elements(row, self.column)) if self.column else {""}

    def condition(self, value: Any) -> list[Any]:
        """The OVSDB condition that selects the rows for a key."""
        operand = ["uuid", value] if self.column in _REFERENCES else value
        return [self.column, "includes" if self.column in _SETS else "==", operand] if self.column else []

    def change(self, old: Table | None, new: Table | None) -> Iterator[Any]:
        """Apply the change of a row, and yield the keys whose results have changed."""
        before, after = self.values(old), self.values(new)
        is_alike = old and new and all(getattr(old, column) == getattr(new, column) for column in self.columns[1:])
        for value in before ^ after if is_alike else before | after:
            rows = self.found.setdefault(value, {}) if self.is_complete else self.found.get(value, {})
            if new and value in after:
                rows[new.uuid] = new
            elif old:
                rows.pop(old.uuid, None)
            yield value


class FetchedRows:
    """The cached rows of one database. The methods' `columns` argument selects fewer columns, to avoid fetching large ones."""

    def __init__(self, fetch: Fetch, tables: dict[type[Table], str], memory: ResultCache) -> None:
        self.fetch = fetch
        self._tables = tables
        self._memory = memory
        self._lookups: dict[type[Table], dict[tuple[str, str | None], _Lookups]] = {table: {} for table in tables}

    def where(self, table: type[T], column: str = "", value: Any = "", *, columns: str | None = None) -> list[T]:
        """The rows whose `column` equals or includes `value`. Without a column, all rows."""
        lookups = self._lookups[table].get((column, columns))
        if lookups is None or value not in lookups.found:
            lookups = self.prefetch(table, column, (value,), columns=columns)
        self._memory.read((lookups, value))
        return list(lookups.found.get(value, {}).values())

    def among(self, table: type[T], column: str, values: Sequence[Any], *, columns: str | None = None) -> list[T]:
        """Like `where`, for several values in one request."""
        lookups = self.prefetch(table, column, values, columns=columns)
        for value in values:
            self._memory.read((lookups, value))
        return [row for value in values for row in lookups.found.get(value, {}).values()]

    def prefetch(self, table: type[T], column: str, values: Iterable[Any], *, columns: str | None = None) -> _Lookups:
        """Fetch the rows for several values in one request, without recording a dependency."""
        lookups = self._by(table, column, columns)
        missing = [] if lookups.is_complete else [value for value in values if value not in lookups.found]
        if not missing:
            return lookups
        lookups.requests += 1
        size = len(missing) + (len(lookups.found) if lookups.requests > FEW else 0)
        whole = self._whole(table, {column, *lookups.columns}) if size > FEW else None
        if whole is None and size > (FEW if table in SHORT_TABLES else MANY):
            wider = columns if column in lookups.columns else " ".join((*lookups.columns[1:], column))
            whole = self.prefetch(table, "", [""], columns=wider)
        if whole is not None:
            lookups.is_complete = True
            self._file(lookups, whole.found[""].values())
            return lookups
        for value, rows in zip(missing, self.fetch(table, list(map(lookups.condition, missing)), lookups.columns)):
            lookups.found[value] = {row.uuid: row for row in rows}
        return lookups

    def _whole(self, table: type[T], columns: set[str]) -> _Lookups | None:
        """All rows of a table, if they have already been fetched with these columns."""
        cached = (each for each in self._lookups[table].values() if not each.column and each.found)
        return next((each for each in cached if columns.issubset(each.columns)), None)

    def note(self, table: type[T], column: str, rows: Iterable[T]) -> None:
        """Cache rows that were already fetched under their values of `column`, which must be unique, so that later look-ups need no
        request.
        """
        self._file(self._by(table, column, None), rows)

    def _file(self, lookups: _Lookups, rows: Iterable[T]) -> None:
        for row in rows:
            for value in elements(row, lookups.column):
                lookups.found.setdefault(value, {})[row.uuid] = row

    def _by(self, table: type[T], column: str, columns: str | None) -> _Lookups:
        known = self._lookups[table]
        if (column, columns) not in known:
            known[column, columns] = _Lookups(column, self._tables[table] if columns is None else columns)
        return known[column, columns]

    def one(self, table: type[T], column: str, value: Any) -> T | None:
        """The first row whose `column` equals or includes `value`, or None."""
        return next(iter(self.where(table, column, value)), None)

    def named(self, table: type[T], name: str) -> T | None:
        return self.one(table, "name", name)

    def row(self, table: type[T], uuid: str) -> T | None:
        return self.one(table, "_uuid", uuid)

    def hinted(self, table: type[T], hint: str) -> T | None:
        """The row whose uuid begins with the digits of a flow's stage hint."""
        rows = self.where(table, columns="") if hint else ()
        return next((self.row(table, row.uuid) for row in rows if row.uuid.startswith(hint)), None)

    def take(self, changes: Iterable[RowChange]) -> None:
        """Apply row changes, and invalidate the results that depend on these rows."""
        stale: list[Hashable] = []
        for table, old, new in changes:
            stale += [(lookups, value) for lookups in self._lookups[table].values() for value in lookups.change(old, new)]
        self._memory.forget(stale)
