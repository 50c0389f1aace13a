"""The gateway ports that this host could yield or take over, and the physical networks that they need."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.ha import members_of
from pyovn.controller.binding.links import LINKS, peer_of, port_ref
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.settings import is_in_use
from pyovn.logical.hosts import GATEWAY_TYPES
from pyovn.query import Engine, each, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions


class Duty(NamedTuple):
    """The properties of a gateway port that decide whether it can move. Many ports have the same duty."""

    members: tuple[str, ...]
    """The registered chassis of the port's HA chassis group, in order of preference. This host is one of them."""
    networks: frozenset[str]

    def after(self, chassis: str | None) -> tuple[str, ...]:
        """The members that are less preferred than this one."""
        return self.members[self.members.index(chassis) + 1 :]


class Attachment(NamedTuple):
    """A logical switch that a gateway port needs, and the router port by which it is reached, if any."""

    switch: str
    router_port: str | None


SHARED_PORTS = some(sb.PortBinding, lambda row: row.type in GATEWAY_TYPES and row.ha_chassis_group is not None)


def _localnet(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    if is_in_use(db) and (row := db.get(sb.PortBinding, ref)):
        yield row.datapath, ref


LOCALNETS = index((some(sb.PortBinding, lambda row: row.type == "localnet"), _localnet))
"""The localnet ports of each logical switch, whether or not this host has a bridge for them."""


@query
def network_of(db: Engine, localnet: str) -> str:
    row = db.get(sb.PortBinding, localnet)
    return PortOptions.network_name(row.options) if row else ""


def router_port_of(db: Engine, redirect: sb.PortBinding) -> sb.PortBinding | None:
    """The router port that a chassisredirect port belongs to."""
    distributed = port_ref(db, PortOptions.distributed_port(redirect.options))
    row = db.get(sb.PortBinding, distributed or "")
    if row is None:
        return None
    if row.mac != ("router",):
        return row
    # This is the second chassisredirect port of a gateway, which is on the logical switch.
    return db.get(sb.PortBinding, peer_of(db, row.uuid) or "")


def attachments(db: Engine, port: sb.PortBinding) -> Iterator[Attachment]:
    """The switch of an external port, or the switches of a router, apart from those behind its other gateway ports."""
    if port.type == "external":
        yield Attachment(port.datapath, None)
        return
    gateway = router_port_of(db, port)
    if gateway is None:
        return
    for ref in LINKS(db, gateway.datapath):
        link = db.get(sb.PortBinding, ref)
        peer = db.get(sb.PortBinding, peer_of(db, ref) or "")
        if link is None or peer is None:
            continue
        if ref == gateway.uuid or not PortOptions.chassis_redirect_port(link.options):
            yield Attachment(peer.datapath, ref)


@query
def duty_of(db: Engine, ref: str) -> Duty | None:
    """None unless the port's HA chassis group has this host and at least one more member."""
    if not is_in_use(db):
        return None
    port = db.get(sb.PortBinding, ref)
    group = db.get(sb.HAChassisGroup, port.ha_chassis_group or "") if port else None
    if port is None or group is None or len(group.ha_chassis) < 2:
        return None
    members = tuple(member.chassis for member in members_of(db, group.uuid))
    if chassis_ref(db) not in members:
        return None

    networks = set()
    for attachment in attachments(db, port):
        for localnet in LOCALNETS(db, attachment.switch):
            networks.add(network_of(db, localnet))
    return Duty(members, frozenset(networks))


def _duty(db: Engine, ref: str) -> Iterator[Duty]:
    if duty := duty_of(db, ref):
        yield duty


DUTIES = each((SHARED_PORTS, _duty))


def _holder(db: Engine, ref: str) -> Iterator[tuple[Duty, str]]:
    duty = duty_of(db, ref)
    port = db.get(sb.PortBinding, ref)
    if duty and port:
        yield duty, port.chassis or ""


HOLDERS = index((SHARED_PORTS, _holder))
"""For each duty, the chassis that have claimed its ports. "" stands for a port that is not claimed."""


def _others(db: Engine, duty: Duty) -> Iterator[str]:
    for chassis in duty.members:
        if chassis != chassis_ref(db):
            yield chassis


PARTNERS = each((DUTIES, _others))
"""The other gateways with which this host shares a port."""

ALL_PARTNERS = index((PARTNERS, lambda _, chassis: [("", chassis)]))
"""The same for queries, under an empty key."""


def _networks(_: Engine, duty: Duty) -> frozenset[str]:
    return duty.networks


NETWORKS = each((DUTIES, _networks))
"""The physical networks that this host needs as an active or standby gateway."""
