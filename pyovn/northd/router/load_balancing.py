"""Load balancers on routers: new connections to a VIP get a backend on a gateway router, or at a distributed gateway
port.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd import global_options
from pyovn.northd.flow import NEXT, Flow, quoted
from pyovn.northd.load_balancers import BY_ADDRESS, Balancer, OnRouters, Placed, balancer, has_vips, is_on
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import HAS_BACKEND, TRACKED_PORT, TRACKED_PROTOCOL
from pyovn.northd.router.gateway import resident
from pyovn.northd.router.nat import Nat
from pyovn.northd.router.stateless_balancing import from_backends, picked_by_hash, without_conntrack
from pyovn.northd.topology import Router
from pyovn.northd.vip_actions import Verdict, event, is_backend, kept_backends, learned, tracked, verdict
from pyovn.northd.vips import Vip
from pyovn.query import Engine
from pyovn.schemas.nb_settings import GlobalOptions, LoadBalancerOptions

DNAT = Stage.LR_IN_DNAT
FLAG = {"skip_snat": "flags.skip_snat_for_lb = 1; ", "force_snat": "flags.force_snat_for_lb = 1; ", "": ""}
"""The action that sets the SNAT flag for later stages, by SNAT mode."""


def connections(db: Engine, router: Router) -> Iterator[Flow]:
    """Flows that keep the packets of a load-balanced connection on its backend, and translate related ICMP errors."""
    if not has_vips(db, router.uuid):
        return
    yield Flow(
        Stage.LR_IN_CT_EXTRACT,
        100,
        "ct.new && ip",
        f"{TRACKED_PROTOCOL} = ct_proto(); {TRACKED_PORT} = ct_tp_dst(); {NEXT}",
    )
    for state, actions in (
        ("ct.rel && !ct.est && !ct.new && !ct.rpl", "ct_commit_nat;"),
        ("ct.est && !ct.rel && !ct.new && !ct.rpl && ct_mark.natted", NEXT),
    ):
        yield Flow(DNAT, 50, state, actions)
        for snat_mode in ("skip_snat", "force_snat"):
            yield Flow(DNAT, 70, f"{state} && ct_mark.{snat_mode} == 1", FLAG[snat_mode] + actions)


def balancer_flows(db: Engine, placed: Placed) -> Iterator[Flow]:
    """Flows of a load balancer on its routers."""
    lb = balancer(db, placed.balancer)
    traits = placed.place.traits
    if lb is None:
        return
    assert isinstance(traits, OnRouters)
    for vip in lb.vips:
        to_vip = f"ip && {vip.ip}.dst == {vip.seen.address}"
        if lb.has(LoadBalancerOptions.use_stateless_nat):
            yield Flow(Stage.LR_IN_CT_EXTRACT, 120, to_vip, picked_by_hash(lb, vip), hint=lb.uuid)
        else:
            # Send packets for the VIP through conntrack, which also reassembles fragments.
            yield Flow(Stage.LR_IN_DEFRAG, 100, to_vip, "ct_dnat;", hint=lb.uuid)
        if vip.is_variable:
            # Let packets for the VIP through IP input, because a template variable may expand to an address of the
            # router itself.
            yield Flow(Stage.LR_IN_IP_INPUT, 100, f"{vip.ip}.dst == {vip.seen.address}", NEXT, hint=lb.uuid)
        yield from _event_flows(lb, vip, traits)
        yield from _balanced(db, lb, vip, traits)
        if lb.affinity_s:
            yield from _affinity_flows(lb, vip, _snat_mode(lb, traits))
    if lb.has(LoadBalancerOptions.skip_snat):
        yield Flow(Stage.LR_OUT_SNAT, 120, "flags.skip_snat_for_lb == 1 && ip", NEXT)


def _snat_mode(found: Balancer, traits: OnRouters) -> str:
    """The SNAT mode for a client's source: `skip_snat`, `force_snat` or empty."""
    if found.has(LoadBalancerOptions.skip_snat):
        return "skip_snat"
    return "force_snat" if traits.forced else ""


def _event_flows(found: Balancer, vip: Vip, traits: OnRouters) -> Iterator[Flow]:
    reported = event(found, vip)
    if reported is not None:
        yield Flow(DNAT, 130, *reported, hint=found.uuid, meter=traits.meters.event or None)


def not_replies(db: Engine, rule: Nat) -> Iterator[Flow]:
    """If an SNAT address is also a VIP, flows that let packets for the VIP's L4 port skip unSNAT.

    Unlike upstream, a VIP without an L4 port gets no such flow, because the flow would also match all replies to SNAT
    connections.
    """
    for ref in BY_ADDRESS(db, rule.external.address):
        found = balancer(db, ref) if is_on(db, ref, rule.router) else None
        for vip in found.vips if found else ():
            if found and vip.seen.address == rule.external.address and vip.seen.port:
                match = (
                    f"{vip.ip} && {vip.ip}.dst == {vip.seen.address} && {found.protocol} "
                    f"&& {found.protocol}.dst == {vip.seen.port}"
                )
                yield Flow(Stage.LR_IN_UNSNAT, 120, match, NEXT, hint=found.uuid)


def _new(found: Balancer, vip: Vip) -> str:
    return f"ct.new && !ct.rel && {vip.ip} && {tracked(found, vip)}"


def _balanced(db: Engine, lb: Balancer, vip: Vip, traits: OnRouters) -> Iterator[Flow]:
    decided = verdict(db, lb, vip, on_switch=False)
    snat_mode = _snat_mode(lb, traits)
    actions = (FLAG[snat_mode] if decided.has_backend or decided.rejects else "") + decided.closed(snat_mode)
    meter = traits.meters.reject or None if decided.rejects else None
    priority = 120 if vip.seen.port else 110
    if not traits.gateways:
        yield Flow(DNAT, priority, _new(lb, vip), actions, hint=lb.uuid, meter=meter)
    if lb.has(LoadBalancerOptions.use_stateless_nat) and len(traits.gateways) > 1:
        for port, redirect in traits.gateways:
            yield from without_conntrack(lb, vip, port, redirect, meter)
        return
    for port, redirect in traits.gateways:
        # Restrict the choice of a backend to the gateway chassis, unless the load balancer is distributed. Rejecting
        # may happen on any chassis.
        central = not lb.has(LoadBalancerOptions.distributed) and (
            vip.backends or not lb.has(LoadBalancerOptions.reject)
        )
        where = f" && {resident(redirect)}" if central else ""
        yield Flow(DNAT, priority, _new(lb, vip) + where, actions, hint=lb.uuid, meter=meter)
        if vip.backends:
            restored = "ct_dnat_in_czone;" if global_options.is_on(db, GlobalOptions.use_common_zone) else "ct_dnat;"
            yield from _reply_flows(lb, vip, (port, redirect), FLAG[snat_mode] + NEXT if snat_mode else restored)
            if lb.protocol == "udp" and vip.seen.port and not snat_mode and not lb.has(LoadBalancerOptions.distributed):
                yield _reply_fragments(lb, vip, (port, redirect), restored)


def _reply_flows(lb: Balancer, vip: Vip, gateway: tuple[str, str], actions: str) -> Iterator[Flow]:
    """Backends' replies go to the gateway port's chassis, where their source becomes the VIP again."""
    match = from_backends(lb, vip)
    port, redirect = gateway
    distributed = lb.has(LoadBalancerOptions.distributed)
    goes = quoted(port if distributed else redirect)
    yield Flow(
        Stage.LR_IN_GW_REDIRECT, 200, f"{match} && outport == {quoted(port)}", f"outport = {goes}; {NEXT}", hint=lb.uuid
    )
    here = "" if distributed else f" && {resident(redirect)}"
    passes = f"(inport == {quoted(port)} || outport == {quoted(port)}){here}"
    yield Flow(Stage.LR_OUT_UNDNAT, 120, f"{match} && {passes}", actions, hint=lb.uuid)


def _reply_fragments(lb: Balancer, vip: Vip, gateway: tuple[str, str], actions: str) -> Flow:
    """Later fragments have no UDP port, so all of a backend's fragments pass conntrack, which translates only the
    replies.
    """
    port, redirect = gateway
    backends = ", ".join(dict.fromkeys(backend.address for backend in vip.backends))
    passes = f"(inport == {quoted(port)} || outport == {quoted(port)}) && {resident(redirect)}"
    return Flow(
        Stage.LR_OUT_UNDNAT, 119, f"ip.is_frag && {vip.ip}.src == {{{backends}}} && {passes}", actions, hint=lb.uuid
    )


def _affinity_flows(lb: Balancer, vip: Vip, snat_mode: str) -> Iterator[Flow]:
    """Flows for session affinity: a client's new connections get the same backend until `affinity_timeout` expires."""
    yield Flow(Stage.LR_IN_LB_AFF_CHECK, 100, _new(lb, vip), f"{HAS_BACKEND} = chk_lb_aff(); {NEXT}", hint=lb.uuid)
    if lb.has(LoadBalancerOptions.template):
        # Treat all addresses of a template load balancer as IPv6 here, as upstream does.
        vip = vip._replace(
            seen=vip.seen._replace(ipv6=True), backends=tuple(backend._replace(ipv6=True) for backend in vip.backends)
        )
    for backend in kept_backends(vip):
        match, actions = learned(lb, vip, backend)
        yield Flow(Stage.LR_IN_LB_AFF_LEARN, 100, match, actions, hint=lb.uuid)
        chosen = f"{HAS_BACKEND} == 1 && ct.new && {vip.ip}.dst == {vip.seen.address} && {is_backend(vip, backend)}"
        decided = Verdict(f"ct_lb_mark(backends={backend}", True, False)
        yield Flow(DNAT, 150, chosen, FLAG[snat_mode] + decided.closed(snat_mode), hint=lb.uuid)
