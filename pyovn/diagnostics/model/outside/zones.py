"""The other availability zones.

By default, a zone has the addresses that routes send to its port, and passes all traffic.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import chain

from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import GAP, HOME, LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, End, ips_of
from pyovn.diagnostics.model.endpoints.routes import best_hops, routes_by_router
from pyovn.diagnostics.model.network.addresses import PortAddress, address_of, addresses_in, parse_address
from pyovn.diagnostics.model.network.links import links
from pyovn.diagnostics.model.network.outside_model import Zone
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import missing_zone
from pyovn.schemas import sb


def ports_toward_zone(network: ReadNetwork, end: End) -> list[LogicalPort]:
    """The remote ports that lead to an endpoint in another availability zone: those that have its address, and the next
    hops of the routers' best routes to it. A default route does not count.
    """
    asked = parse_address(end.addresses[0]) if end.port is None and end.addresses and end.key != INTERNET.key else None
    if asked is None or not all_remote_ports(network):
        return []
    stated = [
        zone.port for zone in network.outside.zone if any(address_of(prefix).covers(asked) for prefix in zone.prefixes)
    ]
    if own := list(filter(None, map(network.port, stated))) or _remote_ports_for(network, str(asked)):
        return own
    return [port for router in routes_by_router(network) for port in ports_on_route(network, router, asked)]


def ports_on_route(network: ReadNetwork, router: str, address: PortAddress) -> list[LogicalPort]:
    """The remote ports that are next hops of a router's best routes to an address.

    `router` is the UUID of a northbound row.
    """
    hops = [hop for _, hop in best_hops(network, router, address)]
    return [port for hop in hops for port in _remote_ports_for(network, hop)] if all(hops) else []


@remembered
def all_remote_ports(network: ReadNetwork) -> list[LogicalPort]:
    """The ports of the availability zones that were not given, on all switches and routers."""
    rows = network.southbound.where(sb.PortBinding, "type", "remote")
    network.southbound.note(sb.PortBinding, "logical_port", rows)
    return list(filter(None, map(network.port, sorted(row.logical_port for row in rows if HOME not in row.options))))


def _remote_ports_for(network: ReadNetwork, text: str) -> list[LogicalPort]:
    """The remote ports that have an address, or else those of transit routers that have its subnet."""
    by_address, subnets = _remote_addresses(network)
    asked = parse_address(text)
    return by_address.get(text) or [port for port, subnet in subnets if asked and subnet.covers(asked)]


@remembered
def _remote_addresses(
    network: ReadNetwork,
) -> tuple[dict[str, list[LogicalPort]], list[tuple[LogicalPort, PortAddress]]]:
    """The remote ports keyed by their addresses, and those of routers with each of their subnets."""
    by_address: dict[str, list[LogicalPort]] = {}
    for port in all_remote_ports(network):
        for address in ips_of(port):
            by_address.setdefault(address, []).append(port)
    of_routers = (port for port in all_remote_ports(network) if network.datapath(port.datapath).is_router)
    return by_address, [(port, subnet) for port in of_routers for subnet in addresses_in(port.addresses)]


def default_zones(network: ReadNetwork) -> list[Zone]:
    prefixes: dict[str, set[str]] = {}
    for port in all_remote_ports(network):
        routers = {
            network.datapath(uuid).northbound for uuid in (port.datapath, *links(network).get(port.datapath, ()))
        }
        for prefix, hop in chain(*(routes_by_router(network).get(router, ()) for router in routers)):
            if hop and prefix.mask and port in _remote_ports_for(network, hop):
                prefixes.setdefault(port.name, set()).add(prefix.with_length)
    return [Zone(port, tuple(sorted(prefixes[port]))) for port in sorted(prefixes)]


def gaps(network: ReadNetwork, ports: Iterable[LogicalPort | None]) -> tuple[str, ...]:
    """For the remote ports among these, a sentence that names the zone and the databases that a complete
    answer needs.
    """
    found = []
    for port in ports:
        if (
            port
            and port.kind == "remote"
            and (row := network.southbound.one(sb.PortBinding, "logical_port", port.name))
        ):
            found.append(port.options.get(GAP) or missing_zone(row, network.chassis(network.host_of(port))))
    return tuple(sorted(set(found)))
