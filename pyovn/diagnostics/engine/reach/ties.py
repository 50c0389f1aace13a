"""Finds the flows that have the same priority as a matching flow and would treat its packets differently.

OVN leaves it undefined which of two such flows applies. On a host, it depends on the order in which they were
installed. For example, one ACL allows `tcp` and another drops `ip4.src == 10.0.1.2`, both at the priority 1000. The TCP
packets from 10.0.1.2 are a tie.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import NamedTuple

from pyovn.diagnostics.engine.reach.conjuncts import KEPT
from pyovn.diagnostics.engine.reach.flow_index import required_part
from pyovn.diagnostics.engine.reach.space import Box
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.diagnostics.model.network.stages import decides_to_drop
from pyovn.logical.actions.environment import Action
from pyovn.logical.actions.fields import Load
from pyovn.logical.actions.flow import Mirror
from pyovn.logical.actions.services import Log
from pyovn.logical.actions.telemetry import Sample, SetMeter, SetQueue
from pyovn.logical.uses import action_uses, field_named
from pyovn.northd import registers
from pyovn.schemas import sb

_OBSERVING = (Log, Sample, Mirror, SetQueue, SetMeter)
"""The actions that only record, copy or pace a packet."""
_OF_CONNECTION = (
    *(registers.COMMIT_WANTED, registers.ACL_STATELESS, registers.ACL_LABEL, registers.ACL_ID, registers.ACL_PERSIST),
    *(
        registers.OBSERVED_BY,
        registers.POINT_NEW,
        registers.POINT_ESTABLISHED,
        registers.COLLECTOR_NEW,
        registers.COLLECTOR_ESTABLISHED,
    ),
)
"""The registers in which ACLs that allow a packet note how to track and sample its connection."""
_OF_NETWORK_FUNCTION = (registers.NETWORK_FUNCTION, registers.NETWORK_FUNCTION_ID, registers.IS_REQUEST)
"""A path through a network function has a doubt of its own."""
_OWN_ADDRESS = (registers.SOURCE_IPV4, registers.SOURCE_IPV6, "reg1", "flags.network_id")
"""The router's address on the next hop's network, of which a port may have several. Earlier releases keep
it in `reg1`.
"""
_IGNORED_FIELDS = frozenset(map(field_named, (*_OF_CONNECTION, *_OF_NETWORK_FUNCTION, *_OWN_ADDRESS, "ip.dscp")))
_EQUALITY = re.compile(r'(?:^|&& |\()([\w.\[\]]+) == ("[^"]*"|\d[\d.]*|[0-9a-f]*:[0-9a-f:]*)(/\d+)?(?= &&|\)|$)')
"""Only an index for speed: the flows that it does not tell apart are compared through the parser."""


class Tie(NamedTuple):
    """Packets that match two flows of the same priority, which disagree."""

    datapath: Datapath
    flow: sb.LogicalFlow
    rival: sb.LogicalFlow
    boxes: list[Box]


@lru_cache(maxsize=KEPT)
def decision_of(actions: str) -> tuple[Action, ...]:
    """A flow's actions, without those that are known not to affect where a packet goes.

    Empty if the flow drops or rejects it.
    """
    if decides_to_drop(actions):
        return ()
    return tuple(filter(_may_matter, action_uses(actions).actions))


def _may_matter(action: Action) -> bool:
    if isinstance(action, Load):
        return action.target not in _IGNORED_FIELDS
    return not isinstance(action, _OBSERVING)


def _disagree(actions: str, others: str) -> bool:
    return actions != others and decision_of(actions) != decision_of(others)


@lru_cache(maxsize=KEPT)
def _equalities(match: str) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """The fields for which a match requires one value, each with its prefix length, and those values.

    `ip4.dst == 10.0.0.0/8 && tcp.dst == 80` gives `("ip4.dst/8", "tcp.dst")` and `("10.0.0.0", "80")`.
    """
    found = _EQUALITY.findall(required_part(match))
    return tuple(field + length for field, _, length in found), tuple(value for _, value, _ in found)


class Rivals:
    """The flows of one table and priority.

    They are indexed by the values that they require, because most exclude each other.
    """

    def __init__(self, flows: list[sb.LogicalFlow]) -> None:
        self._filed: dict[tuple[str, ...], dict[tuple[str, ...], list[sb.LogicalFlow]]] = {}
        if len({flow.actions for flow in flows}) > 1:
            for flow in flows:
                if "^" not in flow.match:
                    fields, values = _equalities(flow.match)
                    self._filed.setdefault(fields, {}).setdefault(values, []).append(flow)

    def of(self, flow: sb.LogicalFlow) -> Iterator[sb.LogicalFlow]:
        """The flows that disagree with this one and may match some of its packets."""
        has_template_variable = "^" in flow.match
        if not self._filed or has_template_variable:
            return
        required = dict(zip(*_equalities(flow.match)))
        for fields, by_values in self._filed.items():
            # A field for which this flow allows any value is empty.
            wanted = tuple(required.get(field, "") for field in fields)
            if all(wanted):
                fitting = [wanted]
            else:
                fitting = [values for values in by_values if _fits(wanted, values)]
            for values in fitting:
                yield from (rival for rival in by_values.get(values, ()) if _disagree(flow.actions, rival.actions))


def _fits(wanted: tuple[str, ...], values: tuple[str, ...]) -> bool:
    return all(not one or one == other for one, other in zip(wanted, values))
