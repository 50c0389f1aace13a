"""Looks up the northbound rows around router ports, also of those that ovn-northd has not linked to anything.

A link between a router and a switch has two rows. Its *side* is the switch's port of type `router`, whose option
`router-port` names its *peer*, the router's port. A side without a peer is *dangling*, and a router port without a side
is *free*.
"""

from __future__ import annotations

from collections.abc import Collection
from ipaddress import IPv4Network, IPv6Network

from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.diagnostics.model.network.addresses import is_within
from pyovn.diagnostics.model.network.links import has_gateway
from pyovn.diagnostics.model.outside.routers import external_gateways
from pyovn.packet.address_objects import as_network
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions

type Subnet = IPv4Network | IPv6Network


def subnet_of(address: str) -> Subnet:
    """The likely subnet of an address whose prefix length is unknown."""
    return as_network(f"{address}/{64 if ':' in address else 24}", strict=False)


def subnet_on(question: Question, switch: Datapath, address: str) -> Subnet:
    """The subnet of an address, as the routers on a switch have it."""
    network = question.network
    known = (*external_gateways(network, switch.uuid), *(own for _, own in network.routers(switch.uuid)))
    covering = [own.with_length for own in known if own.has_subnet and is_within(address, own.with_length)]
    return as_network(covering[0], strict=False) if covering else subnet_of(address)


def sides_of(question: Question, switch: str) -> list[nb.LogicalSwitchPort]:
    """The ports of type `router` on a switch."""
    names = {each.name for each in question.network.ports(switch)}
    return [each for each in question.northbound.where(nb.LogicalSwitchPort, "type", "router") if each.name in names]


def peer_of(question: Question, side: nb.LogicalSwitchPort) -> nb.LogicalRouterPort | None:
    name = SwitchPortOptions.router_port(side.options)
    return question.northbound.named(nb.LogicalRouterPort, name) if name else None


def router_of(question: Question, port: nb.LogicalRouterPort) -> nb.LogicalRouter | None:
    return question.northbound.one(nb.LogicalRouter, "ports", port.uuid)


def free_ports(question: Question) -> list[nb.LogicalRouterPort]:
    """The router ports that are not attached to anything."""
    sides = question.northbound.where(nb.LogicalSwitchPort, "type", "router")
    taken = {SwitchPortOptions.router_port(row.options) for row in sides}
    return [
        row
        for row in question.northbound.where(nb.LogicalRouterPort)
        if row.name not in taken and not present(row.peer)
    ]


def covers(port: nb.LogicalRouterPort, address: str) -> bool:
    return any(is_within(address, text) for text in port.networks)


def has_address(port: nb.LogicalRouterPort, address: str) -> bool:
    return any(is_within(address, text.partition("/")[0]) for text in port.networks)


def routes_of(question: Question, router: nb.LogicalRouter) -> list[nb.LogicalRouterStaticRoute]:
    return question.northbound.among(nb.LogicalRouterStaticRoute, "_uuid", router.static_routes)


def rules_of(question: Question, router: nb.LogicalRouter) -> list[nb.NAT]:
    return question.northbound.among(nb.NAT, "_uuid", router.nat)


def dangling_sides(question: Question) -> list[tuple[nb.LogicalSwitchPort, Datapath]]:
    """The ports of type `router` that lead to no existing router port, each with its switch."""
    network = question.network
    northbound = question.northbound
    existing = {row.name for row in northbound.where(nb.LogicalRouterPort, columns="name")}
    sides = [row for row in northbound.where(nb.LogicalSwitchPort, "type", "router") if wanted_by(row) not in existing]
    return [
        (row, network.datapath(port.datapath))
        for row in sorted(sides, key=wanted_by)
        if (port := network.port(row.name))
    ]


def wanted_by(side: nb.LogicalSwitchPort) -> str:
    """The name of the router port that a switch port wants as its peer."""
    return SwitchPortOptions.router_port(side.options)


def is_uplink(question: Question, port: nb.LogicalRouterPort, taken: Collection[str]) -> bool:
    """Whether a router port's subnet has the external address of a NAT rule, or a gateway's default route leaves by it
    to a next hop that is not `taken` by a router. A link-local next hop counts only with `output_port`.
    """
    router = router_of(question, port)
    binding = question.network.port(port.name)
    if router is None:
        return False
    outer = [rule.external_ip for rule in rules_of(question, router)]
    for route in routes_of(question, router):
        if binding and has_gateway(binding) and route.ip_prefix.endswith("/0") and route.nexthop not in taken:
            if route.output_port == port.name:
                return True
            outer.append(route.nexthop)
    return any(covers(port, address) for address in outer)
