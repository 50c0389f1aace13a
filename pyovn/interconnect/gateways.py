"""Gateways between availability zones (ovn-ic-sb(5), Gateway).

Advertises this zone's gateways, and creates a remote chassis for each gateway of another zone.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.interconnect.zone import my_zone
from pyovn.query import Engine, query
from pyovn.query.edits.values import Edit, New, Remove, differing, new
from pyovn.schemas import ic_sb, sb
from pyovn.schemas.sb_settings import ChassisConfig

Encaps = frozenset[tuple[str, str, tuple[tuple[str, str], ...]]]
"""A set of encapsulations, each as (type, IP address, options)."""


def chassis_named(db: Engine, name: str) -> sb.Chassis | None:
    found = db.find(sb.Chassis, "name", name)
    return db.get(sb.Chassis, found[0]) if found else None


def gateway_named(db: Engine, name: str) -> ic_sb.Gateway | None:
    """The Gateway row with this name, whichever zone owns it."""
    found = db.find(ic_sb.Gateway, "name", name)
    return db.get(ic_sb.Gateway, found[0]) if found else None


@query
def chassis_encaps(db: Engine, ref: str) -> Encaps:
    row = db.get(sb.Chassis, ref)
    found = [db.get(sb.Encap, encap) for encap in row.encaps] if row else []
    return frozenset((encap.type, encap.ip, tuple(encap.options.items())) for encap in found if encap)


@query
def gateway_encaps(db: Engine, ref: str) -> Encaps:
    row = db.get(ic_sb.Gateway, ref)
    found = [db.get(ic_sb.Encap, encap) for encap in row.encaps] if row else []
    return frozenset((encap.type, encap.ip, tuple(encap.options.items())) for encap in found if encap)


def advertised_encaps(encaps: Encaps, gateway: str) -> tuple[New, ...]:
    """New IC southbound Encap rows that advertise a gateway's tunnel endpoints to other zones."""
    return tuple(New(ic_sb.Encap, _columns(encap, gateway_name=gateway)) for encap in sorted(encaps))


def remote_encaps(encaps: Encaps, chassis: str) -> tuple[New, ...]:
    """New southbound Encap rows for the remote chassis that represents another zone's gateway."""
    return tuple(New(sb.Encap, _columns(encap, chassis_name=chassis)) for encap in sorted(encaps))


def _columns(encap: tuple[str, str, tuple[tuple[str, str], ...]], **owner: str) -> tuple[tuple[str, object], ...]:
    kind, ip, options = encap
    return (*owner.items(), ("type", kind), ("ip", ip), ("options", options))


def advertised_gateway(db: Engine, ref: str) -> Iterator[Edit]:
    """Creates or updates the IC southbound Gateway row of a chassis that has `is-interconn` set."""
    row = db.get(sb.Chassis, ref)
    zone = my_zone(db)
    if row is None or zone is None or not ChassisConfig.is_interconn(row.other_config):
        return
    gateway = gateway_named(db, row.name)
    encaps = chassis_encaps(db, ref)
    if gateway is None and encaps:
        endpoints = advertised_encaps(encaps, row.name)
        yield new(ic_sb.Gateway, name=row.name, availability_zone=zone, hostname=row.hostname, encaps=endpoints)
    elif gateway is not None and gateway.availability_zone == zone and encaps:
        yield from differing(gateway, hostname=row.hostname)
        if gateway_encaps(db, gateway.uuid) != encaps:
            yield from differing(gateway, encaps=advertised_encaps(encaps, row.name))


def remote_chassis(db: Engine, ref: str) -> Iterator[Edit]:
    """Makes a remote chassis for another zone's gateway; removes this zone's Gateway rows whose chassis is no longer a
    gateway.
    """
    gateway = db.get(ic_sb.Gateway, ref)
    zone = my_zone(db)
    if gateway is None or zone is None:
        return
    chassis = chassis_named(db, gateway.name)
    encaps = gateway_encaps(db, ref)
    if gateway.availability_zone == zone:
        if chassis is None or not ChassisConfig.is_interconn(chassis.other_config):
            yield Remove(ic_sb.Gateway, ref)
    elif chassis is None and encaps:
        endpoints = remote_encaps(encaps, gateway.name)
        yield new(
            sb.Chassis,
            name=gateway.name,
            hostname=gateway.hostname,
            other_config={ChassisConfig.is_remote: "true"},
            encaps=endpoints,
        )
    elif chassis is not None and encaps and is_remote(chassis):
        yield from differing(chassis, hostname=gateway.hostname)
        if chassis_encaps(db, chassis.uuid) != encaps:
            yield from differing(chassis, encaps=remote_encaps(encaps, gateway.name))


def is_remote(chassis: sb.Chassis) -> bool:
    """Whether a chassis is another zone's gateway."""
    return ChassisConfig.is_remote(chassis.other_config) and not ChassisConfig.is_interconn(chassis.other_config)


def stale_chassis(db: Engine, ref: str) -> Iterator[Edit]:
    """Removes remote chassis whose gateway is gone."""
    row = db.get(sb.Chassis, ref)
    zone = my_zone(db)
    if row is not None and zone is not None and is_remote(row):
        gateway = gateway_named(db, row.name)
        if gateway is None or gateway.availability_zone == zone:
            yield Remove(sb.Chassis, ref)
