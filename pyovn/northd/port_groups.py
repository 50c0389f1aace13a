"""Finds the switches on which a port group has members. The group's ACLs apply once to each of these switches."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd import topology
from pyovn.query import Engine, index, projection
from pyovn.schemas import nb


def _group_members(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], str]]:
    port = topology.switch_port(db, ref)
    if port is None:
        return
    for group in db.referrers(nb.PortGroup, "ports", ref):
        yield (group, port.switch), port.name


GROUPS_ON_SWITCHES = index((nb.LogicalSwitchPort, _group_members))
"""The names of a port group's members on a switch, by (port group UUID, switch UUID)."""


def _group_addresses(db: Engine, ref: str) -> Iterator[tuple[tuple[str, int], str]]:
    port = topology.switch_port(db, ref)
    if port is None:
        return
    for group in db.referrers(nb.PortGroup, "ports", ref):
        for addresses in topology.own_addresses_of(db, port):
            yield from (((group, 4), network.address) for network in addresses.ipv4)
            yield from (((group, 6), network.address) for network in addresses.ipv6)


GROUP_ADDRESSES = index((nb.LogicalSwitchPort, _group_addresses))
"""Addresses of a port group's members, by (group, IP version)."""


@projection
def group_name(db: Engine, ref: str) -> str | None:
    """A port group's name, as matches use it."""
    row = db.get(nb.PortGroup, ref)
    return row.name if row else None
