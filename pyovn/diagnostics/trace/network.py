"""The southbound rows that a trace needs, fetched when the packet gets there and cached."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property
from typing import Any, TypeAlias, TypeVar

from pyovn.core.value import Value
from pyovn.logical.tables import Pipeline
from pyovn.ovsdb.partial_rows import typed_rows
from pyovn.ovsdb.row import Table
from pyovn.schemas import sb

T = TypeVar("T", bound=Table)
Select: TypeAlias = Callable[[str, Sequence[list[Any]], Sequence[str]], list[dict[str, Any]]]
"""(table, where, columns): the rows for which every [column, function, value] holds."""


class UnknownName(Exception):
    """An unknown datapath or port; the text is the line to print."""


class Datapath(Value, frozen=True, eq=False):
    """A logical switch or router."""

    uuid: str
    key: int
    northbound: str
    """The uuid of its northbound row."""
    name: str
    friendly: str
    """The friendly name from `external_ids:name2`, which cloud management systems set when the name itself is generated; empty if there
    is none.
    """
    is_router: bool = False


class LogicalPort(Value, frozen=True, eq=False):
    uuid: str
    name: str
    friendly: str
    kind: str
    key: int
    datapath: str
    options: Mapping[str, str]
    security: tuple[str, ...]
    chassis: str = ""
    """The UUID of the chassis that the port is bound to; empty if it is unbound."""
    addresses: tuple[str, ...] = ()
    """The entries of `Port_Binding.mac`: `MAC [IP…]` or `unknown`. A router port's addresses have prefix lengths."""


class LogicalFlow(Value, frozen=True, eq=False):
    """A logical flow; match and actions are parsed when a packet gets there."""

    uuid: str
    table: int
    priority: int
    match: str
    actions: str
    stage: str
    source: str
    hint: str = ""
    """The first eight digits of the northbound row's uuid."""


def named_datapath(uuid: str, key: int, ids: Mapping[str, str]) -> Datapath:
    """The datapath of a Datapath_Binding row with these `external_ids`."""
    northbound = ids.get("logical-switch") or ids.get("logical-router") or uuid
    return Datapath(uuid, key, northbound, ids.get("name", northbound), ids.get("name2", ""), "logical-router" in ids)


def port_of(row: sb.PortBinding, addresses: tuple[str, ...]) -> LogicalPort:
    identity = row.uuid, row.logical_port, row.external_ids.get("name", ""), row.type, row.tunnel_key, row.datapath
    return LogicalPort(*identity, row.options, row.port_security, row.chassis or "", addresses)


_PORT_COLUMNS = ("_uuid", "logical_port", "type", "tunnel_key", "datapath", "options", "external_ids", "port_security", "chassis", "mac")
_FLOW_COLUMNS = ("_uuid", "pipeline", "table_id", "priority", "match", "actions", "external_ids")


class Network:
    """A southbound database as seen by a trace."""

    def __init__(self, select: Select) -> None:
        self._plain_select = select
        self._ports: dict[str, LogicalPort | None] = {}
        self._of_datapath: dict[str, dict[int, LogicalPort]] = {}
        self._groups: dict[str, dict[int, tuple[str, tuple[str, ...]]]] = {}
        self._flows: dict[str, dict[tuple[Pipeline, int], list[LogicalFlow]]] = {}
        self._sets: dict[tuple[str, str], tuple[str, ...] | None] = {}
        self._macs: dict[str, dict[tuple[str, str], str]] = {}

    def _select(self, table: type[T], where: Sequence[list[Any]], columns: Sequence[str]) -> list[T]:
        return typed_rows(table, self._plain_select(table.__table__, where, columns))

    @cached_property
    def datapaths(self) -> dict[str, Datapath]:
        """Every datapath by uuid."""
        columns = ("_uuid", "tunnel_key", "external_ids")
        return {
            row.uuid: named_datapath(row.uuid, row.tunnel_key, row.external_ids) for row in self._select(sb.DatapathBinding, [], columns)
        }

    def find_datapath(self, name: str) -> Datapath:
        """The datapath with this name, or whose northbound or southbound row has this uuid. Raises UnknownName if there is none or more
        than one."""
        found = [d for d in self.datapaths.values() if name in (d.name, d.friendly, d.uuid, d.northbound)]
        if len(found) > 1:
            raise UnknownName(f'name "{name}" matches multiple datapaths')
        if not found:
            raise UnknownName(f'unknown datapath "{name}"')
        return found[0]

    def port(self, name: str) -> LogicalPort | None:
        """A port by name, on any datapath."""
        if name not in self._ports:
            rows = self._select(sb.PortBinding, [["logical_port", "==", name]], _PORT_COLUMNS)
            self._ports[name] = port_of(rows[0], rows[0].mac) if rows else None
        return self._ports[name]

    def ports(self, datapath: Datapath) -> dict[int, LogicalPort]:
        """The ports of a datapath by key."""
        if datapath.uuid not in self._of_datapath:
            rows = self._select(sb.PortBinding, [["datapath", "==", ["uuid", datapath.uuid]]], _PORT_COLUMNS)
            ports = [port_of(row, row.mac) for row in rows]
            self._of_datapath[datapath.uuid] = {port.key: port for port in ports}
            self._ports.update((port.name, port) for port in ports)
        return self._of_datapath[datapath.uuid]

    def multicast_groups(self, datapath: Datapath) -> dict[int, tuple[str, tuple[str, ...]]]:
        """Maps the key of each multicast group of a datapath to the group's name and the UUIDs of its ports."""
        if datapath.uuid not in self._groups:
            rows = self._select(sb.MulticastGroup, [["datapath", "==", ["uuid", datapath.uuid]]], ("name", "tunnel_key", "ports"))
            self._groups[datapath.uuid] = {row.tunnel_key: (row.name, row.ports) for row in rows}
        return self._groups[datapath.uuid]

    def port_key(self, datapath: Datapath, name: str) -> int | None:
        """The key of this port or multicast group; None if the datapath has neither."""
        if name == "none":
            return 0
        port = self._ports.get(name)
        if port is None and datapath.uuid not in self._of_datapath:
            self.ports(datapath)
            port = self._ports.get(name)
        if port is not None and port.datapath == datapath.uuid:
            return port.key
        return next((key for key, (group, _) in self.multicast_groups(datapath).items() if group == name), None)

    def flows(self, datapath: Datapath, pipeline: Pipeline, table: int) -> list[LogicalFlow]:
        """The flows of one table by descending priority."""
        if datapath.uuid not in self._flows:
            self._flows[datapath.uuid] = self._read_flows(datapath)
        return self._flows[datapath.uuid].get((pipeline, table), [])

    def _read_flows(self, datapath: Datapath) -> dict[tuple[Pipeline, int], list[LogicalFlow]]:
        reference = ["uuid", datapath.uuid]
        rows = self._select(sb.LogicalFlow, [["logical_datapath", "==", reference]], _FLOW_COLUMNS)
        for group in self._select(sb.LogicalDPGroup, [["datapaths", "includes", reference]], ("_uuid",)):
            rows += self._select(sb.LogicalFlow, [["logical_dp_group", "==", ["uuid", group.uuid]]], _FLOW_COLUMNS)
        tables: dict[tuple[Pipeline, int], list[LogicalFlow]] = {}
        for row in rows:
            ids = row.external_ids
            origin = ids.get("stage-name", ""), ids.get("source", ""), ids.get("stage-hint", "")
            flow = LogicalFlow(row.uuid, row.table_id, row.priority, row.match, row.actions, *origin)
            tables.setdefault((Pipeline[row.pipeline.upper()], row.table_id), []).append(flow)
        for flows in tables.values():
            # OVN does not define which of two matching flows with the same priority applies. Like upstream, choose the lower UUID.
            flows.sort(key=lambda flow: (-flow.priority, flow.uuid))
        return tables

    def _members(self, table: type[Table], column: str, name: str) -> tuple[str, ...] | None:
        key = (column, name)
        if key not in self._sets:
            rows = self._select(table, [["name", "==", name]], (column,))
            self._sets[key] = getattr(rows[0], column) if rows else None
        return self._sets[key]

    def macs(self, port: LogicalPort) -> dict[tuple[str, str], str]:
        """MAC bindings by (port, IP address)."""
        if port.datapath not in self._macs:
            query = [["datapath", "==", ["uuid", port.datapath]]], ("logical_port", "ip", "mac")
            rows = self._select(sb.MACBinding, *query) + self._select(sb.StaticMACBinding, *query)
            self._macs[port.datapath] = {(row.logical_port, row.ip): row.mac for row in rows}
        return self._macs[port.datapath]

    def fdb(self, datapath: Datapath, mac: str) -> int | None:
        """The key of the port where a MAC address was learned."""
        rows = self._select(sb.FDB, [["dp_key", "==", datapath.key], ["mac", "==", mac]], ("port_key",))
        return rows[0].port_key if rows else None

    @cached_property
    def dhcp_options(self) -> list[Sequence[sb.DHCPOptions | sb.DHCPv6Options]]:
        """The DHCPv4 and the DHCPv6 options that `ovn-northd` has published."""
        columns = "name", "code", "type"
        return [self._select(sb.DHCPOptions, [], columns), self._select(sb.DHCPv6Options, [], columns)]

    @property
    def address_sets(self) -> Mapping[str, tuple[str, ...]]:
        """The address sets, `$name`."""
        return _Members(lambda name: self._members(sb.AddressSet, "addresses", name))

    def port_groups(self, datapath: Datapath) -> Mapping[str, tuple[str, ...]]:
        """The port groups, `@name`, with their members on this datapath. A group has a southbound row only for the datapaths on
        which it has members.
        """
        return _Members(lambda name: self._members(sb.PortGroup, "ports", f"{datapath.key}_{name}") or ())


class _Members(Mapping[str, tuple[str, ...]]):
    """Address sets or port groups, each fetched on first use."""

    def __init__(self, find: Callable[[str], tuple[str, ...] | None]) -> None:
        self._find = find

    def __getitem__(self, name: str) -> tuple[str, ...]:
        found = self._find(name)
        if found is None:
            raise KeyError(name)
        return found

    def __iter__(self) -> Iterable[str]:  # type: ignore[override]
        raise NotImplementedError("address sets and port groups cannot be counted or iterated; look them up by name")

    def __len__(self) -> int:
        raise NotImplementedError("address sets and port groups cannot be counted or iterated; look them up by name")
