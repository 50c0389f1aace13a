"""Features that change where packets go, and whose model has not been compared with real packets.

An answer whose path uses one of them is *unknown*, and a `must` line is unclear.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import TypeAlias

from pyovn.diagnostics.reach.addresses import PortAddress, parse_address, text_of
from pyovn.diagnostics.reach.exchange import Journey
from pyovn.diagnostics.reach.memory import remembered
from pyovn.diagnostics.reach.network import ReadNetwork
from pyovn.diagnostics.reach.outside import PUBLIC, subnets
from pyovn.diagnostics.reach.physical import distributed_addresses
from pyovn.diagnostics.reach.routing import in_networks
from pyovn.diagnostics.reach.space import Box, intersect, subtract
from pyovn.diagnostics.reach.ties import decision_of
from pyovn.diagnostics.reach.values import HOST, INPORT, OUTPORT, Bits, cases, equal, within
from pyovn.diagnostics.reach.walk import DNAT_RANGE, ROUTING, Step
from pyovn.diagnostics.trace.network import LogicalPort, Row, as_list
from pyovn.diagnostics.why.contested import contested_addresses
from pyovn.diagnostics.why.dhcp import doubtful_routers, proxied_by
from pyovn.diagnostics.why.endpoints import INTERNET
from pyovn.diagnostics.why.entry import balanced
from pyovn.diagnostics.why.next_hops import (
    all_remote_ports,
    behind_port,
    further_addresses,
    held_by,
    likely_ports_before,
    ports_on_route,
    published_prefixes,
)
from pyovn.diagnostics.why.segments import doubtful_segments
from pyovn.diagnostics.why.stages import ACL_EVAL, stage_named
from pyovn.diagnostics.why.words import called, place
from pyovn.logical.sets import merge
from pyovn.northd.pipeline import Stage
from pyovn.packet import slot
from pyovn.schemas.nb_settings import RouterOptions, SwitchConfig, SwitchPortOptions
from pyovn.schemas.sb_settings import ChassisConfig, FlowIds, PortOptions

Doubt: TypeAlias = tuple[str, list[Box]]
"""A sentence that says why the outcome of some packets is unknown, and those packets."""

_PORT_TYPES = {"vtep": "the port of a VTEP gateway", "l2gateway": "the port of an L2 gateway", "external": "an external port"}
_BETWEEN_ZONES = ChassisConfig.is_interconn, ChassisConfig.is_remote
_ACTIONS = {"fwd_group(": "a forwarding group", "ct_lb_mark_local(": "a distributed load balancer"}
_RULES = {
    **dict.fromkeys(ACL_EVAL, "ACLs"),
    Stage.LR_IN_POLICY: "routing policies",
    Stage.LR_IN_IP_ROUTING: "routes",
    Stage.LR_IN_DNAT: "NAT rules",
    Stage.LS_IN_LB: "load balancers",
}
"""The stages whose flows come from northbound rules that can contradict each other."""
_ABOVE_ACLS = 34000
"""Flows from this priority upward are ovn-northd's own."""
_VIP_REGISTER = slot.REG0 + 4
"""A switch's load balancer keeps the VIP, or the first part of an IPv6 one, in this register until the end of the pipeline."""
_NAMED_PUBLIC = {ipv6: (PUBLIC[ipv6] - subnets(map(parse_address, INTERNET.addresses), ipv6=ipv6)).ranges() for ipv6 in (False, True)}
"""The public addresses without those that stand for `internet`, for which the routes of all routers need not be read."""
_ADDED_TO_MATCH = re.compile(r"(?:reg[078](?:\[[\d.]+\])? == \d+|!?ct\.\w+) && ")
_NEXT_HOP = re.compile(r"(?:xx)?reg0 = (?:ip[46]\.dst, outport = )?")


def unverified_features(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The features on a journey whose model is not verified, each with the affected packets. A feature may be listed repeatedly."""
    of_requests = _committing_routers, _bridged_hairpin, _ambiguous_vip, _balanced_on_return, _routed_to_vms, _source_behind_port
    of_zones = _past_other_zones, _untranslated_for_other_zones, _back_through_transit_router
    of_hosts = _replaced_macs, _unreplaced_macs, _not_interconnected, doubtful_segments
    of_addresses = _arp_proxies, contested_addresses, *((_destination_behind_port,) if journey.is_request else ())
    of_routes = _actions, _learned_routes, *((*of_requests, *of_zones) if journey.is_request else ())
    for find in (_ports, *of_addresses, *of_routes, *of_hosts, _switches, _ties, doubtful_routers):
        yield from ((sentence, boxes) for sentence, boxes in find(network, journey) if boxes)


def _port_at(network: ReadNetwork, number: Bits) -> LogicalPort | None:
    """The port with this number; None if the number is symbolic, as that of a set of VMs is."""
    return network.port_at(number) if isinstance(number, int) else None


def _ports(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    sent = journey.sent
    entry = sent.datapath.uuid, sent.fields[INPORT], sent.boxes
    passed = ((step.datapath.uuid, step.fields[at], step.boxes) for step in journey.steps for at in (INPORT, OUTPORT))
    for datapath, number, boxes in (entry, *passed) if journey.steps else ():
        for own, sentence in _unverified_ports(network, datapath, number if isinstance(number, int) else None):
            yield sentence, equal(number, own, boxes)[0]


@remembered
def _unverified_ports(network: ReadNetwork, datapath: str, number: int | None) -> list[tuple[int, str]]:
    """The number and a sentence for a port if it has an unverified feature. Without a number, for each such port of the datapath."""
    ports = network.ports(datapath) if number is None else filter(None, [network.port_at(number)])
    found = ((port.name, feature) for port in ports if (feature := _feature_of(network, port)))
    return [(network.port_number(name), f"the path depends on {name}, {feature}, which is not analyzed") for name, feature in found]


def _feature_of(network: ReadNetwork, port: LogicalPort) -> str:
    if port.kind == "remote" and network.datapath(port.datapath).is_router:
        return "another availability zone's port of a transit router"
    if SwitchPortOptions.is_nf(port.options):
        return "the port of a network function"
    if SwitchPortOptions.ethtype(port.options) == "802.1ad":
        return "a port with 802.1ad tags"
    if SwitchPortOptions.activation_strategy in port.options and "," in SwitchPortOptions.requested_chassis(port.options):
        return "the port of a migrating VM"
    if twin := _subport_with_same_tag(network, port):
        return f"a subport with the same parent and VLAN tag as {twin}"
    return _PORT_TYPES.get(port.kind, "")


def _subport_with_same_tag(network: ReadNetwork, port: LogicalPort) -> str:
    """The name of another port with this port's parent and tag, if any. It is undefined which of them gets the tagged frames."""
    own = network.southbound.one("Port_Binding", "logical_port", port.name)
    if own is None or not as_list(own["parent_port"]) or not as_list(own["tag"]):
        return ""
    rows = network.southbound.where("Port_Binding", columns="logical_port parent_port tag")
    twins = (row["logical_port"] for row in rows if all(as_list(row[key]) == as_list(own[key]) for key in ("parent_port", "tag")))
    return min(set(twins) - {port.name}, default="")


def _arp_proxies(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The packets that a router takes from a physical network for an address in its `arp_proxy`. Several hosts may answer for it."""
    ipv6 = journey.sent.ipv6
    for step in (each for each in journey.steps if not each.datapath.is_router and network.localnets(each.datapath.uuid)):
        port = _port_at(network, step.fields[OUTPORT])
        if port is not None and (words := proxied_by(network, port)):
            proxied = subnets(map(parse_address, words), ipv6=ipv6).ranges()
            sentence = f"the path depends on {port.name}, an ARP proxy on a physical network, which is not analyzed"
            yield sentence, within(step.fields[slot.IPV6_DST if ipv6 else slot.NW_DST], proxied, step.boxes)[0]


def _actions(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    for action, name in _ACTIONS.items():
        using = (step for step in journey.steps if action in step.actions)
        yield from ((f"the path depends on {name}, which is not analyzed", step.boxes) for step in using)
    for step in (each for each in journey.steps if journey.is_request and each.datapath.is_router and DNAT_RANGE.search(each.actions)):
        yield f"a NAT rule of {place(step.datapath)} has an external_port_range, into which it moves the destination port", step.boxes


def _learned_routes(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    steps = [step for step in journey.steps if ROUTING in step.actions]
    if steps and network.southbound.where("Learned_Route", columns=""):
        flows = network.southbound.fetch(
            "Logical_Flow", [["_uuid", "==", ["uuid", step.uuid]] for step in steps], ("_uuid", "external_ids")
        )
        for step, row in ((step, row) for step, rows in zip(steps, flows) for row in rows):
            if route := network.southbound.hinted("Learned_Route", FlowIds.stage_hint(row["external_ids"])):
                yield f"the path depends on a learned route to {route['ip_prefix']}, which is not analyzed", step.boxes


def _ties(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report the northbound rules that disagree about a packet and have the same priority."""
    ties = [tie for tie in journey.ties if tie.flow["priority"] < _ABOVE_ACLS]
    conditions = [["_uuid", "==", ["uuid", tie.flow["_uuid"]]] for tie in ties]
    for tie, rows in zip(ties, network.southbound.fetch("Logical_Flow", conditions, ("_uuid", "external_ids")) if ties else ()):
        stage = stage_named(FlowIds.stage_name(rows[0]["external_ids"])) if rows else None
        if stage is Stage.LR_OUT_UNDNAT:
            fact = "two load balancers or NAT rules of a router disagree on translating the sender's address back"
            yield f"{fact}, and it is undefined which applies; compare their options, such as skip_snat", tie.boxes
        elif stage in _RULES:
            kind = "load balancers" if "ct_lb" in tie.flow["actions"] + tie.rival["actions"] else _RULES[stage]
            fact = f"two {kind} of {place(tie.datapath)} match with the same priority, and it is undefined which applies"
            yield f"{fact}: {_rule(tie.flow)}, or {_rule(tie.rival)}", tie.boxes


def _rule(flow: Row) -> str:
    """A flow's match without ovn-northd's tests of registers, and its decision."""
    match = _ADDED_TO_MATCH.sub("", flow["match"])
    decision = ", ".join(each for each in decision_of(flow["actions"]) if each != "ct_dnat" and not each.startswith("reg8"))
    return f"{match} ⇒ {_NEXT_HOP.sub('via ', decision) or 'continue'}"


def _switches(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    for step in (each for each in journey.steps if not each.datapath.is_router):
        yield from ((sentence, step.boxes) for sentence in _features_of_switch(network, step.datapath.uuid))


@remembered
def _features_of_switch(network: ReadNetwork, uuid: str) -> list[str]:
    row, name, found = network.southbound.row("Datapath_Binding", uuid), called(network.datapath(uuid)), []
    if row and SwitchConfig.dynamic_routing_vni in row["external_ids"]:
        found.append(f"switch {name} uses EVPN, whose remote addresses are in no database")
    if any(SwitchConfig.vlan_passthru(port.options) for port in network.localnets(uuid)):
        found.append(f"switch {name} has vlan-passthru and a localnet port, so several hosts may answer for a router")
    return found


def _router_ports(network: ReadNetwork, journey: Journey, at: int) -> Iterator[tuple[Step, LogicalPort]]:
    """The steps in routers, each with the port in the field `at`."""
    return ((step, port) for step in journey.steps if step.datapath.is_router and (port := _port_at(network, step.fields[at])))


def _committing_routers(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report routers that combine `ct-commit-all` with a distributed floating IP.

    A packet for the floating IP's logical address passes the gateway chassis, and its reply does not.
    """
    for step in (step for step, port in _router_ports(network, journey, INPORT) if _is_gateway_port(port)):
        router, sent = step.datapath, journey.sent
        rows = network.northbound.among("Logical_Router", "_uuid", [router.northbound], columns="options") if router.northbound else []
        if any(RouterOptions.ct_commit_all(row["options"]) for row in rows):
            inner = subnets((each.inner for each in distributed_addresses(network, router.uuid)), ipv6=sent.ipv6)
            sentence = f"router {called(router)} has ct-commit-all and a distributed floating IP, a combination that is not analyzed"
            yield sentence, within(sent.destination, inner.ranges(), step.boxes)[0]


def _bridged_hairpin(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report traffic to a router's own distributed floating IP with `redirect-type=bridged`.

    The gateway chassis gets the packet before SNAT. It may translate only the destination, and then the reply bypasses it.
    """
    for step, port in _router_ports(network, journey, OUTPORT):
        if port.kind == "chassisredirect" and PortOptions.redirect_type(port.options) == "bridged":
            router, sent = called(step.datapath), journey.sent
            outer = subnets((each.outer for each in distributed_addresses(network, step.datapath.uuid)), ipv6=sent.ipv6)
            sentence = f"router {router} has redirect-type=bridged, and traffic to its own distributed floating IPs is not analyzed"
            yield sentence, within(sent.destination, outer.ranges(), step.boxes)[0]


def _is_gateway_port(port: LogicalPort) -> bool:
    return PortOptions.chassis_redirect_port in port.options


def _ambiguous_vip(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report a VIP for which several hosts answer ARP.

    On a VLAN switch, all hosts answer with the router's MAC address, and the physical switch may learn it from any of them.
    """
    sent = journey.sent
    if journey.next_hop != sent.destination or not network.localnets(sent.datapath.uuid):
        return
    routed: list[Box] = []
    for step, port in _router_ports(network, journey, INPORT):
        if port.kind == "patch" and not _is_gateway_port(port) and (first := subtract(step.boxes, routed)):
            vips = {each.ip: str(each) for each in map(parse_address, balanced(network)) if each and each.ipv6 == sent.ipv6}
            for vip, boxes in ((vips[address], boxes) for address, boxes in cases(sent.destination, first) if address in vips):
                yield f"several hosts answer for the VIP {vip} on a physical network, whose switches may choose any of them", boxes
        routed += step.boxes


def _balanced_on_return(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets that leave by a localnet port, and that the same switch's load balancer translates when they enter again.

    The two hosts then have different conntrack entries for that port, and the model has only one.
    """
    at, left = slot.IPV6_DST if journey.sent.ipv6 else slot.NW_DST, dict[LogicalPort, list[Step]]()
    for step in (each for each in journey.steps if not each.datapath.is_router):
        inport, outport = _port_at(network, step.fields[INPORT]), _port_at(network, step.fields[OUTPORT])
        if inport in left and step.fields[_VIP_REGISTER] and isinstance(step.fields[at], int):
            boxes = intersect(step.boxes, (box for each in left[inport] for box in each.boxes))
            for earlier in left[inport]:
                boxes = equal(step.fields[at], earlier.fields[at], boxes)[1]
            fact = f"a load balancer of {place(step.datapath)} translates packets that another host has sent through {inport.name}"
            yield f"{fact}, which is not analyzed", boxes
        if outport and outport.kind == "localnet":
            left.setdefault(outport, []).append(step)


def _replaced_macs(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report gateway routers on hosts with `ovn-chassis-mac-mappings`, if their packets enter OVN again from the physical network.

    The host puts its own MAC address on the router's ARP requests. OVN's responders reply to that address, and the reply is lost.
    """
    for at, step in enumerate(journey.steps):
        inport = _port_at(network, step.fields[INPORT])
        outport = _port_at(network, step.fields[OUTPORT]) if inport and inport.kind == "l3gateway" else None
        if not inport or not outport or outport.kind != "localnet":
            continue
        later = ((each, _port_at(network, each.fields[INPORT])) for each in journey.steps[at + 1 :])
        entering = [box for each, port in later if port and port.kind == "localnet" for box in each.boxes]
        for host, boxes in cases(step.fields[HOST], intersect(step.boxes, entering)) if entering else ():
            chassis, name = network.chassis(host), PortOptions.network_name(outport.options)
            if chassis and _has_own_mac(chassis, name):
                fact = f"the host of {inport.name} has ovn-chassis-mac-mappings for {name}"
                yield f"{fact}, so its gateway router may get no ARP replies", boxes


def _unreplaced_macs(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report hosts without `ovn-chassis-mac-mappings` that send to a gateway chassis with `redirect-type=bridged`.

    Their frames have the router's MAC address as both source and destination, and a learning switch may drop them.
    """
    for step, port in _router_ports(network, journey, OUTPORT):
        name = _redirect_network(network, port)
        for host, boxes in cases(step.fields[HOST], step.boxes) if name else ():
            if (chassis := network.chassis(host)) and host != network.host_of(port) and not _has_own_mac(chassis, name):
                fact = f"router {called(step.datapath)} has redirect-type=bridged, but {chassis['name']} has no"
                yield f"{fact} ovn-chassis-mac-mappings for {name}, so a learning switch may drop its frames to the gateway", boxes


def _not_interconnected(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report hosts without `ovn-is-interconn` that exchange packets with another availability zone. Only pyovn's ovn-controller gives
    them the tunnels.
    """
    steps = [each for each in journey.steps if not each.datapath.is_router and network.remote_ports(each.datapath.uuid)]
    ends = ((step, _port_at(network, step.fields[at])) for step in steps for at in (INPORT, OUTPORT))
    crossing = [box for step, port in ends if port and port.kind == "remote" for box in step.boxes]
    for step in steps if crossing else ():
        for host, boxes in cases(step.fields[HOST], intersect(step.boxes, crossing)):
            if (chassis := network.chassis(host)) and not any(flag(chassis["other_config"]) for flag in _BETWEEN_ZONES):
                fact = f"{chassis['name']} lacks external_ids:ovn-is-interconn=true"
                yield f"{fact}, without which upstream's ovn-controller makes no tunnels to other availability zones", boxes


def _past_other_zones(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets that a router sends to a physical network although its best route leads to another availability zone, as it does
    because of a routing policy.
    """
    ipv6 = journey.sent.ipv6
    for step in (each for each in journey.steps if not each.datapath.is_router):
        inport, outport = (_port_at(network, step.fields[at]) for at in (INPORT, OUTPORT))
        side = network.peer(inport) if inport and outport and outport.kind == "localnet" and all_remote_ports(network) else None
        if side is None:
            continue
        router = network.datapath(side.datapath)
        for address, boxes in cases(step.fields[slot.IPV6_DST if ipv6 else slot.NW_DST], step.boxes):
            if ports_on_route(network, router.northbound, PortAddress(address, ipv6, -1)):
                fact = f"router {called(router)} has a route to another availability zone for {text_of(address, ipv6=ipv6)}"
                yield f"{fact}, but sends the packets to a physical network", boxes


def _untranslated_for_other_zones(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets from a physical network that a gateway router passes to another availability zone without SNAT. In ovn-kubernetes,
    their replies leave by that zone's own gateway router.
    """
    sent, entry = journey.sent, _port_at(network, journey.sent.fields[INPORT])
    steps = [(step, _port_at(network, step.fields[OUTPORT])) for step in journey.steps] if entry and entry.kind == "localnet" else []
    if any(port and port.kind == "l3gateway" for _, port in steps):
        for step in (step for step, port in steps if port and port.kind == "remote"):
            boxes = equal(step.fields[slot.IPV6_SRC if sent.ipv6 else slot.NW_SRC], sent.source, step.boxes)[0]
            yield "packets from outside enter another availability zone without SNAT, so their replies may leave by another way", boxes


def _source_behind_port(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets that are assumed to come from a physical network, although a VM probably uses their source address."""
    sent, entry = journey.sent, _port_at(network, journey.sent.fields[INPORT])
    for address, boxes in cases(sent.source, sent.boxes) if entry and entry.kind == "localnet" else ():
        source = PortAddress(address, sent.ipv6, -1)
        if str(source) not in INTERNET.addresses and (ports := likely_ports_before(network, source)):
            yield behind_port(str(source), ports[0]), boxes


def _destination_behind_port(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets that leave for a physical network, although a VM on that switch may have their destination address."""
    ipv6 = journey.sent.ipv6
    for step in (each for each in journey.steps if (port := _port_at(network, each.fields[OUTPORT])) and port.kind == "localnet"):
        destination = step.fields[slot.IPV6_DST if ipv6 else slot.NW_DST]
        for address, ports in further_addresses(network, step.datapath.uuid).items():
            if boxes := in_networks(destination, [address], step.boxes)[0]:
                numbers = merge((number, number) for number in (network.port_number(port.name) for port in ports))
                at_vm = (box for each in journey.steps for box in within(each.fields[OUTPORT], numbers, each.boxes)[0])
                yield held_by(str(address), ports[0]), subtract(boxes, at_vm)


def _back_through_transit_router(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets that cross a transit router and then leave for another availability zone by a switch, as on ovn-kubernetes' layer 2
    networks. That zone's copy of the router forwards their replies.
    """
    exits = ((step, _port_at(network, step.fields[OUTPORT])) for step in journey.steps if not step.datapath.is_router)
    leaving = [box for step, port in exits if port and port.kind == "remote" for box in _from_other_subnets(network, journey, step)]
    for step in (each for each in journey.steps if leaving and each.datapath.is_router and network.remote_ports(each.datapath.uuid)):
        sentence = f"the replies may return through the transit router {called(step.datapath)}, which is not analyzed"
        yield sentence, intersect(step.boxes, leaving)


def _from_other_subnets(network: ReadNetwork, journey: Journey, step: Step) -> list[Box]:
    """The packets on a switch whose replies need a router."""
    source = step.fields[slot.IPV6_SRC if journey.sent.ipv6 else slot.NW_SRC]
    return in_networks(source, [own for _, own in network.routers(step.datapath.uuid)], step.boxes)[1]


def _routed_to_vms(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets that leave for a physical router, although an OVN router sends their public destination to a VM."""
    ipv6 = journey.sent.ipv6
    for step in (each for each in journey.steps if (port := _port_at(network, each.fields[OUTPORT])) and port.kind == "localnet"):
        destination = step.fields[slot.IPV6_DST if ipv6 else slot.NW_DST]
        boxes = within(destination, _NAMED_PUBLIC[ipv6], step.boxes)[0]
        boxes = in_networks(destination, [own for _, own in network.routers(step.datapath.uuid)], boxes)[1] if boxes else []
        for prefix, port in published_prefixes(network, ipv6) if boxes else ():
            fact = f"a route sends {prefix}/{prefix.mask.bit_count()} to {port.friendly or port.name}"
            sentence = f"{fact}, and the databases do not show whether a physical router leads there"
            yield sentence, in_networks(destination, [prefix], boxes)[0]


def _redirect_network(network: ReadNetwork, port: LogicalPort) -> str:
    """The physical network of a chassisredirect port with `redirect-type=bridged`; empty for any other port."""
    if port.kind != "chassisredirect" or PortOptions.redirect_type(port.options) != "bridged":
        return ""
    gateway = network.port(PortOptions.distributed_port(port.options))
    side = network.peer(gateway) if gateway else None
    return next((PortOptions.network_name(each.options) for each in network.localnets(side.datapath)), "") if side else ""


def _has_own_mac(chassis: Row, physical_network: str) -> bool:
    """Whether a host's `ovn-chassis-mac-mappings` has a MAC address for a physical network."""
    mappings = ChassisConfig.ovn_chassis_mac_mappings(chassis["other_config"])
    return physical_network in (entry.partition(":")[0] for entry in mappings.split(","))
