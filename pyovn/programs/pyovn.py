"""`pyovn`: the commands that upstream OVN lacks.

Each is a function in its own module, which is imported only when the command runs.
"""

from __future__ import annotations

import posix
import sys

from pyovn.command_io.ending import end, end_if_pipe_is_closed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

NAME = "pyovn"
TRACEBACK = "--traceback"
INTERRUPTED = 130
UNEXPECTED = 2
"""The exit status after an unexpected exception. Python's own, 1, is the answer "no" of several commands."""

COMMANDS = {
    "demo": (
        "pyovn.programs.subcommands.demo:main",
        "run five tutorials on simulated hosts, and show a network at work",
    ),
    "lab": (
        "pyovn.programs.subcommands.lab:main",
        "run a simulated network: at a prompt, from a topology file, or from a tutorial page",
    ),
    "why": (
        "pyovn.programs.subcommands.why:main",
        "explain whether one VM reaches another, and which row blocks the traffic",
    ),
    "check": (
        "pyovn.programs.subcommands.why:check",
        "check the network against a file of required and forbidden traffic",
    ),
    "outside": (
        "pyovn.programs.subcommands.why:outside",
        "print the routers and machines that why and check assume outside OVN",
    ),
    "problems": (
        "pyovn.programs.subcommands.inspection:problems",
        "list configuration errors, with commands that fix them",
    ),
    "preview": (
        "pyovn.programs.subcommands.inspection:preview",
        "show what commands of ovn-nbctl would change, without committing them",
    ),
    "doctor": (
        "pyovn.programs.subcommands.doctor:main",
        "find the faults of this host or central node, and print the commands that fix them",
    ),
    "observe": (
        "pyovn.programs.subcommands.observe:main",
        "print this host's drops, with the row that caused each, and its new connections",
    ),
    "drain": (
        "pyovn.programs.subcommands.drain:drain",
        "move this gateway's routers to its standbys, for maintenance",
    ),
    "undrain": ("pyovn.programs.subcommands.drain:undrain", "take this gateway back into service"),
    "traffic": (
        "pyovn.programs.subcommands.traffic:main",
        "print this host's traffic for each port, floating IP, load balancer and ACL",
    ),
    "undo": (
        "pyovn.programs.subcommands.undo:main",
        "list the latest transactions of the northbound database, and revert some of them",
    ),
    "map": (
        "pyovn.programs.subcommands.map:main",
        "show a live map of the network in a browser, and serve Prometheus metrics",
    ),
    "metrics": (
        "pyovn.programs.subcommands.metrics:main",
        "print or serve the Prometheus metrics of this host or central node",
    ),
    "graph": ("pyovn.programs.subcommands.graph:main", "draw the logical network and the hosts as text or SVG"),
    "sample": ("pyovn.programs.subcommands.sample:main", "print the directory of a sample cloud, to pass as --nb"),
    "replace": (
        "pyovn.programs.subcommands.replace:replace",
        "put pyovn's daemon in the place of upstream's, or check whether that is safe",
    ),
    "restore": ("pyovn.programs.subcommands.replace:restore", "put upstream's daemon back after `pyovn replace`"),
    "help": (
        "pyovn.manual.reader:main",
        "print a man page, such as `checks`, `json` or `ovn-nb`; `help topics` lists them",
    ),
}
"""For each command: its function, which takes the arguments and returns the exit status, and its description."""
READING = ("why", "check", "outside", "problems", "preview", "doctor", "map", "graph")
"""The commands that only read, and look for the databases of other installations."""


def usage() -> str:
    width = max(map(len, COMMANDS))
    lines = (f"  {name:{width}}  {text}" for name, (_, text) in COMMANDS.items())
    notes = (
        f"`{NAME} COMMAND --help` describes a command.",
        f"An unexpected error has the exit status {UNEXPECTED}, and {TRACEBACK} shows where it happened.",
    )
    return "\n".join([f"usage: {NAME} [{TRACEBACK}] COMMAND [ARG...]", "", *lines, "", *notes, ""])


def run(words: Sequence[str]) -> int:
    """Run a command line; returns the exit status."""
    if len(words) > 1 and words[0] == "help" and words[1] in COMMANDS:
        words = [words[1], "--help"]
    if not words or words[0] in ("-h", "--help") or list(words) == ["help"]:
        sys.stdout.write(usage())
        return 0
    if words[0] in ("-V", "--version"):
        from pyovn.cli.version import version_text
        from pyovn.runtime.commit import commit

        sys.stdout.write(version_text(NAME) + (f"commit {known}\n" if (known := commit()) else ""))
        return 0
    if words[0] not in COMMANDS:
        from difflib import get_close_matches

        near = get_close_matches(words[0], COMMANDS)
        advice = f"did you mean {' or '.join(sorted(near))}?" if near else "`pyovn --help` lists the commands"
        sys.stderr.write(f"{NAME}: unknown command '{words[0]}'; {advice}\n")
        return 1
    from importlib import import_module

    from pyovn.core.role import reach_packages

    if words[0] != "why":
        # Do not import `site` for `pyovn why`, whose whole run usually takes less time than adding site-packages to the
        # import path.
        reach_packages()
    if words[0] in READING:
        import os

        from pyovn.command_io.installations import installed_settings

        os.environ.update(installed_settings(os.environ))
    module, _, function = COMMANDS[words[0]][0].partition(":")
    status: int = getattr(import_module(module), function)(list(words[1:]))
    return status


def main() -> None:
    words = sys.argv[1:]
    shows_traceback = words[:1] == [TRACEBACK]
    try:
        end(run(words[1:] if shows_traceback else words), unwritten=UNEXPECTED)
    except KeyboardInterrupt:
        try:
            sys.stdout.flush()
        finally:
            # Exit even if the flush fails, or a second signal interrupts it.
            posix._exit(INTERRUPTED)
    except Exception as error:
        if isinstance(error, BrokenPipeError):
            end_if_pipe_is_closed()
        try:
            _report(error, shows_traceback=shows_traceback)
        finally:
            end(UNEXPECTED)


def _report(error: Exception, *, shows_traceback: bool) -> None:
    if shows_traceback:
        sys.excepthook(type(error), error, error.__traceback__)
        return
    if isinstance(error, MemoryError):
        sys.stderr.write(f"{NAME}: there is not enough memory for this command and its input\n")
        return
    text = " ".join(f"{type(error).__name__}: {error}".split()).removesuffix(":")
    sys.stderr.write(f"{NAME}: unexpected error ({text}); `{NAME} {TRACEBACK} COMMAND` shows where it happened\n")


if __name__ == "__main__":
    main()
