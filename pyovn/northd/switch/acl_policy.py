"""Finds the ACLs of each switch, and the pipeline features (*traits*) that they need, such as conntrack or a tier.

The switch's other flows depend on these features and not on the ACLs themselves, so adding an ACL that needs no new
feature does not recompute those flows.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum
from typing import NamedTuple

from pyovn.northd.load_balancers import has_vips
from pyovn.northd.pipeline import Stage
from pyovn.northd.places import FlowScope, FlowTarget, Member
from pyovn.northd.port_groups import GROUPS_ON_SWITCHES
from pyovn.northd.topology import switches_with
from pyovn.query import Engine, each, index, query
from pyovn.schemas.nb import ACL, LogicalSwitch, PortGroup
from pyovn.schemas.nb_settings import ACLOptions


class Phase(IntEnum):
    """The three points at which a switch evaluates ACLs. Flows store these numbers in `ct_mark.obs_stage`."""

    FROM_LPORT = 0
    AFTER_LB = 1
    TO_LPORT = 2


FROM_LPORT, AFTER_LB, TO_LPORT = Phase

EVAL = (Stage.LS_IN_ACL_EVAL, Stage.LS_IN_ACL_AFTER_LB_EVAL, Stage.LS_OUT_ACL_EVAL)
"""The stage that evaluates the ACLs of each `Phase`."""


class Applied(NamedTuple):
    """An ACL's UUID and where it applies: on one switch, or on a `FlowScope` of switches with the same `Policy`."""

    acl: str
    where: FlowTarget


def phase_of(row: ACL) -> Phase:
    if row.direction == "to-lport":
        return TO_LPORT
    return AFTER_LB if ACLOptions.apply_after_lb(row.options) else FROM_LPORT


STATEFUL = "stateful"
TIER = "tier"

Trait = tuple[str, int, int]
"""A feature that an ACL needs from its switch, as (kind, `Phase`, tier).

The kind is `STATEFUL`, `TIER`, or the UUID of a network function group.
"""


def _traits(row: ACL) -> Iterator[Trait]:
    # Yield the tier of every ACL, so that `Policy.has_acls` is true for every switch with an ACL.
    yield TIER, phase_of(row), row.tier
    if row.action == "allow-related":
        yield STATEFUL, 0, 0
    if row.network_function_group is not None:
        yield row.network_function_group, phase_of(row), 0


def _traits_of_holders(db: Engine, ref: str) -> Iterator[tuple[str, Trait]]:
    row = db.get(ACL, ref)
    if row is None:
        return
    holders = db.referrers(LogicalSwitch, "acls", ref) + db.referrers(PortGroup, "acls", ref)
    for holder in holders:
        for trait in _traits(row):
            yield holder, trait


_TRAITS_OF_HOLDERS = index((ACL, _traits_of_holders))
"""The traits of the ACLs that a switch or port group lists itself, by its UUID."""


def _traits_of_switch(db: Engine, ref: str) -> Iterator[tuple[str, Trait]]:
    return ((ref, trait) for trait in _TRAITS_OF_HOLDERS(db, ref))


def _traits_by_group(db: Engine, pair: tuple[str, str]) -> Iterator[tuple[str, Trait]]:
    group, switch = pair
    return ((switch, trait) for trait in _TRAITS_OF_HOLDERS(db, group))


TRAITS = index((LogicalSwitch, _traits_of_switch), (GROUPS_ON_SWITCHES, _traits_by_group))
"""The traits of all ACLs on a switch, including those of its port groups, by the switch's UUID."""


def redirections(db: Engine, switch: str) -> Iterator[tuple[str, bool]]:
    """Yields (network function group UUID, is ingress) for each group that a switch's ACLs redirect to."""
    groups = []
    for kind, phase, _ in TRAITS(db, switch):
        if kind not in (STATEFUL, TIER):
            is_ingress = phase != TO_LPORT
            groups.append((kind, is_ingress))
    yield from dict.fromkeys(groups)


class Policy(NamedTuple):
    """The features that a switch's ACLs and load balancers need in its pipeline."""

    has_acls: bool
    stateful_acls: bool
    """Some ACL is `allow-related`, so connections are tracked."""
    has_vips: bool
    tiers: tuple[int, int, int]
    """The highest tier in use, for each `Phase`."""

    @property
    def is_stateful(self) -> bool:
        """Connections are tracked, for ACLs or load balancers."""
        return self.stateful_acls or self.has_vips


@query
def policy_of(db: Engine, switch: str) -> Policy:
    traits = TRAITS(db, switch)
    tiers = [0, 0, 0]
    for kind, phase, tier in traits:
        if kind == TIER:
            tiers[phase] = max(tiers[phase], tier)
    return Policy(
        has_acls=bool(traits),
        stateful_acls=(STATEFUL, 0, 0) in traits,
        has_vips=has_vips(db, switch),
        tiers=(tiers[FROM_LPORT], tiers[AFTER_LB], tiers[TO_LPORT]),
    )


def member_by_group(db: Engine, pair: tuple[str, str]) -> Iterator[Member]:
    """For a (port group, switch) pair, the switch's membership in the `FlowScope` of the group's ACLs."""
    group, switch = pair
    if _TRAITS_OF_HOLDERS(db, group):
        yield Member(FlowScope(group, policy_of(db, switch)), switch)


def _scope_by_group(db: Engine, pair: tuple[str, str]) -> Iterator[tuple[str, FlowScope]]:
    group, _ = pair
    return ((group, scope) for scope, _ in member_by_group(db, pair))


_SCOPES = index((GROUPS_ON_SWITCHES, _scope_by_group))


def _applied(db: Engine, ref: str) -> Iterator[Applied]:
    for switch in switches_with(db, "acls", ref):
        yield Applied(ref, switch)
    for group in db.referrers(PortGroup, "acls", ref):
        yield from (Applied(ref, scope) for scope in _SCOPES(db, group))


APPLIED = each((ACL, _applied))
"""Every ACL, paired with each switch or scope where it applies."""


def policy_at(db: Engine, where: FlowTarget) -> Policy:
    """The `Policy` of a switch or of a `FlowScope`."""
    if not isinstance(where, FlowScope):
        return policy_of(db, where)
    assert isinstance(where.traits, Policy)
    return where.traits
