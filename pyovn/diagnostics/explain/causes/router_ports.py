"""Explains a look-up that fails because a router port is missing, is attached to nothing, or has lost its subnet.

The rows around such a port still show how it was meant: the routes that use it, the NAT rules of its router, and its neighbors.
"""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_address

from pyovn.catalogue.evidence import Evidence, Row
from pyovn.catalogue.fix import Blank
from pyovn.core.value import replace
from pyovn.diagnostics.clouds.needs import EnableRouter
from pyovn.diagnostics.database.ports import Datapath
from pyovn.diagnostics.explain.causes.new_links import (
    NEW_ROUTER_PORT,
    former_router,
    is_meant_as_uplink,
    link_to_new_switch,
    lost_router_ports,
    usual_address,
)
from pyovn.diagnostics.explain.causes.router_rows import (
    Subnet,
    covers,
    dangling_sides,
    free_ports,
    has_address,
    is_called_after,
    peer_of,
    router_of,
    routes_of,
    sides_of,
    subnet_on,
)
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.addresses import addresses_in, is_within
from pyovn.diagnostics.network.words import atom, called, nbctl, nearest, place, set_port
from pyovn.diagnostics.outside.segments import physical_ports
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions

PORT = "Logical_Router_Port"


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
        is_narrow = not any(covers(port, str(each)) for each in (subnet[0], subnet[-1]))
        return disabled_router(question, port) or (without_subnet(question, port, switch, subnet) if is_narrow else None)
    for port in (port for port in free_ports(question) if has_address(port, address)):
        return unlinked(question, port, switch)
    for side in (side for side, port in sides if port is None):
        is_own = is_gateway or _is_pinged(question, switch, address, former_router(question, side, subnet))
        cause = dangling(question, side, address, own=address if is_own else "")
        return cause if is_gateway else replace(cause, sentence=f"{fact}, and {cause.sentence}", remedy=cause.remedy if is_own else ())
    # A router may have a port for each subnet of a switch, as in Neutron.
    served = [router_of(question, port) for _, port in sides if port and _is_in(port, subnet)]
    for port in (port for _, port in sides if port and router_of(question, port) not in served):
        if is_gateway or (not port.networks and _is_pinged(question, switch, address, router_of(question, port))):
            cause = without_subnet(question, port, switch, subnet, own=address)
            return replace(cause, sentence=f"{fact}, and {cause.sentence}")
    return None


def _is_pinged(question: Question, switch: Datapath, address: str, router: nb.LogicalRouter | None) -> bool:
    """Whether the user seems to ping the address that a router has lost: it is that of its SNAT rules, or a free one on the physical
    network if it has none.
    """
    if router is None or question.traffic.protocol != "icmp" or address not in question.goal.addresses:
        return False
    subnet = subnet_on(question, switch, address)
    return usual_address(question, switch, subnet, router, preferred=address) == address


def _is_in(port: nb.LogicalRouterPort, subnet: Subnet) -> bool:
    return any(is_within(text.partition("/")[0], str(subnet)) for text in port.networks)


def unlinked(question: Question, port: nb.LogicalRouterPort, switch: Datapath | None = None) -> Evidence:
    """The cause for a router port that no switch port names. `switch` is the one on which it is missed."""
    switches = [switch] if switch else switches_for(question, port)
    if len(switches) != 1:
        words = (
            ("lsp-add-router-port", Blank("SWITCH"), f"to-{port.name}", port.name) if switches else link_to_new_switch(question, port)[1]
        )
        remedy = nbctl(*words)
        return Evidence(f"no switch has a port for the router port {port.name}", Row(PORT, port.name, "name", port.uuid), (remedy,))
    (switch,) = switches
    for side in sides_of(question, switch.uuid):
        if peer_of(question, side) is None:
            return _misnamed(side, set_port(side.name, "options:router-port", port.name))
    for each in question.network.ports(switch.uuid):
        row = question.northbound.named(nb.LogicalSwitchPort, each.name) if port.name in each.options.values() else None
        if row and SwitchPortOptions.router_port(row.options) == port.name:
            decided, remedy = Row("Logical_Switch_Port", row.name, "type", row.uuid), nbctl("lsp-set-type", row.name, "router")
            return Evidence(f"{called(each)} has options:router-port, but not the type router", decided, (remedy,))
    name, router = called(switch), router_of(question, port)
    decided = Row("Logical_Switch", name, "ports", switch.northbound)
    # Tenants may have the same subnet.
    namesakes = [each for each in question.network.switches() if is_called_after(port.name, each.name) and not question.routers(each)]
    if namesakes and switch.uuid not in [each.uuid for each in namesakes]:
        return Evidence(f"switch {name} has no router; {port.name} has its subnet, but seems meant for {place(namesakes[0])}", decided)
    remedy = nbctl("lsp-add-router-port", question.record(switch), f"{name}-{router.name if router else port.name}", port.name)
    return Evidence(f"switch {name} has no port for the router port {port.name}", decided, (remedy,))


def switches_for(question: Question, port: nb.LogicalRouterPort) -> list[Datapath]:
    """The switches that seem meant for an unattached router port, by the strongest sign that any has."""
    for uuids in _signs_of_switch(question, port):
        if found := [each for each in map(question.network.datapath, sorted(uuids)) if not each.is_router]:
            return found
    return []


def _signs_of_switch(question: Question, port: nb.LogicalRouterPort) -> Iterator[set[str]]:
    network, northbound, router = question.network, question.northbound, router_of(question, port)
    rows = northbound.where(nb.LogicalSwitchPort, columns="name type options addresses")
    yield _switches_of(question, [row.name for row in rows if _nearly_names(question, row, port.name)])
    # Another router there has the next hop of one of the port's routes.
    hops = [route.nexthop for route in routes_of(question, router) if covers(port, route.nexthop)] if router else []
    others = [row for row in northbound.where(nb.LogicalRouterPort) if any(has_address(row, hop) for hop in hops)] if hops else []
    bindings = filter(None, (network.port(row.name) for row in others))
    yield {side.datapath for side in map(network.peer, bindings) if side}
    yield {each.uuid for each in network.switches() if is_called_after(port.name, each.name)}
    if hops or is_meant_as_uplink(question, port):
        # Only a port to a physical network is left there, besides links to nothing.
        dangling_names = {side.name for side, _ in dangling_sides(question)}
        usable = {each: [own for own in network.ports(each) if own.name not in dangling_names] for each in physical_ports(network)}
        yield {each for each, ports in physical_ports(network).items() if len(ports) == len(usable[each])}
    empty = {row.uuid for row in northbound.where(nb.LogicalSwitch, "ports", None, columns="")}
    yield {each.uuid for each in network.switches() if each.northbound in empty}
    # VMs of the port's subnet have no router.
    names = [row.name for row in rows if any(covers(port, str(own)) for own in addresses_in(row.addresses))]
    yield {each for each in _switches_of(question, names) if not network.routers(each)}


def _switches_of(question: Question, names: list[str]) -> set[str]:
    return {port.datapath for port in map(question.network.port, names) if port}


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
        return _misnamed(side, set_port(side.name, "options:router-port", [*nearest(name, free, 0.5), *free, Blank("ROUTERPORT")][0]))
    words = lost_router_ports(question, side, question.network.datapath(binding.datapath), address, own)
    return _misnamed(side, nbctl(*words, notes=(NEW_ROUTER_PORT,)))


def without_subnet(question: Question, port: nb.LogicalRouterPort, switch: Datapath, subnet: Subnet, *, own: str = "") -> Evidence:
    """The cause for a router port that lacks a subnet of its switch. `own` is the address that it should have, if that is known."""
    words: tuple[str, ...] = ()
    for text in port.networks:
        if is_within(text.partition("/")[0], str(subnet)):
            words, own = ("remove", PORT, port.name, "networks", atom(text), "--"), text.partition("/")[0]
    own = own or usual_address(question, switch, subnet, router_of(question, port))
    remedy = nbctl(*words, "add", PORT, port.name, "networks", atom(own + f"/{subnet.prefixlen}"))
    fact = f"the router port {port.name} has {', '.join(port.networks) or 'no address'}, and not the subnet {subnet}"
    return Evidence(fact, Row(PORT, port.name, "networks", port.uuid), (remedy,))
