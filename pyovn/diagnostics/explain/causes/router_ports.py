"""Explains a look-up that fails because a router port is missing, is attached to nothing, or has lost its subnet.

The rows around such a port still show how it was meant: the routes that use it, the NAT rules of its router, and its neighbors.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_interface, ip_network
from typing import TypeAlias

from pyovn.catalogue.evidence import Evidence, Row
from pyovn.core.value import replace
from pyovn.diagnostics.clouds.needs import EnableRouter
from pyovn.diagnostics.database.fetch import present
from pyovn.diagnostics.database.ports import Datapath
from pyovn.diagnostics.endpoints.lookup import ips_of
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.addresses import is_within
from pyovn.diagnostics.network.links import own_addresses
from pyovn.diagnostics.network.words import atom, called, nbctl, nearest, place, set_port
from pyovn.diagnostics.outside.routers import external_gateways, is_provider_network
from pyovn.diagnostics.outside.segments import physical_ports
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions

Subnet: TypeAlias = IPv4Network | IPv6Network
PORT = "Logical_Router_Port"


def subnet_of(address: str) -> Subnet:
    """The likely subnet of an address whose prefix length is unknown."""
    return ip_network(f"{address}/{64 if ':' in address else 24}", strict=False)


def subnet_on(question: Question, switch: Datapath, address: str) -> Subnet:
    """The subnet of an address, as the routers on a switch have it."""
    network = question.network
    known = (*external_gateways(network, switch.uuid), *(own for _, own in network.routers(switch.uuid)))
    covering = [own.with_length for own in known if own.has_subnet and is_within(address, own.with_length)]
    return ip_network(covering[0], strict=False) if covering else subnet_of(address)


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
    return [row for row in question.northbound.where(nb.LogicalRouterPort) if row.name not in taken and not present(row.peer)]


def covers(port: nb.LogicalRouterPort, address: str) -> bool:
    return any(is_within(address, text) for text in port.networks)


def has_address(port: nb.LogicalRouterPort, address: str) -> bool:
    return any(is_within(address, text.partition("/")[0]) for text in port.networks)


def disabled_router(question: Question, port: nb.LogicalRouterPort) -> Evidence | None:
    """The cause if a router port or its router is disabled."""
    router = router_of(question, port)
    if router is not None and router.enabled is False:
        remedy = nbctl("set", "Logical_Router", router.name, "enabled=true", need=EnableRouter(router.name))
        return Evidence(f"router {router.name} is disabled", Row("Logical_Router", router.name, "enabled", router.uuid), (remedy,))
    if port.enabled is False:
        remedy = nbctl("lrp-set-enabled", port.name, "enabled")
        return Evidence(f"the router port {port.name} is disabled", Row(PORT, port.name, "enabled", port.uuid), (remedy,))
    return None


def missing_router(question: Question, switch: Datapath, address: str, *, is_next_hop: bool) -> Evidence | None:
    """The cause if no port of a switch has an address, because the router port that should have it is broken."""
    fact, subnet = f"no port on {place(switch)} has the address {address}", subnet_on(question, switch, address)
    sides = [(side, peer_of(question, side)) for side in sides_of(question, switch.uuid)]
    is_gateway = is_next_hop or (subnet.num_addresses > 2 and ip_address(address) == subnet[1])
    for port in (port for _, port in sides if port and has_address(port, address)):
        return disabled_router(question, port)
    for port in (port for port in free_ports(question) if has_address(port, address)):
        return unlinked(question, port, switch)
    for side in (side for side, port in sides if port is None):
        cause = dangling(question, side, address, own=address if is_gateway else "")
        return cause if is_gateway else replace(cause, sentence=f"{fact}, and {cause.sentence}", remedy=())
    for port in (port for _, port in sides if port and is_gateway and not _is_in(port, subnet)):
        cause = without_subnet(question, port, switch, subnet, own=address)
        return replace(cause, sentence=f"{fact}, and {cause.sentence}")
    return None


def _is_in(port: nb.LogicalRouterPort, subnet: Subnet) -> bool:
    return any(is_within(text.partition("/")[0], str(subnet)) for text in port.networks)


def unlinked(question: Question, port: nb.LogicalRouterPort, switch: Datapath | None = None) -> Evidence:
    """The cause for a router port that no switch port names. `switch` is the one on which it is missed."""
    switch = switch or _switch_for(question, port)
    if switch is None:
        remedy = nbctl("lsp-add-router-port", "SWITCH", f"to-{port.name}", port.name)
        return Evidence(f"no switch has a port for the router port {port.name}", Row(PORT, port.name, "name", port.uuid), (remedy,))
    for side in sides_of(question, switch.uuid):
        if peer_of(question, side) is None:
            return _misnamed(side, set_port(side.name, "options:router-port", port.name))
    for each in question.network.ports(switch.uuid):
        row = question.northbound.named(nb.LogicalSwitchPort, each.name) if port.name in each.options.values() else None
        if row and SwitchPortOptions.router_port(row.options) == port.name:
            decided, remedy = Row("Logical_Switch_Port", row.name, "type", row.uuid), nbctl("lsp-set-type", row.name, "router")
            return Evidence(f"{called(each)} has options:router-port, but not the type router", decided, (remedy,))
    name, router = called(switch), router_of(question, port)
    remedy = nbctl("lsp-add-router-port", question.record(switch), f"{name}-{router.name if router else port.name}", port.name)
    decided = Row("Logical_Switch", name, "ports", switch.northbound)
    return Evidence(f"switch {name} has no port for the router port {port.name}", decided, (remedy,))


def _switch_for(question: Question, port: nb.LogicalRouterPort) -> Datapath | None:
    """The only switch that seems meant for an unattached router port: one of its ports nearly names it, a router there has the next
    hop of one of the port's routes, the port is called after it, it has only a port to a physical network and the router port has a
    route, or it has no ports.
    """
    network, router = question.network, router_of(question, port)
    rows = question.northbound.where(nb.LogicalSwitchPort, columns="name type options")
    names = [row.name for row in rows if _nearly_names(question, row, port.name)]
    switches = {side.datapath for side in map(network.port, names) if side}
    hops = [route.nexthop for route in routes_of(question, router) if covers(port, route.nexthop)] if router and not switches else []
    for other in question.northbound.where(nb.LogicalRouterPort) if hops else ():
        binding = network.port(other.name) if any(has_address(other, hop) for hop in hops) else None
        switches |= {side.datapath for side in present(binding and network.peer(binding))}
    if not switches:
        switches = {each.uuid for each in network.switches() if _is_called_after(port.name, each.name)}
    if not switches and hops:
        switches = {each for each, ports in physical_ports(network).items() if len(ports) == len(network.ports(each))}
    if not switches:
        empty = {row.uuid for row in question.northbound.where(nb.LogicalSwitch, "ports", None, columns="")}
        switches = {each.uuid for each in network.switches() if each.northbound in empty}
    found = network.datapath(min(switches)) if len(switches) == 1 else None
    return None if found is None or found.is_router else found


def _is_called_after(port: str, name: str) -> bool:
    return bool(name and re.search(rf"(^|[-_]){re.escape(name)}([-_]|$)", port))


def _nearly_names(question: Question, side: nb.LogicalSwitchPort, name: str) -> bool:
    if side.type != "router":
        return SwitchPortOptions.router_port(side.options) == name
    written = SwitchPortOptions.router_port(side.options)
    return peer_of(question, side) is None and (not written or bool(nearest(written, [name], 0.7)))


def _misnamed(side: nb.LogicalSwitchPort, remedy: str) -> Evidence:
    peer = SwitchPortOptions.router_port(side.options)
    fact = f"{side.name} should lead to a router, but there is no router port {peer}" if peer else f"{side.name} names no router port"
    return Evidence(fact, Row("Logical_Switch_Port", side.name, "options", side.uuid), (remedy,))


def dangling(question: Question, side: nb.LogicalSwitchPort, address: str, *, own: str = "") -> Evidence:
    """The cause for a port of type `router` whose `router-port` is missing or does not exist. `address` is in the subnet of its
    switch, and `own` is the address that the router should have, if that is known.
    """
    name, binding = SwitchPortOptions.router_port(side.options), question.network.port(side.name)
    free = [row.name for row in free_ports(question) if covers(row, address)]
    if free or not name or binding is None:
        return _misnamed(side, set_port(side.name, "options:router-port", [*nearest(name, free, 0.5), *free, "ROUTERPORT"][0]))
    switch = question.network.datapath(binding.datapath)
    subnet = subnet_on(question, switch, address)
    router = former_router(question, side, subnet)
    own = own or _usual_address(question, switch, subnet, router)
    mac = "MAC" if own == "IP" else mac_for(own)
    return _misnamed(side, nbctl("lrp-add", _record(question, router) if router else "ROUTER", name, mac, f"{own}/{subnet.prefixlen}"))


def mac_for(address: str) -> str:
    """A locally administered MAC address for a new router port."""
    return "02:00:" + ":".join(f"{byte:02x}" for byte in ip_interface(address).packed[-4:])


def _record(question: Question, router: nb.LogicalRouter) -> str:
    is_unique = router.name and len(question.northbound.where(nb.LogicalRouter, "name", router.name, columns="")) == 1
    return router.name if is_unique else router.uuid


def former_router(question: Question, side: nb.LogicalSwitchPort, subnet: Subnet) -> nb.LogicalRouter | None:
    """The router that seems to have lost the port which a switch port names: one of its routes leaves by that port, the port is called
    after it, or it alone translates the subnet.
    """
    northbound, name = question.northbound, SwitchPortOptions.router_port(side.options)
    routes = northbound.where(nb.LogicalRouterStaticRoute, "output_port", name)
    rules = [row for row in northbound.where(nb.NAT) if row.type == "snat" and row.logical_ip == str(subnet)]
    routers = northbound.where(nb.LogicalRouter, columns="name")
    signs = (
        [router for row in routes for router in northbound.where(nb.LogicalRouter, "static_routes", row.uuid)],
        [row for row in routers if _is_called_after(name, row.name)],
        [router for row in rules for router in northbound.where(nb.LogicalRouter, "nat", row.uuid)],
    )
    found = next(({row.uuid for row in rows} for rows in signs if rows), set())
    return northbound.row(nb.LogicalRouter, min(found)) if len(found) == 1 else None


def without_subnet(question: Question, port: nb.LogicalRouterPort, switch: Datapath, subnet: Subnet, *, own: str = "") -> Evidence:
    """The cause for a router port that lacks a subnet of its switch. `own` is the address that it should have, if that is known."""
    words: tuple[str, ...] = ()
    for text in port.networks:
        if is_within(text.partition("/")[0], str(subnet)):
            words, own = ("remove", PORT, port.name, "networks", atom(text), "--"), text.partition("/")[0]
    own = own or _usual_address(question, switch, subnet, router_of(question, port))
    remedy = nbctl(*words, "add", PORT, port.name, "networks", atom(f"{own}/{subnet.prefixlen}"))
    fact = f"the router port {port.name} has {', '.join(port.networks) or 'no address'}, and not the subnet {subnet}"
    return Evidence(fact, Row(PORT, port.name, "networks", port.uuid), (remedy,))


def routes_of(question: Question, router: nb.LogicalRouter) -> list[nb.LogicalRouterStaticRoute]:
    return question.northbound.among(nb.LogicalRouterStaticRoute, "_uuid", router.static_routes)


def _usual_address(question: Question, switch: Datapath, subnet: Subnet, router: nb.LogicalRouter | None) -> str:
    """The address that a router should have on a switch. On a provider network, machines outside may have any that no row shows."""
    network = question.network
    taken = own_addresses(network, switch.uuid) | {own.ip for own in external_gateways(network, switch.uuid)}
    own_hops = [route.nexthop for route in routes_of(question, router)] if router else []
    for address in _expected_addresses(question, switch, router):
        if is_within(address, str(subnet)) and "/" not in address and address not in own_hops and int(ip_address(address)) not in taken:
            return address
    if is_provider_network(network, switch.uuid) or any(is_within(hop, str(subnet)) for hop in own_hops):
        return "IP"
    return next((str(each) for each in subnet.hosts() if int(each) not in taken), "IP")


def _expected_addresses(question: Question, switch: Datapath, router: nb.LogicalRouter | None) -> Iterator[str]:
    """The external addresses of a router's SNAT rules, and the next hops of the routers and VMs on a switch."""
    network, northbound = question.network, question.northbound
    rules = northbound.among(nb.NAT, "_uuid", router.nat) if router else []
    yield from (rule.external_ip for rule in rules if rule.type == "snat")
    for datapath in dict.fromkeys(port.datapath for port, _ in network.routers(switch.uuid)):
        if other := northbound.row(nb.LogicalRouter, network.datapath(datapath).northbound):
            yield from (route.nexthop for route in routes_of(question, other))
    for port in network.ports(switch.uuid):
        if port.name in network.guests and ips_of(port):
            yield from (route.via for route in network.guests[port.name].routes)
