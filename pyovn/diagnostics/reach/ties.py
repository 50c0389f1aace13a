"""Finds the flows that have the same priority as a matching flow and would treat its packets differently.

OVN leaves it undefined which of two such flows applies. On a host, it depends on the order in which they were installed.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import NamedTuple

from pyovn.diagnostics.database.ports import Datapath
from pyovn.diagnostics.reach.conjuncts import KEPT
from pyovn.diagnostics.reach.flow_index import required_part
from pyovn.diagnostics.reach.flows import lets_pass
from pyovn.diagnostics.reach.space import Box
from pyovn.schemas import sb

_DECISION = re.compile(
    r'^ct_dnat|reg8\[16\] = 1|backends=[^;)]*|ip[46]\.dst ?= ?[^;]*|\b(?:xx)?reg0 = [^;]*|outport = "[^"]*"|reg8\[0\.\.15\] = [1-9]\d*'
    r"|(?<=ct_dnat\()[^)]+|(?<=ct_dnat_in_czone\()[^)]+"
)
"""Matches the actions that undo DNAT, record an ACL's permission, or choose a destination, a next hop, a port or an ECMP group."""
_EQUALITY = re.compile(r'(?:^|&& |\()([\w.\[\]]+) == ("[^"]*"|\d[\d.]*|[0-9a-f]*:[0-9a-f:]*)(/\d+)?(?= &&|\)|$)')


class Tie(NamedTuple):
    """Packets that match two flows of the same priority, which disagree."""

    datapath: Datapath
    flow: sb.LogicalFlow
    rival: sb.LogicalFlow
    boxes: list[Box]


@lru_cache(maxsize=KEPT)
def decision_of(actions: str) -> tuple[str, ...]:
    """The parts of a flow's actions that decide where a packet goes."""
    return tuple(_DECISION.findall(actions)) if lets_pass(actions) else ("drop",)


@lru_cache(maxsize=KEPT)
def _equalities(match: str) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """The fields for which a match requires one value, each with its prefix length, and those values."""
    found = _EQUALITY.findall(required_part(match))
    return tuple(field + length for field, _, length in found), tuple(value for _, value, _ in found)


class Rivals:
    """The flows of one table and priority. They are indexed by the values that they require, because most exclude each other."""

    def __init__(self, flows: list[sb.LogicalFlow]) -> None:
        self._filed: dict[tuple[str, ...], dict[tuple[str, ...], list[sb.LogicalFlow]]] = {}
        if len({decision_of(flow.actions) for flow in flows}) > 1:
            for flow in flows:
                if "^" not in flow.match:
                    fields, values = _equalities(flow.match)
                    self._filed.setdefault(fields, {}).setdefault(values, []).append(flow)

    def of(self, flow: sb.LogicalFlow) -> Iterator[sb.LogicalFlow]:
        """The flows that disagree with this one and may match some of its packets."""
        if not self._filed or "^" in flow.match:
            return
        required, decision = dict(zip(*_equalities(flow.match))), decision_of(flow.actions)
        for fields, by_values in self._filed.items():
            wanted = tuple(required.get(field, "") for field in fields)
            for values in (wanted,) if all(wanted) else by_values:
                if all(one in ("", other) for one, other in zip(wanted, values)):
                    yield from (rival for rival in by_values.get(values, ()) if decision_of(rival.actions) != decision)
