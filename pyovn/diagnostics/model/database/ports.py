"""Datapaths and their ports, as values that are made from southbound rows."""

from __future__ import annotations

from collections.abc import Mapping

from pyovn.core.value import Value
from pyovn.schemas import sb

HOME, GAP = "pyovn:home", "pyovn:gap"
"""If several zones are examined together, each remote port has one of these options: the name of the real port, or a
sentence that says why packets cannot be followed there.
"""
JOINED = "joined"
"""The kind of a remote port that has a `HOME`."""


class Datapath(Value, frozen=True, eq=False):
    """A logical switch or router."""

    uuid: str
    key: int
    northbound: str
    """The uuid of its northbound row."""
    name: str
    friendly: str
    """The friendly name from `external_ids:name2`, which cloud management systems set when the name itself is
    generated; empty if there is none.
    """
    is_router: bool = False


class LogicalPort(Value, frozen=True, eq=False):
    uuid: str
    name: str
    friendly: str
    kind: str
    key: int
    datapath: str
    options: Mapping[str, str]
    security: tuple[str, ...]
    chassis: str = ""
    """The UUID of the chassis that the port is bound to; empty if it is unbound."""
    addresses: tuple[str, ...] = ()
    """The entries of `Port_Binding.mac`: `MAC [IP…]` or `unknown`. A router port's addresses have prefix lengths."""
    configured_addresses: tuple[str, ...] = ()
    """Like `addresses`, but with the keyword `dynamic` instead of the addresses that were assigned."""


def named_datapath(uuid: str, key: int, ids: Mapping[str, str]) -> Datapath:
    """The datapath of a Datapath_Binding row with these `external_ids`."""
    northbound = ids.get("logical-switch") or ids.get("logical-router") or uuid
    return Datapath(uuid, key, northbound, ids.get("name", northbound), ids.get("name2", ""), "logical-router" in ids)


def port_of(row: sb.PortBinding, addresses: tuple[str, ...]) -> LogicalPort:
    kind = JOINED if HOME in row.options and row.type == "remote" else row.type
    identity = row.uuid, row.logical_port, row.external_ids.get("name", ""), kind, row.tunnel_key, row.datapath
    return LogicalPort(*identity, row.options, row.port_security, row.chassis or "", addresses, row.mac)
