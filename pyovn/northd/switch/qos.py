"""QoS rules: marks (DSCP, `pkt.mark`) and meters."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import NEXT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.rule_matches import rule_match
from pyovn.northd.topology import switches_with
from pyovn.query import Engine
from pyovn.schemas.nb import QoS

MAX_DSCP = 63
"""DSCP has six bits (RFC 2474)."""


def rule(db: Engine, ref: str) -> Iterator[tuple[str, Flow]]:
    """Yields (switch UUID, flow) for each switch that has the QoS rule."""
    row = db.get(QoS, ref)
    if row is None:
        return
    stage = Stage.LS_IN_QOS if row.direction == "from-lport" else Stage.LS_OUT_QOS
    flow = Flow(stage, row.priority, row.match, _meter(row) + _marks(row) + NEXT, hint=ref)
    flow = rule_match(db, row).applied_to(flow)
    for switch in switches_with(db, "qos_rules", ref):
        yield switch, flow


def _meter(row: QoS) -> str:
    rate = row.bandwidth.get("rate")
    burst = row.bandwidth.get("burst")
    if not rate:
        return ""
    return f"set_meter({rate}, {burst}); " if burst else f"set_meter({rate}); "


def _marks(row: QoS) -> str:
    dscp = row.action.get("dscp")
    mark = row.action.get("mark")
    actions = ""
    if dscp is not None and dscp <= MAX_DSCP:
        actions += f"ip.dscp = {dscp}; "
    if mark is not None:
        actions += f"pkt.mark = {mark}; "
    return actions
