"""Reads and writes the model as TOML."""

from __future__ import annotations

import json
import tomllib
from collections import Counter
from collections.abc import Iterator
from itertools import chain

import msgspec

from pyovn.diagnostics.network.addresses import is_within, parse_address
from pyovn.diagnostics.network.errors import Unclear
from pyovn.diagnostics.network.outside_model import Outside, Router
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.outside.routers import connected_routers
from pyovn.diagnostics.outside.segments import physical_ports, ports_of_machine

_HEADER = """\
# The world outside the databases. Correct it, and pass it back with --outside=FILE.
# A route is written { prefix = "10.1.0.0/16", via = "192.0.2.7" }.
# Set complete = true where an entry lacks nothing; until then, an answer that needs more is unknown.
"""
_ADDRESSES, _PREFIXES = ("address", "addresses", "via", "gateway"), ("prefix", "prefixes", "masquerade_subnets")
_RANGES = {"vlan": range(4096), "listens": range(1, 65536)}


def parse_outside(name: str, text: str) -> Outside:
    """Raises `Unclear` for the first mistake."""
    try:
        outside = msgspec.convert(_canonical(tomllib.loads(text.removeprefix("\ufeff").replace("\xa0", " "))), Outside)
        for route in chain(*(router.routes for router in outside.router), *(guest.routes for guest in outside.guest)):
            if (":" in route.prefix) != (":" in route.via):
                raise ValueError(f"the route to {route.prefix} has a next hop of the other address family")
        for router in outside.router:
            _check_router(router)
        for machine in outside.machine:
            if bool(machine.network) == bool(machine.port):
                raise ValueError(f"the machine {machine.address} needs either a network or a port")
        keys = [machine.address for machine in outside.machine] + _port_names(outside)
        if repeated := [key for key, count in Counter(keys).items() if count > 1]:
            raise ValueError(f"{repeated[0]} has two entries")
    except (ValueError, RecursionError, msgspec.ValidationError) as error:
        raise Unclear(f"{name}: {error}") from None
    return outside


def _canonical(value: object, key: str = "", parent: str = "") -> object:
    """A part of the file with its addresses in canonical form. Raises `ValueError` for an invalid address or number."""
    if isinstance(value, dict):
        return {name: _canonical(inner, name, key) for name, inner in value.items()}
    if isinstance(value, list):
        return [_canonical(inner, key, parent) for inner in value]
    if isinstance(value, int) and key in _RANGES and value not in _RANGES[key]:
        raise ValueError(f"{key} = {value} is out of range")
    if not isinstance(value, str) or key not in (*_ADDRESSES, *_PREFIXES) or (key, value) == ("gateway", ""):
        return value
    address, has_length = parse_address(value), key in _PREFIXES or parent == "interfaces"
    if address is None or ("/" in value) != has_length:
        raise ValueError(f'{key} = "{value}" is not an IP address {"with" if has_length else "without"} a prefix length')
    return address.with_length if has_length else str(address)


def _check_router(router: Router) -> None:
    for route in router.routes:
        if not any(is_within(route.via, own.address) for own in router.interfaces):
            raise ValueError(f"router {router.name} has no interface for the route to {route.prefix} via {route.via}")


def _port_names(outside: Outside) -> list[str]:
    names = [guest.port for guest in outside.guest] + [zone.port for zone in outside.zone]
    return names + [bridge.router_port for bridge in outside.gateway_bridge]


def unused_entries(network: ReadNetwork) -> Iterator[str]:
    """Warnings about the entries that refer to nothing in the databases. They are no errors, because a change may add their ports."""
    outside = network.outside
    names = _port_names(outside) + [machine.port for machine in outside.machine if machine.port]
    for name in names + [bridge.management_port for bridge in outside.gateway_bridge]:
        if network.port(name) is None:
            yield f"there is no port {name}"
    for zone in outside.zone:
        if (port := network.port(zone.port)) and port.kind != "remote":
            yield f"{zone.port} does not lead to another availability zone"
    segments = {(own.network, own.vlan) for router in outside.router for own in router.interfaces}
    for router in outside.router:
        if not any(router in connected_routers(network, switch) for switch in physical_ports(network)):
            yield f"no logical switch is on a network and VLAN of router {router.name}"
    for machine in outside.machine:
        if machine.network and not ports_of_machine(network, machine) and (machine.network, machine.vlan) not in segments:
            yield f"no logical switch or router is on the network and VLAN of {machine.address}"


def format_outside(outside: Outside) -> str:
    text = _HEADER
    for table, entries in msgspec.to_builtins(outside).items():
        for entry in entries:
            text += f"\n[[{table}]]\n" + "".join(f"{key} = {_toml(value)}\n" for key, value in entry.items() if value != "")
    return text


def _toml(value: object) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{key} = {_toml(inner)}" for key, inner in value.items()) + " }"
    if isinstance(value, tuple | list) and value and isinstance(value[0], dict):
        return "[\n" + "".join(f"  {_toml(inner)},\n" for inner in value) + "]"
    return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")
