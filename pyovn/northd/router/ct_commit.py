"""Commits connections that a router does not translate (`ct-commit-all`).

A connection that is never committed stays `ct.new`, which network cards do not offload.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.chassis_features import COMMIT_TO_ZONE, NEXT_ZONE, everywhere
from pyovn.northd.flow import NEXT, Flow
from pyovn.northd.load_balancers import has_vips
from pyovn.northd.pipeline import Stage
from pyovn.northd.router.force_snat import REASONS, named_addresses, uses_port_addresses
from pyovn.northd.router.gateway import resident
from pyovn.northd.router.nat import has_stateful
from pyovn.northd.topology import GATEWAY_PORTS, Router, gateway_chassis, router, router_port
from pyovn.query import Engine, query
from pyovn.schemas.nb_settings import RouterOptions

NOT_A_REPLY = "ip && (!ct.trk || !ct.rpl)"
IS_NEW, IS_UNTRACKED = "flags.unsnat_new", "flags.unsnat_not_tracked"
"""The packet's `ct_state` in the SNAT zone, saved in flags because the lookup in the DNAT zone overwrites it."""


def names_zones(db: Engine) -> bool:
    """Whether every chassis supports actions that name a conntrack zone."""
    return everywhere(db, COMMIT_TO_ZONE) and everywhere(db, NEXT_ZONE)


@query
def commits_all(db: Engine, ref: str) -> bool:
    """Whether the router has `ct-commit-all` and uses conntrack: for VIPs, forced SNAT or stateful NAT."""
    config = router(db, ref)
    if config is None or not RouterOptions.ct_commit_all(config.options):
        return False
    forced = uses_port_addresses(db, ref) or any(named_addresses(db, ref, reason) for reason in REASONS)
    return has_vips(db, ref) or forced or has_stateful(db, ref)


def ct_commit_all_flows(db: Engine, router: Router) -> Iterator[Flow]:
    """Commit every connection through a gateway router or a gateway port, in both the SNAT and the DNAT zone."""
    if not commits_all(db, router.uuid) or not names_zones(db):
        return
    if gateway_chassis(db, router.uuid):
        yield from _commit_flows("", "")
        return
    for ref in GATEWAY_PORTS(db, router.uuid):
        port = router_port(db, ref)
        if port is not None and port.redirect:
            on_gateway = resident(port.redirect)
            inbound = f" && inport == {port.json} && {on_gateway}"
            outbound = f" && outport == {port.json} && {on_gateway}"
            yield from _commit_flows(inbound, outbound)


def _commit_flows(inbound: str, outbound: str) -> Iterator[Flow]:
    yield Flow(Stage.LR_IN_DEFRAG, 10, f"{NOT_A_REPLY}{inbound}", "ct_next(dnat);")
    yield Flow(Stage.LR_IN_DNAT, 10, f"ip && ct.new{inbound}", "ct_commit_to_zone(dnat);")
    yield Flow(Stage.LR_IN_POST_UNSNAT, 10, f"ip && ct.new{inbound}", f"{IS_NEW} = 1; {NEXT}")
    yield Flow(Stage.LR_IN_POST_UNSNAT, 10, f"ip && !ct.trk{inbound}", f"{IS_UNTRACKED} = 1; {NEXT}")
    yield Flow(Stage.LR_OUT_POST_UNDNAT, 10, f"{NOT_A_REPLY} && {IS_UNTRACKED} == 1{outbound}", "ct_next(snat);")
    yield Flow(Stage.LR_OUT_POST_UNDNAT, 10, f"ip && {IS_NEW} == 1{outbound}", NEXT)
    yield Flow(Stage.LR_OUT_SNAT, 10, f"{NOT_A_REPLY} && {IS_NEW} == 1{outbound}", "ct_commit_to_zone(snat);")
    yield Flow(Stage.LR_OUT_SNAT, 10, f"ip && ct.new{outbound}", "ct_commit_to_zone(snat);")
