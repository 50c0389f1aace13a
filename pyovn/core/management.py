"""The management commands of a daemon, which `ovs-appctl` runs (ovs-appctl(8))."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from pyovn.core.value import Value

MANY = 1000

LEFT_OUT, REMOTE_ERRORS = "debug/left-out", "ovsdb-server/remote-errors"
"""The commands by which `ovn-ctl status_…` reads a daemon's refused rows and failing remotes."""
IPSEC_FAILURE = "tunnels cannot be encrypted until strongSwan accepts the configuration"
"""The beginning of the one line of `IPSEC_PROBLEMS` that is not about a setting."""
IPSEC_PROBLEMS = "tunnels/problems"
"""The command that prints a line for each reason why ovs-monitor-ipsec cannot have the tunnels encrypted as
configured.
"""
EXPIRING = "list-expiring-certificates"
"""The command that prints a line for each of a daemon's certificates that expires within 30 days."""
SOURCE_RESET = "ovsdb-server/cluster-state-reset"
"""The command that lets a relay or backup server accept a cluster that was created anew."""
SET_REMOTES = "set-remotes"
"""The command by which a cluster's member gives its ovn-northd a new list of members."""
REVOCATION_FILE = "ovsdb-server/get-revocation-file"
"""The command by which `ovn-ctl remove-host` learns whether a server refuses revoked certificates."""
CHASSIS_STATUS, CHASSIS_READY, CHASSIS_FAILED = "chassis-status", "ready", "failed: "
"""The command that reports whether ovn-controller's host is a usable chassis, the reply if the host is usable, and the
prefix of the reply after a persistent failure.
"""
CHASSIS_UNREGISTERED = f"{CHASSIS_FAILED}not registered: "
FLOW_COUNTS = "debug/flow-counts"
UNUSABLE_FLOWS = "debug/unusable-flows"
COMPARE_FLOWS, FLOW_DIFFERENCES, COMPARISON_S = "debug/compare-flows", "debug/flow-differences", 60
"""The commands that begin a comparison of ovn-controller's flows with the switch's and print its result, and its time
limit.
"""
FLOWS_STATUS, FLOWS_INSTALLED = "flows-status", "installed"
"""The command that reports whether the switch has all flows that ovn-controller wants, and the reply if it has."""
GATEWAY_STATUS = "gateway-status"
"""The command that reports whether a gateway yields its ports (`catalogue/gateway_state.py`)."""
HAND_OVER = "gateway-hand-over"
"""The command that drains a gateway for the restart of its daemons."""
STANDBY, NOT_ON_STANDBY = "bfd/standby", "not on standby"
"""The command that keeps a gateway on standby during its upgrade, and its reply at other times."""


class PauseReason(NamedTuple):
    """A condition that keeps a daemon paused, and the command line that removes it."""

    problem: str
    fix: str
    host: str = ""
    """The machines on which to run the command, if not the daemon's own."""

    def status_lines(self) -> str:
        """The lines that follow `Status: paused` in the reply to `status`."""
        place = f"Run on: {self.host}\n" if self.host else ""
        return f"Reason: {self.problem}\nFix: {self.fix}\n{place}"


def pause_reasons_in(status: str) -> list[PauseReason]:
    """The reasons in a reply to `status`. There are none if the operator has paused the daemon."""
    entries: list[dict[str, str]] = [{}]
    for line in status.splitlines():
        name, _, value = line.partition(": ")
        if name == "Reason":
            entries.append({})
        entries[-1][name] = value
    return [PauseReason(each["Reason"], each["Fix"], each.get("Run on", "")) for each in entries[1:] if "Fix" in each]


class CommandError(Exception):
    """The command failed; the text is the message for the user."""


@dataclass(slots=True, eq=False)
class Later:
    """The deferred result of a management command that is still running: `text` is its output, `problem` its error
    message.
    """

    done: bool = False
    text: str = ""
    problem: str = ""
    is_abandoned: bool = False
    """Whether the client disconnected before the command finished."""
    parts: deque[str] = field(default_factory=deque)
    """The output in pieces, used instead of `text` when it may be too long to send in one loop iteration."""

    def finish(self, problem: str = "") -> None:
        """Mark the command as finished. A non-empty `problem` is its error message."""
        self.done = True
        self.problem = problem


class Structured(str):
    """A command's text output, with the equivalent for `--format json` in `value`."""

    value: object


Handler = Callable[[list[str]], "str | Later"]
"""Takes a command's arguments and returns its output, now or later; raises `CommandError`."""


class Command(Value, frozen=True):
    """A management command, with its usage text and the number of arguments that it accepts."""

    name: str
    usage: str
    min_args: int
    max_args: int
    handler: Handler


@dataclass(slots=True)
class Commands:
    """The commands of a daemon by name."""

    by_name: dict[str, Command] = field(default_factory=dict)

    def register(self, name: str, handler: Handler, *, usage: str = "", min_args: int = 0, max_args: int = 0) -> None:
        """Register a command; replaces one with the same name."""
        self.by_name[name] = Command(name, usage, min_args, max_args, handler)

    def call(self, name: str, arguments: list[str]) -> str | Later:
        """Run a command.

        An unknown name or a wrong argument count raises `CommandError` with Open vSwitch's wording.
        """
        command = self.by_name.get(name)
        if command is None:
            raise CommandError(f'"{name}" is not a valid command (use "list-commands" to see a list of valid commands)')
        if len(arguments) < command.min_args:
            raise CommandError(f'"{name}" command requires at least {command.min_args} arguments')
        if len(arguments) > command.max_args:
            raise CommandError(f'"{name}" command takes at most {command.max_args} arguments')
        return command.handler(arguments)

    def listing(self) -> str:
        """The output of `list-commands`."""
        lines = [f"  {command.name:<23} {command.usage}" for _, command in sorted(self.by_name.items())]
        return "\n".join(["The available commands are:", *lines]) + "\n"
