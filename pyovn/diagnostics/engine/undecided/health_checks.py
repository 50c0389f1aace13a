"""Finds the source addresses of health checks that a backend cannot answer, so that it goes offline."""

from __future__ import annotations

from ipaddress import IPv4Interface, IPv6Interface

from pyovn.catalogue import health_checks
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import PortAddress, addresses_in, parse_address
from pyovn.diagnostics.model.network.balancers import without_port
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.northd.port_mappings import parse_mapping
from pyovn.packet.address_objects import as_interface


def probed_from(network: ReadNetwork, mapping: str) -> tuple[LogicalPort, PortAddress] | None:
    """The port and the source address in a value of `ip_port_mappings`; None if it is invalid, or the port does not
    exist.
    """
    try:
        name, text, _ = parse_mapping(mapping)
    except ValueError:
        return None
    port = network.port(name)
    source = parse_address(text)
    return (port, source) if port and source else None


def unanswerable(network: ReadNetwork, backend: str, port: LogicalPort, source: PortAddress) -> str:
    """What is wrong with `source` for the health checks of `backend`, a key of `ip_port_mappings`; empty if
    nothing is.
    """
    own = filter(None, [parse_address(without_port(backend)), *addresses_in(port.addresses)])
    return health_checks.unanswerable(str(source), list(map(str, own)), router_addresses(network, port))


def router_addresses(network: ReadNetwork, port: LogicalPort) -> list[IPv4Interface | IPv6Interface]:
    """The addresses of the routers on a port's switch."""
    return [as_interface(address.with_length) for _, address in network.routers(port.datapath)]
