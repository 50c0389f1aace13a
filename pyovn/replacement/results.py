"""The results of `pyovn replace` and `pyovn restore`. The attributes are the keys of their JSON."""

from __future__ import annotations

from dataclasses import dataclass, field

from pyovn.replacement.files import State


@dataclass(frozen=True)
class Concern:
    problem: str
    """A sentence."""
    advice: str = ""
    """What to do about it; may be empty."""


class Obstacle(Concern):
    """A concern that means an outage or lost data."""


class StandingObstacle(Obstacle):
    """An obstacle that also applies to a step that is only repeated, as after an upgrade of the bundle."""


@dataclass
class Step:
    program: str
    """The name of a daemon, or `schemas`."""
    paths: list[str]
    """The files that the step exchanges."""
    state: State
    """`original`, `replaced`, or `undone` if upstream's file is back without a complete `pyovn restore`."""
    running: list[str]
    """Whose processes run now: `pyovn`, `upstream`, or `unknown` if this user may not see that."""
    verdict: str = ""
    """`ready`, `blocked`, `not checked`, or `done` if nothing is left to do. Empty if only the state was asked for."""
    obstacles: list[Concern] = field(default_factory=list)
    """The reasons why the step would cause an outage or lose data."""
    warnings: list[Concern] = field(default_factory=list)
    """Its other consequences."""
    not_checked: list[str] = field(default_factory=list)
    """Each check that could not run, with the reason."""


@dataclass
class Plan:
    steps: list[Step]
    """The steps, in the order in which to take them."""
    backups: list[str] = field(default_factory=list)
    """The copies of databases that this command has written."""
    restart: list[str] = field(default_factory=list)
    """The shell commands after which the running daemons match the installed files."""
