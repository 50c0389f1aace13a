"""Datapath_Binding: a row for each switch and router, with its tunnel key."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.core.number import whole_number
from pyovn.logical.vxlan import MAX_VXLAN_DATAPATH_KEY
from pyovn.northd import topology
from pyovn.northd.ageing import min_threshold
from pyovn.northd.allotted import DatapathKey
from pyovn.northd.router import dynamic_routing
from pyovn.northd.settings import integer
from pyovn.northd.southbound.global_rows import shares_tunnel_ids
from pyovn.northd.southbound.wanted import Key, Wanted, wanted
from pyovn.northd.switch import evpn
from pyovn.query import Engine, each, projection
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import RouterIds, RouterOptions, SwitchConfig, SwitchIds
from pyovn.schemas.sb_settings import DatapathIds

ROUTER = "router"


class KeyRequest(NamedTuple):
    """A request for a tunnel key, unique within `scope`."""

    scope: str
    """Empty for datapaths; for ports the uuid of their switch or router."""
    owner: str
    """For datapaths the uuid of the switch or router, for ports the name."""
    requested: int
    """`requested-tnl-key`, or 0."""
    fleeting: bool = False
    """The key can be reused at once, because no packets in flight use it."""
    kind: str = ""
    """For a switch port, its `port_kind`; for a router, `router`."""
    table: str = "Logical_Switch_Port"
    """The table of an owner that has `requested-tnl-key`."""
    held: int = 0
    """The number that the owner's northbound row already has, for kinds that are stored there, such as a container's
    VLAN tag.
    """


def _requested(options: dict[str, str]) -> int:
    return whole_number(options.get(SwitchConfig.requested_tnl_key, ""))


def _switch_key(db: Engine, ref: str) -> Iterator[KeyRequest]:
    row = db.get(nb.LogicalSwitch, ref)
    if row is not None:
        requested = _requested(row.other_config)
        fits = (
            requested <= MAX_VXLAN_DATAPATH_KEY
            or SwitchConfig.interconn_ts in row.other_config
            or not shares_tunnel_ids(db)
        )
        yield KeyRequest("", ref, requested if fits else 0, table="Logical_Switch")


def _router_key(db: Engine, ref: str) -> Iterator[KeyRequest]:
    row = db.get(nb.LogicalRouter, ref)
    if row is not None and row.enabled is not False:
        yield KeyRequest("", ref, _requested(row.options), kind=ROUTER, table="Logical_Router")


DATAPATH_KEYS = each((nb.LogicalSwitch, _switch_key), (nb.LogicalRouter, _router_key))
"""The tunnel key requests of switches and routers."""


def datapath(uuid: str) -> Key:
    return Key(sb.DatapathBinding, uuid)


@projection
def is_numbered(db: Engine, ref: str) -> bool:
    """Whether a switch or router has a tunnel key."""
    return db.get(DatapathKey, ref) is not None


def switch_binding(db: Engine, ref: str) -> Iterator[Wanted]:
    """The Datapath_Binding row of a switch."""
    switch = topology.switch(db, ref)
    allotted = db.get(DatapathKey, ref)
    row = db.get(nb.LogicalSwitch, ref)
    if switch is not None and allotted is not None and row is not None:
        ids: dict[str, str] = {
            DatapathIds.logical_switch: ref,
            DatapathIds.name: switch.name,
            **_second_name(row.external_ids),
            **_of_switch(switch.other_config),
        }
        yield wanted(
            sb.DatapathBinding,
            ref,
            external_ids=ids,
            tunnel_key=allotted.key,
            type="logical-switch",
            nb_uuid=ref,
            load_balancers=(),
        )


def _of_switch(config: dict[str, str]) -> dict[str, str]:
    """The `other_config` settings of a switch that ovn-controller reads from its datapath's `external_ids`."""
    ids: dict[str, str] = (
        {DatapathIds.interconn_ts: config[SwitchConfig.interconn_ts]} if SwitchConfig.interconn_ts in config else {}
    )
    for name in (DatapathIds.ct_zone_limit, SwitchConfig.fdb_age_threshold):
        if number := whole_number(config.get(name, "")):
            ids[name] = str(number)
    return ids | evpn.datapath_ids(config)


def router_binding(db: Engine, ref: str) -> Iterator[Wanted]:
    """The Datapath_Binding row of an enabled router."""
    router = topology.router(db, ref)
    allotted = db.get(DatapathKey, ref)
    row = db.get(nb.LogicalRouter, ref)
    if router is not None and router.enabled and allotted is not None and row is not None:
        ids: dict[str, str] = {
            DatapathIds.logical_router: ref,
            DatapathIds.name: router.name,
            **_second_name(row.external_ids),
            **_of_router(router.options),
        }
        yield wanted(
            sb.DatapathBinding,
            ref,
            external_ids=ids,
            tunnel_key=allotted.key,
            type="logical-router",
            nb_uuid=ref,
            load_balancers=(),
        )


def _of_router(options: dict[str, str]) -> dict[str, str]:
    """The options of a router that ovn-controller reads from its datapath's `external_ids`."""
    ids: dict[str, str] = {
        RouterOptions.disable_garp_rarp: "true" if RouterOptions.disable_garp_rarp(options) else "false"
    }
    if not RouterOptions.always_learn_from_arp_request(options):
        ids[RouterOptions.always_learn_from_arp_request] = "false"
    age_s = min_threshold(RouterOptions.mac_binding_age_threshold(options))
    if age_s:
        # Publish the shortest threshold, so that ovn-controller refreshes the time stamps of active neighbors often
        # enough.
        ids[RouterOptions.mac_binding_age_threshold] = str(age_s)
    for name, lowest in ((DatapathIds.ct_zone_limit, 1), (DatapathIds.snat_ct_zone, 0)):
        number = integer(options, name, -1)
        if number >= lowest:
            ids[name] = str(number)
    return ids | dynamic_routing.datapath_ids(options)


def _second_name(ids: dict[str, str]) -> dict[str, str]:
    """`name2`: the name of the network or router in Neutron."""
    for key in (SwitchIds.neutron_network_name, RouterIds.neutron_router_name):
        if ids.get(key):
            return {DatapathIds.name2: ids[key]}
    return {}
