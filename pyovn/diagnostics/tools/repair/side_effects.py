"""Describes the other traffic that a fix opens and closes, and decides whether the fix does harm."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from pyovn.core.listing import some_of
from pyovn.diagnostics.engine.explain.traffic_lines import TrafficLine
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, NEIGHBOR, owners
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.policy.difference import ChangeKind, TrafficChange

ALSO_RESTORES = "it also restores all other traffic that the logical network allows and the same fault stops"
"""Other traffic is compared without the hosts, so it shows no difference for a fault of a host or its
physical network.
"""
_OF_WORKING_TRAFFIC = (ChangeKind.LOST, ChangeKind.ONLY_SOMETIMES)
_LOSSES = (*_OF_WORKING_TRAFFIC, ChangeKind.LOST_ONE_WAY)
_QUALIFIERS = {
    ChangeKind.GAINED_ONE_WAY: "one way",
    ChangeKind.LOST_ONE_WAY: "one way",
    ChangeKind.GAINED_SOMETIMES: "sometimes",
    ChangeKind.ONLY_SOMETIMES: "sometimes",
}


class SideEffects(NamedTuple):
    """The lines `opens` and `closes` of an answer."""

    opens: tuple[str, ...]
    closes: tuple[str, ...]
    is_harmful: bool
    """Whether some of the closed traffic works now, with its replies."""


def side_effects(network: ReadNetwork, changes: Iterable[TrafficChange], max_names: int) -> SideEffects:
    """Describe some changes of traffic, without the unusual packets that no longer arrive."""
    opens = list[str]()
    closes = list[str]()
    is_harmful = False
    for each in changes:
        if each.change is not ChangeKind.LOST_UNUSUAL:
            (closes if each.change in _LOSSES else opens).append(_line(network, each, max_names))
            is_harmful |= each.change in _OF_WORKING_TRAFFIC
    return SideEffects(tuple(opens), tuple(closes), is_harmful)


def _line(network: ReadNetwork, change: TrafficChange, max_names: int) -> str:
    line = change.line
    details = [line.traffic]
    if change.change in _QUALIFIERS:
        details.append(_QUALIFIERS[change.change])
    if change.ipv6:
        details.append("IPv6")
    if line.how:
        details.append(_condition(network, line))
    return (
        f"{some_of(line.senders_briefly, max_names)} → {some_of(line.targets_briefly, max_names)}  {', '.join(details)}"
    )


def _condition(network: ReadNetwork, line: TrafficLine) -> str:
    """Describe the unusual packets of a line."""
    has_outsiders = not {INTERNET.key, NEIGHBOR.key}.isdisjoint(line.senders)
    # A sender outside may own any address that no VM has.
    if not line.source or (has_outsiders and not owners(network, line.source)):
        return f"for unusual packets, such as {line.how}"
    condition = f"if they forge a source address such as {line.source}; port security would prevent that"
    return f"{condition} for VMs" if has_outsiders else condition
