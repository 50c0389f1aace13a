"""`pyovn doctor`: runs the checks of this machine, and prints their faults."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import closing, suppress

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import blanks_of, guesses_of, line_of
from pyovn.cli.client import NAME_THE_DATABASES, CommandError
from pyovn.cli.options import Option
from pyovn.cli.style import BOLD, GREEN, PLAIN, RED, YELLOW, Style
from pyovn.commands import databases
from pyovn.commands.call import Call
from pyovn.commands.syntax import Syntax
from pyovn.core.listing import counted
from pyovn.core.printable import printable
from pyovn.diagnostics.model.database.versions import newer_release_of, note_on
from pyovn.diagnostics.model.network.releases import require_one_network
from pyovn.diagnostics.tools.doctor.node import NORTHBOUND, SOUTHBOUND, Node
from pyovn.diagnostics.tools.doctor.owners import with_readable_names
from pyovn.diagnostics.tools.doctor.report import Result, examine
from pyovn.diagnostics.tools.doctor.system import CannotCheck

USAGE = """\
usage: pyovn doctor [OPTIONS]

Checks this host or central node, and prints each fault with its evidence and a command that fixes it.
It changes nothing, and also works with upstream's daemons.
"""
OPTIONS = (
    Option("probe", help="also send a few packets through the tunnels, and to the next hops of routers and VMs"),
    Option("json", help="print the results as JSON"),
    Option(
        "prefix",
        "required",
        metavar="DIR",
        help="the upstream installation, whose directories are used (default: /usr/local, then /usr)",
    ),
)
NOTES = "The exit status is 1 if there is a fault. Otherwise it is 2 if a check could not run, and 0 if all passed."
HEALTHY = 0
FAULTY = 1
INCOMPLETE = 2
TIMEOUT_S = 2
SYNTAX = Syntax(
    USAGE,
    OPTIONS,
    NOTES,
    databases.declare_node_options("also check the whole network, with this northbound database", TIMEOUT_S),
    error_status=INCOMPLETE,
    finds_installation=True,
)


def run(call: Call) -> int:
    call.host.require_examinable(call.argv)
    call.refuse_operands()
    timeout_s = call.wait_s(TIMEOUT_S)
    sources = call.databases
    prefix = call.options.get("prefix")
    if not call.host.use_upstream(prefix) and prefix is not None:
        raise CommandError(f"found no installation of upstream in '{prefix}'")

    with closing(call.host.system(timeout_s)) as system:
        node = sources.node(system, prefix=prefix or "")
        if node.is_central and (sources.given(NORTHBOUND) or sources.given(SOUTHBOUND)):
            # A check reports a server that does not answer.
            with suppress(CannotCheck):
                require_one_network(node.fetch_of(NORTHBOUND), node.fetch_of(SOUTHBOUND))
        results = examine(node, probe="probe" in call.options)
        if not results:
            reason = "found neither a switch with external_ids:ovn-remote nor a northbound database"
            raise CommandError(f"{reason}; start the daemons, or {NAME_THE_DATABASES}")
        if release := _newer_release(node):
            call.note(note_on(release))
        if "json" in call.options:
            call.out.write(json.dumps({"checks": [_as_json(result) for result in results]}, indent=2) + "\n")
        else:
            readable = [_readable(node, result) for result in results]
            lines = _lines(readable, call.host.style() or PLAIN, has_probed="probe" in call.options)
            call.out.write("".join(f"{line}\n" for line in lines))

    if any(result.findings for result in results):
        return FAULTY
    if any(result.not_checked for result in results):
        return INCOMPLETE
    return HEALTHY


def _readable(node: Node, result: Result) -> Result:
    findings = with_readable_names(node, result.findings)
    return result._replace(findings=findings, notes=with_readable_names(node, result.notes))


def _newer_release(node: Node) -> str:
    for database in (NORTHBOUND, SOUTHBOUND) if node.is_central else (SOUTHBOUND,):
        with suppress(CannotCheck):
            if release := newer_release_of(database, node.fetch_of(database)):
                return release
    return ""


def _as_json(result: Result) -> dict[str, object]:
    if result.findings:
        status = "failed"
    elif result.not_checked:
        status = "not checked"
    else:
        status = "passed"
    return {
        "name": result.check,
        "status": status,
        "faults": list(map(_finding_as_json, result.findings)),
        "not_checked": result.not_checked,
        "notes": list(map(_finding_as_json, result.notes)),
    }


def _finding_as_json(finding: Fault) -> dict[str, object]:
    return {
        "problem": printable(finding.sentence),
        "evidence": finding.evidence,
        "fix": _fix_line(finding),
        "port": finding.port,
        "peer": finding.peer,
        "guesses": guesses_of(finding.remedy),
        "blanks": blanks_of(finding.remedy),
        "run_on": finding.fix.details.host if finding.fix else "",
    }


def _fix_line(finding: Fault) -> str:
    return line_of(finding.fix) if finding.fix else ""


def _lines(results: list[Result], style: Style, *, has_probed: bool) -> Iterator[str]:
    faults = [finding for result in results for finding in result.findings]
    for fault in faults:
        yield from _finding_lines("fault: ", RED, fault, style)
    for note in (note for result in results for note in result.notes):
        yield from _finding_lines("note: ", YELLOW, note, style)

    reasons: dict[str, list[str]] = {}
    for result in (each for each in results if each.not_checked):
        reasons.setdefault(result.not_checked, []).append(result.check)
    for reason, checks in reasons.items():
        yield from style.labelled("not checked: ", printable(f"{', '.join(checks)}: {reason}"), YELLOW)
    if passed := [result.check for result in results if not result.findings and not result.not_checked]:
        yield from style.labelled("passed: ", ", ".join(passed), GREEN)

    advice = "" if has_probed else " No packets were sent; --probe also tests tunnels, path MTUs and next hops."
    if faults:
        yield from style.labelled(f"{counted(len(faults), 'fault')} found.", advice, RED, "")
    elif reasons:
        unfinished = counted(sum(map(len, reasons.values())), "check")
        reason = f"{unfinished} could not run or finish, and may hide a fault."
        yield from style.labelled("Incomplete: ", reason + advice, YELLOW, "")
    else:
        yield from style.labelled("No fault found.", advice, GREEN, "")


def _finding_lines(label: str, color: str, finding: Fault, style: Style) -> Iterator[str]:
    yield from style.labelled(label, printable(finding.sentence), color)
    yield from style.labelled("  evidence: ", printable(finding.evidence), BOLD)
    yield style.paint(printable(f"  fix:      {_fix_line(finding)}"), "fix:", BOLD)
    for guess in guesses_of(finding.remedy):
        yield from style.labelled("  guess:    ", printable(guess), BOLD)
    yield ""
