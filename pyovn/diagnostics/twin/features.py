"""The features that the engine does not model. A path that has one goes to the twin.

This module only recognizes features. It says nothing about their effect, so an entry that is too wide costs time, but no answer is wrong.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import reduce
from typing import NamedTuple, TypeAlias

from pyovn.diagnostics.database.memory import remembered
from pyovn.diagnostics.database.ports import LogicalPort
from pyovn.diagnostics.endpoints.translations import balanced, distributed_addresses
from pyovn.diagnostics.network.addresses import addresses_in, parse_address
from pyovn.diagnostics.network.links import has_gateway
from pyovn.diagnostics.network.prefixes import subnets
from pyovn.diagnostics.network.ranges import exactly
from pyovn.diagnostics.network.view import NO_HOST, ReadNetwork, bridge_mappings
from pyovn.diagnostics.outside.guests import proxied_by
from pyovn.diagnostics.reach.exchange import Journey
from pyovn.diagnostics.reach.mac_hosts import has_own_mac, host_of_router_port
from pyovn.diagnostics.reach.routing import in_networks
from pyovn.diagnostics.reach.space import Box, intersect, tidy
from pyovn.diagnostics.reach.steps import is_gateway_port, marked_ports
from pyovn.diagnostics.reach.values import INPORT, OUTPORT, within
from pyovn.diagnostics.reach.walk import DNAT_RANGE, ROUTING, SYMMETRIC_REPLY, Step
from pyovn.packet import slot
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import RouterOptions, SwitchConfig, SwitchPortOptions
from pyovn.schemas.sb_settings import FlowIds, PortOptions

EXTERNAL, L2_GATEWAY, VTEP = "an external port", "the port of an L2 gateway", "the port of a VTEP gateway"
LEARNED_ROUTE, ARP_PROXY, PASSTHRU = "a learned route", "an ARP proxy on a physical network", "vlan-passthru on a physical network"
BRIDGED, CENTRALIZED, COMMIT_ALL = "redirect-type=bridged", "reside-on-redirect-chassis", "ct-commit-all"
FLOATING_IP, PORT_RANGE, GATEWAY_ROUTER = "a distributed floating IP", "an external_port_range", "a gateway router"
OWN_MAC, ROUTER_MAC = "a host with ovn-chassis-mac-mappings", "a host without ovn-chassis-mac-mappings"
BETWEEN_HOSTS, VIP_ON_VLAN = "a physical network between two hosts", "a VIP on a tenant's physical network"
BALANCED_ON_ENTRY = "a switch's load balancer for packets from a physical network"
SYMMETRIC_DNAT = "DNAT with ecmp_symmetric_reply"
_ACTIONS = {"fwd_group(": "a forwarding group", "ct_lb_mark_local(": "a distributed load balancer"}
_PORT_TYPES = {"external": EXTERNAL, "l2gateway": L2_GATEWAY, "vtep": VTEP}
TRANSIT, FUNCTION = "another availability zone's port of a transit router", "the port of a network function"
QINQ, MIGRATION, EVPN = "a port with 802.1ad tags", "the port of a migrating VM", "EVPN"

NOT_IN_TWIN = (TRANSIT, FUNCTION, QINQ, MIGRATION, EVPN)
"""The features that the twin lacks too, because they need software or state outside the hosts' flows."""
_ALONE = (*NOT_IN_TWIN, *_PORT_TYPES.values(), *_ACTIONS.values(), LEARNED_ROUTE, ARP_PROXY, PASSTHRU, PORT_RANGE, VIP_ON_VLAN)
UNMODELLED = (
    *((feature,) for feature in _ALONE),
    (COMMIT_ALL, FLOATING_IP),
    (SYMMETRIC_DNAT, GATEWAY_ROUTER),
    (BRIDGED, FLOATING_IP),
    (BRIDGED, ROUTER_MAC),
    (CENTRALIZED, ROUTER_MAC),
    (CENTRALIZED, BALANCED_ON_ENTRY),
    (BETWEEN_HOSTS, BALANCED_ON_ENTRY),
    (BETWEEN_HOSTS, GATEWAY_ROUTER, OWN_MAC),
)
"""The engine does not model a path that has all features of one entry."""
_VIP_REGISTER = slot.REG0 + 4
"""A switch's load balancer keeps the VIP, or the first part of an IPv6 one, in this register until the end of the pipeline."""
Feature: TypeAlias = tuple[str, list[Box]]


class Unmodelled(NamedTuple):
    features: tuple[str, ...]
    boxes: list[Box]

    @property
    def sentence(self) -> str:
        return f"the path depends on {' and '.join(self.features)}, which the logical flows do not decide"

    @property
    def is_in_twin(self) -> bool:
        return self.features[0] not in NOT_IN_TWIN


def unmodelled(network: ReadNetwork, journey: Journey) -> Iterator[Unmodelled]:
    having: dict[str, list[Box]] = {}
    for feature, boxes in _features(network, journey):
        if boxes:
            having.setdefault(feature, []).extend(boxes)
    for features in UNMODELLED:
        if all(feature in having for feature in features) and (boxes := reduce(intersect, (tidy(having[each]) for each in features))):
            yield Unmodelled(features, boxes)


def _features(network: ReadNetwork, journey: Journey) -> Iterator[Feature]:
    for _, feature, boxes in marked_ports(network, journey, _of_port):
        yield feature, boxes
    has_left: list[Box] = []
    for step in journey.steps:
        yield from ((feature, step.boxes) for action, feature in _ACTIONS.items() if action in step.actions)
        yield from ((feature, step.boxes) for feature in _of_datapath(network, step.datapath.uuid))
        if step.datapath.is_router:
            yield from _in_router(network, journey, step)
        elif network.localnets(step.datapath.uuid):
            yield from _on_physical_network(network, journey, step)
            if network.localnet_at(step.fields[INPORT]):
                yield BETWEEN_HOSTS, intersect(step.boxes, has_left)
            elif network.localnet_at(step.fields[OUTPORT]):
                has_left += step.boxes


def _of_port(network: ReadNetwork, port: LogicalPort) -> str:
    options = port.options
    if port.kind in ("remote", "patch", "l3gateway") and network.datapath(port.datapath).is_router:
        if port.kind != "patch":
            return TRANSIT if port.kind == "remote" else GATEWAY_ROUTER
        side = None if has_gateway(port) else network.peer(port)
        return CENTRALIZED if side and network.localnets(side.datapath) and host_of_router_port(network, port) > NO_HOST else ""
    if port.kind == "chassisredirect" and PortOptions.redirect_type(options) == "bridged":
        return BRIDGED
    if SwitchPortOptions.is_nf(options):
        return FUNCTION
    if SwitchPortOptions.ethtype(options) == "802.1ad":
        return QINQ
    if SwitchPortOptions.activation_strategy in options and "," in SwitchPortOptions.requested_chassis(options):
        return MIGRATION
    return _PORT_TYPES.get(port.kind, "")


@remembered
def _of_datapath(network: ReadNetwork, uuid: str) -> list[str]:
    datapath, row = network.datapath(uuid), network.southbound.row(sb.DatapathBinding, uuid)
    if datapath.is_router:
        routers = network.northbound.where(nb.LogicalRouter, "_uuid", datapath.northbound, columns="options")
        return [COMMIT_ALL for router in routers if RouterOptions.ct_commit_all(router.options)]
    features = [PASSTHRU for port in network.localnets(uuid) if SwitchConfig.vlan_passthru(port.options)]
    return [*features, EVPN] if row and SwitchConfig.dynamic_routing_vni in row.external_ids else features


def _in_router(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[Feature]:
    sent, southbound = journey.sent, network.southbound
    if ROUTING in step.actions and southbound.where(sb.LearnedRoute, columns=""):
        (flows,) = southbound.fetch(sb.LogicalFlow, [["_uuid", "==", ["uuid", step.uuid]]], ("_uuid", "external_ids"))
        if any(southbound.hinted(sb.LearnedRoute, FlowIds.stage_hint(flow.external_ids)) for flow in flows):
            yield LEARNED_ROUTE, step.boxes
    if not journey.is_request:
        return
    if DNAT_RANGE.search(step.actions):
        yield PORT_RANGE, step.boxes
    if SYMMETRIC_REPLY in step.actions and step.destination != sent.destination:
        yield SYMMETRIC_DNAT, step.boxes
    inport = network.port_at(step.fields[INPORT])
    if inport and is_gateway_port(inport):
        yield (
            FLOATING_IP,
            in_networks(sent.destination, [ip.inner for ip in distributed_addresses(network, inport.datapath)], step.boxes)[0],
        )
    if network.kind_at(step.fields[OUTPORT]) == "chassisredirect":
        yield (
            FLOATING_IP,
            in_networks(sent.destination, [ip.outer for ip in distributed_addresses(network, step.datapath.uuid)], step.boxes)[0],
        )


def _on_physical_network(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[Feature]:
    sent, switch = journey.sent, step.datapath.uuid
    yield from ((feature, step.boxes) for feature in _of_hosts(network, switch))
    for port in network.ports(switch, "external"):
        own = exactly(address.ip for address in addresses_in(port.addresses)).ranges()
        yield EXTERNAL, within(step.source, own, step.boxes)[0] + within(step.destination, own, step.boxes)[0]
    if journey.is_request and step.fields[_VIP_REGISTER] and network.localnet_at(step.fields[INPORT]):
        yield BALANCED_ON_ENTRY, step.boxes
    outport = network.port_at(step.fields[OUTPORT])

    if outport and (router_port := network.peer(outport)):
        proxied = subnets(map(parse_address, proxied_by(network, outport)), ipv6=sent.ipv6)
        yield ARP_PROXY, within(step.destination, proxied.ranges(), step.boxes)[0]
        if journey.is_request and journey.next_hop == sent.destination and switch == sent.datapath.uuid and not has_gateway(router_port):
            vips = subnets(map(parse_address, balanced(network)), ipv6=sent.ipv6)
            yield VIP_ON_VLAN, within(sent.destination, vips.ranges(), step.boxes)[0]


@remembered
def _of_hosts(network: ReadNetwork, switch: str) -> set[str]:
    """Whether the hosts on a switch's physical network send with their own MAC addresses, or with those of the routers."""
    names, features = {network.segment(port)[0] for port in network.localnets(switch)}, set()
    for chassis in network.southbound.where(sb.Chassis):
        for name in names.intersection(bridge_mappings(chassis)):
            features.add(OWN_MAC if has_own_mac(chassis, name) else ROUTER_MAC)
    return features
