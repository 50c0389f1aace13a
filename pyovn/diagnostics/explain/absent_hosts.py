"""Hosts that have no Chassis row. The name may be wrong, the host may be gone, or its ovn-controller may have been stopped.

A stopped ovn-controller removes its chassis and its tunnels, but leaves its flows. The host then still forwards the traffic that needs
no tunnel. The only trace of it in the databases is that its port bindings stay `up`, as they do after `ovn-sbctl chassis-del`.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import pairwise
from shlex import quote

from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.explain.result import Cause, Row
from pyovn.diagnostics.network.endpoints import End
from pyovn.diagnostics.network.memory import remembered
from pyovn.diagnostics.network.view import NO_HOST, ReadNetwork
from pyovn.diagnostics.network.words import Command, on_host, some_of
from pyovn.diagnostics.reach.values import HOST
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import ChassisConfig, PortOptions

GATEWAYS = ("chassisredirect", "l3gateway")
_START = "ovn-ctl start_controller"


def local_hosts(network: ReadNetwork) -> list[str]:
    """The names of the chassis that can take a port of this availability zone."""
    flags = ChassisConfig.is_remote, ChassisConfig.is_vtep
    return sorted(row.name for row in network.southbound.where(sb.Chassis) if not any(flag(row.other_config) for flag in flags))


def list_hosts(names: Sequence[str]) -> str:
    return f"the hosts are {some_of(names)}" if names else "no host is registered"


def is_registered(network: ReadNetwork, names: Sequence[str]) -> bool:
    """Whether a chassis has one of these names or hostnames."""
    return any(name and name in names for row in network.southbound.where(sb.Chassis) for name in (row.name, row.hostname))


def is_stranded(network: ReadNetwork, port: LogicalPort) -> bool:
    """Whether a port was in use when its chassis was removed, and no host has taken it since."""
    return not port.chassis and bool(_stranded(network, ["logical_port", "==", port.name]))


def _stranded(network: ReadNetwork, condition: list[object]) -> list[LogicalPort]:
    # The column `up` is not cached. It changes together with `chassis`, on which the result depends through `network.port`.
    (rows,) = network.southbound.fetch(sb.PortBinding, [condition], ("_uuid", "logical_port", "up"))
    names = sorted(row.logical_port for row in rows if row.up)
    network.southbound.prefetch(sb.PortBinding, "logical_port", names)
    ports = (port for port in map(network.port, names) if port and not port.chassis and port.kind in ("", *GATEWAYS))
    return [port for port in ports if not is_registered(network, PortOptions.requested_chassis(port.options).split(","))]


@remembered
def _all_stranded(network: ReadNetwork) -> list[LogicalPort]:
    # Read the chassis, so that the removal of one renews this result.
    network.southbound.where(sb.Chassis)
    return _stranded(network, ["chassis", "==", ["set", []]])


def on_absent_host(question: Question, port: LogicalPort, subject: str, wanted: Sequence[str], *, row: Row, correction: str) -> Cause:
    """The cause if none of the hosts that are `wanted` for a port is registered. `subject` is the sentence up to their names, and
    `correction` is the fix if those are wrong.
    """
    fact = f"{subject} {some_of(wanted)}, which does not exist, or whose ovn-controller has been stopped"
    words = correction.words if isinstance(correction, Command) else None
    fix: str = Command(f"{correction}  # only if the name is wrong; otherwise run {_START} there", words)
    if is_stranded(question.network, port):
        fix = start_or_correct(wanted, correction)
    return Cause(f"{fact}; {list_hosts(local_hosts(question.network))}", row, (fix,), _needs_tunnel(question))


def start_or_correct(wanted: Sequence[str], correction: str) -> str:
    """The fix for a port that was in use on one of these hosts."""
    return Command(f"{on_host(_START, ' or '.join(wanted))}; only if that host is gone: {correction}")


def without_last_host(question: Question, port: LogicalPort, row: Row) -> Cause:
    """The cause for a stranded port that names no host."""
    fact = f"{port.name} is not bound to a host: its last host has been removed, or the ovn-controller there has been stopped"
    return Cause(fact, row, (on_host(_START, "its host"),), _needs_tunnel(question))


def _needs_tunnel(question: Question) -> bool:
    """Whether the packet or its reply needs a tunnel between a registered host and an absent one."""
    for before, after in (pair for leg in question.legs for pair in pairwise(leg.tables)):
        is_sent, is_received = before.host and after.packet[HOST] == NO_HOST, after.host and before.packet[HOST] == NO_HOST
        # Within a router, an absent host may need no tunnel to send, because of `redirect-type=bridged`.
        is_crossing = is_sent or (is_received and not after.datapath.is_router)
        if is_crossing and not any(question.network.localnets(step.datapath.uuid) for step in (before, after)):
            return True
    return False


def old_flows(network: ReadNetwork, senders: Iterable[End], targets: Iterable[End]) -> str:
    """A warning if an absent host may still pass traffic between these endpoints that the logical flows drop. Otherwise empty."""
    stranded = {port.name: port for port in _all_stranded(network)}
    if not stranded:
        return ""
    # Only these endpoints can exchange packets with such a host without a tunnel.
    near = [
        [end.port for end in ends if end.port is None or end.port.name in stranded or network.localnets(end.port.datapath)]
        for ends in (senders, targets)
    ]
    vms = sorted({port.name for ports in near for port in ports if port} & stranded.keys())
    gateways = [name for name, port in stranded.items() if port.kind in GATEWAYS]
    if not all(near) or not (names := vms or gateways):
        return ""
    return (
        f"the host of {some_of(names)} is no longer registered, and keeps its old flows if its ovn-controller has only been stopped; "
        f"start it, or if the host is gone, run ovn-sbctl set Port_Binding {quote(names[0])} up=false"
    )
