"""Load balancers on switches: a new connection to a VIP gets its backend on the client's chassis."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.addresses import parse_network
from pyovn.northd.flow import NEXT, Flow
from pyovn.northd.load_balancers import Balancer, Meters, OnSwitches, Placed, balancer
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import (
    ACL_STATELESS,
    HAIRPIN,
    HAIRPIN_REPLY,
    HAS_BACKEND,
    IS_FRAGMENT,
    NAT_WANTED,
    TRACKED_PORT,
    TRACKED_PROTOCOL,
    VIP_IPV4,
    VIP_IPV6,
    VIP_PORT,
)
from pyovn.northd.switch.acl_policy import policy_of
from pyovn.northd.switch.traits import Filtering
from pyovn.northd.topology import Switch
from pyovn.northd.vip_actions import (
    affinity_backends,
    ct_vip_match,
    event,
    is_backend,
    learn_affinity,
    save_vip_actions,
    verdict,
    vip_match,
)
from pyovn.northd.vips import Vip
from pyovn.query import Engine
from pyovn.schemas.nb_settings import LoadBalancerOptions

LB = Stage.LS_IN_LB
PRE_STATEFUL = Stage.LS_IN_PRE_STATEFUL
IN_REQUESTS = "ct.trk && ct.est && !ct.rpl"


def connections(db: Engine, traits: Filtering) -> Iterator[Flow]:
    """On a switch with a VIP, send every IP packet through conntrack, so that no reply stays untranslated."""
    if not traits.policy.has_vips:
        return
    for stage in (Stage.LS_IN_PRE_LB, Stage.LS_OUT_PRE_LB):
        yield Flow(stage, 100, "ip", f"{NAT_WANTED} = 1; {NEXT}")
    # Take protocol and destination port from conntrack, because later fragments have no L4 header.
    extract = f"{TRACKED_PROTOCOL} = ct_proto(); {TRACKED_PORT} = ct_tp_dst(); {NEXT}"
    yield Flow(Stage.LS_IN_CT_EXTRACT, 100, "ct.new && ip", extract)
    for ip, register, field in (("ip4", VIP_IPV4, "ct_nw_dst"), ("ip6", VIP_IPV6, "ct_ip6_dst")):
        save_vip = f"{register} = {field}(); {VIP_PORT} = ct_tp_dst(); {NEXT}"
        yield Flow(LB, 110, f"{IN_REQUESTS} && {IS_FRAGMENT} == 1 && {ip}", save_vip)


def hairpins(db: Engine, switch: Switch) -> Iterator[Flow]:
    """Hairpin: a client that is its own backend sees the VIP as source, and replies are translated back."""
    if not policy_of(db, switch.uuid).has_vips:
        return
    hint = switch.uuid
    check = f"{HAIRPIN} = chk_lb_hairpin(); {HAIRPIN_REPLY} = chk_lb_hairpin_reply(); {NEXT}"
    yield Flow(Stage.LS_IN_PRE_HAIRPIN, 100, "ip && ct.trk", check, hint=hint)
    is_first = f"ip && ct.new && ct.trk && {HAIRPIN} == 1"
    yield Flow(Stage.LS_IN_NAT_HAIRPIN, 100, is_first, f"ct_snat_to_vip; {NEXT}", hint=hint)
    yield Flow(Stage.LS_IN_NAT_HAIRPIN, 100, f"ip && ct.est && ct.trk && {HAIRPIN} == 1", "ct_snat;", hint=hint)
    yield Flow(Stage.LS_IN_NAT_HAIRPIN, 90, f"ip && {HAIRPIN_REPLY} == 1", "ct_snat;", hint=hint)
    back = "eth.dst <-> eth.src; outport = inport; flags.loopback = 1; output;"
    yield Flow(Stage.LS_IN_HAIRPIN, 1, f"({HAIRPIN} == 1 || {HAIRPIN_REPLY} == 1)", back)


def balancer_flows(db: Engine, placed: Placed) -> Iterator[Flow]:
    """Flows of a load balancer on its switches."""
    lb = balancer(db, placed.balancer)
    traits = placed.place.traits
    if lb is None:
        return
    assert isinstance(traits, OnSwitches)
    for vip in lb.vips:
        yield from _event_flows(lb, vip, traits.meters)
        yield from _save_vip_flows(lb, vip)
        if traits.stateless:
            yield from _stateless_override_flows(lb, vip)
        yield from _backend_flows(db, lb, vip, traits.meters)
        if lb.affinity_s:
            yield from _affinity_flows(lb, vip)
    if traits.stateless:
        # Replies that match a stateless ACL would skip conntrack, but conntrack must undo their translation.
        yield Flow(Stage.LS_OUT_PRE_LB, 115, f"{ACL_STATELESS} == 1", f"{NAT_WANTED} = 1; {NEXT}")
        yield Flow(Stage.LS_OUT_STATEFUL, 110, f"{ACL_STATELESS} == 1 && ct.new", NEXT)


def _event_flows(lb: Balancer, vip: Vip, meters: Meters) -> Iterator[Flow]:
    trigger = event(lb, vip)
    if trigger is not None:
        match, actions = trigger
        yield Flow(Stage.LS_IN_PRE_LB, 130, match, actions, hint=lb.uuid, meter=meters.event or None)


def _save_vip_flows(lb: Balancer, vip: Vip) -> Iterator[Flow]:
    """The flow that stores the VIP in registers, before conntrack replaces the packet's destination with a backend."""
    match = f"{NAT_WANTED} == 1 && {vip_match(lb, vip)}"
    yield Flow(PRE_STATEFUL, 120, match, f"{save_vip_actions(vip)}ct_lb_mark;", hint=lb.uuid)


def _stateless_override_flows(lb: Balancer, vip: Vip) -> Iterator[Flow]:
    """Packets to a VIP, and their replies, pass conntrack in spite of stateless ACLs."""
    yield Flow(PRE_STATEFUL, 150, vip_match(lb, vip), f"{save_vip_actions(vip)}ct_lb_mark;")
    snat_ip = parse_network(LoadBalancerOptions.hairpin_snat_ip(lb.options))
    address = snat_ip.address if snat_ip and snat_ip.is_host and not snat_ip.is_ipv6 else ""
    if address or vip.seen.port:
        yield Flow(PRE_STATEFUL, 105, f"{lb.protocol} && {vip.ip}.dst == {address or vip.seen.address}", "ct_lb_mark;")


def _backend_flows(db: Engine, lb: Balancer, vip: Vip, meters: Meters) -> Iterator[Flow]:
    """The flow that chooses a backend for a new connection, or refuses the connection if there is none."""
    decision = verdict(db, lb, vip, on_switch=True)
    meter = meters.reject if decision.rejects and meters.reject else None
    # A VIP with an L4 port takes precedence over a VIP without.
    priority = 120 if vip.seen.port else 110
    match = f"ct.new && {ct_vip_match(lb, vip)}"
    yield Flow(LB, priority, match, decision.closed(), hint=lb.uuid, meter=meter)


def _affinity_flows(lb: Balancer, vip: Vip) -> Iterator[Flow]:
    """Flows for session affinity: a client's new connections get the same backend until `affinity_timeout` expires."""
    check = f"ct.new && {vip.ip} && {ct_vip_match(lb, vip)}"
    yield Flow(Stage.LS_IN_LB_AFF_CHECK, 100, check, f"{HAS_BACKEND} = chk_lb_aff(); {NEXT}", hint=lb.uuid)
    for backend in affinity_backends(vip):
        match, actions = learn_affinity(lb, vip, backend)
        yield Flow(Stage.LS_IN_LB_AFF_LEARN, 100, match, actions, hint=lb.uuid)
        has_affinity = (
            f"{HAS_BACKEND} == 1 && ct.new && {vip.ip}.dst == {vip.seen.address} && {is_backend(vip, backend)}"
        )
        yield Flow(LB, 150, has_affinity, f"{save_vip_actions(vip)}ct_lb_mark(backends={backend});", hint=lb.uuid)
