"""Finds the user's transaction behind a change that a daemon has made in response: a BFD status, or a route that ovn-ic
has learned.

Such a change passes through hosts or other availability zones, so no copy can repeat it. Only the time and the changed
rows connect it with a transaction.
"""

from __future__ import annotations

from pyovn.diagnostics.tools.history.edits import Edit, edits_between
from pyovn.diagnostics.tools.history.search import Cause, Difference
from pyovn.diagnostics.tools.history.suspects import Suspects
from pyovn.diagnostics.tools.history.timeline import Timeline
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import RouteIds

REACTION_MS = 15_000
"""The time after a transaction in which a daemon's change counts as its consequence. BFD needs a few seconds."""
NORTHD = "ovn-northd"
INTERCONNECTION = "ovn-ic"


def daemon_of(cause: Cause) -> str:
    """The daemon that has made one of a cause's edits; empty if a user has."""
    if cause.commit is None or cause.commit.comment not in ("", NORTHD, INTERCONNECTION):
        return ""
    return max((_writer(edit, cause.difference) for edit in cause.difference.edits), default="")


def _writer(edit: Edit, difference: Difference) -> str:
    if (edit.key[0], edit.column) == (nb.BFD, "status"):
        return NORTHD
    key = (nb.LogicalRouterStaticRoute, edit.member) if edit.column == "static_routes" else edit.key
    route = difference.older.get(key) or difference.newer.get(key)
    is_learned = isinstance(route, nb.LogicalRouterStaticRoute) and RouteIds.ic_learned_route in route.external_ids
    return INTERCONNECTION if is_learned else ""


def trigger_of(timeline: Timeline, position: int, suspects: Suspects) -> Cause | None:
    """The latest user's transaction that changes rows near the path, shortly before the daemon's commit at `position`.

    One with a comment is preferred, because daemons write none.
    """
    without_comment = None
    for earlier in reversed(range(position)):
        commit = timeline.commits[earlier]
        if timeline.commits[position].date_ms - commit.date_ms > REACTION_MS:
            break
        older = timeline.rows(earlier)
        newer = timeline.rows(earlier + 1)
        edits = list(filter(suspects.has, edits_between(older, newer))) if suspects.has_commit(commit) else []
        cause = Cause(commit, Difference(older, newer, edits, is_smallest=False))
        if not edits or daemon_of(cause):
            continue
        if commit.comment not in ("", NORTHD, INTERCONNECTION):
            return cause
        without_comment = without_comment or cause
    return without_comment
