"""`pyovn preview`: runs `ovn-nbctl --preview`, which only pyovn has, even where `ovn-nbctl` is upstream's."""

from __future__ import annotations

from copy import copy
from functools import partial
from typing import TYPE_CHECKING

from pyovn.cli.client import Target, Unreachable
from pyovn.cli.ctl import session
from pyovn.cli.ctl.grammar import global_options
from pyovn.cli.getopt import SHORT
from pyovn.cli.nbctl import FAMILIES, PROGRAM
from pyovn.cli.options import Option
from pyovn.commands import databases, questions
from pyovn.commands.call import Call
from pyovn.commands.databases import NORTHBOUND, SOUTHBOUND
from pyovn.commands.syntax import HELP, Syntax

if TYPE_CHECKING:
    from collections.abc import Iterator

    from pyovn.cli.client import Client

USAGE = """\
usage: pyovn preview [OPTIONS] COMMAND [ARG...] [-- COMMAND [ARG...]]...

Show the rows, logical flows and reachability that commands of ovn-nbctl would change.
Nothing is committed. This is the same as `ovn-nbctl --preview`, and takes its options.
"""
OPTIONS = (
    Option("all", help="show all changes; write `-- --all destroy` for the option of `destroy`"),
    Option("json", help="print the preview as JSON"),
    Option(
        "check", "required", metavar="FILE", help="also list the lines of this `pyovn check` file that would newly fail"
    ),
    questions.OUTSIDE,
    Option("well-behaved", help="for --check, assume that senders use their own addresses and ordinary headers"),
)
NOTES = """\
If a directory or an archive has several zones, --nb=PATH#TEXT chooses one by its file names.
The exit status is 1 if the commands would fail or would break a line of the file, and 0 otherwise.
"""

_NBCTL = copy(PROGRAM)
"""`ovn-nbctl` under another name, and without its daemon mode."""
_NBCTL.name = "pyovn preview"
_NBCTL.daemon_variable = ""
_TAKES_VALUE = _NBCTL.options | global_options(_NBCTL)
_SHARED = {option.name for option in databases.OPTIONS}


def _further_options() -> Iterator[Option]:
    """The other options of `ovn-nbctl`, which the help leaves out."""
    declared = _SHARED | {option.name for option in (*OPTIONS, HELP)}
    letters = {name: letter for letter, name in SHORT.items()}
    for name, takes_value in _TAKES_VALUE.items():
        if name in declared:
            continue
        if takes_value is None:
            yield Option(name, "optional", letters.get(name, ""))
        else:
            yield Option(name, "required" if takes_value else "no", letters.get(name, ""))


SYNTAX = Syntax(
    USAGE,
    (*OPTIONS, *_further_options()),
    NOTES,
    databases.OPTIONS,
    error_status=1,
    stops_at_operand=True,
    finds_installation=True,
)


def completions(call: Call) -> list[str]:
    return [] if call.words else " ".join(FAMILIES.values()).split()


def run(call: Call) -> int:
    sources = call.databases
    sources.choose_only_zone("a preview")
    northbound = sources.client(NORTHBOUND)
    southbound = sources.southbound_beside(northbound)

    def connect(target: Target) -> Client:
        client = northbound if target.database == NORTHBOUND else southbound
        if client is None:
            raise Unreachable(target.remotes, "there is no southbound database")
        return client

    # The local ovn-northd answers only for its own southbound database.
    env = {**call.env, "OVN_SB_DB": sources.remote(SOUTHBOUND) if sources.is_named(SOUTHBOUND) else ""}
    ask_northd = partial(call.host.ask_northd, "pyovn/preview", is_long=True)
    return session.run(
        _NBCTL,
        _command_line(call),
        env,
        out=call.out,
        err=call.err,
        connect=connect,
        read_file=call.host.read,
        ask_compiler=None if sources.is_file(NORTHBOUND) else ask_northd,
    )


def _command_line(call: Call) -> list[str]:
    """The arguments for `ovn-nbctl`."""
    words = ["--preview"]
    for name, value in call.given:
        if name == "all":
            words.append("--preview=all")
        elif name not in _SHARED:
            words.append(f"--{name}={value}" if value or _TAKES_VALUE[name] else f"--{name}")
    if call.words and call.words[0].startswith("-"):
        words.append("--")
    return [*words, *call.words]
