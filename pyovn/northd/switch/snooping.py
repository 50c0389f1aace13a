"""IGMP and MLD snooping on switches: reports go to `ovn-controller`, and a group's packets to its members."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.allotted import GroupKey
from pyovn.northd.copp import controller_meter
from pyovn.northd.flow import DROP, NEXT, OUTPUT, Flow, quoted
from pyovn.northd.multicast import (
    FLOOD,
    FLOOD_L2,
    MROUTERS,
    STATIC,
    SnoopedGroup,
    floods_to_routers,
    is_looked_up,
    snooping,
    too_many,
)
from pyovn.northd.pipeline import Stage
from pyovn.northd.topology import Switch, SwitchPort, switch
from pyovn.query import Engine
from pyovn.schemas.nb_settings import SwitchConfig

LOOKUP = Stage.LS_IN_L2_LKUP
REPORTS = ("igmp", "(mldv1 || mldv2)")
NOT_REINJECTED = "flags.igmp_loopback == 0"
"""Matches packets that `ovn-controller` has not reinjected."""


def _copy(group: str) -> str:
    return f'clone {{ outport = "{group}"; output; }}; '


def reports(db: Engine, switch: Switch) -> Iterator[Flow]:
    """IGMP and MLD go to `ovn-controller`; link-local groups are flooded."""
    if not snooping(db, switch.uuid).enabled:
        return
    meter = controller_meter(db, switch.uuid, "igmp")
    for protocol in REPORTS:
        yield Flow(LOOKUP, 100, f"{NOT_REINJECTED} && {protocol}", "igmp;", meter=meter)
    yield Flow(LOOKUP, 85, "ip4.mcast && ip4.dst == 224.0.0.0/24", f'outport = "{FLOOD_L2}"; {OUTPUT}')
    yield Flow(LOOKUP, 85, "ip6.mcast_flood", f'outport = "{FLOOD}"; {OUTPUT}')


def remote_reports(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """On a transit switch, copy IGMP and MLD reports from other availability zones to the local `ovn-controller`."""
    own_switch = switch(db, port.switch)
    is_transit = own_switch is not None and SwitchConfig.interconn_ts in own_switch.other_config
    if not is_transit or port.type != "remote" or not snooping(db, port.switch).enabled:
        return
    meter = controller_meter(db, port.switch, "igmp")
    for protocol in REPORTS:
        match = f"inport == {port.json} && {protocol} && {NOT_REINJECTED}"
        yield Flow(Stage.LS_OUT_PRE_LB, 120, match, f"clone {{ igmp; }}; {NEXT}", meter=meter)


def unknown_groups(db: Engine, switch: Switch) -> Iterator[Flow]:
    """Packets to unknown groups go to routers that relay, to ports with `mcast_flood`, and by default to all VMs."""
    config = snooping(db, switch.uuid)
    to_routers = _copy(MROUTERS) if config.relays else ""
    static = _copy(STATIC) if config.floods and floods_to_routers(db, switch.uuid) else ""
    # Routers without `mcast_relay` would drop IP multicast, so they get no copy.
    yield Flow(LOOKUP, 71, "eth.mcast && ip", f'{to_routers}{static}outport = "{FLOOD_L2}"; {OUTPUT}')
    if not config.enabled or config.floods_unknown:
        return
    last = f'outport ="{STATIC}"; {OUTPUT}' if config.floods else ""
    actions = to_routers + last
    yield Flow(LOOKUP, 80, "ip4.mcast || ip6.mcast", actions or DROP)


def group_flows(db: Engine, group: SnoopedGroup) -> Iterator[Flow]:
    """Output a snooped group's packets to its members, to relaying routers and to ports with `mcast_flood`."""
    ipv6 = ":" in group.name
    if db.get(GroupKey, group.owner) is None or not is_looked_up(group.name):
        return
    if group.name in too_many(db, group.datapath, ipv6):
        return

    config = snooping(db, group.datapath)
    ip = "ip6" if ipv6 else "ip4"
    to_routers = f'clone {{ outport = "{MROUTERS}"; output; }};' if config.relays else ""
    static = f'clone {{ outport ="{STATIC}"; output; }};' if config.floods else ""
    match = f"eth.mcast && {ip} && {ip}.dst == {group.name} "
    yield Flow(LOOKUP, 90, match, f"{to_routers}{static}outport = {quoted(group.name)}; output; ")
