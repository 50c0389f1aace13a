"""Recognizes the features that the engine does not model. A path that has one goes to the twin.

The engine follows the logical flows. Some outcomes also depend on the hosts and the physical network, for example:

    vm1 on host1 ── switch web ── router r1 ── switch public ── physical network
                                        its port r1-public has redirect-type=bridged, and the gateway host2

If host1 has no ovn-chassis-mac-mappings, it sends from the router's MAC address, and a physical switch may then
deliver the replies to the wrong host. The path has the features `BRIDGED` and `ROUTER_MAC`. `UNMODELLED` lists that
pair, so `unmodelled` yields "the path depends on redirect-type=bridged and a host without ovn-chassis-mac-mappings".

This module says nothing about a feature's effect. So an entry that is too wide costs time, but no answer is wrong.
To add a feature, give it a name, yield it from a function that `_features` calls, and list it in `UNMODELLED`.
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
from pyovn.schemas.nb_settings import LoadBalancerOptions, RouterOptions, SwitchConfig, SwitchPortOptions
from pyovn.schemas.sb_settings import ChassisConfig, FlowIds, PortOptions

# The names of the features, as an answer prints them.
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
FORWARDING_GROUP = "a forwarding group"
DISTRIBUTED_BALANCER = "a distributed load balancer"
TRANSIT = "another availability zone's port of a transit router"
FUNCTION = "the port of a network function"
QINQ = "a port with 802.1ad tags"
MIGRATION = "the port of a migrating VM"
EVPN = "EVPN"

NOT_IN_TWIN = (TRANSIT, FUNCTION, QINQ, MIGRATION, EVPN)
"""The features that the twin lacks too, because they need software or state outside the hosts' flows."""
_UNMODELLED_ALONE = (
    *NOT_IN_TWIN,
    EXTERNAL,
    L2_GATEWAY,
    VTEP,
    FORWARDING_GROUP,
    DISTRIBUTED_BALANCER,
    LEARNED_ROUTE,
    ARP_PROXY,
    PASSTHRU,
    PORT_RANGE,
    VIP_ON_VLAN,
)
UNMODELLED = (
    *((feature,) for feature in _UNMODELLED_ALONE),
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
_SEVERAL_HOSTS_ANSWER_ARP = {VIP_ON_VLAN, CENTRALIZED, ROUTER_MAC}
"""The features that together cause the race of `has_race`."""
_FEATURE_OF_PORT_TYPE = {"external": EXTERNAL, "l2gateway": L2_GATEWAY, "vtep": VTEP}
_VIP_REGISTER = slot.REG0 + 4
"""A switch's load balancer keeps the VIP, or the first part of an IPv6 one, in this register until the end of the
pipeline.
"""


class Feature(NamedTuple):
    """One place at which a path meets a feature."""

    name: str
    boxes: list[Box]
    """The packets that meet it. Without any, the path does not have the feature."""
    row: Row | None = None
    """The row that has the feature."""
    remedy: tuple[Fix, ...] = ()
    """The change that makes the feature work, if it lacks a setting."""


def unmodelled(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The evidence for each entry of `UNMODELLED` that a path has.

    Its row and fix apply if the twin loses the packets.
    """
    features_by_name: dict[str, list[Feature]] = {}
    for feature in _features(network, journey):
        if feature.boxes:
            features_by_name.setdefault(feature.name, []).append(feature)

    for names in UNMODELLED:
        if not all(name in features_by_name for name in names):
            continue
        features: list[Feature] = []
        packets_of_each_name = []
        for name in names:
            features += features_by_name[name]
            packets_of_each_name.append(_packets_of_any(features_by_name[name]))
        packets_with_all = reduce(intersect, packets_of_each_name)
        if packets_with_all:
            yield _evidence(names, features, packets_with_all)


def _packets_of_any(features: list[Feature]) -> list[Box]:
    return tidy([box for feature in features for box in feature.boxes])


def _evidence(names: tuple[str, ...], features: list[Feature], boxes: list[Box]) -> Fault:
    sentence = f"the path depends on {' and '.join(names)}, which the logical flows do not decide"
    first_row = next((feature.row for feature in features if feature.row), None)
    fixes = [fix for feature in features for fix in feature.remedy]
    distinct_fixes = tuple(dict.fromkeys(fixes))
    fate = Fate.UNKNOWN if names[0] in NOT_IN_TWIN else Fate.UNMODELLED
    return Fault(sentence, first_row, distinct_fixes, fate, tuple(boxes))


def has_race(network: ReadNetwork, journey: Journey) -> bool:
    """Whether several hosts answer ARP or ND with the MAC address of a centralized router port.

    The switches then send the router's traffic to the host that has answered last, and the twin's few orders of hosts
    cannot show that the right one always does.
    """
    names = {feature.name for feature in _features(network, journey) if feature.boxes}
    return names.issuperset(_SEVERAL_HOSTS_ANSWER_ARP)


def _features(network: ReadNetwork, journey: Journey) -> Iterator[Feature]:
    """All features of a path: first those of its ports, and then those of each step through a switch or router."""
    for port, name, boxes in marked_ports(network, journey, _feature_of_port):
        yield Feature(name, boxes, _row_of_port(network, port, name))

    sent_to_physical_network: list[Box] = []
    for step in journey.steps:
        yield from _features_of_actions(step)
        column = "options" if step.datapath.is_router else "other_config"
        for name in _features_of_settings(network, step.datapath.uuid):
            yield _feature_in_column(step, name, column)
        if step.datapath.is_router:
            yield from _features_of_router(network, journey, step)
        elif network.localnets(step.datapath.uuid):
            yield from _features_of_physical_network(network, journey, step)
            # Packets that come in by a localnet port after they have left by one have crossed between two hosts.
            if network.localnet_at(step.fields[INPORT]):
                yield Feature(BETWEEN_HOSTS, intersect(step.boxes, sent_to_physical_network))
            elif network.localnet_at(step.fields[OUTPORT]):
                sent_to_physical_network += step.boxes


def _feature_in_column(step: Step, name: str, column: str, boxes: list[Box] | None = None) -> Feature:
    """A feature in a column of a step's switch or router.

    It concerns all packets of the step, unless `boxes` is given.
    """
    table = "Logical_Router" if step.datapath.is_router else "Logical_Switch"
    row = Row(table, called(step.datapath), column, step.datapath.northbound)
    return Feature(name, step.boxes if boxes is None else boxes, row)


# Ports


def _feature_of_port(network: ReadNetwork, port: LogicalPort) -> str | None:
    options = port.options
    if port.kind in ("remote", "patch", "l3gateway") and network.datapath(port.datapath).is_router:
        return _feature_of_router_port(network, port)
    if port.kind == "chassisredirect" and PortOptions.redirect_type(options) == "bridged":
        return BRIDGED
    if SwitchPortOptions.is_nf(options):
        return FUNCTION
    if SwitchPortOptions.ethtype(options) == "802.1ad":
        return QINQ
    if SwitchPortOptions.activation_strategy in options and "," in SwitchPortOptions.requested_chassis(options):
        return MIGRATION
    return _FEATURE_OF_PORT_TYPE.get(port.kind)


def _feature_of_router_port(network: ReadNetwork, port: LogicalPort) -> str | None:
    if port.kind == "remote":
        return TRANSIT
    if port.kind == "l3gateway":
        return GATEWAY_ROUTER
    if has_gateway(port):
        return None
    peer = network.peer(port)
    if not peer or not network.localnets(peer.datapath):
        return None
    # The port is no gateway port. If it is still on one host only, reside-on-redirect-chassis has put it there.
    is_on_one_host = host_of_router_port(network, port) > NO_HOST
    return CENTRALIZED if is_on_one_host else None


def _row_of_port(network: ReadNetwork, port: LogicalPort, feature: str) -> Row:
    table = "Logical_Router_Port" if network.datapath(port.datapath).is_router else "Logical_Switch_Port"
    # A chassisredirect port has no northbound row, and stands for its gateway port.
    name = PortOptions.distributed_port(port.options) or port.name
    column = "type" if feature in _FEATURE_OF_PORT_TYPE.values() else "options"
    return Row(table, name, column)


# Switches and routers


def _features_of_actions(step: Step) -> Iterator[Feature]:
    if "fwd_group(" in step.actions:
        yield _feature_in_column(step, FORWARDING_GROUP, "forwarding_groups")
    if "ct_lb_mark_local(" in step.actions:
        yield _feature_in_column(step, DISTRIBUTED_BALANCER, "load_balancer")


@remembered
def _features_of_settings(network: ReadNetwork, uuid: str) -> list[str]:
    """The names of the features that a switch or router has for all packets."""
    datapath = network.datapath(uuid)
    binding = network.southbound.row(sb.DatapathBinding, uuid)
    names = []
    if datapath.is_router:
        for router in network.northbound.where(nb.LogicalRouter, "_uuid", datapath.northbound, columns="options"):
            if RouterOptions.ct_commit_all(router.options):
                names.append(COMMIT_ALL)
        return names
    for localnet in network.localnets(uuid):
        if SwitchConfig.vlan_passthru(localnet.options):
            names.append(PASSTHRU)
    if binding and SwitchConfig.dynamic_routing_vni in binding.external_ids:
        names.append(EVPN)
    return names


def _features_of_router(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[Feature]:
    if ROUTING in step.actions and _is_learned_route(network, step):
        yield _feature_in_column(step, LEARNED_ROUTE, "options")
    if not journey.is_request:
        return

    asked_for = journey.sent.destination
    if DNAT_RANGE.search(step.actions):
        yield _feature_in_column(step, PORT_RANGE, "nat")
    is_translated = step.destination != asked_for
    if SYMMETRIC_REPLY in step.actions and is_translated:
        yield _feature_in_column(step, SYMMETRIC_DNAT, "static_routes")

    inport = network.port_at(step.fields[INPORT])
    if inport and is_gateway_port(inport):
        # From outside, to the private address of a VM that has a distributed floating IP.
        private = [ip.inner for ip in distributed_addresses(network, inport.datapath)]
        boxes, _ = in_networks(asked_for, private, step.boxes)
        yield _feature_in_column(step, FLOATING_IP, "nat", boxes)
        if _has_distributed_balancer(network, step.datapath.northbound):
            # It lets every host take the packets for the gateway port, also those that are not for its VIPs.
            yield _feature_in_column(step, DISTRIBUTED_BALANCER, "load_balancer")
    if network.kind_at(step.fields[OUTPORT]) == "chassisredirect":
        # From inside, through the gateway, to a distributed floating IP of the same router.
        public = [ip.outer for ip in distributed_addresses(network, step.datapath.uuid)]
        boxes, _ = in_networks(asked_for, public, step.boxes)
        yield _feature_in_column(step, FLOATING_IP, "nat", boxes)


@remembered
def _has_distributed_balancer(network: ReadNetwork, router: str) -> bool:
    northbound = network.northbound
    uuids = []
    for row in northbound.where(nb.LogicalRouter, "_uuid", router, columns="load_balancer load_balancer_group"):
        groups = northbound.among(nb.LoadBalancerGroup, "_uuid", row.load_balancer_group)
        uuids += [*row.load_balancer, *(uuid for group in groups for uuid in group.load_balancer)]
    balancers = northbound.among(nb.LoadBalancer, "_uuid", uuids, columns="options")
    return any(LoadBalancerOptions.distributed(row.options) for row in balancers)


def _is_learned_route(network: ReadNetwork, step: Step) -> bool:
    """Whether the flow of a step comes from a row of the table Learned_Route."""
    southbound = network.southbound
    if not southbound.where(sb.LearnedRoute, columns=""):
        return False
    is_this_flow = ["_uuid", "==", ["uuid", step.uuid]]
    (flows,) = southbound.fetch(sb.LogicalFlow, [is_this_flow], ("_uuid", "external_ids"))
    return any(southbound.hinted(sb.LearnedRoute, FlowIds.stage_hint(flow.external_ids)) for flow in flows)


# Switches with a localnet port


def _features_of_physical_network(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[Feature]:
    switch = step.datapath.uuid
    for feature in _features_of_host_macs(network, switch):
        yield feature._replace(boxes=step.boxes)

    for port in network.ports(switch, "external"):
        addresses = exactly(address.ip for address in addresses_in(port.addresses)).ranges()
        from_port, _ = within(step.source, addresses, step.boxes)
        to_port, _ = within(step.destination, addresses, step.boxes)
        yield Feature(EXTERNAL, from_port + to_port, Row("Logical_Switch_Port", port.name, "type"))

    if journey.is_request and step.fields[_VIP_REGISTER] and network.localnet_at(step.fields[INPORT]):
        yield _feature_in_column(step, BALANCED_ON_ENTRY, "load_balancer")

    outport = network.port_at(step.fields[OUTPORT])
    if outport and (router_port := network.peer(outport)):
        yield from _features_towards_router(network, journey, step, outport, router_port)


def _features_towards_router(
    network: ReadNetwork, journey: Journey, step: Step, switch_port: LogicalPort, router_port: LogicalPort
) -> Iterator[Feature]:
    """The features with which a router answers ARP or ND on a physical network for addresses other than its own."""
    sent = journey.sent
    proxied = subnets(map(parse_address, proxied_by(network, switch_port)), ipv6=sent.ipv6)
    to_proxied, _ = within(step.destination, proxied.ranges(), step.boxes)
    yield Feature(ARP_PROXY, to_proxied, Row("Logical_Switch_Port", switch_port.name, "options"))

    is_on_senders_switch = step.datapath.uuid == sent.datapath.uuid
    asks_for_destination = journey.next_hop == sent.destination
    if journey.is_request and is_on_senders_switch and asks_for_destination and not has_gateway(router_port):
        vips = subnets(map(parse_address, balanced(network)), ipv6=sent.ipv6)
        to_vips, _ = within(sent.destination, vips.ranges(), step.boxes)
        yield Feature(VIP_ON_VLAN, to_vips, Row("Logical_Router_Port", router_port.name, "networks"))


@remembered
def _features_of_host_macs(network: ReadNetwork, switch: str) -> list[Feature]:
    """Whether the hosts on a switch's physical network send with their own MAC addresses, or with those of
    the routers. The caller fills in the packets.
    """
    physical_networks = {network.segment(port)[0] for port in network.localnets(switch)}
    some_host_has_mac = False
    fixes = []
    for chassis in sorted(network.southbound.where(sb.Chassis), key=lambda row: row.name):
        for name in sorted(physical_networks.intersection(bridge_mappings(chassis))):
            if has_own_mac(chassis, name):
                some_host_has_mac = True
            else:
                fixes.append(_add_host_mac(chassis, name))

    features = []
    if some_host_has_mac:
        features.append(Feature(OWN_MAC, []))
    if fixes:
        hosts = list(dict.fromkeys(fix.details.host for fix in fixes))
        fix = fixes[0].but(host=some_of(hosts), advice="each with its own unused address")
        features.append(Feature(ROUTER_MAC, [], remedy=(fix,)))
    return features


def _add_host_mac(chassis: sb.Chassis, physical_network: str) -> Fix:
    """The command that gives a host its own MAC address on a physical network."""
    entries = [f"{physical_network}:" + Blank("MAC")]
    if present := ChassisConfig.ovn_chassis_mac_mappings(chassis.other_config):
        entries.insert(0, present)
    return setting_fix(title_of(chassis), ChassisConfig.ovn_chassis_mac_mappings, joined(",", entries))
