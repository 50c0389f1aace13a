"""Samples packets that physical flows drop (`debug_drop_collector_set`), like those dropped in the logical
pipelines.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.host.settings import integration_bridge
from pyovn.controller.network import network_option
from pyovn.core.number import whole_number
from pyovn.openflow.action import Actions, Sample
from pyovn.query import Engine, index, query
from pyovn.schemas import vswitch
from pyovn.schemas.sb_settings import GlobalOptions

ALWAYS = 0xFFFF
DOMAIN_SHIFT = 24
"""In an observation domain id, `debug_drop_domain_id` is stored above the 24 bits that hold the datapath's key."""


def _collector(db: Engine, ref: str) -> Iterator[tuple[tuple[str, int], str]]:
    row = db.get(vswitch.FlowSampleCollectorSet, ref)
    if row:
        yield (row.bridge, row.id), ref


COLLECTORS = index((vswitch.FlowSampleCollectorSet, _collector))
"""The Flow_Sample_Collector_Set rows of this host, by bridge and id."""


@query
def drop(db: Engine, table: int) -> Actions:
    """The actions for packets that `table` drops: a sample if a collector set is configured, otherwise none."""
    collector = whole_number(network_option(db, GlobalOptions.debug_drop_collector_set) or "", 0)
    bridge = integration_bridge(db)
    if not collector or bridge is None or not COLLECTORS(db, (bridge, collector)):
        return ()
    domain = whole_number(network_option(db, GlobalOptions.debug_drop_domain_id) or "", 0)
    return (Sample(ALWAYS, collector, domain << DOMAIN_SHIFT & 0xFFFFFFFF, table),)
