"""The objects that a word of a question may mean: ports, groups of VMs, and the addresses of a cloud's objects."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pyovn.diagnostics.model.clouds.cloud import Rank
from pyovn.diagnostics.model.clouds.known import CLOUDS, owner_of
from pyovn.diagnostics.model.database.ports import JOINED, LogicalPort
from pyovn.diagnostics.model.endpoints.directory import directory_of
from pyovn.diagnostics.model.network.view import MACHINES, ReadNetwork, datapath_of
from pyovn.schemas import nb, sb


class Candidate(NamedTuple):
    """An object that a word may mean: a port, an address, the VMs of a switch, or the members of another group."""

    rank: Rank
    word: str
    """A word that means only this object."""
    port: LogicalPort | None = None
    address: str = ""
    switch: str = ""
    members: tuple[LogicalPort, ...] = ()


def _ports(network: ReadNetwork, names: Iterable[str]) -> list[LogicalPort]:
    distinct = sorted(set(names))
    network.southbound.prefetch(sb.PortBinding, "logical_port", distinct)
    return list(filter(None, map(network.port, distinct)))


def vm_ports(network: ReadNetwork, names: Iterable[str]) -> list[LogicalPort]:
    """The ports with these names that lead to a VM."""
    return [port for port in _ports(network, names) if port.kind in MACHINES]


def named_ports(network: ReadNetwork, text: str) -> Iterator[Candidate]:
    """The ports that have this MAC address, or this name or id in their cloud or in DNS."""
    directory = directory_of(network)
    rows = directory.rows(nb.LogicalSwitchPort)
    ranks = {rows[uuid].name: rank for uuid, rank in directory.meanings(nb.LogicalSwitchPort, text).items()}
    may_be_mac = text.count(":") == 5
    if may_be_mac:
        for row in network.northbound.where(nb.LogicalSwitchPort, columns="name type addresses dynamic_addresses"):
            addresses = " ".join((*row.addresses, row.dynamic_addresses or "")).lower().split()
            if row.type in MACHINES and text.lower() in addresses:
                ranks[row.name] = Rank.ID
    for port in _ports(network, ranks):
        if port.kind != JOINED:
            yield Candidate(ranks[port.name], port.name, port=port)


def cloud_groups(network: ReadNetwork, text: str) -> Iterator[Candidate]:
    """A cloud's group of VMs, such as a project."""
    ports = directory_of(network).rows(nb.LogicalSwitchPort).values()
    for cloud in CLOUDS:
        rows = [row for row in ports if row.external_ids and text in cloud.groups(row.external_ids)]
        if members := _group_members(network, (row.name for row in rows)):
            ranks = cloud.groups(rows[0].external_ids)
            # Of the names that contain the word, that with the highest rank is the least ambiguous.
            best_name = max(ranks, key=lambda name: (text in name, ranks[name]))
            yield Candidate(ranks[text], best_name, members=members)


def cloud_routers(network: ReadNetwork, text: str) -> Iterator[Candidate]:
    """The VMs on the private networks of a cloud's router."""
    meanings = directory_of(network).meanings(nb.LogicalRouter, text)
    for row in network.southbound.where(sb.DatapathBinding):
        datapath = datapath_of(row)
        cloud = owner_of(datapath.name, {}) if datapath.is_router else None
        router = cloud.router_title(datapath.name) if cloud else ""
        rank = Rank.ID if text == router else meanings.get(datapath.northbound)
        if not router or rank is None or text == datapath.name:
            continue
        private = [side.datapath for side in network.peers(datapath.uuid) if not network.localnets(side.datapath)]
        if members := _group_members(network, (port.name for switch in private for port in network.ports(switch))):
            yield Candidate(rank, router, members=members)


def _group_members(network: ReadNetwork, names: Iterable[str]) -> tuple[LogicalPort, ...]:
    return tuple(port for port in vm_ports(network, names) if port.kind != "localport")


def cloud_addresses(network: ReadNetwork, text: str) -> Iterator[Candidate]:
    """The address of a cloud's object that is not a port, such as a service."""
    for cloud in CLOUDS:
        if address := cloud.address_of(network, text):
            yield Candidate(cloud.address_rank(text), address, address=address)


def own_groups(network: ReadNetwork, text: str) -> Iterator[Candidate]:
    """The switches and the port group with this name, which may have the prefix `switch:` or `@`."""
    if not text.startswith("@"):
        yield from _switches(network, text.removeprefix("switch:"))
    name = text.removeprefix("@")
    if rows := network.northbound.where(nb.PortGroup, "name", name):
        members = [uuid for row in rows for uuid in row.ports]
        names = [each.name for each in network.northbound.among(nb.LogicalSwitchPort, "_uuid", members, columns="name")]
        rank = Rank.ID if owner_of(name, {}) else Rank.NAME
        yield Candidate(rank, f"@{name}", members=tuple(vm_ports(network, names)))


def _switches(network: ReadNetwork, name: str) -> Iterator[Candidate]:
    directory = directory_of(network)
    meanings = directory.meanings(nb.LogicalSwitch, name) | {name: Rank.ID}
    switches = [each for each in network.switches() if each.northbound in meanings]
    for switch in switches:
        word = name if len(switches) == 1 else directory.shown(nb.LogicalSwitch, switch.northbound)
        yield Candidate(meanings[switch.northbound], f"switch:{word}", switch=switch.uuid)
