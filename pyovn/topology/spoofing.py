"""Keeps the machines on a provider network from passing a group's rules with a forged source address.

Port security does not cover them. So if a group behind the router `r` has a rule with `from`, `r` gets this policy:

    32000  inport == "r-public" && reg9[0] == 0 && ip4.src == {10.1.0.0/24, 10.2.0.0/24}   drop
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.topology.groups import set_of, trusts_sources
from pyovn.topology.layout import Key, Layout, Router, Switch
from pyovn.topology.steps import Step, add_row

PRIORITY = 32000
NOT_LOOPED_BACK = "reg9[0] == 0"
"""A VM's packet to a floating IP of its own router also enters by the outside port. OVN sets this bit for it."""


def anti_spoofing_steps(layout: Layout) -> Iterator[Step]:
    trusting: dict[Switch, Key] = {}
    for name, group in layout.topology.groups.items():
        if trusts_sources(group):
            trusting |= {layout.vms[vm].switch: ("group", name, "allow_in") for vm in group.vms}
    for router in layout.routers.values():
        exposed = [port for port in router.ports if port.switch.part.physical]
        behind = _switches_behind(layout, router) if exposed and trusting else []
        key = next((trusting[switch] for switch in behind if switch in trusting), None)
        if key is None:
            continue
        for version in (4, 6):
            subnets = sorted({str(each) for switch in behind for each in switch.subnets if each.version == version})
            if not subnets:
                continue
            for port in exposed:
                match = f'inport == "{port.name}" && {NOT_LOOPED_BACK} && ip{version}.src == {set_of(subnets)}'
                holder = ("Logical_Router", router.name, "policies")
                yield Step(key, add_row(holder, "Logical_Router_Policy", priority=PRIORITY, match=match, action="drop"))


def _switches_behind(layout: Layout, first: Router) -> list[Switch]:
    """The switches that a router reaches without crossing a provider network."""
    found: dict[Switch, None] = {}
    waiting = [first]
    while waiting:
        for port in waiting.pop().inner_ports:
            if not port.switch.part.physical and port.switch not in found:
                found[port.switch] = None
                waiting += layout.routers_of(port.switch)
    return list(found)
