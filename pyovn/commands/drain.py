"""`pyovn drain`: sets `ovn-gateway-drain`, and waits until the standbys have claimed this gateway's ports."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from pyovn.catalogue.gateway_state import GatewayState
from pyovn.commands.call import Call
from pyovn.commands.gateway_wait import (
    DONE,
    OPTIONS,
    UNFINISHED,
    Outcome,
    carry_out,
    is_settled,
    lost_connections,
    missing_copies,
    states,
)
from pyovn.commands.syntax import Syntax
from pyovn.core.listing import counted, some_of
from pyovn.diagnostics.tools.doctor.system import System
from pyovn.diagnostics.tools.doctor.yielding import read_state
from pyovn.schemas.vswitch_settings import HostIds

USAGE = """\
usage: pyovn drain [OPTIONS]

Moves this gateway's routers and external ports to its standbys, and waits until they have claimed them.
The gateway stays drained, also through a reboot, until you run `pyovn undrain`. VMs do not move.
"""
NOTES = """\
The exit status is 0 if no gateway port is left on this host, 1 if one is or may be, and 2 after an error.
It is also 1 if the standbys lack copies of connections. If that is known beforehand, nothing moves.
"""
SYNTAX = Syntax(USAGE, OPTIONS, NOTES)
BLOCKED_S = 3.0
"""An obstacle that lasts this long ends the wait."""


def run(call: Call) -> int:
    return carry_out(call, _drain)


def _drain(system: System, timeout_s: int) -> Outcome:
    # Ask first, so that a controller that would ignore the setting does not get it.
    before = read_state(system)
    if missing_copies(before) and not before.is_drained:
        # A conflict with another entry may pass.
        before = next((each for each in states(system, int(BLOCKED_S)) if not missing_copies(each)), before)
        if missing_copies(before):
            return Outcome(UNFINISHED, before, list(_refusal(before)))
    system.run("ovs-vsctl", "--no-wait", "set", "Open_vSwitch", ".", f"external_ids:{HostIds.ovn_gateway_drain}=true")

    state = await_move(system, timeout_s, _has_let_go) or before
    is_empty = _has_let_go(state) and state.has_database and not (state.ports or state.moving_ports)
    is_clean = is_empty and is_settled(state) and not lost_connections(before, state)
    return Outcome(DONE if is_clean else UNFINISHED, state, list(_drain_report(before, state, is_empty=is_empty)))


def await_move(system: System, timeout_s: int, has_let_go: Callable[[GatewayState], bool]) -> GatewayState | None:
    """Wait until the ports have moved, or an obstacle lasts; returns the latest state."""
    blocked_since = None
    state = None
    for state in states(system, timeout_s):
        if has_let_go(state) and is_settled(state):
            break
        if not state.is_blocked:
            blocked_since = None
        elif blocked_since is None:
            blocked_since = system.now()
        elif system.now() >= blocked_since + BLOCKED_S:
            break
    return state


def _refusal(state: GatewayState) -> Iterator[str]:
    yield f"a drain would break {counted(missing_copies(state), 'connection')}, whose copies do not fit the standbys"
    yield f"This gateway is not drained. Run `pyovn doctor`, or set {HostIds.ovn_gateway_drain}=true to drain anyway."


def _has_let_go(state: GatewayState) -> bool:
    return state.is_drained and state.is_yielding and state.has_flows


def _drain_report(before: GatewayState, state: GatewayState, *, is_empty: bool) -> Iterator[str]:
    left = {port.name for port in state.ports}.union(state.moving_ports)
    moved = [port.name for port in before.ports if port.name not in left]
    if moved:
        yield f"moved to other gateways: {some_of(moved)}"

    staying: dict[str, list[str]] = {}
    for port in state.ports:
        staying.setdefault(port.obstacle, []).append(port.name)
    for obstacle, names in staying.items():
        yield f"still here: {some_of(names)}" + (f", because {obstacle}" if obstacle else "")
    if state.moving_ports and state.has_database:
        yield f"not yet claimed by a gateway: {some_of(state.moving_ports)}"
    elif not is_settled(state):
        yield "the new gateways have not yet confirmed the last connections"
    if lost := lost_connections(before, state):
        yield f"not copied, and probably broken: {counted(lost, 'connection')}"
    if state.vm_ports:
        yield f"not moved by a drain: {counted(state.vm_ports, 'VM port')}"

    if is_empty:
        yield "This gateway is drained. Run `pyovn undrain` when the maintenance is over."
    elif _has_let_go(state) and not state.has_database:
        yield "This gateway has yielded its ports. Without the southbound database, nothing shows who has them now."
    elif _has_let_go(state):
        yield "This gateway is drained only in part. Run `pyovn undrain` when the maintenance is over."
    else:
        yield from (finding.sentence for finding in state.findings if not state.ports)
        yield "This gateway is not drained yet. It yields as soon as it can, unless you run `pyovn undrain`."
