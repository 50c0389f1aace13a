"""Maintains this host's rows in the southbound database: Chassis, Encap and Chassis_Private."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping

from pyovn.catalogue.hosts import CANARY
from pyovn.controller.facts import COPYING, SWITCH, Copying, OwnSwitch, SwitchFeatures, process
from pyovn.controller.host.settings import (
    Encapsulation,
    bridge_mappings,
    chassis_name,
    encapsulations,
    integration_bridge,
    is_gateway,
    is_on,
    may_yield,
    open_vswitch,
    setting,
    transport_zones,
    wants_copies,
)
from pyovn.logical.features import FLUSH_LABELS, SAMPLE_REGISTERS
from pyovn.logical.hosts import listed
from pyovn.ovsdb.operation import Delete, Insert, Mutate, Mutation, Named, Operation, Update, by_uuid
from pyovn.packet.address_list import canonical_ip
from pyovn.query import Engine, index, query
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import ChassisConfig
from pyovn.schemas.vswitch_settings import HostIds

log = logging.getLogger("chassis")

FEATURES: dict[str, str] = {
    "ct-commit-nat-v2": "true",
    "ct-commit-to-zone": "true",
    "ct-next-zone": "true",
    "ct-no-masked-label": "true",
    "ct-state-save": "true",
    "fdb-timestamp": "true",
    "icmp4-inner-ip4-src": "true",
    "ls-dpg-column": "true",
    "mac-binding-timestamp": "true",
    "ovn-ct-lb-related": "true",
    ChassisConfig.port_up_notif: "true",
}
"""The features of this ovn-controller. ovn-northd uses a feature only when every chassis has it."""

_ECHOED: dict[str, str] = {
    ChassisConfig.ovn_chassis_mac_mappings: "",
    ChassisConfig.ovn_cms_options: "",
    HostIds.ovn_evpn_local_ip: "",
    HostIds.ovn_evpn_vxlan_ports: "",
    HostIds.ovn_limit_lflow_cache: "",
    HostIds.ovn_memlimit_lflow_cache_kb: "",
    HostIds.ovn_trim_limit_lflow_cache: "",
    HostIds.ovn_trim_timeout_ms: "",
}
"""Settings of the host that are copied to Chassis, with their defaults."""

_OPTIONAL = {ChassisConfig.may_yield, ChassisConfig.copies_connections, ChassisConfig.fast_bfd}
"""The keys that exist only with certain settings."""

_WRITTEN_BY_OTHERS = (ChassisConfig.is_remote, ChassisConfig.is_vtep)
"""The keys of Chassis.other_config that other programs, such as ovn-kubernetes, may set in this host's row."""


@query
def other_config(db: Engine) -> tuple[tuple[str, str], ...]:
    """The keys of Chassis.other_config that ovn-controller maintains."""
    ref = open_vswitch(db)
    switch = db.get(vswitch.OpenvSwitch, ref) if ref else None
    bridge_ref = integration_bridge(db)
    bridge = db.get(vswitch.Bridge, bridge_ref) if bridge_ref else None
    settings = {key: setting(db, key) or default for key, default in _ECHOED.items()}
    if may_yield(db):
        settings[ChassisConfig.may_yield] = "true"
    if sends_bfd_fast(db):
        settings[ChassisConfig.fast_bfd] = "true"
    if wants_copies(db) and _can_copy(db):
        settings[ChassisConfig.copies_connections] = "true"
    return tuple(
        {
            **FEATURES,
            **{key: "true" if _switch_supports(db, key) else "false" for key in (FLUSH_LABELS, SAMPLE_REGISTERS)},
            **settings,
            ChassisConfig.is_pyovn: "true",
            ChassisConfig.has_canary: "true",
            **CANARY,
            ChassisConfig.datapath_type: bridge.datapath_type if bridge else "",
            ChassisConfig.iface_types: ",".join(switch.iface_types) if switch else "",
            ChassisConfig.is_interconn: "true" if is_on(db, HostIds.ovn_is_interconn) else "false",
            ChassisConfig.ovn_bridge_mappings: ",".join(
                f"{network}:{bridge}" for network, bridge in bridge_mappings(db)
            ),
            HostIds.ovn_enable_lflow_cache: "true" if is_on(db, HostIds.ovn_enable_lflow_cache) else "false",
            HostIds.ovn_monitor_all: "true" if is_on(db, HostIds.ovn_monitor_all) else "false",
            ChassisConfig.ovn_uplink_failover: "true" if is_on(db, HostIds.ovn_uplink_failover) else "false",
            ChassisConfig.ovn_uplink_probe: ",".join(sorted(listed(setting(db, HostIds.ovn_uplink_probe)))),
            ChassisConfig.ovn_copy_connections: "true" if is_on(db, HostIds.ovn_copy_connections) else "false",
        }.items()
    )


@query
def sends_bfd_fast(db: Engine) -> bool:
    """Whether other hosts may ask this gateway for more BFD packets (`binding/bfd_timers.py`)."""
    return may_yield(db) and is_gateway(db) and db.get(OwnSwitch, SWITCH) is not None


def _can_copy(db: Engine) -> bool:
    """Until the connection table has been tried, a restarted host keeps its announcement, and a new one makes it."""
    if copying := db.get(Copying, COPYING):
        return not copying.obstacle
    row = db.get(sb.Chassis, chassis_ref(db) or "")
    return row is None or ChassisConfig.copies_connections(row.other_config)


def _switch_supports(db: Engine, feature: str) -> bool:
    """Whether to announce a feature that depends on the switch.

    One chassis without a feature changes the flows of the whole network. So until the switch has answered, a restarted
    host keeps its announcement, and a new host, which has no flows yet, does not veto the feature.
    """
    if found := db.get(SwitchFeatures, SWITCH):
        return feature in found.supported
    ref = chassis_ref(db)
    row = db.get(sb.Chassis, ref) if ref else None
    return row is None or row.other_config.get(feature) == "true"


@query
def chassis_ref(db: Engine) -> str | None:
    """This host's Chassis row."""
    name = chassis_name(db)
    return next(iter(db.find(sb.Chassis, "name", name)), None) if name else None


@query
def private_ref(db: Engine) -> str | None:
    """This host's Chassis_Private row."""
    name = chassis_name(db)
    return next(iter(db.find(sb.ChassisPrivate, "name", name)), None) if name else None


def hostname(db: Engine) -> str:
    """The host name: `external_ids:hostname`, else the system's."""
    return setting(db, HostIds.hostname) or process(db).hostname


def _by_endpoint(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], tuple[str, str]]]:
    if row := db.get(sb.Encap, ref):
        yield (row.type, canonical_ip(row.ip)), (row.chassis_name, row.ip)


_BY_ENDPOINT = index((sb.Encap, _by_endpoint))
"""For each tunnel type and address, the chassis that have it, each with its spelling of the address."""


@query
def holder_of(db: Engine, encap: Encapsulation) -> str | None:
    """The name of another chassis that has the same tunnel endpoint, or None.

    The database accepts two spellings of one IPv6 address. If it has both, each host keeps its own, because otherwise
    both would withdraw and register again without end.
    """
    name = chassis_name(db)
    holders = _BY_ENDPOINT(db, (encap.type, canonical_ip(encap.ip)))
    return None if (name, encap.ip) in holders else next((holder for holder, _ in holders if holder != name), None)


@query
def own_encapsulations(db: Engine) -> tuple[Encapsulation, ...]:
    """The tunnel endpoints of this host that no other chassis has."""
    return tuple(encap for encap in encapsulations(db) if holder_of(db, encap) is None)


@query
def chassis_operations(db: Engine) -> tuple[Operation, ...]:
    """The operations that create or correct this host's Chassis, Encap and Chassis_Private rows.

    Nothing is created while the host has no name or no tunnel endpoint. If other chassis have all its endpoints, its
    rows are deleted.
    """
    name = chassis_name(db)
    encaps = own_encapsulations(db)
    if not name or not encaps:
        return tuple(cleanup_operations(db)) if name and encapsulations(db) else ()
    ref = chassis_ref(db)
    row = db.get(sb.Chassis, ref) if ref else None
    if row is None:
        return (*_new_chassis(db, name, encaps), *_private(db, name, Named("chassis")))
    return (*_changed_chassis(db, row), *_changed_encaps(db, row, encaps), *_private(db, name, row.uuid))


def _new_chassis(db: Engine, name: str, encaps: tuple[Encapsulation, ...]) -> Iterator[Operation]:
    names = []
    for number, encap in enumerate(encaps):
        names.append(Named(f"encap{number}"))
        yield Insert(sb.Encap, _encap_columns(name, encap), uuid_name=names[-1])
    columns = {
        "name": name,
        "hostname": hostname(db),
        "encaps": tuple(names),
        "other_config": dict(other_config(db)),
        "transport_zones": transport_zones(db),
    }
    yield Insert(sb.Chassis, columns, uuid_name="chassis")


def _encap_columns(name: str, encap: Encapsulation) -> dict[str, object]:
    return {"type": encap.type, "ip": encap.ip, "options": dict(encap.options), "chassis_name": name}


def _changed_chassis(db: Engine, row: sb.Chassis) -> Iterator[Operation]:
    columns: dict[str, object] = {}
    if row.hostname != hostname(db):
        columns["hostname"] = hostname(db)
    if row.transport_zones != transport_zones(db):
        columns["transport_zones"] = transport_zones(db)
    wanted = dict(other_config(db)) | {
        key: value for key, value in row.other_config.items() if key in _WRITTEN_BY_OTHERS
    }
    if row.other_config != wanted:
        # Remove keys that another release wrote, so that ovn-northd does not rely on features that this release lacks.
        for key in sorted(row.other_config.keys() - wanted.keys() - _OPTIONAL):
            log.warning('Removing unsupported key "%s" from chassis record.', key)
        columns["other_config"] = wanted
    if columns:
        yield Update(sb.Chassis, by_uuid(row.uuid), columns)


def _changed_encaps(db: Engine, row: sb.Chassis, encaps: tuple[Encapsulation, ...]) -> Iterator[Operation]:
    held = {}
    for ref in row.encaps:
        encap = db.get(sb.Encap, ref)
        if encap:
            held[Encapsulation(encap.type, encap.ip, tuple(encap.options.items()))] = ref
    names = []
    for number, wanted in enumerate(encaps):
        if wanted not in held:
            names.append(Named(f"encap{number}"))
            yield Insert(sb.Encap, _encap_columns(row.name, wanted), uuid_name=names[-1])
    if names or len(held) != len(encaps):
        kept = [ref for encap, ref in held.items() if encap in encaps]
        yield Update(sb.Chassis, by_uuid(row.uuid), {"encaps": (*kept, *names)})


def _private(db: Engine, name: str, chassis: str) -> Iterator[Operation]:
    ref = private_ref(db)
    row = db.get(sb.ChassisPrivate, ref) if ref else None
    if row is None:
        yield Insert(sb.ChassisPrivate, {"name": name, "chassis": chassis})
    elif row.chassis != chassis:
        yield Update(sb.ChassisPrivate, by_uuid(row.uuid), {"chassis": chassis})


def acknowledge(private: sb.ChassisPrivate, nb_cfg: int, wall_ms: int) -> Operation:
    """The update of Chassis_Private that reports that the flows for `nb_cfg` are installed."""
    return Update(sb.ChassisPrivate, by_uuid(private.uuid), {"nb_cfg": nb_cfg, "nb_cfg_timestamp": wall_ms})


def cleanup_operations(db: Engine) -> Iterator[Operation]:
    """The operations that delete this host's Chassis and Chassis_Private rows."""
    ref = chassis_ref(db)
    private = private_ref(db)
    if ref:
        yield Delete(sb.Chassis, by_uuid(ref))
    if private:
        yield Delete(sb.ChassisPrivate, by_uuid(private))


def set_keys(table: type, uuid: str, column: str, held: Mapping[str, str], keys: Mapping[str, str]) -> Operation:
    """The operation that sets `keys` in a map column, whose current value is `held`, without changing other keys."""
    old = {key: held[key] for key in keys if key in held and held[key] != keys[key]}
    new = {key: value for key, value in keys.items() if held.get(key) != value}
    changes = [Mutation(column, "delete", old)] if old else []
    return Mutate(table, by_uuid(uuid), [*changes, Mutation(column, "insert", new)])
