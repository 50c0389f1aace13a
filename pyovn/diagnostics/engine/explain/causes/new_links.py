"""The values that a fix proposes for a new link: a name, a MAC address, a gateway chassis, a physical network and an IP
address.

A deleted row leaves traces in other rows. For example, if DHCP still names 10.0.1.1 as the router, a new router port
gets that address as a `Guess`. A value without such a trace is a `Blank`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from pyovn.catalogue.fix import Blank, Fix, Guess, nbctl
from pyovn.diagnostics.engine.explain.causes.router_rows import Subnet, covers, is_uplink, routes_of, rules_of
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.diagnostics.model.endpoints.routes import router_addresses
from pyovn.diagnostics.model.network.addresses import is_within
from pyovn.diagnostics.model.network.links import own_addresses
from pyovn.diagnostics.model.network.view import bridge_mappings
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.leases import default_routes, with_options
from pyovn.diagnostics.model.outside.routers import external_gateways, stated_gateways
from pyovn.diagnostics.model.outside.segments import Segment, bridged, physical_ports
from pyovn.ovsdb.row import Table
from pyovn.packet.address_objects import as_address, as_interface
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import PortOptions


def unused_name(question: Question, table: type[Table], name: str) -> str:
    while question.northbound.where(table, "name", name, columns=""):
        name += "-new"
    return name


def mac_for(address: str) -> str:
    """A locally administered MAC address for a new router port."""
    return "02:00:" + ":".join(f"{byte:02x}" for byte in as_interface(address).packed[-4:])


def gateway_host(question: Question, switch: str) -> str:
    """A host to propose as the gateway on a switch, if possible one that maps its physical network."""
    networks = {PortOptions.network_name(port.options) for port in question.network.localnets(switch)}
    hosts = sorted(
        (networks.isdisjoint(bridge_mappings(row)), row.name) for row in question.southbound.where(sb.Chassis)
    )
    if not hosts:
        return Blank("HOST")
    return Guess(hosts[0][1], "HOST", "no row shows which host should be the gateway")


def is_meant_as_uplink(question: Question, port: nb.LogicalRouterPort) -> bool:
    return is_uplink(question, port, {str(own) for _, own in router_addresses(question.network)})


def localnet_to(question: Question, switch: Datapath, segment: Segment) -> Fix:
    """The command that connects a switch to a segment."""
    physical, vlan = segment
    localnet = unused_name(question, nb.LogicalSwitchPort, f"{called(switch)}-{physical}")
    words = ["lsp-add-localnet-port", question.record(switch), localnet, physical]
    if vlan:
        words += "--", "set", "Logical_Switch_Port", localnet, f"tag_request={vlan}"
    return nbctl(*words, joins=True)


def known_segment(question: Question, ports: Sequence[nb.LogicalRouterPort]) -> Segment | None:
    """The segment on which a stated router or another switch has the subnet of these ports.

    The second is a guess, because tenants may have the same subnet. The hosts' mappings are no evidence: they show
    neither a VLAN nor that a switch is meant for a physical network.
    """
    network = question.network

    def is_near(address: str) -> bool:
        return any(covers(port, address) for port in ports)

    mapped = Counter(name for row in question.southbound.where(sb.Chassis) for name in bridge_mappings(row))
    localnets = [port for each in physical_ports(network) for port in network.localnets(each)]
    interfaces = [own for router in network.outside.router for own in router.interfaces]
    stated = {(own.network, own.vlan) for own in interfaces if is_near(own.address.partition("/")[0])}
    shared = {
        network.segment(port)
        for port in localnets
        if any(is_near(str(own)) for _, own in network.routers(port.datapath))
    }
    for segments in (stated, shared):
        usable = sorted(each for each in segments if each[0] in mapped)
        if not usable:
            continue
        if len({bridged(network, each) for each in usable}) > 1:
            return None
        physical, vlan = max(usable, key=lambda each: mapped[each[0]])
        if segments is shared:
            physical = Guess(physical, "NETWORK", "another switch on it has the same subnet")
        return physical, vlan
    return None


def lost_address(question: Question, switch: Datapath, subnet: Subnet, router: nb.LogicalRouter | None) -> str:
    """The address that a router seems to have had on a switch, or a placeholder."""
    network = question.network
    taken = own_addresses(network, switch.uuid) | {own.ip for own in external_gateways(network, switch.uuid)}
    own_hops = [route.nexthop for route in routes_of(question, router)] if router else []
    for address, reason in _expected_addresses(question, switch, router):
        is_usable = is_within(address, str(subnet)) and "/" not in address and address not in own_hops
        if is_usable and int(as_address(address)) not in taken:
            return Guess(address, "IP", reason)
    if network.localnets(switch.uuid) or any(is_within(hop, str(subnet)) for hop in own_hops):
        # A machine that no row shows may have any address there.
        return Blank("IP")
    free = (str(each) for each in subnet.hosts() if int(each) not in taken)
    return next((Guess(address, "IP", "it is the first free address") for address in free), Blank("IP"))


def _expected_addresses(
    question: Question, switch: Datapath, router: nb.LogicalRouter | None
) -> Iterator[tuple[str, str]]:
    """The addresses that other rows expect a router to have, each with the reason.

    If a physical router is stated on the switch, the next hops of routes may be further addresses of that one.
    """
    network = question.network
    if router is not None:
        yield from (
            (rule.external_ip, "the router's SNAT rule has it")
            for rule in rules_of(question, router)
            if rule.type == "snat"
        )
    for datapath in dict.fromkeys(port.datapath for port, _ in network.routers(switch.uuid)):
        other = question.northbound.row(nb.LogicalRouter, network.datapath(datapath).northbound)
        if other and not stated_gateways(network, switch.uuid):
            yield from ((route.nexthop, "a neighbor has it as a next hop") for route in routes_of(question, other))
    for _, row in with_options(network, network.ports(switch.uuid)):
        yield from ((hop, "DHCP names it as the router") for _, hop in default_routes(row.options))
    for port in network.ports(switch.uuid):
        if port.name in network.guests:
            yield from ((route.via, "a VM uses it as its gateway") for route in network.guests[port.name].routes)
