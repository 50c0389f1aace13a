"""The network as seen from outside: the ports where packets enter, and the addresses that NAT and load balancers give to VMs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from itertools import chain

from pyovn.diagnostics.reach.addresses import PortAddress, is_private, parse_address
from pyovn.diagnostics.reach.balancers import vips_of, without_port
from pyovn.diagnostics.reach.links import distances, links
from pyovn.diagnostics.reach.memory import remembered
from pyovn.diagnostics.reach.network import ANY_HOST, ReadNetwork
from pyovn.diagnostics.reach.outside import physical_ports, toward_outside
from pyovn.diagnostics.reach.physical import (
    distributed_addresses,
    is_provider_network,
    is_routed_only_by_ovn,
    physical_routers,
)
from pyovn.diagnostics.reach.segments import segment_at, segments_of
from pyovn.diagnostics.trace.network import Datapath, LogicalPort, Row, as_list, datapath_of
from pyovn.diagnostics.why.endpoints import ADDRESS, INTERNET, End, gateways_of_one_host, ips_of, plain_address
from pyovn.diagnostics.why.inner_networks import inner_entries
from pyovn.diagnostics.why.next_hops import ports_toward_zone, router_addresses
from pyovn.diagnostics.why.result import Ambiguous
from pyovn.logical.actions.learned import parse_endpoint
from pyovn.schemas.sb_settings import DatapathIds, PortOptions

FIRST_EPHEMERAL_PORT = 32768


def ways_in(network: ReadNetwork, sender: End, goal: End, *, is_translated: bool = True) -> tuple[list[LogicalPort], End]:
    """The ports by which the packets of a sender without a port may enter, and the goal with the addresses that this sender uses. These
    are its external addresses if `is_translated`, unless the sender is in another availability zone or on an inner physical network.
    """
    ports = ports_toward_zone(network, sender) or inner_entries(network, sender, goal)
    if ports and (home := goal.port.datapath if goal.port else next(iter(translating(network, goal.key)), "")):
        far = distances(network, home)
        ports = sorted((port for port in ports if port.datapath in far), key=lambda port: far[port.datapath])
    if ports:
        return ports[:1], goal
    goal = seen_from_outside(network, goal) if is_translated else goal
    entries = _entries_of_one_host(network, goal) or filter(None, [_entry_of(network, goal)])
    return [each for entry in entries for each in _segments_for(network, entry, goal)], goal


def _segments_for(network: ReadNetwork, entry: LogicalPort, goal: End) -> list[LogicalPort]:
    """The port itself, or, of several localnet ports of its switch, those that the host of the goal's address may use."""
    if not segment_at(network, network.port_number(entry.name)):
        return [entry]
    hosts = {network.host_of(port) for port in _announcing(network, entry.datapath, goal) if port} or {ANY_HOST}
    return [port for port in network.localnets(entry.datapath) if any(port in segments_of(network, port.datapath, each) for each in hosts)]


def _announcing(network: ReadNetwork, switch: str, goal: End) -> list[LogicalPort | None]:
    """The ports whose hosts take the packets for an endpoint from a switch's physical network."""
    address, sides = next(iter(goal.addresses), ""), network.routers(switch)
    routers = {*translating(network, address), *(port.datapath for port, own in sides if str(own) == address)}
    if goal.port and not routers:
        if goal.port.datapath == switch:
            return [goal.port]
        routers = toward_outside(network, goal.port.datapath)[0]
    machines = [each.port for router in routers for each in distributed_addresses(network, router) if str(each.outer) == address]
    gateways = [PortOptions.chassis_redirect_port(port.options) or port.name for port, _ in sides if port.datapath in routers]
    return list(map(network.port, machines or gateways))


def _entries_of_one_host(network: ReadNetwork, goal: End) -> list[LogicalPort]:
    """The localnet ports for an address that several gateway routers of one host have: that of the first router, and those of the
    routers that translate the address. Empty for any other address.
    """
    asked = parse_address(goal.addresses[0]) if goal.addresses else None
    if asked is None or (goal.port and str(asked) in ips_of(goal.port)) or _owner_counts(network)[asked.ip] < 2:
        return []
    gateways = gateways_of_one_host(network, str(asked))
    serving = (*gateways[:1], *(port for port in gateways[1:] if port.datapath in translating(network, str(asked))))
    return [network.localnets(side.datapath)[0] for side in map(network.peer, serving) if side]


@remembered
def _owner_counts(network: ReadNetwork) -> Counter[int]:
    """The number of router ports that have each address."""
    return Counter(own.ip for _, own in router_addresses(network))


def _entry_of(network: ReadNetwork, goal: End) -> LogicalPort | None:
    """The port by which packets from a physical network enter for an endpoint."""
    asked = parse_address(goal.addresses[0]) if goal.addresses else None
    near = list(external_addresses(network).get(str(asked), ()))
    # Packets for a VIP enter at the router that has it, even if the backend's own switch has a physical network.
    if asked is not None and not near and (goal.port is None or (str(asked) not in ips_of(goal.port) and str(asked) in balanced(network))):
        near = [port.datapath for name in _router_port_for(network, asked) if (port := network.port(name))]
        near = near or [each for each in translating(network, str(asked)) if network.datapath(each).is_router]
    near += [goal.port.datapath] if goal.port else []
    if asked is not None and not near and str(asked) in balanced(network):
        near = [*translating(network, str(asked)), *physical_ports(network)]
    found = next(filter(None, (_nearest_outside(network, datapath) for datapath in near)), [])
    on_link = [port for port in found for _, own in network.routers(port.datapath) if asked and own.covers(asked)]
    # A tenant's VLAN can be as near to a router as its provider network.
    providers = (port for port in found if len(found) == 1 or is_provider_network(network, port.datapath))
    shared = (port for port in on_link if not is_routed_only_by_ovn(network, port.datapath))
    return next(chain(shared, providers, on_link, found), None)


@remembered
def external_addresses(network: ReadNetwork) -> dict[str, list[str]]:
    """Maps each external NAT address to the datapaths of the routers that have rules for it."""
    by_address: dict[str, list[str]] = {}
    rules = {row["_uuid"]: row for rows in _inward_rules(network).values() for row in rows}
    routers = {row["_uuid"]: as_list(row["nat"]) for row in network.northbound.where("Logical_Router", columns="nat")} if rules else {}
    for row in network.southbound.where("Datapath_Binding") if rules else ():
        for uuid in rules.keys() & routers.get(DatapathIds.logical_router(row["external_ids"]), ()):
            by_address.setdefault(plain_address(rules[uuid]["external_ip"]), []).append(row["_uuid"])
    return by_address


def meanings(network: ReadNetwork, text: str, end: End) -> list[End]:
    """The destinations that `text` can stand for, if it names `end` as a source. A VM's address can also be a VIP or a floating IP, for
    example in another tenant's network.
    """
    address = plain_address(text)
    if not address or not end.port or not translating(network, address):
        return [end]
    # Incus has NAT rules that translate an address to itself, so that the router answers ARP and ND for it.
    is_unchanged = address in floating(network, end.at(address)) and address not in balanced(network)
    return [end] if is_unchanged else [end, End(address, address, None, (address,))]


def as_target(network: ReadNetwork, text: str, end: End, senders: Iterable[End]) -> End:
    """The one of the `meanings` that is nearer to the senders. Raises `Ambiguous` if they disagree, or if none of them is a VM."""
    _, *others = meanings(network, text, end)
    if end.port is None or not others:
        return end
    translated, chosen = others[0], set[End]()
    owners = translating(network, translated.key)
    for switch in {sender.port.datapath for sender in senders if sender.port}:
        far = distances(network, switch)
        to_vm, *to_others = (far.get(datapath, len(far)) for datapath in (end.port.datapath, *owners))
        chosen.add(end if to_vm < min(to_others) else translated)
    if len(chosen) != 1:
        fact = f"{text} is the address of {end.key}, and also a VIP or NAT address"
        raise Ambiguous(f"{fact}; name one of these: {end.key}, {ADDRESS}{translated.key}")
    return chosen.pop()


@remembered
def translating(network: ReadNetwork, address: str) -> list[str]:
    """The datapaths whose NAT rules or load balancers translate a destination address. Routers come first."""
    users = (each for balancer in _balancers_by_address(network).get(address, ()) for each in _users(network).get(balancer, ()))
    ordered = sorted(set(users), key=lambda each: (not each.is_router, each.name, each.uuid))
    return [*external_addresses(network).get(address, ()), *(each.uuid for each in ordered)]


@remembered
def _users(network: ReadNetwork) -> dict[str, list[Datapath]]:
    """The switches and routers that have each load balancer or group of load balancers."""
    columns, found = ("load_balancer", "load_balancer_group"), dict[str, list[Datapath]]()
    datapaths = {each.northbound: each for each in map(datapath_of, network.southbound.where("Datapath_Binding"))}
    rows = (row for table in ("Logical_Switch", "Logical_Router") for row in network.northbound.where(table, columns=" ".join(columns)))
    for row in (row for row in rows if row["_uuid"] in datapaths):
        for uuid in (uuid for column in columns for uuid in as_list(row[column])):
            found.setdefault(uuid, []).append(datapaths[row["_uuid"]])
    return found


def _router_port_for(network: ReadNetwork, address: PortAddress) -> list[str]:
    """The router port that has an address, or else a router port in its subnet. Prefers a router that has the address as a VIP."""
    ports = sorted((own.ip != address.ip, name) for name, own in router_addresses(network) if own.covers(address))
    names = [name for _, name in ports]
    if len(ports) > 1 and ports[0][0] and str(address) in balanced(network):
        owners = _balancers_by_address(network)[str(address)]
        names.sort(key=lambda name: owners.isdisjoint(_balancers_by_router_port(network).get(name, ())))
    return names[:1]


@remembered
def _balancers_by_address(network: ReadNetwork) -> dict[str, set[str]]:
    """The uuids of the load balancers for each VIP, and of their groups."""
    groups, by_address = network.northbound.where("Load_Balancer_Group"), dict[str, set[str]]()
    members = {group["_uuid"]: set(as_list(group["load_balancer"])) for group in groups}
    for row in network.northbound.where("Load_Balancer"):
        owners = {row["_uuid"], *(group for group, balancers in members.items() if row["_uuid"] in balancers)}
        for vip, _ in vips_of(network, row):
            by_address.setdefault(without_port(vip), set()).update(owners)
    return by_address


@remembered
def _balancers_by_router_port(network: ReadNetwork) -> dict[str, set[str]]:
    """The uuids of the load balancers and groups of each port's router."""
    names = {row["_uuid"]: row["name"] for row in network.northbound.where("Logical_Router_Port", columns="name networks")}
    found: dict[str, set[str]] = {}
    for router in network.northbound.where("Logical_Router", columns="ports load_balancer load_balancer_group"):
        attached = {*as_list(router["load_balancer"]), *as_list(router["load_balancer_group"])}
        found |= {names[port]: attached for port in as_list(router["ports"]) if port in names}
    return found


@remembered
def _nearest_outside(network: ReadNetwork, datapath: str) -> list[LogicalPort]:
    """The ports to physical networks that are the fewest links away from a datapath. A tenant's VLAN does not count, because the
    internet is behind its router.
    """
    physical, uplinks = physical_ports(network), list[str]()
    if datapath in physical and is_routed_only_by_ovn(network, datapath):
        beyond = {each for port, _ in network.routers(datapath) for each in links(network).get(port.datapath, ())}
        uplinks = [each for each in physical if each in beyond and physical_routers(network, each)]
    return [port for each in uplinks or toward_outside(network, datapath)[1] for port in physical[each]]


@remembered
def _inward_rules(network: ReadNetwork) -> dict[str, list[Row]]:
    """The NAT rules that translate destinations, keyed by logical address."""
    found: dict[str, list[Row]] = {}
    for row in network.northbound.among("NAT", "type", ("dnat", "dnat_and_snat")):
        if plain_address(row["external_ip"]):
            found.setdefault(plain_address(row["logical_ip"]), []).append(row)
    return found


def floating(network: ReadNetwork, end: End) -> list[str]:
    """A VM's external NAT addresses.

    Tenants can use the same private address, so ignore the NAT rules of a router that has the VM's subnet on another logical switch.
    """
    if end.port is None:
        return []
    found = (_external_by_switch(network, address) for address in end.addresses)
    return sorted(external for each in found for external in {*each.get(end.port.datapath, ()), *each.get("", ())})


@remembered
def _external_by_switch(network: ReadNetwork, address: str) -> dict[str, list[str]]:
    """The external NAT addresses of a logical address, by the switches on which a VM with that address has them; "" for all switches."""
    found: dict[str, list[str]] = {}
    asked = parse_address(address)
    for external in (plain_address(row["external_ip"]) for row in _inward_rules(network).get(address, ())):
        for router in external_addresses(network).get(external, ()):
            switches = links(network).get(router, set())
            own = (own for switch in switches for port, own in network.routers(switch) if port.datapath == router)
            for switch in switches if asked and any(each.covers(asked) for each in own) else [""]:
                found.setdefault(switch, []).append(external)
    return found


def seen_from_outside(network: ReadNetwork, goal: End) -> End:
    """The endpoint with its external addresses, if it has any. It keeps its public addresses of a family that has no external one."""
    external = goal._replace(addresses=tuple(floating(network, goal)))
    if not external.addresses:
        return goal
    routed = (each for each in goal.addresses if not external.family(ipv6=":" in each) and not is_private(each))
    return goal._replace(addresses=(*external.addresses, *routed))


@remembered
def balanced(network: ReadNetwork) -> dict[str, list[str]]:
    """Maps each VIP address to its lists of backends."""
    found: dict[str, list[str]] = {}
    for row in network.northbound.where("Load_Balancer"):
        for vip, backends in vips_of(network, row):
            found.setdefault(without_port(vip), []).append(backends)
    found.pop("", None)
    return found


@remembered
def _vips_by_backend(network: ReadNetwork) -> dict[str, set[str]]:
    found: dict[str, set[str]] = {}
    for vip, lists in balanced(network).items():
        for backend in ",".join(lists).split(","):
            found.setdefault(without_port(backend), set()).add(vip)
    return found


def is_inside_address(network: ReadNetwork, end: End) -> bool:
    """Whether an endpoint is an address of a router, a NAT rule or a load balancer, which no external host can have."""
    if end.port is not None or end.key == INTERNET.key or not end.addresses:
        return False
    return any(address in balanced(network) or address in _addresses_of_routers(network) for address in end.addresses)


@remembered
def _addresses_of_routers(network: ReadNetwork) -> set[str]:
    translated = (plain_address(row["external_ip"]) for row in network.northbound.where("NAT", columns="external_ip"))
    return {*translated, *(str(own) for _, own in router_addresses(network))}


@remembered
def node_ports(network: ReadNetwork) -> int:
    """The bit set of the ports of VIPs on a router's own or NAT addresses, without the ports that Linux gives to clients.

    If SNAT keeps such a source port, the router takes the reply for a request to the VIP.
    """
    own = _addresses_of_routers(network)
    vips = (vip for row in network.northbound.where("Load_Balancer") for vip, _ in vips_of(network, row))
    endpoints = (parse_endpoint(vip.strip()) for vip in vips if without_port(vip) in own)
    ports = {endpoint.port for endpoint in endpoints if endpoint}
    return sum(1 << port for port in ports if 0 < port < FIRST_EPHEMERAL_PORT)


def translated_to(network: ReadNetwork, address: str) -> set[str]:
    """The backends of a VIP, or the logical addresses of an external NAT address."""
    backends = {without_port(each) for some in balanced(network).get(address, ()) for each in some.split(",")} - {""}
    rules = _inward_rules(network).items()
    return backends | {inner for inner, rows in rules if any(plain_address(row["external_ip"]) == address for row in rows)}


def aliases(network: ReadNetwork, end: End) -> list[End]:
    """One endpoint for each VIP or NAT address that translates to the VM."""
    vips = (vip for address in end.addresses for vip in _vips_by_backend(network).get(address, ()))
    return [end.at(address) for address in sorted({*floating(network, end), *vips})] if end.port else []
