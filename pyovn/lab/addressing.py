"""The subnets of a logical switch, and the assignment of their addresses to routers and VMs."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network

from pyovn.lab.guest.packets import Address
from pyovn.lab.mistake import Mistake
from pyovn.packet.address import format_mac

Subnet = IPv4Network | IPv6Network

LOCAL = 0x0200 << 32
"""The first two bytes of locally administered MAC addresses."""


@dataclass(slots=True, eq=False)
class LabSwitch:
    """A logical switch. The first address of each subnet is kept for a router."""

    name: str
    subnets: tuple[Subnet, ...]
    dhcp: str = ""
    """The uuid of its DHCP options, if VMs get their addresses by DHCP."""
    gateways: tuple[Address, ...] = ()
    """The addresses of the first router that was connected to this switch."""
    owners: dict[Address | str, str] = field(default_factory=dict)
    """The name of the VM or router that has each IP and MAC address."""
    _free: int = 2

    def free_addresses(self) -> tuple[Address, ...]:
        """The next free address of each subnet."""
        while not self.owners.keys().isdisjoint(self.numbered(self._free)):
            self._free += 1
        return self.numbered(self._free)

    def numbered(self, number: int) -> tuple[Address, ...]:
        """The address with this number in each subnet."""
        for subnet in self.subnets:
            if subnet.num_addresses <= number + 1:
                raise Mistake(f"switch {self.name}: {subnet} has no address left; choose a larger subnet")
        return tuple(subnet[number] for subnet in self.subnets)

    def covers(self, text: str) -> bool:
        """Whether `text` is an address in one of the switch's subnets."""
        try:
            return any(ip_address(text) in subnet for subnet in self.subnets)
        except ValueError:
            return False

    def give(self, name: str, *addresses: Address | str) -> None:
        """Record the owner of some IP or MAC addresses."""
        for address in addresses:
            if self.owners.get(address, name) != name:
                raise Mistake(f"{address} is needed by both {self.owners[address]} and {name}; give one of them another address")
        self.owners.update(dict.fromkeys(addresses, name))

    def with_length(self, addresses: Iterable[Address]) -> list[str]:
        """Addresses with the prefix length of their subnet."""
        return [f"{address}/{self._subnet(address).prefixlen}" for address in addresses]

    def _subnet(self, address: Address) -> Subnet:
        containing = next((subnet for subnet in self.subnets if address in subnet), None)
        if containing is None:
            remedy = f"choose one in {' or '.join(map(str, self.subnets))}" if self.subnets else "give the switch a subnet"
            raise Mistake(f"{address} is not in a subnet of switch {self.name}; {remedy}")
        if address in (containing[0], containing[-1]) and containing.num_addresses > 2:
            raise Mistake(f"{address} stands for all of {containing}; choose an address from {containing[2]} to {containing[-2]}")
        return containing


def parse_subnet(text: str, *, strict: bool = True) -> Subnet:
    """Parse a subnet. Raises `Mistake`, with an example of the expected form, if the text is invalid."""
    try:
        if "/" not in text:
            raise ValueError("it has no prefix length")
        return ip_network(text.replace("%", " "), strict=strict)
    except ValueError as error:
        raise Mistake(f'"{text}" is not a subnet such as 10.0.0.0/24: {error}') from None


def parse_address(text: str) -> Address:
    """Parse an IP address. Raises `Mistake`, with an example of the expected form, if the text is invalid."""
    try:
        return ip_address(text.replace("%", " "))
    except ValueError:
        raise Mistake(f'"{text}" is not an address such as 10.0.0.5') from None


def parse_mac(text: str) -> str:
    """Parse and normalize a unicast MAC address. Raises `Mistake`, with an example of the expected form, if the text is invalid."""
    if not re.fullmatch(r"[0-9a-f][02468ace](:[0-9a-f]{2}){5}", text.lower()):
        raise Mistake(f'"{text}" is not a unicast MAC address such as 02:00:00:00:00:05')
    return text.lower()


def mac_for(addresses: Sequence[Address], number: int = 0) -> str:
    """A locally administered MAC address that ends in the last four bytes of the first IP address, or in `number` if there is no IP
    address.
    """
    return format_mac(LOCAL | (int(addresses[0]) & 0xFFFFFFFF if addresses else 0xFF000000 | number))
