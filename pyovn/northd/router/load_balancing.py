"""Load balancers on routers: a new connection to a VIP gets its backend on a gateway router or at a gateway port."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd import global_options
from pyovn.northd.flow import NEXT, Flow, quoted
from pyovn.northd.load_balancers import BY_ADDRESS, Balancer, OnRouters, Placed, balancer, has_vips, is_on
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import HAS_BACKEND, TRACKED_PORT, TRACKED_PROTOCOL
from pyovn.northd.router.gateway import resident
from pyovn.northd.router.nat import Nat
from pyovn.northd.router.nat_flows import INVALID_OF_SUBNET
from pyovn.northd.router.stateless_balancing import from_backends, select_action, without_conntrack
from pyovn.northd.topology import Router
from pyovn.northd.vip_actions import (
    Verdict,
    affinity_backends,
    ct_vip_match,
    event,
    is_backend,
    learn_affinity,
    verdict,
)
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
    extract = f"{TRACKED_PROTOCOL} = ct_proto(); {TRACKED_PORT} = ct_tp_dst(); {NEXT}"
    yield Flow(Stage.LR_IN_CT_EXTRACT, 100, "ct.new && ip", extract)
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
            yield Flow(Stage.LR_IN_CT_EXTRACT, 120, to_vip, select_action(lb, vip), hint=lb.uuid)
        else:
            # Send packets for the VIP through conntrack, which also reassembles fragments.
            yield Flow(Stage.LR_IN_DEFRAG, 100, to_vip, "ct_dnat;", hint=lb.uuid)
        if vip.is_variable:
            # Let packets for the VIP through IP input, because a template variable may expand to an address of the
            # router itself.
            yield Flow(Stage.LR_IN_IP_INPUT, 100, f"{vip.ip}.dst == {vip.seen.address}", NEXT, hint=lb.uuid)
        yield from _event_flows(lb, vip, traits)
        yield from _backend_flows(db, lb, vip, traits)
        if lb.affinity_s:
            yield from _affinity_flows(lb, vip, _snat_mode(lb, traits))
    if lb.has(LoadBalancerOptions.skip_snat):
        yield Flow(Stage.LR_OUT_SNAT, 120, "flags.skip_snat_for_lb == 1 && ip", NEXT)


def _snat_mode(lb: Balancer, traits: OnRouters) -> str:
    """The SNAT mode for a client's source: `skip_snat`, `force_snat` or empty."""
    if lb.has(LoadBalancerOptions.skip_snat):
        return "skip_snat"
    return "force_snat" if traits.forced else ""


def _event_flows(lb: Balancer, vip: Vip, traits: OnRouters) -> Iterator[Flow]:
    trigger = event(lb, vip)
    if trigger is not None:
        match, actions = trigger
        yield Flow(DNAT, 130, match, actions, hint=lb.uuid, meter=traits.meters.event or None)


def skip_unsnat_flows(db: Engine, rule: Nat) -> Iterator[Flow]:
    """If an SNAT address is also a VIP, flows that let packets for the VIP's L4 port skip unSNAT.

    Unlike upstream, a VIP without an L4 port gets no such flow, because the flow would also match all replies to SNAT
    connections.
    """
    for ref in BY_ADDRESS(db, rule.external.address):
        lb = balancer(db, ref) if is_on(db, ref, rule.router) else None
        if lb is None:
            continue
        for vip in lb.vips:
            if vip.seen.address == rule.external.address and vip.seen.port:
                to_address = f"{vip.ip} && {vip.ip}.dst == {vip.seen.address}"
                to_port = f"{lb.protocol} && {lb.protocol}.dst == {vip.seen.port}"
                yield Flow(Stage.LR_IN_UNSNAT, 120, f"{to_address} && {to_port}", NEXT, hint=lb.uuid)


def _new_connection_match(lb: Balancer, vip: Vip) -> str:
    return f"ct.new && !ct.rel && {vip.ip} && {ct_vip_match(lb, vip)}"


def _backend_flows(db: Engine, lb: Balancer, vip: Vip, traits: OnRouters) -> Iterator[Flow]:
    """The flows that choose a backend for a new connection, and that translate its replies at gateway ports."""
    decision = verdict(db, lb, vip, on_switch=False)
    snat_mode = _snat_mode(lb, traits)
    actions = decision.closed(snat_mode)
    if decision.has_backend or decision.rejects:
        actions = FLAG[snat_mode] + actions
    meter = traits.meters.reject if decision.rejects and traits.meters.reject else None
    priority = 120 if vip.seen.port else 110

    if not traits.gateways:
        yield Flow(DNAT, priority, _new_connection_match(lb, vip), actions, hint=lb.uuid, meter=meter)
        return
    if lb.has(LoadBalancerOptions.use_stateless_nat) and len(traits.gateways) > 1:
        for port, redirect in traits.gateways:
            yield from without_conntrack(lb, vip, port, redirect, meter)
        return

    is_distributed = lb.has(LoadBalancerOptions.distributed)
    only_rejects = not vip.backends and lb.has(LoadBalancerOptions.reject)
    for port, redirect in traits.gateways:
        # Restrict the choice of a backend to the gateway chassis, unless the load balancer is distributed. Rejecting
        # may happen on any chassis.
        residency = "" if is_distributed or only_rejects else f" && {resident(redirect)}"
        yield Flow(DNAT, priority, _new_connection_match(lb, vip) + residency, actions, hint=lb.uuid, meter=meter)
        if decision.rejects and lb.protocol == "tcp":
            yield _reset_flow(lb, vip, port)
        if not vip.backends:
            continue

        undnat = "ct_dnat_in_czone;" if global_options.is_on(db, GlobalOptions.use_common_zone) else "ct_dnat;"
        reply_actions = FLAG[snat_mode] + NEXT if snat_mode else undnat
        yield from _reply_flows(lb, vip, port, redirect, reply_actions)
        if lb.protocol == "udp" and vip.seen.port and not snat_mode and not is_distributed:
            yield _reply_fragments(lb, vip, port, redirect, undnat)


def _reset_flow(lb: Balancer, vip: Vip, port: str) -> Flow:
    """Let the reset of a rejected connection leave, although conntrack finds it invalid. It comes from the VIP."""
    match = f"tcp && {vip.ip}.src == {vip.seen.address} && outport == {quoted(port)}"
    return Flow(Stage.LR_OUT_EGR_LOOP, INVALID_OF_SUBNET + 1, match, NEXT, hint=lb.uuid)


def _reply_flows(lb: Balancer, vip: Vip, port: str, redirect: str, actions: str) -> Iterator[Flow]:
    """Backends' replies go to the gateway port's chassis, where their source becomes the VIP again."""
    is_reply = from_backends(lb, vip)
    is_distributed = lb.has(LoadBalancerOptions.distributed)
    outport = quoted(port if is_distributed else redirect)
    match = f"{is_reply} && outport == {quoted(port)}"
    yield Flow(Stage.LR_IN_GW_REDIRECT, 200, match, f"outport = {outport}; {NEXT}", hint=lb.uuid)

    residency = "" if is_distributed else f" && {resident(redirect)}"
    match = f"{is_reply} && (inport == {quoted(port)} || outport == {quoted(port)}){residency}"
    yield Flow(Stage.LR_OUT_UNDNAT, 120, match, actions, hint=lb.uuid)


def _reply_fragments(lb: Balancer, vip: Vip, port: str, redirect: str, actions: str) -> Flow:
    """Later fragments have no UDP port, so all of a backend's fragments pass conntrack, which finds the replies."""
    backends = ", ".join(dict.fromkeys(backend.address for backend in vip.backends))
    at_gateway = f"(inport == {quoted(port)} || outport == {quoted(port)}) && {resident(redirect)}"
    match = f"ip.is_frag && {vip.ip}.src == {{{backends}}} && {at_gateway}"
    return Flow(Stage.LR_OUT_UNDNAT, 119, match, actions, hint=lb.uuid)


def _affinity_flows(lb: Balancer, vip: Vip, snat_mode: str) -> Iterator[Flow]:
    """Flows for session affinity: a client's new connections get the same backend until `affinity_timeout` expires."""
    yield Flow(
        Stage.LR_IN_LB_AFF_CHECK,
        100,
        _new_connection_match(lb, vip),
        f"{HAS_BACKEND} = chk_lb_aff(); {NEXT}",
        hint=lb.uuid,
    )
    if lb.has(LoadBalancerOptions.template):
        # Treat all addresses of a template load balancer as IPv6 here, as upstream does.
        backends = tuple(backend._replace(ipv6=True) for backend in vip.backends)
        vip = vip._replace(seen=vip.seen._replace(ipv6=True), backends=backends)
    for backend in affinity_backends(vip):
        match, actions = learn_affinity(lb, vip, backend)
        yield Flow(Stage.LR_IN_LB_AFF_LEARN, 100, match, actions, hint=lb.uuid)
        has_affinity = (
            f"{HAS_BACKEND} == 1 && ct.new && {vip.ip}.dst == {vip.seen.address} && {is_backend(vip, backend)}"
        )
        decision = Verdict(f"ct_lb_mark(backends={backend}", True, False)
        yield Flow(DNAT, 150, has_affinity, FLAG[snat_mode] + decision.closed(snat_mode), hint=lb.uuid)
