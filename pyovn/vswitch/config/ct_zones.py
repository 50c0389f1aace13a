"""Applies the database's settings of conntrack zones: connection limits and timeout policies."""

from __future__ import annotations

from pyovn.ovsdb.store import Store
from pyovn.schemas.vswitch import CTTimeoutPolicy, CTZone, OpenvSwitch
from pyovn.schemas.vswitch import Datapath as DatapathRow
from pyovn.vswitch.config.applied import AppliedConfig
from pyovn.vswitch.model.changes import invalidate_all


def configure(applied: AppliedConfig, store: Store) -> None:
    """Apply the conntrack limits and timeout policies that have changed.

    Limits set with ovs-appctl in other zones are kept.
    """
    rows = store.rows(DatapathRow)
    zones = store.rows(CTZone)
    policy_rows = store.rows(CTTimeoutPolicy)
    datapaths = [
        rows[uuid] for top in store.rows(OpenvSwitch).values() for uuid in top.datapaths.values() if uuid in rows
    ]
    wanted = {number: zones[uuid] for row in datapaths for number, uuid in row.ct_zones.items() if uuid in zones}
    limits: dict[int | None, int] = {number: zone.limit for number, zone in wanted.items() if zone.limit is not None}
    limits.update((None, row.ct_zone_default_limit) for row in datapaths if row.ct_zone_default_limit is not None)
    policies = {
        number: dict(policy_rows[zone.timeout_policy].timeouts.items())
        for number, zone in wanted.items()
        if zone.timeout_policy is not None and zone.timeout_policy in policy_rows
    }
    connections = applied.ofproto.datapath.connections
    for zone in applied.ct_limits | limits:
        if applied.ct_limits.get(zone) != limits.get(zone):
            connections.set_limit(zone, limits.get(zone))
    applied.ct_limits = limits
    if policies != applied.ct_timeouts:
        connections.set_timeouts(policies)
        invalidate_all(applied.ofproto.changes, removes=True)
        applied.ct_timeouts = dict(policies)
