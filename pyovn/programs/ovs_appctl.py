"""`ovs-appctl` and `ovn-appctl`: run a command in a running daemon and print its reply (ovs-appctl(8))."""

from __future__ import annotations

import sys

from pyovn.command_io.appctl import AppctlError, ask, default_target, known_options, shown, socket_of
from pyovn.command_io.ending import end, entry_point
from pyovn.command_io.environment import environment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import NoReturn

USAGE = """\
{name}: send a command to a running {what} daemon
usage: {name} [TARGET] COMMAND [ARG...]
Targets:
  -t, --target=TARGET  a daemon's name, pid file or control socket
Common commands:
  list-commands      list the daemon's commands
  version            print the daemon's version
  vlog/list          list the log levels by module and destination
  vlog/set [SPEC]    set log levels: a module, a destination (syslog, console, file), a level
  vlog/reopen        reopen the log file after it has been renamed
Other options:
  -T, --timeout=SECS give up after this many seconds
  -f, --format=FMT   'text' (default) or 'json'
  --pretty           with --format=json: indented
  -h, --help         show this
  -V, --version      display version information
"""


@entry_point
def main() -> NoReturn:
    end(run("ovs-appctl", sys.argv[1:], environment()))


def run(name: str, arguments: Sequence[str], env: Mapping[str, str]) -> int:
    """Run the command line; returns the exit status."""
    try:
        return _run(name, arguments, env)
    except AppctlError as error:
        sys.stderr.write(f"{name}: {error}\n")
        return error.status


def _run(name: str, arguments: Sequence[str], env: Mapping[str, str]) -> int:
    from pyovn.cli.getopt import OptionError
    from pyovn.cli.options import parse_options

    if arguments[:1] == ["--complete"]:
        from pyovn.command_io.appctl_complete import complete

        sys.stdout.write(complete(name, arguments[1:], env))
        return 0
    try:
        options = parse_options(arguments, known_options(), stop_at_operand=True)
    except OptionError as error:
        raise AppctlError(str(error)) from None
    if "help" in options:
        sys.stdout.write(USAGE.format(name=name, what="OVN" if name == "ovn-appctl" else "Open vSwitch"))
        return 0
    if "option" in options:
        from pyovn.cli.options import listing

        sys.stdout.write(listing(known_options()))
        return 0
    if "version" in options:
        from pyovn.cli.version import version_text

        sys.stdout.write(version_text(name))
        return 0
    output = options.last("format", "text")
    if output not in ("text", "json"):
        raise AppctlError(f"value {output} on -f or --format is invalid")
    if "pretty" in options and output != "json":
        raise AppctlError("--pretty is supported with --format json only")
    _limit_time(options.last("timeout", ""), env)
    if not options.operands:
        raise AppctlError("at least one non-option argument is required (use --help for help)")
    target = options.last("target", default_target(name))
    answer = ask(socket_of(name, target, env), target, output, options.operands)
    sys.stdout.write(shown(answer, pretty="pretty" in options))
    return 0


def _limit_time(given: str, env: Mapping[str, str]) -> None:
    """End the program by SIGALRM after this many seconds, or those in OVS_CTL_TIMEOUT."""
    seconds = given or env.get("OVS_CTL_TIMEOUT", "")
    if not seconds:
        return
    if not seconds.isdigit() or int(seconds) == 0:
        raise AppctlError(f"value {seconds} on -T or --timeout is invalid")
    from pyovn.command_io.blocking import end_after

    end_after(int(seconds))


if __name__ == "__main__":
    main()
