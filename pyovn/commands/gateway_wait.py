"""The shared part of `pyovn drain` and `pyovn undrain`, which change a setting and wait for ovn-controller."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import closing
from typing import NamedTuple

from pyovn.catalogue import gateway_state
from pyovn.catalogue.gateway_state import GatewayState
from pyovn.cli.options import Option
from pyovn.commands.call import Call
from pyovn.core.printable import printable
from pyovn.diagnostics.tools.doctor.system import System
from pyovn.diagnostics.tools.doctor.yielding import read_state

DONE = 0
UNFINISHED = 1
TIMEOUT_S = 120
REPLY_S = 10
"""The time for each reply of a daemon."""
POLL_S = 0.2
OPTIONS = (
    Option("timeout", "required", "t", f"wait at most this long (default: {TIMEOUT_S})", "SECS"),
    Option("json", help="print the gateway's final state as JSON"),
)


class Outcome(NamedTuple):
    status: int
    state: GatewayState
    lines: list[str]


def carry_out(call: Call, change: Callable[[System, int], Outcome]) -> int:
    """Call `change` with the time-out, and print its outcome; returns the exit status."""
    call.host.require_examinable(call.argv)
    call.refuse_operands("run the command on the gateway itself")
    timeout_s = call.wait_s(TIMEOUT_S)
    with closing(call.host.system(REPLY_S)) as system:
        outcome = change(system, timeout_s)

    if "json" in call.options:
        call.out.write(gateway_state.encode(outcome.state))
    else:
        call.out.write("".join(f"{printable(line)}\n" for line in outcome.lines))
    return outcome.status


def states(system: System, timeout_s: int) -> Iterator[GatewayState]:
    """The gateway's state, again and again until the time is up."""
    ends_at = system.now() + timeout_s
    while system.now() < ends_at:
        system.sleep(POLL_S)
        yield read_state(system)


def is_settled(state: GatewayState) -> bool:
    """Whether all claims have arrived, or none can, and the new gateways have the connections."""
    is_handing_over = state.copying is not None and state.copying.zones_to_hand_over
    return not (is_handing_over or (state.moving_ports and state.has_database))


def missing_copies(state: GatewayState) -> int:
    return state.copying.missing if state.copying else 0


def lost_connections(before: GatewayState, after: GatewayState) -> int:
    """The number of connections that did not reach their new gateways between two states."""
    if after.copying is None:
        return 0
    return max(after.copying.lost - (before.copying.lost if before.copying else 0), 0)
