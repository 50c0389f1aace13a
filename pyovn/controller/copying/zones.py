"""The conntrack zones whose connections are copied, and this host's role for each."""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import blake2b
from typing import NamedTuple

from pyovn.controller.binding.duties import PARTNERS, SHARED_PORTS, Duty, attachments, duty_of
from pyovn.controller.binding.ha import is_alive, is_yielding
from pyovn.controller.binding.leader import available_members, hands_over, leader_among
from pyovn.controller.binding.links import peer_of
from pyovn.controller.binding.local_datapaths import datapath_name
from pyovn.controller.binding.ports import is_here
from pyovn.controller.facts import COPYING, zone_number
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.ct_zones import GIVEN, LIMITS, SHARED
from pyovn.controller.host.settings import wants_copies
from pyovn.query import Engine, each, index, query
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import SwitchPortOptions
from pyovn.schemas.sb_settings import ChassisConfig

ID_SIZE = 8


class Role(NamedTuple):
    """This host's part in copying the connections of a gateway port."""

    members: tuple[str, ...]
    """The only chassis that may subscribe."""
    is_active: bool = False
    source: str | None = None
    """The active gateway, if this host should have copies of its connections."""
    is_preferred: bool = False
    """Whether this host would take the port from `source`, if it did not yield."""
    heir: str | None = None
    """The gateway that would take the port from this host, if that has announced to copy connections."""
    is_orphaned: bool = False
    """Whether no gateway seems to be active, as while this host is cut off."""
    unprepared_heir: str | None = None
    """The gateway that would take the port from this host, if that does not copy connections."""
    successor: str | None = None
    """The active gateway, if that is another host, and copies connections."""

    @property
    def needs_copies(self) -> bool:
        return self.source is not None or self.is_orphaned


class Zone(NamedTuple):
    id: bytes
    """A hash of the zone's name, which is the same on all hosts."""
    name: str
    number: int
    limit: int | None
    role: Role


@query
def copies_connections(db: Engine, chassis: str) -> bool:
    row = db.get(sb.Chassis, chassis)
    return row is not None and ChassisConfig.copies_connections(row.other_config)


@query
def _role(db: Engine, duty: Duty, is_active: bool) -> Role:
    ours = chassis_ref(db) or ""
    available = available_members(db, duty)
    others = [chassis for chassis in available if chassis != ours]
    other = leader_among(db, others, duty.networks)
    if is_active:
        if other is not None and not copies_connections(db, other):
            return Role(duty.members, is_active=True, unprepared_heir=other)
        return Role(duty.members, is_active=True, heir=other)
    if other is None:
        return Role(duty.members, is_orphaned=True)
    if not copies_connections(db, other):
        return Role(duty.members)

    is_first = available[0] == ours
    heir = leader_among(db, [chassis for chassis in available if chassis != other], duty.networks)
    if not is_first and heir != ours:
        return Role(duty.members, successor=other)
    holds_back = is_yielding(db) or hands_over(db, ours, other, duty.networks)
    return Role(duty.members, source=other, is_preferred=is_first and holds_back, successor=other)


def _zone_names(db: Engine, port: sb.PortBinding) -> Iterator[str]:
    """The two zones of a port's router, and those of the ACLs on its ports."""
    for attachment in attachments(db, port):
        router_port = db.get(sb.PortBinding, attachment.router_port or "")
        if router_port is None:
            continue
        router = datapath_name(db, router_port.datapath)
        yield from (f"{router}_dnat", f"{router}_snat")
        switch_port = db.get(sb.PortBinding, peer_of(db, router_port.uuid) or "")
        if switch_port is not None and SwitchPortOptions.enable_router_port_acl(switch_port.options):
            yield switch_port.logical_port


@query
def zone_names(db: Engine, ref: str) -> frozenset[str]:
    """The zones of a gateway port whose connections this host copies, or has copies of."""
    port = db.get(sb.PortBinding, ref) if wants_copies(db) else None
    if port is None or duty_of(db, ref) is None:
        return frozenset()
    return frozenset(_zone_names(db, port))


def _roles(db: Engine, ref: str) -> Iterator[tuple[str, Role]]:
    names = zone_names(db, ref)
    duty = duty_of(db, ref) if names else None
    if duty is None:
        return
    role = _role(db, duty, is_here(db, ref))
    for name in names:
        yield name, role


_ROLES = index((SHARED_PORTS, _roles))


def _zone(db: Engine, name: str) -> Iterator[Zone]:
    """Nothing for a zone that has other users too, or whose router has ports on different gateways."""
    roles = _ROLES(db, name)
    number = zone_number(db, name)
    if len(roles) != 1 or number is None or number == SHARED or len(GIVEN(db, number)) > 1:
        return
    digest = blake2b(name.encode(errors="replace"), digest_size=ID_SIZE).digest()
    yield Zone(digest, name, number, min(filter(None, LIMITS(db, name)), default=None), roles[0])


ZONES = each((_ROLES, _zone))


def _unprepared_heir(db: Engine, name: str) -> Iterator[tuple[str, str]]:
    for role in _ROLES(db, name):
        if role.unprepared_heir is not None:
            yield role.unprepared_heir, name


_ZONES_BY_UNPREPARED_HEIR = index((_ROLES, _unprepared_heir))


def _under_one_key(db: Engine, chassis: str) -> Iterator[tuple[str, str]]:
    yield COPYING, chassis


UNPREPARED_HEIRS = index((_ZONES_BY_UNPREPARED_HEIR, _under_one_key))
"""The gateways that would take a router from this host without having its connections. Keyed by `COPYING`."""


def _peer(db: Engine, chassis: str) -> Iterator[str]:
    if wants_copies(db) and copies_connections(db, chassis) and is_alive(db, chassis):
        yield chassis


PEERS = each((PARTNERS, _peer))
"""The other gateways with which this host keeps a stream."""
