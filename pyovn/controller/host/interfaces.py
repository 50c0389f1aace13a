"""Interfaces of the integration bridge: by their logical port, and tunnels by their remote chassis."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.host.settings import integration_bridge
from pyovn.query import Engine, each, index, query
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import PortOptions
from pyovn.schemas.vswitch_settings import InterfaceConfig, InterfaceIds, PortIds


@query
def port_of(db: Engine, interface: str) -> str | None:
    """The Port of an interface, if it is on the integration bridge."""
    bridge = integration_bridge(db)
    for port in db.find(vswitch.Port, "interfaces", interface):
        if bridge in db.find(vswitch.Bridge, "ports", port):
            return port
    return None


@query
def ofport(db: Engine, interface: str) -> int | None:
    """The interface's OpenFlow port number; None if it has none."""
    row = db.get(vswitch.Interface, interface)
    return row.ofport if row and row.ofport and 0 < row.ofport <= 0xFFFF else None


def _by_iface_id(db: Engine, interface: str) -> Iterator[tuple[str, str]]:
    row = db.get(vswitch.Interface, interface)
    name = row.external_ids.get(InterfaceIds.iface_id) if row else None
    port_ref = port_of(db, interface) if row and name and ofport(db, interface) else None
    port = db.get(vswitch.Port, port_ref) if port_ref else None
    # ovn-controller's own tunnels belong to no logical port. Other tunnels may, and so may patch ports, as with
    # os-vif's per_port_bridge.
    if name and port and PortIds.ovn_chassis_id not in port.external_ids:
        yield name, interface


INTERFACES = index((vswitch.Interface, _by_iface_id))
"""Interfaces of the integration bridge by iface-id."""


@query
def wanted_version(db: Engine, logical_port: str) -> str | None:
    """The `iface-id-ver` that an interface must have; None for any."""
    rows = (db.get(sb.PortBinding, ref) for ref in db.find(sb.PortBinding, "logical_port", logical_port))
    return next((row.options.get(PortOptions.iface_id_ver) for row in rows if row and row.type != "localport"), None)


@query
def interface_of(db: Engine, logical_port: str) -> str | None:
    """The interface of a logical port on this host.

    If there are several, the one with the highest OpenFlow port wins, because the others are left over from an earlier
    VM or pod.
    """
    wanted = wanted_version(db, logical_port)
    for ref in sorted(INTERFACES(db, logical_port), key=lambda ref: -(ofport(db, ref) or 0)):
        row = db.get(vswitch.Interface, ref)
        if row and wanted in (None, row.external_ids.get(InterfaceIds.iface_id_ver)):
            return ref
    return None


class Tunnel(NamedTuple):
    """A tunnel port: its remote chassis, addresses and OpenFlow port."""

    chassis: str
    remote_ip: str
    local_ip: str
    type: str
    """The interface's type, or `VTEP` if the remote end is a VTEP gateway, which does not know logical ports."""
    ofport: int


VTEP = "vtep"
EVERYBODY = "flow"
"""The placeholder for the chassis and its address in flow-based tunnels, which serve all chassis."""


def parse_tunnel_id(text: str) -> tuple[str, str, str] | None:
    """Chassis, remote and local address from `CHASSIS@REMOTE%LOCAL` or `flow`; None if the text has another form."""
    if text == EVERYBODY:
        return EVERYBODY, EVERYBODY, EVERYBODY
    chassis, at, addresses = text.rpartition("@")
    remote, _, local = addresses.partition("%")
    return (chassis, remote, local) if at else None


def _tunnels(db: Engine, ref: str) -> Iterator[Tunnel]:
    port = db.get(vswitch.Port, ref)
    ends = parse_tunnel_id(PortIds.ovn_chassis_id(port.external_ids)) if port else None
    if port is None or ends is None or integration_bridge(db) not in db.find(vswitch.Bridge, "ports", ref):
        return
    for interface in port.interfaces:
        row = db.get(vswitch.Interface, interface)
        number = ofport(db, interface)
        if row and number:
            yield Tunnel(*ends, VTEP if InterfaceConfig.is_vtep(row.other_config) else row.type, number)


TUNNEL_PORTS = each((vswitch.Port, _tunnels))
"""All tunnels with an OpenFlow port."""


def _by_chassis(_: Engine, tunnel: Tunnel) -> Iterator[tuple[str, Tunnel]]:
    yield tunnel.chassis, tunnel


TUNNELS_TO = index((TUNNEL_PORTS, _by_chassis))
"""Tunnels by the name of the remote chassis."""


def _patches(db: Engine, ref: str) -> Iterator[tuple[str, int]]:
    port = db.get(vswitch.Port, ref)
    name = (
        (port.external_ids.get(PortIds.ovn_localnet_port) or port.external_ids.get(PortIds.ovn_l2gateway_port))
        if port
        else None
    )
    if port is None or not name or integration_bridge(db) not in db.find(vswitch.Bridge, "ports", ref):
        return
    for interface in port.interfaces:
        number = ofport(db, interface)
        if number:
            yield name, number


PATCHES = index((vswitch.Port, _patches))
"""OpenFlow ports of patch ports, keyed by localnet or l2gateway port."""


_OWN_MARKS = (PortIds.ovn_chassis_id, PortIds.ovn_localnet_port, PortIds.ovn_l2gateway_port)


def _unnumbered(db: Engine, ref: str) -> Iterator[str]:
    port = db.get(vswitch.Port, ref)
    if (
        port
        and any(key in port.external_ids for key in _OWN_MARKS)
        and integration_bridge(db) in db.find(vswitch.Bridge, "ports", ref)
    ):
        yield from (
            interface
            for interface in port.interfaces
            if (row := db.get(vswitch.Interface, interface)) and row.ofport is None
        )


UNNUMBERED = each((vswitch.Port, _unnumbered))
"""The interfaces of tunnels and patch ports to which ovs-vswitchd has not yet given an `ofport`, not even -1."""
