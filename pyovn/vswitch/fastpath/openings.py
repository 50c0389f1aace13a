"""Makes shortcuts from courses. A SYN gets those of both directions at once, so that the kernel forwards the rest of its connection.

The headers of the packets to come are guessed from the last connection that began by the same course. A wrong guess does no harm: a
shortcut applies only to its own headers, and is made only if its course would take them.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from pyovn.vswitch.conntrack.entry import SILENCE_S, CtEntry
from pyovn.vswitch.conntrack.table import REPLY
from pyovn.vswitch.conntrack.tcp import ACK, SYN
from pyovn.vswitch.fastpath.course import Course, Plan
from pyovn.vswitch.fastpath.shortcut import Passes, Shortcuts, keep

HABIT = 8
"""After this number of packets a UDP connection gets a shortcut."""

MAX_OPENINGS = 10_000
"""The most entries of each table of `Openings`; beyond this they are deleted and learned again."""


@dataclass(slots=True, eq=False)
class Openings:
    """How TCP connections went on after their SYN."""

    recent: dict[bytes, Course] = field(default_factory=dict)
    """The courses of SYNs by addresses and ports."""
    sequels: dict[Course, dict[bool, tuple[bytes, Course]]] = field(default_factory=dict)
    """By the course of a SYN and by direction (True: reply): the key of later segments up to the addresses, and their course."""


def expect(openings: Openings, table: Shortcuts, course: Course, key: bytes, begun: dict[int, CtEntry], *, now: float) -> None:
    """A SYN with this key was forwarded by a course, and has begun connections in some zones: add shortcuts for what will follow."""
    there, back = _ends(course, key)
    if there == back:
        return
    if len(openings.recent) >= MAX_OPENINGS:
        openings.recent.clear()
    openings.recent[there] = course
    for is_reply, (head, sequel) in openings.sequels.get(course, {}).items():
        ends, lane = back if is_reply else there, sequel.lane
        if lane is None or not lane.chain.live or lane.source not in table.by_port or int.from_bytes(ends) & sequel.mask != sequel.ends:
            continue
        passes = _expected(sequel, begun, is_reply)
        if passes is not None:
            keep(table, head + ends, lane, passes, now)


def _expected(sequel: Course, begun: dict[int, CtEntry], is_reply: bool) -> Passes | None:
    """The new connections that a course passes, if they will give the answers that lead to it."""
    passes = []
    for zone, (state, mark, label) in sequel.answers:
        connection = begun.get(zone)
        if connection is None or connection.mark != mark or connection.label != label:
            return None
        if (state & REPLY != 0) is not is_reply or connection.policy is not SILENCE_S:
            return None
        passes.append((connection, is_reply))
    return passes


def go_on(openings: Openings, table: Shortcuts, plan: Plan, key: bytes, flags: int, *, now: float) -> None:
    """Another packet than a SYN was forwarded by a course: add a shortcut if more are likely to follow."""
    course, passes = plan[0], _lasting(plan)
    if passes is None or course.lane is None:
        return
    if course.lane.flags_at:
        if flags & ~SYN != ACK:
            return
        _learn_sequel(openings, course, key)
    elif passes:
        passes[0][0].passed += 1
        if passes[0][0].passed < HABIT:
            return
    keep(table, key, course.lane, passes, now)


def _lasting(plan: Plan) -> Passes | None:
    """The connections of a packet that has just passed, if its successors will get the same answers from them."""
    passes = []
    for (_, mark, label), connection, progress, is_reply in plan[1]:
        if connection is None or not connection.is_steady or mark != connection.mark or label != connection.label:
            return None
        if progress is not None and progress.is_over:
            return None
        passes.append((connection, is_reply))
    return passes


def _learn_sequel(openings: Openings, course: Course, key: bytes) -> None:
    if len(openings.sequels) >= MAX_OPENINGS:
        openings.sequels.clear()
    for is_reply, ends in zip((False, True), _ends(course, key)):
        opening = openings.recent.get(ends)
        if opening is not None:
            openings.sequels.setdefault(opening, {})[is_reply] = key[: -len(ends)], course


def _ends(course: Course, key: bytes) -> tuple[bytes, bytes]:
    """The addresses and ports in a key, and those of the other direction."""
    source, target = (-12, -8) if course.lane is not None and course.lane.rewriting.is_ipv4 else (-36, -20)
    return key[source:], key[target:-4] + key[source:target] + key[-2:] + key[-4:-2]
