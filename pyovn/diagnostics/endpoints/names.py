"""The names that VMs have besides those of their ports: in `external_ids`, in DNS, and in their cloud."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping

from pyovn.core.listing import some_of
from pyovn.diagnostics.clouds.known import CLOUDS, aliases, describe, display_name, owner_of
from pyovn.diagnostics.database.memory import remembered
from pyovn.diagnostics.database.ports import LogicalPort
from pyovn.diagnostics.network.addresses import addresses_in, parse_address
from pyovn.diagnostics.network.errors import Ambiguous
from pyovn.diagnostics.network.view import MACHINES, ReadNetwork
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import SwitchPortOptions

_WORD = re.compile(r'(?:iface-id |[="]*)[\w.-]+')
"""A word. The value of a setting or in a match includes its prefix, so that it is not taken for a name."""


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


def ports_with_alias(network: ReadNetwork, text: str) -> list[LogicalPort]:
    """The ports that have this MAC address, or this name or id in their cloud."""
    names = [row.name for row in _all_ports(network) if text in aliases(row.name, row.external_ids)]
    if text.count(":") == 5:
        for row in network.northbound.where(nb.LogicalSwitchPort, columns="name addresses dynamic_addresses"):
            if text.lower() in " ".join((*row.addresses, row.dynamic_addresses or "")).lower().split():
                names.append(row.name)
    return vm_ports(network, names)


def cloud_group(network: ReadNetwork, text: str) -> list[LogicalPort]:
    """The VMs of a cloud's group, such as a project, or those on the private networks of a cloud's router."""
    names = [row.name for row in _all_ports(network) if any(text in cloud.groups(row.external_ids) for cloud in CLOUDS)]
    routers, sides = [], []
    for row in network.southbound.where(sb.DatapathBinding):
        datapath = network.datapath(row.uuid)
        title = describe(nb.LogicalRouter, datapath.name, {}) if datapath.is_router else ""
        if text and title and text in (datapath.friendly, title.removeprefix("router ")):
            routers.append(title)
            sides = network.peers(datapath.uuid)
    if len(routers) > 1:
        raise Ambiguous(f"{text} fits {len(routers)} routers; name one of them: {some_of(routers)}")
    if not names:
        for side in sides:
            if not network.localnets(side.datapath):
                names += (port.name for port in network.ports(side.datapath))
    return [port for port in vm_ports(network, names) if port.kind != "localport"]


def cloud_address(network: ReadNetwork, text: str) -> str:
    """The address of a cloud's object that is not a port, such as a service; empty if none has this name."""
    return next(filter(None, (cloud.address_of(network, text) for cloud in CLOUDS)), "")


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
