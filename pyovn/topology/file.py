"""The keys of a topology file, as typed parts. docs/reference/topology.md describes them."""

from __future__ import annotations

from collections.abc import Sequence
from difflib import get_close_matches
from typing import Any

from msgspec import UNSET, Struct, UnsetType, ValidationError, convert

from pyovn.core.mistake import Mistake
from pyovn.topology.formats import KeyLines, at, parse
from pyovn.topology.names import check_name

Texts = str | list[str]
"""One value, or a list of them."""
MAX_NUMBERED_HOSTS = 100_000


def each_of(value: Texts) -> list[str]:
    if isinstance(value, list):
        return value
    return [value] if value else []


class SwitchPart(Struct):
    """A table `[switch.NAME]`."""

    subnet: Texts = []
    vms: list[str] = []
    router: Texts = []
    dhcp: bool = False
    ipv6: str = ""
    mtu: int | None = None
    dns_servers: Texts = []
    domain: str = ""
    names: dict[str, Texts] = {}
    port_security: bool = False
    physical: str = ""
    vlan: int | None = None
    localnet: str = ""


class RouterPortPart(Struct):
    """A table `[router.NAME.port.SWITCH]`."""

    address: Texts = []
    mac: str = ""
    name: str = ""
    peer: str = ""


class RouterPart(Struct):
    """A table `[router.NAME]`."""

    switches: list[str] = []
    outside: Texts = []
    gateway: Texts | dict[str, int] = ""
    snat: bool | Texts = True
    routes: dict[str, Texts] = {}
    forward: dict[str, str] = {}
    port: dict[str, RouterPortPart] = {}


class VmPart(Struct):
    """A table `[vm.NAME]`."""

    switch: str = ""
    address: Texts = ""
    mac: str = ""
    port_security: bool | None = None
    floating_ip: Texts = []
    limit_in: str = ""
    limit_out: str = ""
    host: str = ""
    image: str = ""


class GroupPart(Struct):
    """A table `[group.NAME]`."""

    vms: list[str] = []
    allow_in: list[str] | UnsetType = UNSET
    allow_out: list[str] | UnsetType = UNSET
    log: bool = False


class BalancerPart(Struct):
    """A table `[balancer.NAME]`."""

    address: Texts = []
    backends: Texts = []
    protocol: str = ""
    check: bool = False
    attach: list[str] | UnsetType = UNSET


class PhysicalPart(Struct):
    """A table `[physical.NAME]`."""

    hosts: list[str] | UnsetType = UNSET
    router: str = ""


class HostPart(Struct):
    """A table `[host.NAME]`."""

    chassis: str = ""
    external_ids: dict[str, str | int | bool] = {}


class Topology(Struct):
    """A topology file whose keys and types are valid. `content` is the parsed data, from which it can be written."""

    content: dict[str, Any]
    lines: KeyLines
    name: str
    hosts: list[str]
    switches: dict[str, SwitchPart]
    routers: dict[str, RouterPart]
    vms: dict[str, VmPart]
    groups: dict[str, GroupPart]
    balancers: dict[str, BalancerPart]
    cables: dict[str, str]
    commands: list[str]
    physical_networks: dict[str, PhysicalPart]
    host_parts: dict[str, HostPart]


KEYS = ("name", "hosts", "commands", "cable", "switch", "router", "vm", "group", "balancer", "physical", "host")
WORDS = {
    "`": "",
    " | null": "",
    "str": "text",
    "int": "a number",
    "bool": "true or false",
    "array": "a list",
    "object": "a table",
    " | ": " or ",
}
"""Replacements that turn msgspec's type names into plain words in error messages."""


def read_topology(text: str) -> Topology:
    """Parse a topology file. Raises `TopologyFileError` with the line number and a remedy."""
    return topology_of(*parse(text))


def topology_of(content: Any, lines: KeyLines) -> Topology:
    _check_keys(lines, (), _typed(lines, ("the file",), content, dict[str, Any]), KEYS)
    name = _typed(lines, ("name",), content.get("name", ""), str)
    if name:
        with at(lines, "name"):
            check_name(name)
    hosts = _typed(lines, ("hosts",), content.get("hosts", 2), int | list[str])
    if isinstance(hosts, int):
        hosts = [f"node{number}" for number in range(1, min(hosts, MAX_NUMBERED_HOSTS) + 1)]
    if not isinstance(content.get("host", {}), dict):
        with at(lines, "host"):
            raise Mistake('"host" needs tables such as [host.node1]; did you mean hosts?')

    def parts[Part: Struct](kind: str, form: type[Part]) -> dict[str, Part]:
        return _parts(lines, (kind,), content.get(kind, {}), form)

    return Topology(
        content,
        lines,
        name,
        hosts,
        parts("switch", SwitchPart),
        parts("router", RouterPart),
        parts("vm", VmPart),
        parts("group", GroupPart),
        parts("balancer", BalancerPart),
        _typed(lines, ("cable",), content.get("cable", {}), dict[str, str]),
        _typed(lines, ("commands",), content.get("commands", []), list[str]),
        parts("physical", PhysicalPart),
        parts("host", HostPart),
    )


def _parts[Part: Struct](lines: KeyLines, path: tuple[str, ...], value: Any, form: type[Part]) -> dict[str, Part]:
    tables = _typed(lines, path, value, dict[str, dict[str, Any]])
    for name, values in tables.items():
        _check_keys(lines, (*path, name), values, form.__struct_fields__)
        if form is RouterPart:
            _parts(lines, (*path, name, "port"), values.get("port", {}), RouterPortPart)
        for key, item in values.items():
            _typed(lines, (*path, name, key), {key: item}, form)
    return {name: convert(values, form) for name, values in tables.items()}


def _check_keys(lines: KeyLines, path: tuple[str, ...], values: dict[str, Any], known: Sequence[str]) -> None:
    for key in values:
        if key in known:
            continue
        near = get_close_matches(key, known, 1)
        if path and key in ("hosts", "commands"):
            remedy = "it belongs at the top of the file, above all tables"
        elif near:
            remedy = f"did you mean {near[0]}?"
        else:
            remedy = f"there are {', '.join(known)}"
        with at(lines, *path, key):
            raise Mistake(f'"{key}" is not known here; {remedy}')


def _typed(lines: KeyLines, path: tuple[str, ...], value: Any, form: Any) -> Any:
    """Convert a value to the type `form`, or raise `TopologyFileError` with its line."""
    try:
        return convert(value, form)
    except ValidationError as error:
        with at(lines, *path):
            wanted = str(error).partition(" - at ")[0].replace("Expected", "expected")
            for word, plain in WORDS.items():
                wanted = wanted.replace(word, plain)
            if value in ("", {path[-1]: ""}):
                remedy = "write [] for an empty list" if "a list" in wanted else "give it one"
                wanted = f"{wanted.partition(', got')[0]}, got no value; {remedy}, or leave the key out"
            raise Mistake(f"{path[-1]}: {wanted}") from None


def lab_only_keys(topology: Topology) -> list[str]:
    """The keys of a file that mean nothing on real hosts, apart from lines of `commands`."""
    keys = [key for key in ("cable", "physical") if topology.content.get(key)]
    if any(host.external_ids for host in topology.host_parts.values()):
        keys.append("host.NAME.external_ids")
    if any(vm.host for vm in topology.vms.values()):
        keys.append("vm.NAME.host")
    if any(vm.image for vm in topology.vms.values()):
        keys.append("vm.NAME.image")
    return keys
