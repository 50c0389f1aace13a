"""Resolves the names in logical flows on this host: ports, port groups, address sets."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from pyovn.controller.binding.links import port_ref
from pyovn.controller.binding.local_datapaths import datapath_key
from pyovn.controller.binding.ports import is_active, is_seed
from pyovn.controller.lflow.address_sets import SET_NAMES, address_set
from pyovn.logical.parser import NO_SCOPE, Scope
from pyovn.logical.placeholders import StandIn
from pyovn.query import Engine, index, query
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import DatapathIds

PORT_GROUP_NAMES = re.compile(r"@([\w.:-]+)")
_IN_LIST = re.compile(r"\{[^}]*@")


@query
def is_switch(db: Engine, datapath: str) -> bool:
    """Whether the datapath is a logical switch."""
    row = db.get(sb.DatapathBinding, datapath)
    return row is not None and (row.type == "logical-switch" or DatapathIds.logical_switch in row.external_ids)


def _group_key(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], int]]:
    row = db.get(sb.MulticastGroup, ref)
    if row:
        yield (row.datapath, row.name), row.tunnel_key


GROUP_KEYS = index((sb.MulticastGroup, _group_key))
"""The tunnel keys of multicast groups by datapath and name."""


def _port_keys(db: Engine, ref: str) -> Iterator[tuple[tuple[str, int], str]]:
    row = db.get(sb.PortBinding, ref)
    if row:
        yield (row.datapath, row.tunnel_key), row.logical_port


PORTS_BY_KEY = index((sb.PortBinding, _port_keys))
"""Ports by datapath and tunnel key."""
FIRST_GROUP = 0x8000
"""The first tunnel key of multicast groups."""

NO_PORT = "none"
"""The port name with which logical flows match a packet that has no output port yet."""


@query
def port_key(db: Engine, datapath: str, name: str) -> int | None:
    """The tunnel key of a port or multicast group of the datapath; None if it does not exist."""
    if name == NO_PORT:
        return 0
    ref = port_ref(db, name)
    row = db.get(sb.PortBinding, ref) if ref else None
    if row is not None and row.datapath == datapath:
        return row.tunnel_key
    return next(iter(GROUP_KEYS(db, (datapath, name))), None)


@query
def is_resident(db: Engine, name: str) -> bool:
    """Whether the port is bound to this host. During a migration, it is resident only on the host where its VM runs."""
    ref = port_ref(db, name)
    return ref is not None and is_active(db, ref)


ELSEWHERE = ("", "l2gateway", "l3gateway", "external", "mirror")
"""The types of ports that are bound to one host."""


@query
def needs_flows_for(db: Engine, name: str) -> bool:
    """Whether this host needs flows for the logical port, because the port's packets may pass through it.

    False for a port that is bound elsewhere. The exception is an external port on its standby hosts, which must drop
    the port's requests to routers.
    """
    ref = port_ref(db, name)
    port = db.get(sb.PortBinding, ref) if ref else None
    return port is not None and (port.type not in ELSEWHERE or is_seed(db, port.uuid))


@query
def port_group(db: Engine, name: str) -> tuple[str, ...] | None:
    """The members of a port group for which this host needs flows; None if the group does not exist."""
    ref = next(iter(db.find(sb.PortGroup, "name", name)), None)
    row = db.get(sb.PortGroup, ref) if ref else None
    return tuple(name for name in row.ports if needs_flows_for(db, name)) if row else None


def _group_at(db: Engine, datapath: int | None, name: str) -> tuple[str, ...]:
    """The members of a port group on one datapath, from the row `KEY_NAME`, or else from the row `NAME`.

    ovn-northd writes no row for a datapath on which the group has no member, so a group without a row is empty.
    """
    members = port_group(db, f"{datapath}_{name}")
    if members is None:
        members = port_group(db, name)
    return members or ()


def scope_of(db: Engine, match: str, datapath: str, placeholders: Iterable[StandIn] = ()) -> Scope:
    """The address sets and port groups that `match` names.

    The southbound database has a Port_Group row for each group and datapath.
    """
    sets = SET_NAMES.findall(match)
    groups = PORT_GROUP_NAMES.findall(match)
    if not sets and not groups:
        return NO_SCOPE
    key = datapath_key(db, datapath) if groups else None
    placeholder_texts = {placeholder.name: placeholder.texts for placeholder in placeholders}
    addresses = {name: placeholder_texts.get(name) or address_set(db, name) for name in sets}
    return Scope(
        address_sets={name: members for name, members in addresses.items() if members is not None},
        port_groups={name: _group_at(db, key, name) for name in groups},
    )


def _populated(db: Engine, ref: str) -> Iterator[tuple[str, int]]:
    row = db.get(sb.PortGroup, ref)
    if row is None:
        return
    key, _, name = row.name.partition("_")
    if key.isdecimal() and port_group(db, row.name):
        yield name, int(key)


POPULATED = index((sb.PortGroup, _populated))
"""For each port group, the keys of the datapaths on which it has a port for which this host needs flows."""


def _needed_groups(match: str) -> list[str]:
    """The port groups that must be nonempty for `match` to apply."""
    if "@" not in match:
        return []
    if "|" in match or "!" in match or _IN_LIST.search(match):
        return []  # With an alternative or a negation, the match may apply although a group is empty.
    return PORT_GROUP_NAMES.findall(match)


def has_empty_port_group(db: Engine, match: str, datapath: str) -> bool:
    """Whether a match cannot apply to a datapath, because it needs a port group without ports there."""
    groups = _needed_groups(match)
    key = datapath_key(db, datapath) if groups else None
    return any(_group_at(db, key, name) == () for name in groups)


def populated_datapaths(db: Engine, match: str) -> set[int] | None:
    """The keys of the datapaths on which all port groups that `match` needs have ports; None if none restricts it."""
    key_sets = [set(POPULATED(db, name)) for name in _needed_groups(match) if port_group(db, name) is None]
    return set.intersection(*key_sets) if key_sets else None
