"""The commands of `pyovn`. The program, the lab, the help, the manual and Tab completion all read `COMMANDS`.

A command is a module with a `SYNTAX` and a function `run(call)` that returns the exit status:

    SYNTAX = Syntax("usage: pyovn switches [OPTIONS]\\n\\nCount the switches.", databases=databases.OPTIONS)

    def run(call: Call) -> int:
        call.out.write(f"{len(call.databases.store(NORTHBOUND).rows(nb.LogicalSwitch))}\\n")
        return 0

For Tab, it may also have a function `completions(call)` with the candidates for the next operand.

`call.py` parses the command line, prints the help, and turns an error into a line and an exit status. `databases.py`
opens the databases. The modules of this package reach the machine only through `host.py`, so they also run in the lab.
The commands that need a real machine are in `programs/subcommands/`.
"""

from __future__ import annotations

_ASK = "Ask about a network"
_WATCH = "Look at a network"
_HOST = "Examine this host or central node"
_CHANGE = "Change a network or this machine"
_TRY = "Try pyovn without a cloud"
_HELP = "Get help"

_PORTABLE = "pyovn.commands"
_REAL = "pyovn.programs.subcommands"


class Command:
    """A line of the table. Its module is imported only when it is needed, so that each command starts quickly."""

    def __init__(self, group: str, package: str, summary: str) -> None:
        self.group = group
        """The heading under which `pyovn --help` lists the command."""
        self.package = package
        """The package that has a module with the command's name."""
        self.summary = summary

    @property
    def runs_in_lab(self) -> bool:
        return self.package == _PORTABLE


COMMANDS = {
    "why": Command(_ASK, _PORTABLE, "explain whether one VM reaches another, and which row blocks the traffic"),
    "problems": Command(_ASK, _PORTABLE, "list configuration errors, with commands that fix them"),
    "check": Command(_ASK, _PORTABLE, "check the network against a file of required and forbidden traffic"),
    "preview": Command(_ASK, _PORTABLE, "show what commands of ovn-nbctl would change, without committing them"),
    "outside": Command(_ASK, _PORTABLE, "print the routers and machines that why and check assume outside OVN"),
    "map": Command(_WATCH, _REAL, "show a live map of the network in a browser, and serve Prometheus metrics"),
    "graph": Command(_WATCH, _PORTABLE, "draw the logical network and the hosts as text or SVG"),
    "doctor": Command(_HOST, _PORTABLE, "find this machine's faults, and print the commands that fix them"),
    "observe": Command(_HOST, _PORTABLE, "print the drops, with the row that caused each, and the new connections"),
    "traffic": Command(_HOST, _PORTABLE, "print the traffic of each port, floating IP, load balancer and ACL"),
    "metrics": Command(_HOST, _REAL, "print or serve this machine's Prometheus metrics"),
    "apply": Command(
        _CHANGE, _PORTABLE, "make the northbound database agree with a topology file, or show what differs"
    ),
    "export": Command(_CHANGE, _PORTABLE, "print a topology file for a network that was built by hand"),
    "undo": Command(_CHANGE, _PORTABLE, "list the latest northbound transactions, and revert some of them"),
    "drain": Command(_CHANGE, _PORTABLE, "move this gateway's routers to its standbys, for maintenance"),
    "undrain": Command(_CHANGE, _PORTABLE, "take this gateway back into service"),
    "replace": Command(_CHANGE, _REAL, "put pyovn's daemon in the place of upstream's, or check whether that is safe"),
    "restore": Command(_CHANGE, _REAL, "put upstream's daemon back after `pyovn replace`"),
    "demo": Command(_TRY, _REAL, "run five tutorials on simulated hosts, and show a network at work"),
    "lab": Command(_TRY, _REAL, "run a simulated network: at a prompt, from a topology file, or from a tutorial page"),
    "sample": Command(_TRY, _REAL, "print the directory with the databases of a sample cloud"),
    "help": Command(_HELP, "pyovn.manual", "print a command's page, or another man page; `help topics` lists them"),
    "manual": Command(_HELP, _REAL, "open the whole manual in a browser, with a search"),
    "completion": Command(_HELP, _REAL, "print a script for Tab completion in bash, zsh or fish"),
}


def usage() -> str:
    """The text of `pyovn --help`."""
    width = max(map(len, COMMANDS))
    groups: dict[str, str] = {}
    for name, command in COMMANDS.items():
        groups[command.group] = groups.get(command.group, "") + f"  {name:{width}}  {command.summary}\n"
    listing = "\n".join(f"{group}:\n{lines}" for group, lines in groups.items())
    return f"""\
usage: pyovn [--traceback] COMMAND [ARG...]

{listing}
For example: pyovn why --sample=broken-openstack internet 172.24.4.148 tcp/80

`pyovn COMMAND --help` lists a command's options, and `pyovn help COMMAND` shows its whole page.
An unexpected error has the exit status 2, and --traceback shows where it happened.
"""
