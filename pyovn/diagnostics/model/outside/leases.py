"""The subnets and routes that DHCPv4 gives to VMs.

For 10.0.0.0/24 with `router=10.0.0.1` and `classless_static_route={10.9.0.0/16,10.0.0.7}`, the lease has two routes:
10.0.0.0/24 is `ON_LINK`, and 10.9.0.0/16 goes to 10.0.0.7. It has no default route, because a client that gets
classless routes ignores the option `router`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import PortAddress, parse_address
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.logical.sets import Range, merge
from pyovn.schemas import nb

ROUTES = ("classless_static_route", "ms_classless_static_route")
ON_LINK, NO_ROUTE = 0, -1
"""The next hops for destinations that need no router, and for those that the VM has no route to."""


class Lease(NamedTuple):
    """The routing table of the VMs that have the same DHCP options."""

    row: nb.DHCPOptions
    subnet: PortAddress
    routes: list[tuple[PortAddress, int]]
    """The prefixes, longest first, each with its next hop."""
    ports: Sequence[Range]
    """The numbers of the VMs' ports."""

    def lacks_route(self, destination: PortAddress) -> bool:
        return next((hop for prefix, hop in self.routes if prefix.covers(destination)), ON_LINK) == NO_ROUTE


def default_routes(options: Mapping[str, str]) -> list[tuple[str, str]]:
    """The routes of the option `router`, as prefixes and next hops."""
    return [("0.0.0.0/0", hop) for hop in _words(options, "router")]


def routing_tables(options: Mapping[str, str]) -> list[list[tuple[str, str]]]:
    """The prefixes and next hops that a client may install.

    One that gets classless routes ignores `router` (RFC 3442).
    """
    tables = []
    for key in ROUTES:
        # The option is a flat list: prefix, next hop, prefix, next hop.
        if words := _words(options, key):
            tables.append(list(zip(words[::2], words[1::2])))
    return tables or [default_routes(options)]


def _words(options: Mapping[str, str], key: str) -> list[str]:
    return re.findall(r"[\d./]+", options.get(key, ""))


def clients(network: ReadNetwork, switch: str, number: int | None) -> Iterator[tuple[LogicalPort, nb.DHCPOptions]]:
    """Like `with_options`, for the port with this number. Without a number, for all ports of a switch."""
    if number is not None:
        return with_options(network, filter(None, [network.port_at(number)]))
    return with_options(network, network.ports(switch) if network.northbound.where(nb.DHCPOptions, columns="") else ())


def with_options(network: ReadNetwork, ports: Iterable[LogicalPort]) -> Iterator[tuple[LogicalPort, nb.DHCPOptions]]:
    """The VM ports that have DHCPv4 options, each with its `DHCP_Options` row."""
    by_name = {port.name: port for port in ports if port.kind == ""}
    for row in network.northbound.among(nb.LogicalSwitchPort, "name", list(by_name), columns="name dhcpv4_options"):
        if (uuid := row.dhcpv4_options) and (options := network.northbound.row(nb.DHCPOptions, uuid)):
            yield by_name[row.name], options


@remembered
def leases(network: ReadNetwork, switch: str, number: int | None = None) -> list[Lease]:
    """The leases of a switch's VMs, or that of the port with this number."""
    rows: dict[str, nb.DHCPOptions] = {}
    port_numbers: dict[str, list[int]] = {}
    for port, row in clients(network, switch, number):
        rows.setdefault(row.uuid, row)
        port_numbers.setdefault(row.uuid, []).append(network.port_number(port.name))

    found = []
    for uuid, row in rows.items():
        subnet = parse_address(row.cidr)
        if subnet and not subnet.ipv6:
            ports = merge((port, port) for port in port_numbers[uuid])
            found.append(Lease(row, subnet, _routes(row.options, subnet), ports))
    return found


def _routes(options: Mapping[str, str], subnet: PortAddress) -> list[tuple[PortAddress, int]]:
    """The value of `Lease.routes`."""
    routes = []
    # With this netmask, a VM sends everything to its router, as on Incus's `l3only` networks.
    if _words(options, "netmask") != ["255.255.255.255"]:
        routes.append((subnet, ON_LINK))
    for prefix_text, hop_text in routing_tables(options)[0]:
        prefix = parse_address(prefix_text)
        hop = parse_address(hop_text)
        if prefix and hop:
            routes.append((prefix, hop.ip))
    if not default_routes(options):
        everywhere = PortAddress(ip=0, ipv6=False, mask=0)
        routes.append((everywhere, NO_ROUTE))
    return sorted(routes, key=lambda route: -route[0].mask)
