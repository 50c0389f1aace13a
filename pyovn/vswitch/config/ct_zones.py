"""Applies the database's settings of conntrack zones: connection limits and timeout policies."""

from __future__ import annotations

from pyovn.ovsdb.store import Store
from pyovn.schemas.vswitch import CTTimeoutPolicy, CTZone, OpenvSwitch
from pyovn.schemas.vswitch import Datapath as DatapathRow
from pyovn.vswitch.conntrack.entry import SILENCE_S, Conntrack


def configure(tracker: Conntrack, store: Store) -> None:
    """Apply the limits and policies; limits set by management commands in other zones stay."""
    rows, zones, policies = store.rows(DatapathRow), store.rows(CTZone), store.rows(CTTimeoutPolicy)
    datapaths = [rows[uuid] for top in store.rows(OpenvSwitch).values() for uuid in top.datapaths.values() if uuid in rows]
    wanted = {number: zones[uuid] for row in datapaths for number, uuid in row.ct_zones.items() if uuid in zones}
    limits = {number: zone.limit for number, zone in wanted.items() if zone.limit is not None}
    tracker.policies = {
        number: SILENCE_S | {kind: float(value) for kind, value in policies[zone.timeout_policy].timeouts.items()}
        for number, zone in wanted.items()
        if zone.timeout_policy is not None and zone.timeout_policy in policies
    }
    default = next((row.ct_zone_default_limit for row in datapaths if row.ct_zone_default_limit is not None), None)
    for number in tracker.limited_by_database:
        tracker.limits.pop(number, None)
    tracker.limited_by_database = frozenset(limits)
    tracker.limits |= limits
    if default is not None:
        tracker.default_limit = default
