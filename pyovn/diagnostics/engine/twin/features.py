"""The features that the engine does not model. A path that has one goes to the twin.

This module only recognizes features. It says nothing about their effect, so an entry that is too wide costs time, but
no answer is wrong.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import reduce
from typing import NamedTuple

from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.fix import Blank, Fix, joined, setting_fix
from pyovn.catalogue.hosts import title_of
from pyovn.core.listing import some_of
from pyovn.diagnostics.engine.reach.exchange import Journey
from pyovn.diagnostics.engine.reach.mac_hosts import has_own_mac, host_of_router_port
from pyovn.diagnostics.engine.reach.routing import in_networks
from pyovn.diagnostics.engine.reach.space import Box, intersect, tidy
from pyovn.diagnostics.engine.reach.steps import is_gateway_port, marked_ports
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT, within
from pyovn.diagnostics.engine.reach.walk import DNAT_RANGE, ROUTING, SYMMETRIC_REPLY, Step
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.translations import balanced, distributed_addresses
from pyovn.diagnostics.model.network.addresses import addresses_in, parse_address
from pyovn.diagnostics.model.network.links import has_gateway
from pyovn.diagnostics.model.network.prefixes import subnets
from pyovn.diagnostics.model.network.ranges import exactly
from pyovn.diagnostics.model.network.view import NO_HOST, ReadNetwork, bridge_mappings
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.guests import proxied_by
from pyovn.packet import slot
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import RouterOptions, SwitchConfig, SwitchPortOptions
from pyovn.schemas.sb_settings import ChassisConfig, FlowIds, PortOptions

EXTERNAL = "an external port"
L2_GATEWAY = "the port of an L2 gateway"
VTEP = "the port of a VTEP gateway"
LEARNED_ROUTE = "a learned route"
ARP_PROXY = "an ARP proxy on a physical network"
PASSTHRU = "vlan-passthru on a physical network"
BRIDGED = "redirect-type=bridged"
CENTRALIZED = "reside-on-redirect-chassis"
COMMIT_ALL = "ct-commit-all"
FLOATING_IP = "a distributed floating IP"
PORT_RANGE = "an external_port_range"
GATEWAY_ROUTER = "a gateway router"
OWN_MAC = "a host with ovn-chassis-mac-mappings"
ROUTER_MAC = "a host without ovn-chassis-mac-mappings"
BETWEEN_HOSTS = "a physical network between two hosts"
VIP_ON_VLAN = "a VIP on a tenant's physical network"
BALANCED_ON_ENTRY = "a switch's load balancer for packets from a physical network"
SYMMETRIC_DNAT = "DNAT with ecmp_symmetric_reply"
_ACTIONS = {
    "fwd_group(": ("a forwarding group", "forwarding_groups"),
    "ct_lb_mark_local(": ("a distributed load balancer", "load_balancer"),
}
_PORT_TYPES = {"external": EXTERNAL, "l2gateway": L2_GATEWAY, "vtep": VTEP}
TRANSIT = "another availability zone's port of a transit router"
FUNCTION = "the port of a network function"
QINQ = "a port with 802.1ad tags"
MIGRATION = "the port of a migrating VM"
EVPN = "EVPN"

NOT_IN_TWIN = (TRANSIT, FUNCTION, QINQ, MIGRATION, EVPN)
"""The features that the twin lacks too, because they need software or state outside the hosts' flows."""
_ALONE = (
    *NOT_IN_TWIN,
    *_PORT_TYPES.values(),
    *(name for name, _ in _ACTIONS.values()),
    LEARNED_ROUTE,
    ARP_PROXY,
    PASSTHRU,
    PORT_RANGE,
    VIP_ON_VLAN,
)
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
_RACE = {VIP_ON_VLAN, CENTRALIZED, ROUTER_MAC}
_VIP_REGISTER = slot.REG0 + 4
"""A switch's load balancer keeps the VIP, or the first part of an IPv6 one, in this register until the end of the
pipeline.
"""


class Feature(NamedTuple):
    name: str
    boxes: list[Box]
    row: Row | None = None
    """The row that has the feature."""
    remedy: tuple[Fix, ...] = ()
    """The change that makes the feature work, if it lacks a setting."""


def unmodelled(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The evidence for each entry of `UNMODELLED` that a path has.

    Its row and fix apply if the twin loses the packets.
    """
    having: dict[str, list[Feature]] = {}
    for feature in _features(network, journey):
        if feature.boxes:
            having.setdefault(feature.name, []).append(feature)
    for names in UNMODELLED:
        if not all(name in having for name in names):
            continue
        if boxes := reduce(intersect, (tidy([box for each in having[name] for box in each.boxes]) for name in names)):
            features = [feature for name in names for feature in having[name]]
            sentence = f"the path depends on {' and '.join(names)}, which the logical flows do not decide"
            row = next((each.row for each in features if each.row), None)
            remedy = tuple(dict.fromkeys(line for each in features for line in each.remedy))
            yield Fault(
                sentence, row, remedy, Fate.UNKNOWN if names[0] in NOT_IN_TWIN else Fate.UNMODELLED, tuple(boxes)
            )


def has_race(network: ReadNetwork, journey: Journey) -> bool:
    """Whether several hosts answer ARP or ND with the MAC address of a centralized router port.

    The switches then send the router's traffic to the host that has answered last, and the twin's few orders of hosts
    cannot show that the right one always does.
    """
    return {feature.name for feature in _features(network, journey) if feature.boxes} >= _RACE


def _features(network: ReadNetwork, journey: Journey) -> Iterator[Feature]:
    for port, name, boxes in marked_ports(network, journey, _of_port):
        table = "Logical_Router_Port" if network.datapath(port.datapath).is_router else "Logical_Switch_Port"
        column = "type" if name in _PORT_TYPES.values() else "options"
        yield Feature(name, boxes, Row(table, PortOptions.distributed_port(port.options) or port.name, column))
    has_left: list[Box] = []
    for step in journey.steps:
        for action, (name, column) in _ACTIONS.items():
            if action in step.actions:
                yield _at(step, name, column)
        for name in _of_datapath(network, step.datapath.uuid):
            yield _at(step, name, "options" if step.datapath.is_router else "other_config")
        if step.datapath.is_router:
            yield from _in_router(network, journey, step)
        elif network.localnets(step.datapath.uuid):
            yield from _on_physical_network(network, journey, step)
            if network.localnet_at(step.fields[INPORT]):
                yield Feature(BETWEEN_HOSTS, intersect(step.boxes, has_left))
            elif network.localnet_at(step.fields[OUTPORT]):
                has_left += step.boxes


def _at(step: Step, name: str, column: str, boxes: list[Box] | None = None) -> Feature:
    """A feature in a column of a step's switch or router.

    It concerns all packets of the step, unless `boxes` is given.
    """
    table = "Logical_Router" if step.datapath.is_router else "Logical_Switch"
    return Feature(
        name,
        step.boxes if boxes is None else boxes,
        Row(table, called(step.datapath), column, step.datapath.northbound),
    )


def _of_port(network: ReadNetwork, port: LogicalPort) -> str:
    options = port.options
    if port.kind in ("remote", "patch", "l3gateway") and network.datapath(port.datapath).is_router:
        if port.kind != "patch":
            return TRANSIT if port.kind == "remote" else GATEWAY_ROUTER
        side = None if has_gateway(port) else network.peer(port)
        return (
            CENTRALIZED
            if side and network.localnets(side.datapath) and host_of_router_port(network, port) > NO_HOST
            else ""
        )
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
    datapath = network.datapath(uuid)
    row = network.southbound.row(sb.DatapathBinding, uuid)
    if datapath.is_router:
        routers = network.northbound.where(nb.LogicalRouter, "_uuid", datapath.northbound, columns="options")
        return [COMMIT_ALL for router in routers if RouterOptions.ct_commit_all(router.options)]
    features = [PASSTHRU for port in network.localnets(uuid) if SwitchConfig.vlan_passthru(port.options)]
    return [*features, EVPN] if row and SwitchConfig.dynamic_routing_vni in row.external_ids else features


def _in_router(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[Feature]:
    sent = journey.sent
    southbound = network.southbound
    if ROUTING in step.actions and southbound.where(sb.LearnedRoute, columns=""):
        (flows,) = southbound.fetch(sb.LogicalFlow, [["_uuid", "==", ["uuid", step.uuid]]], ("_uuid", "external_ids"))
        if any(southbound.hinted(sb.LearnedRoute, FlowIds.stage_hint(flow.external_ids)) for flow in flows):
            yield _at(step, LEARNED_ROUTE, "options")
    if not journey.is_request:
        return
    if DNAT_RANGE.search(step.actions):
        yield _at(step, PORT_RANGE, "nat")
    if SYMMETRIC_REPLY in step.actions and step.destination != sent.destination:
        yield _at(step, SYMMETRIC_DNAT, "static_routes")
    inport = network.port_at(step.fields[INPORT])
    if inport and is_gateway_port(inport):
        inner = [ip.inner for ip in distributed_addresses(network, inport.datapath)]
        yield _at(step, FLOATING_IP, "nat", in_networks(sent.destination, inner, step.boxes)[0])
    if network.kind_at(step.fields[OUTPORT]) == "chassisredirect":
        outer = [ip.outer for ip in distributed_addresses(network, step.datapath.uuid)]
        yield _at(step, FLOATING_IP, "nat", in_networks(sent.destination, outer, step.boxes)[0])


def _on_physical_network(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[Feature]:
    sent = journey.sent
    switch = step.datapath.uuid
    yield from (feature._replace(boxes=step.boxes) for feature in _of_hosts(network, switch))
    for port in network.ports(switch, "external"):
        own = exactly(address.ip for address in addresses_in(port.addresses)).ranges()
        boxes = within(step.source, own, step.boxes)[0] + within(step.destination, own, step.boxes)[0]
        yield Feature(EXTERNAL, boxes, Row("Logical_Switch_Port", port.name, "type"))
    if journey.is_request and step.fields[_VIP_REGISTER] and network.localnet_at(step.fields[INPORT]):
        yield _at(step, BALANCED_ON_ENTRY, "load_balancer")
    outport = network.port_at(step.fields[OUTPORT])

    if outport and (router_port := network.peer(outport)):
        proxied = subnets(map(parse_address, proxied_by(network, outport)), ipv6=sent.ipv6)
        yield Feature(
            ARP_PROXY,
            within(step.destination, proxied.ranges(), step.boxes)[0],
            Row("Logical_Switch_Port", outport.name, "options"),
        )
        if (
            journey.is_request
            and journey.next_hop == sent.destination
            and switch == sent.datapath.uuid
            and not has_gateway(router_port)
        ):
            vips = subnets(map(parse_address, balanced(network)), ipv6=sent.ipv6)
            yield Feature(
                VIP_ON_VLAN,
                within(sent.destination, vips.ranges(), step.boxes)[0],
                Row("Logical_Router_Port", router_port.name, "networks"),
            )


@remembered
def _of_hosts(network: ReadNetwork, switch: str) -> list[Feature]:
    """Whether the hosts on a switch's physical network send with their own MAC addresses, or with those of
    the routers.
    """
    names = {network.segment(port)[0] for port in network.localnets(switch)}
    has_own = False
    fixes = []
    for chassis in sorted(network.southbound.where(sb.Chassis), key=lambda row: row.name):
        for name in sorted(names.intersection(bridge_mappings(chassis))):
            if has_own_mac(chassis, name):
                has_own = True
            else:
                value = joined(
                    ",",
                    filter(
                        None, (ChassisConfig.ovn_chassis_mac_mappings(chassis.other_config), f"{name}:" + Blank("MAC"))
                    ),
                )
                fixes.append(setting_fix(title_of(chassis), ChassisConfig.ovn_chassis_mac_mappings, value))
    features = [Feature(OWN_MAC, [])] if has_own else []
    if fixes:
        hosts = some_of(list(dict.fromkeys(fix.details.host for fix in fixes)))
        fix = fixes[0].but(host=hosts, advice="each with its own unused address")
        features.append(Feature(ROUTER_MAC, [], remedy=(fix,)))
    return features
