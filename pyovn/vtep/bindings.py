"""Binds ports of type `vtep`, each of which connects a VTEP's logical switch to a logical network (ovn-nb(5),
Logical_Switch_Port).

A VTEP's logical switch belongs to one logical network, and has one port there for each physical switch. If several
ports compete, the one that is already bound wins.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.query import Engine, query
from pyovn.query.edits.values import Edit, Put, differing
from pyovn.schemas import sb, vtep
from pyovn.schemas.sb_settings import PortOptions
from pyovn.vtep.chassis import chassis_named, logical_switches


def is_vtep(row: sb.PortBinding) -> bool:
    return row.type == "vtep"


@query
def candidates(db: Engine, logical_switch: str) -> tuple[sb.PortBinding, ...]:
    """The `vtep` ports that name a VTEP's logical switch: bound ports first, then by name."""
    rows = [
        db.get(sb.PortBinding, ref)
        for ref in db.find(sb.PortBinding, "options", (PortOptions.vtep_logical_switch, logical_switch))
    ]
    found = [
        row
        for row in rows
        if row
        and is_vtep(row)
        and logical_switch in (logical_switches(db, PortOptions.vtep_physical_switch(row.options)) or ())
    ]
    return tuple(sorted(found, key=lambda row: (row.chassis is None, row.logical_port)))


@query
def datapath(db: Engine, logical_switch: str) -> str | None:
    """The UUID of the Datapath_Binding that a VTEP's logical switch is connected to; None if no port names it."""
    found = candidates(db, logical_switch)
    return found[0].datapath if found else None


@query
def winner(db: Engine, logical_switch: str, physical_switch: str) -> sb.PortBinding | None:
    """The Port_Binding that is to be bound for a VTEP logical switch on a physical switch; None if no suitable port
    names both.
    """
    network = datapath(db, logical_switch)
    for row in candidates(db, logical_switch):
        if row.options.get(PortOptions.vtep_physical_switch) == physical_switch and row.datapath == network:
            return row
    return None


def place(row: sb.PortBinding) -> tuple[str, str]:
    """The (VTEP logical switch, physical switch) names in a Port_Binding's options."""
    return PortOptions.vtep_logical_switch(row.options), PortOptions.vtep_physical_switch(row.options)


def binding(db: Engine, ref: str) -> Iterator[Edit]:
    """Binds a port to the chassis of its physical switch."""
    row = db.get(sb.PortBinding, ref)
    best = winner(db, *place(row)) if row else None
    if row is None or best is None or best.uuid != ref:
        return
    chassis = chassis_named(db, place(row)[1])
    if chassis and row.chassis != chassis:
        yield from differing(row, chassis=chassis)
    elif chassis and row.up is False:
        yield from differing(row, up=True)


def release(db: Engine, ref: str) -> Iterator[Edit]:
    """Clears `chassis` in each Port_Binding that is bound to a physical switch's chassis but should no longer be."""
    switch = db.get(vtep.PhysicalSwitch, ref)
    chassis = chassis_named(db, switch.name) if switch else None
    if switch is None or not chassis:
        return
    for port in db.find(sb.PortBinding, "chassis", chassis):
        row = db.get(sb.PortBinding, port)
        best = winner(db, *place(row)) if row and is_vtep(row) else None
        if best is None or best.uuid != port or place(best)[1] != switch.name:
            yield Put(sb.PortBinding, port, "chassis", None)


def conflict(db: Engine, ref: str) -> Iterator[str]:
    """Yields a log message if a port cannot be bound because it conflicts with another port."""
    row = db.get(sb.PortBinding, ref)
    if row is None or row not in candidates(db, place(row)[0]):
        return
    logical, physical = place(row)
    best = winner(db, *place(row))
    where = f"logical switch ({logical}), on vtep gateway chassis ({physical}) has already been associated with logical"
    network = datapath(db, logical)
    if network != row.datapath:
        here, there = (db.get(sb.DatapathBinding, each) if each else None for each in (network, row.datapath))
        yield (
            f"{where} datapath (with tunnel key {here.tunnel_key if here else 0}), ignore logical port "
            f"({row.logical_port}) which belongs to logical datapath (with tunnel key "
            f"{there.tunnel_key if there else 0})"
        )
    elif best is not None and best.uuid != ref:
        yield f"{where} port ({best.logical_port}), ignore logical port ({row.logical_port})"


def tunnel_key(db: Engine, ref: str) -> Iterator[Edit]:
    """Sets a VTEP logical switch's `tunnel_key` to that of its logical network, or to 0 if it is not bound to one."""
    row = db.get(vtep.LogicalSwitch, ref)
    if row is None:
        return
    found = candidates(db, row.name)
    network = db.get(sb.DatapathBinding, found[0].datapath) if found and found[0].chassis else None
    yield from differing(row, tunnel_key=network.tunnel_key if network else 0)
    if network:
        # Make the VTEP itself replicate broadcast, unknown unicast and multicast frames, because OVN has no service
        # node.
        yield from differing(row, replication_mode="source_node")
