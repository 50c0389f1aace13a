"""Finds the switches and routers that lie between two endpoints according to the northbound rows alone."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.network.addresses import PortAddress, parse_address
from pyovn.diagnostics.model.network.balancers import without_port
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions

_LINK_TYPES = ("router", "switch")
_OUTWARD_TYPES = ("localnet", "l2gateway", "remote")


class Topology:
    """The links between the switches and the enabled routers, which are known by the UUIDs of their northbound rows."""

    def __init__(self, network: ReadNetwork) -> None:
        northbound = network.northbound
        self._neighbors: dict[str, list[str]] = {}
        self._subnets: list[tuple[PortAddress, str]] = []
        """Each network of a router port, with the switch of that port."""
        routers = [
            row for row in northbound.where(nb.LogicalRouter, columns="enabled ports") if row.enabled is not False
        ]
        switches = northbound.where(nb.LogicalSwitch, columns="ports")
        owners: dict[str, str] = {port: row.uuid for row in routers for port in row.ports}
        owners |= {port: row.uuid for row in switches for port in row.ports}
        router_ports = {
            row.name: row
            for row in northbound.where(nb.LogicalRouterPort, columns="name networks peer")
            if row.uuid in owners
        }
        found = northbound.among(
            nb.LogicalSwitchPort, "type", (*_LINK_TYPES, *_OUTWARD_TYPES), columns="name type options peer"
        )
        switch_ports = {row.name: row for row in found if row.uuid in owners}
        self._outward = {owners[port.uuid] for port in switch_ports.values() if port.type in _OUTWARD_TYPES}
        for side in router_ports.values():
            if peer := router_ports.get(side.peer or ""):
                self._link(owners[side.uuid], owners[peer.uuid])
        for port in switch_ports.values():
            switch = owners[port.uuid]
            if port.type == "switch" and (other := switch_ports.get(port.peer or "")):
                self._link(switch, owners[other.uuid])
            if port.type == "router" and (peer := router_ports.get(SwitchPortOptions.router_port(port.options))):
                self._link(switch, owners[peer.uuid])
                self._subnets += ((subnet, switch) for subnet in map(parse_address, peer.networks) if subnet)

    def _link(self, one: str, other: str) -> None:
        self._neighbors.setdefault(one, []).append(other)
        self._neighbors.setdefault(other, []).append(one)

    def _outwards_from(self, start: str, previous: dict[str, str]) -> Iterator[str]:
        """The connected switches and routers, the nearest first. `previous` gets the predecessor of each."""
        previous[start] = ""
        queue = [start]
        for current in queue:
            yield current
            for neighbor in self._neighbors.get(current, ()):
                if neighbor not in previous:
                    previous[neighbor] = current
                    queue.append(neighbor)

    def ways(self, start: str, goals: Collection[str]) -> dict[str, list[str]]:
        """A shortest way to each goal that is connected to the start, including both ends."""
        previous: dict[str, str] = {}
        ways = {}
        for current in self._outwards_from(start, previous):
            if current in goals:
                ways[current] = _way_to(current, previous)
            if len(ways) == len(goals):
                break
        return ways

    def way_out(self, start: str) -> list[str]:
        """A shortest way to a physical network or to another zone; only the start if there is none."""
        previous: dict[str, str] = {}
        exits = (current for current in self._outwards_from(start, previous) if current in self._outward)
        return _way_to(next(exits, start), previous)

    def switches_for(self, address: PortAddress) -> list[str]:
        """The switches on which a router has a subnet with this address."""
        return [switch for subnet, switch in self._subnets if subnet.covers(address)]


def _way_to(goal: str, previous: dict[str, str]) -> list[str]:
    way = [goal]
    while previous[way[-1]]:
        way.append(previous[way[-1]])
    return way


@remembered
def topology(network: ReadNetwork) -> Topology:
    return Topology(network)


@remembered
def inner_addresses(network: ReadNetwork) -> dict[int, list[PortAddress]]:
    """The addresses to which NAT rules and load balancers translate each destination address."""
    pairs: list[tuple[str, str]] = []
    for rule in network.northbound.where(nb.NAT, columns="type external_ip logical_ip"):
        if rule.type != "snat":
            pairs.append((rule.external_ip, rule.logical_ip))
    for balancer in network.northbound.where(nb.LoadBalancer):
        for vip, backends in balancer.vips.items():
            pairs += ((without_port(vip), without_port(backend)) for backend in backends.split(","))
    found: dict[int, list[PortAddress]] = {}
    for outer, inner in (map(parse_address, pair) for pair in pairs):
        if outer and inner:
            found.setdefault(outer.ip, []).append(inner)
    return found
