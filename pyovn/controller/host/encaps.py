"""Tunnels: a port of the integration bridge for each chassis that shares a transport zone and a tunnel type with us."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping
from itertools import count
from types import MappingProxyType
from typing import NamedTuple

from pyovn.controller.host.bridge import chassis_index
from pyovn.controller.host.chassis import chassis_ref, own_encapsulations, set_keys
from pyovn.controller.host.interfaces import EVERYBODY, parse_tunnel_id
from pyovn.controller.host.settings import (
    encap_ips,
    integration_bridge,
    is_true,
    setting,
    transport_zones,
)
from pyovn.controller.network import is_encrypted, network_option, shares_tunnels
from pyovn.logical.hosts import best_type, share_zone
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Operation, Update, by_uuid
from pyovn.query import Engine, each, index, query
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import ChassisConfig, EncapOptions
from pyovn.schemas.vswitch_settings import HostIds, InterfaceConfig, InterfaceOptions, PortIds

log = logging.getLogger("encaps")

KEY = PortIds.ovn_chassis_id
"""The key in a port's external_ids that marks it as a tunnel, with the remote chassis as value."""
TYPE = PortIds.ovn_tunnel_type
"""The key in a port's external_ids that holds the type of a flow-based tunnel."""


class Wanted(NamedTuple):
    """A tunnel that should exist. `id` is the value of `ovn-chassis-id` in the port's external_ids."""

    id: str
    chassis: str
    type: str
    options: tuple[tuple[str, str], ...]
    is_vtep: bool = False
    """The remote end is a VTEP gateway."""

    def columns(self, config: Mapping[str, str] = MappingProxyType({})) -> dict[str, object]:
        """The interface's columns; `config` is its current `other_config`."""
        other_config = {key: value for key, value in config.items() if key != InterfaceConfig.is_vtep}
        if self.is_vtep:
            other_config[InterfaceConfig.is_vtep] = "true"
        return {"type": self.type, "options": dict(self.options), "other_config": other_config}


def tunnel_id(chassis: str, remote_ip: str, local_ip: str) -> str:
    """The `ovn-chassis-id` of a tunnel port, `CHASSIS@REMOTE%LOCAL`."""
    return f"{chassis}@{remote_ip}%{local_ip}"


@query
def is_neighbor(db: Engine, ref: str) -> bool:
    """Whether this is another chassis that shares a transport zone with this one."""
    row = db.get(sb.Chassis, ref)
    if row is None or chassis_ref(db) in (None, ref):
        return False
    return share_zone(transport_zones(db), row.transport_zones)


def _encaps_of(db: Engine, chassis: sb.Chassis) -> list[sb.Encap]:
    return [encap for ref in chassis.encaps if (encap := db.get(sb.Encap, ref))]


@query
def common_type(db: Engine, ref: str) -> str | None:
    """The best tunnel type that a chassis shares with this one; None if there is none."""
    row = db.get(sb.Chassis, ref)
    remote_types = {encap.type for encap in _encaps_of(db, row)} if row else set()
    own_types = {encap.type for encap in own_encapsulations(db)}
    return best_type(own_types, remote_types)


@query
def wanted_tunnels(db: Engine, ref: str) -> Iterator[Wanted]:
    """The tunnels to a chassis: one for each pair of addresses, with the best common type."""
    row = db.get(sb.Chassis, ref)
    best = common_type(db, ref)
    if row is None or not is_neighbor(db, ref) or shares_tunnels(db):
        return
    for encap in _encaps_of(db, row):
        for own in own_encapsulations(db):
            if encap.type == own.type == best:
                yield _tunnel(db, row, encap, own.ip)


def _tunnel(db: Engine, chassis: sb.Chassis, encap: sb.Encap, local_ip: str) -> Wanted:
    options: dict[str, str] = {
        InterfaceOptions.csum: encap.options.get(EncapOptions.csum, "false"),
        InterfaceOptions.key: "flow",
        InterfaceOptions.local_ip: local_ip,
        InterfaceOptions.remote_ip: encap.ip,
    }
    if EncapOptions.dst_port in encap.options:
        options[InterfaceOptions.dst_port] = encap.options[EncapOptions.dst_port]
    options |= _outer_header(db)
    if is_encrypted(db):
        options[InterfaceOptions.remote_name] = chassis.name
        for option in (InterfaceOptions.ipsec_encapsulation, InterfaceOptions.ipsec_forceencaps):
            if is_true(network_option(db, option)):
                options[option] = "yes"

    key = tunnel_id(chassis.name, encap.ip, local_ip)
    is_vtep = ChassisConfig.is_vtep(chassis.other_config)
    return Wanted(key, chassis.name, encap.type, tuple(sorted(options.items())), is_vtep)


def _outer_header(db: Engine) -> dict[str, str]:
    """Options for the outer IP header."""
    options: dict[str, str | None] = {
        InterfaceOptions.tos: setting(db, HostIds.ovn_encap_tos),
        InterfaceOptions.df_default: setting(db, HostIds.ovn_encap_df_default),
    }
    return {key: value for key, value in options.items() if value and value != "none"}


def shared_tunnels(db: Engine, ref: str) -> Iterator[Wanted]:
    """The flow-based tunnels, one for each tunnel type, if `ovn-enable-flow-based-tunnels` is set."""
    if ref == chassis_ref(db) and shares_tunnels(db):
        options: dict[str, str] = {
            InterfaceOptions.key: "flow",
            InterfaceOptions.local_ip: EVERYBODY,
            InterfaceOptions.remote_ip: EVERYBODY,
            **_outer_header(db),
        }
        for kind in {encap.type: None for encap in own_encapsulations(db)}:
            yield Wanted(f"{EVERYBODY} {kind}", EVERYBODY, kind, tuple(sorted(options.items())))


WANTED = each((sb.Chassis, wanted_tunnels), (sb.Chassis, shared_tunnels))


def _wanted_by_id(_: Engine, tunnel: Wanted) -> Iterator[tuple[str, Wanted]]:
    yield tunnel.id, tunnel


WANTED_BY_ID = index((WANTED, _wanted_by_id))


def _existing_tunnel(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    port = db.get(vswitch.Port, ref)
    if port and KEY in port.external_ids and integration_bridge(db) in db.find(vswitch.Bridge, "ports", ref):
        yield _full_id(db, port), ref


def _full_id(db: Engine, port: vswitch.Port) -> str:
    """The tunnel id of a port, in the format of `Wanted.id`.

    Adds the local address, which releases before 24.03 did not store.
    """
    key = port.external_ids[KEY]
    if key == EVERYBODY:
        return f"{EVERYBODY} {port.external_ids.get(TYPE, '')}"
    parsed = parse_tunnel_id(key)
    if parsed is None:
        return key
    chassis, remote_ip, local_ip = parsed
    if local_ip:
        return key
    return tunnel_id(chassis, remote_ip, _local_ip(db, port))


def _local_ip(db: Engine, port: vswitch.Port) -> str:
    """The local address that a tunnel port's interface has, or else the host's first tunnel address."""
    host_ips = encap_ips(db)
    for ref in port.interfaces:
        interface = db.get(vswitch.Interface, ref)
        if interface and InterfaceOptions.local_ip in interface.options:
            return interface.options[InterfaceOptions.local_ip]
    return host_ips[0] if host_ips else ""


EXISTING = index((vswitch.Port, _existing_tunnel))
"""The existing tunnel ports of the integration bridge, by tunnel id."""


def _misnamed_port(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    port = db.get(vswitch.Port, ref)
    for key, _ in _existing_tunnel(db, ref):
        if port and port.external_ids[KEY] not in (key, EVERYBODY):
            yield ref, key


MISNAMED = each((vswitch.Port, _misnamed_port))
"""Tunnel ports whose `ovn-chassis-id` has the format from before 24.03, each with its new value."""


def _missing_tunnel(db: Engine, tunnel: Wanted) -> Iterator[Wanted]:
    if not EXISTING(db, tunnel.id):
        yield tunnel


MISSING = each((WANTED, _missing_tunnel))
"""Tunnels without a port."""


def _surplus_port(db: Engine, ref: str) -> Iterator[str]:
    for key, _ in _existing_tunnel(db, ref):
        if not WANTED_BY_ID(db, key) or EXISTING(db, key)[0] != ref:
            yield ref


SURPLUS = each((vswitch.Port, _surplus_port))
"""Tunnel ports that are not wanted, or duplicates."""


def _stray_port(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    port = db.get(vswitch.Port, ref)
    own_bridge = integration_bridge(db)
    own_index = chassis_index(db)
    if not port or not own_bridge or own_index is None:
        return
    if KEY in port.external_ids and port.name.startswith(f"ovn{own_index}-"):
        yield from ((bridge, ref) for bridge in db.find(vswitch.Bridge, "ports", ref) if bridge != own_bridge)


STRAY = each((vswitch.Port, _stray_port))
"""The (bridge, port) pairs of our tunnel ports that are left on a former integration bridge."""


class Outdated(NamedTuple):
    """An interface of a tunnel whose settings have changed."""

    interface: str
    tunnel: Wanted


def _outdated_interfaces(db: Engine, tunnel: Wanted) -> Iterator[Outdated]:
    for ref in EXISTING(db, tunnel.id):
        port = db.get(vswitch.Port, ref)
        if port is None:
            continue
        for interface in port.interfaces:
            row = db.get(vswitch.Interface, interface)
            if row and any(getattr(row, name) != value for name, value in tunnel.columns(row.other_config).items()):
                yield Outdated(interface, tunnel)


OUTDATED = each((WANTED, _outdated_interfaces))
TUNNEL_CHANGES = (MISNAMED, MISSING, SURPLUS, STRAY, OUTDATED)


def tunnel_operations(db: Engine) -> list[Operation]:
    """The operations that create, update and delete tunnel ports. Cheap if nothing has changed."""
    bridge = integration_bridge(db)
    if bridge is None or not chassis_ref(db):
        return []

    operations: list[Operation] = []
    missing = sorted(db.items(MISSING))
    for number, (name, tunnel) in enumerate(zip(_free_names(db, missing), missing)):
        operations += _new_port(name, tunnel, number)
    for ref, key in db.items(MISNAMED):
        if port := db.get(vswitch.Port, ref):
            operations.append(set_keys(vswitch.Port, ref, "external_ids", port.external_ids, {KEY: key}))
    for interface, tunnel in db.items(OUTDATED):
        if row := db.get(vswitch.Interface, interface):
            operations.append(Update(vswitch.Interface, by_uuid(interface), tunnel.columns(row.other_config)))

    changes = []
    if surplus := tuple(db.items(SURPLUS)):
        changes.append(Mutation("ports", "delete", surplus))
    if missing:
        new_ports = tuple(Named(f"tunnel{number}") for number in range(len(missing)))
        changes.append(Mutation("ports", "insert", new_ports))
    if changes:
        operations.append(Mutate(vswitch.Bridge, by_uuid(bridge), changes))
    return [*operations, *_stray_port_removals(db)]


def _stray_port_removals(db: Engine) -> Iterator[Operation]:
    for bridge, ref in db.items(STRAY):
        row = db.get(vswitch.Bridge, bridge)
        port = db.get(vswitch.Port, ref)
        if row and port:
            log.debug(
                'Clearing old tunnel port "%s" (%s) from bridge "%s".', port.name, port.external_ids[KEY], row.name
            )
            yield Mutate(vswitch.Bridge, by_uuid(bridge), [Mutation("ports", "delete", (ref,))])


def _free_names(db: Engine, tunnels: list[Wanted]) -> Iterator[str]:
    """Free port names: `ovn-`, the first six characters of the chassis, and a number."""
    used_names: set[str] = set()
    prefix = f"ovn{chassis_index(db) or ''}-"
    for tunnel in tunnels:
        names = (f"{prefix}{tunnel.chassis[:6]}-{number}" for number in count())
        if tunnel.chassis == EVERYBODY:
            names = (f"{prefix}{tunnel.type}{number or ''}" for number in count())
        name = next(name for name in names if name not in used_names and not db.find(vswitch.Port, "name", name))
        used_names.add(name)
        yield name


def _new_port(name: str, tunnel: Wanted, number: int) -> list[Operation]:
    interface = Named(f"interface{number}")
    ids = {KEY: EVERYBODY, TYPE: tunnel.type} if tunnel.chassis == EVERYBODY else {KEY: tunnel.id}
    columns = {"name": name, "interfaces": (interface,), "external_ids": ids}
    return [
        Insert(vswitch.Interface, {"name": name, **tunnel.columns()}, uuid_name=interface),
        Insert(vswitch.Port, columns, uuid_name=f"tunnel{number}"),
    ]
