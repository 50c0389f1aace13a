"""Writes the commands that recreate a deleted switch, router, router port or localnet port from the rows that are left around it.

Each function returns arguments for `ovn-nbctl`, with a placeholder for any value that the rows do not show.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from ipaddress import ip_address, ip_interface

from pyovn.catalogue.fix import Blank
from pyovn.diagnostics.database.ports import Datapath
from pyovn.diagnostics.endpoints.lookup import ips_of, owners
from pyovn.diagnostics.endpoints.routes import router_addresses
from pyovn.diagnostics.endpoints.translations import balanced
from pyovn.diagnostics.explain.causes.router_rows import (
    Subnet,
    covers,
    dangling_sides,
    free_ports,
    is_called_after,
    is_uplink,
    rest_of_name,
    router_of,
    routes_of,
    rules_of,
    subnet_on,
    wanted_by,
)
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.addresses import is_within
from pyovn.diagnostics.network.links import own_addresses
from pyovn.diagnostics.network.view import bridge_mappings
from pyovn.diagnostics.outside.leases import default_routes, with_options
from pyovn.diagnostics.outside.machines import absent_from_segment
from pyovn.diagnostics.outside.routers import external_gateways, is_provider_network, stated_gateways
from pyovn.diagnostics.outside.segments import Segment, bridged, physical_ports
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import RouterOptions
from pyovn.schemas.sb_settings import PortOptions

LAST_PROPOSED = 254
"""A free address is searched downwards from this one of a subnet, because pools are usually filled from the bottom."""
NEW_ROUTER_PORT = (
    "the rows do not show the old router port's addresses: check that its neighbors use these, and expect a pause until they learn the "
    "new MAC address; `pyovn why --history` finds the deleted row"
)


def unused_name(question: Question, table: type[Table], name: str) -> str:
    while question.northbound.where(table, "name", name, columns=""):
        name += "-new"
    return name


def mac_for(address: str) -> str:
    """A locally administered MAC address for a new router port."""
    return "02:00:" + ":".join(f"{byte:02x}" for byte in ip_interface(address).packed[-4:])


def gateway_host(question: Question, switch: str) -> str:
    """A host to propose as the gateway on a switch, if possible one that maps its physical network."""
    networks = {PortOptions.network_name(port.options) for port in question.network.localnets(switch)}
    hosts = sorted((networks.isdisjoint(bridge_mappings(row)), row.name) for row in question.southbound.where(sb.Chassis))
    return hosts[0][1] if hosts else Blank("HOST")


def is_meant_as_uplink(question: Question, port: nb.LogicalRouterPort) -> bool:
    return is_uplink(question, port, {str(own) for _, own in router_addresses(question.network)})


def localnet_to(question: Question, record: str, name: str, segment: Segment) -> list[str]:
    """Connect a switch to a segment. `record` and `name` are those of the switch."""
    physical, vlan = segment
    localnet = unused_name(question, nb.LogicalSwitchPort, f"{name}-{physical or 'physical'}")
    words = ["lsp-add-localnet-port", record, localnet, physical or Blank("NETWORK")]
    return [*words, "--", "set", "Logical_Switch_Port", localnet, f"tag_request={vlan}"] if vlan else words


def known_segment(question: Question, ports: Sequence[nb.LogicalRouterPort]) -> Segment | None:
    """The segment on which a stated router or another switch has the subnet of these ports. The hosts' mappings are no evidence: they
    show neither a VLAN nor that a switch is meant for a physical network.
    """
    network = question.network

    def is_near(address: str) -> bool:
        return any(covers(port, address) for port in ports)

    mapped = Counter(name for row in question.southbound.where(sb.Chassis) for name in bridge_mappings(row))
    localnets = [port for each in physical_ports(network) for port in network.localnets(each)]
    interfaces = [own for router in network.outside.router for own in router.interfaces]
    signs = (
        {(own.network, own.vlan) for own in interfaces if is_near(own.address.partition("/")[0])},
        {network.segment(port) for port in localnets if any(is_near(str(own)) for _, own in network.routers(port.datapath))},
    )
    for segments in signs:
        if usable := sorted(each for each in segments if each[0] in mapped):
            is_one = len({bridged(network, each) for each in usable}) == 1
            return max(usable, key=lambda each: mapped[each[0]]) if is_one else None
    return None


def link_to_new_switch(question: Question, port: nb.LogicalRouterPort) -> tuple[str, list[str]]:
    """The name of a switch for an unattached router port, and the commands that create it. The other unattached ports of the subnet
    join it too, unless two have the same address, as those of different tenants do.
    """
    router = router_of(question, port)
    name = unused_name(question, nb.LogicalSwitch, rest_of_name(port.name, router.name if router else "") or port.name)
    ports = [row for row in free_ports(question) if any(covers(port, text.partition("/")[0]) for text in row.networks)]
    addresses = [text for row in ports for text in row.networks]
    if port.name not in [row.name for row in ports] or len(set(addresses)) < len(addresses):
        ports = [port]
    words = ["ls-add", name]
    for row in sorted(ports, key=lambda row: row.name):
        words += "--", "lsp-add-router-port", name, unused_name(question, nb.LogicalSwitchPort, f"to-{row.name}"), row.name
    if all(is_meant_as_uplink(question, row) for row in ports):
        words += "--", *localnet_to(question, name, name, known_segment(question, ports) or ("", 0))
    return name, words


def former_router(question: Question, side: nb.LogicalSwitchPort, subnet: Subnet | None = None) -> nb.LogicalRouter | None:
    """The router that seems to have lost the port which a switch port names: one of its routes leaves by that port, the port is called
    after it, or it alone translates the subnet.
    """
    northbound, name = question.northbound, wanted_by(side)
    routes = northbound.where(nb.LogicalRouterStaticRoute, "output_port", name)
    rules = [row for row in northbound.where(nb.NAT) if row.type == "snat" and row.logical_ip == str(subnet)] if subnet else []
    routers = northbound.where(nb.LogicalRouter, columns="name")
    signs = (
        [router for row in routes for router in northbound.where(nb.LogicalRouter, "static_routes", row.uuid)],
        [row for row in routers if is_called_after(name, row.name)],
        [router for row in rules for router in northbound.where(nb.LogicalRouter, "nat", row.uuid) if not _deleted_router(question, side)],
    )
    found = next(({row.uuid for row in rows} for rows in signs if rows), set())
    return northbound.row(nb.LogicalRouter, min(found)) if len(found) == 1 else None


def _deleted_router(question: Question, side: nb.LogicalSwitchPort) -> str:
    """The name of a router that does not exist, if the port that a switch port names and another missing one are called after it."""
    sides = dangling_sides(question)
    for name in sorted({rest_of_name(wanted_by(each), switch.name) for each, switch in sides}):
        own = [each.name for each, _ in sides if is_called_after(wanted_by(each), name)]
        if side.name in own and len(own) > 1 and not question.northbound.where(nb.LogicalRouter, "name", name, columns=""):
            return name
    return ""


def lost_router_ports(question: Question, side: nb.LogicalSwitchPort, switch: Datapath, address: str, own: str) -> list[str]:
    """Recreate the router port that a switch port names, with the router if that is gone too, and with those of its other lost ports
    that the question may need. `address` is in the subnet of the switch, and `own` is the port's address, if that is known.
    """
    subnet = subnet_on(question, switch, address)
    router = former_router(question, side, subnet)
    deleted = "" if router else _deleted_router(question, side)
    record = _record(question, router) if router else deleted or Blank("ROUTER")
    networks = _networks_on(question, switch, router) | {
        subnet.version: (own or usual_address(question, switch, subnet, router)) + f"/{subnet.prefixlen}"
    }
    words = ["lr-add", deleted, "--"] if deleted else []
    words += ["lrp-add", record, wanted_by(side), *_port_settings(question, switch, networks)]
    words += _gateway(question, wanted_by(side), switch, router)
    for other, its_switch in dangling_sides(question):
        former = former_router(question, other)
        is_own = former.uuid == router.uuid if former and router else is_called_after(wanted_by(other), deleted)
        is_wanted = is_own and wanted_by(other) not in words and _may_be_on_path(question, its_switch)
        if is_wanted and (networks := _networks_on(question, its_switch, router)):
            words += "--", "lrp-add", record, wanted_by(other), *_port_settings(question, its_switch, networks)
            words += _gateway(question, wanted_by(other), its_switch, router)
    return words


def _may_be_on_path(question: Question, switch: Datapath) -> bool:
    """Names are weak evidence of a port's router, so a fix links no switch with VMs that the question is not about."""
    network, ends = question.network, (question.start.port, question.goal.port)
    if network.localnets(switch.uuid) and None in ends:
        return True
    return not network.ports(switch.uuid, "") or any(end and end.datapath == switch.uuid for end in ends)


def _record(question: Question, router: nb.LogicalRouter) -> str:
    is_unique = router.name and len(question.northbound.where(nb.LogicalRouter, "name", router.name, columns="")) == 1
    return router.name if is_unique else router.uuid


def _networks_on(question: Question, switch: Datapath, router: nb.LogicalRouter | None) -> dict[int, str]:
    """For each IP version that a switch uses, the address and prefix length that a router should have there, if the rows show it."""
    network, subnets = question.network, dict[int, Subnet]()
    addresses = [str(own) for _, own in network.routers(switch.uuid)] + list(map(str, stated_gateways(network, switch.uuid)))
    addresses += (address for port in network.ports(switch.uuid, "") for address in ips_of(port))
    for address in addresses:
        if not ip_address(address).is_link_local and ip_address(address).version not in subnets:
            subnets[ip_address(address).version] = subnet_on(question, switch, address)
    own = {subnet: usual_address(question, switch, subnet, router) for subnet in subnets.values()}
    return {subnet.version: f"{address}/{subnet.prefixlen}" for subnet, address in own.items() if address != Blank("IP")}


def _port_settings(question: Question, switch: Datapath, networks: dict[int, str]) -> list[str]:
    """The MAC address and the networks of a router port. It gets its old MAC address back if a neighbor still remembers that."""
    texts = [networks[version] for version in sorted(networks)]
    address = texts[0].partition("/")[0]
    if address == Blank("IP"):
        return [Blank("MAC"), *texts]
    neighbors = {port.name for port, _ in question.network.routers(switch.uuid)}
    learned = {row.mac for row in question.southbound.where(sb.MACBinding, "ip", address) if row.logical_port in neighbors}
    return [learned.pop() if len(learned) == 1 else mac_for(address), *texts]


def _gateway(question: Question, port: str, switch: Datapath, router: nb.LogicalRouter | None) -> list[str]:
    """Give a new port on a provider network a gateway chassis, unless its whole router is on one host."""
    is_tenant_vlan = question.network.ports(switch.uuid, "") and not is_provider_network(question.network, switch.uuid)
    if is_tenant_vlan or not _is_shared_with_outside(question, switch) or (router and RouterOptions.chassis(router.options)):
        return []
    return ["--", "lrp-set-gateway-chassis", port, gateway_host(question, switch.uuid)]


def _is_shared_with_outside(question: Question, switch: Datapath) -> bool:
    network = question.network
    return bool(network.localnets(switch.uuid) and (is_provider_network(network, switch.uuid) or stated_gateways(network, switch.uuid)))


def usual_address(question: Question, switch: Datapath, subnet: Subnet, router: nb.LogicalRouter | None, *, preferred: str = "") -> str:
    """The address that a router should have on a switch. On a provider network, machines outside may have any that no row shows, unless
    the user has listed them all. Then it is a free one, if possible the `preferred`.
    """
    network = question.network
    absent = [absent_from_segment(network, port) for port in network.localnets(switch.uuid)]
    outer = {own.ip for own in external_gateways(network, switch.uuid) if not any(each.has(own.ip) for each in absent)}
    taken = own_addresses(network, switch.uuid) | outer
    own_hops = [route.nexthop for route in routes_of(question, router)] if router else []
    for address in _expected_addresses(question, switch, router):
        if is_within(address, str(subnet)) and "/" not in address and address not in own_hops and int(ip_address(address)) not in taken:
            return address
    if _is_shared_with_outside(question, switch):
        numbers = range(min(LAST_PROPOSED, subnet.num_addresses - 2), 0, -1)
        candidates = filter(None, [preferred, *(str(subnet[number]) for number in numbers)])
        free = (each for each in candidates if all(own.has(int(ip_address(each))) for own in absent) and _is_unused(question, each))
        return next(free, Blank("IP"))
    if is_provider_network(network, switch.uuid) or any(is_within(hop, str(subnet)) for hop in own_hops):
        return Blank("IP")
    return next((str(each) for each in subnet.hosts() if int(each) not in taken), Blank("IP"))


def _is_unused(question: Question, address: str) -> bool:
    """Whether no row has an address. It may be on any switch that shares the physical network."""
    network, northbound = question.network, question.northbound
    if owners(network, address) or address in balanced(network) or any(str(own) == address for _, own in router_addresses(network)):
        return False
    return not northbound.where(nb.NAT, "external_ip", address) and not northbound.where(nb.LogicalRouterStaticRoute, "nexthop", address)


def _expected_addresses(question: Question, switch: Datapath, router: nb.LogicalRouter | None) -> Iterator[str]:
    """The external addresses of a router's SNAT rules, and the next hops of the routers and VMs on a switch. If a physical router is stated
    there, the next hops of routes may be further addresses of that one.
    """
    network, northbound = question.network, question.northbound
    yield from (rule.external_ip for rule in (rules_of(question, router) if router else []) if rule.type == "snat")
    for datapath in dict.fromkeys(port.datapath for port, _ in network.routers(switch.uuid)):
        other = northbound.row(nb.LogicalRouter, network.datapath(datapath).northbound)
        if other and not stated_gateways(network, switch.uuid):
            yield from (route.nexthop for route in routes_of(question, other))
    for _, row in with_options(network, network.ports(switch.uuid)):
        yield from (hop for _, hop in default_routes(row.options))
    for port in network.ports(switch.uuid):
        if port.name in network.guests and ips_of(port):
            yield from (route.via for route in network.guests[port.name].routes)
