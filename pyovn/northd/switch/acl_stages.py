"""The stages around ACL evaluation, which send packets to conntrack, set hints from `ct_state`, and apply verdicts."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.drops import drop_actions
from pyovn.northd.flow import ALWAYS, NEXT, UNTRACK, Flow
from pyovn.northd.global_options import is_on
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import (
    ACL_ALLOW,
    ACL_DROP,
    ACL_PERSISTED,
    ACL_REJECT,
    ACL_TIER,
    ALLOWED_AS_RELATED,
    COMMIT_WANTED,
    CT_WANTED,
    MAY_ALLOW,
    MAY_ALLOW_NEW,
    MAY_BLOCK,
    MAY_DROP,
    NETWORK_FUNCTION,
)
from pyovn.northd.switch.acl_policy import EVAL, FROM_LPORT, TO_LPORT, policy_of
from pyovn.northd.switch.traits import Filtering
from pyovn.northd.topology import SwitchPort, has_router_port_acls
from pyovn.query import Engine
from pyovn.schemas.nb_settings import GlobalOptions

IN_EVAL, AFTER_LB_EVAL, OUT_EVAL = EVAL
ACTION = (Stage.LS_IN_ACL_ACTION, Stage.LS_IN_ACL_AFTER_LB_ACTION, Stage.LS_OUT_ACL_ACTION)
PRE = (Stage.LS_IN_PRE_ACL, Stage.LS_OUT_PRE_ACL)
HINT = (Stage.LS_IN_ACL_HINT, Stage.LS_OUT_ACL_HINT)

ND_OR_MLD = "nd || nd_ra || nd_rs || mldv1 || mldv2"
ALLOWED = f"{ACL_ALLOW} = 1; {NEXT}"
CLEAR_VERDICT = f"{ACL_ALLOW} = 0; {ACL_DROP} = 0; {ACL_REJECT} = 0; "
TURN_AROUND = "reg0 = 0; reject { /* eth.dst <-> eth.src; ip.dst <-> ip.src; is implicit. */ outport <-> inport; "

HINTS = (
    # A new connection: an ACL may allow it, which commits it, or drop it.
    (7, "ct.new && !ct.est", (MAY_ALLOW_NEW, MAY_DROP, COMMIT_WANTED)),
    # A connection that an ACL has blocked. A changed ACL may allow it again.
    (6, "!ct.new && ct.est && !ct.rpl && ct_mark.blocked == 1", (MAY_ALLOW_NEW, MAY_DROP, COMMIT_WANTED)),
    # Untracked packets are allowed or dropped one by one.
    (5, "!ct.trk", (MAY_ALLOW, MAY_DROP)),
    # An established connection. An ACL may allow it, or drop it and mark it as blocked.
    (4, "!ct.new && ct.est && !ct.rpl && ct_mark.blocked == 0", (MAY_ALLOW, MAY_BLOCK)),
    (3, "!ct.est", (MAY_DROP,)),
    (2, "ct.est && ct_mark.blocked == 1", (MAY_DROP,)),
    (1, "ct.est && ct_mark.blocked == 0", (MAY_BLOCK,)),
)
"""The flows of the hint stages, as (priority, `ct_state` match, hint bits to set)."""


def pre_acl_flows(db: Engine, traits: Filtering) -> Iterator[Flow]:
    """On a switch with an `allow-related` ACL, send IP packets through conntrack if they can belong to a connection."""
    if not traits.policy.stateful_acls:
        return
    for stage in PRE:
        # Keep ND, MLD and DHCPv6 out of conntrack, because they do not belong to connections.
        exempt = "nd || nd_rs || nd_ra || mldv1 || mldv2 || (udp && udp.src == 546 && udp.dst == 547)"
        yield Flow(stage, 110, exempt, NEXT)
        if not is_on(db, GlobalOptions.acl_ct_translation):
            yield Flow(stage, 110, "eth.mcast", NEXT)
        yield Flow(stage, 100, "ip", f"{CT_WANTED} = 1; {NEXT}")
    # Keep path MTU errors about tunnel packets out of conntrack, because they match no connection on this logical
    # switch.
    too_big = "((ip4 && icmp4.type == 3 && icmp4.code == 4) || (ip6 && icmp6.type == 2 && icmp6.code == 0))"
    yield Flow(Stage.LS_IN_PRE_ACL, 110, f"{too_big} && flags.tunnel_rx == 1", NEXT)


def untracked_port(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Ports to routers, other switches and physical networks bypass conntrack for ACLs."""
    if port.type not in ("localnet", "switch") and (not port.peer or has_router_port_acls(db, port)):
        return
    if not policy_of(db, port.switch).stateful_acls:
        return

    to_port = f"ip && outport == {port.json}"
    yield Flow(Stage.LS_IN_PRE_ACL, 110, f"ip && inport == {port.json}", NEXT, hint=port.uuid, port=port.name)
    yield Flow(Stage.LS_OUT_PRE_ACL, 110, to_port, NEXT, hint=port.uuid, port=port.name)
    if port.is_localnet:
        # The `to-lport` ACLs must not see the state of the sender's zone. This is a flow of its own, because
        # previews derive the flows of OVN 26.03 by leaving it out.
        yield Flow(Stage.LS_OUT_PRE_ACL, 111, to_port, UNTRACK, hint=port.uuid, port=port.name)


def hints(db: Engine, traits: Filtering) -> Iterator[Flow]:
    """Flows that set the hint bits for ACLs from `ct_state`.

    A switch without ACLs or load balancers skips the stage.
    """
    policy = traits.policy
    for stage in HINT:
        yield Flow(stage, 0 if policy.has_acls or policy.has_vips else 65535, ALWAYS, NEXT)
        if policy.is_stateful:
            for priority, state, bits in HINTS:
                set_bits = "".join(f"{bit} = 1; " for bit in bits)
                yield Flow(stage, priority, state, set_bits + NEXT)


def evaluation(db: Engine, traits: Filtering) -> Iterator[Flow]:
    """The flows of the ACL evaluation stages that belong to no particular ACL."""
    policy = traits.policy
    skipped = not policy.has_acls and not policy.has_vips
    for stage in (IN_EVAL, OUT_EVAL):
        yield Flow(stage, 65535 if skipped else 0, ALWAYS, NEXT)
    yield Flow(AFTER_LB_EVAL, 0, ALWAYS, NEXT)
    # ND is always allowed: IPv6 does not work without it.
    for stage in EVAL:
        yield Flow(stage, 65532, ND_OR_MLD, ALLOWED)
    if not skipped:
        # Health checks are always allowed.
        yield Flow(IN_EVAL, 34000, "eth.dst == $svc_monitor_mac", ALLOWED)
        yield Flow(OUT_EVAL, 34000, "eth.src == $svc_monitor_mac", ALLOWED)


def ct_state_flows(db: Engine, traits: Filtering) -> Iterator[Flow]:
    """Flows that allow or drop packets by their conntrack state."""
    policy = traits.policy
    if not policy.is_stateful:
        return
    invalid = "ct.inv || " if is_on(db, GlobalOptions.use_ct_inv_match) and not traits.is_stateless else ""
    for phase in (FROM_LPORT, TO_LPORT):
        stage = EVAL[phase]
        last_tier = policy.tiers[phase]
        # Only the ingress pipeline has a second ACL stage, which must know why the packet was allowed.
        mark_related = mark_persisted = clear_hints = ""
        if phase is FROM_LPORT:
            mark_related = f"{ALLOWED_AS_RELATED} = 1; "
            mark_persisted = f"{ACL_PERSISTED} = 1; "
            clear_hints = f"{MAY_DROP} = 0; {MAY_BLOCK} = 0; "

        # Allow a blocked connection again once no ACL in any tier matches it, because the default verdict is to allow.
        undecided = f" && {ACL_TIER} == {last_tier}" if last_tier else ""
        yield Flow(stage, 1, f"ip && ct.est && ct_mark.blocked == 1{undecided}", ALLOWED)
        yield Flow(stage, 1, "ip && !ct.est", NEXT)
        # Replies of a blocked connection are dropped, as are invalid packets.
        yield Flow(stage, 65532, f"{invalid}(ct.est && ct.rpl && ct_mark.blocked == 1)", f"{ACL_DROP} = 1; {NEXT}")

        # Replies, and ICMP errors about a connection, are allowed without an ACL.
        allow = f"{NETWORK_FUNCTION} = ct_label.nf; {ACL_ALLOW} = 1; "
        is_reply = "ct.est && !ct.rel && ct.rpl && ct_mark.blocked == 0"
        yield Flow(stage, 65532, is_reply, f"{clear_hints}{mark_related}{allow}{NEXT}")
        is_related = "!ct.est && ct.rel && !ct.new && ct_mark.blocked == 0"
        yield Flow(stage, 65532, is_related, f"{mark_related}{allow}ct_commit_nat;")
        # Connections that an ACL with `persist-established` has allowed stay allowed.
        yield Flow(stage, 65532, "ct.est && ct_mark.allow_established == 1", f"{mark_persisted}{allow}{NEXT}")

    for bit in (ALLOWED_AS_RELATED, ACL_PERSISTED):
        yield Flow(AFTER_LB_EVAL, 65532, f"{bit} == 1", ALLOWED)


def verdicts(db: Engine, traits: Filtering) -> Iterator[Flow]:
    """Flows that execute the ACL verdict stored in registers: allow, drop or reject.

    Without a verdict, the next tier is evaluated.
    """
    policy = traits.policy
    default = drop_actions(db) if is_on(db, GlobalOptions.default_acl_drop) else NEXT
    for stage, eval_stage, last_tier in zip(ACTION, EVAL, policy.tiers):
        if not policy.has_acls:
            yield Flow(stage, 0, ALWAYS, NEXT)
            continue
        clear = CLEAR_VERDICT + (f"{ACL_TIER} = 0; " if last_tier else "")
        yield Flow(stage, 1000, f"{ACL_ALLOW} == 1", clear + NEXT)
        yield Flow(stage, 1000, f"{ACL_DROP} == 1", clear + drop_actions(db))
        rejection = f"{clear}{TURN_AROUND}{_reject_output(stage)}; }};"
        yield Flow(stage, 1000, f"{ACL_REJECT} == 1", rejection, meter=traits.reject_meter)
        yield Flow(stage, 0, ALWAYS, clear + default)
        for tier in range(last_tier):
            again = f"next(pipeline={stage.pipeline},table={eval_stage.number});"
            yield Flow(stage, 500, f"{ACL_TIER} == {tier}", f"{ACL_TIER} = {tier + 1}; {again}")


def _reject_output(stage: Stage) -> str:
    """The action that sends a `reject` response into the other pipeline, past its ACL stages."""
    if stage.pipeline == "ingress":
        return f"next(pipeline=egress,table={Stage.LS_OUT_QOS.number})"
    return f"next(pipeline=ingress,table={Stage.LS_IN_L2_LKUP.number})"
