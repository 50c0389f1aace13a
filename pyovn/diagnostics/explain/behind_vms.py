"""Finds the addresses that a VM may use besides its own: those in its port security, and those that routes send to it."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.diagnostics.network.addresses import PortAddress, addresses_in, allowed_by, parse_address
from pyovn.diagnostics.network.endpoints import INTERNET, owners
from pyovn.diagnostics.network.memory import remembered
from pyovn.diagnostics.network.prefixes import PUBLIC, subnets
from pyovn.diagnostics.network.routes import external_hops, published_prefixes, vms_on_routes
from pyovn.diagnostics.network.translations import translated_to
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.network.words import called
from pyovn.diagnostics.reach.exchange import Journey
from pyovn.diagnostics.reach.routing import in_networks
from pyovn.diagnostics.reach.space import subtract
from pyovn.diagnostics.reach.steps import Doubt, localnet_exits
from pyovn.diagnostics.reach.values import INPORT, OUTPORT, cases, within
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.logical.sets import merge

_NAMED_PUBLIC = {ipv6: (PUBLIC[ipv6] - subnets(map(parse_address, INTERNET.addresses), ipv6=ipv6)).ranges() for ipv6 in (False, True)}
"""The public addresses without those that stand for `internet`, for which the routes of all routers need not be read."""


def addresses_behind_vms(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The requests from or to an address that is assumed to be outside, although a VM may have it."""
    for find in (_destination_behind_port, _routed_to_vms, _source_behind_port):
        yield from find(network, journey)


def _source_behind_port(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets that are assumed to come from a physical network, although a VM probably uses their source address."""
    sent, entry = journey.sent, network.localnet_at(journey.sent.fields[INPORT])
    for address, boxes in cases(sent.source, sent.boxes) if entry else ():
        source = PortAddress(address, sent.ipv6, -1)
        if str(source) not in INTERNET.addresses and (ports := likely_ports_before(network, source)):
            yield behind_port(str(source), ports[0]), boxes


def _destination_behind_port(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets that leave for a physical network, although a VM on that switch may have their destination address."""
    for step, destination in localnet_exits(network, journey):
        for address, ports in further_addresses(network, step.datapath.uuid).items():
            if boxes := in_networks(destination, [address], step.boxes)[0]:
                numbers = merge((number, number) for number in (network.port_number(port.name) for port in ports))
                at_vm = (box for each in journey.steps for box in within(each.fields[OUTPORT], numbers, each.boxes)[0])
                yield held_by(str(address), ports[0]), subtract(boxes, at_vm)


def _routed_to_vms(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets that leave for a physical router, although an OVN router sends their public destination to a VM."""
    ipv6 = journey.sent.ipv6
    for step, destination in localnet_exits(network, journey):
        boxes = within(destination, _NAMED_PUBLIC[ipv6], step.boxes)[0]
        boxes = in_networks(destination, [own for _, own in network.routers(step.datapath.uuid)], boxes)[1] if boxes else []
        for prefix, port in published_prefixes(network, ipv6) if boxes else ():
            fact = f"a route sends {prefix}/{prefix.mask.bit_count()} to {called(port)}"
            sentence = f"{fact}, and the databases do not show whether a physical router leads there"
            yield sentence, in_networks(destination, [prefix], boxes)[0]


def ports_before(network: ReadNetwork, address: PortAddress) -> list[LogicalPort]:
    """The VM ports from which packets with this source may come, although it is not their address: by a route, by their port security,
    or because they have `unknown` addresses on a switch with its subnet and no physical network.
    """
    return [*vms_on_routes(network, address), *_allowed_in_subnet(network, address)]


@remembered
def likely_ports_before(network: ReadNetwork, address: PortAddress) -> list[LogicalPort]:
    """Like `ports_before`, without the routes and port security entries that are too wide to be a VM's own."""
    if owners(network, str(address)):
        return []
    routed = (port for prefix, port in published_prefixes(network, address.ipv6) if prefix.covers(address))
    allowed = (port for port in _allowed_in_subnet(network, address) if not network.localnets(port.datapath) or _has_single(port, address))
    return [*routed, *allowed]


def pairs_behind(network: ReadNetwork, address: PortAddress) -> Iterator[tuple[PortAddress, LogicalPort]]:
    """The backends, NAT targets and next hops for an address that only the `port_security` of a VM has, each with that VM."""
    inner = [*filter(None, map(parse_address, sorted(translated_to(network, str(address))))), *external_hops(network, address)]
    unowned = (each for each in inner if each.ip != address.ip and not owners(network, str(each)))
    yield from ((each, port) for each in unowned for port in _allowed_in_subnet(network, each) if _has_single(port, each))


def _has_single(port: LogicalPort, address: PortAddress) -> bool:
    return any(each.ip == address.ip for each in allowed_by(port.security))


def behind_port(address: str, port: LogicalPort) -> str:
    """The sentence for a source address that may not be outside."""
    return f"{address} may be behind a port, and not outside; name it, as in {port.name}@{address}"


def _allowed_in_subnet(network: ReadNetwork, address: PortAddress) -> Iterator[LogicalPort]:
    switches = (each.uuid for each in network.switches() if any(own.covers(address) for _, own in network.routers(each.uuid)))
    for port in (port for switch in switches for port in network.ports(switch, "")):
        if may_use(port, address) or ("unknown" in port.addresses and not network.localnets(port.datapath)):
            yield port


def may_use(port: LogicalPort, address: PortAddress) -> bool:
    """Whether a port's `port_security` has an address."""
    return any(_allows(each, address) for each in allowed_by(port.security))


@remembered
def further_addresses(network: ReadNetwork, switch: str) -> dict[PortAddress, list[LogicalPort]]:
    """The single addresses in the `port_security` of a switch's VMs that no port has in `addresses`, like Neutron's address pairs."""
    listed = {own.ip for port in network.ports(switch) for own in addresses_in(port.addresses)}
    found: dict[PortAddress, list[LogicalPort]] = {}
    for port in (each for each in network.ports(switch, "") if each.addresses):
        for address in (each for each in allowed_by(port.security) if each.ip not in listed and not each.has_subnet):
            found.setdefault(PortAddress(address.ip, address.ipv6, address.mask), []).append(port)
    return found


def held_by(address: str, port: LogicalPort) -> str:
    """The sentence for a destination that only a port's `port_security` has."""
    return f"only the port security of {port.name} has {address}; if that VM uses the address, write {port.name}@{address}"


def _allows(entry: PortAddress, address: PortAddress) -> bool:
    """Whether an entry of `port_security` has an address. One with host bits stands only for itself."""
    return entry.ip == address.ip or (not entry.ip & ~entry.mask and entry.covers(address))
