"""Finds the traffic that depends on an IP or MAC address which has two owners on one physical network.

For example, the routers r1 and r2 both have gateway ports on physnet, and both have a NAT rule for 192.0.2.50. Either
may answer an ARP request first, so the packets for that address get a doubt that names the two routers.

`catalogue/addresses.py` has the rule. Addresses are counted first, because finding their owners takes a request for
each router. `duplicates.py` covers two ports of one logical switch.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from itertools import chain
from typing import NamedTuple

from pyovn.catalogue.addresses import SHARED, Owner, rivals, two_owners
from pyovn.catalogue.fault import Fault, doubt
from pyovn.diagnostics.engine.reach.exchange import Journey
from pyovn.diagnostics.engine.reach.physical import attachments
from pyovn.diagnostics.engine.reach.steps import is_gateway_port
from pyovn.diagnostics.engine.reach.values import equal
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import plain_address
from pyovn.diagnostics.model.endpoints.translations import FloatingIp, distributed_addresses, external_macs
from pyovn.diagnostics.model.network.addresses import PortAddress, addresses_in, mac_in, macs_in, parse_address
from pyovn.diagnostics.model.network.links import has_gateway
from pyovn.diagnostics.model.network.prefixes import subnets
from pyovn.diagnostics.model.network.view import ReadNetwork, datapath_of
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.segments import Segment, ports_on_segment
from pyovn.northd.vip_sets import set_name
from pyovn.packet import slot
from pyovn.packet.address import format_mac
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import PortOptions


class _Contested(NamedTuple):
    address: int
    sentence: str
    """Names two of its owners."""


class _Claim(NamedTuple):
    """A router has an address on a port, in a NAT rule, or as a VIP for which it answers ARP or ND."""

    router: str
    """The UUID of its northbound row."""
    vm: str | None = None
    """The VM, if the address is a distributed floating IP."""


def contested_addresses(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The packets on a physical network that have a contested address, each set with a sentence that names
    its owners.
    """
    ipv6 = journey.sent.ipv6
    for step in journey.steps:
        if step.datapath.is_router:
            continue
        destination = step.fields[slot.IPV6_DST if ipv6 else slot.NW_DST]
        for localnet in network.localnets(step.datapath.uuid):
            segment = network.segment(localnet)
            for ip in _contested_ips(network, step.datapath.uuid, segment, ipv6):
                boxes, _ = equal(destination, ip.address, step.boxes)
                yield doubt(ip.sentence, boxes)
            for mac in _contested_macs(network, segment):
                # The source address counts too, because replies are sent to it.
                for field in (slot.ETH_SRC, slot.ETH_DST):
                    boxes, _ = equal(step.fields[field], mac.address, step.boxes)
                    yield doubt(mac.sentence, boxes)


def _switches_on(network: ReadNetwork, segment: Segment) -> list[str]:
    return list(dict.fromkeys(port.datapath for port in ports_on_segment(network, segment)))


@remembered
def _contested_ips(network: ReadNetwork, switch: str, segment: Segment, ipv6: bool) -> list[_Contested]:
    """The contested ones among the addresses of a physical network's VMs, and those in the subnets of a switch's
    gateway ports.
    """
    on_link = subnets([address for port, address in network.routers(switch) if is_gateway_port(port)], ipv6=ipv6)
    vms = _vms_by_address(network, segment)
    if not on_link and not vms:
        return []
    found = []
    for text, claims in _claims_of_routers(network).items():
        is_of_vm = text in vms
        if not is_of_vm and len(claims) < 2:
            continue
        address = parse_address(text)
        if address is None or address.ipv6 != ipv6:
            continue
        if not is_of_vm and not on_link.has(address.ip):
            continue
        owners = [*vms.get(text, ()), *_answering(network, segment, address, claims)]
        if pair := rivals(owners):
            found.append(_Contested(address.ip, two_owners(text, *pair)))
    return found


@remembered
def _vms_by_address(network: ReadNetwork, segment: Segment) -> dict[str, list[Owner]]:
    found: dict[str, list[Owner]] = {}
    if any(each.has_vms for each in attachments(network, segment)):
        for port, owner in _running_vms(network, segment):
            for address in addresses_in(port.addresses):
                found.setdefault(str(address), []).append(owner)
    return found


def _running_vms(network: ReadNetwork, segment: Segment) -> Iterator[tuple[LogicalPort, Owner]]:
    """An unbound port does not count, because clouds reserve a VIP with such a port."""
    for switch in _switches_on(network, segment):
        for port in network.ports(switch, ""):
            if port.chassis:
                yield port, Owner(port.name, _outermost(network, port.name), switch)


@remembered
def _claims_of_routers(network: ReadNetwork) -> dict[str, set[_Claim]]:
    """The claims for each address."""
    northbound = network.northbound
    rules = northbound.where(nb.NAT)
    addresses_of_row: dict[str, tuple[str, ...]] = {}
    vm_of_rule: dict[str, str] = {}
    for port in northbound.where(nb.LogicalRouterPort, columns="networks"):
        addresses_of_row[port.uuid] = port.networks
    for rule in rules:
        addresses_of_row[rule.uuid] = (rule.external_ip,)
        if rule.external_mac and rule.logical_port:
            vm_of_rule[rule.uuid] = rule.logical_port

    claims: dict[str, set[_Claim]] = {}
    for router in northbound.where(nb.LogicalRouter, columns="nat ports"):
        for uuid in chain[str](router.nat, router.ports):
            for text in addresses_of_row[uuid]:
                address = plain_address(text.partition("/")[0])
                claims.setdefault(address, set()).add(_Claim(router.uuid, vm_of_rule.get(uuid)))

    # ovn-northd lists each router's VIPs in two address sets, which are faster to read than all load balancers.
    router_of_set = {}
    for datapath in map(datapath_of, network.southbound.where(sb.DatapathBinding)):
        if datapath.is_router:
            for ipv6 in (False, True):
                router_of_set[set_name(datapath.key, ipv6=ipv6)] = datapath.northbound
    for row in network.southbound.among(sb.AddressSet, "name", list(router_of_set)):
        for text in row.addresses:
            claims.setdefault(plain_address(text), set()).add(_Claim(router_of_set[row.name]))
    return claims


@remembered
def routers_by_address(network: ReadNetwork) -> dict[str, set[str]]:
    return {address: {claim.router for claim in claims} for address, claims in _claims_of_routers(network).items()}


def _answering(network: ReadNetwork, segment: Segment, address: PortAddress, claims: set[_Claim]) -> Iterator[Owner]:
    """The routers and floating IPs among the `claims` for an address that answer for it on a physical network."""
    for switch in _switches_on(network, segment):
        for port, port_address in network.routers(switch):
            router = network.datapath(port.datapath)
            own_claims = [claim for claim in claims if claim.router == router.northbound]
            if not own_claims or not port_address.covers(address):
                continue
            if has_gateway(port) and not _is_live_gateway(network, port):
                continue
            title = f"router {called(router)}"
            switch_of_port = switch if port_address.ip == address.ip else ""
            if not is_gateway_port(port):
                yield Owner(title, SHARED, switch_of_port)
                continue
            # A distributed floating IP is answered on its VM's host, and any other address on the gateway.
            for vm in {claim.vm for claim in own_claims if claim.vm}:
                yield _floating_ip(network, address, vm)
            if any(claim.vm is None for claim in own_claims):
                yield Owner(title, router.uuid, switch_of_port)


def _floating_ip(network: ReadNetwork, address: PortAddress, vm: str) -> Owner:
    return Owner(f"the floating IP {address} of {vm}", _outermost(network, vm))


@remembered
def _contested_macs(network: ReadNetwork, segment: Segment) -> list[_Contested]:
    """The MAC addresses that two hosts may use, unless two ports of one logical switch have them."""
    counts = Counter[int]()
    for attachment in attachments(network, segment):
        for first, last in attachment.macs:
            counts.update(range(first, last + 1))
    counts.update(external_macs(network))
    owners: dict[int, list[Owner]] = {mac: [] for mac, count in counts.items() if count > 1}
    if not owners:
        return []
    for mac, owner in _owners(network, segment):
        if mac in owners:
            owners[mac].append(owner)
    found = []
    for mac in sorted(owners):
        if pair := rivals(owners[mac]):
            found.append(_Contested(mac, two_owners(format_mac(mac), *pair)))
    return found


def _owners(network: ReadNetwork, segment: Segment) -> Iterator[tuple[int, Owner]]:
    """The running VMs, the gateways and the distributed floating IPs on a physical network, each with its
    MAC address.
    """
    for vm, owner in _running_vms(network, segment):
        yield from ((mac, owner) for mac in macs_in(vm.addresses))
    for switch in _switches_on(network, segment):
        for port in dict.fromkeys(port for port, _ in network.routers(switch)):
            if not _is_live_gateway(network, port):
                continue
            place = PortOptions.l3gateway_chassis(port.options) or port.name
            yield mac_in(port.addresses), Owner(f"router {called(network.datapath(port.datapath))}", place, switch)
            for floating in _floating_ips(network, port):
                yield floating.outer.mac, _floating_ip(network, floating.outer, floating.port)


def _is_live_gateway(network: ReadNetwork, port: LogicalPort) -> bool:
    """Whether a router port is a gateway that is enabled, and not assigned to a host that is missing among the
    registered ones.
    """
    if not has_gateway(port):
        return False
    row = network.northbound.named(nb.LogicalRouterPort, port.name)
    chassis = PortOptions.l3gateway_chassis(port.options)
    hosts = [each.name for each in network.southbound.where(sb.Chassis, columns="name")] if chassis else []
    return (row is None or row.enabled is not False) and (not hosts or chassis in hosts)


def _outermost(network: ReadNetwork, port: str) -> str:
    """The parent of a subport, which is on the same host; any other port itself."""
    row = network.southbound.one(sb.PortBinding, "logical_port", port)
    return (row.parent_port if row else "") or port


def _floating_ips(network: ReadNetwork, gateway: LogicalPort) -> list[FloatingIp]:
    """The distributed floating IPs that are on the network of a router's gateway port. A gateway router has none."""
    found = distributed_addresses(network, gateway.datapath) if gateway.kind != "l3gateway" else []
    if found and sum(map(has_gateway, network.ports(gateway.datapath))) > 1:
        return [each for each in found if any(own.covers(each.outer) for own in addresses_in(gateway.addresses))]
    return found
