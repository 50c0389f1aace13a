"""The graph of links between switches and routers."""

from __future__ import annotations

from collections.abc import Collection

from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import HOME, LogicalPort
from pyovn.diagnostics.model.network.addresses import addresses_in, parse_address
from pyovn.diagnostics.model.network.view import PAIRED, ReadNetwork
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import PortOptions


@remembered
def links(network: ReadNetwork) -> dict[str, set[str]]:
    """Maps each datapath to its directly linked datapaths. The zones' copies of a switch count as linked."""
    rows = network.southbound.among(
        sb.PortBinding, "type", (*PAIRED, "remote"), columns="logical_port datapath options"
    )
    datapath_of = {row.logical_port: row.datapath for row in rows}
    linked: dict[str, set[str]] = {}
    for row in rows:
        if PortOptions.peer(row.options) in datapath_of:
            linked.setdefault(row.datapath, set()).add(datapath_of[PortOptions.peer(row.options)])
        elif home := network.port(row.options.get(HOME, "")):
            linked.setdefault(row.datapath, set()).add(home.datapath)
            linked.setdefault(home.datapath, set()).add(row.datapath)
    return linked


def distances(network: ReadNetwork, datapath: str, avoiding: Collection[str] = ()) -> dict[str, int]:
    """The number of links from a datapath to each datapath that it is connected to."""
    distance = {datapath: 0}
    queue = [datapath]
    linked = links(network)
    for current in queue:
        new = [other for other in linked.get(current, ()) if other not in distance and other not in avoiding]
        distance |= dict.fromkeys(new, distance[current] + 1)
        queue += new
    return distance


def tenant_of(network: ReadNetwork, datapath: str) -> set[str]:
    """The datapaths that are linked to one, up to and including the switches that lead to a physical network.

    Tenants share those.
    """
    found = {datapath}
    queue = [datapath]
    linked = links(network)
    for current in queue:
        if current == datapath or not network.localnets(current):
            new = [other for other in linked.get(current, ()) if other not in found]
            found.update(new)
            queue += new
    return found


def own_addresses(network: ReadNetwork, switch: str) -> set[int]:
    """The IP addresses of a switch's ports and routers, also of disabled ones."""
    routers = {own.ip for _, own in network.routers(switch)} | disabled_addresses(network, switch)
    return routers | {own.ip for port in network.ports(switch) for own in addresses_in(port.addresses)}


def has_gateway(port: LogicalPort) -> bool:
    """Whether a router port belongs to a gateway router, or is a distributed gateway port."""
    return port.kind == "l3gateway" or PortOptions.chassis_redirect_port in port.options


@remembered
def has_disabled_gateway(network: ReadNetwork, switch: str) -> bool:
    """Whether the default gateway of a logical switch's VMs is a disabled router.

    A router whose gateway port is on this switch is not their default gateway.
    """
    return any(
        not row.gateway_chassis and not present(row.ha_chassis_group) for row in _disabled_router_ports(network, switch)
    )


@remembered
def disabled_addresses(network: ReadNetwork, switch: str) -> set[int]:
    """The addresses that disabled routers have on a switch, also by NAT.

    They answer nobody, and no machine outside has them.
    """
    northbound = network.northbound
    texts = list[str]()
    for port in _disabled_router_ports(network, switch):
        texts += port.networks
        for router in northbound.where(nb.LogicalRouter, "ports", port.uuid):
            texts += (rule.external_ip for rule in northbound.among(nb.NAT, "_uuid", router.nat))
    return {own.ip for own in map(parse_address, texts) if own}


def _disabled_router_ports(network: ReadNetwork, switch: str) -> list[nb.LogicalRouterPort]:
    linked = {port.name for port in network.peers(switch)}
    names = [PortOptions.peer(port.options) for port in network.ports(switch) if port.kind in PAIRED]
    return network.northbound.among(nb.LogicalRouterPort, "name", [name for name in names if name not in linked])
