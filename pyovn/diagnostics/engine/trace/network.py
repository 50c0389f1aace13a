"""The southbound rows that a trace needs, fetched when the packet gets there."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import cached_property

from pyovn.core.value import Value
from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.diagnostics.model.database.memory import ResultCache, remembered
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort, named_datapath, port_of
from pyovn.diagnostics.model.database.rows import FetchedRows
from pyovn.logical.tables import Pipeline
from pyovn.ovsdb.row import Table
from pyovn.schemas import sb


class UnknownName(Exception):
    """An unknown datapath or port; the text is the line to print."""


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


_COLUMNS: dict[type[Table], str] = {
    sb.AddressSet: "name addresses",
    sb.DatapathBinding: "tunnel_key external_ids",
    sb.DHCPOptions: "name code type",
    sb.DHCPv6Options: "name code type",
    sb.FDB: "dp_key port_key",
    sb.LogicalDPGroup: "",
    sb.LogicalFlow: "pipeline table_id priority match actions external_ids",
    sb.MACBinding: "ip mac",
    sb.MulticastGroup: "name tunnel_key ports",
    sb.PortBinding: "logical_port type tunnel_key datapath options external_ids port_security chassis mac",
    sb.PortGroup: "name ports",
    sb.StaticMACBinding: "ip mac",
}


class Network:
    """A southbound database as seen by a trace."""

    def __init__(self, fetch: Fetch) -> None:
        self.memory = ResultCache()
        self.rows = FetchedRows(fetch, _COLUMNS)

    @cached_property
    def datapaths(self) -> dict[str, Datapath]:
        """Every datapath by uuid."""
        return {
            row.uuid: named_datapath(row.uuid, row.tunnel_key, row.external_ids)
            for row in self.rows.where(sb.DatapathBinding)
        }

    def find_datapath(self, name: str) -> Datapath:
        """The datapath with this name, or whose northbound or southbound row has this uuid.

        Raises UnknownName if there is none or more than one.
        """
        found = [d for d in self.datapaths.values() if name in (d.name, d.friendly, d.uuid, d.northbound)]
        if len(found) > 1:
            raise UnknownName(f'name "{name}" matches multiple datapaths')
        if not found:
            raise UnknownName(f'unknown datapath "{name}"')
        return found[0]

    @remembered
    def port(self, name: str) -> LogicalPort | None:
        """A port by name, on any datapath."""
        row = self.rows.one(sb.PortBinding, "logical_port", name)
        return port_of(row, row.mac) if row else None

    @remembered
    def ports(self, datapath: Datapath) -> dict[int, LogicalPort]:
        """The ports of a datapath by key."""
        rows = self.rows.where(sb.PortBinding, "datapath", datapath.uuid)
        self.rows.note(sb.PortBinding, "logical_port", rows)
        return {row.tunnel_key: port_of(row, row.mac) for row in rows}

    def multicast_groups(self, datapath: Datapath) -> dict[int, tuple[str, tuple[str, ...]]]:
        """Maps the key of each multicast group of a datapath to the group's name and the UUIDs of its ports."""
        return {
            row.tunnel_key: (row.name, row.ports)
            for row in self.rows.where(sb.MulticastGroup, "datapath", datapath.uuid)
        }

    def port_key(self, datapath: Datapath, name: str) -> int | None:
        """The key of this port or multicast group; None if the datapath has neither."""
        return self._keys(datapath).get(name)

    @remembered
    def _keys(self, datapath: Datapath) -> dict[str, int]:
        groups = {name: key for key, (name, _) in self.multicast_groups(datapath).items()}
        return groups | {port.name: key for key, port in self.ports(datapath).items()} | {"none": 0}

    def flows(self, datapath: Datapath, pipeline: Pipeline, table: int) -> list[LogicalFlow]:
        """The flows of one table by descending priority."""
        return self._tables(datapath).get((pipeline, table), [])

    @remembered
    def _tables(self, datapath: Datapath) -> dict[tuple[Pipeline, int], list[LogicalFlow]]:
        rows = self.rows.where(sb.LogicalFlow, "logical_datapath", datapath.uuid)
        groups = self.rows.where(sb.LogicalDPGroup, "datapaths", datapath.uuid)
        rows += self.rows.among(sb.LogicalFlow, "logical_dp_group", [group.uuid for group in groups])
        tables: dict[tuple[Pipeline, int], list[LogicalFlow]] = {}
        for row in rows:
            ids = row.external_ids
            origin = ids.get("stage-name", ""), ids.get("source", ""), ids.get("stage-hint", "")
            flow = LogicalFlow(row.uuid, row.table_id, row.priority, row.match, row.actions, *origin)
            tables.setdefault((Pipeline[row.pipeline.upper()], row.table_id), []).append(flow)
        for flows in tables.values():
            # OVN does not define which of two matching flows with the same priority applies. Like upstream, choose the
            # lower UUID.
            flows.sort(key=lambda flow: (-flow.priority, flow.uuid))
        return tables

    @property
    def address_sets(self) -> Mapping[str, tuple[str, ...]]:
        """The address sets, `$name`."""
        return _Members(lambda name: row.addresses if (row := self.rows.named(sb.AddressSet, name)) else None)

    def port_groups(self, datapath: Datapath) -> Mapping[str, tuple[str, ...]]:
        """The port groups, `@name`, with their members on this datapath.

        A group has a southbound row only for the datapaths on which it has members.
        """
        return _Members(
            lambda name: row.ports if (row := self.rows.named(sb.PortGroup, f"{datapath.key}_{name}")) else ()
        )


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
