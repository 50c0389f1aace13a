"""The names that the tools show for northbound rows, and the rows that a name means.

A shown name means exactly one row. If a cloud's name for a row would mean anything else too, a part of the row's id is
added, as in `web~3a1cb157`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from pyovn.diagnostics.model.clouds.cloud import Rank
from pyovn.diagnostics.model.clouds.known import (
    CLOUDS,
    aliases,
    label,
    main_ports,
    name_of,
    owner_of,
    short_id,
    spellings,
)
from pyovn.diagnostics.model.clouds.naming import QUALIFIER, NamedRow, PlacedPort, Surroundings
from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.diagnostics.model.database.memory import ResultCache, remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.database.rows import FetchedRows
from pyovn.diagnostics.model.endpoints.names import addresses_of_record, machine_names, name_in_dns, names_by_address
from pyovn.diagnostics.model.network.addresses import addresses_in, parse_address
from pyovn.diagnostics.model.network.view import MACHINES, NORTHBOUND, ReadNetwork
from pyovn.schemas import nb, sb

type NamedTable = type[NamedRow]
type Meanings = dict[str, Rank]
"""The UUIDs of the rows that a word may mean, each with its rank."""

COLUMNS: dict[NamedTable, str] = {
    nb.LogicalSwitchPort: "name type addresses dynamic_addresses options external_ids",
    nb.LogicalSwitch: "name external_ids",
    nb.LogicalRouter: "name external_ids",
    nb.LogicalRouterPort: "name external_ids",
    nb.LoadBalancer: "name vips protocol external_ids",
}
"""The tables whose rows have names, and the columns from which those are derived."""
TABLES = {table.__table__: table for table in COLUMNS}
MANY_SWITCHES = 100
_SWITCH_COLUMNS = "ports dns_records external_ids"
_KEYWORDS = ("any", "internet", "physical")
_PREFIXES = ("-", "@", "switch:", "address:")
"""These words and beginnings have their own meanings in a question."""


class Directory:
    """The names in one northbound database. Each table is read when it is first needed."""

    def __init__(
        self, northbound: FetchedRows, memory: ResultCache, stated: Mapping[str, Sequence[str]] | None = None
    ) -> None:
        """`stated` has the addresses that the user has given to the VMs of some ports."""
        self.northbound = northbound
        self.memory = memory
        self._stated = stated or {}

    # From a row to its name

    def shown(self, table: NamedTable, uuid: str) -> str:
        """The name to show for a row; its UUID if it has none, or does not exist."""
        row = self.rows(table).get(uuid)
        if row is None:
            return uuid
        name = self._readable(row) or row.name
        if not name:
            return uuid
        if self._means_only(row, name):
            return name
        has_own_name = bool(row.name) and len(self._by_name(table)[row.name]) == 1
        if has_own_name and not short_id(row):
            return row.name
        return self._qualified(row) if _is_word(name) else row.name or uuid

    def shown_for(self, table: NamedTable, name: str) -> str:
        """Like `shown`, for the row with this `name` column. It is the same name unless exactly one row has it."""
        rows = self._by_name(table).get(name, ())
        return self.shown(table, rows[0].uuid) if len(rows) == 1 else name

    def replacements(self, words: Iterable[str]) -> dict[str, str]:
        """The names to show instead of those words that a cloud has generated for its ports, switches and routers."""
        wanted = set(words)
        found = {}
        for table in (nb.LogicalSwitch, nb.LogicalRouter, nb.LogicalRouterPort, nb.LogicalSwitchPort):
            generated = self._generated(table)
            for word in wanted & generated.keys():
                row = generated[word]
                if self._readable(row):
                    found[word] = self.shown(table, row.uuid)
        return found

    @remembered
    def _generated(self, table: NamedTable) -> dict[str, NamedRow]:
        rows = filter(self._may_have_name, self.rows(table).values())
        return {word: row for row in rows for word in spellings(row)}

    def _qualified(self, row: NamedRow) -> str:
        return f"{self._readable(row) or row.name}{QUALIFIER}{short_id(row) or row.uuid[:8]}"

    def _readable(self, row: NamedRow) -> str:
        """A cloud's name for a row, which other rows may have too; empty if there is none."""
        if not self._may_have_name(row):
            return ""
        if isinstance(row, nb.LogicalSwitchPort):
            return name_of(row, self._around(row))
        return name_of(row, Surroundings(label=self._label))

    def _may_have_name(self, row: NamedRow) -> bool:
        """A quick test that spares the work for most rows of a network that no cloud manages."""
        if row.external_ids:
            return True
        return isinstance(row, nb.LogicalSwitchPort) and bool(row.type or self._records())

    def _around(self, port: nb.LogicalSwitchPort) -> Surroundings:
        switch = self._switches_of_ports().get(port.uuid)
        if switch is None:
            return Surroundings()
        in_dns = self._dns_names(switch.uuid)
        dns_name = name_in_dns(in_dns, _entries(port)) if in_dns else ""
        return Surroundings(dns_name, label(nb.LogicalSwitch, switch.external_ids), self._label)

    def _label(self, name: str) -> str:
        for table in (nb.LogicalSwitch, nb.LogicalRouter):
            for row in self._by_name(table).get(name, ()):
                return label(table, row.external_ids)
        return ""

    def _means_only(self, row: NamedRow, name: str) -> bool:
        if isinstance(row, nb.LogicalSwitchPort) and name == row.name:
            return True
        return self._only_meaning(type(row), name) == row.uuid

    @remembered
    def _only_meaning(self, table: NamedTable, name: str) -> str:
        """The UUID of the row that a name means in all commands; empty if there is none."""
        rows = self.find(table, name)
        if len(rows) != 1:
            return ""
        if table is nb.LogicalSwitchPort:
            if not _is_word(name) or name in _KEYWORDS or parse_address(name):
                return ""
            rank = self.meanings(table, name).get(rows[0].uuid, Rank.NAME)
            if name in self._groups() and self._groups()[name] >= rank:
                return ""
        return rows[0].uuid

    @remembered
    def _groups(self) -> dict[str, Rank]:
        """The words that mean several VMs in a question."""
        groups = {row.name: Rank.NAME for row in self.northbound.where(nb.PortGroup, columns="name")}
        for table in (nb.LogicalSwitch, nb.LogicalRouter):
            groups |= dict.fromkeys(self._words(table), Rank.NAME)
        for port in self._ports():
            if port.external_ids:
                for cloud in CLOUDS:
                    groups |= cloud.groups(port.external_ids)
        return groups

    # From a name to its rows

    def find(self, table: NamedTable, word: str) -> list[NamedRow]:
        """The rows of a table that a word means. It is ambiguous if there are several."""
        if word in self._by_name(table):
            return self._by_name(table)[word]
        meanings = self.meanings(table, word)
        highest = max(meanings.values(), default=Rank.NAME)
        rows = [self.rows(table)[uuid] for uuid, rank in meanings.items() if rank == highest]
        if table is not nb.LogicalSwitchPort:
            return rows
        main = self.main_ports([row.name for row in rows])
        return [row for row in rows if row.name in main]

    def main_ports(self, names: Sequence[str]) -> set[str]:
        """Of the ports that have one readable name, those that the name means.

        Both are given by their `name` columns.
        """
        if len(names) < 2:
            return set(names)
        switches = self._switches_of_ports()
        ports = [row for name in names for row in self._by_name(nb.LogicalSwitchPort).get(name, ())]
        placed = [
            PlacedPort(row.name, row.external_ids, switches[row.uuid].external_ids)
            for row in ports
            if row.uuid in switches
        ]
        return {port.name for port in main_ports(placed)}

    def meanings(self, table: NamedTable, word: str) -> Meanings:
        """All rows of a table that a word may mean."""
        found = dict(self._words(table).get(word, ()))
        if table is nb.LogicalSwitchPort:
            found = dict.fromkeys(self._in_dns(word.lower()), Rank.NAME) | found
        name, qualifier, _ = word.rpartition(QUALIFIER)
        if qualifier:
            namesakes = (self.rows(table)[uuid] for uuid in self._words(table).get(name, ()))
            found |= {row.uuid: Rank.ID for row in namesakes if self._qualified(row) == word}
        return found

    def suggestions(self) -> set[str]:
        """The names of VMs, from which one is suggested instead of an unknown one."""
        names = set(self._dns_entries())
        for port in self._ports():
            if port.type != "router":
                names.update((self._readable(port), *machine_names(port.name, port.external_ids, port.options)))
        return names - {""}

    @remembered
    def _words(self, table: NamedTable) -> dict[str, Meanings]:
        words: dict[str, Meanings] = {}
        for row in self.rows(table).values():
            for word, rank in self._words_of(row).items():
                words.setdefault(word, {})[row.uuid] = rank
        words.pop("", None)
        return words

    def _words_of(self, row: NamedRow) -> dict[str, Rank]:
        words = {self._readable(row): Rank.NAME}
        if not isinstance(row, nb.LogicalSwitchPort):
            is_id = owner_of(row.name, {}) is not None
            return words | {row.name: Rank.ID if is_id else Rank.NAME}
        if row.options or row.external_ids:
            words |= dict.fromkeys(machine_names(row.name, row.external_ids, row.options), Rank.NAME)
        if row.type in MACHINES:
            words |= aliases(row.name, row.external_ids)
        return words

    # The rows

    @remembered
    def rows(self, table: NamedTable) -> dict[str, NamedRow]:
        """All rows of a table, by UUID. They have only the `COLUMNS`."""
        if table is nb.LogicalSwitchPort:
            return {row.uuid: row for row in self._ports()}
        rows: Sequence[NamedRow] = self.northbound.where(table, columns=COLUMNS[table])
        return {row.uuid: row for row in rows}

    def _ports(self) -> list[nb.LogicalSwitchPort]:
        return self.northbound.where(nb.LogicalSwitchPort, columns=COLUMNS[nb.LogicalSwitchPort])

    def _switch_rows(self) -> list[nb.LogicalSwitch]:
        return self.northbound.where(nb.LogicalSwitch, columns=_SWITCH_COLUMNS)

    def _dns_rows(self) -> list[nb.DNS]:
        return self.northbound.where(nb.DNS)

    @remembered
    def _by_name(self, table: NamedTable) -> dict[str, list[NamedRow]]:
        found: dict[str, list[NamedRow]] = {}
        for row in self.rows(table).values():
            found.setdefault(row.name, []).append(row)
        return found

    @remembered
    def _switches(self) -> dict[str, nb.LogicalSwitch]:
        return {row.uuid: row for row in self._switch_rows()}

    @remembered
    def _switches_of_ports(self) -> dict[str, nb.LogicalSwitch]:
        return {port: switch for switch in self._switches().values() for port in switch.ports}

    @remembered
    def _records(self) -> dict[str, nb.DNS]:
        return {row.uuid: row for row in self._dns_rows()}

    @remembered
    def _dns_names(self, switch: str) -> dict[str, str]:
        """The name of each address in the DNS records of a switch."""
        return names_by_address(filter(None, map(self._records().get, self._switches()[switch].dns_records)))

    @remembered
    def _dns_entries(self) -> dict[str, list[tuple[str, str]]]:
        """For each name in DNS, with and without its domain, the UUIDs of its rows and their values."""
        found: dict[str, list[tuple[str, str]]] = {}
        for row in self._records().values():
            for name, value in row.records.items():
                for word in {name, name.partition(".")[0]}:
                    found.setdefault(word, []).append((row.uuid, value))
        return found

    def _in_dns(self, word: str) -> Iterator[str]:
        """The ports with the addresses of a name in DNS.

        Tenants may share addresses, so the switches that use a record are preferred.
        """
        for record, value in self._dns_entries().get(word, ()):
            for address in addresses_of_record(value):
                near = [
                    port
                    for switch in self._users().get(record, ())
                    for port in self._by_address(switch).get(address, ())
                ]
                yield from near or self._anywhere().get(address, [])

    @remembered
    def _users(self) -> dict[str, list[str]]:
        """The switches that use each DNS row."""
        found: dict[str, list[str]] = {}
        for switch in self._switches().values():
            for record in switch.dns_records:
                found.setdefault(record, []).append(switch.uuid)
        return found

    @remembered
    def _by_address(self, switch: str) -> dict[str, list[str]]:
        """The VM ports of a switch that have each address."""
        rows = self.rows(nb.LogicalSwitchPort)
        found: dict[str, list[str]] = {}
        for port in map(rows.get, self._switches()[switch].ports):
            if isinstance(port, nb.LogicalSwitchPort) and port.type in MACHINES:
                addresses = {*map(str, addresses_in(_entries(port))), *self._stated.get(port.name, ())}
                for address in addresses:
                    found.setdefault(address, []).append(port.uuid)
        return found

    @remembered
    def _anywhere(self) -> dict[str, list[str]]:
        """Like `_by_address`, for all switches."""
        found: dict[str, list[str]] = {}
        for switch in self._switches():
            for address, ports in self._by_address(switch).items():
                found.setdefault(address, []).extend(ports)
        return found


class _PartialDirectory(Directory):
    """A directory of only some switch ports. Their names may also fit the ports that it lacks."""

    def __init__(self, network: ReadNetwork, ports: Sequence[LogicalPort]) -> None:
        super().__init__(network.northbound, ResultCache())
        self._names = [port.name for port in ports]
        self._uuids = sorted({network.datapath(port.datapath).northbound for port in ports})

    def _ports(self) -> list[nb.LogicalSwitchPort]:
        return self.northbound.among(nb.LogicalSwitchPort, "name", self._names, columns=COLUMNS[nb.LogicalSwitchPort])

    def _switch_rows(self) -> list[nb.LogicalSwitch]:
        return self.northbound.among(nb.LogicalSwitch, "_uuid", self._uuids, columns=_SWITCH_COLUMNS)

    def _dns_rows(self) -> list[nb.DNS]:
        return self.northbound.among(nb.DNS, "_uuid", [uuid for row in self._switch_rows() for uuid in row.dns_records])


def directory_for(network: ReadNetwork, ports: Iterable[str]) -> Directory:
    """A directory with at least these ports.

    In a large network it has no others, because reading all takes longer than an answer.
    """
    if len(network.northbound.where(nb.LogicalSwitch, columns=COLUMNS[nb.LogicalSwitch])) <= MANY_SWITCHES:
        return directory_of(network)
    names = sorted(set(ports))
    network.southbound.prefetch(sb.PortBinding, "logical_port", names)
    return _PartialDirectory(network, list(filter(None, map(network.port, names))))


def directory_of(network: ReadNetwork) -> Directory:
    """The directory of a network. Its results are cached in the network's memory."""
    stated = {port: guest.addresses for port, guest in network.guests.items()}
    return Directory(network.northbound, network.memory, stated)


def directory_in(northbound: Fetch) -> Directory:
    return Directory(FetchedRows(northbound, NORTHBOUND), ResultCache())


def _entries(port: nb.LogicalSwitchPort) -> tuple[str, ...]:
    return (*port.addresses, port.dynamic_addresses or "")


def _is_word(name: str) -> bool:
    """Whether a question can contain a name without reading it as a list, a group or a port with an address."""
    return not name.startswith(_PREFIXES) and "," not in name and "@" not in name
