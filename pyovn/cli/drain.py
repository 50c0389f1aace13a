"""`pyovn drain` and `pyovn undrain`: they change `ovn-gateway-drain`, and wait for ovn-controller to follow."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from typing import NamedTuple, TextIO

from pyovn.catalogue import gateway_state
from pyovn.catalogue.gateway_state import GatewayState
from pyovn.catalogue.host_facts import AwaitedCopies
from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Option, parse_options
from pyovn.core.listing import counted, some_of
from pyovn.core.number import whole_number
from pyovn.core.printable import printable
from pyovn.diagnostics.tools.doctor.system import CannotCheck, System
from pyovn.diagnostics.tools.doctor.yielding import read_state
from pyovn.schemas.vswitch_settings import HostIds

_OPTIONS_HELP = """\
OPTIONS
  -t, --timeout=SECS  wait at most this long (default: 120)
  --json              print the gateway's final state as JSON
  -h, --help          display this help message
"""
DRAIN_USAGE = f"""\
usage: pyovn drain [OPTIONS]

Moves this gateway's routers and external ports to its standbys, and waits until they have claimed them.
The gateway stays drained, also through a reboot, until you run `pyovn undrain`. VMs do not move.

{_OPTIONS_HELP}
The exit status is 0 if no gateway port is left on this host, 1 if one is or may be, and 2 after an error.
"""
UNDRAIN_USAGE = f"""\
usage: pyovn undrain [OPTIONS]

Ends the drain of this gateway, and waits until it has taken back the ports for which it is preferred.

{_OPTIONS_HELP}
The exit status is 0 if the gateway serves again, 1 if it still yields for another reason, and 2 after an error.
"""
OPTIONS = (Option("timeout", "required", short="t"), Option("json"), Option("help", short="h"))
DONE = 0
UNFINISHED = 1
FAILED = 2
TIMEOUT_S = 120
MAX_TIMEOUT_S = 3600
REPLY_S = 10
"""The time for each reply of a daemon."""
POLL_S = 0.2
BLOCKED_S = 3.0
"""An obstacle that lasts this long ends the wait."""


class Outcome(NamedTuple):
    status: int
    state: GatewayState
    lines: list[str]


class Command(NamedTuple):
    name: str
    usage: str
    carry_out: Callable[[System, int], Outcome]


def run(command: Command, words: Sequence[str], system_with: Callable[[int], System], out: TextIO, err: TextIO) -> int:
    """Run a command line; returns the exit status."""
    try:
        options = parse_options(words, OPTIONS)
        if "help" in options:
            out.write(command.usage)
            return DONE
        if options.operands:
            raise OptionError(f"unexpected argument {options.operands[0]}; run the command on the gateway itself")
        timeout_s = whole_number(options.last("timeout", str(TIMEOUT_S)))
        if not 0 < timeout_s <= MAX_TIMEOUT_S:
            raise OptionError(f"the timeout must be 1 to {MAX_TIMEOUT_S} seconds")
        with closing(system_with(REPLY_S)) as system:
            outcome = command.carry_out(system, timeout_s)
    except (OptionError, CannotCheck) as error:
        err.write(f"pyovn {command.name}: {printable(str(error))}\n")
        return FAILED

    if "json" in options:
        out.write(gateway_state.encode(outcome.state))
    else:
        out.write("".join(f"{printable(line)}\n" for line in outcome.lines))
    return outcome.status


def _states(system: System, timeout_s: int) -> Iterator[GatewayState]:
    """The gateway's state, again and again until the time is up."""
    ends_at = system.now() + timeout_s
    while system.now() < ends_at:
        system.sleep(POLL_S)
        yield read_state(system)


def _drain(system: System, timeout_s: int) -> Outcome:
    # Ask first, so that a controller that would ignore the setting does not get it.
    before = read_state(system)
    system.run("ovs-vsctl", "--no-wait", "set", "Open_vSwitch", ".", f"external_ids:{HostIds.ovn_gateway_drain}=true")

    blocked_since = None
    state = before
    for state in _states(system, timeout_s):
        if _has_let_go(state) and _is_settled(state):
            break
        if not state.is_blocked:
            blocked_since = None
        elif blocked_since is None:
            blocked_since = system.now()
        elif system.now() >= blocked_since + BLOCKED_S:
            break

    is_empty = _has_let_go(state) and state.has_database and not (state.ports or state.moving_ports)
    return Outcome(DONE if is_empty else UNFINISHED, state, list(_drain_report(before, state, is_empty=is_empty)))


def _is_settled(state: GatewayState) -> bool:
    """Whether all claims have arrived, or none can."""
    return not (state.moving_ports and state.has_database)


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
    if not _is_settled(state):
        yield f"not yet claimed by a gateway: {some_of(state.moving_ports)}"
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


def _undrain(system: System, timeout_s: int) -> Outcome:
    system.run("ovs-vsctl", "--no-wait", "remove", "Open_vSwitch", ".", "external_ids", HostIds.ovn_gateway_drain)
    try:
        state = read_state(system)
    except CannotCheck as error:
        raise CannotCheck(f"{HostIds.ovn_gateway_drain} is removed, but {error}") from None

    for state in _states(system, timeout_s):
        awaits_copies = any(isinstance(finding.fact, AwaitedCopies) for finding in state.findings)
        if not state.is_drained and state.has_flows and _is_settled(state) and not awaits_copies:
            break
    if state.is_drained or not state.has_flows:
        return Outcome(UNFINISHED, state, ["ovn-controller has not followed the setting yet. Run `pyovn doctor`."])
    if state.is_yielding:
        reasons = [finding.sentence for finding in state.findings]
        return Outcome(UNFINISHED, state, [*reasons, "The drain is over, but this gateway still yields."])

    names = [port.name for port in state.ports]
    serving = [f"served here: {some_of(names)}"] if names else []
    return Outcome(DONE, state, [*serving, "This gateway is back in service."])


DRAIN = Command("drain", DRAIN_USAGE, _drain)
UNDRAIN = Command("undrain", UNDRAIN_USAGE, _undrain)
