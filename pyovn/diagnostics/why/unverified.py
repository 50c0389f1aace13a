"""Features that change where packets go, and whose model has not been compared with real packets.

An answer whose path uses one of them is *unknown*.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise

from pyovn.diagnostics.reach.network import ReadNetwork
from pyovn.diagnostics.reach.physical import distributed_addresses
from pyovn.diagnostics.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.diagnostics.why.entry import balanced
from pyovn.diagnostics.why.question import Question
from pyovn.diagnostics.why.words import called
from pyovn.northd.pipeline import Stage
from pyovn.schemas.nb_settings import RouterOptions, SwitchConfig, SwitchPortOptions
from pyovn.schemas.sb_settings import ChassisConfig, PortOptions

_PORT_TYPES = {"vtep": "the port of a VTEP gateway", "l2gateway": "the port of an L2 gateway", "external": "an external port"}
_ACTIONS = {"fwd_group(": "a forwarding group", "ct_lb_mark_local(": "a distributed load balancer"}


def unverified_features(question: Question) -> Iterator[str]:
    """A sentence for each feature on the path of the packet or its reply whose model is not verified."""
    network, tables = question.network, [table for leg in question.legs for table in leg.tables]
    numbers = dict.fromkeys(table.packet[at] for table in tables for at in (INPORT, OUTPORT))
    for port in filter(None, map(network.port_at, numbers)):
        if feature := _feature_of(network, port):
            yield f"the path depends on {port.name}, {feature}, which is not analyzed"
    for table in tables:
        yield from (f"the path depends on {name}, which is not analyzed" for action, name in _ACTIONS.items() if action in table.actions)
        if table.stage is Stage.LR_IN_IP_ROUTING and (route := network.southbound.hinted("Learned_Route", table.hint)):
            yield f"the path depends on a learned route to {route['ip_prefix']}, which is not analyzed"
    yield from _committing_routers(question)
    yield from _bridged_hairpin(question)
    yield from _ambiguous_vip(question)
    yield from _replaced_macs(question)
    switches = {table.datapath.northbound: table.datapath for table in tables if not table.datapath.is_router and table.datapath.northbound}
    for row in network.northbound.among("Logical_Switch", "_uuid", list(switches), columns="other_config"):
        if SwitchConfig.dynamic_routing_vni in row["other_config"]:
            yield f"switch {called(switches[row['_uuid']])} uses EVPN, whose remote addresses are in no database"
        if SwitchConfig.vlan_passthru(row["other_config"]) and network.localnets(switches[row["_uuid"]].uuid):
            yield f"switch {called(switches[row['_uuid']])} has vlan-passthru and a localnet port, so several hosts may answer for a router"


def _committing_routers(question: Question) -> Iterator[str]:
    """Report routers that combine `ct-commit-all` with a distributed floating IP.

    A packet for the floating IP's logical address passes the gateway chassis, and its reply does not.
    """
    network, leg = question.network, question.there
    inports = {table.packet[INPORT]: table.datapath for table in (leg.tables if leg else ()) if table.datapath.is_router}
    for number, router in inports.items():
        if leg and _is_gateway_port(network.port_at(number)):
            rows = network.northbound.among("Logical_Router", "_uuid", [router.northbound], columns="options") if router.northbound else []
            commits = any(RouterOptions.ct_commit_all(row["options"]) for row in rows)
            if commits and any(str(inner) == leg.destination for inner, _ in distributed_addresses(network, router.uuid)):
                yield f"router {called(router)} has ct-commit-all and a distributed floating IP, a combination that is not analyzed"


def _bridged_hairpin(question: Question) -> Iterator[str]:
    """Report traffic to a router's own distributed floating IP with `redirect-type=bridged`.

    The gateway chassis gets the packet before SNAT. It may translate only the destination, and then the reply bypasses it.
    """
    network, leg = question.network, question.there
    outports = {table.packet[OUTPORT]: table.datapath for table in (leg.tables if leg else ()) if table.datapath.is_router}
    for number, router in outports.items():
        port = network.port_at(number)
        if leg and port and port.kind == "chassisredirect" and PortOptions.redirect_type(port.options) == "bridged":
            if any(str(outer) == leg.destination for _, outer in distributed_addresses(network, router.uuid)):
                yield f"router {called(router)} has redirect-type=bridged, and traffic to its own distributed floating IPs is not analyzed"


def _is_gateway_port(port: LogicalPort | None) -> bool:
    return port is not None and PortOptions.chassis_redirect_port in port.options


def _ambiguous_vip(question: Question) -> Iterator[str]:
    """Report a VIP for which several hosts answer ARP.

    On a VLAN switch, all hosts answer with the router's MAC address, and the physical switch may learn it from any of them.
    """
    network, leg = question.network, question.there
    if leg is None or leg.next_hop != leg.destination or not network.localnets(leg.port.datapath):
        return
    port = next((network.port_at(table.packet[INPORT]) for table in leg.tables if table.datapath.is_router), None)
    is_on_all_hosts = port is not None and port.kind == "patch" and not _is_gateway_port(port)
    if is_on_all_hosts and leg.destination in balanced(network):
        yield f"several hosts answer for the VIP {leg.destination} on a physical network, whose switches may choose any of them"


def _replaced_macs(question: Question) -> Iterator[str]:
    """Report gateway routers on hosts with `ovn-chassis-mac-mappings`.

    The host puts its own MAC address on the router's ARP requests. OVN's responders reply to that address, and the reply is lost.
    """
    network = question.network
    for table, following in (pair for leg in question.legs for pair in pairwise(leg.tables)):
        inport, outport, entry = map(network.port_at, (table.packet[INPORT], table.packet[OUTPORT], following.packet[INPORT]))
        if inport and outport and entry and (inport.kind, outport.kind, entry.kind) == ("l3gateway", "localnet", "localnet"):
            chassis, name = network.chassis(table.host), PortOptions.network_name(outport.options)
            mappings = ChassisConfig.ovn_chassis_mac_mappings(chassis["other_config"]) if chassis else ""
            if name in (entry.partition(":")[0] for entry in mappings.split(",")):
                yield f"the host of {inport.name} has ovn-chassis-mac-mappings for {name}, so its gateway router may get no ARP replies"


def _feature_of(network: ReadNetwork, port: LogicalPort) -> str:
    if SwitchPortOptions.is_nf(port.options):
        return "the port of a network function"
    if SwitchPortOptions.ethtype(port.options) == "802.1ad":
        return "a port with 802.1ad tags"
    if SwitchPortOptions.activation_strategy in port.options and "," in SwitchPortOptions.requested_chassis(port.options):
        return "the port of a migrating VM"
    if SwitchPortOptions.arp_proxy in port.options and network.localnets(port.datapath):
        return "an ARP proxy on a physical network, where several hosts may answer"
    return _PORT_TYPES.get(port.kind, "")
