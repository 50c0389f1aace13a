"""Creates the integration bridge, and corrects the settings that keep logical networks apart.

Other settings are left as they are.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator

from pyovn.controller.facts import process
from pyovn.controller.host.chassis import set_keys
from pyovn.controller.host.remotes import learned_remotes
from pyovn.controller.host.settings import (
    DEFAULT_DATAPATH,
    bridge_name,
    chassis_name,
    integration_bridge,
    is_true,
    open_vswitch,
    setting,
)
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Operation, Update, by_uuid
from pyovn.query import Engine, query
from pyovn.schemas import vswitch
from pyovn.schemas.vswitch_settings import BridgeConfig, BridgeIds, HostIds, SwitchSettings

log = logging.getLogger("main")

SECURE = "secure"
"""The required fail mode. In any other mode, the bridge forwards like a learning switch while ovs-vswitchd restarts."""

OLD_WAIT, WAIT = HostIds.ovn_managed_flow_restore_wait, SwitchSettings.flow_restore_wait
"""Older releases of ovn-controller set `flow-restore-wait` and recorded that in `ovn-managed-flow-restore-wait`. Both
are removed, because ovs-vswitchd would otherwise never forward.
"""


@query
def bridge_operations(db: Engine) -> tuple[Operation, ...]:
    """The operations that create the bridge, or correct its settings and the host's."""
    ref = open_vswitch(db)
    switch = db.get(vswitch.OpenvSwitch, ref) if ref else None
    if switch is None:
        return ()
    bridge_ref = integration_bridge(db)
    bridge = db.get(vswitch.Bridge, bridge_ref) if bridge_ref else None
    return (
        *(_new_bridge(db, switch) if bridge is None else (*_settings(db, bridge), *_secured(switch, bridge))),
        *_datapath(switch, bridge),
        *_switch_settings(db, switch),
        *learned_remotes(db, switch),
    )


def _new_bridge(db: Engine, switch: vswitch.OpenvSwitch) -> Iterator[Operation]:
    name = bridge_name(db)
    yield Insert(vswitch.Interface, {"name": name, "type": "internal"}, uuid_name="interface")
    yield Insert(vswitch.Port, {"name": name, "interfaces": (Named("interface"),)}, uuid_name="port")
    columns = {
        "name": name,
        "fail_mode": SECURE,
        "ports": (Named("port"),),
        "datapath_type": setting(db, HostIds.ovn_bridge_datapath_type) or DEFAULT_DATAPATH,
        # Set a fixed MAC address. Otherwise the bridge takes the lowest address of its ports, and a change breaks the
        # host's connections.
        "other_config": {BridgeConfig.disable_in_band: "true", BridgeConfig.hwaddr: process(db).bridge_mac},
        "external_ids": {BridgeIds.ovn_startup_ts: str(process(db).startup_ms)},
    }
    yield Insert(vswitch.Bridge, columns, uuid_name="bridge")
    yield Mutate(vswitch.OpenvSwitch, by_uuid(switch.uuid), [Mutation("bridges", "insert", (Named("bridge"),))])


def _settings(db: Engine, bridge: vswitch.Bridge) -> Iterator[Operation]:
    kind = setting(db, HostIds.ovn_bridge_datapath_type) or bridge.datapath_type or DEFAULT_DATAPATH
    if kind != bridge.datapath_type:
        yield Update(vswitch.Bridge, by_uuid(bridge.uuid), {"datapath_type": kind})
    started = str(process(db).startup_ms)
    if bridge.external_ids.get(BridgeIds.ovn_startup_ts) != started:
        yield set_keys(
            vswitch.Bridge, bridge.uuid, "external_ids", bridge.external_ids, {BridgeIds.ovn_startup_ts: started}
        )


def _secured(switch: vswitch.OpenvSwitch, bridge: vswitch.Bridge) -> Iterator[Operation]:
    if bridge.fail_mode != SECURE:
        log.warning("Integration bridge fail-mode changed to 'secure'.")
        yield Update(vswitch.Bridge, by_uuid(bridge.uuid), {"fail_mode": SECURE})
        # Raise `next_cfg`, so that `cur_cfg` shows when ovs-vswitchd has applied the change.
        yield Mutate(vswitch.OpenvSwitch, by_uuid(switch.uuid), [Mutation("next_cfg", "+=", 1)])


def _datapath(switch: vswitch.OpenvSwitch, bridge: vswitch.Bridge | None) -> Iterator[Operation]:
    """Create the Datapath row, where ovs-vswitchd reports its capabilities and reads the limits of conntrack zones."""
    if bridge is not None and (bridge.datapath_type or DEFAULT_DATAPATH) not in switch.datapaths:
        yield Insert(vswitch.Datapath, {}, uuid_name="datapath")
        kind = bridge.datapath_type or DEFAULT_DATAPATH
        yield Mutate(
            vswitch.OpenvSwitch, by_uuid(switch.uuid), [Mutation("datapaths", "insert", {kind: Named("datapath")})]
        )


def _switch_settings(db: Engine, switch: vswitch.OpenvSwitch) -> Iterator[Operation]:
    """Do not limit the number of VLAN tags, and set the index that distinguishes several instances of ovn-controller on
    one host.
    """
    wanted: dict[str, str] = (
        {} if switch.other_config.get(SwitchSettings.vlan_limit) == "0" else {SwitchSettings.vlan_limit: "0"}
    )
    name = chassis_name(db)
    if name and f"{SwitchSettings.ovn_chassis_idx}{name}" not in switch.other_config:
        wanted[f"{SwitchSettings.ovn_chassis_idx}{name}"] = free_index(switch)
    if wanted:
        yield set_keys(vswitch.OpenvSwitch, switch.uuid, "other_config", switch.other_config, wanted)
    if is_true(switch.external_ids.get(OLD_WAIT)) and WAIT in switch.other_config:
        yield Mutate(
            vswitch.OpenvSwitch,
            by_uuid(switch.uuid),
            [
                Mutation("other_config", "delete", {WAIT: switch.other_config[WAIT]}),
                Mutation("external_ids", "delete", {OLD_WAIT: switch.external_ids[OLD_WAIT]}),
            ],
        )


def free_index(switch: vswitch.OpenvSwitch) -> str:
    """The index of this ovn-controller, which is part of its tunnels' names: empty for the first on a host, then a
    digit or letter.
    """
    taken = {value for key, value in switch.other_config.items() if key.startswith(SwitchSettings.ovn_chassis_idx)}
    free = [index for index in ("", *"0123456789abcdefghijklmnopqrstuvwxyz") if index not in taken]
    return free[0] if free else ""


def chassis_index(db: Engine) -> str | None:
    """The index that `free_index` has assigned; None before that."""
    ref = open_vswitch(db)
    switch = db.get(vswitch.OpenvSwitch, ref) if ref else None
    return switch.other_config.get(f"{SwitchSettings.ovn_chassis_idx}{chassis_name(db)}") if switch else None


def release_index(db: Engine) -> Iterator[Operation]:
    """The operation that releases the index of this ovn-controller, if it has one."""
    ref = open_vswitch(db)
    index = chassis_index(db)
    if ref and index is not None:
        held = {f"{SwitchSettings.ovn_chassis_idx}{chassis_name(db)}": index}
        yield Mutate(vswitch.OpenvSwitch, by_uuid(ref), [Mutation("other_config", "delete", held)])
