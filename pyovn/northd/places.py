"""The targets of flows: one switch or router, or a set of them that share a flow, which is then generated only once."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator
from itertools import repeat
from typing import NamedTuple

from pyovn.northd.flow import Flow


class FlowScope(NamedTuple):
    """A set of switches or routers that get the same flows, for example because they share a load balancer or an ACL's
    port group.

    The scope is only a key; `Member` values say which switches or routers belong to it.
    """

    via: str
    """The UUID of the load balancer, load balancer group or port group that the members share. Without such a row, the
    name of the function that computes `traits`.
    """
    traits: Hashable
    """The properties of the members that the flows depend on, as a tuple."""


class Member(NamedTuple):
    """A switch or router as a member of a `FlowScope`."""

    place: FlowScope
    datapath: str


FlowTarget = str | FlowScope
"""The uuid of a switch or router, or a `FlowScope`."""


class Placed(NamedTuple):
    """A flow and the switches or routers that it applies to."""

    where: FlowTarget
    flow: Flow


def all_placed(where: FlowTarget, flows: Iterable[Flow]) -> Iterator[Placed]:
    """Pair each flow with `where`. This is twice as fast as calling `Placed` for each flow."""
    return map(tuple.__new__, repeat(Placed), zip(repeat(where), flows))
