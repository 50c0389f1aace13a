"""The underlay network for dummy devices: addresses, routes and neighbors, without a kernel.

A tunnel datagram becomes a frame that enters the bridge of the route's output device. When a bridge sends a frame to a
device with an address, this module acts as the host's IP stack: it learns neighbors, answers ARP and ND, and receives
tunnel packets.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network
from typing import NamedTuple

from pyovn.packet import arp, ethernet, icmp6, ipv4, ipv6, udp
from pyovn.packet.ethernet import BROADCAST, TYPE_ARP, TYPE_IPV4, TYPE_IPV6, Ethernet
from pyovn.packet.malformed import Malformed
from pyovn.vswitch.effects import Datagram, Udp

type Address = IPv4Address | IPv6Address
type Network = IPv4Network | IPv6Network

AGING_S = 900
GRE = 47
DO_NOT_FRAGMENT = 0x4000


class Route(NamedTuple):
    """A route; `gateway` is None for a directly connected network."""

    network: Network
    device: str
    gateway: Address | None = None
    source: Address | None = None
    mark: int = 0
    is_local: bool = False
    by_user: bool = False
    """Whether the route was added with `ovs/route/add`, rather than derived from a device's address."""


class Neighbor(NamedTuple):
    """A neighbor entry with its expiry."""

    mac: int
    expires: float


@dataclass(slots=True)
class Underlay:
    """The routing and neighbor tables of the underlay."""

    routes: list[Route] = field(default_factory=list)
    """The routes, longest prefix first."""
    neighbors: dict[tuple[str, Address], Neighbor] = field(default_factory=dict)
    macs: dict[str, int] = field(default_factory=dict)
    """The Ethernet addresses of the devices."""
    ports: set[int] = field(default_factory=set)
    """The UDP ports of tunnels."""
    aging_s: float = AGING_S
    sources: range | None = None
    """The range of UDP source ports, if it was set with `tnl/egress_port_range`."""
    carries_tunnels: bool = True
    """The datapath feature `tnl_push_pop`."""


def add_route(underlay: Underlay, route: Route) -> None:
    """Add a route; it replaces one to the same network with the same mark."""
    taken = (route.network, route.mark, route.is_local)
    underlay.routes = [old for old in underlay.routes if (old.network, old.mark, old.is_local) != taken]
    underlay.routes.append(route)
    underlay.routes.sort(key=lambda route: -route.network.prefixlen)


def add_address(underlay: Underlay, device: str, address: Address, network: Network) -> None:
    """Add an address to a device, with a route to its network."""
    own = IPv4Network(address) if isinstance(address, IPv4Address) else IPv6Network(address)
    add_route(underlay, Route(own, device, source=address, is_local=True))
    add_route(underlay, Route(network, device, source=address))


def forget_device(underlay: Underlay, device: str) -> None:
    """Remove a device with its addresses, routes and neighbors."""
    underlay.macs.pop(device, None)
    underlay.routes = [route for route in underlay.routes if route.device != device]
    underlay.neighbors = {key: neighbor for key, neighbor in underlay.neighbors.items() if key[0] != device}


def find_route(underlay: Underlay, destination: Address, mark: int = 0, source: Address | None = None) -> Route | None:
    """The route to an address; one with a mark applies only to packets with that mark, and is preferred for them."""
    for wanted in (mark, 0) if mark else (0,):
        for route in underlay.routes:
            fits = (
                route.mark == wanted and route.network.version == destination.version and destination in route.network
            )
            if fits and source in (None, route.source):
                return route
    return None


def source_for(underlay: Underlay, device: str, towards: Address) -> Address | None:
    """The device's own address that shares the longest prefix with `towards`, or None."""
    own = [
        route.source
        for route in underlay.routes
        if route.is_local and route.device == device and route.source is not None
    ]
    same = [address for address in own if address.version == towards.version]
    return max(same, key=lambda address: -(int(address) ^ int(towards)), default=None)


def find_neighbor(underlay: Underlay, device: str, address: Address, now: float) -> int | None:
    """The Ethernet address of a known neighbor."""
    neighbor = underlay.neighbors.get((device, address))
    return neighbor.mac if neighbor is not None and now < neighbor.expires else None


def learn_neighbor(underlay: Underlay, device: str, address: Address, mac: int, now: float) -> None:
    """Add a neighbor entry."""
    underlay.neighbors[device, address] = Neighbor(mac, now + underlay.aging_s)


def send(underlay: Underlay, datagram: Udp, now: float) -> tuple[str, bytes] | None:
    """The output device and frame for a datagram; if the neighbor is unknown, the frame is an ARP or ND request."""
    remote = address_of(datagram.remote, datagram.family)
    route = find_route(underlay, remote)
    if route is None or not underlay.carries_tunnels:
        return None
    local = address_of(datagram.local, datagram.family) if datagram.local else route.source
    hop = route.gateway or remote
    mac = find_neighbor(underlay, route.device, hop, now)
    own = underlay.macs.get(route.device, 0)
    if local is None:
        return None
    if mac is None:
        return route.device, _neighbor_request(own, local, hop)
    payload = datagram.payload
    protocol = GRE
    if datagram.port:
        source = underlay.sources[datagram.source % len(underlay.sources)] if underlay.sources else datagram.source
        payload = udp.build(udp.Udp(source, datagram.port, payload), int(local), int(remote))
        protocol = ipv4.UDP
        payload = payload if datagram.checksum else payload[:6] + bytes(2) + payload[8:]
    if datagram.family == 4:
        packet = ipv4.Ipv4(
            int(local), int(remote), protocol, payload, datagram.ttl, datagram.tos, fragment=DO_NOT_FRAGMENT
        )
        return route.device, ethernet.build(Ethernet(mac, own, TYPE_IPV4, ipv4.build(packet)))
    packet6 = ipv6.Ipv6(int(local), int(remote), protocol, payload, datagram.ttl, datagram.tos)
    return route.device, ethernet.build(Ethernet(mac, own, TYPE_IPV6, ipv6.build(packet6)))


def receive_frame(underlay: Underlay, device: str, frame: bytes, now: float) -> Datagram | bytes | None:
    """Process a frame that a bridge has sent to a device.

    Returns the tunnel datagram in the frame, an ARP or ND reply to send, or None.
    """
    if not has_address(underlay, device):
        return None
    try:
        received = ethernet.parse(frame)
        if received.type == TYPE_ARP:
            return _snoop_arp(underlay, device, arp.parse(received.payload), now)
        if received.type == TYPE_IPV4:
            packet = ipv4.parse(received.payload)
            ends = (packet.src, packet.dst, 4)
            return _snoop_tunnel(underlay, packet.proto, packet.payload, ends, (packet.tos, packet.ttl))
        if received.type == TYPE_IPV6:
            return _snoop_ipv6(underlay, device, ipv6.parse(received.payload), now)
    except Malformed:
        pass
    return None


def _snoop_tunnel(
    underlay: Underlay, protocol: int, data: bytes, ends: tuple[int, int, int], rest: tuple[int, int]
) -> Datagram | None:
    """Return the tunnel datagram in a UDP or GRE packet for a local endpoint.

    `rest` is the type of service and the TTL.
    """
    if protocol not in (ipv4.UDP, GRE):
        return None
    remote, local, family = ends
    port, payload = (0, data) if protocol == GRE else udp.parse(data)[1:3]
    if port not in underlay.ports or not is_own(underlay, address_of(local, family)):
        return None
    return Datagram(remote, local, family, port, payload, *rest)


def _snoop_arp(underlay: Underlay, device: str, message: arp.Arp, now: float) -> bytes | None:
    sender = IPv4Address(message.spa)
    if message.sha and (message.op == arp.REPLY or message.spa == message.tpa):
        learn_neighbor(underlay, device, sender, message.sha, now)
    if message.op != arp.REQUEST or not is_own(underlay, IPv4Address(message.tpa), device):
        return None
    own = underlay.macs.get(device, 0)
    reply = arp.Arp(arp.REPLY, own, message.tpa, message.sha, message.spa)
    return ethernet.build(Ethernet(message.sha, own, TYPE_ARP, arp.build(reply)))


def _snoop_ipv6(underlay: Underlay, device: str, packet: ipv6.Ipv6, now: float) -> Datagram | bytes | None:
    if packet.proto in (ipv6.UDP, GRE):
        rest = (packet.traffic_class, packet.hops)
        return _snoop_tunnel(underlay, packet.proto, packet.payload, (packet.src, packet.dst, 6), rest)
    if packet.proto != ipv6.ICMPV6:
        return None
    message = icmp6.parse(packet.payload)
    if message.type not in (icmp6.NEIGHBOR_ADVERT, icmp6.NEIGHBOR_SOLICIT):
        return None
    solicitation = icmp6.parse_neighbor(message.payload)
    target = IPv6Address(solicitation.target)
    links = {kind: int.from_bytes(link[:6], "big") for kind, link in solicitation.options}
    if message.type == icmp6.NEIGHBOR_ADVERT:
        if links.get(icmp6.TARGET_LINK):
            learn_neighbor(underlay, device, target, links[icmp6.TARGET_LINK], now)
        return None
    asker = links.get(icmp6.SOURCE_LINK)
    if not asker or not is_own(underlay, target, device):
        return None
    own = underlay.macs.get(device, 0)
    advertisement = icmp6.build_neighbor(
        icmp6.Neighbor(solicitation.target, ((icmp6.TARGET_LINK, own.to_bytes(6, "big")),))
    )
    answer = icmp6.Icmp6(icmp6.NEIGHBOR_ADVERT, 0, icmp6.SOLICITED | icmp6.OVERRIDE, advertisement)
    return _icmp6_frame((own, asker), solicitation.target, packet.src, answer)


def _neighbor_request(own: int, local: Address, hop: Address) -> bytes:
    """Build an ARP request or neighbor solicitation for the next hop."""
    if hop.version == 4:
        request = arp.Arp(arp.REQUEST, own, int(local), 0, int(hop))
        return ethernet.build(Ethernet(BROADCAST, own, TYPE_ARP, arp.build(request)))
    low = int(hop) & 0xFFFFFF
    asked = icmp6.build_neighbor(icmp6.Neighbor(int(hop), ((icmp6.SOURCE_LINK, own.to_bytes(6, "big")),)))
    group = _SOLICITED_NODE | low
    return _icmp6_frame(
        (own, 0x3333FF000000 | low), int(local), group, icmp6.Icmp6(icmp6.NEIGHBOR_SOLICIT, 0, 0, asked)
    )


_SOLICITED_NODE = 0xFF02 << 112 | 0x1FF << 24


def _icmp6_frame(macs: tuple[int, int], source: int, destination: int, message: icmp6.Icmp6) -> bytes:
    packet = ipv6.Ipv6(source, destination, ipv6.ICMPV6, icmp6.build(message, source, destination), 255)
    return ethernet.build(Ethernet(macs[1], macs[0], TYPE_IPV6, ipv6.build(packet)))


def has_address(underlay: Underlay, device: str) -> bool:
    """Whether a device has any address."""
    return any(route.is_local and route.device == device for route in underlay.routes)


def is_own(underlay: Underlay, address: Address, device: str = "") -> bool:
    """Whether `address` is a local address: of `device` if given, else of any device."""
    return any(route.is_local and route.source == address and device in ("", route.device) for route in underlay.routes)


def address_of(number: int, family: int) -> Address:
    return IPv4Address(number) if family == 4 else IPv6Address(number)
