"""Finds what a row names in its text. The server guards references by UUID, but knows nothing of these.

The match `inport == @guests && ip4.dst == 10.0.0.4` names a group and an address. Without the group, OVN ignores the
rule. If a new VM gets the address, the rule applies to that VM.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.logical.lexer import tokenize
from pyovn.packet.address_list import parse_ip
from pyovn.topology.addressing import Address, address_of
from pyovn.topology.rows import BALANCER, GROUP, IDS, PORT, ROUTER_PORT, Row, members

PORT_COLUMNS = ("parent_name", "peer", "logical_port", "child_port", "output_port")
PORT_OPTIONS = ("router-port", "virtual-parents")
_KIND_OF_TABLE = {
    PORT: "port",
    ROUTER_PORT: "port",
    GROUP: "port group",
    "Address_Set": "address set",
    "Meter": "meter",
}
_KIND_OF_TOKEN = {"string": "port", "@": "port group", "$": "address set"}
_ADDRESS = re.compile(r"[0-9]+(?:\.[0-9]+){3}|(?<!\w)[0-9a-f]*(?::[0-9a-f]*){2,}", re.IGNORECASE)


class Name(NamedTuple):
    kind: str
    text: str


def names_of(row: Row) -> list[Name]:
    """The names by which other rows can mean this one."""
    names = [Name(_KIND_OF_TABLE[row.table], row.name)] if row.table in _KIND_OF_TABLE else []
    if row.table == GROUP:
        names += (Name("address set", f"{row.name}_ip{version}") for version in (4, 6))
    return names


def mentioned_names(row: Row) -> Iterator[Name]:
    for token in tokenize(row["match"] or ""):
        if token.kind in _KIND_OF_TOKEN:
            yield Name(_KIND_OF_TOKEN[token.kind], token.name)
    ports = [name for column in PORT_COLUMNS for name in members(row[column])]
    if row.table == PORT:
        ports += (name.strip() for key in PORT_OPTIONS for name in row.map("options").get(key, "").split(","))
    elif row.table == BALANCER:
        ports += (mapping.partition(":")[0] for mapping in row.map("ip_port_mappings").values())
    yield from (Name("port", name) for name in ports if name)
    meters = row.map("meters").values() if row.table == "Copp" else members(row["meter"])
    yield from (Name("meter", name) for name in meters)


def mentioned_addresses(row: Row) -> Iterator[Address]:
    """The IP addresses in any column, except for the notes in `external_ids`."""
    for column, value in row.values.items():
        if column != IDS:
            atoms = [*value, *value.values()] if isinstance(value, dict) else members(value)
            texts = _ADDRESS.findall(" ".join(map(str, atoms)))
            yield from (address_of(ip) for ip in map(parse_ip, texts) if ip is not None)
