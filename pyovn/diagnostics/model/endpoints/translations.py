"""The addresses that NAT rules and load balancers give to VMs.

Let vm1 have the address 10.0.0.2 and the floating IP 192.0.2.50, and be a backend of the VIP 10.0.9.9:

| Call | Result |
| --- | --- |
| `floating` for vm1 | 192.0.2.50 |
| `aliases` for vm1 | vm1 at 10.0.9.9, and vm1 at 192.0.2.50 |
| `translated_to` for either of those | 10.0.0.2 |
| `translating` for 192.0.2.50 | The datapath of the router that has the NAT rule |
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from pyovn.diagnostics.model.clouds.known import is_never_bound
from pyovn.diagnostics.model.database.fetch import elements, present
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import ADDRESS, INTERNET, End, plain_address
from pyovn.diagnostics.model.endpoints.routes import router_addresses
from pyovn.diagnostics.model.network.addresses import (
    UNKNOWN_MAC,
    PortAddress,
    addresses_in,
    is_private,
    mac_in,
    parse_address,
)
from pyovn.diagnostics.model.network.balancers import vips_of, without_port
from pyovn.diagnostics.model.network.errors import Ambiguous
from pyovn.diagnostics.model.network.links import distances, links
from pyovn.diagnostics.model.network.view import ReadNetwork, datapath_of
from pyovn.logical.actions.learned import parse_endpoint
from pyovn.logical.hosts import is_distributed_nat
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import DatapathIds

FIRST_EPHEMERAL_PORT = 32768


@remembered
def external_addresses(network: ReadNetwork) -> dict[str, list[str]]:
    """Maps each external NAT address to the datapaths of the routers that have rules for it."""
    by_address: dict[str, list[str]] = {}
    rules = {row.uuid: row for rows in _inward_rules(network).values() for row in rows}
    if rules:
        routers: dict[str, Sequence[str]] = {
            row.uuid: row.nat for row in network.northbound.where(nb.LogicalRouter, columns="nat")
        }
        for row in network.southbound.where(sb.DatapathBinding):
            for uuid in rules.keys() & routers.get(DatapathIds.logical_router(row.external_ids), ()):
                by_address.setdefault(plain_address(rules[uuid].external_ip), []).append(row.uuid)
    return by_address


def meanings(network: ReadNetwork, text: str, end: End) -> list[End]:
    """The destinations that `text` can stand for, if it names `end` as a source.

    A VM's address can also be a VIP or a floating IP, for example in another tenant's network.
    """
    address = plain_address(text)
    if not address and (vip := _reserved_vip(network, end)):
        return [End(vip, vip, None, (vip,))]
    if not address or not end.port or not translating(network, address):
        return [end]
    # Incus has NAT rules that translate an address to itself, so that the router answers ARP and ND for it.
    is_unchanged = address in floating(network, end.at(address)) and address not in balanced(network)
    return [end] if is_unchanged else [end, End(address, address, None, (address,))]


def _reserved_vip(network: ReadNetwork, end: End) -> str:
    """The VIP that a cloud has reserved by a port without a VM; empty for any other endpoint."""
    if end.port is None or not only_reserves_address(network, end.port):
        return ""
    return next((address for address in end.addresses if address in balanced(network)), "")


def only_reserves_address(network: ReadNetwork, port: LogicalPort) -> bool:
    """Whether a cloud has made a port without a VM, such as that of a load balancer's VIP."""
    binding = None if port.chassis else network.southbound.one(sb.PortBinding, "logical_port", port.name)
    return binding is not None and is_never_bound(binding.external_ids)


def as_target(network: ReadNetwork, text: str, end: End, senders: Iterable[End]) -> End:
    """The one of the `meanings` that is nearer to the senders.

    Raises `Ambiguous` if they disagree, or if none of them is a VM.
    """
    end, *others = meanings(network, text, end)
    if end.port is None or not others:
        return end
    translated = others[0]
    chosen = set[End]()
    owners = translating(network, translated.key)
    for switch in {sender.port.datapath for sender in senders if sender.port}:
        distance = distances(network, switch)
        unreachable = len(distance)
        to_vm = distance.get(end.port.datapath, unreachable)
        to_translation = min(distance.get(datapath, unreachable) for datapath in owners)
        chosen.add(end if to_vm < to_translation else translated)
    if len(chosen) != 1:
        fact = f"{text} is the address of {end.key}, and also a VIP or NAT address"
        raise Ambiguous(f"{fact}; name one of these: {end.key}, {ADDRESS}{translated.key}")
    return chosen.pop()


@remembered
def translating(network: ReadNetwork, address: str) -> list[str]:
    """The datapaths whose NAT rules or load balancers translate a destination address. Routers come first."""
    users = set[Datapath]()
    for balancer in _balancers_by_address(network).get(address, ()):
        users.update(_users(network).get(balancer, ()))
    ordered = sorted(users, key=lambda each: (not each.is_router, each.name, each.uuid))
    return [*external_addresses(network).get(address, ()), *(each.uuid for each in ordered)]


@remembered
def _users(network: ReadNetwork) -> dict[str, list[Datapath]]:
    """The switches and routers that have each load balancer or group of load balancers."""
    columns = ("load_balancer", "load_balancer_group")
    found = dict[str, list[Datapath]]()
    datapaths = {each.northbound: each for each in map(datapath_of, network.southbound.where(sb.DatapathBinding))}
    for table in (nb.LogicalSwitch, nb.LogicalRouter):
        for row in network.northbound.where(table, columns=" ".join(columns)):
            if row.uuid not in datapaths:
                continue
            for column in columns:
                for uuid in elements(row, column):
                    found.setdefault(uuid, []).append(datapaths[row.uuid])
    return found


def router_port_for(network: ReadNetwork, address: PortAddress) -> list[str]:
    """The router port that has an address, or else a router port in its subnet.

    Prefers a router that has the address as a VIP.
    """
    in_subnet = [(name, own) for name, own in router_addresses(network) if own.covers(address)]
    if owners := [name for name, own in in_subnet if own.ip == address.ip]:
        return [min(owners)]
    names = sorted(name for name, _ in in_subnet)
    if len(names) > 1 and str(address) in balanced(network):
        routers = (each for each in translating(network, str(address)) if network.datapath(each).is_router)
        serving = {port.name for router in routers for port in network.ports(router)}
        names.sort(key=lambda name: name not in serving)
    return names[:1]


@remembered
def _balancers_by_address(network: ReadNetwork) -> dict[str, set[str]]:
    """The uuids of the load balancers for each VIP, and of their groups."""
    groups = network.northbound.where(nb.LoadBalancerGroup)
    by_address = dict[str, set[str]]()
    members = {group.uuid: set(group.load_balancer) for group in groups}
    for row in network.northbound.where(nb.LoadBalancer):
        owners: set[str] = {row.uuid, *(group for group, balancers in members.items() if row.uuid in balancers)}
        for vip, _ in vips_of(network, row):
            by_address.setdefault(without_port(vip), set()).update(owners)
    return by_address


@remembered
def _inward_rules(network: ReadNetwork) -> dict[str, list[nb.NAT]]:
    """The NAT rules that translate destinations, keyed by logical address."""
    found: dict[str, list[nb.NAT]] = {}
    for row in network.northbound.among(nb.NAT, "type", ("dnat", "dnat_and_snat")):
        if plain_address(row.external_ip):
            found.setdefault(plain_address(row.logical_ip), []).append(row)
    return found


def floating(network: ReadNetwork, end: End) -> list[str]:
    """A VM's external NAT addresses.

    Tenants can use the same private address, so ignore the NAT rules of a router that has the VM's subnet on another
    logical switch.
    """
    if end.port is None:
        return []
    externals: list[str] = []
    for address in end.addresses:
        by_switch = _external_by_switch(network, address)
        externals += {*by_switch.get(end.port.datapath, ()), *by_switch.get(None, ())}
    return sorted(externals)


@remembered
def _external_by_switch(network: ReadNetwork, address: str) -> dict[str | None, list[str]]:
    """The external NAT addresses of a logical address, by the switches on which a VM with that address has them.

    The key None stands for all switches. It has the rules of the routers that are not attached to the address's subnet.
    """
    found: dict[str | None, list[str]] = {}
    parsed = parse_address(address)
    for rule in _inward_rules(network).get(address, ()):
        external = plain_address(rule.external_ip)
        for router in external_addresses(network).get(external, ()):
            switches = links(network).get(router, set())
            if parsed and _has_subnet_of(network, router, switches, parsed):
                for switch in switches:
                    found.setdefault(switch, []).append(external)
            else:
                found.setdefault(None, []).append(external)
    return found


def _has_subnet_of(network: ReadNetwork, router: str, switches: Iterable[str], address: PortAddress) -> bool:
    """Whether a router's port on one of these switches has the subnet of an address."""
    for switch in switches:
        for port, own in network.routers(switch):
            if port.datapath == router and own.covers(address):
                return True
    return False


def seen_from_outside(network: ReadNetwork, goal: End) -> End:
    """The endpoint with its external addresses, if it has any.

    It keeps its public addresses of a family that has no external one.
    """
    external = goal._replace(addresses=tuple(floating(network, goal)))
    if not external.addresses:
        return goal
    routed = (each for each in goal.addresses if not external.family(ipv6=":" in each) and not is_private(each))
    return goal._replace(addresses=(*external.addresses, *routed))


@remembered
def balanced(network: ReadNetwork) -> dict[str, list[str]]:
    """Maps each VIP address to its lists of backends."""
    found: dict[str, list[str]] = {}
    for row in network.northbound.where(nb.LoadBalancer):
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
    translated = (plain_address(row.external_ip) for row in network.northbound.where(nb.NAT, columns="external_ip"))
    return {*translated, *(str(own) for _, own in router_addresses(network))}


@remembered
def node_ports(network: ReadNetwork) -> int:
    """The bit set of the ports of VIPs on a router's own or NAT addresses, without the ports that Linux gives to
    clients.

    If SNAT keeps such a source port, the router takes the reply for a request to the VIP.
    """
    own = _addresses_of_routers(network)
    vips = (vip for row in network.northbound.where(nb.LoadBalancer) for vip, _ in vips_of(network, row))
    endpoints = (parse_endpoint(vip.strip()) for vip in vips if without_port(vip) in own)
    ports = {endpoint.port for endpoint in endpoints if endpoint}
    return sum(1 << port for port in ports if 0 < port < FIRST_EPHEMERAL_PORT)


def translated_to(network: ReadNetwork, address: str) -> set[str]:
    """The backends of a VIP, or the logical addresses of an external NAT address."""
    backends = {without_port(each) for some in balanced(network).get(address, ()) for each in some.split(",")} - {""}
    rules = _inward_rules(network).items()
    return backends | {inner for inner, rows in rules if any(plain_address(row.external_ip) == address for row in rows)}


def aliases(network: ReadNetwork, end: End) -> list[End]:
    """One endpoint for each VIP or NAT address that translates to the VM."""
    vips = (vip for address in end.addresses for vip in _vips_by_backend(network).get(address, ()))
    return [end.at(address) for address in sorted({*floating(network, end), *vips})] if end.port else []


@remembered
def external_macs(network: ReadNetwork) -> list[int]:
    """The MAC address of each distributed floating IP."""
    rows = network.northbound.where(nb.NAT, "type", "dnat_and_snat", columns="external_mac")
    return [mac for row in rows for text in present(row.external_mac) if (mac := mac_in((text,))) != UNKNOWN_MAC]


@remembered
def floating_addresses(network: ReadNetwork) -> list[PortAddress | None]:
    """The external address of each distributed floating IP."""
    rows = network.northbound.where(
        nb.NAT, "type", "dnat_and_snat", columns="type external_ip logical_port external_mac"
    )
    return [
        parse_address(row.external_ip)
        for row in rows
        if is_distributed_nat(row.type, row.logical_port, row.external_mac)
    ]


class FloatingIp(NamedTuple):
    """A distributed floating IP."""

    inner: PortAddress
    outer: PortAddress
    """The external address, with the `external_mac`."""
    port: str
    """The name of the port whose host translates the packets."""
    uuid: str
    """The UUID of the NAT row."""


@remembered
def distributed_addresses(network: ReadNetwork, router: str) -> list[FloatingIp]:
    """The distributed floating IPs of a router."""
    owner = network.datapath(router).northbound
    routers = network.northbound.where(nb.LogicalRouter, "_uuid", owner, columns="nat") if owner else []
    found = []
    for row in network.northbound.among(nb.NAT, "_uuid", [uuid for each in routers for uuid in each.nat]):
        if is_distributed_nat(row.type, row.logical_port, row.external_mac) and (
            inner := parse_address(row.logical_ip)
        ):
            for outer in addresses_in((f"{row.external_mac} {row.external_ip}",)):
                found.append(FloatingIp(inner, outer, row.logical_port or "", row.uuid))
    return found
