"""Finds the ACLs that apply to each switch, and the pipeline features (*traits*) that they need, such as conntrack or a
tier.

The switch's other flows depend on these features and not on the ACLs themselves, so adding an ACL that needs no new
feature does not recompute those flows.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.load_balancers import has_vips
from pyovn.northd.pipeline import Stage
from pyovn.northd.places import FlowScope, FlowTarget, Member
from pyovn.northd.port_groups import GROUPS_ON_SWITCHES
from pyovn.northd.topology import switches_with
from pyovn.query import Engine, each, index, query
from pyovn.schemas.nb import ACL, LogicalSwitch, PortGroup
from pyovn.schemas.nb_settings import ACLOptions

EVAL = (Stage.LS_IN_ACL_EVAL, Stage.LS_IN_ACL_AFTER_LB_EVAL, Stage.LS_OUT_ACL_EVAL)
"""The stages that evaluate ACLs: `from-lport`, `from-lport` after load balancing, `to-lport`."""


class Applied(NamedTuple):
    """An ACL's UUID and where the ACL applies: on one switch, or on a `FlowScope` of switches that have the same
    `Policy`.
    """

    acl: str
    where: FlowTarget


def place_of(row: ACL) -> int:
    """The position in `EVAL` of the stage that evaluates an ACL."""
    if row.direction == "to-lport":
        return 2
    return 1 if ACLOptions.apply_after_lb(row.options) else 0


STATEFUL = "stateful"
TIER = "tier"

Trait = tuple[str, int, int]
"""A feature that an ACL needs from its switch, as (kind, index in `EVAL`, tier).

The kind is `STATEFUL`, `TIER`, or the UUID of a network function group.
"""


def _traits(row: ACL) -> Iterator[Trait]:
    # Yield the tier of every ACL, so that `Policy.has_acls` is true for every switch with an ACL.
    yield TIER, place_of(row), row.tier
    if row.action == "allow-related":
        yield STATEFUL, 0, 0
    if row.network_function_group is not None:
        yield row.network_function_group, place_of(row), 0


def _traits_of_holders(db: Engine, ref: str) -> Iterator[tuple[str, Trait]]:
    row = db.get(ACL, ref)
    for holder in (*db.referrers(LogicalSwitch, "acls", ref), *db.referrers(PortGroup, "acls", ref)) if row else ():
        yield from ((holder, trait) for trait in _traits(row)) if row else ()


_TRAITS_OF_HOLDERS = index((ACL, _traits_of_holders))
"""The pipeline features (`Trait`) that the ACLs attached directly to a switch or port group need, by the UUID of that
switch or port group.
"""


def _traits_of_switch(db: Engine, ref: str) -> Iterator[tuple[str, Trait]]:
    return ((ref, trait) for trait in _TRAITS_OF_HOLDERS(db, ref))


def _traits_by_group(db: Engine, pair: tuple[str, str]) -> Iterator[tuple[str, Trait]]:
    group, switch = pair
    return ((switch, trait) for trait in _TRAITS_OF_HOLDERS(db, group))


TRAITS = index((LogicalSwitch, _traits_of_switch), (GROUPS_ON_SWITCHES, _traits_by_group))
"""The pipeline features (`Trait`) that all ACLs on a switch need, including the ACLs of its port groups, by switch
UUID.
"""


def redirections(db: Engine, switch: str) -> Iterator[tuple[str, bool]]:
    """Yields (network function group UUID, is ingress) for each group that a switch's ACLs redirect to."""
    traits = TRAITS(db, switch)
    yield from dict.fromkeys(
        (kind, EVAL[place].pipeline == "ingress") for kind, place, _ in traits if kind not in (STATEFUL, TIER)
    )


class Policy(NamedTuple):
    """The features that a switch's ACLs and load balancers need in its pipeline."""

    has_acls: bool
    stateful_acls: bool
    """Some ACL is `allow-related`, so connections are tracked."""
    has_vips: bool
    tiers: tuple[int, int, int]
    """The highest tier in use, for each stage in `EVAL`."""

    @property
    def is_stateful(self) -> bool:
        """Connections are tracked, for ACLs or load balancers."""
        return self.stateful_acls or self.has_vips


@query
def policy(db: Engine, switch: str) -> Policy:
    traits = TRAITS(db, switch)
    tiers = [0, 0, 0]
    for kind, place, tier in traits:
        if kind == TIER:
            tiers[place] = max(tiers[place], tier)
    return Policy(bool(traits), (STATEFUL, 0, 0) in traits, has_vips(db, switch), (tiers[0], tiers[1], tiers[2]))


def member_by_group(db: Engine, pair: tuple[str, str]) -> Iterator[Member]:
    """For a (port group, switch) pair, yields the switch's membership in the `FlowScope` that gets the flows of the
    group's ACLs.
    """
    group, switch = pair
    if _TRAITS_OF_HOLDERS(db, group):
        yield Member(FlowScope(group, policy(db, switch)), switch)


def _place_by_group(db: Engine, pair: tuple[str, str]) -> Iterator[tuple[str, FlowScope]]:
    return ((pair[0], place) for place, _ in member_by_group(db, pair))


_PLACES = index((GROUPS_ON_SWITCHES, _place_by_group))


def _applied(db: Engine, ref: str) -> Iterator[Applied]:
    for switch in switches_with(db, "acls", ref):
        yield Applied(ref, switch)
    for group in db.referrers(PortGroup, "acls", ref):
        yield from (Applied(ref, place) for place in _PLACES(db, group))


APPLIED = each((ACL, _applied))
"""Every ACL, paired with each switch or scope where it applies."""


def policy_at(db: Engine, where: FlowTarget) -> Policy:
    """The `Policy` of a switch or of a `FlowScope`."""
    if not isinstance(where, FlowScope):
        return policy(db, where)
    assert isinstance(where.traits, Policy)
    return where.traits
