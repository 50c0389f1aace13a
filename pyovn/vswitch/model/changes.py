"""Tracks changes, so that megaflows are revalidated exactly when something that they depend on changes.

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
"""The name of something that can change: a part of a table, a group, a port."""

_ALL_METADATA = 0xFFFFFFFFFFFFFFFF


@dataclass(slots=True, eq=False)
class Changes(Generic[Follower]):
    """Who depends on what. Dictionaries stand for sets, because they keep their order."""

    every: dict[Follower, None] = field(default_factory=dict)
    followers: dict[Dependency, dict[Follower, None]] = field(default_factory=dict)
    invalidated: dict[Follower, bool] = field(default_factory=dict)
    """Those that a change has affected, each with whether it must go: its key may mean something else now."""


def invalidate(changes: Changes[Follower], what: Dependency, *, removes: bool = False) -> None:
    """Record a change of `what`; `removes`: its followers cannot be kept."""
    for follower in changes.followers.pop(what, ()):
        changes.invalidated[follower] = removes or changes.invalidated.get(follower, False)


def invalidate_all(changes: Changes[Follower]) -> None:
    """Record a change after which nothing can be kept."""
    changes.invalidated |= dict.fromkeys(changes.every, True)
    changes.followers.clear()


def follow(changes: Changes[Follower], dependencies: Iterable[Dependency], follower: Follower) -> None:
    """Invalidate `follower` as soon as one of `dependencies` changes."""
    changes.every[follower] = None
    followers = changes.followers
    for what in dependencies:
        if what in followers:
            followers[what][follower] = None
        else:
            followers[what] = {follower: None}


def unfollow(changes: Changes[Follower], dependencies: Iterable[Dependency], follower: Follower) -> None:
    """Forget `follower`."""
    del changes.every[follower]
    changes.invalidated.pop(follower, None)
    for what in dependencies:
        followers = changes.followers.get(what)
        if followers is not None:
            followers.pop(follower, None)
            if not followers:
                del changes.followers[what]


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
