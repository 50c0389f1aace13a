"""`ovs-appctl`, `ovn-appctl` and `ovs-dpctl`: the management commands of a node's daemons."""

from __future__ import annotations

import json
from dataclasses import replace
from posixpath import basename
from typing import Any

from pyovn.cli.options import COMMON, Option, parse_options
from pyovn.core.management import CommandError, Later, Structured
from pyovn.core.number import whole_number
from pyovn.lab.daemons.process import LabDaemon
from pyovn.lab.databases import LONGEST_WAIT_S, PATIENCE_S
from pyovn.lab.node import Node
from pyovn.lab.ovn_tools.run import NodeRun
from pyovn.lab.unix.shell.arguments import ToolError

OPTIONS = (
    *COMMON,
    Option("pretty"),
    *(Option(name, "required", short) for name, short in zip(("target", "timeout", "format"), "tTf")),
)
USAGE = "usage: {} [-t DAEMON] COMMAND [ARG...]\n`list-commands` lists the commands of a daemon.\n"
OF_PROCESSES = ("vlog/", "coverage/", "memory/", "stopwatch/", "cluster/")
NO_PROCESS = "simulated daemons have no log levels, counters or clusters of their own"


def appctl(run: NodeRun) -> int:
    """Run a management command. The target daemon is given by name, or by the path of its socket or pid file."""
    options = parse_options(run.words, OPTIONS, stop_at_operand=True)
    if "help" in options:
        run.out.write(USAGE.format(run.name))
        return 0
    if not options.operands:
        raise ToolError("at least one non-option argument is required (use --help for help)")
    target = basename(
        options.last("target", "ovn-controller" if run.name == "ovn-appctl" else "ovs-vswitchd")
    ).partition(".")[0]
    daemon = _daemon(run.node, target)
    name, *arguments = options.operands
    if name not in daemon.process.commands.by_name and name.startswith(OF_PROCESSES):
        raise ToolError(NO_PROCESS, 2, absent=NO_PROCESS)
    timeout_s = run.node.time_limit(whole_number(options.last("timeout", ""))) or PATIENCE_S
    try:
        reply = _call(daemon, name, arguments, min(timeout_s, LONGEST_WAIT_S))
    except CommandError as error:
        run.err.write(f"{str(error).rstrip()}\n")
        raise ToolError(f"{target}: server returned an error", 2) from None
    if options.last("format", "text") == "json":
        value = reply.value if isinstance(reply, Structured) else {"reply": reply, "reply-format": "plain"}
        reply = json.dumps(value, indent=2 if "pretty" in options else None)
    run.out.write(reply if not reply or reply.endswith("\n") else f"{reply}\n")
    return 0


def dpctl(run: NodeRun) -> int:
    """Run `ovs-dpctl COMMAND` as `ovs-appctl dpctl/COMMAND`."""
    options = [word for word in run.words if word.startswith("-")]
    operands = [word for word in run.words if word not in options]
    return appctl(replace(run, words=[f"dpctl/{operands[0]}", *options, *operands[1:]] if operands else options))


def _daemon(node: Node, target: str) -> LabDaemon[Any]:
    server = node.databases if target == "ovsdb-server" else node.server(f"unix:{target}.sock")
    daemon = server or node.daemons.get(target)
    if daemon is None or not daemon.running:
        directory = "ovn" if target.startswith("ovn") else "openvswitch"
        raise ToolError(f'cannot read pidfile "/var/run/{directory}/{target}.pid" (No such file or directory)')
    return daemon


def _call(daemon: LabDaemon[Any], name: str, arguments: list[str], timeout_s: float) -> str:
    """Run a management command and return its output.

    The daemons finish their pending work before and after the command.
    """
    world = daemon.host.world
    world.run(0)
    reply = daemon.process.commands.call(name, arguments)
    daemon.freeze(frozen=False) if name == "exit" else daemon.ring()
    world.run(0)
    if not isinstance(reply, Later):
        return reply
    if not world.run_until(lambda: reply.done, world.now + timeout_s) or reply.problem:
        raise CommandError(reply.problem or "timed out waiting for the daemon's reply")
    return reply.text + "".join(reply.parts)
