"""The command line of `pyovn doctor`."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from typing import TextIO

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import blanks_of, guesses_of, line_of
from pyovn.cli.client import NAME_THE_DATABASES
from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Option, parse_options
from pyovn.core.listing import counted
from pyovn.core.number import whole_number
from pyovn.core.printable import printable
from pyovn.diagnostics.model.database.versions import newer_release_of, note_on
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.releases import require_one_network
from pyovn.diagnostics.tools.doctor.node import NORTHBOUND, SOUTHBOUND, TLS_OPTIONS, Node, local_node
from pyovn.diagnostics.tools.doctor.owners import with_readable_names
from pyovn.diagnostics.tools.doctor.report import Result, examine
from pyovn.diagnostics.tools.doctor.system import CannotCheck, System, UnreadableFile

USAGE = """\
usage: pyovn doctor [OPTIONS]

Checks this host or central node, and prints each fault with its evidence and a command that fixes it.
It changes nothing, and also works with upstream's daemons.

OPTIONS
  --probe             also send a few packets through the tunnels, and to the next hops of routers and VMs
  --json              print the results as JSON
  --nb=REMOTE|FILE    also check the whole network, with this northbound database
  --sb=REMOTE|FILE    the southbound database (default: that of ovn-controller, or this machine's)
  --prefix=DIR        the upstream installation, whose directories are used (default: /usr/local, then /usr)
  -t, --timeout=SECS  wait this long for each daemon (default: 2)
  -p, --private-key=FILE, -c, --certificate=FILE, -C, --ca-cert=FILE
                      the TLS files (default: those of ovn-controller)
  -h, --help          display this help message

The exit status is 1 if there is a fault. Otherwise it is 2 if a check could not run, and 0 if all passed.
"""
_WITH_VALUES = {"nb": "", "sb": "", "prefix": "", "timeout": "t", **dict(zip(TLS_OPTIONS, "pcC"))}
OPTIONS = (
    Option("probe"),
    Option("json"),
    Option("help", short="h"),
    *(Option(name, "required", short=short) for name, short in _WITH_VALUES.items()),
)
HEALTHY = 0
FAULTY = 1
INCOMPLETE = 2
TIMEOUT_S = 2
MAX_TIMEOUT_S = 3600


def run(
    words: Sequence[str],
    env: Mapping[str, str],
    system_with: Callable[[int], System],
    out: TextIO,
    err: TextIO,
    *,
    use_installation: Callable[[str | None], bool] = lambda prefix: False,
) -> int:
    """Run a command line; returns the exit status.

    `system_with` opens access to the host, given the time-out in seconds. `use_installation` adds the directories of
    the upstream installation in a prefix, or in the usual ones, to `env`, and returns whether there is one.
    """
    try:
        options = parse_options(words, OPTIONS)
        timeout_s = whole_number(options.last("timeout", str(TIMEOUT_S)))
        if options.operands or not 0 < timeout_s <= MAX_TIMEOUT_S:
            raise OptionError(
                f"unexpected argument {options.operands[0]}"
                if options.operands
                else "the timeout must be 1 to 3600 seconds"
            )
    except OptionError as error:
        err.write(f"pyovn doctor: {printable(str(error))}\n")
        return INCOMPLETE
    if "help" in options:
        out.write(USAGE)
        return HEALTHY
    given = {name: options.last(name, "") for name in _WITH_VALUES if name in options}
    prefix = given.get("prefix")
    if not use_installation(prefix) and prefix is not None:
        err.write(printable(f"pyovn doctor: found no installation of upstream in '{prefix}'") + "\n")
        return INCOMPLETE
    with closing(system_with(timeout_s)) as system:
        node = local_node(system, env, given)
        if refusal := _mismatch(node) if "nb" in given or "sb" in given else "":
            err.write(f"pyovn doctor: {refusal}\n")
            return INCOMPLETE
        results = examine(node, probe="probe" in options)
        if results and (release := _newer_release(node)):
            err.write(printable(f"pyovn doctor: note: {note_on(release)}") + "\n")
        if "json" not in options:
            results = [
                each._replace(
                    findings=with_readable_names(node, each.findings), notes=with_readable_names(node, each.notes)
                )
                for each in results
            ]
    if not results:
        reason = "found neither a switch with external_ids:ovn-remote nor a northbound database"
        err.write(f"pyovn doctor: {reason}; start the daemons, or {NAME_THE_DATABASES}\n")
        return INCOMPLETE
    if "json" in options:
        out.write(json.dumps({"checks": [_as_json(result) for result in results]}, indent=2) + "\n")
    else:
        out.write("".join(f"{printable(line)}\n" for line in _lines(results, has_probed="probe" in options)))
    if any(result.findings for result in results):
        return FAULTY
    if any(result.not_checked for result in results):
        return INCOMPLETE
    return HEALTHY


def _mismatch(node: Node) -> str:
    """The reason why a file cannot be read, or why the databases do not belong together. A check reports a server that
    does not answer.
    """
    try:
        if node.is_central:
            node.counter(NORTHBOUND, "nb_cfg")
            require_one_network(node.fetch_of(NORTHBOUND), node.fetch_of(SOUTHBOUND))
        else:
            node.counter(SOUTHBOUND, "nb_cfg")
    except (Unclear, UnreadableFile) as error:
        return printable(str(error))
    except CannotCheck:
        pass
    return ""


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


def _lines(results: list[Result], *, has_probed: bool) -> Iterator[str]:
    findings = [finding for result in results for finding in result.findings]
    for label, some in (("fault", findings), ("note", [note for result in results for note in result.notes])):
        for finding in some:
            yield from (
                f"{label}: {finding.sentence}",
                f"  evidence: {finding.evidence}",
                f"  fix:      {_fix_line(finding)}",
            )
            yield from (f"  guess:    {guess}" for guess in guesses_of(finding.remedy))
            yield ""
    reasons: dict[str, list[str]] = {}
    for result in (each for each in results if each.not_checked):
        reasons.setdefault(result.not_checked, []).append(result.check)
    yield from (f"not checked: {', '.join(checks)}: {reason}" for reason, checks in reasons.items())
    if passed := [result.check for result in results if not result.findings and not result.not_checked]:
        yield f"passed: {', '.join(passed)}"
    summary = f"{counted(len(findings), 'fault') if findings else 'No fault'} found."
    if reasons and not findings:
        summary = (
            f"Incomplete: {counted(sum(map(len, reasons.values())), 'check')} could not run or finish, and "
            "may hide a fault."
        )
    yield summary + (
        "" if has_probed else " No packets were sent; --probe also tests tunnels, path MTUs and next hops."
    )
