"""`pyovn problems` and `pyovn preview`.

They run `ovn-nbctl problems` and `ovn-nbctl --preview`, which only pyovn has, so that these work on machines where
`ovn-nbctl` is upstream's.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from copy import copy
from functools import partial
from typing import TYPE_CHECKING

from pyovn.cli.client import CommandError, Unreachable
from pyovn.cli.ctl.grammar import global_options
from pyovn.cli.ctl.program import Program, takes
from pyovn.cli.getopt import SHORT, OptionError, getopt, require_one_pair
from pyovn.cli.nbctl import PROGRAM
from pyovn.cli.nbctl.problems import NAMED_SOUTHBOUND
from pyovn.cli.why.invocation import SOUTHBOUND, QuestionRun, is_file, names_zones
from pyovn.core.role import reach_packages

if TYPE_CHECKING:
    from pyovn.cli.client import Client, Target, Writer

RunCtl = Callable[..., int]
"""Runs a ctl program in this process, on a command line and an environment; returns the exit status.

If the caller passes a `QuestionRun`, this function must also take the keyword `connect`.
"""

_COMMON_HELP = """\
  --nb=REMOTE|FILE    the northbound database (default: $OVN_NB_DB, or this machine's)
  --sb=REMOTE|FILE    the southbound database (default: $OVN_SB_DB, or this machine's)
  --no-leader-only    accept any cluster member, not just the leader
  -t, --timeout=SECS  give up after this time
  -p, --private-key=FILE, -c, --certificate=FILE, -C, --ca-cert=FILE
  -h, --help          display this help message"""

PROBLEMS_USAGE = f"""\
usage: pyovn problems [OPTIONS]

Print errors and unused rows in the northbound database, and problems of hosts,
with commands that fix them. This is the same as `ovn-nbctl problems`.

OPTIONS
  --json              print the problems as JSON
  --fail-on-error     exit with 1 if there is an error; warnings do not count
{_COMMON_HELP}

For several zones, repeat --nb and --sb, or name a directory or an archive. The zones are also compared.
Without --fail-on-error, the exit status is 0 if the database was examined, even if it has problems.
"""

PREVIEW_USAGE = f"""\
usage: pyovn preview [OPTIONS] COMMAND [ARG...] [-- COMMAND [ARG...]]...

Show the rows, logical flows and reachability that commands of ovn-nbctl would change.
Nothing is committed. This is the same as `ovn-nbctl --preview`, and takes its options.

OPTIONS
  --all               show all changes; write `-- --all destroy` for the option of `destroy`
  --json              print the preview as JSON
  --check=FILE        also list the lines of this `pyovn check` file that would newly fail
  --outside=FILE      facts about physical routers, machines and guests; see `pyovn outside`
  --well-behaved      for --check, assume that senders use their own addresses and ordinary headers
{_COMMON_HELP}

--nb may also name a directory or an archive. If that has several zones, --nb=PATH#TEXT chooses one by its file names.
The exit status is 1 if the commands would fail or would break a line of the file, and 0 otherwise.
"""


def problems(
    words: Sequence[str],
    env: Mapping[str, str],
    out: Writer,
    err: Writer,
    run_ctl: RunCtl,
    *,
    call: QuestionRun | None = None,
) -> int:
    """Run `pyovn problems`; returns the exit status. `call` gives access to directories, archives and several zones."""
    try:
        if call is not None and (names_zones(_given(words)[0], call.host) or _names_two_files(_given(words)[0])):
            return min(call.run("pyovn problems", "fail-on-error", words, _problems_of_zones), 1)
        options, variables, operands = _parse(words)
        if "--help" in options:
            out.write(PROBLEMS_USAGE)
            return 0
        if operands:
            raise OptionError(f"'{operands[0]}' is not understood; use --help for usage")
    except OptionError as error:
        err.write(f"pyovn problems: {error}\n")
        return 1
    # Pass --dry-run so that nothing is written: otherwise any ovn-nbctl command creates a missing NB_Global row.
    return run_ctl(_named("pyovn problems"), ["--dry-run", *options, "problems"], {**env, **variables})


def _problems_of_zones(call: QuestionRun) -> int:
    if "help" in call.options:
        call.out.write(PROBLEMS_USAGE)
        return 0
    if call.words:
        raise OptionError(f"'{call.words[0]}' is not understood; use --help for usage")
    reach_packages()
    from pyovn.cli.why.problems import problems_of_files, problems_of_zones

    return problems_of_zones(call) if call.bundle else problems_of_files(call)


def _names_two_files(given: Sequence[tuple[str, str]]) -> bool:
    options = dict(given)
    return all(name in options and is_file(options[name]) for name in ("nb", "sb"))


def preview(
    words: Sequence[str],
    env: Mapping[str, str],
    out: Writer,
    err: Writer,
    run_ctl: RunCtl,
    *,
    call: QuestionRun | None = None,
) -> int:
    """Run `pyovn preview`; returns the exit status. `call` gives access to directories and archives."""
    try:
        options, variables, operands = _parse(words)
        if "--help" in options:
            out.write(PREVIEW_USAGE)
            return 0
        given, _ = _given(words)
        if call is not None and names_zones(given, call.host):
            with call.errors():
                call.take_options(given)
                call.choose_only_zone("a preview")
            run_ctl = partial(run_ctl, connect=partial(_connect_to_chosen, call))
    except CommandError as error:
        err.write(f"pyovn preview: {error}\n")
        return 1
    options = ["--preview=all" if option == "--all" else option for option in options]
    return run_ctl(_named("pyovn preview"), ["--preview", *options, *operands], {**env, **variables})


def _connect_to_chosen(call: QuestionRun, target: Target) -> Client:
    """A client of a database of the zone that `call` has chosen, whatever remote the target names."""
    from pyovn.cli.copies import ReadOnlyClient

    if target.database == SOUTHBOUND and "sb" not in call.options:
        raise Unreachable(target.remotes, "the zone has no southbound database")
    return ReadOnlyClient(call.file(target.database).database, call.remote(target.database))


def _known() -> dict[str, bool | None]:
    return PROGRAM.options | global_options(_named("")) | takes("nb= sb=")


def _given(words: Sequence[str]) -> tuple[list[tuple[str, str]], list[str]]:
    return getopt(_known(), SHORT, words, stop_at_operand=True)


def _parse(words: Sequence[str]) -> tuple[list[str], dict[str, str], list[str]]:
    """Split the command line into options for `ovn-nbctl`, the environment variable that replaces --sb, and the
    commands.
    """
    known = _known()
    given, operands = _given(words)
    require_one_pair([name for name, _ in given])
    given = [("db" if name == "nb" else name, value) for name, value in given]
    options = [f"--{name}={value}" if value or known[name] else f"--{name}" for name, value in given if name != "sb"]
    variables = {"OVN_SB_DB": remote, NAMED_SOUTHBOUND: remote} if (remote := dict(given).get("sb")) else {}
    return options, variables, ["--", *operands] if operands and operands[0].startswith("-") else operands


def _named(name: str) -> Program:
    """`ovn-nbctl` under another name, and without its daemon mode."""
    program = copy(PROGRAM)
    program.name = name
    program.daemon_variable = ""
    return program
