"""Finds the packets that meet something which pyovn does not understand: a logical flow that does not parse, a column,
option or value of a newer release, or a patch of a fork. The engine follows them as if it were absent, so their fate is
not known. The same holds for a northbound row that the flows do not reflect.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fate, Fault, Row, doubt
from pyovn.diagnostics.engine.comparison.on_path import out_of_step, out_of_step_ahead
from pyovn.diagnostics.engine.reach.flows import lets_pass
from pyovn.diagnostics.engine.reach.matches import is_unreadable
from pyovn.diagnostics.engine.reach.walk import Unparsed, WalkContext, unpatched_origin
from pyovn.diagnostics.engine.undecided.newer_rows import newer_rows
from pyovn.diagnostics.model.database.fetch import elements
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import place
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import FlowIds

_WITH_MATCHES = (nb.ACL, nb.LogicalRouterPolicy, nb.QoS, nb.NAT, nb.MirrorRule)


def not_understood(context: WalkContext) -> Iterator[Fault]:
    """The evidence for all packets that have been followed with this context."""
    by_flow: dict[tuple[str, str], list[Unparsed]] = {}
    for each in context.unparsed:
        by_flow.setdefault((each.datapath.uuid, each.flow.uuid), []).append(each)
    for met in by_flow.values():
        yield from _unparsed(context.network, met)
    if context.network.newer_release:
        yield from newer_rows(context.network, context.visits or {})
    if unpatched_origin(context.network):
        from pyovn.diagnostics.engine.undecided.patched_features import patched_features

        yield from patched_features(context.network, context.visits or {})
    yield from out_of_step(context)
    # The answer for one traced packet looks ahead only if the packet is lost.
    if not context.tracing:
        yield from out_of_step_ahead(context)


def _unparsed(network: ReadNetwork, met: list[Unparsed]) -> Iterator[Fault]:
    """The evidence for one flow of one datapath."""
    datapath, flow, _ = met[0]
    for stored in network.southbound.where(sb.LogicalFlow, "_uuid", flow.uuid, columns="match actions external_ids"):
        if not network.newer_release and _is_users_mistake(network, stored):
            continue
        column, text = ("match", flow.match) if is_unreadable(flow.match) else ("actions", flow.actions)
        stage = FlowIds.stage_name(stored.external_ids) or f"{flow.pipeline} table {flow.table_id}"
        sentence = f"pyovn cannot parse the {column} of a logical flow in {stage} of {place(datapath)}: {text}"
        only_drops = column == "match" and not lets_pass(flow.actions)
        packets = (box for each in met for box in each.boxes)
        row = Row("Logical_Flow", stage, column, flow.uuid)
        yield doubt(sentence, packets, fate=Fate.AT_RISK if only_drops else Fate.UNKNOWN, row=row)


def _is_users_mistake(network: ReadNetwork, flow: sb.LogicalFlow) -> bool:
    """Whether a flow fails to parse because of a template variable, or of a match that a user has written.

    The ovn-controller of a release that pyovn knows ignores it too.
    """
    return "^" in flow.match or "^" in flow.actions or any(match in flow.match for match in _mistaken_matches(network))


@remembered
def _mistaken_matches(network: ReadNetwork) -> list[str]:
    matches = {
        elements(row, "match")[0] for table in _WITH_MATCHES for row in network.northbound.where(table, columns="match")
    }
    return [match for match in matches if match and is_unreadable(match)]
