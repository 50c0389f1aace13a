"""Tab completion for `ovs-appctl` and `ovn-appctl`: options, running daemons, and the commands of the chosen daemon."""

from __future__ import annotations

import os

from pyovn.cli.ctl.shell_words import replies, split
from pyovn.cli.getopt import OptionError
from pyovn.cli.options import parse_options
from pyovn.command_io.appctl import AppctlError, ask, default_target, known_options, socket_of
from pyovn.core.paths import paths_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence


def complete(name: str, words: Sequence[str], env: Mapping[str, str]) -> str:
    """The completions, one per line.

    `words` holds the line up to the cursor and, optionally, the characters at which bash breaks words.
    """
    given = split(words[0])[1:] or [""]
    current = given.pop()
    found = replies(current, candidates(name, given, current, env), words[1] if len(words) > 1 else "")
    return "".join(f"{word}\n" for word in found)


def candidates(name: str, given: list[str], current: str, env: Mapping[str, str]) -> list[str]:
    """The candidates for the current word."""
    if given[-1:] in (["-t"], ["--target"]):
        return daemons(name, env)
    if current.startswith("--target="):
        return [f"--target={daemon}" for daemon in daemons(name, env)]
    try:
        options = parse_options(given, known_options(), stop_at_operand=True)
    except OptionError:
        return []
    if options.operands:
        return []
    if current.startswith("-"):
        return [f"--{option.name}" + ("=" if option.argument == "required" else "") for option in known_options()]
    return commands(name, options.last("target", default_target(name)), env)


def daemons(name: str, env: Mapping[str, str]) -> list[str]:
    """The daemons that have a pid file."""
    try:
        files = os.listdir(paths_of(name, env).rundir)
    except OSError:
        return []
    return [file.removesuffix(".pid") for file in files if file.endswith(".pid")]


def commands(name: str, target: str, env: Mapping[str, str]) -> list[str]:
    """The commands of a running daemon."""
    try:
        text = str(ask(socket_of(name, target, env), target, "text", ["list-commands"]))
    except AppctlError:
        return []
    return [line.split()[0] for line in text.splitlines()[1:] if line.strip()]
