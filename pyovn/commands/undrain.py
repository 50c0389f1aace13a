"""`pyovn undrain`: removes `ovn-gateway-drain`, and waits until this gateway has taken its ports back."""

from __future__ import annotations

from pyovn.catalogue.gateway_state import GatewayState
from pyovn.catalogue.host_facts import AwaitedCopies, RecoveringUplink
from pyovn.commands.call import Call
from pyovn.commands.gateway_wait import DONE, OPTIONS, UNFINISHED, Outcome, carry_out, is_settled, states
from pyovn.commands.syntax import Syntax
from pyovn.core.listing import some_of
from pyovn.diagnostics.tools.doctor.system import CannotCheck, System
from pyovn.diagnostics.tools.doctor.yielding import read_state
from pyovn.schemas.vswitch_settings import HostIds

USAGE = """\
usage: pyovn undrain [OPTIONS]

Ends the drain of this gateway, and waits until it has taken back the ports for which it is preferred.
"""
NOTES = """\
The exit status is 0 if the gateway serves again, 1 if it still yields for another reason, and 2 after an error.
"""
SYNTAX = Syntax(USAGE, OPTIONS, NOTES)


def run(call: Call) -> int:
    return carry_out(call, _undrain)


def is_steady(state: GatewayState) -> bool:
    """Whether the gateway has its ports, or yields for a reason that does not end by itself."""
    returns_soon = any(isinstance(finding.fact, AwaitedCopies | RecoveringUplink) for finding in state.findings)
    return state.has_flows and is_settled(state) and not returns_soon


def _undrain(system: System, timeout_s: int) -> Outcome:
    system.run("ovs-vsctl", "--no-wait", "remove", "Open_vSwitch", ".", "external_ids", HostIds.ovn_gateway_drain)
    try:
        state = read_state(system)
    except CannotCheck as error:
        raise CannotCheck(f"{HostIds.ovn_gateway_drain} is removed, but {error}") from None

    for state in states(system, timeout_s):
        if not state.is_drained and is_steady(state):
            break
    if state.is_drained or not state.has_flows:
        return Outcome(UNFINISHED, state, ["ovn-controller has not followed the setting yet. Run `pyovn doctor`."])
    if state.yields_ports:
        reasons = [finding.sentence for finding in state.findings]
        return Outcome(UNFINISHED, state, [*reasons, "The drain is over, but this gateway still yields."])

    names = [port.name for port in state.ports]
    serving = [f"served here: {some_of(names)}"] if names else []
    return Outcome(DONE, state, [*serving, "This gateway is back in service."])
