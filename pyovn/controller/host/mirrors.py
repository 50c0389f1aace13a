"""Mirrors of logical ports (ovn-nb(5), Mirror) as rows of the Mirror table of Open vSwitch.

Copies are sent to an interface of this host whose `external_ids:mirror-id` is the sink, or through a tunnel. Mirrors to
another logical port are logical flows instead.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.ports import is_here
from pyovn.controller.host.interfaces import interface_of, port_of
from pyovn.controller.host.settings import integration_bridge
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Operation, Update, by_uuid
from pyovn.query import Engine, each, index, some
from pyovn.schemas import sb, vswitch
from pyovn.schemas.vswitch_settings import InterfaceIds, InterfaceOptions, MirrorIds, PortIds

OWNED = {MirrorIds.ovn_owned: "true"}
LOCAL = "local"
LOGICAL = "lport"
FROM = ("from-lport", "both")
TO = ("to-lport", "both")


def _is_mirrored(row: sb.PortBinding) -> bool:
    return bool(row.mirror_rules)


def _attached(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(sb.PortBinding, ref)
    interface = interface_of(db, row.logical_port) if row and is_here(db, ref) else None
    port = port_of(db, interface) if interface else None
    if row is None or not port:
        return
    for mirror in row.mirror_rules:
        yield mirror, port


ATTACHED = index((some(sb.PortBinding, _is_mirrored), _attached))
"""For each southbound Mirror, the ports of the integration bridge that it mirrors."""


class Wanted(NamedTuple):
    """A Mirror row that the integration bridge should have."""

    name: str
    sources: tuple[str, ...]
    targets: tuple[str, ...]
    output: str | None
    """The output port for the copies; None for a tunnel."""
    tunnel: str = ""
    """The tunnel type."""
    options: tuple[tuple[str, str], ...] = ()


def _sink(db: Engine, name: str) -> str | None:
    """The port whose interface has this `mirror-id`."""
    ports = (
        port_of(db, ref) for ref in sorted(db.find(vswitch.Interface, "external_ids", (InterfaceIds.mirror_id, name)))
    )
    return next((port for port in ports if port), None)


def _wanted(db: Engine, ref: str) -> Iterator[Wanted]:
    row = db.get(sb.Mirror, ref)
    ports = ATTACHED(db, ref)
    if row is None or not ports or row.type == LOGICAL:
        return
    sources, targets = (ports if row.filter in filters else () for filters in (FROM, TO))
    if row.type == LOCAL:
        output = _sink(db, row.sink)
        if output is not None:
            yield Wanted(row.name, sources, targets, output)
        return
    key = str(row.index)
    options: dict[str, str] = {
        InterfaceOptions.remote_ip: row.sink,
        InterfaceOptions.key: key,
        **({InterfaceOptions.erspan_idx: key, InterfaceOptions.erspan_ver: "1"} if row.type == "erspan" else {}),
    }
    kind = f"ip6{row.type}" if ":" in row.sink else row.type
    yield Wanted(row.name, sources, targets, None, kind, tuple(sorted(options.items())))


WANTED = each((sb.Mirror, _wanted))


class Held(NamedTuple):
    """A mirror that ovn-controller created, and the port of its tunnel, if any."""

    mirror: str
    tunnel: str | None


def _held(db: Engine, ref: str) -> Iterator[tuple[str, Held]]:
    row = db.get(vswitch.Mirror, ref)
    bridge = integration_bridge(db)
    if row and bridge in db.find(vswitch.Bridge, "mirrors", ref) and MirrorIds.ovn_owned(row.external_ids):
        output = db.get(vswitch.Port, row.output_port) if row.output_port else None
        is_made = output is not None and PortIds.ovn_owned(output.external_ids)
        yield row.name, Held(ref, row.output_port if is_made else None)


HELD = index((vswitch.Mirror, _held))
"""The mirrors that ovn-controller created, keyed by name."""


def _name(_: Engine, wanted: Wanted) -> Iterator[tuple[str, Wanted]]:
    yield wanted.name, wanted


BY_NAME = index((WANTED, _name))


def _missing(db: Engine, wanted: Wanted) -> Iterator[Wanted]:
    if not HELD(db, wanted.name):
        yield wanted


MISSING = each((WANTED, _missing))
"""Mirrors that the integration bridge should have but lacks."""


def _surplus(db: Engine, name: str) -> Iterator[Held]:
    """A mirror that is not wanted, a duplicate, or one that must be recreated with or without a tunnel."""
    wanted = BY_NAME(db, name)
    for position, held in enumerate(HELD(db, name)):
        if position or not wanted or (wanted[0].output is None) is not (held.tunnel is not None):
            yield held


SURPLUS = each((HELD, _surplus))


class Outdated(NamedTuple):
    """Columns of a row that need an update."""

    table: type[vswitch.Mirror | vswitch.Interface]
    ref: str
    columns: tuple[tuple[str, object], ...]


def _outdated(db: Engine, wanted: Wanted) -> Iterator[Outdated]:
    for held in HELD(db, wanted.name):
        row = db.get(vswitch.Mirror, held.mirror)
        port = db.get(vswitch.Port, held.tunnel) if held.tunnel else None
        wanted_columns: list[tuple[str, object]] = [
            ("select_src_port", wanted.sources),
            ("select_dst_port", wanted.targets),
        ]
        if wanted.output:
            wanted_columns.append(("output_port", wanted.output))
        if row and any(getattr(row, name) != value for name, value in wanted_columns):
            yield Outdated(vswitch.Mirror, held.mirror, tuple(wanted_columns))
        if port is None or not wanted.tunnel:
            continue
        for ref in port.interfaces:
            interface = db.get(vswitch.Interface, ref)
            if interface and (interface.type, interface.options) != (wanted.tunnel, dict(wanted.options)):
                yield Outdated(vswitch.Interface, ref, (("type", wanted.tunnel), ("options", wanted.options)))


OUTDATED = each((WANTED, _outdated))


def mirror_operations(db: Engine) -> Iterator[Operation]:
    """The operations that create, correct and delete mirrors."""
    bridge = integration_bridge(db)
    if bridge is None:
        return
    for held in db.items(SURPLUS):
        yield Mutate(vswitch.Bridge, by_uuid(bridge), [Mutation("mirrors", "delete", (held.mirror,))])
        if held.tunnel is not None:
            yield Mutate(vswitch.Bridge, by_uuid(bridge), [Mutation("ports", "delete", (held.tunnel,))])
    for table, ref, columns in db.items(OUTDATED):
        yield Update(
            table,
            by_uuid(ref),
            {name: dict(value) if name == "options" else value for name, value in columns},  # type: ignore[call-overload]
        )
    for number, wanted in enumerate(sorted(db.items(MISSING), key=lambda wanted: wanted.name)):
        yield from _new(bridge, wanted, number)


def _new(bridge: str, wanted: Wanted, number: int) -> Iterator[Operation]:
    output: str = wanted.output or Named(f"mirrorport{number}")
    if wanted.output is None:
        interface = Named(f"mirrorinterface{number}")
        name = f"ovn-{wanted.name}"
        yield Insert(
            vswitch.Interface,
            {"name": name, "type": wanted.tunnel, "options": dict(wanted.options)},
            uuid_name=interface,
        )
        yield Insert(vswitch.Port, {"name": name, "interfaces": (interface,), "external_ids": OWNED}, uuid_name=output)
        yield Mutate(vswitch.Bridge, by_uuid(bridge), [Mutation("ports", "insert", (output,))])
    columns = {
        "name": wanted.name,
        "select_src_port": wanted.sources,
        "select_dst_port": wanted.targets,
        "output_port": output,
        "external_ids": OWNED,
    }
    yield Insert(vswitch.Mirror, columns, uuid_name=f"mirror{number}")
    yield Mutate(vswitch.Bridge, by_uuid(bridge), [Mutation("mirrors", "insert", (Named(f"mirror{number}"),))])
