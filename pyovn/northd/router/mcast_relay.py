"""Multicast on routers with `mcast_relay`: packets go to networks with members of the group, others are dropped."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.allotted import GroupKey
from pyovn.northd.flow import DROP, NEXT, Flow, quoted
from pyovn.northd.multicast import STATIC, SnoopedGroup, relays, router_floods
from pyovn.northd.pipeline import Stage
from pyovn.northd.topology import Router, RouterPort
from pyovn.query import Engine

ROUTING = Stage.LR_IN_IP_ROUTING
INPUT = Stage.LR_IN_IP_INPUT
TO_GROUPS = "ip4.mcast || ip6.mcast"
REPORTS = ("igmp", "(mldv1 || mldv2)")


def _copy(actions: str) -> str:
    return f'clone {{ outport = "{STATIC}"; {actions}next; }};'


def forwarding(db: Engine, router: Router) -> Iterator[Flow]:
    """The default multicast flows of a router.

    With `mcast_relay`, packets for groups without members go to the ports with `mcast_flood`; otherwise they are
    dropped.
    """
    relaying = relays(db, router.uuid)
    floods = router_floods(db, router.uuid)
    yield Flow(INPUT, 82, TO_GROUPS, NEXT if relaying else DROP)
    if floods:
        # Let IGMP and MLD through despite their TTL of 1, so that they can be flooded.
        for protocol in REPORTS:
            yield Flow(INPUT, 120, f"{protocol} && ip.ttl == 1", NEXT)
    if not relaying:
        return
    if not floods:
        yield Flow(ROUTING, 10450, TO_GROUPS, DROP)
        return
    for protocol in ("igmp", "mldv1 || mldv2"):
        yield Flow(ROUTING, 10460, protocol, _copy(""))
    yield Flow(ROUTING, 10450, TO_GROUPS, _copy("ip.ttl--; "))


def port_forwarding(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Give relayed multicast the port's MAC address, and drop the IGMP and MLD that the router itself has flooded."""
    if not relays(db, port.router):
        return
    if port.enabled:
        match = f"(ip4.mcast || ip6.mcast) && outport == {port.json}"
        yield Flow(Stage.LR_OUT_DELIVERY, 110, match, f"eth.src = {port.mac}; output;")
    if router_floods(db, port.router):
        for protocol in REPORTS:
            yield Flow(ROUTING, 10550, f"eth.src == {port.mac} && {protocol}", DROP)


def group_flows(db: Engine, group: SnoopedGroup) -> Iterator[Flow]:
    """The flow that routes packets for a multicast group to the router ports that lead to its members."""
    if db.get(GroupKey, group.owner) is None or not relays(db, group.datapath):
        return
    ip = "ip6" if ":" in group.name else "ip4"
    static = _copy("ip.ttl--; ") if router_floods(db, group.datapath) else ""
    actions = f"{static}outport = {quoted(group.name)}; ip.ttl--; next;"
    yield Flow(ROUTING, 10500, f"{ip} && {ip}.dst == {group.name} ", actions)
