"""IGMP and MLD snooping on switches: reports go to `ovn-controller`, and packets for a multicast group go to the
group's members.
"""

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
NOT_OURS = "flags.igmp_loopback == 0"
"""Matches packets that `ovn-controller` has not reinjected."""


def _copy(group: str) -> str:
    return f'clone {{ outport = "{group}"; output; }}; '


def reports(db: Engine, switch: Switch) -> Iterator[Flow]:
    """IGMP and MLD go to `ovn-controller`; link-local groups are flooded."""
    if not snooping(db, switch.uuid).enabled:
        return
    meter = controller_meter(db, switch.uuid, "igmp")
    for talk in REPORTS:
        yield Flow(LOOKUP, 100, f"{NOT_OURS} && {talk}", "igmp;", meter=meter)
    yield Flow(LOOKUP, 85, "ip4.mcast && ip4.dst == 224.0.0.0/24", f'outport = "{FLOOD_L2}"; {OUTPUT}')
    yield Flow(LOOKUP, 85, "ip6.mcast_flood", f'outport = "{FLOOD}"; {OUTPUT}')


def remote_reports(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """On a transit switch, flows that send a copy of IGMP and MLD reports from other availability zones to the local
    `ovn-controller`.
    """
    holder = switch(db, port.switch)
    spans = holder is not None and SwitchConfig.interconn_ts in holder.other_config
    if not spans or port.type != "remote" or not snooping(db, port.switch).enabled:
        return
    meter = controller_meter(db, port.switch, "igmp")
    for talk in REPORTS:
        match = f"inport == {port.json} && {talk} && {NOT_OURS}"
        yield Flow(Stage.LS_OUT_PRE_LB, 120, match, f"clone {{ igmp; }}; {NEXT}", meter=meter)


def unknown_groups(db: Engine, switch: Switch) -> Iterator[Flow]:
    """Packets to unknown groups go to routers that relay, to ports with `mcast_flood`, and by default to all VMs."""
    asked = snooping(db, switch.uuid)
    relayed = _copy(MROUTERS) if asked.relays else ""
    static = _copy(STATIC) if asked.floods and floods_to_routers(db, switch.uuid) else ""
    # Routers without `mcast_relay` would drop IP multicast, so they get no copy.
    yield Flow(LOOKUP, 71, "eth.mcast && ip", f'{relayed}{static}outport = "{FLOOD_L2}"; {OUTPUT}')
    if not asked.enabled or asked.floods_unknown:
        return
    last = f'outport ="{STATIC}"; {OUTPUT}' if asked.floods else ""
    yield Flow(LOOKUP, 80, "ip4.mcast || ip6.mcast", relayed + last or DROP)


def group_flows(db: Engine, group: SnoopedGroup) -> Iterator[Flow]:
    """The flow that outputs packets for a snooped multicast group to its members, to relaying routers and to ports with
    `mcast_flood`.
    """
    ipv6 = ":" in group.name
    if (
        db.get(GroupKey, group.owner) is None
        or not is_looked_up(group.name)
        or group.name in too_many(db, group.datapath, ipv6)
    ):
        return
    asked = snooping(db, group.datapath)
    ip = "ip6" if ipv6 else "ip4"
    relayed = f'clone {{ outport = "{MROUTERS}"; output; }};' if asked.relays else ""
    static = f'clone {{ outport ="{STATIC}"; output; }};' if asked.floods else ""
    yield Flow(
        LOOKUP,
        90,
        f"eth.mcast && {ip} && {ip}.dst == {group.name} ",
        f"{relayed}{static}outport = {quoted(group.name)}; output; ",
    )
