"""The reasons why the engine's result for a path may not hold."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.evidence import Evidence
from pyovn.diagnostics.checks.gateway_ports import doubtful_router_ports
from pyovn.diagnostics.checks.undefined import undefined_outcomes
from pyovn.diagnostics.explain.missing_facts import bypassing_ovn, missing_facts
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.reach.exchange import Journey
from pyovn.diagnostics.twin.features import unmodelled


def reasons_to_doubt(network: ReadNetwork, journey: Journey) -> Iterator[Evidence]:
    """The outcome is undefined, is decided outside, needs a missing fact, or needs a feature that the engine does not
    model.
    """
    for find in (undefined_outcomes, doubtful_router_ports, bypassing_ovn, missing_facts, unmodelled):
        yield from (each for each in find(network, journey) if each.packets)
