"""The names that VMs have besides those of their ports: in `external_ids`, in DHCP and in DNS."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from pyovn.diagnostics.model.clouds.known import display_name
from pyovn.diagnostics.model.network.addresses import addresses_in, parse_address
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import SwitchPortOptions


def machine_names(port: str, ids: Mapping[str, str], options: Mapping[str, str]) -> list[str]:
    """The names of a port's VM: those in `external_ids`, and its DHCP hostname."""
    names = []
    for key, value in (*ids.items(), ("hostname", SwitchPortOptions.hostname(options))):
        if key.endswith(("name", "pod", "vm")) and not key.endswith("network_name"):
            # The value `true` only marks the kind of the port.
            names.append(display_name(port, ids) if value == "true" else value)
    return list(dict.fromkeys(filter(None, names)))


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
    switches = network.northbound.where(
        nb.LogicalSwitch, "_uuid", network.datapath(datapath).northbound, columns="dns_records"
    )
    return network.northbound.among(nb.DNS, "_uuid", switches[0].dns_records if switches else ())
