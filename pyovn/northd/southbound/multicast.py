"""Multicast_Group, and IP_Multicast with the settings of snooping."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd import topology
from pyovn.northd.allotted import GroupKey
from pyovn.northd.multicast import FLOOD, FLOOD_L2, GROUPS, MEMBERS, MROUTERS, STATIC, UNKNOWN, SnoopedGroup
from pyovn.northd.settings import wrapped
from pyovn.northd.southbound.datapaths import KeyRequest, datapath
from pyovn.northd.southbound.wanted import Key, Wanted, wanted
from pyovn.query import Engine, each
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import SwitchConfig

FIXED = ((FLOOD, 32768), (UNKNOWN, 32769), (MROUTERS, 32770), (STATIC, 32771), (FLOOD_L2, 32772))
"""Groups that every switch may have, with their tunnel keys."""

BELOW_GROUPS = 32772
"""The highest tunnel key of a fixed group. The keys of learned groups start above it."""

MAX_GROUPS = 65535 - BELOW_GROUPS


def _group_key(db: Engine, group: SnoopedGroup) -> Iterator[KeyRequest]:
    yield KeyRequest(group.datapath, group.owner, 0)


GROUP_KEYS = each((GROUPS, _group_key))
"""The tunnel key requests of learned groups."""


def fixed_groups(db: Engine, ref: str) -> Iterator[Wanted]:
    """The Multicast_Group rows for a switch's or router's fixed groups, except empty ones."""
    for name, key in FIXED:
        yield from _group(db, ref, name, key)


def asked_group(db: Engine, group: SnoopedGroup) -> Iterator[Wanted]:
    """The Multicast_Group row of a learned group."""
    allotted = db.get(GroupKey, group.owner)
    if allotted is not None:
        yield from _group(db, group.datapath, group.name, BELOW_GROUPS + allotted.key)


def _group(db: Engine, ref: str, name: str, key: int) -> Iterator[Wanted]:
    members = MEMBERS(db, (ref, name))
    if members:
        ports = tuple(Key(sb.PortBinding, member) for member in members)
        yield wanted(sb.MulticastGroup, (ref, name), datapath=datapath(ref), name=name, tunnel_key=key, ports=ports)


def ip_multicast(db: Engine, ref: str) -> Iterator[Wanted]:
    """The IP_Multicast row with a switch's snooping settings. Snooping is off by default."""
    switch = topology.switch(db, ref)
    if switch is None:
        return
    config = switch.other_config
    idle_s = _within(wrapped(config, SwitchConfig.mcast_idle_timeout, 300), 15, 3600)
    yield wanted(
        sb.IPMulticast,
        ref,
        datapath=datapath(ref),
        enabled=SwitchConfig.mcast_snoop(config),
        querier=SwitchConfig.mcast_querier(config),
        eth_src=SwitchConfig.mcast_eth_src(config),
        ip4_src=SwitchConfig.mcast_ip4_src(config),
        ip6_src=SwitchConfig.mcast_ip6_src(config),
        table_size=wrapped(config, SwitchConfig.mcast_table_size, 2048),
        idle_timeout=idle_s,
        query_interval=_within(wrapped(config, SwitchConfig.mcast_query_interval, idle_s // 2), 1, 3600),
        query_max_resp=wrapped(config, SwitchConfig.mcast_query_max_response, 1),
    )


def _within(value: int, low: int, high: int) -> int:
    return min(max(value, low), high)
