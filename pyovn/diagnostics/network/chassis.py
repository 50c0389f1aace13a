"""A chassis together with its tunnel endpoints."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from pyovn.schemas import sb


class Host(NamedTuple):
    """The columns of a Chassis row, and the addresses and tunnel types of its Encap rows."""

    uuid: str
    name: str
    hostname: str
    other_config: Mapping[str, str]
    transport_zones: tuple[str, ...]
    ips: frozenset[str]
    types: frozenset[str]


def hosts_of(rows: Iterable[sb.Chassis], encaps: Iterable[sb.Encap]) -> list[Host]:
    by_uuid = {encap.uuid: encap for encap in encaps}
    hosts = []
    for row in rows:
        own = [by_uuid[uuid] for uuid in row.encaps if uuid in by_uuid]
        ips, types = frozenset(encap.ip for encap in own), frozenset(encap.type for encap in own)
        hosts.append(Host(row.uuid, row.name, row.hostname, row.other_config, row.transport_zones, ips, types))
    return hosts
