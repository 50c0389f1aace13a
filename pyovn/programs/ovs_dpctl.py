"""`ovs-dpctl`: shows and changes the datapath (ovs-dpctl(8)), by the commands `dpctl/...` of ovs-vswitchd."""

from __future__ import annotations

import os
import sys

from pyovn.cli.version import version_text
from pyovn.command_io.ending import end, entry_point
from pyovn.programs.ovs_appctl import run

NAME = "ovs-dpctl"

USAGE = """\
ovs-dpctl: shows and changes the datapath of ovs-vswitchd
usage: ovs-dpctl [-t TARGET] COMMAND [ARG...]

The commands are those of `ovs-appctl list-commands` that begin with dpctl/, such as
  show                   datapaths and their ports
  dump-flows             cached flows (megaflows), with their actions
  get-flow UFID          one of them, by the identifier that `dump-flows -m` prints
  dump-conntrack         tracked connections
  flush-conntrack        delete them
Without the daemon:
  normalize-actions KEY ACTIONS [NAME=NUMBER...]   datapath actions in a form that can be compared
"""


@entry_point
def main() -> None:
    words = sys.argv[1:]
    if not words or {"-h", "--help", "help", "list-commands"} & set(words):
        sys.stdout.write(USAGE)
        end(0 if words else 1)
    if {"-V", "--version"} & set(words):
        sys.stdout.write(version_text(NAME))
        end(0)
    if words[0] in ("-t", "--target"):
        target = words[:2]
    elif words[0].startswith("--target="):
        target = words[:1]
    else:
        target = []
    rest = words[len(target) :]
    # Separate the options from the operands, because a command's options may precede its name.
    options = [word for word in rest if word.startswith("-")]
    command, *arguments = [word for word in rest if not word.startswith("-")] or [""]
    if command == "normalize-actions":
        end(_normalize(arguments))
    timeout = [word for word in options if word.startswith("--timeout")]
    own = [word for word in options if word not in timeout]
    end(min(1, run(NAME, [*target, *timeout, f"dpctl/{command}", *own, *arguments], os.environ)))


def _normalize(arguments: list[str]) -> int:
    from pyovn.vswitch.text.normalize import normalize_actions

    ports = dict(word.partition("=")[::2] for word in arguments[2:])
    try:
        if len(arguments) < 2 or not all(map(str.isdecimal, ports.values())):
            raise ValueError("normalize-actions takes KEY ACTIONS [NAME=NUMBER...]")
        sys.stdout.write(
            normalize_actions(arguments[0], arguments[1], {name: int(number) for name, number in ports.items()})
        )
    except ValueError as error:
        sys.stderr.write(f"{NAME}: {error}\n")
        return 1
    return 0


if __name__ == "__main__":
    main()
