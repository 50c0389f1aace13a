"""Tracks changes, so that megaflows are invalidated exactly when something that they depend on changes.

Flows are grouped by the metadata they match, so that a change in one logical network does not affect megaflows of others.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Generic, TypeAlias, TypeVar

from pyovn.openflow.match import Match
from pyovn.packet import slot

Follower = TypeVar("Follower")

Dependency: TypeAlias = Hashable
"""The name of something that can change: a part of a table, a group, the ports of a bridge."""

MAX_NAMES = 20_000
"""If more dependencies than this have changed, all megaflows are checked again; followers are still notified."""

_ALL_METADATA = 0xFFFFFFFFFFFFFFFF


@dataclass(slots=True, eq=False)
class Changes(Generic[Follower]):
    """The time of the latest change of each dependency, counted in changes."""

    generation: int = 0
    last: dict[Dependency, int] = field(default_factory=dict)
    floor: int = 0
    """Older megaflows are invalid."""
    followers: dict[Dependency, set[Follower]] = field(default_factory=dict)
    """What must be notified immediately, because it cannot check `last` first."""
    invalidated: list[Follower] = field(default_factory=list)
    """Those of them that a change has affected."""


def invalidate(changes: Changes[Follower], what: Dependency) -> None:
    """Record a change of `what`."""
    changes.generation += 1
    changes.last[what] = changes.generation
    if changes.followers:
        changes.invalidated += changes.followers.pop(what, ())
    if len(changes.last) > MAX_NAMES:
        _forget_names(changes)


def _forget_names(changes: Changes[Follower]) -> None:
    changes.generation += 1
    changes.last.clear()
    changes.floor = changes.generation


def invalidate_all(changes: Changes[Follower]) -> None:
    """Record that everything may have changed."""
    _forget_names(changes)
    for followers in changes.followers.values():
        changes.invalidated += followers
    changes.followers.clear()


def follow(changes: Changes[Follower], dependencies: Iterable[Dependency], follower: Follower) -> None:
    """Strike `follower` as soon as one of `dependencies` changes."""
    for what in dependencies:
        changes.followers.setdefault(what, set()).add(follower)


def unfollow(changes: Changes[Follower], dependencies: Iterable[Dependency], follower: Follower) -> None:
    """Stop following changes for `follower`."""
    for what in dependencies:
        followers = changes.followers.get(what)
        if followers is not None:
            followers.discard(follower)
            if not followers:
                del changes.followers[what]


def holds(changes: Changes[Follower], dependencies: Iterable[Dependency], generation: int) -> bool:
    """Whether none of `dependencies` has changed since `generation`."""
    last = changes.last
    return generation >= changes.floor and all(last.get(what, 0) <= generation for what in dependencies)


def rule_change(bridge: str, table: int, match: Match) -> Dependency:
    """The dependencies affected by adding or removing a flow with this match."""
    for at, value, mask in match.terms:
        if at == slot.METADATA and mask == _ALL_METADATA:
            return (bridge, table, value)
    return (bridge, table)


@lru_cache(maxsize=100_000)
def lookup_dependencies(bridge: str, table: int, metadata: int) -> tuple[Dependency, Dependency]:
    """The dependencies of a look-up."""
    return ((bridge, table, metadata), (bridge, table))
