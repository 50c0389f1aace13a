"""Finds the packets whose fate Kube-OVN's patches of ovn-northd may change, in flows that were compiled without these
patches.

The list follows the patches that Kube-OVN applied to OVN in August 2026. Those of ovn-controller and of the switch
change no logical flow.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import partial
from typing import NamedTuple

from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.kinds import Kind
from pyovn.diagnostics.engine.reach.flows import tables_in
from pyovn.diagnostics.engine.reach.match_terms import terms_of
from pyovn.diagnostics.engine.reach.matches import groups_of, match_predicate
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.space import Box
from pyovn.diagnostics.engine.reach.walk import Visits, unpatched_origin
from pyovn.diagnostics.model.database.forks import (
    ADD_SOUTHBOUND,
    BFD_ONLY,
    COMPATIBILITY,
    DNAT_TO_PORT,
    FLOOD_ARP,
    LOCAL_BACKEND,
    LOCAL_DNS,
    SKIP_PORTS,
    SKIP_PREFIXES,
    WITHOUT_PATCHES,
)
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.diagnostics.model.network.addresses import PortAddress, addresses_in, parse_address, text_of
from pyovn.diagnostics.model.network.balancers import vips_of, without_port
from pyovn.diagnostics.model.network.links import has_gateway
from pyovn.diagnostics.model.network.prefixes import subnets
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import place
from pyovn.logical.lexer import quote
from pyovn.northd.pipeline import Stage
from pyovn.packet.address import format_mac
from pyovn.schemas import nb, sb

_LAST_WITHOUT_PORT_SECURITY = (22, 3)


class Patched(NamedTuple):
    """A row of a datapath that the fork compiles differently."""

    behavior: str
    """The predicate of a sentence about the fork's ovn-northd."""
    row: Row
    stage: Stage
    match: str
    """The packets at that stage that the difference concerns."""


def patched_features(network: ReadNetwork, visits: Visits) -> Iterator[Fault]:
    for uuid in dict.fromkeys(datapath for datapath, _ in visits):
        datapath = network.datapath(uuid)
        if datapath.is_router:
            yield from _source_routes(network, datapath, _packets_at(visits, datapath, Stage.LR_IN_IP_ROUTING))
        for patched in _patched_rows(network, datapath):
            matches = match_predicate(patched.match)
            sets = _packets_at(visits, datapath, patched.stage)
            boxes = [box for packets in sets for box in matches(network, packets, packets.boxes)[0]]
            if boxes:
                yield _doubt(network, patched.behavior, patched.row, boxes)


def _packets_at(visits: Visits, datapath: Datapath, stage: Stage) -> list[PacketSet]:
    return [packets for packets in visits.get((datapath.uuid, (stage.pipeline, stage.number)), ()) if packets.boxes]


def _doubt(network: ReadNetwork, behavior: str, row: Row, boxes: list[Box]) -> Fault:
    origin = unpatched_origin(network)
    assert origin is not None
    fact = f"{origin.fork}'s ovn-northd {behavior}, {WITHOUT_PATCHES}"
    advice = ADD_SOUTHBOUND if origin.lacks_southbound else ""
    packets = tuple(dict.fromkeys(boxes))
    return Fault(
        fact + advice, row, fate=Fate.UNKNOWN, packets=packets, kind=Kind.PATCH_OF_FORK, evidence=fact, advice=advice
    )


# Routes by source


def _source_routes(network: ReadNetwork, router: Datapath, sets: list[PacketSet]) -> Iterator[Fault]:
    """The packets that take a route by source, although they match a route that the fork ranks at least as high."""
    routes = _routes_by_source(network, router)
    if not routes:
        return
    stage = Stage.LR_IN_IP_ROUTING
    table = tables_in(network).table((router.uuid, (stage.pipeline, stage.number)))
    name_of = network.port_number.names.__getitem__
    contested: dict[nb.LogicalRouterStaticRoute, list[Box]] = {}
    for packets in sets:
        candidates = table.candidates(packets.fields, packets.boxes, name_of, partial(groups_of, network, packets))
        flows = [flow for flow in candidates if flow.priority]
        left = packets.boxes
        for after, flow in enumerate(flows, 1):
            taken, left = match_predicate(flow.match)(network, packets, left)
            route = _route_of(network, router, flow, routes) if taken else None
            if route is None:
                continue
            for rival in flows[after:]:
                if not _stays_below(network, router, rival, route):
                    contested.setdefault(route, []).extend(match_predicate(rival.match)(network, packets, taken)[0])
    for route, boxes in contested.items():
        if boxes:
            behavior = f"ranks the source route {route.ip_prefix} of {place(router)} below its other routes"
            yield _doubt(network, behavior, Row(route.__table__, route.ip_prefix, "policy", route.uuid), boxes)


@remembered
def _routes_by_source(network: ReadNetwork, router: Datapath) -> list[nb.LogicalRouterStaticRoute]:
    row = network.northbound.row(nb.LogicalRouter, router.northbound)
    routes = network.northbound.among(nb.LogicalRouterStaticRoute, "_uuid", row.static_routes if row else ())
    return [route for route in routes if route.policy == "src-ip"]


def _route_of(
    network: ReadNetwork, router: Datapath, flow: sb.LogicalFlow, routes: list[nb.LogicalRouterStaticRoute]
) -> nb.LogicalRouterStaticRoute | None:
    """The route by source whose prefix a flow matches."""
    for term in terms_of(network, router.uuid, flow.match):
        for route in routes:
            prefix = parse_address(route.ip_prefix)
            if prefix and term.get(f"{_family(prefix)}.src") == subnets([prefix], ipv6=prefix.ipv6):
                return route
    return None


def _stays_below(
    network: ReadNetwork, router: Datapath, rival: sb.LogicalFlow, route: nb.LogicalRouterStaticRoute
) -> bool:
    """In the fork, only a route for a single source address outranks anything: default routes, and other routes by
    source.
    """
    prefix = parse_address(route.ip_prefix)
    if prefix is None or not prefix.mask & 1:
        return False
    everything = subnets([PortAddress(0, prefix.ipv6, 0)], ipv6=prefix.ipv6)
    destinations = (
        term.get(f"{_family(prefix)}.dst", everything) for term in terms_of(network, router.uuid, rival.match)
    )
    return all(each == everything for each in destinations)


# Rows that a match describes


@remembered
def _patched_rows(network: ReadNetwork, datapath: Datapath) -> list[Patched]:
    if datapath.is_router:
        router = network.northbound.row(nb.LogicalRouter, datapath.northbound)
        return list(_of_router(network, datapath, router)) if router else []
    switch = network.northbound.row(nb.LogicalSwitch, datapath.northbound)
    if switch is None:
        return []
    found = list(_of_underlay(network, datapath))
    for root in network.northbound.where(nb.NBGlobal):
        found += _of_global_options(root)
        found += _of_switch_balancers(network, datapath, switch, root)
    return found


def _of_router(network: ReadNetwork, datapath: Datapath, router: nb.LogicalRouter) -> Iterator[Patched]:
    ports = network.northbound.among(nb.LogicalRouterPort, "_uuid", router.ports)
    if sum(bool(port.gateway_chassis or port.ha_chassis_group) for port in ports) > 1:
        for balancer, vips in _balancers(network, router):
            behavior = (
                f"chooses the gateway port of {place(datapath)} for load balancer {balancer.name} by the VIP's subnet"
            )
            yield Patched(behavior, _row(balancer, "vips"), Stage.LR_IN_DNAT, _match("dst", vips))
    for port in ports:
        if _is_true(port.options.get(BFD_ONLY)):
            behavior = f"uses the router port {port.name} only for BFD"
            yield Patched(behavior, _row(port, "options"), Stage.LR_IN_IP_INPUT, _match("dst", _hosts(port.networks)))
            for policy in network.northbound.among(
                nb.LogicalRouterPolicy, "_uuid", router.policies, columns="match bfd_sessions"
            ):
                if policy.bfd_sessions:
                    yield Patched(behavior, _row(port, "options"), Stage.LR_IN_POLICY, policy.match)


def _of_global_options(root: nb.NBGlobal) -> Iterator[Patched]:
    row = Row(root.__table__, ".", "options", root.uuid)
    if servers := _hosts(root.options.get(LOCAL_DNS, "").split(",")):
        yield Patched(
            f"does not track connections to options:{LOCAL_DNS}", row, Stage.LS_IN_PRE_ACL, _match("dst", servers)
        )
    if root.options.get(FLOOD_ARP, "").lower() == "false":
        behavior = f"does not flood ARP requests with options:{FLOOD_ARP}=false"
        yield Patched(behavior, row, Stage.LS_IN_L2_LKUP, "eth.bcast && arp.op == 1")
    numbers = root.options.get(COMPATIBILITY, "").split(".")[:2]
    if (
        all(each.isdecimal() and len(each) < 3 for each in numbers)
        and tuple(map(int, numbers)) <= _LAST_WITHOUT_PORT_SECURITY
    ):
        yield Patched(f"leaves out port security for options:{COMPATIBILITY}", row, Stage.LS_IN_CHECK_PORT_SEC, "1")


def _of_switch_balancers(
    network: ReadNetwork, datapath: Datapath, switch: nb.LogicalSwitch, root: nb.NBGlobal
) -> Iterator[Patched]:
    untracked = _untracked_prefixes(network, datapath, root)
    sends_to_port = _is_true(root.options.get(DNAT_TO_PORT)) and not network.routers(datapath.uuid)
    for balancer, vips in _balancers(network, switch):
        title = f"load balancer {balancer.name} on {place(datapath)}"
        if skipped := [vip for vip in vips if any(prefix.covers(vip) for prefix in untracked)]:
            behavior = f"skips {title} for addresses whose connections it does not track"
            yield Patched(behavior, _row(balancer, "vips"), Stage.LS_IN_PRE_LB, _match("dst", skipped))
        if sends_to_port:
            behavior = f"sends the packets of {title} straight to the backend's port"
            yield Patched(behavior, _row(balancer, "vips"), Stage.LS_IN_PRE_LB, _match("dst", vips))
        if _is_true(balancer.options.get(LOCAL_BACKEND)):
            behavior = f"lets {title} choose only among the backends of one host"
            yield Patched(behavior, _row(balancer, "options"), Stage.LS_IN_PRE_LB, _match("dst", vips))


def _untracked_prefixes(network: ReadNetwork, switch: Datapath, root: nb.NBGlobal) -> list[PortAddress]:
    """The destinations for which a switch does not send packets to connection tracking for its load balancers."""
    texts = root.options.get(SKIP_PREFIXES, "").replace(",", " ").split()
    found: list[PortAddress] = []
    if _is_true(root.options.get(SKIP_PORTS)):
        for router in {port.datapath for port, _ in network.routers(switch.uuid)}:
            found += (address for port in network.ports(router) for address in addresses_in(port.addresses))
        for localnet in network.localnets(switch.uuid):
            for row in network.northbound.where(nb.LogicalSwitchPort, "name", localnet.name):
                texts += (row.external_ids.get(key, "") for key in ("ipv4_network", "ipv6_network"))
    return found + [prefix for prefix in map(parse_address, texts) if prefix]


def _of_underlay(network: ReadNetwork, switch: Datapath) -> Iterator[Patched]:
    """The features of a switch that has both a physical network and a router port without a gateway chassis."""
    localnets = network.localnets(switch.uuid)
    if not localnets:
        return
    from_outside = "inport == {" + ", ".join(quote(port.name) for port in localnets) + "}"
    vms = [address for port in network.ports(switch.uuid) if not port.kind for address in addresses_in(port.addresses)]
    for port, own in network.routers(switch.uuid):
        side = network.peer(port)
        if side is None or (has_gateway(port) and port.kind != "l3gateway"):
            continue
        row = Row(nb.LogicalRouterPort.__table__, port.name, "networks")
        asks_for_router = f"nd.target == {own}" if own.ipv6 else f"arp.tpa == {own}"
        behavior = (
            f"does not answer ARP and ND from the physical network of {place(switch)} for the router port {port.name}"
        )
        to_router = f"{from_outside} && (eth.dst == {format_mac(own.mac)} || {asks_for_router})"
        yield Patched(behavior, row, Stage.LS_IN_ARP_RSP, to_router)
        behavior = f"restores the source MAC address of the packets that {port.name} routes back into {place(switch)}"
        yield Patched(behavior, row, Stage.LS_IN_L2_LKUP, f"inport == {quote(side.name)} && ({_match('src', vms)})")


def _balancers(
    network: ReadNetwork, holder: nb.LogicalSwitch | nb.LogicalRouter
) -> Iterator[tuple[nb.LoadBalancer, list[PortAddress]]]:
    """The load balancers of a switch or router, each with the addresses of its VIPs."""
    groups = network.northbound.among(nb.LoadBalancerGroup, "_uuid", holder.load_balancer_group)
    uuids = [*holder.load_balancer, *(uuid for group in groups for uuid in group.load_balancer)]
    for balancer in network.northbound.among(nb.LoadBalancer, "_uuid", uuids):
        yield balancer, _hosts(without_port(vip) for vip, _ in vips_of(network, balancer))


def _hosts(texts: Iterable[str]) -> list[PortAddress]:
    addresses = (parse_address(text.strip().partition("/")[0]) for text in texts)
    return [address for address in addresses if address]


def _match(side: str, addresses: list[PortAddress]) -> str:
    """The match for the packets whose `src` or `dst` is one of these addresses."""
    return " || ".join(f"{_family(each)}.{side} == {text_of(each.ip, ipv6=each.ipv6)}" for each in addresses) or "0"


def _family(address: PortAddress) -> str:
    return "ip6" if address.ipv6 else "ip4"


def _row(row: nb.LoadBalancer | nb.LogicalRouterPort, column: str) -> Row:
    return Row(row.__table__, row.name, column, row.uuid)


def _is_true(value: str | None) -> bool:
    return value is not None and value.lower() == "true"
