"""Hosts that have no Chassis row. The name may be wrong, the host may be gone, or its ovn-controller may have been
stopped.

A stopped ovn-controller removes its chassis and its tunnels, but leaves its flows. The host then still forwards the
traffic that needs no tunnel. The only trace of it in the databases is that its port bindings stay `up`, as they do
after `ovn-sbctl chassis-del`. Such a port is *stranded*.

For example, if vm2 is stranded, its packets to a VM of another host are lost. Those to a physical network may pass.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import chain, pairwise
from shlex import quote

from pyovn.catalogue.binding import Lagging
from pyovn.catalogue.hosts import runs_controller
from pyovn.catalogue.placement import GATEWAYS, lacks_host
from pyovn.core.listing import some_of
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.values import HOST
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import End
from pyovn.diagnostics.model.endpoints.shown import shown_port
from pyovn.diagnostics.model.network.hosts import all_hosts
from pyovn.diagnostics.model.network.liveness import behind, silent
from pyovn.diagnostics.model.network.view import NO_HOST, ReadNetwork
from pyovn.schemas import sb


def is_stranded(network: ReadNetwork, port: LogicalPort) -> bool:
    """Whether a port was in use when its chassis was removed, and no host has taken it since."""
    return not port.chassis and bool(_stranded(network, ["logical_port", "==", port.name]))


def _stranded(network: ReadNetwork, condition: list[object]) -> list[LogicalPort]:
    # The column `up` is not cached. It changes together with `chassis`, on which the result depends through
    # `network.port`.
    (rows,) = network.southbound.fetch(sb.PortBinding, [condition], ("_uuid", "logical_port", "up"))
    names = sorted(row.logical_port for row in rows if row.up)
    network.southbound.prefetch(sb.PortBinding, "logical_port", names)
    ports = (port for port in map(network.port, names) if port and not port.chassis and port.kind in ("", *GATEWAYS))
    return [port for port in ports if lacks_host(port.options, all_hosts(network))]


@remembered
def _all_stranded(network: ReadNetwork) -> list[LogicalPort]:
    # Read the chassis, so that the removal of one renews this result.
    network.southbound.where(sb.Chassis)
    return _stranded(network, ["chassis", "==", ["set", []]])


def lagging_hosts(network: ReadNetwork) -> list[Lagging]:
    """The registered hosts that are cut off from the southbound database, or behind it."""
    cut_off = silent(network)
    late = cut_off | behind(network)
    return [
        Lagging(host, host.name in cut_off)
        for host in all_hosts(network)
        if host.name in late and runs_controller(host)
    ]


def needs_tunnel(question: Question) -> bool:
    """Whether the packet or its reply needs a tunnel between a registered host and an absent one."""
    for before, after in chain.from_iterable(pairwise(leg.tables) for leg in question.legs):
        is_sent = before.host and after.packet[HOST] == NO_HOST
        is_received = after.host and before.packet[HOST] == NO_HOST
        # Within a router, an absent host may need no tunnel to send, because of `redirect-type=bridged`.
        is_crossing = is_sent or (is_received and not after.datapath.is_router)
        if is_crossing and not any(question.network.localnets(step.datapath.uuid) for step in (before, after)):
            return True
    return False


def old_flows(network: ReadNetwork, senders: Iterable[End], targets: Iterable[End]) -> str:
    """A warning if an absent host may still pass traffic between these endpoints that the logical flows drop.

    Otherwise empty.
    """
    stranded = {port.name: port for port in _all_stranded(network)}
    if not stranded:
        return ""

    def needs_no_tunnel(end: End) -> bool:
        return end.port is None or end.port.name in stranded or bool(network.localnets(end.port.datapath))

    near_senders = list(filter(needs_no_tunnel, senders))
    near_targets = list(filter(needs_no_tunnel, targets))
    vms = sorted({end.port.name for end in (*near_senders, *near_targets) if end.port} & stranded.keys())
    gateways = [name for name, port in stranded.items() if port.kind in GATEWAYS]
    names = vms or gateways
    if not near_senders or not near_targets or not names:
        return ""
    shown = [shown_port(network, stranded[name]) for name in names]
    return (
        f"the host of {some_of(shown)} is no longer registered, and keeps its old flows if its ovn-controller has only "
        f"been stopped; start it, or if the host is gone, run ovn-sbctl set Port_Binding {quote(names[0])} up=false"
    )
