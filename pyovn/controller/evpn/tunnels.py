"""Tunnel ports to the other VTEPs of Ethernet VPNs.

There is one port for each UDP port; the flows set the tunnel addresses.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.host.bridge import chassis_index
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.interfaces import EVERYBODY, ofport
from pyovn.controller.host.settings import integration_bridge, setting
from pyovn.core.number import whole_number
from pyovn.logical.hosts import listed
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Operation, Update, by_uuid
from pyovn.packet.udp import VXLAN_PORT
from pyovn.query import Engine, index, query, some
from pyovn.schemas import vswitch
from pyovn.schemas.vswitch_settings import HostIds, InterfaceOptions, PortIds

MARK = (PortIds.ovn_evpn_tunnel, "true")
"""The key and value in a port's external_ids that mark these tunnels."""


def udp_port(text: str) -> int | None:
    """Parse an element of `ovn-evpn-vxlan-ports`; None if it is invalid."""
    number = whole_number(text)
    return number if 0 < number <= 0xFFFF else None


def _options(port: int) -> dict[str, str]:
    return {
        InterfaceOptions.dst_port: str(port),
        InterfaceOptions.key: "flow",
        InterfaceOptions.local_ip: EVERYBODY,
        InterfaceOptions.remote_ip: EVERYBODY,
    }


def _is_tunnel(row: vswitch.Port) -> bool:
    return MARK in row.external_ids.items()


@query
def held_tunnels(db: Engine) -> tuple[str, ...]:
    """The EVPN tunnel ports on the integration bridge."""
    bridge = integration_bridge(db)
    return tuple(
        ref for ref in db.find(vswitch.Port, "external_ids", MARK) if bridge in db.find(vswitch.Bridge, "ports", ref)
    )


def _by_udp_port(db: Engine, ref: str) -> Iterator[tuple[int, int]]:
    port = db.get(vswitch.Port, ref)
    if port is None or ref not in held_tunnels(db):
        return
    for interface in port.interfaces:
        row = db.get(vswitch.Interface, interface)
        number = ofport(db, interface)
        if row and number:
            yield whole_number(row.options.get(InterfaceOptions.dst_port, ""), VXLAN_PORT), number


TUNNELS = index((some(vswitch.Port, _is_tunnel), _by_udp_port))
"""The OpenFlow ports of the EVPN tunnels, keyed by UDP port."""


@query
def evpn_tunnel_operations(db: Engine) -> tuple[Operation, ...]:
    """The operations that create, correct and delete tunnel ports to match `ovn-evpn-vxlan-ports`."""
    bridge = integration_bridge(db)
    prefix = f"ovn{chassis_index(db) or ''}-evpn-"
    if bridge is None or not chassis_ref(db):
        return ()
    ports = (udp_port(text) for text in listed(setting(db, HostIds.ovn_evpn_vxlan_ports)))
    wanted = {f"{prefix}{port}": port for port in ports if port}
    held = {row.name: row for ref in held_tunnels(db) if (row := db.get(vswitch.Port, ref))}
    operations: list[Operation] = []
    for name in sorted(wanted.keys() - held.keys()):
        operations += _new_port(name, wanted[name])
    for name in sorted(wanted.keys() & held.keys()):
        operations += _corrected(db, held[name], wanted[name])
    added = tuple(Named(f"evpn{wanted[name]}") for name in sorted(wanted.keys() - held.keys()))
    gone = tuple(held[name].uuid for name in sorted(held.keys() - wanted.keys()))
    changes = [Mutation("ports", kind, refs) for kind, refs in (("delete", gone), ("insert", added)) if refs]
    return (*operations, Mutate(vswitch.Bridge, by_uuid(bridge), changes)) if changes else tuple(operations)


def _new_port(name: str, port: int) -> Iterator[Operation]:
    interface = Named(f"evpnif{port}")
    yield Insert(vswitch.Interface, {"name": name, "type": "vxlan", "options": _options(port)}, uuid_name=interface)
    columns = {"name": name, "interfaces": (interface,), "external_ids": dict([MARK])}
    yield Insert(vswitch.Port, columns, uuid_name=f"evpn{port}")


def _corrected(db: Engine, held: vswitch.Port, port: int) -> Iterator[Operation]:
    wanted: dict[str, object] = {"type": "vxlan", "options": _options(port)}
    for ref in held.interfaces:
        row = db.get(vswitch.Interface, ref)
        if row and any(getattr(row, name) != value for name, value in wanted.items()):
            yield Update(vswitch.Interface, by_uuid(ref), wanted)
