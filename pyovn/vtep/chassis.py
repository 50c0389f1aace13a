"""Maintains a southbound Chassis row for each physical switch of a VTEP (ovn-sb(5), Chassis)."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from pyovn.query import Engine, query
from pyovn.query.edits.values import Edit, New, Remove, differing, differing_key, new
from pyovn.schemas import sb, vtep
from pyovn.schemas.sb_settings import ChassisConfig, EncapOptions


@dataclass(frozen=True, slots=True)
class Seen:
    """An internal row that remembers a physical switch with a Chassis row, so that the chassis can be removed later.

    `uuid` is the switch's name.
    """

    uuid: str


@query
def chassis_named(db: Engine, name: str) -> str | None:
    """The UUID of the chassis with this name."""
    found = db.find(sb.Chassis, "name", name)
    return found[0] if found else None


@query
def logical_switches(db: Engine, name: str) -> tuple[str, ...] | None:
    """The names of the logical switches that are bound to a VLAN on the physical switch `name`; None if that switch
    does not exist.
    """
    found = db.find(vtep.PhysicalSwitch, "name", name)
    switch = db.get(vtep.PhysicalSwitch, found[0]) if found else None
    if switch is None:
        return None
    ports = [db.get(vtep.PhysicalPort, port) for port in switch.ports]
    bound = {ref for port in ports if port for ref in port.vlan_bindings.values()}
    return tuple(sorted(row.name for row in (db.get(vtep.LogicalSwitch, ref) for ref in bound) if row))


@query
def encaps(db: Engine, ref: str) -> tuple[tuple[str, str, bool], ...]:
    """The (type, IP address, uses checksums) of each of a chassis's encapsulations."""
    row = db.get(sb.Chassis, ref)
    found = [db.get(sb.Encap, encap) for encap in row.encaps] if row else []
    return tuple(
        (encap.type, encap.ip, encap.options.get(EncapOptions.csum, "true") == "true") for encap in found if encap
    )


def chassis(db: Engine, ref: str) -> Iterator[Edit]:
    """Creates or updates the Chassis row of a physical switch."""
    switch = db.get(vtep.PhysicalSwitch, ref)
    if switch is None:
        return
    address = switch.tunnel_ips[0] if switch.tunnel_ips else ""
    endpoint = New(
        sb.Encap, (("type", "vxlan"), ("ip", address), ("options", (("csum", "false"),)), ("chassis_name", switch.name))
    )
    found = chassis_named(db, switch.name)
    row = db.get(sb.Chassis, found) if found else None
    names = logical_switches(db, switch.name) or ()
    if row is None:
        yield new(
            sb.Chassis,
            name=switch.name,
            encaps=(endpoint,),
            other_config={ChassisConfig.is_vtep: "true"},
            vtep_logical_switches=names,
        )
        return
    if encaps(db, row.uuid) != (("vxlan", address, False),):
        yield from differing(row, encaps=(endpoint,))
    yield from differing_key(row, "other_config", ChassisConfig.is_vtep, "true")
    yield from differing(row, vtep_logical_switches=names)


def leftover(db: Engine, name: str) -> Iterator[Edit]:
    """Removes the chassis of a physical switch that is gone."""
    found = chassis_named(db, name)
    if found and not db.find(vtep.PhysicalSwitch, "name", name):
        yield Remove(sb.Chassis, found)
