"""`pyovn traffic` on a node."""

from __future__ import annotations

from pyovn.cli import traffic as command_line
from pyovn.lab.ovn_tools.doctor import NodeSystem
from pyovn.lab.ovn_tools.openflow import open_switch
from pyovn.lab.ovn_tools.run import NodeRun


def traffic(run: NodeRun) -> int:
    node = run.node
    host = command_line.TrafficHost(
        system=lambda timeout_s: NodeSystem(node),
        open_switch=lambda timeout_s, remote: open_switch(node, remote, {}),
        clock=lambda: node.world.now,
    )
    return command_line.run(run.words, run.env, host, run.out, run.err)
