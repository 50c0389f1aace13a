"""Features that change where packets go, and whose model has not been compared with real packets.

An answer whose path uses one of them is *unknown*, and a `must` line is unclear.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from pyovn.diagnostics.checks.contested import contested_addresses
from pyovn.diagnostics.explain.behind_vms import addresses_behind_vms
from pyovn.diagnostics.explain.chassis_macs import doubtful_chassis_macs
from pyovn.diagnostics.explain.dhcp import doubtful_routers, proxied_by
from pyovn.diagnostics.explain.other_zones import doubtful_zones
from pyovn.diagnostics.explain.physical_machines import (
    balanced_on_entry,
    beside_external_ports,
    by_other_entry,
    from_external_ports,
    from_several_vlans,
    on_other_vlans,
    to_external_ports,
)
from pyovn.diagnostics.explain.segments import doubtful_segments
from pyovn.diagnostics.network.addresses import parse_address
from pyovn.diagnostics.network.fetch import present
from pyovn.diagnostics.network.memory import remembered
from pyovn.diagnostics.network.prefixes import subnets
from pyovn.diagnostics.network.stages import ACL_EVAL, stage_named
from pyovn.diagnostics.network.translations import balanced, distributed_addresses
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.network.words import called, place
from pyovn.diagnostics.reach.exchange import Journey
from pyovn.diagnostics.reach.space import Box, intersect, subtract
from pyovn.diagnostics.reach.steps import Doubt, is_gateway_port, router_ports
from pyovn.diagnostics.reach.ties import decision_of
from pyovn.diagnostics.reach.values import INPORT, OUTPORT, cases, equal, within
from pyovn.diagnostics.reach.walk import DNAT_RANGE, ROUTING, Step
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.northd.pipeline import Stage
from pyovn.packet import slot
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import RouterOptions, SwitchConfig, SwitchPortOptions
from pyovn.schemas.sb_settings import FlowIds, PortOptions

_PORT_TYPES = {"vtep": "the port of a VTEP gateway", "l2gateway": "the port of an L2 gateway", "external": "an external port"}
_ACTIONS = {"fwd_group(": "a forwarding group", "ct_lb_mark_local(": "a distributed load balancer"}
_RULES = {
    **dict.fromkeys(ACL_EVAL, "ACLs"),
    Stage.LR_IN_POLICY: "routing policies",
    Stage.LR_IN_IP_ROUTING: "routes",
    Stage.LR_IN_DNAT: "NAT rules",
    Stage.LS_IN_LB: "load balancers",
}
"""The stages whose flows come from northbound rules that can contradict each other."""
_LINK_LOCAL = subnets([parse_address("fe80::/10")], ipv6=True).ranges()
_ABOVE_ACLS = 34000
"""Flows from this priority upward are ovn-northd's own."""
_VIP_REGISTER = slot.REG0 + 4
"""A switch's load balancer keeps the VIP, or the first part of an IPv6 one, in this register until the end of the pipeline."""
_ADDED_TO_MATCH = re.compile(r"(?:reg[078](?:\[[\d.]+\])? == \d+|!?ct\.\w+) && ")
_NEXT_HOP = re.compile(r"(?:xx)?reg0 = (?:ip[46]\.dst, outport = )?")


def unverified_features(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The features on a journey whose model is not verified, each with the affected packets. A feature may be listed repeatedly."""
    of_translations = _committing_routers, _bridged_hairpin, _ambiguous_vip, _balanced_on_return, balanced_on_entry
    of_machines = _link_local, addresses_behind_vms, on_other_vlans, from_several_vlans, by_other_entry
    of_external_ports = beside_external_ports, from_external_ports, to_external_ports
    of_requests = (*of_translations, *of_machines, *of_external_ports) if journey.is_request else ()
    of_hosts = doubtful_zones, doubtful_chassis_macs, doubtful_segments
    of_paths = _ports, _arp_proxies, contested_addresses, _actions, _learned_routes
    for find in (*of_paths, *of_requests, *of_hosts, _switches, _ties, doubtful_routers):
        yield from ((sentence, boxes) for sentence, boxes in find(network, journey) if boxes)


def unmodelled_features(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Those of the `unverified_features` whose outcome the hosts' flows decide, so that a twin can show it."""
    of_requests = (_committing_routers, _bridged_hairpin, _balanced_on_return, from_external_ports, to_external_ports)
    for find in (_learned_routes, *(of_requests if journey.is_request else ())):
        yield from find(network, journey)
    yield from _ports(network, journey, kinds=("external", "l2gateway"))


def _link_local(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The requests from a global IPv6 address to a link-local one. A real VM would send them from its link-local address."""
    sent = journey.sent
    if sent.ipv6 and (boxes := within(sent.destination, _LINK_LOCAL, sent.boxes)[0]):
        sentence = "a VM sends to a link-local address from its own one; name both, as in PORT@ADDRESS"
        yield sentence, within(sent.source, _LINK_LOCAL, boxes)[1]


def _ports(network: ReadNetwork, journey: Journey, kinds: Sequence[str] = ()) -> Iterator[Doubt]:
    sent = journey.sent
    entry = sent.datapath.uuid, sent.fields[INPORT], sent.boxes
    passed = ((step.datapath.uuid, step.fields[at], step.boxes) for step in journey.steps for at in (INPORT, OUTPORT))
    for datapath, number, boxes in (entry, *passed) if journey.steps else ():
        for own, sentence in _unverified_ports(network, datapath, number if isinstance(number, int) else None):
            if not kinds or network.kind_at(own) in kinds:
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
    own = network.southbound.one(sb.PortBinding, "logical_port", port.name)
    if own is None or not present(own.parent_port) or not present(own.tag):
        return ""
    rows = network.southbound.where(sb.PortBinding, columns="logical_port parent_port tag")
    twins = (row.logical_port for row in rows if (row.parent_port, row.tag) == (own.parent_port, own.tag))
    return min(set(twins) - {port.name}, default="")


def _arp_proxies(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The packets that a router takes from a physical network for an address in its `arp_proxy`. Several hosts may answer for it."""
    ipv6 = journey.sent.ipv6
    for step in (each for each in journey.steps if not each.datapath.is_router and network.localnets(each.datapath.uuid)):
        port = network.port_at(step.fields[OUTPORT])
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
    if steps and network.southbound.where(sb.LearnedRoute, columns=""):
        flows = network.southbound.fetch(
            sb.LogicalFlow, [["_uuid", "==", ["uuid", step.uuid]] for step in steps], ("_uuid", "external_ids")
        )
        for step, row in ((step, row) for step, rows in zip(steps, flows) for row in rows):
            if route := network.southbound.hinted(sb.LearnedRoute, FlowIds.stage_hint(row.external_ids)):
                yield f"the path depends on a learned route to {route.ip_prefix}, which is not analyzed", step.boxes


def _ties(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report the northbound rules that disagree about a packet and have the same priority."""
    ties = [tie for tie in journey.ties if tie.flow.priority < _ABOVE_ACLS]
    conditions = [["_uuid", "==", ["uuid", tie.flow.uuid]] for tie in ties]
    for tie, rows in zip(ties, network.southbound.fetch(sb.LogicalFlow, conditions, ("_uuid", "external_ids")) if ties else ()):
        stage = stage_named(FlowIds.stage_name(rows[0].external_ids)) if rows else None
        if stage is Stage.LR_OUT_UNDNAT:
            fact = "two load balancers or NAT rules of a router disagree on translating the sender's address back"
            yield f"{fact}, and it is undefined which applies; compare their options, such as skip_snat", tie.boxes
        elif stage in _RULES:
            kind = "load balancers" if "ct_lb" in tie.flow.actions + tie.rival.actions else _RULES[stage]
            fact = f"two {kind} of {place(tie.datapath)} match with the same priority, and it is undefined which applies"
            yield f"{fact}: {_rule(tie.flow)}, or {_rule(tie.rival)}", tie.boxes


def _rule(flow: sb.LogicalFlow) -> str:
    """A flow's match without ovn-northd's tests of registers, and its decision."""
    match = _ADDED_TO_MATCH.sub("", flow.match)
    decision = ", ".join(each for each in decision_of(flow.actions) if each != "ct_dnat" and not each.startswith("reg8"))
    return f"{match} ⇒ {_NEXT_HOP.sub('via ', decision) or 'continue'}"


def _switches(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    for step in (each for each in journey.steps if not each.datapath.is_router):
        yield from ((sentence, step.boxes) for sentence in _features_of_switch(network, step.datapath.uuid))


@remembered
def _features_of_switch(network: ReadNetwork, uuid: str) -> list[str]:
    row, name, found = network.southbound.row(sb.DatapathBinding, uuid), called(network.datapath(uuid)), []
    if row and SwitchConfig.dynamic_routing_vni in row.external_ids:
        found.append(f"switch {name} uses EVPN, whose remote addresses are in no database")
    if any(SwitchConfig.vlan_passthru(port.options) for port in network.localnets(uuid)):
        found.append(f"switch {name} has vlan-passthru and a localnet port, so several hosts may answer for a router")
    return found


def _committing_routers(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report routers that combine `ct-commit-all` with a distributed floating IP.

    A packet for the floating IP's logical address passes the gateway chassis, and its reply does not.
    """
    for step in (step for step, port in router_ports(network, journey, INPORT) if is_gateway_port(port)):
        router, sent = step.datapath, journey.sent
        rows = network.northbound.among(nb.LogicalRouter, "_uuid", [router.northbound], columns="options") if router.northbound else []
        if any(RouterOptions.ct_commit_all(row.options) for row in rows):
            inner = subnets((each.inner for each in distributed_addresses(network, router.uuid)), ipv6=sent.ipv6)
            sentence = f"router {called(router)} has ct-commit-all and a distributed floating IP, a combination that is not analyzed"
            yield sentence, within(sent.destination, inner.ranges(), step.boxes)[0]


def _bridged_hairpin(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report traffic to a router's own distributed floating IP with `redirect-type=bridged`.

    The gateway chassis gets the packet before SNAT. It may translate only the destination, and then the reply bypasses it.
    """
    for step, port in router_ports(network, journey, OUTPORT):
        if port.kind == "chassisredirect" and PortOptions.redirect_type(port.options) == "bridged":
            router, sent = called(step.datapath), journey.sent
            outer = subnets((each.outer for each in distributed_addresses(network, step.datapath.uuid)), ipv6=sent.ipv6)
            sentence = f"router {router} has redirect-type=bridged, and traffic to its own distributed floating IPs is not analyzed"
            yield sentence, within(sent.destination, outer.ranges(), step.boxes)[0]


def _ambiguous_vip(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report a VIP for which several hosts answer ARP.

    On a VLAN switch, all hosts answer with the router's MAC address, and the physical switch may learn it from any of them.
    """
    sent = journey.sent
    if journey.next_hop != sent.destination or not network.localnets(sent.datapath.uuid):
        return
    routed: list[Box] = []
    for step, port in router_ports(network, journey, INPORT):
        if port.kind == "patch" and not is_gateway_port(port) and (first := subtract(step.boxes, routed)):
            vips = {each.ip: str(each) for each in map(parse_address, balanced(network)) if each and each.ipv6 == sent.ipv6}
            for vip, boxes in ((vips[address], boxes) for address, boxes in cases(sent.destination, first) if address in vips):
                yield f"several hosts answer for the VIP {vip} on a physical network, whose switches may choose any of them", boxes
        routed += step.boxes


def _balanced_on_return(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets that leave by a localnet port, and that the same switch's load balancer translates when they enter again.

    The two hosts then have different conntrack entries for that port, which has not been compared with packets.
    """
    at, left = slot.IPV6_DST if journey.sent.ipv6 else slot.NW_DST, dict[LogicalPort, list[Step]]()
    for step in (each for each in journey.steps if not each.datapath.is_router):
        inport, outport = network.port_at(step.fields[INPORT]), network.localnet_at(step.fields[OUTPORT])
        if inport in left and step.fields[_VIP_REGISTER] and isinstance(step.fields[at], int):
            boxes = intersect(step.boxes, (box for each in left[inport] for box in each.boxes))
            for earlier in left[inport]:
                boxes = equal(step.fields[at], earlier.fields[at], boxes)[1]
            fact = f"a load balancer of {place(step.datapath)} translates packets that another host has sent through {inport.name}"
            yield f"{fact}, which is not analyzed", boxes
        if outport:
            left.setdefault(outport, []).append(step)
