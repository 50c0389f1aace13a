"""The table of this host's own IP addresses, with their devices and MAC addresses."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from pyovn.diagnostics.tools.doctor.system import IpObject
from pyovn.packet.address import parse_mac


class LocalAddress(NamedTuple):
    ip: str
    length: int
    device: str
    mac: int
    """That of the device; 0 if it has none."""
    is_global: bool
    is_automatic: bool
    """Whether the device has made it from a router advertisement."""

    @property
    def ipv6(self) -> bool:
        return ":" in self.ip

    @property
    def with_length(self) -> str:
        return f"{self.ip}/{self.length}"


def addresses_of(devices: Mapping[str, IpObject]) -> Iterator[LocalAddress]:
    """The addresses in the output of `ip -j address`."""
    for name, device in devices.items():
        mac = parse_mac(device.get("address", "")) or 0
        for info in device.get("addr_info", ()):
            is_automatic = ":" in info["local"] and bool(info.get("dynamic"))
            is_global = info.get("scope") == "global"
            yield LocalAddress(info["local"], info.get("prefixlen", 0), name, mac, is_global, is_automatic)
