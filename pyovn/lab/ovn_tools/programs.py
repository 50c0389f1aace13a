"""The table of OVN and Open vSwitch programs that a node's shell offers."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from pyovn.cli import detrace, icnbctl, icsbctl, nbctl, ovn_debug, sbctl, trace, vsctl, vtepctl
from pyovn.cli.ctl import session
from pyovn.cli.ctl.program import Program as CtlProgram
from pyovn.cli.version import version_text
from pyovn.commands import COMMANDS
from pyovn.commands.call import run_command
from pyovn.lab.node import Node
from pyovn.lab.ovn_tools.appctl import appctl, dpctl
from pyovn.lab.ovn_tools.database_tools import ovsdb_client, ovsdb_tool
from pyovn.lab.ovn_tools.node_host import NodeHost
from pyovn.lab.ovn_tools.openflow import ofctl, open_switch
from pyovn.lab.ovn_tools.run import Main, NodeRun, as_program
from pyovn.lab.ovn_tools.starting import DAEMONS, daemon, ovn_ctl, ovs_ctl
from pyovn.lab.unix.shell import Program
from pyovn.lab.unix.shell.arguments import ToolError
from pyovn.schemas import vtep


def ovn_tools(node: Node) -> dict[str, Program]:
    """The OVN and Open vSwitch programs by name.

    `ovs-tcpdump` is plain tcpdump, because every port of a simulated bridge has a device and needs no mirror.
    """
    return {
        "ovs-tcpdump": node.shell.programs["tcpdump"],
        **{name: as_program(node, name, main) for name, main in MAINS.items()},
    }


def _connected(program: Callable[..., int], run: NodeRun) -> int:
    return program(run.words, run.env, out=run.out, err=run.err, connect=run.connect)


def _with_switch(program: Callable[..., int], run: NodeRun) -> int:
    return _connected(partial(program, open_switch=partial(open_switch, run.node)), run)


def _ctl(program: CtlProgram, run: NodeRun) -> int:
    return _with_switch(partial(session.run, program, read_file=NodeHost(run).read), run)


def _with_version(main: Main, run: NodeRun) -> int:
    if run.words not in (["-V"], ["--version"]):
        return main(run)
    run.out.write(version_text(run.name))
    return 0


def _pyovn(run: NodeRun) -> int:
    commands = sorted(name for name, command in COMMANDS.items() if command.runs_in_lab)
    if not run.words or run.words[0] not in commands:
        raise ToolError(f"the commands on a simulated host are {', '.join(commands)}")
    return run_command(run.words[0], run.words[1:], run.env, out=run.out, err=run.err, host=NodeHost(run))


def _vtep_ctl(run: NodeRun) -> int:
    """Run vtep-ctl. Few hosts need the VTEP database, so it is created on first use."""
    run.node.databases.add(vtep)
    return _connected(vtepctl.run, run)


def _detrace(run: NodeRun) -> int:
    return detrace.run(
        run.words, run.env, run.stdin.splitlines(keepends=True), out=run.out, err=run.err, connect=run.connect
    )


_CTL = (nbctl, sbctl, icnbctl, icsbctl, vsctl)
_OTHERS: dict[str, Main] = {
    "ovn-appctl": appctl, "ovn-ctl": ovn_ctl, "ovn-detrace": _detrace, "ovn-trace": partial(_with_switch, trace.run),
    "ovs-appctl": appctl, "ovs-ctl": ovs_ctl, "ovs-dpctl": dpctl, "ovsdb-client": ovsdb_client,
    "ovsdb-tool": ovsdb_tool, "pyovn": _pyovn, **dict.fromkeys(DAEMONS, daemon),
}  # fmt: skip
MAINS: dict[str, Main] = {
    **{module.PROGRAM.name: partial(_ctl, module.PROGRAM) for module in _CTL},
    **{name: partial(_with_version, main) for name, main in _OTHERS.items()},
    "ovn-debug": lambda run: ovn_debug.run(run.words, run.out, run.err),
    "ovs-ofctl": ofctl,
    "vtep-ctl": _vtep_ctl,
}
