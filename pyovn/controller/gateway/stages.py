"""The stages through which a gateway goes when it yields all its ports, and the conditions for each step.

A drain goes SERVES, PREPARES, INTENDS, YIELDS, and its end goes on to RETURNS and SERVES. A gateway that has booted or
was cut off begins at CUT_OFF instead, because another one may have its ports.

A gateway tells its successors that it intends to yield, and waits for their answers. If two gateways would yield to
each other, at least one of them learns that, and the one whose name sorts first goes ahead.

The moves wait for the copies of connections: a drain until the successors have them, and a return until this gateway
has them. A return does not wait while nobody serves the ports.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, auto
from typing import NamedTuple

COPIES_S = 60.0
"""The longest wait for copies of connections."""
REUNION_S = 2.0
"""Once any host is heard, each living partner is heard within this time. A BFD session that is down sends a packet each
second, and one may be lost.
"""


class Stage(Enum):
    STARTS = auto()
    """The process has yet to read what the previous one has left."""
    IDLE = auto()
    """The host is no gateway."""
    SERVES = auto()
    PREPARES = auto()
    """The gateway is about to yield, and sends its successors the copies."""
    INTENDS = auto()
    """It yields as soon as its successors have heard that."""
    YIELDS = auto()
    CUT_OFF = auto()
    """It hears no host, and must not draw its ports back unprepared when it does."""
    RETURNS = auto()
    """It has no more reason to yield, and gets ready to take its ports back."""


YIELDING = (Stage.YIELDS, Stage.CUT_OFF, Stage.RETURNS)
"""The stages in which the BFD sessions carry the signal."""


class Situation(NamedTuple):
    """All that decides on the next stage."""

    in_stage_s: float = 0.0
    is_needed: bool = True
    """Whether the host shares a port with another gateway, or is drained."""
    is_alone: bool = False
    """Whether all BFD sessions are down, while a partner could have the ports."""
    is_deaf: bool = False
    """Whether no session or no flows are there to hear such a partner."""
    has_reason: bool = False
    """Whether the gateway is drained or restarts."""
    has_obstacle: bool = False
    owes_copies: bool = False
    """Whether a successor lacks copies."""
    is_agreed: bool = False
    """Whether all successors have heard of the intention to yield, and none goes first."""
    misses_partner: bool = False
    """Whether a successor that may have the ports has given no sign of life yet."""
    is_unprepared: bool = False
    """Whether the gateway lacks copies, or has not settled yet which networks it hands over."""
    is_unserved: bool = False
    """Whether a successor has had the time to answer, but has neither done so nor claimed any of the ports."""


def _should_serve(now: Situation) -> bool:
    return now.has_obstacle or not now.has_reason


def is_overdue(now: Situation) -> bool:
    return now.in_stage_s >= COPIES_S


def _is_ready(now: Situation) -> bool:
    may_still_come = now.misses_partner and now.in_stage_s < REUNION_S
    return not (now.is_unprepared or may_still_come)


Step = tuple[Callable[[Situation], bool], Stage]

STEPS: dict[Stage, tuple[Step, ...]] = {
    Stage.STARTS: (),
    Stage.IDLE: ((lambda now: now.is_needed, Stage.SERVES),),
    Stage.SERVES: (
        (lambda now: not now.is_needed, Stage.IDLE),
        (lambda now: now.is_alone, Stage.CUT_OFF),
        (lambda now: not _should_serve(now), Stage.PREPARES),
    ),
    Stage.PREPARES: (
        (_should_serve, Stage.SERVES),
        (lambda now: not now.owes_copies, Stage.INTENDS),
        (is_overdue, Stage.INTENDS),
    ),
    Stage.INTENDS: (
        (_should_serve, Stage.SERVES),
        (lambda now: now.is_agreed, Stage.YIELDS),
    ),
    Stage.YIELDS: (
        (lambda now: now.is_deaf, Stage.CUT_OFF),
        (lambda now: now.has_obstacle, Stage.SERVES),
        (lambda now: not now.has_reason, Stage.RETURNS),
    ),
    Stage.CUT_OFF: ((lambda now: not now.is_deaf, Stage.YIELDS),),
    Stage.RETURNS: (
        (lambda now: now.is_deaf, Stage.CUT_OFF),
        (lambda now: now.has_obstacle, Stage.SERVES),
        (lambda now: now.has_reason, Stage.YIELDS),
        (_is_ready, Stage.SERVES),
        (lambda now: now.is_unserved, Stage.SERVES),
        (is_overdue, Stage.SERVES),
    ),
}
"""For each stage, the conditions that end it, each with the next stage. The first one that holds counts."""


def next_stage(stage: Stage, now: Situation) -> Stage | None:
    """None if the gateway stays in its stage."""
    return next((following for holds, following in STEPS[stage] if holds(now)), None)
