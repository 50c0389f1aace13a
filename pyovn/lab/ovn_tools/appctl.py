"""`ovs-appctl`, `ovn-appctl` and `ovs-dpctl`: the management commands of a node's daemons."""

from __future__ import annotations

import json
from dataclasses import replace
from functools import partial
from posixpath import basename

from pyovn.cli.options import COMMON, Option, parse_options
from pyovn.cli.standby import connection, offer_cluster_reset, offer_standby
from pyovn.cli.version import version_text
from pyovn.cli.without_effect import offer_without_effect
from pyovn.controller.commands import register
from pyovn.controller.injection import injected
from pyovn.lab.daemons.ovn_controller import OvnController
from pyovn.lab.daemons.ovs_vswitchd import Vswitchd
from pyovn.lab.node import Daemon, Node
from pyovn.lab.ovn_tools.run import NodeRun
from pyovn.lab.shell.arguments import ToolError
from pyovn.logical.lexer import LogicalError
from pyovn.management import CommandError, Commands
from pyovn.vswitch.commands.command import Command, CommandRefused
from pyovn.vtep.gateway import Gateway

OPTIONS = (*COMMON, Option("pretty"), *(Option(name, "required", short) for name, short in zip(("target", "timeout", "format"), "tTf")))
USAGE = "usage: {} [-t DAEMON] COMMAND [ARG...]\n`list-commands` lists the commands of a daemon.\n"
OF_PROCESSES = ("vlog/", "coverage/", "memory/", "stopwatch/", "cluster/", "ovsdb-server/")
NO_PROCESS = "simulated daemons have no logs, counters, files or clusters of their own"


def appctl(run: NodeRun) -> int:
    """Run a command in a daemon, which is named as such, or by the path of its socket or pid file."""
    options = parse_options(run.words, OPTIONS, stop_at_operand=True)
    if "help" in options:
        run.out.write(USAGE.format(run.name))
        return 0
    if not options.operands:
        raise ToolError("at least one non-option argument is required (use --help for help)")
    target = basename(options.last("target", "ovn-controller" if run.name == "ovn-appctl" else "ovs-vswitchd")).partition(".")[0]
    commands, (name, *arguments) = _commands(run.node, target), options.operands
    if name not in commands.by_name and name.startswith(OF_PROCESSES):
        raise ToolError(NO_PROCESS, 2, absent=NO_PROCESS)
    try:
        reply = str(commands.call(name, arguments))
    except (CommandError, CommandRefused, LogicalError) as error:
        run.err.write(f"{str(error).rstrip()}\n")
        raise ToolError(f"{target}: server returned an error", 2) from None
    if target in run.node.daemons:
        run.node.daemons[target].ring()
    if options.last("format", "text") == "json":
        reply = json.dumps({"reply": reply, "reply-format": "plain"}, indent=2 if "pretty" in options else None)
    run.out.write(reply if not reply or reply.endswith("\n") else f"{reply}\n")
    return 0


def dpctl(run: NodeRun) -> int:
    """`ovs-dpctl COMMAND` is `ovs-appctl dpctl/COMMAND`."""
    options = [word for word in run.words if word.startswith("-")]
    operands = [word for word in run.words if word not in options]
    return appctl(replace(run, words=[f"dpctl/{operands[0]}", *options, *operands[1:]] if operands else options))


def _commands(node: Node, target: str) -> Commands:
    commands = Commands()
    commands.register("list-commands", lambda _: commands.listing())
    commands.register("version", lambda _: version_text(target))
    daemon, server = node.daemons.get(target), node.databases if target == "ovsdb-server" else node.server(f"unix:{target}.sock")
    if server is not None:
        commands.register("ovsdb-server/list-dbs", lambda _: "\n".join(sorted(server.server.databases)))
    elif daemon is not None and daemon.running:
        offer_without_effect(commands, target)
        _offer(commands, daemon)
        commands.register("exit", partial(_exit, node, target), most=1)
    else:
        folder = "ovn" if target.startswith("ovn") else "openvswitch"
        raise ToolError(f'cannot read pidfile "/var/run/{folder}/{target}.pid" (No such file or directory)')
    return commands


def _offer(commands: Commands, daemon: Daemon) -> None:
    """Register the daemon's own commands."""
    if isinstance(daemon, Vswitchd):
        # Imported late, because most networks never need it.
        from pyovn.vswitch.commands.contents import COMMANDS

        for command in COMMANDS:
            commands.register(command.name, partial(_answer, daemon, command), usage=command.usage, least=command.least, most=command.most)
    elif isinstance(daemon, OvnController):
        register(commands, daemon.machine, lambda: daemon.sb.connected, daemon.stop)
        offer_cluster_reset(commands, {"sb": daemon.sb})
        commands.register("inject-pkt", partial(_inject, daemon), usage="MICROFLOW", least=1, most=1)
    elif isinstance(daemon.machine, Gateway):
        for name, store in daemon.stores.items():
            commands.register(f"{name}-connection-status", partial(connection, store))
    else:
        # No second instance waits for the lock.
        offer_standby(commands, daemon.machine, "", lambda lock: None, daemon.stores)


def _answer(daemon: Vswitchd, command: Command, words: list[str]) -> str:
    return command.answer(daemon.switch, words, daemon.world.now)


def _inject(daemon: OvnController, words: list[str]) -> str:
    daemon.machine.switch.send(injected(daemon.machine.db, words[0]))
    return ""


def _exit(node: Node, target: str, words: list[str]) -> str:
    if target == "ovn-controller" and "--restart" not in words:
        node.ovn_controller.leave()
    node.stop(target)
    return ""
