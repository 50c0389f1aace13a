"""Reads and writes the model's file, and finds its mistakes."""

from __future__ import annotations

import json
import re
import tomllib
from collections.abc import Iterator
from difflib import get_close_matches
from itertools import chain
from typing import Any, Literal, get_args, get_origin

import msgspec

from pyovn.diagnostics.model.network.addresses import address_of, is_within, parse_address
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.links import own_addresses
from pyovn.diagnostics.model.network.outside_model import Entry, Guest, Outside, Route, Router
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.outside.routers import connected_routers, routing_table
from pyovn.diagnostics.model.outside.segments import (
    Segment,
    physical_ports,
    ports_of_machine,
    ports_on_segment,
    segment_name,
)
from pyovn.packet.address import parse_mac
from pyovn.schemas import nb

_HEADER = """\
# The world outside the databases. Correct it, and pass it back with --outside=FILE.
# A route is written { prefix = "10.1.0.0/16", via = "192.0.2.7" }.
# Set complete = true where an entry lacks nothing; until then, an answer that needs more is unknown.
"""
_ADDRESSES = ("address", "addresses", "via", "gateway")
_PREFIXES = ("prefix", "prefixes", "masquerade_subnets")
_RANGES = {"vlan": range(4096), "listens": range(1, 65536)}
_SCALARS = {str: "text in quotes", int: "a number", bool: "true or false, without quotes"}

type Place = tuple[str | int, ...]
"""The keys and list indexes that lead to a value, such as ("router", 0, "name")."""


class _Mistake(Exception):
    def __init__(self, place: Place, text: str) -> None:
        super().__init__(text)
        self.place = place


def parse_outside(name: str, text: str) -> Outside:
    """Read TOML, or the JSON that `pyovn outside --json` prints. Raises `Unclear` for the first mistake."""
    text = text.replace("\xa0", " ")
    is_json = text.lstrip().startswith("{")
    try:
        content = json.loads(text) if is_json else tomllib.loads(text)
    except (ValueError, RecursionError) as error:
        raise Unclear(f"{name}: {error}; `pyovn outside` prints a valid file") from None
    try:
        outside: Outside = _converted(content, Outside, ())
        _check_entries(outside)
    except _Mistake as mistake:
        if is_json:
            where = " ".join(str(part + 1) if isinstance(part, int) else part for part in mistake.place)
        else:
            where = f"line {_line_of(text, mistake.place)}"
        raise Unclear(f"{name}: {where}: {mistake}") from None
    return outside


def _line_of(text: str, place: Place) -> int:
    """The line of a value in a TOML file, or of the nearest entry around it.

    tomllib keeps no positions, so this searches the text. For `("router", 1, "name")`, it moves to the first `router`,
    from there to the second `[[router]]`, and from there to the next `name =`.
    """
    without_comments = re.sub(r"(?m)(^|\s)#.*", r"\1", text)
    start = 0
    key = ""
    for part in place:
        rest = without_comments[start:]
        if isinstance(part, str):
            key = re.escape(part)
            heading = rf"^[ \t]*\[[\w.\[ ]*?\b{key}\b"
            assignment = rf"""(?<![\w-]){key}["']?[ \t]*="""
            pattern = f"(?m){heading}|{assignment}"
            index = 0
        else:
            # The entries of a list either have a heading each, or are in braces.
            is_heading = rest.lstrip().startswith("[")
            pattern = rf"\[\[[\w. ]*\b{key}\b" if is_heading else r"\{"
            index = part
        found = list(re.finditer(pattern, rest))
        if len(found) <= index:
            break
        start += found[index].start()
    return without_comments.count("\n", 0, start) + 1


def _converted(value: object, kind: Any, place: Place) -> Any:
    """A part of the file as its type in the model, with addresses in canonical form."""
    key = next((part for part in reversed(place) if isinstance(part, str)), "")
    if get_origin(kind) is tuple:
        element = get_args(kind)[0]
        if not isinstance(value, list):
            sample = "…" if element in _SCALARS else "{ … }"
            form = f"[[{key}]]" if len(place) == 1 else f"{key} = [{sample}]"
            raise _Mistake(place, f"{key} is a list; write {form}")
        is_flat = element in _SCALARS
        return tuple(
            _converted(each, element, place if is_flat else (*place, index)) for index, each in enumerate(value)
        )
    if get_origin(kind) is Literal:
        if value not in get_args(kind):
            raise _Mistake(place, f"{key} must be {' or '.join(map(_toml, get_args(kind)))}")
        return value
    if kind not in _SCALARS:
        return _entry(value, kind, key, place)
    if type(value) is not kind:
        raise _Mistake(place, f"{key} must be {_SCALARS[kind]}")
    if key in _RANGES and value not in _RANGES[key]:
        raise _Mistake(place, f"{key} = {value} is out of range; use {_RANGES[key][0]} to {_RANGES[key][-1]}")
    if key == "mac" and value and parse_mac(str(value)) is None:
        raise _Mistake(place, f'mac = "{value}" is not a MAC address')
    is_address = key in (*_ADDRESSES, *_PREFIXES) and (key, value) != ("gateway", "")
    return _address(str(value), key, place) if is_address else value


def _entry(value: object, kind: type[Entry], key: str, place: Place) -> Entry:
    fields = {field.name: field for field in msgspec.structs.fields(kind)}
    listing = f"the keys are {', '.join(fields)}"
    if not isinstance(value, dict):
        raise _Mistake(place[:-1], f"each entry of {key} is a table in braces; {listing}")
    for name in value:
        if name not in fields:
            near = get_close_matches(name, fields, 1)
            raise _Mistake((*place, name), f"unknown key {name}; {f'did you mean {near[0]}?' if near else listing}")
    if kind is Route and value.get("prefix") == "default":
        value = value | {"prefix": "::/0" if ":" in str(value.get("via")) else "0.0.0.0/0"}
    given = {name: _converted(inner, fields[name].type, (*place, name)) for name, inner in value.items()}
    if kind is Router:
        # A router without a name is called by its first address.
        addresses = [interface.address.partition("/")[0] for interface in given.get("interfaces", ())]
        given.setdefault("name", addresses[0] if addresses else "without interfaces")
    for field in fields.values():
        if field.required and field.name not in given:
            raise _Mistake(place, f"this entry of {key} lacks {field.name}; {listing}")
    return kind(**given)


def _address(text: str, key: str, place: Place) -> str:
    """The canonical form of an address or prefix. A prefix without a length is one address."""
    address = parse_address(text)
    is_interface = "interfaces" in place
    if address is None:
        raise _Mistake(place, f'{key} = "{text}" is not an IP {"prefix" if key in _PREFIXES else "address"}')
    if key not in _PREFIXES and ("/" in text) != is_interface:
        example = f"{address}/64" if address.ipv6 else f"{address}/24"
        form = f'with a prefix length, such as "{example}"' if is_interface else "without a prefix length"
        raise _Mistake(place, f'{key} = "{text}" must be an IP address {form}')
    return address.with_length if key in _PREFIXES or is_interface else str(address)


def _check_entries(outside: Outside) -> None:
    for table in ("router", "guest"):
        for index, entry in enumerate(getattr(outside, table)):
            _check_routes(entry, (table, index, "routes"))
    for index, machine in enumerate(outside.machine):
        if bool(machine.network) == bool(machine.port):
            raise _Mistake(("machine", index), f"the machine {machine.address} needs either a network or a port")
    seen = set()
    for table, key in (("machine", "address"), ("guest", "port"), ("zone", "port"), ("gateway_bridge", "router_port")):
        for index, entry in enumerate(getattr(outside, table)):
            if (name := getattr(entry, key)) in seen:
                raise _Mistake((table, index, key), f"{name} has two entries; merge them")
            seen.add(name)


def _check_routes(entry: Router | Guest, place: Place) -> None:
    for index, route in enumerate(entry.routes):
        if (":" in route.prefix) != (":" in route.via):
            raise _Mistake((*place, index), f"the route to {route.prefix} has a next hop of the other address family")
        if isinstance(entry, Router) and not any(is_within(route.via, own.address) for own in entry.interfaces):
            fact = f"router {entry.name} has no interface for the route to {route.prefix} via {route.via}"
            raise _Mistake((*place, index), f"{fact}; add one, or correct the next hop")


def _port_names(outside: Outside) -> list[str]:
    names = [guest.port for guest in outside.guest] + [zone.port for zone in outside.zone]
    return names + [bridge.router_port for bridge in outside.gateway_bridge]


def unused_entries(network: ReadNetwork) -> Iterator[str]:
    """Warnings about the entries that refer to nothing in the databases.

    They are no errors, because a change may add their ports.
    """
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
        if (
            machine.network
            and not ports_of_machine(network, machine)
            and (machine.network, machine.vlan) not in segments
        ):
            yield f"no logical switch or router is on the network and VLAN of {machine.address}"
    yield from _unknown_networks(network)
    yield from _dead_routes(network)


def _unknown_networks(network: ReadNetwork) -> Iterator[str]:
    outside = network.outside
    known = {network.segment(port)[0] for ports in physical_ports(network).values() for port in ports}
    known |= {own.network for router in outside.router for own in router.interfaces} | {
        machine.network for machine in outside.machine
    }
    for name in chain.from_iterable(segment.networks for segment in outside.segment):
        if name not in known:
            near = get_close_matches(name, known, 1)
            yield f"nothing is on the network {name} of a segment" + (f"; did you mean {near[0]}?" if near else "")


def _dead_routes(network: ReadNetwork) -> Iterator[str]:
    """The routes to logical subnets that lead nowhere.

    Other routes may well lead to a router that the file does not describe.
    """
    subnets = [
        own for row in network.northbound.where(nb.LogicalRouterPort) for own in map(parse_address, row.networks) if own
    ]
    for router in network.outside.router:
        table = routing_table(router)
        for route in table:
            is_logical = route.prefix.mask and any(
                route.prefix.covers(own) or own.covers(route.prefix) for own in subnets
            )
            if route.via is None or not is_logical:
                continue
            subject = f"the route of router {router.name} to {route.prefix.with_length} leads to {route.via}"
            if any(route.via.ip == other.source.ip for other in table):
                yield f"{subject}, which is its own address"
            elif route.via.ip not in _addresses_on(network, route.segment):
                yield f"{subject}, which no port, router or machine on {segment_name(route.segment)} has"


def _addresses_on(network: ReadNetwork, segment: Segment) -> set[int]:
    """The addresses of the logical ports and of the user's entries on a physical segment, and on those that are bridged
    to it.
    """
    outside = network.outside
    name, vlan = segment
    bridged = {(other, vlan) for entry in outside.segment if name in entry.networks for other in entry.networks} | {
        segment
    }
    switches = {port.datapath for each in bridged for port in ports_on_segment(network, each)}
    stated = [
        own.address for router in outside.router for own in router.interfaces if (own.network, own.vlan) in bridged
    ]
    stated += [machine.address for machine in outside.machine if (machine.network, machine.vlan) in bridged]
    for guest in outside.guest:
        if (port := network.port(guest.port)) and port.datapath in switches:
            stated += guest.addresses
    return {address_of(text).ip for text in stated}.union(*(own_addresses(network, switch) for switch in switches))


def format_outside(outside: Outside) -> str:
    text = _HEADER
    for table, entries in msgspec.to_builtins(outside).items():
        for entry in entries:
            text += f"\n[[{table}]]\n" + "".join(
                f"{key} = {_toml(value)}\n" for key, value in entry.items() if value != ""
            )
    return text


def _toml(value: object) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{key} = {_toml(inner)}" for key, inner in value.items() if inner != "") + " }"
    if isinstance(value, tuple | list) and value and isinstance(value[0], dict):
        return "[\n" + "".join(f"  {_toml(inner)},\n" for inner in value) + "]"
    return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")
