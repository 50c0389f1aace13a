"""The reasons why the engine's result for a path may not hold."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.engine.explain.missing_facts import bypassing_ovn, missing_facts
from pyovn.diagnostics.engine.reach.exchange import Journey
from pyovn.diagnostics.engine.twin.features import unmodelled
from pyovn.diagnostics.engine.undecided.gateway_ports import doubtful_router_ports
from pyovn.diagnostics.engine.undecided.undefined import undefined_outcomes
from pyovn.diagnostics.model.network.view import ReadNetwork


def reasons_to_doubt(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The outcome is undefined, is decided outside, needs a missing fact, or needs a feature that the engine does not
    model.
    """
    for find in (undefined_outcomes, doubtful_router_ports, bypassing_ovn, missing_facts, unmodelled):
        yield from (each for each in find(network, journey) if each.packets)
