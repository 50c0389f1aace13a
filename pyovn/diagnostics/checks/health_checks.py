"""Finds the source addresses of health checks that a backend cannot answer, so that it goes offline."""

from __future__ import annotations

from pyovn.diagnostics.database.ports import LogicalPort
from pyovn.diagnostics.network.addresses import PortAddress, addresses_in, parse_address
from pyovn.diagnostics.network.balancers import without_port
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.northd.port_mappings import parse_mapping


def probed_from(network: ReadNetwork, mapping: str) -> tuple[LogicalPort, PortAddress] | None:
    """The port and the source address in a value of `ip_port_mappings`; None if it is invalid, or the port does not exist."""
    try:
        name, text, _ = parse_mapping(mapping)
    except ValueError:
        return None
    port, source = network.port(name), parse_address(text)
    return (port, source) if port and source else None


def unanswerable(network: ReadNetwork, backend: str, port: LogicalPort, source: PortAddress) -> str:
    """What is wrong with `source` for the health checks of `backend`, a key of `ip_port_mappings`; empty if nothing is."""
    own = filter(None, [parse_address(without_port(backend)), *addresses_in(port.addresses)])
    if str(source) in map(str, own):
        return "its own address"
    subnets = [address for _, address in network.routers(port.datapath) if not address.ipv6 and not source.ipv6]
    covering = [subnet for subnet in subnets if subnet.covers(source)]
    if subnets and not covering:
        return "outside the subnet"
    # Subnets of one or two addresses have no broadcast address.
    is_broadcast = any(not subnet.mask & 2 and source.ip | subnet.mask == 0xFFFFFFFF for subnet in covering)
    return "the subnet's broadcast address" if is_broadcast else ""
