"""Features of Open vSwitch that OVN does not use and this implementation lacks.

Each is reported in the log and in `Interface.error`, which `ovs-vsctl show` prints. The rest of the configuration is
applied.
"""

from __future__ import annotations

from pyovn.ovsdb.store import Store
from pyovn.schemas import vswitch as db
from pyovn.schemas.vswitch_settings import InterfaceOptions, IPFIXConfig, SwitchSettings
from pyovn.vswitch.config.collectors import ipfix_rows, sflow_row, target_of


def refused_on_bridge(store: Store, bridge: db.Bridge) -> list[str]:
    """The messages for the unsupported settings of a bridge."""
    collectors = [row for row in store.rows(db.FlowSampleCollectorSet).values() if row.bridge == bridge.uuid]
    exporters = [row for _, row in ipfix_rows(store, bridge)]
    targets = [f"the IPFIX target {text!r}" for row in exporters for text in row.targets if target_of(text) is None]
    if (agent := sflow_row(store, bridge)) is not None:
        targets += [f"the sFlow target {text!r}" for text in agent.targets if target_of(text) is None]
    configs = [top.other_config for top in store.rows(db.OpenvSwitch).values()]
    return _sentences(
        (bridge.netflow, "NetFlow", "no records are sent"),
        (any(row.local_group_id is not None for row in collectors), "psample", "local_group_id has no effect"),
        (
            any(IPFIXConfig.virtual_obs_id(row.other_config) for row in exporters),
            IPFIXConfig.virtual_obs_id,
            "IPFIX records omit it",
        ),
        *((True, target, "it must be IP:PORT") for target in targets[:1]),
        (
            any(SwitchSettings.dpdk_init(config) in ("true", "try") for config in configs),
            "DPDK",
            "dpdk-init has no effect",
        ),
        (any(map(SwitchSettings.hw_offload, configs)), "hardware offload", "hw-offload has no effect"),
    )


def has_lacp(port: db.Port) -> bool:
    return port.lacp in ("active", "passive")


def refused_on_interface(port: db.Port, interface: db.Interface) -> list[str]:
    """The messages for the unsupported settings of an interface."""
    needs_lacp = len(port.interfaces) > 1 and port.bond_mode == "balance-tcp"
    return _sentences(
        (needs_lacp and not has_lacp(port), "balance-tcp without LACP", "the bond works as active-backup"),
        (interface.cfm_mpid is not None, "CFM", "use BFD to monitor the link"),
        (interface.lldp.get("enable") == "true", "LLDP", "no LLDP frames are sent"),
        (interface.type.startswith("dpdk"), "DPDK", "use a network device of the kernel"),
        (
            interface.type == "vxlan" and interface.options.get(InterfaceOptions.exts),
            "options:exts",
            "the tunnel is plain VXLAN",
        ),
        (
            interface.options.get(InterfaceOptions.packet_type, "legacy_l2") != "legacy_l2",
            "options:packet_type",
            "the port carries Ethernet frames",
        ),
    )


def _sentences(*features: tuple[object, str, str]) -> list[str]:
    return [f"{name} is not supported: {consequence}" for is_asked, name, consequence in features if is_asked]
