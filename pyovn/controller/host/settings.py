"""The host's settings in Open_vSwitch.external_ids (ovn-controller(8)), read one by one. A key with `-` and the chassis
name appended applies to that chassis only and takes precedence.

While the chassis name or the tunnel endpoint is missing, as when a tool rewrites the settings, missing keys keep their
last values. Otherwise the host would delete its tunnels and flush its connections.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from pyovn.controller.facts import LAST_SETTINGS, Fact, LastSettings, process
from pyovn.logical.hosts import TUNNEL_TYPES, listed, parse_bridge_mappings
from pyovn.query import Change, Engine, index, query, some
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import ChassisConfig, EncapOptions, HAChassisIds
from pyovn.schemas.setting import Flag
from pyovn.schemas.vswitch_settings import HostIds

DEFAULT_DATAPATH = "system"
"""The default datapath type of bridges."""


@query
def open_vswitch(db: Engine) -> str | None:
    """The UUID of the Open_vSwitch row, or None."""
    return next(iter(db.every(vswitch.OpenvSwitch)), None)


def _missing(db: Engine, ids: Mapping[str, str]) -> tuple[str, ...]:
    name = process(db).chassis_name or ids.get(HostIds.system_id)
    keys = [
        key
        for key in (HostIds.ovn_encap_ip, HostIds.ovn_encap_type)
        if not listed(ids.get(f"{key}-{name}", ids.get(key)))
    ]
    return tuple(keys) if name else (HostIds.system_id, *keys)


@query
def missing_settings(db: Engine) -> tuple[str, ...]:
    """The keys for the chassis name and the tunnel endpoint that the host's database lacks."""
    row = db.get(vswitch.OpenvSwitch, open_vswitch(db) or "")
    return _missing(db, row.external_ids if row else {})


def settings_to_keep(db: Engine, host_changes: Iterable[Change]) -> list[Fact]:
    """The change of `LastSettings` that follows from changes of the host's database."""
    last = db.get(LastSettings, LAST_SETTINGS)
    found = [
        LastSettings(change.new.external_ids) for change in host_changes if isinstance(change.new, vswitch.OpenvSwitch)
    ]
    return [
        Fact(LastSettings, LAST_SETTINGS, last, new)
        for new in found[-1:]
        if new != last and not _missing(db, new.external_ids)
    ]


def _settings(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(vswitch.OpenvSwitch, ref)
    if row:
        last = db.get(LastSettings, LAST_SETTINGS) if _missing(db, row.external_ids) else None
        kept = {key: value for key, value in last.external_ids.items() if not row.external_ids.get(key)} if last else {}
        yield from {**row.external_ids, **kept}.items()


SETTINGS = index((vswitch.OpenvSwitch, _settings))
"""The settings, indexed by key so that queries do not depend on the whole row, which changes with every command on the
host.
"""


def raw_setting(db: Engine, key: str) -> str | None:
    """The value of `external_ids:key`."""
    return next(iter(SETTINGS(db, key)), None)


@query
def chassis_name(db: Engine) -> str | None:
    """The chassis name: from the command line, else `system-id`; None if neither is set."""
    return process(db).chassis_name or raw_setting(db, HostIds.system_id) or None


@query
def setting(db: Engine, key: str) -> str | None:
    """The value of `external_ids:KEY-CHASSIS` if it is set, else that of `external_ids:KEY`."""
    name = chassis_name(db)
    own = raw_setting(db, f"{key}-{name}") if name else None
    return own if own is not None else raw_setting(db, key)


def is_on(db: Engine, key: Flag) -> bool:
    """The value of a boolean setting."""
    text = setting(db, key)
    return key({} if text is None else {key: text})


def is_true(text: str | None, default: bool = False) -> bool:
    """Whether `text` is "true", ignoring case; `default` if it is None."""
    return default if text is None else text.lower() == "true"


@query
def bridge_name(db: Engine) -> str:
    """The name of the integration bridge."""
    return setting(db, HostIds.ovn_bridge) or "br-int"


class Encapsulation(NamedTuple):
    """A tunnel endpoint of this host."""

    type: str
    ip: str
    options: tuple[tuple[str, str], ...]


@query
def encapsulations(db: Engine) -> tuple[Encapsulation, ...]:
    """This host's tunnel endpoints: each supported type in `ovn-encap-type` at each address in `ovn-encap-ip`."""
    ips = listed(setting(db, HostIds.ovn_encap_ip))
    types = listed(setting(db, HostIds.ovn_encap_type))
    options: dict[str, str] = {EncapOptions.csum: (setting(db, HostIds.ovn_encap_csum) or "true")}
    default = setting(db, HostIds.ovn_encap_ip_default)
    encaps = []
    for kind in types:
        for ip in ips:
            own: dict[str, str] = {**options, **({EncapOptions.is_default: "true"} if ip == default else {})}
            encaps.append(Encapsulation(kind, ip, tuple(sorted(own.items()))))
    return tuple(encap for encap in encaps if encap.type in TUNNEL_TYPES)


@query
def encap_ips(db: Engine) -> tuple[str, ...]:
    """This host's tunnel addresses, with the default one first.

    Packets refer to an address by its position in this list.
    """
    ips = sorted(listed(setting(db, HostIds.ovn_encap_ip)))
    default = setting(db, HostIds.ovn_encap_ip_default)
    if default in ips:
        position = ips.index(default)
        ips[0], ips[position] = ips[position], ips[0]
    return tuple(ips)


@query
def bridge_mappings(db: Engine) -> tuple[tuple[str, str], ...]:
    """The (physical network, bridge) pairs in `ovn-bridge-mappings`."""
    return parse_bridge_mappings(setting(db, HostIds.ovn_bridge_mappings))


@query
def is_gateway(db: Engine) -> bool:
    """Whether an HA chassis group has this host and another one. After a boot, the group only has this host's name."""
    name = chassis_name(db)
    members = [ref for row in db.find(sb.Chassis, "name", name or "") for ref in db.find(sb.HAChassis, "chassis", row)]
    for ref in db.find(sb.HAChassis, "chassis", None):
        vacant = db.get(sb.HAChassis, ref)
        if vacant and HAChassisIds.chassis_name(vacant.external_ids) == name:
            members.append(ref)
    groups = (
        db.get(sb.HAChassisGroup, ref) for each in members for ref in db.find(sb.HAChassisGroup, "ha_chassis", each)
    )
    return any(group and len(group.ha_chassis) > 1 for group in groups)


def asks_for_copies(db: Engine) -> bool:
    """Whether `ovn-copy-connections` is set to true, and not only so by default."""
    return is_true(setting(db, HostIds.ovn_copy_connections))


@query
def wants_copies(db: Engine) -> bool:
    """Whether this host copies connections, if it can (`copying/`)."""
    return asks_for_copies(db) or (is_on(db, HostIds.ovn_copy_connections) and is_gateway(db))


@query
def may_yield(db: Engine) -> bool:
    """Whether a setting lets this gateway yield its ports (`gateway/`)."""
    if listed(setting(db, HostIds.ovn_uplink_probe)) or is_on(db, HostIds.ovn_gateway_drain):
        return True
    return wants_copies(db) or (is_on(db, HostIds.ovn_uplink_failover) and is_gateway(db))


def _announcing(_: Engine, ref: str) -> Iterator[tuple[str, bool]]:
    yield "", True


_ANNOUNCED = index((some(sb.Chassis, lambda row: ChassisConfig.may_yield in row.other_config), _announcing))


@query
def is_in_use(db: Engine) -> bool:
    """Whether this host may yield, or is a gateway while another may. Otherwise it behaves as upstream's does."""
    return may_yield(db) or (is_gateway(db) and bool(_ANNOUNCED(db, "")))


@query
def transport_zones(db: Engine) -> tuple[str, ...]:
    """The transport zones of this host, sorted."""
    return tuple(sorted(listed(setting(db, HostIds.ovn_transport_zones))))


def _datapath_types(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(vswitch.Bridge, ref)
    if row:
        yield ref, row.datapath_type


DATAPATH_TYPES = index((vswitch.Bridge, _datapath_types))
"""The datapath type of each bridge, without its other columns."""


def _datapaths(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(vswitch.OpenvSwitch, ref)
    if row:
        yield from row.datapaths.items()


DATAPATHS = index((vswitch.OpenvSwitch, _datapaths))
"""The UUID of the Datapath row for each datapath type."""


@query
def datapath_row(db: Engine) -> str | None:
    """The UUID of the Datapath row for the integration bridge's datapath type."""
    bridge = integration_bridge(db)
    kinds = DATAPATH_TYPES(db, bridge) if bridge else ()
    return next((ref for kind in kinds for ref in DATAPATHS(db, kind or DEFAULT_DATAPATH)), None)


@query
def has_capability(db: Engine, name: str) -> bool:
    """Whether the integration bridge's datapath has a capability, as reported by ovs-vswitchd."""
    ref = datapath_row(db)
    row = db.get(vswitch.Datapath, ref) if ref else None
    return row is not None and row.capabilities.get(name) == "true"


@query
def integration_bridge(db: Engine) -> str | None:
    """The UUID of the integration bridge's row, or None if the bridge does not exist."""
    return next(iter(db.find(vswitch.Bridge, "name", bridge_name(db))), None)
