"""The fix that `pyovn why --history` offers: `pyovn undo`, if no cloud owns the rows and it works on a copy."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from pyovn.catalogue.fix import line_of
from pyovn.core.listing import counted
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.result import MAX_NAMES
from pyovn.diagnostics.model.clouds.cloud import Cloud
from pyovn.diagnostics.model.clouds.known import describe, owner_of
from pyovn.diagnostics.tools.history import undo_plan
from pyovn.diagnostics.tools.history.edits import edits_of
from pyovn.diagnostics.tools.history.request import Request
from pyovn.diagnostics.tools.history.result import History
from pyovn.diagnostics.tools.history.rows import Rows, name_of, parents, references
from pyovn.diagnostics.tools.history.search import Cause, Search
from pyovn.diagnostics.tools.history.timeline import Log, changes_between, state_in
from pyovn.diagnostics.tools.history.trial import Grade, Outcome, Trial
from pyovn.diagnostics.tools.history.undo_plan import UndoRefused
from pyovn.diagnostics.tools.policy.consequences import MAX_STEPS, consequences
from pyovn.diagnostics.tools.repair.side_effects import side_effects
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.row import Table
from pyovn.ovsdb.storage.undo import PastCommit

BY_HAND = "revert these rows by hand"


def with_fix(
    history: History, request: Request, log: Log, causes: Sequence[Cause], search: Search, *, trial: Trial
) -> History:
    """Add the tested `pyovn undo`, or advice. This changes the log's database."""
    if owners := _owners(causes):
        cloud = next(iter(owners.values()))
        return replace(history, owner=tuple(owners), advice=(cloud.advice([]),))
    names = [cause.commit.name if cause.commit else "" for cause in causes]
    present = search.timeline.present
    if log.database is None or "" in names:
        return replace(history, advice=(BY_HAND,))
    try:
        rows = _after_undo(log.database, undo_plan.configuring(log.commits), names, present)
    except UndoRefused as error:
        return replace(history, advice=(f"{BY_HAND}; `{undo_plan.NAME}` refuses, because {error.reason}",))
    trial.move_to(present)
    after = trial.outcome(rows)
    line = request.undo_command(log, names)
    if after.grade < search.wanted:
        return replace(
            history, advice=(f"{BY_HAND}; `{line_of(line)}` is not enough: in a test copy, {after.sentence}",)
        )
    others = sum(1 for each in changes_between(present, rows) for _ in edits_of(each))
    others -= sum(len(cause.difference.edits) for cause in causes)
    effect = "the traffic passes in a test copy of the network" if after.grade is Grade.YES else _short_of_yes(after)
    if others > 0:
        effect += f"; it also reverts {counted(others, 'other change')}, which --dry-run shows"
        line = line.but(guess="it is a guess that the other changes are not needed")
    return _with_side_effects(replace(history, remedy=(line,), effect=effect), request, trial)


def with_untested_fix(history: History, request: Request, log: Log, cause: Cause) -> History:
    """Add the advice to undo a transaction whose effect no copy can show."""
    if owners := _owners([cause]):
        return replace(history, owner=tuple(owners), advice=(next(iter(owners.values())).advice([]),))
    if cause.commit is None or not cause.commit.name:
        return replace(history, advice=(BY_HAND,))
    line = request.undo_command(log, [cause.commit.name])
    return replace(
        history,
        advice=(f"if the traffic has failed since then, try `{line_of(line)}`",),
    )


def _short_of_yes(after: Outcome) -> str:
    return (
        f"in a test copy, {after.sentence}"
        if after.grade is Grade.PARTLY
        else f"in a test copy, the answer is unknown: {after.sentence}"
    )


def _after_undo(database: Database, commits: Sequence[PastCommit], names: Sequence[str], present: Rows) -> Rows:
    """The state that `pyovn undo` would make of the server's present one. Raises `UndoRefused` if the command would
    refuse.
    """
    chosen = [commit for commit in commits if commit.name in names]
    before = state_in(database)
    rows = dict(present)
    if len(chosen) < len(names):
        raise UndoRefused("ovn-northd writes such columns too, and they may report the state of hosts")
    undo_plan.plan(database, commits, chosen)
    outdated = {change.uuid for change in changes_between(before, present)}
    for table, uuid, _, new in changes_between(before, state_in(database)):
        if uuid in outdated:
            raise UndoRefused("the server's rows differ from the file's")
        if new is None:
            del rows[table, uuid]
        else:
            rows[table, uuid] = new
    return rows


def _with_side_effects(history: History, request: Request, trial: Trial) -> History:
    """List the traffic that the undo opens, and withdraw the command if it closes any that works."""
    if "no-preview" in request.options:
        return replace(history, effect=f"{history.effect}; other traffic was not tested")
    request.progress("testing the effect of the fix on other traffic")
    found = consequences(trial.preview, None, None if "preview" in request.options else MAX_STEPS, unusual=False)
    opens, closes, is_harmful = side_effects(trial.preview.networks()[1], found.reachability, MAX_NAMES)
    history = replace(history, effect="; ".join((history.effect, *found.left_out)), opens=opens, closes=closes)
    if is_harmful:
        return replace(
            history, remedy=(), advice=(f"{BY_HAND}; `{line_of(history.remedy[0])}` would close other traffic",)
        )
    return history


def _owners(causes: Sequence[Cause]) -> dict[str, Cloud]:
    """The clouds that own the changed rows, by the description of their objects. Clouds leave many rows unmarked, such
    as routes, so the owner of a row's parent counts too.
    """
    found: dict[str, Cloud] = {}
    for older, newer, edits, _ in (cause.difference for cause in causes):
        rows = older | newer
        holders = parents(older) | parents(newer)
        for edit in edits:
            reference = references(edit.key[0]).get(edit.column)
            child = (reference.target, edit.member) if reference and reference.owns else None
            found |= _first_owner(rows[key] for key in (child, edit.key, holders.get(edit.key)) if key in rows)
    return found


def _first_owner(rows: Iterable[Table]) -> dict[str, Cloud]:
    for row in rows:
        name = name_of(row)
        ids = getattr(row, "external_ids", {})
        if cloud := owner_of(name, ids):
            subject = describe(type(row), name, ids)
            return {f"{subject}, in {cloud.title}" if subject else cloud.title: cloud}
    return {}
