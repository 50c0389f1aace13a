"""Sampling of dropped packets (`debug_drop_collector_set`): every drop flow gets a `sample` action whose observation
point is the flow's cookie.
"""

from __future__ import annotations

from pyovn.core.number import whole_number
from pyovn.northd.flow import DROP, Flow
from pyovn.northd.global_options import global_option
from pyovn.query import Engine, query
from pyovn.schemas.nb import SamplingApp
from pyovn.schemas.nb_settings import GlobalOptions

SAY_DROP = "/* drop */"
MAX_DOMAIN = 254


@query
def sampling(db: Engine) -> str:
    """The sample action for drops; empty if they are not sampled."""
    option = GlobalOptions.debug_drop_collector_set
    collector = option({option: global_option(db, option)})
    domain = domain_of(db)
    if not collector or domain > MAX_DOMAIN:
        return ""
    return f"sample(probability=65535,collector_set={collector},obs_domain={domain},obs_point=$cookie); "


def domain_of(db: Engine) -> int:
    """The observation domain ID for drop samples: the ID of the `drop` Sampling_App, or else `debug_drop_domain_id`."""
    for ref in db.find(SamplingApp, "type", "drop"):
        row = db.get(SamplingApp, ref)
        if row is not None:
            return row.id
    return whole_number(global_option(db, GlobalOptions.debug_drop_domain_id))


def drop_actions(db: Engine) -> str:
    """The suffix for an action list that ends in a drop: the sample action, if any, and `SAY_DROP`."""
    return sampling(db) + SAY_DROP


def sampled(db: Engine, flow: Flow) -> Flow:
    """Add the sample action to a flow whose only action is `drop`, if drops are sampled."""
    return flow._replace(actions=drop_actions(db)) if flow.actions == DROP and sampling(db) else flow
