"""Parses a load balancer's `ip_port_mappings`, which map a backend address to `PORT:SOURCE[:ZONE]`."""

from __future__ import annotations

from typing import NamedTuple

from pyovn.packet.address_list import parse_host


class Mapping(NamedTuple):
    """A backend's logical port, probe source address and availability zone."""

    logical_port: str
    source: str
    """The source address of probes; "" if it is optional and was omitted."""
    az: str
    """The backend's availability zone, if it is remote."""


def parse_mapping(text: str, *, needs_source: bool = True) -> Mapping:
    """Parse one value of `ip_port_mappings`; raises `ValueError` with the reason if it is invalid."""
    name, colon, rest = text.partition(":")
    if not colon:
        if needs_source:
            raise ValueError(f"Expected ':' separator for: \"{text}\"")
        if not name:
            raise ValueError("Empty port name in distributed mode")
        return Mapping(name, "", "")
    if rest.startswith("["):
        source, bracket, rest = rest[1:].partition("]")
        if not bracket:
            raise ValueError(f'Malformed IPv6 address in backend "{text}"')
        colon = rest[:1]
        az = rest[1:]
    else:
        source, colon, az = rest.partition(":")
    if colon == ":" and not az:
        raise ValueError(f'Empty AZ name specified for backend "{name}"')
    address = parse_host(source)
    if address is None:
        raise ValueError(f'Invalid svc mon src IP "{source}": bad IP address')
    return Mapping(name, str(address), az)
