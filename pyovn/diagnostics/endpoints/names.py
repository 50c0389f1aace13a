"""The names that VMs have besides those of their ports: in `external_ids`, in DNS, and in their cloud."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from pyovn.diagnostics.clouds.cloud import Rank
from pyovn.diagnostics.clouds.known import CLOUDS, aliases, describe, display_name, owner_of
from pyovn.diagnostics.database.memory import remembered
from pyovn.diagnostics.database.ports import LogicalPort
from pyovn.diagnostics.network.addresses import addresses_in, parse_address
from pyovn.diagnostics.network.view import MACHINES, ReadNetwork, datapath_of
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import SwitchPortOptions

_WORD = re.compile(r'(?:iface-id |[="]*)[\w.-]+')
"""A word. The value of a setting or in a match includes its prefix, so that it is not taken for a name."""


class Candidate(NamedTuple):
    """An object that a word may mean: a port, an address, the VMs of a switch, or the members of another group."""

    rank: Rank
    word: str
    """A word that means only this object."""
    port: LogicalPort | None = None
    address: str = ""
    switch: str = ""
    members: tuple[LogicalPort, ...] = ()


def machine_names(port: str, ids: Mapping[str, str], options: Mapping[str, str]) -> list[str]:
    """The names of a port's VM: those in `external_ids`, and its DHCP hostname."""
    names = []
    for key, value in (*ids.items(), ("hostname", SwitchPortOptions.hostname(options))):
        if key.endswith(("name", "pod", "vm")) and not key.endswith("network_name"):
            # The value `true` only marks the kind of the port.
            names.append(display_name(port, ids) if value == "true" else value)
    return list(dict.fromkeys(filter(None, names)))


def _all_ports(network: ReadNetwork) -> list[nb.LogicalSwitchPort]:
    return network.northbound.where(nb.LogicalSwitchPort, columns="name options external_ids")


@remembered
def ports_by_machine(network: ReadNetwork) -> dict[str, list[str]]:
    """Maps each of the `machine_names` to the names of its ports."""
    found: dict[str, list[str]] = {}
    for row in _all_ports(network):
        if row.options or row.external_ids:
            for name in machine_names(row.name, row.external_ids, row.options):
                found.setdefault(name, []).append(row.name)
    return found


def vm_ports(network: ReadNetwork, names: Iterable[str]) -> list[LogicalPort]:
    """The ports with these names that lead to a VM."""
    distinct = sorted(set(names))
    network.southbound.prefetch(sb.PortBinding, "logical_port", distinct)
    return [port for port in map(network.port, distinct) if port and port.kind in MACHINES]


def ports_with_alias(network: ReadNetwork, text: str) -> Iterator[Candidate]:
    """The ports that have this MAC address, or this name or id in their cloud."""
    ranks = {row.name: rank for row in _all_ports(network) if (rank := aliases(row.name, row.external_ids).get(text)) is not None}
    if text.count(":") == 5:
        for row in network.northbound.where(nb.LogicalSwitchPort, columns="name addresses dynamic_addresses"):
            if text.lower() in " ".join((*row.addresses, row.dynamic_addresses or "")).lower().split():
                ranks[row.name] = Rank.ID
    return (Candidate(ranks[port.name], port.name, port=port) for port in vm_ports(network, ranks))


def cloud_groups(network: ReadNetwork, text: str) -> Iterator[Candidate]:
    """A cloud's group of VMs, such as a project, and the VMs on the private networks of a cloud's router."""
    for cloud in CLOUDS:
        rows = [row for row in _all_ports(network) if row.external_ids and text in cloud.groups(row.external_ids)]
        if members := _group_members(network, (row.name for row in rows)):
            names = cloud.groups(rows[0].external_ids)
            yield Candidate(names[text], max(names, key=lambda name: (text in name, names[name])), members=members)
    for row in network.southbound.where(sb.DatapathBinding):
        datapath = datapath_of(row)
        router = describe(nb.LogicalRouter, datapath.name, {}).removeprefix("router ") if datapath.is_router else ""
        if router and text in (datapath.friendly, router):
            private = [side.datapath for side in network.peers(datapath.uuid) if not network.localnets(side.datapath)]
            if members := _group_members(network, (port.name for switch in private for port in network.ports(switch))):
                yield Candidate(Rank.ID if text == router else Rank.NAME, router, members=members)


def _group_members(network: ReadNetwork, names: Iterable[str]) -> tuple[LogicalPort, ...]:
    return tuple(port for port in vm_ports(network, names) if port.kind != "localport")


def cloud_addresses(network: ReadNetwork, text: str) -> Iterator[Candidate]:
    """The address of a cloud's object that is not a port, such as a service."""
    for cloud in CLOUDS:
        if address := cloud.address_of(network, text):
            yield Candidate(cloud.address_rank(text), address, address=address)


def own_groups(network: ReadNetwork, text: str) -> Iterator[Candidate]:
    """The switches and the port group with this name, which may have the prefix `switch:` or `@`."""
    name = text.removeprefix("switch:")
    switches = [each for each in network.switches() if name in (each.name, each.friendly, each.northbound)] if name[:1] not in "@" else []
    for switch in switches:
        is_id = name == switch.northbound or (name == switch.name and owner_of(name, {}) is not None)
        word = f"switch:{name if len(switches) == 1 else switch.northbound}"
        yield Candidate(Rank.ID if is_id else Rank.NAME, word, switch=switch.uuid)
    name = text.removeprefix("@")
    if rows := network.northbound.where(nb.PortGroup, "name", name):
        members = [uuid for row in rows for uuid in row.ports]
        names = [each.name for each in network.northbound.among(nb.LogicalSwitchPort, "_uuid", members, columns="name")]
        yield Candidate(Rank.ID if owner_of(name, {}) else Rank.NAME, f"@{name}", members=tuple(vm_ports(network, names)))


def addresses_of_record(value: str) -> Iterator[str]:
    """The addresses in the value of a DNS record, in canonical form."""
    return map(str, filter(None, map(parse_address, value.replace(",", " ").split())))


def names_by_address(rows: Iterable[nb.DNS | sb.DNS]) -> dict[str, str]:
    """Maps each address in DNS records to its name, without the domain."""
    names = {}
    for row in rows:
        for name, value in row.records.items():
            names.update(dict.fromkeys(addresses_of_record(value), name.partition(".")[0]))
    return names


def name_in_dns(names: Mapping[str, str], entries: tuple[str, ...]) -> str:
    """The name of the first address of a port that has one in `names`."""
    return next(filter(None, (names.get(str(address)) for address in addresses_in(entries))), "")


def dns_rows(network: ReadNetwork, datapath: str) -> list[nb.DNS]:
    switches = network.northbound.where(nb.LogicalSwitch, "_uuid", network.datapath(datapath).northbound, columns="dns_records")
    return network.northbound.among(nb.DNS, "_uuid", switches[0].dns_records if switches else ())


@remembered
def _dns_names(network: ReadNetwork, datapath: str) -> dict[str, str]:
    return names_by_address(dns_rows(network, datapath))


def readable_names(network: ReadNetwork, names: Iterable[str]) -> dict[str, str]:
    """The readable names of those ports that a cloud has made."""
    found = {}
    for port in vm_ports(network, names):
        row = network.southbound.one(sb.PortBinding, "logical_port", port.name)
        if row is not None and owner_of(port.name, row.external_ids):
            found[port.name] = display_name(port.name, row.external_ids, name_in_dns(_dns_names(network, port.datapath), port.addresses))
    return distinct_names(found)


def distinct_names(found: Mapping[str, str]) -> dict[str, str]:
    """Leave out the ports without a name, and add a part of the id to a name that several ports have."""
    uses = Counter(found.values())
    return {port: name if uses[name] == 1 else f"{name} (…{port[-12:]})" for port, name in found.items() if name}


def words_in(texts: Iterable[str]) -> set[str]:
    """The words that `renamed` would look up."""
    return {word for text in texts for word in _WORD.findall(text)}


def renamed(texts: Iterable[str], names: Mapping[str, str]) -> tuple[str, ...]:
    """Replace whole words, but no values of settings or matches."""
    if not names:
        return tuple(texts)
    return tuple(_WORD.sub(lambda word: names.get(word[0], word[0]), text) for text in texts)
