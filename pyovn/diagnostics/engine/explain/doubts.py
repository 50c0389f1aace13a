"""Collects the reasons why real packets may not do what the engine has computed.

The engine follows a packet through the logical flows, and always gets a result. But sometimes the flows do not decide:
OVN leaves the outcome open, or it depends on something that no database shows. A confident answer would then be a
guess. So each finished path, a `Journey`, is examined for such places, and each place gives a doubt.

For example, two ACLs of priority 500 match a packet from vm1 to port 22, and one allows it while the other drops it.
The engine takes one of them, and reports a drop. `undefined_outcomes` finds the tie in the journey, and yields a
`Fault` with that packet and the fate `UNKNOWN`. `verdict.py` then turns the *no* into *unknown*.

Invariant: a doubt never changes a path, and names only the packets that it concerns. A journey can stand for many
packets, and the others keep their certain verdict.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.engine.explain.missing_facts import bypassing_ovn, missing_facts
from pyovn.diagnostics.engine.reach.exchange import Journey
from pyovn.diagnostics.engine.twin.features import unmodelled
from pyovn.diagnostics.engine.undecided.gateway_ports import doubtful_router_ports
from pyovn.diagnostics.engine.undecided.physical_neighbors import doubtful_neighbors
from pyovn.diagnostics.engine.undecided.undefined import undefined_outcomes
from pyovn.diagnostics.model.network.view import ReadNetwork


def reasons_to_doubt(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The doubts about a path. One that concerns none of its packets is left out."""
    finders = (
        undefined_outcomes,  # Two rows claim the packet, and OVN may follow either.
        doubtful_router_ports,  # A router port's settings make the logical flows unreliable.
        bypassing_ovn,  # The packet may take a way outside OVN.
        missing_facts,  # The outcome depends on a guest or a physical router that is not described.
        doubtful_neighbors,  # Nothing shows that a neighbor on a physical network takes the packet.
        unmodelled,  # The engine lacks a feature, so a copy of the hosts has to decide.
    )
    for find in finders:
        yield from (doubt for doubt in find(network, journey) if doubt.packets)
