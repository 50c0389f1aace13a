"""Samples of packets for ACLs: `sample_new` and `sample_est`."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.chassis_features import SAMPLE_REGISTERS, everywhere
from pyovn.northd.flow import Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import COLLECTOR_NEW, OBSERVED_BY, POINT_NEW
from pyovn.northd.switch.acl_policy import TO_LPORT, Policy, phase_of
from pyovn.query import Engine
from pyovn.schemas.nb import ACL, Sample, SampleCollector, SamplingApp

SAMPLE = (Stage.LS_IN_ACL_SAMPLE, Stage.LS_IN_ACL_AFTER_LB_SAMPLE, Stage.LS_OUT_ACL_SAMPLE)
ESTABLISHED = "flags.pkt_sampled == 0 && ip && ct.trk && (ct.est || ct.rel) && "


def collector_of(db: Engine, sample: Sample) -> SampleCollector | None:
    """A sample's collector if it has exactly one, because registers have room for one collector id; else None."""
    return db.get(SampleCollector, sample.collectors[0]) if len(sample.collectors) == 1 else None


def sample_flows(db: Engine, row: ACL, policy: Policy) -> Iterator[Flow]:
    """Sample flows of an ACL on its switch."""
    new = db.get(Sample, row.sample_new or "")
    established = db.get(Sample, row.sample_est or "")
    tracked = policy.stateful_acls and row.action != "allow-stateless"
    if new is None and not (policy.stateful_acls and established and row.action == "allow-related"):
        return
    if new is not None:
        yield from _new_connection_flows(db, row, new, tracked)
    if established is not None and tracked:
        yield from _established_flows(db, row, established)


def _new_connection_flows(db: Engine, row: ACL, sample: Sample, tracked: bool) -> Iterator[Flow]:
    """The sample flow for the first packet of a connection, or for every packet without conntrack."""
    phase = phase_of(row)
    if not tracked:
        state = "ip"
    elif phase is TO_LPORT:
        # Also match untracked packets, because `ct_state` is cleared for ports that do not use conntrack.
        state = "ip && (ct.new || !ct.trk)"
    else:
        state = "ip && ct.new"

    collector = collector_of(db, sample) if everywhere(db, SAMPLE_REGISTERS) else None
    if collector is None:
        match = f"{state} && {POINT_NEW} == {row.label or sample.metadata}"
        yield Flow(SAMPLE[phase], 1100, match, _sample_actions(db, row, sample, "acl-new"))
    else:
        match = f"{state} && {COLLECTOR_NEW} == {collector.id} && {OBSERVED_BY} == {phase}"
        actions = f"flags.pkt_sampled = 1; {_sample_action(collector, _domain(db, 'acl-new'), POINT_NEW)} next;"
        yield Flow(SAMPLE[phase], 1000 if tracked else 900, match, actions)


def _established_flows(db: Engine, row: ACL, sample: Sample) -> Iterator[Flow]:
    """Sample flows for established connections; replies are sampled in the opposite pipeline."""
    phase = phase_of(row)
    reply_stage = Stage.LS_IN_ACL_SAMPLE if phase is TO_LPORT else Stage.LS_OUT_ACL_SAMPLE
    collector = collector_of(db, sample) if everywhere(db, SAMPLE_REGISTERS) else None
    if collector is None:
        label = f"ct_label.obs_point_id == {row.label or sample.metadata} && ct_label.obs_unused == 0"
        actions = _sample_actions(db, row, sample, "acl-est")
        yield Flow(SAMPLE[phase], 1200, f"{ESTABLISHED}!ct.rpl && {label}", actions)
        yield Flow(reply_stage, 1200, f"{ESTABLISHED}ct.rpl && {label}", actions)
        return

    state = f"{ESTABLISHED}ct_label.obs_unused == 0 && "
    actions = (
        f"flags.pkt_sampled = 1; {_sample_action(collector, _domain(db, 'acl-est'), 'ct_label.obs_point_id')} next;"
    )
    has_collector = f"ct_mark.obs_collector_id == {collector.id}"
    yield Flow(SAMPLE[phase], 1000, f"{state}!ct.rpl && {has_collector} && ct_mark.obs_stage == {phase}", actions)
    yield Flow(reply_stage, 1000, f"{state}ct.rpl && {has_collector}", actions)


def _sample_actions(db: Engine, row: ACL, sample: Sample, app: str) -> str:
    """The actions that send a sample to all of its collectors; empty without a Sampling_App of the type `app`."""
    domain = _domain(db, app)
    if not domain:
        return ""
    if row.label:
        domain = 0
    point = str(row.label or sample.metadata)
    collectors = (db.get(SampleCollector, ref) for ref in sample.collectors)
    actions = "".join(_sample_action(collector, domain, point) for collector in collectors if collector is not None)
    mark = "flags.pkt_sampled = 1; " if actions else ""
    return f"{mark}{actions} next;"


def _sample_action(collector: SampleCollector, domain: int, point: str) -> str:
    target = f"collector_set={collector.set_id},obs_domain={domain},obs_point={point}"
    return f"sample(probability={collector.probability},{target});"


def _domain(db: Engine, app: str) -> int:
    """The observation domain of a Sampling_App; 0 if there is none."""
    apps = (db.get(SamplingApp, ref) for ref in db.find(SamplingApp, "type", app))
    return next((row.id for row in apps if row is not None), 0)
