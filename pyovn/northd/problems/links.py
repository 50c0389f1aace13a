"""Mistakes in the links between switches and routers. ovn-northd logs only those that `switch_ports.py` takes from
here.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from difflib import get_close_matches
from typing import Any

from pyovn.catalogue.entries import network_replacement
from pyovn.catalogue.fault import Fault, Row, row_fault
from pyovn.catalogue.fix import Blank, Guess, atom, nbctl
from pyovn.catalogue.links import foreign_output_port, missing_type
from pyovn.core.listing import some_of
from pyovn.northd import topology
from pyovn.northd.addresses import Network, parse_networks
from pyovn.northd.problems.hosts import PORT, ROUTER_PORT, by_chassis_name, is_bound
from pyovn.northd.switch.dhcp import is_within
from pyovn.query import Engine, index, some
from pyovn.schemas.nb import (
    LogicalRouter,
    LogicalRouterPort,
    LogicalRouterStaticRoute,
    LogicalSwitch,
    LogicalSwitchPort,
)
from pyovn.schemas.nb_settings import RouterPortOptions, SwitchPortOptions

SWITCH = "Logical_Switch"


def _networks(row: LogicalRouterPort) -> list[Network]:
    ipv4, ipv6 = parse_networks(row.networks)
    return [network for network in (*ipv4, *ipv6) if not network.address.startswith("fe80:")]


def _addresses(db: Engine, port: str) -> list[Network]:
    """The IP addresses of a switch port, or of the router port behind it, without link-local ones."""
    facts = topology.switch_port(db, port)
    router_port = db.get(LogicalRouterPort, facts.peer) if facts and facts.peer else None
    if router_port:
        return _networks(router_port)
    return [network for entry in facts.addresses for network in (*entry.ipv4, *entry.ipv6)] if facts else []


def _share_subnet(some_addresses: list[Network], others: list[Network]) -> bool:
    pairs = ((one, other) for one in some_addresses for other in others if one.is_ipv6 == other.is_ipv6)
    return any(is_within(one, other) or is_within(other, one) for one, other in pairs)


def _fits(db: Engine, addresses: list[Network], switch: LogicalSwitch, port: str) -> bool:
    """Whether some addresses are in one subnet with those of a switch's ports, apart from `port`."""
    return any(_share_subnet(addresses, _addresses(db, other)) for other in switch.ports if other != port)


def _is_called_after(port: str, switch: str) -> bool:
    return bool(switch) and f"-{switch}-" in f"-{port}-".replace("_", "-")


def _has_gateway(db: Engine, switch: LogicalSwitch) -> bool:
    sides = filter(None, (topology.switch_port(db, ref) for ref in topology.sides_towards_routers(db, switch.uuid)))
    ports = filter(None, (topology.router_port(db, side.peer) for side in sides if side.peer))
    return any(port.redirect or topology.gateway_chassis(db, port.router) for port in ports)


def _record(db: Engine, switch: LogicalSwitch) -> str:
    is_unique = switch.name and len(db.find(LogicalSwitch, "name", switch.name)) == 1
    return switch.name if is_unique else switch.uuid


def in_several_switches(db: Engine, row: LogicalSwitchPort, holders: tuple[str, ...]) -> Fault:
    """The problem of a port that several switches have.

    The fix removes it from a switch to which it does not seem to belong.
    """
    switches = [switch for ref in holders if (switch := db.get(LogicalSwitch, ref))]
    names = sorted(switch.name or switch.uuid for switch in switches)
    fact = (
        f"duplicate logical port {row.name}: is in the switches {some_of(names)}, and works only in "
        f"{switches[0].name or holders[0]}"
    )
    addresses = _addresses(db, row.uuid)
    signs = (
        ("has its subnet", [switch for switch in switches if _fits(db, addresses, switch, row.uuid)]),
        ("is part of its name", [switch for switch in switches if _is_called_after(row.name, switch.name)]),
        ("has a gateway", [switch for switch in switches if row.type == "localnet" and _has_gateway(db, switch)]),
    )
    for reason, homes in signs:
        if len(homes) == 1:
            foreign = next(switch for switch in switches if switch is not homes[0])
            record = Guess(
                _record(db, foreign), "SWITCH", f"{row.name} seems to belong to {homes[0].name}, which {reason}"
            )
            blamed = Row(SWITCH, foreign.name, "ports", foreign.uuid)
            return row_fault(PORT, row.name, fact, nbctl("remove", SWITCH, record, "ports", row.uuid), blamed=blamed)
    blank = Blank("SWITCH", [_record(db, switch) for switch in switches])
    return row_fault(PORT, row.name, fact, nbctl("remove", SWITCH, blank, "ports", row.uuid), column="name")


def _if_unattached(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(LogicalRouterPort, ref)
    if row and not row.peer and not topology.PORTS_TOWARDS(db, row.name):
        yield "", ref


_UNATTACHED = index((LogicalRouterPort, _if_unattached))
"""The router ports to which nothing is connected, under the key `""`."""


def _meant_router_port(db: Engine, side: LogicalSwitchPort) -> Guess | None:
    """The unattached router port that a switch port may be meant to name."""
    free = [row for ref in _UNATTACHED(db, "") if (row := db.get(LogicalRouterPort, ref))]
    switch = db.get(LogicalSwitch, topology.switch_of(db, side.uuid) or "")
    fitting = [row.name for row in free if switch and _fits(db, _networks(row), switch, side.uuid)]
    written = SwitchPortOptions.router_port(side.options)
    for name in get_close_matches(written, fitting or [row.name for row in free], 1, 0.8):
        return Guess(name, "ROUTERPORT", "its name is similar, and nothing is connected to it")
    if fitting:
        return Guess(min(fitting), "ROUTERPORT", "it has the subnet of this switch, and nothing is connected to it")
    return None


def without_router_port(db: Engine, side: LogicalSwitchPort) -> Fault:
    """The problem of a port of type router whose `router-port` is missing, or names no router port."""
    name = SwitchPortOptions.router_port(side.options)
    meant = _meant_router_port(db, side)
    if name:
        fact = f"has the type router, but there is no router port {name}"
    else:
        fact = "has the type router, but no options:router-port"
    if meant or not name:
        setting = "options:router-port=" + atom(meant or Blank("ROUTERPORT"))
        return row_fault(PORT, side.name, fact, nbctl("set", PORT, side.name, setting, joins=True), column="options")
    fix = nbctl(
        "lrp-add", Blank("ROUTER"), name, Blank("MAC"), Blank("IP/LENGTH"), joins=True, advice="if the port was deleted"
    )
    return row_fault(PORT, side.name, fact, fix, blamed=Row(ROUTER_PORT, name, "name"))


def unnamed_router_port(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a port of type router without `router-port`."""
    if row := db.get(LogicalSwitchPort, ref):
        yield without_router_port(db, row)


def untyped(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a port that has the options of a link, but not its type."""
    row = db.get(LogicalSwitchPort, ref)
    fault = missing_type(row) if row else None
    if row and fault and not is_bound(db, row.name):
        yield by_chassis_name(db, fault)


def output_port(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a route whose `output_port` belongs to another router. `routers.py` reports one that does not exist."""
    route = db.get(LogicalRouterStaticRoute, ref)
    port = topology.router_port_named(db, route.output_port or "") if route else None
    if route is None or port is None:
        return
    holders = db.referrers(LogicalRouter, "static_routes", ref)
    for router in filter(None, (db.get(LogicalRouter, holder) for holder in holders)):
        if port not in router.ports:
            yield by_chassis_name(db, foreign_output_port(route, router.name, router.uuid, is_shared=len(holders) > 1))


def _by_network(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str, str, str], str]]:
    row = db.get(LogicalRouterPort, ref)
    router = topology.router_of(db, ref)
    if row and router and row.enabled is not False:
        for network in _networks(row):
            yield (router, RouterPortOptions.route_table(row.options), network.address, network.cidr), row.name


_BY_NETWORK = index((LogicalRouterPort, _by_network))
"""The names of a router's ports by route table, address and subnet."""


def repeated_network(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a router port that has the same address and subnet as another port of its router."""
    for key, name in _by_network(db, ref):
        _, _, address, subnet = key
        others = [other for other in _BY_NETWORK(db, key) if other < name]
        if others and not subnet.endswith(("/32", "/128")):
            fact = (
                f"has {address} in {subnet}, like {others[0]}; the router sends the packets for that subnet through "
                "only one of them"
            )
            old = f"{address}/{subnet.partition('/')[2]}"
            fix = network_replacement(Blank("PORT", [others[0], name]), old, Blank("IP/LENGTH"))
            yield row_fault(ROUTER_PORT, name, fact, fix, column="networks")


def _has_link_option(row: LogicalSwitchPort) -> bool:
    return SwitchPortOptions.router_port in row.options or SwitchPortOptions.network_name in row.options


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (
        some(LogicalSwitchPort, lambda row: row.type == "router" and not SwitchPortOptions.router_port(row.options)),
        unnamed_router_port,
    ),
    (some(LogicalSwitchPort, _has_link_option), untyped),
    (some(LogicalRouterStaticRoute, lambda row: bool(row.output_port)), output_port),
    (LogicalRouterPort, repeated_network),
)
"""The checks of this module, each with the table or collection whose items it checks."""
