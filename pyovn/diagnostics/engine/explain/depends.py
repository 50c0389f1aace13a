"""Lists the conditions on which a *yes* from `pyovn why` depends: the rows that allow the traffic, and assumptions
about things outside the databases.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.diagnostics.engine.explain.causes.hosts import tunnels, uplink_hosts
from pyovn.diagnostics.engine.explain.causes.mac_bindings import used_bindings
from pyovn.diagnostics.engine.explain.causes.owners import balancer_title, nat_title
from pyovn.diagnostics.engine.explain.causes.permissions import acl_behind
from pyovn.diagnostics.engine.explain.notes import machine_mtu, overhead
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.path import host_name
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.rate_limits import rate_limits
from pyovn.diagnostics.engine.explain.segments import crossings
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import text_of
from pyovn.diagnostics.model.network.view import MACHINES
from pyovn.diagnostics.model.network.words import called, place
from pyovn.diagnostics.model.outside.facts import FactKind, missing_routes
from pyovn.diagnostics.model.outside.gateway_bridge import node_of
from pyovn.northd.pipeline import Stage
from pyovn.ovsdb.row import Table
from pyovn.packet.address import format_mac
from pyovn.schemas import nb

DECIDING: dict[Stage | None, tuple[type[Table], ...]] = {
    Stage.LS_IN_LB: (nb.LoadBalancer,),
    Stage.LR_IN_DNAT: (nb.LoadBalancer, nb.NAT),
    Stage.LR_IN_IP_ROUTING: (nb.LogicalRouterStaticRoute,),
    Stage.LR_IN_IP_ROUTING_ECMP: (nb.LogicalRouterStaticRoute,),
    Stage.LR_IN_POLICY: (nb.LogicalRouterPolicy,),
    Stage.LR_OUT_SNAT: (nb.NAT,),
}
"""Maps each logical stage to the northbound tables whose rows can decide a packet's path in that stage."""


def depends(question: Question) -> Iterator[str]:
    """The conditions for the request and the reply to pass. The result may contain duplicates."""
    for leg in question.legs:
        yield from deciding_rows(question, leg)
        yield from (limit.title for limit in rate_limits(question, leg))
        if leg is question.there and question.start.port is None and node_of(question.network, question.start.key):
            yield f"the node's gateway bridge, which gives its packets for services the source {leg.source}"
        yield from (fact.sentence for fact in leg.facts if not fact.is_implied)
        for port, address, _ in used_bindings(question, leg):
            yield f"the MAC binding of {port.name}: {address} has {format_mac(address.mac)}"
        if leg.journey:
            yield from (crossing.router for crossing in crossings(question.network, leg.journey))
        if leg.departed:
            yield from _of_exit(question, leg, leg.departed)
    for pair, names in used_tunnels(question).items():
        mtu = machine_mtu(question)
        yield (
            f"the tunnel {' – '.join(names)}, which needs an MTU of {mtu + overhead(question, max(pair))} if "
            f"the VMs use {mtu}"
        )


def assumed_forwarder(question: Question) -> str:
    """The machine to which OVN hands the packets although it is not their target, unless it is known to forward them.

    That is a VM, or a next hop that a routing policy has chosen. The usual router of a physical network does not count.
    """
    for leg in question.legs:
        exit_port = leg.departed
        if exit_port is None:
            continue
        is_assumed = any(fact.is_about_vm(exit_port) and not fact.is_known for fact in leg.facts)
        if exit_port.kind in MACHINES and is_assumed and exit_port not in (question.start.port, question.goal.port):
            return called(exit_port)
        if exit_port.kind == "localnet" and (next_hop := _rerouted_to(question, leg)):
            return next_hop
    return ""


def _rerouted_to(question: Question, leg: Leg) -> str:
    """The next hop that the last router has chosen by a policy; empty if it has followed a route."""
    routers = [step for step in leg.tables if step.datapath.is_router]
    own = [step for step in routers if step.datapath is routers[-1].datapath]
    hints = (step.hint for step in own if step.stage is Stage.LR_IN_POLICY)
    policies = (question.northbound.hinted(nb.LogicalRouterPolicy, hint) for hint in hints)
    if not any(row and row.action == "reroute" for row in policies):
        return ""
    resolving = [step for step in own if step.stage is Stage.LR_IN_ARP_RESOLVE]
    next_hop = text_of(resolving[-1].next_hop(ipv6=question.ipv6), ipv6=question.ipv6) if resolving else ""
    return "" if next_hop == leg.seen_destination else next_hop


def assumed_routes(question: Question) -> Iterator[str]:
    """The routes that a *no* assumes, or assumes to be absent."""
    for leg in question.legs:
        yield from (
            fact.sentence
            for fact in leg.facts
            if leg.arrived and fact.kind is FactKind.GUEST_ROUTE and not fact.is_known
        )
        if (
            leg.resolved
            and not leg.arrived
            and leg.departed
            and leg.departed.kind == "localnet"
            and missing_routes(question.network, leg.departed)
        ):
            yield f"that no physical router behind {leg.departed.name} has a route to {leg.seen_destination}"


def used_tunnels(question: Question) -> dict[tuple[int, int], tuple[str, ...]]:
    """The pairs of hosts between which the request or the reply takes a tunnel, each with their sorted names."""
    return {
        pair: tuple(sorted(host_name(question, host) for host in pair))
        for leg in question.legs
        for pair in tunnels(question, leg)
    }


def used_uplinks(question: Question) -> Iterator[str]:
    """The names of the hosts whose uplinks the request or the reply passes."""
    return (host_name(question, host) for leg in question.legs for host in uplink_hosts(question, leg) if host)


def _of_exit(question: Question, leg: Leg, port: LogicalPort) -> Iterator[str]:
    """The conditions for the port by which a packet leaves the logical network."""
    if port.kind == "localport":
        yield f"an interface for {port.name} on {host_name(question, leg.tables[-1].host) or 'the same host'}"
    if port.kind == "remote":
        yield f"the availability zone behind {port.name}; check that zone too"
    if port.kind == "localnet" and (vlan := question.network.segment(port)[1]):
        yield f"VLAN {vlan} behind {port.name}"


def deciding_rows(question: Question, leg: Leg) -> Iterator[str]:
    """The northbound rows that have decided a packet's path."""
    return (line for table in leg.tables for line in _of_row(question, table))


def _of_row(question: Question, table: TraceStep) -> Iterator[str]:
    """A description of each northbound row, such as an ACL or a route, that decided the packet's path in this trace
    step.
    """
    acl = acl_behind(question, table)
    if acl is not None:
        yield acl.with_match(f"{acl.title}, {acl.row.action}")
    for kind in DECIDING.get(table.stage, ()):
        row = question.northbound.hinted(kind, table.hint)
        if isinstance(row, nb.LoadBalancer):
            yield balancer_title(question, row)
        elif isinstance(row, nb.LogicalRouterPolicy):
            yield f"routing policy {row.priority} of {place(table.datapath)}: {row.match}"
        elif isinstance(row, nb.LogicalRouterStaticRoute):
            yield f"route {row.ip_prefix} via {row.nexthop} of {place(table.datapath)}"
        elif isinstance(row, nb.NAT):
            yield (
                f"{nat_title(question, row)} of {place(table.datapath)}: {row.logical_ip} has the external address "
                f"{row.external_ip}"
            )
