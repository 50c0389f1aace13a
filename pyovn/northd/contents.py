"""Lists the flow generators for each kind of northbound row.

A generator is a function of the engine and one parsed row (see `topology.py`); it yields flows for the row's datapath.
Each generator for a switch or router is recomputed separately. A port's generators are recomputed together, because
there are many ports with few flows each. Some generators take *traits* instead of a row: a tuple of the few properties
that their flows depend on, such as `Switching`. Such a generator runs once for all switches or routers with equal
traits.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator
from functools import wraps
from itertools import chain
from typing import Any

from pyovn.northd import dhcp_relay, load_balancers, topology
from pyovn.northd.drops import sampled
from pyovn.northd.flow import DROP, Flow
from pyovn.northd.multicast import GROUPS, SnoopedGroup
from pyovn.northd.places import FlowScope, Member, Placed, all_placed
from pyovn.northd.port_groups import GROUPS_ON_SWITCHES
from pyovn.northd.router import (
    admission,
    advertisements,
    bfd,
    bridged,
    connected,
    ct_commit,
    ecmp,
    external_addresses,
    force_snat,
    gateway,
    mcast_relay,
    nat,
    nat_flows,
    neighbors,
    own_addresses,
    path_mtu,
    policies,
    resolve,
    routable,
    routes,
    routing_daemon,
    shared_backends,
    static_routes,
    vip_addresses,
)
from pyovn.northd.router import defaults as router_defaults
from pyovn.northd.router import load_balancing as router_balancing
from pyovn.northd.router.nat import Nat
from pyovn.northd.router.route import Destination
from pyovn.northd.router.traits import Routing, routing
from pyovn.northd.switch import (
    acl,
    acl_stages,
    arp_proxy,
    arp_responder,
    backend_probes,
    defaults,
    dhcp,
    dns,
    evpn,
    external,
    forwarding_groups,
    l2_lookup,
    load_balancing,
    mirrors,
    network_functions,
    port_security,
    qos,
    shaping,
    snooping,
    unknown,
    virtual,
    vtep,
)
from pyovn.northd.switch.acl_policy import APPLIED, Applied, member_by_group
from pyovn.northd.switch.traits import Filtering, Switching, filtering, switching
from pyovn.northd.topology import Router, RouterPort, Switch, SwitchPort
from pyovn.query import Each, Engine, bag, each, index
from pyovn.query.declared import Cross
from pyovn.schemas.nb import (
    NAT,
    ForwardingGroup,
    LoadBalancer,
    LogicalRouter,
    LogicalRouterPolicy,
    LogicalRouterPort,
    LogicalSwitch,
    LogicalSwitchPort,
    QoS,
)
from pyovn.schemas.sb import ServiceMonitor

SWITCHING: tuple[Callable[[Engine, Switching], Iterator[Flow]], ...] = (
    defaults.empty_stages,
    defaults.conntrack,
    defaults.service_monitor,
    port_security.switch_port_security,
    network_functions.no_member,
    l2_lookup.multicast,
)
"""Flows that every switch has."""

FILTERING: tuple[Callable[[Engine, Filtering], Iterator[Flow]], ...] = (
    acl_stages.pre_acl_flows,
    acl_stages.hints,
    acl_stages.evaluation,
    acl_stages.ct_state_flows,
    acl_stages.verdicts,
    load_balancing.connections,
)
"""Flows of the stages that prepare for ACLs and load balancers, or apply their results."""

SWITCH: tuple[Callable[[Engine, Switch], Iterator[Flow]], ...] = (
    load_balancing.hairpins,
    dns.answers,
    network_functions.redirect_flows,
    snooping.reports,
    snooping.unknown_groups,
    unknown.unknown_destinations,
    vtep.forwarding,
)
"""Other flows of a switch that belong to no port."""

SWITCH_PORT: tuple[Callable[[Engine, SwitchPort], Iterator[Flow]], ...] = (
    port_security.port_admission,
    port_security.too_big_flows,
    shaping.queue_flows,
    mirrors.copies,
    snooping.remote_reports,
    defaults.router_and_localnet_bypass,
    acl_stages.untracked_port,
    unknown.learning,
    virtual.bindings,
    arp_responder.replies,
    arp_responder.unicast_requests,
    arp_proxy.replies,
    backend_probes.port_check_flows,
    dhcp.dhcpv4,
    dhcp.dhcpv6,
    dhcp_relay.from_clients,
    vtep.admission,
    external.other_chassis_drops,
    l2_lookup.unicast,
    l2_lookup.router_addresses,
    unknown.disabled_port,
)
"""Flows that each port adds to its switch."""

ROUTING: tuple[Callable[[Engine, Routing], Iterator[Flow]], ...] = (
    router_defaults.empty_stages,
    admission.admission,
    neighbors.lookup,
    neighbors.learn,
    own_addresses.sanity,
    connected.routing,
    resolve.resolution,
)
"""Flows that every router has."""

ROUTER: tuple[Callable[[Engine, Router], Iterator[Flow]], ...] = (
    nat_flows.gateway_router_conntrack,
    nat_flows.local_lb_destinations,
    ct_commit.ct_commit_all_flows,
    router_balancing.connections,
    force_snat.force_snat_flows,
    mcast_relay.forwarding,
)
"""Other flows of a router that belong to no port."""

ROUTER_PORT: tuple[Callable[[Engine, RouterPort], Iterator[Flow]], ...] = (
    admission.port_admission,
    neighbors.port_lookup,
    own_addresses.spoofing_drops,
    own_addresses.answers,
    vip_addresses.answers,
    own_addresses.unreachable,
    own_addresses.ttl_exceeded,
    connected.connected_routes,
    connected.network_numbers,
    static_routes.port_route_table,
    ecmp.symmetric_replies,
    advertisements.answers,
    advertisements.requests,
    bfd.messages,
    dhcp_relay.by_router,
    admission.delivery,
    mcast_relay.port_forwarding,
    gateway.redirection,
    gateway.other_chassis_flows,
    bridged.to_gateway,
    path_mtu.egress_checks,
    path_mtu.ingress_errors,
    force_snat.router_ip_flows,
)
"""Flows that each port adds to its router."""

ADDRESSING: tuple[Callable[[Engine, Nat], Iterator[Flow]], ...] = (
    external_addresses.answers,
    external_addresses.resolution,
    external_addresses.own_mac,
    bridged.from_own_chassis,
    router_balancing.skip_unsnat_flows,
    path_mtu.nat_errors,
)
"""Generators of the flows for a NAT rule's external address, such as ARP and ND replies."""

TRANSLATION: tuple[Callable[[Engine, Nat], Iterator[Flow]], ...] = (
    nat_flows.unsnat_flows,
    nat_flows.dnat_flows,
    nat_flows.undnat_flows,
    nat_flows.snat_flows,
    nat_flows.invalid_packets,
    nat_flows.gateway_port_conntrack,
    nat_flows.local_destinations,
    nat_flows.hairpin,
    nat_flows.distributed_egress,
    bridged.to_external_address,
    shared_backends.replies,
)
"""Generators of the flows that translate addresses. They run only for NAT rules for which `Nat.is_placed` is true."""


def _switch_query(generator: Callable[[Engine, Switch], Iterator[Flow]]) -> Callable[[Engine, str], Iterator[Placed]]:
    """Turn a generator into a query that takes a switch's UUID, and places the flows on that switch."""

    def flows(db: Engine, ref: str) -> Iterator[Placed]:
        switch = topology.switch(db, ref)
        if switch is None:
            return iter(())
        return all_placed(ref, generator(db, switch))

    flows.__name__ = generator.__name__
    return flows


def _router_query(generator: Callable[[Engine, Router], Iterator[Flow]]) -> Callable[[Engine, str], Iterator[Placed]]:
    """Like `_switch_query`, for a router. A disabled router has no flows."""

    def flows(db: Engine, ref: str) -> Iterator[Placed]:
        router = topology.router(db, ref)
        if router is None or not router.enabled:
            return iter(())
        return all_placed(ref, generator(db, router))

    flows.__name__ = generator.__name__
    return flows


def _scope_query(generator: Callable[[Engine, Any], Iterator[Flow]]) -> Callable[[Engine, FlowScope], Iterator[Placed]]:
    """Like `_switch_query`, for the scope of all switches or routers with equal traits."""

    def flows(db: Engine, scope: FlowScope) -> Iterator[Placed]:
        return all_placed(scope, generator(db, scope.traits))

    flows.__name__ = generator.__name__
    return flows


def _membership_query(traits_of: Callable[[Engine, str], Hashable]) -> Callable[[Engine, str], Iterator[Member]]:
    """The query that makes a switch or router a member of the scope for its traits."""

    def members(db: Engine, ref: str) -> Iterator[Member]:
        traits = traits_of(db, ref)
        if traits is not None:
            yield Member(FlowScope(traits_of.__name__, traits), ref)

    members.__name__ = traits_of.__name__
    return members


def switch_port_flows(db: Engine, ref: str) -> Iterator[Placed]:
    """The flows of all generators for a switch port."""
    port = topology.switch_port(db, ref)
    if port is not None:
        yield from all_placed(port.switch, [flow for generator in SWITCH_PORT for flow in generator(db, port)])


def router_port_flows(db: Engine, ref: str) -> Iterator[Placed]:
    """The flows of all generators for a router port."""
    port = topology.router_port(db, ref)
    if port is not None and _is_enabled(db, port.router):
        yield from all_placed(port.router, [flow for generator in ROUTER_PORT for flow in generator(db, port)])


def neighbor_flows(db: Engine, ref: str) -> Iterator[Placed]:
    """The flows that resolve a switch port's IP addresses to MAC addresses, on each router attached to its switch."""
    port = topology.switch_port(db, ref)
    if port is not None:
        yield from (Placed(router, flow) for router, flow in resolve.vm_resolution(db, port) if _is_enabled(db, router))


def peer_flows(db: Engine, ref: str) -> Iterator[Placed]:
    """Flows that a router port adds on its peer router, and on routers of the same switch."""
    port = topology.router_port(db, ref)
    if port is not None:
        for router, flow in chain(resolve.peer_resolution(db, port), routable.routes(db, port)):
            if _is_enabled(db, router):
                yield Placed(router, flow)


def daemon_flows(db: Engine, ref: str) -> Iterator[Placed]:
    """Flows that redirect routing protocols from a router port to a routing daemon on its switch."""
    port = topology.router_port(db, ref)
    if port is not None:
        yield from (Placed(switch, flow) for switch, flow in routing_daemon.redirection(db, port))


def destination_flows(db: Engine, destination: Destination) -> Iterator[Placed]:
    """The routing flows of one router for one destination prefix, including those of its ECMP group."""
    if _is_enabled(db, destination.router):
        yield from routes.destination_flows(db, destination)
        for flow in ecmp.group_flows(db, destination):
            yield Placed(destination.router, flow)


def policy_flows(db: Engine, ref: str) -> Iterator[Placed]:
    router = policies.router_of_policy(db, ref)
    if router is not None and _is_enabled(db, router):
        for flow in policies.policy_flows(db, ref):
            yield Placed(router, flow)


def flows_of_nat(db: Engine, ref: str) -> Iterator[Placed]:
    """Flows of a NAT rule on its router."""
    rule = nat.nat(db, ref)
    if rule is not None and _is_enabled(db, rule.router):
        generators = ADDRESSING + TRANSLATION if rule.is_placed else ADDRESSING
        for generator in generators:
            for flow in generator(db, rule):
                yield Placed(rule.router, flow)


def nat_switch_flows(db: Engine, rule: external_addresses.NatOnSwitch) -> Iterator[Placed]:
    """Flows of a NAT rule on the switches attached to its router."""
    if _is_enabled(db, rule.router):
        for flow in external_addresses.on_switch(db, rule):
            yield Placed(rule.side.switch, flow)


def next_hop_flows(db: Engine, hop: static_routes.NextHop) -> Iterator[Placed]:
    """Flows that send an ARP request or neighbor solicitation for a static route's next hop."""
    if _is_enabled(db, hop.router):
        for flow in static_routes.solicitation(db, hop):
            yield Placed(hop.router, flow)


def acl_flows(db: Engine, applied: Applied) -> Iterator[Placed]:
    for flow in acl.acl_flows(db, applied):
        yield Placed(applied.where, flow)


def qos_flows(db: Engine, ref: str) -> Iterator[Placed]:
    yield from (Placed(switch, flow) for switch, flow in qos.rule(db, ref))


def group_flows(db: Engine, ref: str) -> Iterator[Placed]:
    yield from (Placed(switch, flow) for switch, flow in forwarding_groups.group(db, ref))


def multicast_flows(db: Engine, group: SnoopedGroup) -> Iterator[Placed]:
    """Flows for a learned multicast group."""
    group_flows = snooping.group_flows if topology.switch(db, group.datapath) else mcast_relay.group_flows
    for flow in group_flows(db, group):
        yield Placed(group.datapath, flow)


def probe_flows(db: Engine, ref: str) -> Iterator[Placed]:
    """Flows for health checks on the backends' switches."""
    yield from (Placed(switch, flow) for switch, flow in backend_probes.flows(db, ref))


def foreign_probe_flows(db: Engine, ref: str) -> Iterator[Placed]:
    """Flows for health checks by another availability zone's load balancer."""
    yield from (Placed(switch, flow) for switch, flow in backend_probes.remote_zone_flows(db, ref))


def switch_balancer_flows(db: Engine, placed: load_balancers.Placed) -> Iterator[Placed]:
    """Flows of a load balancer on its switches."""
    for flow in load_balancing.balancer_flows(db, placed):
        yield Placed(placed.place, flow)


def router_balancer_flows(db: Engine, placed: load_balancers.Placed) -> Iterator[Placed]:
    """Flows of a load balancer on its routers."""
    for flow in router_balancing.balancer_flows(db, placed):
        yield Placed(placed.place, flow)


def vip_flows(db: Engine, ref: str) -> Iterator[Placed]:
    """Flows for VIPs on the switches attached to a load balancer's routers."""
    yield from (Placed(switch, flow) for switch, flow in vip_addresses.on_switches(db, ref))


def _is_enabled(db: Engine, ref: str) -> bool:
    router = topology.router(db, ref)
    return router is not None and router.enabled


def _with_drop_samples[I](unit: Callable[[Engine, I], Iterator[Placed]]) -> Callable[[Engine, I], Iterator[Placed]]:
    """Wrap a generator so that its drop flows get a sample action, if drops are sampled."""

    @wraps(unit)
    def flows(db: Engine, item: I) -> Iterator[Placed]:
        for placed in unit(db, item):
            if placed.flow.actions == DROP:
                yield Placed(placed.where, sampled(db, placed.flow))
            else:
                yield placed

    return flows


_UNITS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Placed]]], ...] = (
    *((LogicalSwitch, _switch_query(generator)) for generator in SWITCH),
    (evpn.SWITCHES, _switch_query(evpn.other_vteps)),
    (LogicalSwitchPort, switch_port_flows),
    *((LogicalRouter, _router_query(generator)) for generator in ROUTER),
    (LogicalRouterPort, router_port_flows),
    (LogicalRouterPort, peer_flows),
    (LogicalRouterPort, daemon_flows),
    (resolve.NEIGHBORS, neighbor_flows),
    (routes.ROUTES_TO, destination_flows),
    (static_routes.NEXT_HOPS, next_hop_flows),
    (APPLIED, acl_flows),
    (QoS, qos_flows),
    (ForwardingGroup, group_flows),
    (GROUPS, multicast_flows),
    (LoadBalancer, probe_flows),
    (ServiceMonitor, foreign_probe_flows),
    (load_balancers.ON_SWITCHES, switch_balancer_flows),
    (load_balancers.ON_ROUTERS, router_balancer_flows),
    (LoadBalancer, vip_flows),
    (LogicalRouterPolicy, policy_flows),
    (NAT, flows_of_nat),
    (external_addresses.NAT_ON_SWITCHES, nat_switch_flows),
)

FLOWS = bag(*((source, _with_drop_samples(unit)) for source, unit in _UNITS))
"""All logical flows, except `COMMON_FLOWS` and the flows for pairs of router ports, which `COLLECTIONS` lists
separately.
"""

_SHARING = (
    (LogicalSwitch, switching, SWITCHING),
    (LogicalSwitch, filtering, FILTERING),
    (LogicalRouter, routing, ROUTING),
)
_SCOPES = [(index((table, _membership_query(traits_of))), generators) for table, traits_of, generators in _SHARING]

COMMON_FLOWS = bag(
    *(
        (scopes, _with_drop_samples(_scope_query(generator)))
        for scopes, generators in _SCOPES
        for generator in generators
    )
)
"""The flows that many switches or routers share, because they depend only on a few properties (`Switching`,
`Filtering`, `Routing`).
"""

FlowCollections = tuple[Each[Placed] | Cross[Placed], ...]

COLLECTIONS: FlowCollections = (FLOWS, COMMON_FLOWS, resolve.ROUTER_PAIRS, path_mtu.EGRESS_ERRORS)
"""Every collection of logical flows; together they are the desired contents of the Logical_Flow table."""

_OF_PORTS = (switch_port_flows, router_port_flows)
_OTHER_FLOWS = bag(*((source, _with_drop_samples(unit)) for source, unit in _UNITS if unit not in _OF_PORTS))

WITHOUT_PORTS: FlowCollections = (_OTHER_FLOWS, *COLLECTIONS[1:])
"""`COLLECTIONS` without the flows that each port adds to its own switch or router, for a copy that compiles these on
demand.
"""


def flows_of_ports(switch_ports: Each[str], router_ports: Each[str]) -> Each[Placed]:
    """The collection of the flows that `WITHOUT_PORTS` lacks, for the ports with these UUIDs."""
    return bag(
        (switch_ports, _with_drop_samples(switch_port_flows)), (router_ports, _with_drop_samples(router_port_flows))
    )


MEMBERS = each(
    (LogicalSwitch, load_balancers.members_of_switch),
    (LogicalRouter, load_balancers.members_of_router),
    (GROUPS_ON_SWITCHES, member_by_group),
    *((table, _membership_query(traits_of)) for table, traits_of, _ in _SHARING),
)
"""The switches and routers that belong to each `FlowScope`, and so get its shared flows."""
