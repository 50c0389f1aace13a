"""Finds the physical networks to which a host routes packets, although it may have neither a VM nor a gateway port there.

A distributed router runs on the sender's host. If the next switch has a localnet port, the routed packet leaves that host by it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import NamedTuple

from pyovn.diagnostics.doctor.node import Node
from pyovn.diagnostics.network.addresses import addresses_in
from pyovn.diagnostics.reach.walk import RESIDENT
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions


class Link(NamedTuple):
    """A port of a distributed router, its peer on a switch, and its chassisredirect port if it is a gateway port."""

    port: sb.PortBinding
    side: sb.PortBinding
    redirect: sb.PortBinding | None

    @property
    def announcers(self) -> set[str]:
        """The ports whose hosts announce the router's addresses on the switch: VMs with a distributed floating IP, and gateways."""
        return {name for text in self.side.nat_addresses for name in RESIDENT.findall(text)}


def bridged_redirects(node: Node, switches: Collection[str]) -> Iterator[tuple[str, str]]:
    """Those of the `switches` over which local VMs send to a gateway on another host (`redirect-type=bridged`), with the reason."""
    if not switches or not any(map(_is_bridged, node.bindings("type", ["chassisredirect"]))):
        return
    for links in _routers(node, switches):
        for link in links:
            if link.side.datapath in switches:
                is_away = link.redirect and _is_bridged(link.redirect) and _is_elsewhere(node, link.redirect)
                if is_away and (vm := next((vm for vm in _senders(node, links) if _uses_gateway(vm, link)), None)):
                    route = f"from {vm.logical_port} through {link.port.logical_port}"
                    yield link.side.datapath, f"it routes {route}, which has redirect-type=bridged"


def centralized_ports(node: Node, switches: Collection[str]) -> Iterator[tuple[str, str]]:
    """Those of the `switches` on which this host sends from a router port whose frames only another host accepts, with the reason."""
    for links in _routers(node, switches):
        is_away = any(link.redirect and _is_elsewhere(node, link.redirect) for link in links)
        senders = _senders(node, links) if is_away else []
        for link in links:
            if senders and link.side.datapath in switches and _is_centralized(node, link):
                if _reasons(node, link, links, [], senders):
                    route = f"from {senders[0].logical_port} through {link.port.logical_port}"
                    yield link.side.datapath, f"it routes {route}, which has reside-on-redirect-chassis"


def redirected_vms(node: Node) -> Iterator[tuple[sb.PortBinding, Link, Link]]:
    """The local VMs on physical networks whose router reaches its gateway through a tunnel, each with its own link and the gateway's."""
    for links in _routers(node, {row.datapath for row in node.bound_ports} & node.localnets.keys()):
        gateways = [link for link in links if link.redirect and _is_elsewhere(node, link.redirect) and not _is_bridged(link.redirect)]
        entries = [link for link in links if link.side.datapath in node.localnets and not link.redirect]
        if gateways:
            for vm in _senders(node, entries):
                own = (link for link in entries if link.side.datapath == vm.datapath)
                yield from ((vm, entry, gateway) for entry in own for gateway in gateways if _uses_gateway(vm, gateway))


def routed_switches(node: Node, switches: Collection[str]) -> Iterator[tuple[str, str]]:
    """Those of the `switches` on whose physical networks this host routes for machines elsewhere, with the reason."""
    for links in _routers(node, switches):
        gateways = [link for link in links if link.redirect and link.redirect.chassis == node.chassis.uuid]
        senders = _senders(node, links)
        if gateways or senders:
            for link in links:
                if link.side.datapath in switches and not link.redirect:
                    yield from ((link.side.datapath, reason) for reason in _reasons(node, link, links, gateways, senders)[:1])


def _reasons(node: Node, link: Link, links: list[Link], gateways: list[Link], senders: list[sb.PortBinding]) -> list[str]:
    """The reasons why packets of a router port cross the physical network at this host."""
    name, ports = link.port.logical_port, node.ports_on([link.side.datapath])
    machines = [row for row in ports if row.type in ("", "external") and _is_elsewhere(node, row)]
    machines.sort(key=lambda row: row.logical_port)
    if machines and gateways and _is_centralized(node, link):
        return [f"it is the gateway of {gateways[0].port.logical_port}, and {name} has reside-on-redirect-chassis"]
    if node.always_tunnels:
        return []
    central = [each for each in links if gateways and _is_centralized(node, each)]
    routes = [(vm, row) for vm in (*senders, *(each.port for each in central)) for row in machines[:1]]
    routes += [(gateway.port, row) for gateway in gateways for row in machines if _uses_gateway(row, gateway)]
    return [f"it routes from {start.logical_port} through {name} to {end.logical_port}" for start, end in routes]


def _routers(node: Node, switches: Collection[str]) -> list[list[Link]]:
    """The links of each distributed router that is attached to one of the `switches`."""
    rows = node.router_ports if switches and node.bound_ports else {}
    redirects = {PortOptions.distributed_port(row.options): row for row in rows.values() if row.type == "chassisredirect"}
    links: dict[str, list[Link]] = {}
    for name, port in rows.items():
        if side := rows.get(PortOptions.peer(port.options)):
            links.setdefault(port.datapath, []).append(Link(port, side, redirects.get(name)))
    return [own for own in links.values() if any(link.side.datapath in switches for link in own)]


def _senders(node: Node, links: list[Link]) -> list[sb.PortBinding]:
    """The local VMs whose packets enter a router on this host, and not on its gateway."""
    entries = {link.side.datapath for link in links if not link.redirect and not _is_centralized(node, link)}
    return sorted((row for row in node.bound_ports if not row.type and row.datapath in entries), key=lambda row: row.logical_port)


def _is_centralized(node: Node, link: Link) -> bool:
    """Whether a port has `reside-on-redirect-chassis`. The southbound database shows that only by the port's announcement."""
    return not link.redirect and link.side.datapath in node.localnets and bool(link.announcers)


def _uses_gateway(vm: sb.PortBinding, gateway: Link) -> bool:
    """Whether a VM's traffic with the outside passes a gateway's host. That of a distributed floating IP does not, but its IPv6 does."""
    return vm.logical_port not in gateway.announcers or have_ipv6(vm, gateway.port)


def have_ipv6(*ports: sb.PortBinding) -> bool:
    """Whether each of these ports has an IPv6 address."""
    return all(any(address.ipv6 for address in addresses_in(row.mac)) for row in ports)


def _is_bridged(redirect: sb.PortBinding) -> bool:
    return PortOptions.redirect_type(redirect.options) == "bridged"


def _is_elsewhere(node: Node, binding: sb.PortBinding) -> bool:
    return binding.chassis not in (None, node.chassis.uuid)
