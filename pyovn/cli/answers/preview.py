"""`ovn-nbctl --preview` and `--check`: reports the effects of a transaction.

The transaction is committed to a copy of the databases, and an in-process ovn-northd computes the copy's logical flows.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Any, NamedTuple

import pyovn
from pyovn.cli.answers.readable import readable_result, readable_sentences
from pyovn.cli.answers.text import (
    HEADING,
    MAX_LINES,
    as_json,
    as_text,
    fields_of,
    limit_lines,
    result_lines,
    traffic_lines,
)
from pyovn.cli.client import CommandError, ServerError
from pyovn.cli.copies import as_insertions
from pyovn.core.listing import counted, some_of
from pyovn.core.printable import printable
from pyovn.core.value import Value, replace
from pyovn.diagnostics.engine.explain.traffic_lines import TrafficLine
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.database.row_changes import change_lines
from pyovn.diagnostics.model.database.scratch import copy_of, scratch
from pyovn.diagnostics.model.database.versions import note_on
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.outside_model import Outside
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.outside.file import parse_outside
from pyovn.diagnostics.model.outside.port_names import with_own_names
from pyovn.diagnostics.tools.policy.consequences import MAX_STEPS, UNCHANGED, Consequences, FlowChange, consequences
from pyovn.diagnostics.tools.policy.dependencies import Dependency
from pyovn.diagnostics.tools.policy.difference import TrafficChange
from pyovn.diagnostics.tools.policy.expectations import CheckResult, Expectation, parse_expectations
from pyovn.diagnostics.tools.policy.gate import Gate
from pyovn.diagnostics.tools.policy.preview import Preview
from pyovn.northd.northd import Northd
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.row import tables_of
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb, sb

type Networks = tuple[ReadNetwork, ReadNetwork]
"""The networks before and after a change."""
MAX_WIDTH = 150
MAX_TRAFFIC_LINES = 10
MORE = "--preview=all"
SIGNS = {"lost": "-", "gained": "+"}
NO_HOSTS = "the southbound database (OVN_SB_DB) is unreachable, so all ports are assumed to be on one host"


class PreviewSummary(Value, frozen=True):
    """The keys that the JSON output has besides those of `Consequences`."""

    rows: tuple[str, ...]
    """Lines that describe the changed northbound rows."""
    newly_failing: tuple[CheckResult, ...]
    """With `--check`, the lines of the file that the change makes worse."""


class Trial(NamedTuple):
    """A transaction to preview, with the northbound rows that it applies to (as OVSDB JSON) and the options of
    `ovn-nbctl`.
    """

    tables: dict[str, list[Any]]
    operations: list[Any]
    preview: str
    check: str
    expected: str
    """The contents of the --check file."""
    json: bool
    well_behaved: bool
    outside: str = ""
    outside_text: str = ""
    schema_version: str = ""
    effects_only: bool = False
    """Whether the text leaves out the rows and flows, because the caller describes the change itself."""


def on_own_copies(trial: Trial, southbound: Callable[[str | None, Collection[str]], list[Change]]) -> tuple[str, str]:
    """Preview a transaction on copies made in this process; returns the output, and the reason to refuse the commit, if
    any.

    `southbound` reads the given tables of the southbound database, provided that it has the given `mac_prefix`. Raises
    `CommandError`, or `ServerError` if a server would refuse the transaction.
    """
    expectations = _expectations(trial)
    if not trial.tables:
        return "Nothing would change.\n" if trial.preview else "", ""
    northbound = scratch(nb, as_insertions(nb, trial.tables, trial.schema_version))
    outside = _outside(trial, northbound)
    prefix = next((row.options.get("mac_prefix") for row in northbound.rows(nb.NBGlobal).values()), None)
    if not northbound.rows(nb.NBGlobal):
        # Both the transaction and the copy's ovn-northd create a missing NB_Global row, and ovn-northd comes first.
        trial = trial._replace(operations=list(map(_updating_root, trial.operations)))
    hosts = southbound(prefix, tables_of(sb).keys() - {"Logical_Flow"})
    # Read `up` first, because the copy's ovn-northd clears it if there are no hosts.
    up = None if hosts else {port.name for port in northbound.rows(nb.LogicalSwitchPort).values() if port.up}
    return _judged(trial, expectations, Preview(northbound, scratch(sb, hosts), outside=outside), up)


def _updating_root(operation: dict[str, Any]) -> dict[str, Any]:
    """The same operation, except that an insertion into NB_Global becomes an update of its row."""
    if (operation["op"], operation.get("table")) != ("insert", "NB_Global"):
        return operation
    return {"op": "update", "table": "NB_Global", "where": [], "row": operation["row"]}


def on_compiler(compiler: Northd, southbound: str, request: str) -> str:
    """Like `on_own_copies`, but runs in a disposable fork of `ovn-northd`. Returns a JSON list of the output, the
    reason to refuse the commit, and the OVSDB error.

    The result is empty if the request comes from another pyovn release, or is about other databases than those of this
    `ovn-northd`.
    """
    version, remote, asked = json.loads(request)
    if version != pyovn.__version__ or remote not in ("", southbound):
        return ""
    trial = Trial(**asked)
    expectations = _expectations(trial)
    northbound = scratch(nb, as_insertions(nb, trial.tables, trial.schema_version))
    if northbound.rows(nb.NBGlobal).keys() != compiler.nb.rows(nb.NBGlobal).keys():
        return ""
    try:
        return json.dumps(
            [
                *_judged(
                    trial,
                    expectations,
                    Preview(northbound, copy_of(sb, compiler.sb), compiler, _outside(trial, northbound)),
                ),
                None,
            ]
        )
    except ServerError as refused:
        return json.dumps(["", "", refused.error])


def _outside(trial: Trial, northbound: Store) -> Outside:
    try:
        return with_own_names(parse_outside(trial.outside, trial.outside_text), fetch_in(northbound))
    except Unclear as error:
        raise CommandError(printable(str(error))) from None


def _expectations(trial: Trial) -> list[Expectation]:
    try:
        return parse_expectations(trial.check, trial.expected) if trial.check else []
    except Unclear as error:
        raise CommandError(printable(str(error))) from None


def _judged(
    trial: Trial, expectations: list[Expectation], preview: Preview, up: Collection[str] | None = None
) -> tuple[str, str]:
    """The output, and the reason to refuse the commit. Without a southbound database, `up` has the names of the ports
    that are up.
    """
    known = preview.problems() if trial.preview else None
    if (error := preview.transact(trial.operations)) is not None:
        raise ServerError(error)
    needs = preview.dependencies()
    gate = Gate(preview, needs, well_behaved=trial.well_behaved, up=up or ())
    failing = list(gate.newly_failing(expectations))
    blocking = {each.line for each in failing}
    partly = gate.partly_protected([each for each in expectations if each.line not in blocking])
    newer = (
        [f"{note_on(preview.newer_release)}, and has compiled the copy with its rules"] if preview.newer_release else []
    )
    not_examined = (*newer, *([] if up is None else [NO_HOSTS]), *partly, *gate.no_longer_covered(expectations))
    refusal = (
        f"{counted(len(failing), 'line')} of {trial.check} would newly fail; nothing was committed" if failing else ""
    )
    networks = preview.networks()
    if not trial.preview:
        return as_text(
            _check_lines(networks, failing) or limit_lines("Not examined", [*not_examined, *_needs(networks, needs)])
        ), refusal
    effects = consequences(preview, known, None if trial.preview == "all" else MAX_STEPS)
    effects = replace(effects, not_examined=(*not_examined, *effects.not_examined))
    rows = list(change_lines(preview.rows))
    if trial.json:
        return as_json(fields_of(effects) | fields_of(PreviewSummary(tuple(rows), tuple(failing)))), refusal
    more = "" if trial.preview == "all" else MORE
    lines = list(_effect_lines(networks, effects, more))
    if not trial.effects_only:
        lines += _change_lines(networks, rows, effects, more)
    lines += (*limit_lines("Not examined", effects.not_examined), *_check_lines(networks, failing))
    return as_text(lines if trial.effects_only else [*lines, "Nothing was committed."]), refusal


def _check_lines(networks: Networks, failing: Sequence[CheckResult]) -> list[str]:
    if not failing:
        return []
    results = (readable_result(networks[1], each) for each in failing)
    return [HEADING, *(line for each in results for line in result_lines(each, "pyovn check --all"))]


def _needs(networks: Networks, needs: Sequence[Dependency]) -> list[str]:
    return _readable(networks, [f"{need.table} {need.row}: {need.sentence}" for need in needs])


def _readable(networks: Networks, sentences: Sequence[str]) -> list[str]:
    """Sentences with the names that rows have before the change, or else after it."""
    if sentences:
        for network in networks:
            sentences = readable_sentences(network, sentences)
    return list(sentences)


def _flow(flow: FlowChange) -> str:
    return (
        f"{SIGNS[flow.change]} {some_of(flow.datapaths, 2)}: {flow.stage} {flow.priority}  {flow.match}  ⇒ "
        f"{flow.actions}"
    )


def _effect_lines(networks: Networks, effects: Consequences, more: str) -> Iterator[str]:
    yield from _reachability(effects, more)
    if effects.behind:
        receivers = _readable(networks, [each.receiver for each in effects.behind])
        behind = [replace(each, receiver=receiver) for each, receiver in zip(effects.behind, receivers)]
        lines = list(traffic_lines(_by_kind(behind), more))
        yield from _section("Behind load balancers and other addresses:", [lines], more, "")
    if effects.problems:
        problems = _readable(networks, [each.text for each in effects.problems])
        yield from _section(f"New problems: {len(problems)}", [problems], more)
    if effects.dependencies:
        yield from _section("Requirements outside the databases:", [_needs(networks, effects.dependencies)], more)


def _change_lines(networks: Networks, rows: list[str], effects: Consequences, more: str) -> Iterator[str]:
    yield from _section(f"Rows: {len(rows)}", [_readable(networks, rows)], more)
    flows = {kind: [_flow(each) for each in effects.flows if each.change == kind] for kind in SIGNS}
    title = f"Logical flows: {len(flows['gained']):,} gained, {len(flows['lost']):,} lost"
    yield from _section(title, list(flows.values()), more)


def _reachability(effects: Consequences, more: str) -> Iterator[str]:
    kinds = _by_kind(effects.reachability)
    sums = [f"{kind} for {counted(sum(line.pairs for line in lines), 'pair')}" for kind, lines in kinds.items()]
    if sums:
        summary = ", ".join(sums)
    elif effects.verdict == UNCHANGED:
        summary = "no change found"
    elif effects.behind:
        summary = "some traffic goes to different VMs"
    else:
        summary = "unknown"
    yield f"Reachability: {summary}"
    shown = _first_lines(kinds) if more else kinds
    yield from traffic_lines(shown, more)
    hidden = [line for kind, lines in kinds.items() for line in lines[len(shown[kind]) :]]
    if hidden:
        yield f"  … and {counted(sum(line.pairs for line in hidden), 'more pair')}; {more} shows them"
    yield from (f"  {text[0].upper()}{text[1:]}{f'; {more} follows all' if more else ''}." for text in effects.left_out)


def _first_lines(kinds: dict[str, list[TrafficLine]]) -> dict[str, list[TrafficLine]]:
    """The first line of each label, and further lines of the first labels until there are `MAX_TRAFFIC_LINES`."""
    room = max(0, MAX_TRAFFIC_LINES - len(kinds))
    shown = {}
    for kind, lines in kinds.items():
        shown[kind] = lines[: 1 + room]
        room -= len(shown[kind]) - 1
    return shown


def _by_kind(changes: Sequence[TrafficChange]) -> dict[str, list[TrafficLine]]:
    """Group the lines of changed traffic by their label."""
    kinds: dict[str, list[TrafficLine]] = {}
    for change in changes:
        if change.receiver:
            label = f"{SIGNS[change.change]} {change.receiver}"
        elif change.ipv6:
            label = f"{change.change} (IPv6)"
        else:
            label = change.change
        kinds.setdefault(label, []).append(change.line)
    return kinds


def _section(title: str, parts: list[list[str]], more: str, indent: str = "  ") -> Iterator[str]:
    yield title
    for lines in parts:
        limit = MAX_LINES // len(parts) if more else len(lines)
        for line in lines[:limit]:
            if more and len(line) > MAX_WIDTH:
                line = f"{line[:MAX_WIDTH]}…"
            yield f"{indent}{line}"
        if len(lines) > limit:
            yield f"  … and {len(lines) - limit:,} more; {more} shows them"
