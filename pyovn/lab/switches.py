"""The lab's view of logical switches and their ports.

A switch remembers what the lab has built it with, and reads everything else from the northbound database.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache
from ipaddress import ip_address, ip_interface, ip_network
from typing import cast

from pyovn.lab.guest.packets import Address
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb
from pyovn.topology.addressing import Subnet, conflict, numbered, subnet_for_port

USUAL_LENGTH = {4: 24, 6: 64}
"""The prefix length that a VM assumes if no row names its subnet."""

_MAC = re.compile(r"[0-9a-f]{2}(:[0-9a-f]{2}){5}")


def rows_of[T: Table](database: Database, table: type[T]) -> Mapping[str, T]:
    return cast("Mapping[str, T]", database.tables[table.__table__].rows)


def rows_with[T: Table](database: Database, table: type[T], column: str, value: object) -> list[T]:
    rows = rows_of(database, table)
    return [rows[uuid] for uuid in database.tables[table.__table__].find(column, value)]


def owners_of_port[T: Table](database: Database, table: type[T], port: str) -> list[T]:
    """The switches or routers that have the port with this UUID."""
    rows = rows_of(database, table)
    return [rows[uuid] for uuid in database.tables[table.__table__].find_holding("ports", port)]


@lru_cache(maxsize=4096)
def parse_entry(entry: str) -> tuple[str, tuple[Address, ...]]:
    """The MAC address and the IP addresses in one entry of a port's `addresses`.

    The MAC address is empty for a keyword.
    """
    words = entry.lower().replace(",", " ").split()
    mac = words[0] if words and _MAC.fullmatch(words[0]) else ""
    addresses = []
    for word in words[1:]:
        with suppress(ValueError):
            addresses.append(ip_interface(word).ip)
    return mac, tuple(addresses)


def addresses_of(port: nb.LogicalSwitchPort) -> tuple[str, tuple[Address, ...]]:
    """The first MAC address of a port, with its IP addresses. They may be static, or assigned by ovn-northd."""
    for entry in (port.dynamic_addresses or "", *port.addresses):
        mac, addresses = parse_entry(entry)
        if mac:
            return mac, addresses
    return "", ()


def prefix_lengths_of(port: nb.LogicalSwitchPort) -> dict[Address, int]:
    """The prefix lengths that a port's `addresses` state."""
    lengths: dict[Address, int] = {}
    for word in " ".join(port.addresses).replace(",", " ").split():
        if "/" in word:
            with suppress(ValueError):
                interface = ip_interface(word)
                lengths[interface.ip] = interface.network.prefixlen
    return lengths


def subnets_in(texts: Iterable[str]) -> list[Subnet]:
    subnets = []
    for text in texts:
        with suppress(ValueError):
            subnets.append(ip_network(text, strict=False))
    return subnets


@dataclass(slots=True)
class _Facts:
    """The contents of a switch at one moment."""

    subnets: tuple[Subnet, ...] = ()
    physical_network: str = ""
    routers: dict[Address, str] = field(default_factory=dict)
    """The MAC address for each address of a router on the switch."""
    owners: dict[Address | str, str] = field(default_factory=dict)


def _read_facts(northbound: Database, switch: nb.LogicalSwitch, planned: tuple[Subnet, ...]) -> _Facts:
    facts = _Facts(planned)
    ports = rows_of(northbound, nb.LogicalSwitchPort)
    options_in_use: set[str] = set()
    networks: list[str] = []
    for port in (ports[uuid] for uuid in switch.ports):
        options_in_use.update(filter(None, (port.dhcpv4_options, port.dhcpv6_options)))
        if port.type == "router":
            networks += _add_router(northbound, facts, port.options.get("router-port", ""))
        elif port.type == "localnet":
            facts.physical_network = port.options.get("network_name", "")
        elif port.addresses:
            mac, addresses = addresses_of(port)
            facts.owners.update(dict.fromkeys((mac, *addresses), port.name))

    if planned:
        return facts

    dhcp_rows = rows_of(northbound, nb.DHCPOptions)
    stated = sorted(networks)
    stated += sorted(dhcp_rows[uuid].cidr for uuid in options_in_use)
    stated.append(switch.other_config.get("subnet", ""))
    if prefix := switch.other_config.get("ipv6_prefix"):
        stated.append(f"{prefix.partition('/')[0]}/64")
    subnets = dict.fromkeys(subnets_in(stated))
    facts.subnets = tuple(subnet for subnet in subnets if subnet.version == 4 or not subnet.is_link_local)
    return facts


def _add_router(northbound: Database, facts: _Facts, port_name: str) -> tuple[str, ...]:
    """Note the addresses of a router port, and return its networks."""
    for port in rows_with(northbound, nb.LogicalRouterPort, "name", port_name):
        routers = owners_of_port(northbound, nb.LogicalRouter, port.uuid)
        mac, addresses = parse_entry(" ".join((port.mac, *port.networks)))
        facts.routers.update(dict.fromkeys(addresses, mac))
        facts.owners.update(dict.fromkeys((mac, *addresses), routers[0].name if routers else port.name))
        return port.networks
    return ()


class LabSwitch:
    """A logical switch, as the northbound database has it now. The first address of each subnet is kept for a router.

    A switch that has no row, because it is not created yet or no longer exists, has only the `planned` subnets.
    """

    def __init__(
        self, northbound: Callable[[], Database], name: str, uuid: str = "", planned: tuple[Subnet, ...] = ()
    ) -> None:
        self.name = name
        self.uuid = uuid
        self._northbound = northbound
        self.planned = planned
        """The subnets that the lab has built it with."""
        self.planned_gateways: tuple[Address, ...] = ()
        """The addresses that a topology file gives to the VMs' default router."""
        self.dhcp = ""
        """The UUID of the DHCP options for new ports, if the lab has built the switch with DHCP."""
        self._facts = _Facts()
        self._read_at: tuple[Database, str] | None = None

    def __eq__(self, other: object) -> bool:
        return isinstance(other, LabSwitch) and (self.name, self.uuid) == (other.name, other.uuid)

    def __hash__(self) -> int:
        return hash(self.uuid)

    def __repr__(self) -> str:
        return f"LabSwitch({self.name!r})"

    def _now(self) -> _Facts:
        northbound = self._northbound()
        if (
            self._read_at is None
            or self._read_at[0] is not northbound
            or self._read_at[1] != northbound.last_transaction_id
        ):
            self._read_at = northbound, northbound.last_transaction_id
            row = rows_of(northbound, nb.LogicalSwitch).get(self.uuid)
            self._facts = _Facts(self.planned) if row is None else _read_facts(northbound, row, self.planned)
        return self._facts

    @property
    def subnets(self) -> tuple[Subnet, ...]:
        """The subnets that the switch was created with, or else those of its routers, its DHCP options and its
        `other_config`.
        """
        return self._now().subnets

    @property
    def physical_network(self) -> str:
        """The network of the switch's localnet port; empty without one."""
        return self._now().physical_network

    @property
    def gateways(self) -> tuple[Address, ...]:
        """The lowest address of a router in each subnet that has one."""
        found = (self.gateway_in(subnet) for subnet in self.subnets)
        return tuple(gateway for gateway in found if gateway is not None)

    @property
    def gateway_mac(self) -> str:
        """The MAC address of the first gateway; empty without one."""
        gateways = self.gateways
        return self._now().routers[gateways[0]] if gateways else ""

    @property
    def owners(self) -> Mapping[Address | str, str]:
        """The name of the port or router that has each IP and MAC address."""
        return self._now().owners

    def gateway_in(self, subnet: Subnet) -> Address | None:
        return min((address for address in self._now().routers if address in subnet), key=int, default=None)

    def free_addresses(self, reserved: Iterable[Address] = ()) -> tuple[Address, ...]:
        """The lowest free address of each subnet. All have the same number in their subnet."""
        taken = [address for address in (*self.owners, *reserved) if not isinstance(address, str)]
        numbers = set()
        for subnet in self.subnets:
            first = int(subnet.network_address)
            numbers |= {int(address) - first for address in taken if address.version == subnet.version}
        number = 2
        while number in numbers:
            number += 1
        return self.numbered(number)

    def numbered(self, number: int) -> tuple[Address, ...]:
        """The address with this number in each subnet."""
        return numbered(self.name, self.subnets, number)

    def covers(self, text: str) -> bool:
        """Whether `text` is an address in one of the switch's subnets."""
        try:
            return any(ip_address(text) in subnet for subnet in self.subnets)
        except ValueError:
            return False

    def check_free(self, name: str, *addresses: Address | str) -> None:
        """Raise `Mistake` if a port or router other than `name` has one of these IP or MAC addresses."""
        for address in addresses:
            owner = self.owners.get(address, name)
            if owner != name:
                raise conflict(address, owner, name)

    def subnet_of(self, address: Address) -> Subnet:
        """The subnet of an existing port's address.

        If the switch has none that contains it, the subnet has the usual length.
        """
        for subnet in self.subnets:
            if address in subnet:
                return subnet
        return ip_network((address, USUAL_LENGTH[address.version]), strict=False)

    def with_length(self, addresses: Iterable[Address]) -> list[str]:
        """Addresses for a new port, with the prefix length of their subnet.

        Raises `Mistake` if the port cannot have one of them.
        """
        return [f"{each}/{subnet_for_port(self.name, self.subnets, each).prefixlen}" for each in addresses]
