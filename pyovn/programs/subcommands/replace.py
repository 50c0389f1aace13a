"""The command lines of `pyovn replace` and `pyovn restore`."""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Iterator, Sequence
from dataclasses import asdict

from pyovn.cli.doctor import MAX_TIMEOUT_S
from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Option, Options, parse_options
from pyovn.command_io.lab_shell import is_directed_to_lab
from pyovn.core.number import whole_number
from pyovn.core.printable import printable
from pyovn.diagnostics.tools.doctor.replaced import PREFIXES, SCHEMAS
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.replacement import ReplacementError, steps
from pyovn.replacement.files import State
from pyovn.replacement.installation import Installation
from pyovn.replacement.results import Plan, Step, Unsafe

_SHARED_USAGE = """
PROGRAM is ovn-controller, ovs-vswitchd, ovsdb-server, ovn-northd or schemas. The last means the northbound and
southbound schema files, which ovn-northd includes. Without a PROGRAM, the command shows the present state.

OPTIONS
  --check             change nothing, and say whether each step is safe, in their order (default: all programs)
  --force             take a step in spite of the checks
  --json              print the results as JSON{}
  --prefix=DIR        the upstream installation (default: /usr/local, then /usr)
  -t, --timeout=SECS  wait this long for each answer of a daemon (default: 30)
  -h, --help          display this help message

The exit status is 1 if a step is blocked or refused. It is 2 after an error, or if --check could not check everything.
"""
REPLACE_USAGE = f"""\
usage: pyovn replace [OPTIONS] [PROGRAM...]

Puts pyovn's daemon at the path of upstream's, and keeps the original. Upstream's packages, units and scripts stay.
It refuses a step that would cause an outage. It restarts nothing, and prints the command that does.
{_SHARED_USAGE.format("")}"""
_KEEP_CHANGES = """
  --keep-changes      with ovn-northd: convert the stopped databases to the older schemas, so no backup is needed"""
RESTORE_USAGE = f"""\
usage: pyovn restore [OPTIONS] [PROGRAM...]

Undoes `pyovn replace`, and puts upstream's daemon back at its path.
It refuses a step that would cause an outage. It restarts nothing, and prints the command that does.
{_SHARED_USAGE.format(_KEEP_CHANGES)}"""
OPTIONS = (
    Option("check"),
    Option("force"),
    Option("json"),
    Option("prefix", "required"),
    Option("timeout", "required", short="t"),
    Option("help", short="h"),
)
RESTORE_OPTIONS = (*OPTIONS, Option("keep-changes"))
REFUSED = 1
INCOMPLETE = 2
TIMEOUT_S = 30


def replace(words: list[str]) -> int:
    return _main("replace", REPLACE_USAGE, OPTIONS, words)


def restore(words: list[str]) -> int:
    return _main("restore", RESTORE_USAGE, RESTORE_OPTIONS, words)


def _main(verb: str, usage: str, known: Sequence[Option], words: list[str]) -> int:
    try:
        options = parse_options(words, known)
        if "help" in options:
            sys.stdout.write(usage)
            return 0
        if is_directed_to_lab():
            raise CannotCheck("this shell is directed to a simulated host; use another one to change this machine")
        return _run(verb, options)
    except (OptionError, ReplacementError, CannotCheck) as error:
        reason = str(error)
    except BrokenPipeError:
        raise
    except OSError as error:
        reason = f"{error.filename}: {error.strerror}"
    sys.stderr.write(f"pyovn {verb}: {printable(reason)}\n")
    return INCOMPLETE


def _installation(options: Options) -> Installation:
    for name in options.operands:
        if name not in steps.ORDER:
            raise OptionError(f"unknown program '{name}'; choose from {', '.join(steps.ORDER)}")
    timeout_s = whole_number(options.last("timeout", str(TIMEOUT_S)))
    if not 0 < timeout_s <= MAX_TIMEOUT_S:
        raise OptionError(f"the timeout must be 1 to {MAX_TIMEOUT_S} seconds")
    if "prefix" not in options:
        return Installation(PREFIXES, timeout_s)
    if not (prefix := options.last("prefix", "")):
        raise OptionError("--prefix needs a directory")
    return Installation([os.path.realpath(prefix)], timeout_s)


def _run(verb: str, options: Options) -> int:
    to_pyovn = verb == "replace"
    installation = _installation(options)
    programs = steps.chosen(installation, options.operands, to_pyovn=to_pyovn)
    keeps_changes = "keep-changes" in options
    if keeps_changes and "ovn-northd" not in options.operands:
        raise OptionError("--keep-changes needs the program ovn-northd")

    if "check" in options:
        plan = Plan(steps.judged(installation, programs, to_pyovn=to_pyovn, keeps_changes=keeps_changes))
        _print(options, plan, _verdict_lines(plan))
        verdicts = {step.verdict for step in plan.steps}
        if steps.BLOCKED in verdicts:
            return REFUSED
        return INCOMPLETE if steps.NOT_CHECKED in verdicts else 0

    if options.operands:
        with steps.exclusive(installation, programs):
            plan = Plan(steps.judged(installation, programs, to_pyovn=to_pyovn, keeps_changes=keeps_changes))
            if "force" not in options and any(_is_refused(step, to_pyovn=to_pyovn) for step in plan.steps):
                _print(options, plan, _verdict_lines(plan))
                sys.stderr.write(f"pyovn {verb}: nothing was changed; --force overrides the checks\n")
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
    _print(options, plan, _state_lines(plan))
    return 0


def _is_refused(step: Step, *, to_pyovn: bool) -> bool:
    """A running daemon is not replaced unchecked. On the way back, the checks say which doubts are obstacles."""
    # The schemas' step also concerns the databases, so it has work left even if its files are in place.
    if step.state is (State.REPLACED if to_pyovn else State.ORIGINAL) and step.program != SCHEMAS:
        return any(isinstance(obstacle, Unsafe) for obstacle in step.obstacles)
    return bool(step.obstacles or (to_pyovn and step.running and step.not_checked))


def _print(options: Options, plan: Plan, lines: Iterator[str]) -> None:
    if "json" in options:
        sys.stdout.write(json.dumps(asdict(plan), indent=2) + "\n")
    else:
        sys.stdout.write("".join(f"{printable(line)}\n" for line in lines))
    sys.stdout.flush()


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
