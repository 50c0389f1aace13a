"""Switches in an Ethernet VPN (EVPN): chassis exchange MAC addresses with other VTEPs."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd import topology
from pyovn.northd.flow import ALWAYS, DROP, NEXT, OUTPUT, UNTRACK, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.settings import number64
from pyovn.northd.switch.acl_policy import policy_of
from pyovn.northd.topology import Switch, unknown_ports
from pyovn.query import Engine, query, some
from pyovn.schemas.nb import LogicalSwitch
from pyovn.schemas.nb_settings import SwitchConfig

VNI = SwitchConfig.dynamic_routing_vni
MAX_VNI = (1 << 24) - 1
INTERFACES = (
    SwitchConfig.dynamic_routing_bridge_ifname,
    SwitchConfig.dynamic_routing_vxlan_ifname,
    SwitchConfig.dynamic_routing_advertise_ifname,
)
LISTED = SwitchConfig.dynamic_routing_vxlan_ifname
"""The option that may name several devices, separated by commas."""
MAX_INTERFACE_NAME = 16
"""The length limit, in bytes, for device names in the options above."""

UNKNOWN = Stage.LS_IN_L2_UNKNOWN


SWITCHES = some(LogicalSwitch, lambda row: VNI in row.other_config)
"""Switches with `dynamic-routing-vni`."""


def is_evpn(switch: Switch) -> bool:
    """Whether the switch has a valid VNI."""
    return 0 <= number64(switch.other_config, VNI, -1) <= MAX_VNI


@query
def announces_addresses(db: Engine, ref: str) -> bool:
    """Whether an EVPN switch advertises IP addresses as well as MAC addresses."""
    switch = topology.switch(db, ref)
    if switch is None or not is_evpn(switch):
        return False
    return "ip" in SwitchConfig.dynamic_routing_redistribute(switch.other_config).split(",")


def datapath_ids(config: dict[str, str]) -> dict[str, str]:
    """The EVPN settings that ovn-controller reads from the datapath's `external_ids`. It validates the VNI itself."""
    if VNI not in config:
        return {}
    ids = {name: config[name] for name in INTERFACES if name in config and fits(name, config[name])}
    copied = (VNI, SwitchConfig.dynamic_routing_redistribute, SwitchConfig.dynamic_routing_arp_prefer_local)
    return ids | {name: config[name] for name in copied if name in config}


def fits(option: str, value: str) -> bool:
    """Whether the device names in an option are short enough."""
    names = value.split(",") if option == LISTED else [value]
    return all(len(name.encode()) <= MAX_INTERFACE_NAME for name in names)


def other_vteps(db: Engine, switch: Switch) -> Iterator[Flow]:
    """Flows for packets from and to other VTEPs."""
    if is_evpn(switch):
        yield from _conntrack_bypass(db, switch)
        yield from _unknown_destinations(db, switch)


def _conntrack_bypass(db: Engine, switch: Switch) -> Iterator[Flow]:
    """Packets from and to other VTEPs skip conntrack, because they have no conntrack zone."""
    stateful = policy_of(db, switch.uuid).stateful_acls
    if stateful:
        yield Flow(Stage.LS_IN_PRE_ACL, 110, "from_evpn_vtep", NEXT)
        yield Flow(Stage.LS_OUT_PRE_ACL, 110, "to_evpn_vtep", NEXT)
    yield Flow(Stage.LS_IN_PRE_LB, 110, "from_evpn_vtep", NEXT)
    yield Flow(Stage.LS_OUT_PRE_LB, 110, "to_evpn_vtep", NEXT if stateful else UNTRACK)


def _unknown_destinations(db: Engine, switch: Switch) -> Iterator[Flow]:
    """Flows that look up unknown MAC addresses in the local and the remote FDB.

    The remote entry wins, unless `dynamic-routing-fdb-prefer-local` is set.
    """
    lookup = f"outport = get_fdb(eth.dst); remote_outport = get_remote_fdb(eth.dst); {NEXT}"
    yield Flow(Stage.LS_IN_L2_LKUP, 0, ALWAYS, lookup)
    is_unknown = 'outport == "none" && remote_outport == "none"'
    if unknown_ports(db, switch.uuid):
        yield Flow(UNKNOWN, 50, is_unknown, f'outport = "_MC_unknown"; {OUTPUT}')
    else:
        yield Flow(UNKNOWN, 50, is_unknown, DROP, desc="No L2 destination")
    to_remote = f"outport = remote_outport; {OUTPUT}"
    if SwitchConfig.dynamic_routing_fdb_prefer_local(switch.other_config):
        yield Flow(UNKNOWN, 25, 'outport == "none"', to_remote)
        yield Flow(UNKNOWN, 0, ALWAYS, OUTPUT)
    else:
        yield Flow(UNKNOWN, 25, 'remote_outport == "none"', OUTPUT)
        yield Flow(UNKNOWN, 0, ALWAYS, to_remote)
