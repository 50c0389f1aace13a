"""The shared part of `pyovn replace` and `pyovn restore`."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from dataclasses import asdict

from pyovn.cli.client import CommandError
from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Option
from pyovn.commands.call import Call
from pyovn.commands.syntax import Syntax
from pyovn.core.printable import printable
from pyovn.diagnostics.tools.doctor.replaced import PREFIXES, SCHEMAS
from pyovn.replacement import ReplacementError, steps
from pyovn.replacement.files import State
from pyovn.replacement.installation import Installation
from pyovn.replacement.results import Plan, StandingObstacle, Step

REFUSED = 1
INCOMPLETE = 2
TIMEOUT_S = 30
_OPERANDS = """\
It refuses a step that would cause an outage. It restarts nothing, and prints the command that does.

PROGRAM is ovn-controller, ovs-vswitchd, ovsdb-server, ovn-northd or schemas. The last means the northbound and
southbound schema files, which ovn-northd includes. Without a PROGRAM, the command shows the present state.
"""
_OPTIONS = (
    Option("check", help="change nothing, and say whether each step is safe, in their order (default: all programs)"),
    Option("force", help="take a step in spite of the checks"),
    Option("json", help="print the results as JSON"),
    Option("prefix", "required", metavar="DIR", help="the upstream installation (default: /usr/local, then /usr)"),
    Option("timeout", "required", "t", f"wait this long for each answer of a daemon (default: {TIMEOUT_S})", "SECS"),
)
_NOTES = """\
The exit status is 1 if a step is blocked or refused. It is 2 after an error, or if --check could not check everything.
"""


def syntax_with(usage: str, *options: Option) -> Syntax:
    return Syntax(usage + _OPERANDS, (*_OPTIONS, *options), _NOTES, error_status=INCOMPLETE)


def take_steps(call: Call, *, to_pyovn: bool) -> int:
    """Run the command; returns the exit status."""
    if not call.host.can_be_examined():
        raise CommandError("this shell is directed to a simulated host; use another one to change this machine")
    try:
        return _run(call, to_pyovn=to_pyovn)
    except ReplacementError as error:
        raise CommandError(str(error)) from None
    except BrokenPipeError:
        raise
    except OSError as error:
        raise CommandError(f"{error.filename}: {error.strerror}") from None


def _installation(call: Call) -> Installation:
    for name in call.words:
        if name not in steps.ORDER:
            raise OptionError(f"unknown program '{name}'; choose from {', '.join(steps.ORDER)}")
    timeout_s = call.wait_s(TIMEOUT_S)
    if "prefix" not in call.options:
        return Installation(PREFIXES, timeout_s)
    if not (prefix := call.options["prefix"]):
        raise OptionError("--prefix needs a directory")
    return Installation([os.path.realpath(prefix)], timeout_s)


def _run(call: Call, *, to_pyovn: bool) -> int:
    installation = _installation(call)
    programs = steps.chosen(installation, call.words, to_pyovn=to_pyovn)
    keeps_changes = "keep-changes" in call.options
    if keeps_changes and "ovn-northd" not in call.words:
        raise OptionError("--keep-changes needs the program ovn-northd")

    if "check" in call.options:
        plan = Plan(steps.judged(installation, programs, to_pyovn=to_pyovn, keeps_changes=keeps_changes))
        _print(call, plan, _verdict_lines(plan))
        verdicts = {step.verdict for step in plan.steps}
        if steps.BLOCKED in verdicts:
            return REFUSED
        return INCOMPLETE if steps.NOT_CHECKED in verdicts else 0

    if call.words:
        with steps.exclusive(installation, programs):
            plan = Plan(steps.judged(installation, programs, to_pyovn=to_pyovn, keeps_changes=keeps_changes))
            if "force" not in call.options and any(_is_refused(step, to_pyovn=to_pyovn) for step in plan.steps):
                _print(call, plan, _verdict_lines(plan))
                call.err.write(f"{call.name}: nothing was changed; --force overrides the checks\n")
                return REFUSED
            if to_pyovn:
                plan.backups = steps.replace(installation, programs)
            else:
                plan.backups = steps.restore(installation, programs, keeps_changes=keeps_changes)
        for step in plan.steps:
            step.state = installation.state(step.program)
    else:
        plan = Plan([steps.described(installation, program) for program in programs])
    plan.restart = steps.pending_restarts(installation, programs)
    _print(call, plan, _state_lines(plan))
    return 0


def _is_refused(step: Step, *, to_pyovn: bool) -> bool:
    """A running daemon is not replaced unchecked. On the way back, the checks say which doubts are obstacles."""
    # The schemas' step also concerns the databases, so it has work left even if its files are in place.
    if step.state is (State.REPLACED if to_pyovn else State.ORIGINAL) and step.program != SCHEMAS:
        return any(isinstance(obstacle, StandingObstacle) for obstacle in step.obstacles)
    return bool(step.obstacles or (to_pyovn and step.running and step.not_checked))


def _print(call: Call, plan: Plan, lines: Iterator[str]) -> None:
    if "json" in call.options:
        call.out.write(json.dumps(asdict(plan), indent=2) + "\n")
    else:
        call.out.write("".join(f"{printable(line)}\n" for line in lines))


def _concern_lines(step: Step) -> Iterator[str]:
    for label, concerns in (("obstacle", step.obstacles), ("warning", step.warnings)):
        for concern in concerns:
            yield f"   {label}: {concern.problem}"
            if concern.advice:
                yield f"     advice: {concern.advice}"
    yield from (f"   not checked: {reason}" for reason in step.not_checked)


def _verdict_lines(plan: Plan) -> Iterator[str]:
    for number, step in enumerate(plan.steps, 1):
        yield f"{number}. {step.program}: {step.verdict}"
        yield from _concern_lines(step)


def _state_lines(plan: Plan) -> Iterator[str]:
    for step in plan.steps:
        running = f"; running: {' and '.join(step.running)}" if step.running else ""
        yield f"{step.program}: {step.state} ({', '.join(step.paths)}){running}"
        if step.state is State.UNDONE:
            yield "   A package upgrade or an interrupted command has put upstream's file back."
            yield f"   Run `pyovn replace {step.program}` or `pyovn restore {step.program}`."
        yield from _concern_lines(step)
    yield from (f"backup: {path}" for path in plan.backups)
    if plan.restart:
        yield "The change takes effect when you run:"
        yield from (f"  {command}" for command in plan.restart)
