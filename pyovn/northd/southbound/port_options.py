"""Port_Binding.options and chassis columns of switch ports.

Options that chassis write are preserved.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from pyovn.northd import topology
from pyovn.northd.allotted import Queue
from pyovn.northd.topology import SwitchPort, is_shaped
from pyovn.query import Engine, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import SwitchConfig, SwitchPortOptions
from pyovn.schemas.sb_settings import ChassisConfig, PortOptions

BOUND_FROM_HERE = PortOptions.is_remote_nb_bound
"""The option that marks a port which ovn-northd itself has bound to a chassis of another availability zone."""


class RequestedChassis(NamedTuple):
    """A port's `requested-chassis`, resolved to uuids. The first entry is the main chassis."""

    here: str | None
    more: tuple[str, ...]
    """The additional chassis, during a live migration."""


@query
def chassis_called(db: Engine, name: str) -> str | None:
    """The UUID of the chassis with this name or host name."""
    found = db.find(sb.Chassis, "name", name) or db.find(sb.Chassis, "hostname", name)
    return found[0] if found else None


@query
def is_remote(db: Engine, chassis: str) -> bool:
    """Whether the chassis belongs to another availability zone."""
    row = db.get(sb.Chassis, chassis)
    return row is not None and ChassisConfig.is_remote(row.other_config)


def place_of(db: Engine, port: SwitchPort) -> RequestedChassis:
    """Resolve a port's `requested-chassis`. Unknown chassis are skipped."""
    names = SwitchPortOptions.requested_chassis(port.options).split(",")
    found = [chassis for name in names if name and (chassis := chassis_called(db, name))]
    return RequestedChassis(found[0] if found else None, tuple(sorted(found[1:])))


@query
def noted(db: Engine, name: str, note: str) -> str | None:
    """The value of option `note` in a port's existing binding, where ovn-controller may have written it."""
    for ref in db.find(sb.PortBinding, "logical_port", name):
        row = db.get(sb.PortBinding, ref)
        return row.options.get(note) if row else None
    return None


class BindingState(NamedTuple):
    """The `chassis` and `up` columns of a port's binding."""

    chassis: str | None
    """The uuid of the port's chassis."""
    up: bool


UNBOUND = BindingState(None, False)


def _bound(db: Engine, ref: str) -> Iterator[tuple[str, BindingState]]:
    row = db.get(sb.PortBinding, ref)
    if row is not None:
        yield row.logical_port, BindingState(row.chassis, row.up is True)


_BOUND = index((some(sb.PortBinding, lambda row: row.chassis is not None), _bound))
"""The `BindingState` of each bound port, by name. Unbound ports are left out, so that a new Port_Binding row causes no
recomputation.
"""


def binding_state(db: Engine, name: str) -> BindingState:
    """A port's binding state, from its Port_Binding row."""
    found = _BOUND(db, name)
    return found[0] if found else UNBOUND


@query
def chassis_of(db: Engine, name: str) -> str | None:
    """The name of the chassis that has bound a port."""
    found = binding_state(db, name).chassis
    chassis = db.get(sb.Chassis, found) if found else None
    return chassis.name if chassis else None


def is_away(db: Engine, name: str) -> bool:
    """Whether the port is on a chassis of another availability zone."""
    chassis = binding_state(db, name).chassis
    return chassis is not None and is_remote(db, chassis)


def options(db: Engine, port: SwitchPort) -> dict[str, str]:
    """The Port_Binding options of a switch port that does not connect to a router."""
    result = dict(port.options)
    result |= _queue(db, port)
    switch = topology.switch(db, port.switch)
    if switch is not None and switch.carries_vlans:
        result[SwitchConfig.vlan_passthru] = "true"
    place = place_of(db, port)
    notes: list[str] = [PortOptions.vport_last_claim, PortOptions.vport_backoff] if port.type == "virtual" else []
    for note in [*notes, PortOptions.additional_chassis_activated] if place.more else notes:
        text = noted(db, port.name, note)
        if text is not None:
            result[note] = text
    if _is_put(db, port, place):
        result[BOUND_FROM_HERE] = "true"
    other = topology.joined(db, port.uuid) if port.type == "switch" else None
    if other is not None:
        result["peer"] = other
    return result


def _queue(db: Engine, port: SwitchPort) -> dict[str, str]:
    """The queue options of a port with a bandwidth limit: `qdisc_queue_id` and, with a localnet port,
    `qos_physical_network`.
    """
    queue = db.get(Queue, port.name) if is_shaped(port.options) else None
    if queue is None:
        return {}
    wires = topology.wires(db, port.switch)
    wire = topology.switch_port(db, wires[0]) if wires else None
    network = wire.options.get(SwitchPortOptions.network_name) if wire else None
    return {PortOptions.qdisc_queue_id: str(queue.key)} | (
        {PortOptions.qos_physical_network: network} if network else {}
    )


def _is_put(db: Engine, port: SwitchPort, place: RequestedChassis) -> bool:
    """Whether ovn-northd binds the port itself, because it is requested on a chassis of another availability zone."""
    return bool(place.here and is_remote(db, place.here) and (port.type == "remote" or place.more))


def chassis_columns(db: Engine, port: SwitchPort) -> dict[str, Any]:
    """The columns for the requested chassis, and `chassis` if ovn-northd binds the port itself."""
    if port.is_router:
        return {"chassis": None} if is_away(db, port.name) else {}
    place = place_of(db, port)
    columns: dict[str, Any] = {"requested_chassis": place.here, "requested_additional_chassis": place.more}
    if _is_put(db, port, place):
        columns["chassis"] = place.here
    elif port.type == "remote" or place.more:
        if noted(db, port.name, BOUND_FROM_HERE) == "true":
            columns["chassis"] = None
    elif is_away(db, port.name):
        columns["chassis"] = None
    return columns
