"""Finds the port that owns an address.

Tenants may share addresses, so the search starts near the packet and covers only connected networks.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cache
from typing import Any

from pyovn.diagnostics.model.clouds.known import aliases, display_name
from pyovn.diagnostics.model.endpoints.names import machine_names, name_in_dns, names_by_address
from pyovn.diagnostics.tools.observe.event import End
from pyovn.ovsdb.row import Table
from pyovn.packet.address import format_mac
from pyovn.packet.address_list import parse_address_lists
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import DatapathIds, PortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds


def name_of(datapath: sb.DatapathBinding) -> str:
    """The display name of a switch or router."""
    return (
        DatapathIds.name2(datapath.external_ids) or DatapathIds.name(datapath.external_ids) or str(datapath.tunnel_key)
    )


def _switch_names(datapath: sb.DatapathBinding) -> tuple[str, ...]:
    return tuple(dict.fromkeys(filter(None, (name_of(datapath), DatapathIds.name(datapath.external_ids)))))


class Directory:
    """Looks up ports by name, interface or address in a host's replica of the southbound database."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._addresses = cache(self._addresses_in)
        self._dns_names = cache(self._dns_names_in)
        self._groups = cache(self._groups_of)

    def _find[T: Table](self, table: type[T], column: str, value: Any) -> Iterator[T]:
        return self._rows(table, self._db.find(table, column, value))

    def _every[T: Table](self, table: type[T]) -> Iterator[T]:
        return self._rows(table, self._db.every(table))

    def _rows[T: Table](self, table: type[T], uuids: Iterable[str]) -> Iterator[T]:
        return filter(None, (self._db.get(table, uuid) for uuid in uuids))

    def datapath(self, key: int) -> sb.DatapathBinding | None:
        """The switch or router with a tunnel key."""
        return next(self._find(sb.DatapathBinding, "tunnel_key", key), None)

    def port(self, name: str) -> sb.PortBinding | None:
        return next(self._find(sb.PortBinding, "logical_port", name), None)

    def behind(self, interface: str) -> sb.PortBinding | None:
        """The logical port of an interface. None if it has none, or if nested containers share the interface."""
        row = next(self._find(vswitch.Interface, "name", interface), None)
        name = InterfaceIds.iface_id(row.external_ids) if row else ""
        return self.port(name) if name and not self._db.find(sb.PortBinding, "parent_port", name) else None

    def owner(self, address: str, near: sb.DatapathBinding | None) -> sb.PortBinding | None:
        """The port that has an IP or Ethernet address, found by a breadth-first search from the datapath `near`."""
        datapaths: list[str] = [] if near is None else [near.uuid]
        seen = set(datapaths)
        for datapath in datapaths:
            owners, neighbors = self._addresses(datapath)
            if address in owners:
                return owners[address]
            datapaths += sorted(neighbors - seen)
            seen |= neighbors
        return None

    def end(self, address: str, port: sb.PortBinding | None) -> End:
        """The `End` for an address, with the names, switch and port groups of its port if that is known."""
        datapath = None if port is None else self._db.get(sb.DatapathBinding, port.datapath or "")
        if port is None or datapath is None:
            return End(address)
        return End(
            address,
            port.logical_port,
            name_of(datapath),
            self._groups(port.logical_port),
            self._names_of(port),
            _switch_names(datapath),
        )

    def knows(self, name: str) -> bool:
        """Whether a port, VM, switch or port group has this name, with or without `switch:` or `@`."""
        return (
            self.port(name) is not None
            or any(name.removeprefix("switch:") in _switch_names(row) for row in self._every(sb.DatapathBinding))
            or name.removeprefix("@") in map(self._group_name, self._db.every(sb.PortGroup))
            or any(name in self._names_of(port) for port in self._every(sb.PortBinding))
        )

    def _addresses_in(self, datapath: str) -> tuple[dict[str, sb.PortBinding], set[str]]:
        """A datapath's ports, keyed by addresses, and the datapaths that it is connected to."""
        ports = list(self._find(sb.PortBinding, "datapath", datapath))
        peers = (self.port(name) for port in ports if (name := PortOptions.peer(port.options)))
        owners: dict[str, sb.PortBinding] = {}
        # VMs come last, so they replace other ports with the same address.
        for port in sorted(ports, key=lambda port: not port.type):
            if port.type != "chassisredirect":
                owners |= dict.fromkeys(_addresses_of(port), port)
        return owners, {peer.datapath for peer in peers if peer is not None and peer.datapath}

    def _dns_names_in(self, datapath: str) -> dict[str, str]:
        return names_by_address(self._find(sb.DNS, "datapaths", datapath))

    def _names_of(self, port: sb.PortBinding) -> tuple[str, ...]:
        """The names of a port's VM, the most readable first."""
        if port.type not in ("", "virtual"):
            return ()
        name = port.logical_port
        ids = port.external_ids
        shown = ids.get("name") or display_name(name, ids, name_in_dns(self._dns_names(port.datapath or ""), port.mac))
        return tuple(dict.fromkeys([shown or name, *machine_names(name, ids, port.options), *aliases(name, ids)]))

    def _groups_of(self, port: str) -> tuple[str, ...]:
        return tuple(sorted(set(map(self._group_name, self._db.find(sb.PortGroup, "ports", port)))))

    def _group_name(self, ref: str) -> str:
        """The northbound name of a port group. Its southbound rows, one for each switch, are called KEY_NAME."""
        row = self._db.get(sb.PortGroup, ref)
        return "" if row is None else row.name.partition("_")[2]


def _addresses_of(port: sb.PortBinding) -> Iterator[str]:
    for parsed in parse_address_lists(port.mac):
        yield format_mac(parsed.mac)
        yield from map(str, parsed.ips)
