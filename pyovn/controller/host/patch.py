"""Patch ports between the integration bridge and the bridges of physical networks (`ovn-bridge-mappings`)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.local_datapaths import is_local
from pyovn.controller.binding.ports import is_here
from pyovn.controller.host.chassis import set_keys
from pyovn.controller.host.settings import bridge_mappings, bridge_name, integration_bridge
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Operation, by_uuid
from pyovn.query import Engine, each, index, query, some
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import PortOptions
from pyovn.schemas.vswitch_settings import InterfaceOptions, PortIds

KEYS = {"localnet": PortIds.ovn_localnet_port, "l2gateway": PortIds.ovn_l2gateway_port}
"""Maps a logical port type to the external_ids key that marks its patch ports."""


MARKS = (*KEYS.values(), PortIds.ovn_l3gateway_port, PortIds.ovn_logical_patch_port)
"""Keys in external_ids that mark ovn-controller's patch ports. The last two are from releases with a patch port for
each router port.
"""


class Half(NamedTuple):
    """One end of a pair of patch ports."""

    name: str
    peer: str
    bridge: str
    key: str
    logical_port: str


@query
def bridge_of(db: Engine, network: str) -> str | None:
    """The bridge of a physical network."""
    name = dict(bridge_mappings(db)).get(network)
    return next(iter(db.find(vswitch.Bridge, "name", name)), None) if name else None


def _wanted(db: Engine, ref: str) -> Iterator[Half]:
    row = db.get(sb.PortBinding, ref)
    integration = integration_bridge(db)
    if row is None or row.type not in KEYS or integration is None:
        return
    matters = is_local(db, row.datapath) if row.type == "localnet" else is_here(db, ref)
    bridge = bridge_of(db, PortOptions.network_name(row.options)) if matters else None
    if bridge is not None:
        inner = f"patch-{bridge_name(db)}-to-{row.logical_port}"
        outer = f"patch-{row.logical_port}-to-{bridge_name(db)}"
        yield Half(inner, outer, integration, KEYS[row.type], row.logical_port)
        yield Half(outer, inner, bridge, KEYS[row.type], row.logical_port)


WANTED = each((some(sb.PortBinding, lambda row: row.type in KEYS), _wanted))


def _wanted_name(_: Engine, half: Half) -> Iterator[tuple[str, Half]]:
    yield half.name, half


WANTED_BY_NAME = index((WANTED, _wanted_name))


def _missing(db: Engine, half: Half) -> Iterator[Half]:
    if not any(
        half.bridge in db.find(vswitch.Bridge, "ports", port) for port in db.find(vswitch.Port, "name", half.name)
    ):
        yield half


MISSING = each((WANTED, _missing))
"""Patch ports that are missing."""


def _unmarked(db: Engine, half: Half) -> Iterator[tuple[str, Half]]:
    for port in db.find(vswitch.Port, "name", half.name):
        row = db.get(vswitch.Port, port)
        if (
            row
            and half.bridge in db.find(vswitch.Bridge, "ports", port)
            and row.external_ids.get(half.key) != half.logical_port
        ):
            yield port, half


UNMARKED = each((WANTED, _unmarked))
"""Wanted patch ports that exist but lack ovn-controller's key in their external_ids. ovn-controller adopts them by
adding the key.
"""


def _is_of(db: Engine, port: vswitch.Port, integration: str) -> bool:
    """Whether a patch port belongs to this integration bridge, and not to another ovn-controller."""
    if integration in db.find(vswitch.Bridge, "ports", port.uuid) or port.name.endswith(f"-to-{bridge_name(db)}"):
        return True
    return any(integration in db.find(vswitch.Bridge, "ports", peer.uuid) for peer in _peers(db, port))


def _peers(db: Engine, port: vswitch.Port) -> list[vswitch.Port]:
    interfaces = (db.get(vswitch.Interface, interface) for interface in port.interfaces)
    refs = [
        peer for row in interfaces if row for peer in db.find(vswitch.Port, "name", InterfaceOptions.peer(row.options))
    ]
    return [peer for ref in refs if (peer := db.get(vswitch.Port, ref))]


def _surplus(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    port = db.get(vswitch.Port, ref)
    integration = integration_bridge(db)
    if port and integration and any(key in port.external_ids for key in MARKS) and _is_of(db, port, integration):
        for end in (port, *(peer for peer in _peers(db, port) if port in _peers(db, peer))):
            wanted = {half.bridge for half in WANTED_BY_NAME(db, end.name)}
            yield from (
                (bridge, end.uuid) for bridge in db.find(vswitch.Bridge, "ports", end.uuid) if bridge not in wanted
            )


SURPLUS = each((vswitch.Port, _surplus))
"""The (bridge, port) pairs of patch ports that are not needed."""


def patch_operations(db: Engine) -> list[Operation]:
    """The operations that create and delete patch ports."""
    operations: list[Operation] = [
        Mutate(vswitch.Bridge, by_uuid(bridge), [Mutation("ports", "delete", (gone,))])
        for bridge, gone in db.items(SURPLUS)
    ]
    for ref, half in db.items(UNMARKED):
        if row := db.get(vswitch.Port, ref):
            mark = {half.key: half.logical_port}
            operations.append(set_keys(vswitch.Port, ref, "external_ids", row.external_ids, mark))
    for number, half in enumerate(sorted(db.items(MISSING))):
        port = Named(f"patch{number}")
        interface = Named(f"half{number}")
        columns = {"name": half.name, "type": "patch", "options": {InterfaceOptions.peer: half.peer}}
        operations.append(Insert(vswitch.Interface, columns, uuid_name=interface))
        columns = {"name": half.name, "interfaces": (interface,), "external_ids": {half.key: half.logical_port}}
        operations.append(Insert(vswitch.Port, columns, uuid_name=port))
        operations.append(Mutate(vswitch.Bridge, by_uuid(half.bridge), [Mutation("ports", "insert", (port,))]))
    return operations
