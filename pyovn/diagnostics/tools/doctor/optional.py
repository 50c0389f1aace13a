"""Checks of the daemons that only some machines run.

A pid file shows that one should: a daemon removes it if it is stopped on purpose.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import command
from pyovn.core.management import IPSEC_FAILURE, IPSEC_PROBLEMS
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
)
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck, Crashed, NoAnswer
from pyovn.schemas.vswitch_settings import InterfaceOptions

_IPSEC_OPTIONS = (InterfaceOptions.psk, InterfaceOptions.remote_cert, InterfaceOptions.remote_name)


def interconnection(node: Node) -> Iterator[Fault]:
    """Check that `ovn-ic` has not crashed, and does not hang."""
    try:
        node.system.ask("ovn-ic", "version")
    except CannotCheck as error:
        # After any other error, the daemon may just have another control socket.
        if isinstance(error, NoAnswer | Crashed):
            problem = (
                "ovn-ic does not answer; unless another node runs it, this availability zone exchanges no changes "
                "with the others"
            )
            yield host_fault(
                problem, str(error), command("ovn-ctl", "restart_ic", advice="with the options that name its databases")
            )


def ipsec(node: Node) -> Iterator[Fault]:
    """Check that `ovs-monitor-ipsec` can configure strongSwan, if a tunnel asks for IPsec.

    Upstream's monitor lists no problems.
    """
    if all(row.options.keys().isdisjoint(_IPSEC_OPTIONS) for rows in node.bridges.values() for row in rows):
        return
    try:
        problems = node.system.ask("ovs-monitor-ipsec", IPSEC_PROBLEMS).splitlines()
    except NoAnswer:
        # This is no fault, because the monitor does not answer while it waits for strongSwan.
        raise
    except CannotCheck as error:
        if isinstance(error, Crashed):
            yield host_fault(
                "ovs-monitor-ipsec has crashed, so strongSwan does not follow the tunnels",
                str(error),
                command("ovs-ctl", "start-ovs-ipsec"),
            )
        return
    if failure := next((line for line in problems if line.startswith(IPSEC_FAILURE)), None):
        fix = command("systemctl", "start", "strongswan", advice="if it runs already, its log has the reason")
        yield host_fault("strongSwan is stopped, or refuses the configuration of the tunnels", failure, fix)
    if mistakes := [line for line in problems if line != failure]:
        fix = command(
            "ovs-appctl",
            "-t",
            "ovs-monitor-ipsec",
            IPSEC_PROBLEMS,
            advice="lists them all; correct the settings that they name",
        )
        yield host_fault("some IPsec settings are invalid", mistakes[0], fix)
