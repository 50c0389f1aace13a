"""Where a flow applies: to one switch or router, or to several that need the same flow, for which it is made once."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator
from itertools import repeat
from typing import NamedTuple

from pyovn.northd.flow import Flow


class FlowScope(NamedTuple):
    """Switches or routers with the same traits, which may share a load balancer, group or ACL; the members are listed elsewhere."""

    via: str
    """The uuid of what they share: a load balancer, a group of them, a port group. Otherwise the kind of their traits."""
    traits: Hashable
    """The properties of the members that the flows depend on, as a tuple."""


class Member(NamedTuple):
    """A switch or router in a place."""

    place: FlowScope
    datapath: str


Somewhere = str | FlowScope
"""A switch or router by its uuid, or a place."""


class Placed(NamedTuple):
    """A flow and the switches or routers that it applies to."""

    where: Somewhere
    flow: Flow


def all_placed(where: Somewhere, flows: Iterable[Flow]) -> Iterator[Placed]:
    """Flows in one place, in half the time of making each `Placed`."""
    return map(tuple.__new__, repeat(Placed), zip(repeat(where), flows))
