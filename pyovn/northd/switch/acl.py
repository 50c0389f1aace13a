"""The flows of one ACL. They store the verdict in registers, for the action stage to apply."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.allotted import AclNumber
from pyovn.northd.chassis_features import FLUSH_LABELS, everywhere
from pyovn.northd.flow import NEXT, TRACKED, Flow, quoted
from pyovn.northd.global_options import is_on
from pyovn.northd.pipeline import Stage
from pyovn.northd.places import FlowScope
from pyovn.northd.registers import (
    ACL_ALLOW,
    ACL_DROP,
    ACL_ID,
    ACL_LABEL,
    ACL_PERSIST,
    ACL_REJECT,
    ACL_STATELESS,
    ACL_TIER,
    COLLECTOR_ESTABLISHED,
    COLLECTOR_NEW,
    COMMIT_WANTED,
    IS_REQUEST,
    MAY_ALLOW,
    MAY_ALLOW_NEW,
    MAY_BLOCK,
    MAY_DROP,
    NETWORK_FUNCTION,
    NETWORK_FUNCTION_ID,
    OBSERVED_BY,
    POINT_ESTABLISHED,
    POINT_NEW,
)
from pyovn.northd.rule_matches import rule_match
from pyovn.northd.switch.acl_policy import EVAL, Applied, Policy, phase_of, policy_at
from pyovn.northd.switch.acl_sample import collector_of, sample_flows
from pyovn.query import Engine
from pyovn.schemas.nb import ACL, Meter, NetworkFunctionGroup, Sample
from pyovn.schemas.nb_settings import ACLOptions, GlobalOptions

ABOVE_DEFAULTS = 1000
"""The offset added to an ACL's priority, which puts its flows above the default flows."""

VERDICTS = {"drop": f"{ACL_DROP} = 1; ", "reject": f"{ACL_REJECT} = 1; ", "pass": ""}
"""The register assignment for each ACL action that does not allow the packet. Any other action sets `ACL_ALLOW`."""

REDIRECTING = ("allow", "allow-related")
"""The ACL actions that may redirect packets to a network function."""

REFUSING = ("drop", "reject")
"""The ACL actions that discard the packet. They apply regardless of the ACL's network function group."""


def acl_flows(db: Engine, applied: Applied) -> Iterator[Flow]:
    """All flows of an ACL for one switch or scope."""
    row = db.get(ACL, applied.acl)
    if row is None:
        return
    policy = policy_at(db, applied.where)
    port_group = applied.where.via if isinstance(applied.where, FlowScope) else None
    match = rule_match(db, row, port_group)
    yield from map(match.applied_to, _stateless_flows(row, policy))
    yield from _log_related_flows(db, row, policy)
    yield from map(match.applied_to, _eval_flows(db, row, policy))
    yield from sample_flows(db, row, policy)


def _stateless_flows(row: ACL, policy: Policy) -> Iterator[Flow]:
    """`allow-stateless`: packets bypass conntrack, even if other ACLs need it."""
    if row.action == "allow-stateless" and policy.is_stateful:
        stage = Stage.LS_IN_PRE_ACL if row.direction == "from-lport" else Stage.LS_OUT_PRE_ACL
        yield Flow(stage, row.priority + ABOVE_DEFAULTS, row.match, f"{ACL_STATELESS} = 1; {NEXT}", hint=row.uuid)


def _eval_flows(db: Engine, row: ACL, policy: Policy) -> Iterator[Flow]:
    """The flows that evaluate the ACL's match.

    With conntrack there are two, because a connection that is already committed needs other actions than a new one.
    The hint stage has set the register bits that tell them apart.
    """
    phase = phase_of(row)
    stage = EVAL[phase]
    priority = row.priority + ABOVE_DEFAULTS
    tier = f"{ACL_TIER} == {row.tier} && " if policy.tiers[phase] else ""
    verdict = log(db, row) + VERDICTS.get(row.action, f"{ACL_ALLOW} = 1; ")
    observe_new = _observation_actions(db, row, both=False)
    observe_both = _observation_actions(db, row, both=True)
    tags = TRACKED if is_on(db, GlobalOptions.acl_ct_translation) else ()

    can_redirect = policy.is_stateful and row.action in REDIRECTING
    if row.network_function_group and row.action not in REFUSING and not can_redirect:
        # Skip the ACL, because without conntrack the replies could not be redirected to the network function.
        return

    if not policy.is_stateful or row.action in ("pass", "allow-stateless"):
        yield Flow(stage, priority, f"{tier}({row.match})", f"{verdict}{observe_new}{NEXT}", hint=row.uuid)
    elif row.action in ("allow", "allow-related"):
        persist = _persist_actions(db, row)
        redirect = _redirect_actions(db, row)
        # A new connection is committed later, so that its replies are recognized.
        match = f"{tier}{MAY_ALLOW_NEW} == 1 && ({row.match})"
        actions = f"{verdict}{persist}{observe_both}{redirect}{NEXT}"
        yield Flow(stage, priority, match, actions, hint=row.uuid, tags=tags)

        # An established connection is committed again if its mark or label may have changed.
        commit = f"{COMMIT_WANTED} = 1; " if row.label or row.sample_est or row.network_function_group else ""
        match = f"{tier}{MAY_ALLOW} == 1 && ({row.match})"
        actions = f"{verdict}{commit}{observe_both}{redirect}{NEXT}"
        yield Flow(stage, priority, match, actions, hint=row.uuid, tags=tags)
    else:
        match = f"{tier}{MAY_DROP} == 1 && ({row.match})"
        yield Flow(stage, priority, match, f"{verdict}{observe_new}{NEXT}", hint=row.uuid, tags=tags)

        # A connection that was allowed earlier is blocked in conntrack, too.
        sample = db.get(Sample, row.sample_est or "")
        point = sample.metadata if sample else 0
        block = f"ct_commit {{ ct_mark.blocked = 1; ct_label.obs_point_id = {point}; }}; "
        match = f"{tier}{MAY_BLOCK} == 1 && ({row.match})"
        yield Flow(stage, priority, match, f"{verdict}{observe_new}{block}{NEXT}", hint=row.uuid, tags=tags)


def _redirect_actions(db: Engine, row: ACL) -> str:
    """The actions that mark a packet for the ACL's network function group; empty without one."""
    group = db.get(NetworkFunctionGroup, row.network_function_group or "")
    return f"{NETWORK_FUNCTION} = 1; {IS_REQUEST} = 1; {NETWORK_FUNCTION_ID} = {group.id}; " if group else ""


def _persist_actions(db: Engine, row: ACL) -> str:
    """For `persist-established`: the actions that store the ACL's id, by which its connections are flushed later."""
    number = db.get(AclNumber, row.uuid)
    return f"{ACL_ID} = {number.key}; {ACL_PERSIST} = 1; " if number and everywhere(db, FLUSH_LABELS) else ""


def _observation_actions(db: Engine, row: ACL, *, both: bool) -> str:
    """The actions that load the ACL's observation points and collectors into registers.

    `sample_est` is used only with `both`.
    """
    new = db.get(Sample, row.sample_new or "")
    established = db.get(Sample, row.sample_est or "") if both else None
    if not row.label and new is None and established is None:
        return ""

    new_point, new_collector = _point_and_collector(db, row, new)
    established_point, established_collector = _point_and_collector(db, row, established)
    return (
        f"{ACL_LABEL} = 1; {POINT_NEW} = {new_point}; {POINT_ESTABLISHED} = {established_point}; "
        f"{COLLECTOR_NEW} = {new_collector}; {COLLECTOR_ESTABLISHED} = {established_collector}; "
        f"{OBSERVED_BY} = {phase_of(row)}; "
    )


def _point_and_collector(db: Engine, row: ACL, sample: Sample | None) -> tuple[int, int]:
    """The ids of a sample's observation point and collector, each 0 if there is none. A label replaces the sample."""
    if row.label or sample is None:
        return row.label, 0
    collector = collector_of(db, sample)
    return sample.metadata, collector.id if collector else 0


def _log_related_flows(db: Engine, row: ACL, policy: Policy) -> Iterator[Flow]:
    """`log-related`: replies are allowed before ACLs are evaluated, so logging them needs a still higher priority."""
    allows = row.action in ("allow", "allow-related")
    if not (policy.is_stateful and allows and row.log and row.label and ACLOptions.log_related(row.options)):
        return
    stage = Stage.LS_OUT_ACL_EVAL if row.direction == "from-lport" else Stage.LS_IN_ACL_EVAL
    actions = f"{log(db, row)}{NETWORK_FUNCTION} = ct_label.nf; {ACL_ALLOW} = 1; {NEXT}"
    for state in ("ct.est && !ct.rel && ct.rpl", "!ct.est && ct.rel && !ct.new"):
        match = f"{state} && ct_mark.blocked == 0 && ct_label.label == {row.label}"
        yield Flow(stage, 65533, match, actions, hint=row.uuid)


def log(db: Engine, row: ACL) -> str:
    """The ACL's `log` action; "" if it does not log."""
    if not row.log:
        return ""
    verdict = row.action if row.action in ("drop", "reject", "pass") else "allow"
    words = [f"severity={row.severity or 'info'}", f"verdict={verdict}"]
    if row.name is not None:
        words.insert(0, f"name={quoted(row.name)}")
    if row.meter is not None:
        words.append(f"meter={quoted(log_meter(db, row))}")
    return f"log({', '.join(words)}); "


def log_meter(db: Engine, row: ACL) -> str:
    """The name of the ACL's log meter. Each ACL has its own copy of a `fair` meter."""
    assert row.meter is not None
    meters = (db.get(Meter, ref) for ref in db.find(Meter, "name", row.meter))
    fair = any(meter is not None and meter.fair for meter in meters)
    return f"{row.meter}__{row.uuid}" if fair else row.meter
