"""Models physical networks and tunnels, which carry packets between hosts and appear in no logical flow.

`ovn-controller` sends a packet for a port on another host through a tunnel, unless the port's switch has a localnet
port whose network is bridged on this host. In that case the packet leaves by the localnet port, and enters the ingress
pipeline again on the other hosts, with the localnet port as its input port. A packet that a logical flow sends to the
localnet port enters again in the same way, on all switches of the same *segment*: the same physical network and VLAN.
Packets that have just entered are on `ANY_HOST`, until a flow or a port ties them to a host.

    vm1 on host1 ── switch public ── localnet port ══ physical network ══ localnet port ── switch public ── vm2 on host2

Here `by_localnet` sends vm1's frame for vm2 to the localnet port. `distribute` finds vm2's MAC address among the
`attachments` of the segment, so the frame enters the switch public again, and reaches vm2 in a second pass.

A frame is followed back in only on the switches that may accept it. Otherwise each ARP request for the physical router
would visit the gateway routers of all hosts.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from operator import attrgetter
from typing import NamedTuple

from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.parties import on_segments
from pyovn.diagnostics.engine.reach.space import Box, divide, subtract, tidy
from pyovn.diagnostics.engine.reach.values import HOST, INPORT, Bits, cases, cut, within
from pyovn.diagnostics.engine.reach.walk import WalkContext
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.translations import external_macs
from pyovn.diagnostics.model.network.addresses import (
    MULTICAST_BIT,
    UNKNOWN_MAC,
    PortAddress,
    addresses_in,
    mac_in,
    text_of,
)
from pyovn.diagnostics.model.network.hosts import is_mapped
from pyovn.diagnostics.model.network.view import ANY_HOST, NO_HOST, PAIRED, ReadNetwork, segment_of
from pyovn.diagnostics.model.outside.segments import bridged, l2_segment
from pyovn.logical.hosts import best_type, needs_tunnel
from pyovn.logical.sets import Range, contains, merge
from pyovn.logical.vxlan import MAX_VXLAN_DATAPATH_KEY, VXLAN_FLOOD_KEY
from pyovn.packet import slot
from pyovn.packet.flow import ETH_ARP
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalOptions
from pyovn.schemas.sb_settings import PortOptions

_ADDRESS_COLUMNS = "logical_port datapath type mac options"


def host_pairs(packets: PacketSet, far: Bits) -> Iterator[tuple[int, int, list[Box]]]:
    """Split packets by their current host and their destination host."""
    for source, from_source in cases(packets.fields[HOST], packets.boxes):
        for destination, boxes in cases(far, from_source):
            yield source, destination, boxes


def by_localnet(
    network: ReadNetwork, packets: PacketSet, outport: Bits, far: Bits
) -> Iterator[tuple[LogicalPort, list[Box]]]:
    """The packets for a port on another host that do not take a tunnel, grouped by the localnet port through which they
    leave.
    """
    localnets = [] if far == ANY_HOST or packets.datapath.is_router else network.localnets(packets.datapath.uuid)
    if not localnets or packets.fields[HOST] == ANY_HOST or _always_tunnels(network):
        return
    leaving: dict[LogicalPort, list[Box]] = {}
    for one, other, boxes in host_pairs(packets, far):
        if one != other and min(one, other) > NO_HOST and (localnet := localnet_on(network, localnets, one)):
            leaving.setdefault(localnet, []).extend(boxes)
    tunnelled = _tunnelled_ports(network, packets.datapath.uuid)
    for localnet, boxes in leaving.items():
        yield localnet, tidy(within(outport, tunnelled, boxes)[1] if tunnelled else boxes)


def localnet_on(network: ReadNetwork, localnets: list[LogicalPort], host: int) -> LogicalPort | None:
    """The first of a switch's localnet ports whose physical network is bridged on `host`, or None."""
    return next((port for port in localnets if is_mapped(network, host, port)), None)


@remembered
def _always_tunnels(network: ReadNetwork) -> bool:
    return any(
        GlobalOptions.always_tunnel(row.options) for row in network.northbound.where(nb.NBGlobal, columns="options")
    )


@remembered
def _tunnelled_ports(network: ReadNetwork, switch: str) -> Sequence[Range]:
    """The ports of migrating VMs and of network functions, which are always reached through a tunnel."""
    rows = network.bindings(switch)
    names = (row.logical_port for row in rows if needs_tunnel(row, always_tunnel=False))
    return merge((number, number) for number in map(network.port_number, names))


def loses_inport(network: ReadNetwork, packets: PacketSet, far: Bits) -> list[Box]:
    """The packets that go to their host by VXLAN, which has no room for the input port."""
    if packets.fields[HOST] == ANY_HOST or not _has_vxlan(network):
        return []
    by_vxlan: list[Box] = []
    for source, destination, boxes in host_pairs(packets, far):
        if source != destination and is_vxlan(network, source, destination):
            by_vxlan += boxes
    return by_vxlan


def misdirected(network: ReadNetwork, packets: PacketSet, outport: Bits, by_vxlan: list[Box]) -> list[Box]:
    """The packets of `by_vxlan` whose datapath or output port has a tunnel key that VXLAN cannot carry."""
    if packets.datapath.key > MAX_VXLAN_DATAPATH_KEY:
        return by_vxlan
    return within(outport, _beyond_vxlan(network, packets.datapath.uuid), by_vxlan)[0]


@remembered
def _beyond_vxlan(network: ReadNetwork, datapath: str) -> Sequence[tuple[int, int]]:
    """The ports of a datapath whose tunnel keys VXLAN cannot carry."""
    names = (row.logical_port for row in network.bindings(datapath) if row.tunnel_key > VXLAN_FLOOD_KEY)
    return merge((number, number) for number in map(network.port_number, names))


@remembered
def _has_vxlan(network: ReadNetwork) -> bool:
    return bool(network.southbound.where(sb.Encap, "type", "vxlan"))


@remembered
def is_vxlan(network: ReadNetwork, near: int, far: int) -> bool:
    """Whether two hosts use VXLAN. They prefer Geneve if both support it."""
    one = network.chassis(near)
    other = network.chassis(far)
    return (
        one is not None
        and other is not None
        and best_type(network.tunnel_types(one), network.tunnel_types(other)) == "vxlan"
    )


class Attachment(NamedTuple):
    """A logical switch on a physical network and VLAN, with the addresses that its VMs and routers have there."""

    localnet: str
    """The name of its localnet port."""
    macs: Sequence[Range]
    ips: Mapping[bool, Sequence[Range]]
    """The IP addresses, keyed by whether they are IPv6."""
    has_routers: bool
    has_vms: bool


@remembered
def attachments(network: ReadNetwork, segment: tuple[str, int]) -> list[Attachment]:
    """The logical switches on `segment`, which is a physical network and a VLAN, and on the segments that are bridged
    to it.
    """
    localnets = sorted(network.southbound.where(sb.PortBinding, "type", "localnet"), key=attrgetter("logical_port"))
    network.southbound.note(sb.PortBinding, "logical_port", localnets)
    found = {
        row.logical_port: row.datapath
        for row in localnets
        if bridged(network, segment_of(row)) == bridged(network, segment)
    }
    # Read only the columns with addresses, because ovn-kubernetes has a switch on the segment for each host.
    rows = network.southbound.among(
        sb.PortBinding, "datapath", list(dict.fromkeys(found.values())), columns=_ADDRESS_COLUMNS
    )
    sides = {PortOptions.peer(row.options): row.datapath for row in rows if row.type in PAIRED}
    machines: dict[str, list[str]] = {switch: [] for switch in found.values()}
    peers: dict[str, list[tuple[PortAddress, ...]]] = {switch: [] for switch in found.values()}
    # Leave out `external` ports, because their machines are on the physical network rather than behind the switch.
    for row in rows:
        if row.type in ("", "virtual"):
            machines[row.datapath] += network.addresses(row)
    for row in network.southbound.among(sb.PortBinding, "logical_port", list(sides), columns="logical_port mac"):
        peers[sides[row.logical_port]].append(addresses_in(network.addresses(row)))
    return [
        _attachment(name, machines[switch], _routers(network, switch, peers[switch])) for name, switch in found.items()
    ]


def _routers(network: ReadNetwork, switch: str, peers: list[tuple[PortAddress, ...]]) -> list[PortAddress]:
    """The addresses of a switch's routers. `peers` has the addresses of each port that is linked to the switch."""
    # A peer without addresses may be a port of another switch, with routers behind it.
    return list(chain(*peers)) if all(peers) else [address for _, address in network.routers(switch)]


def _attachment(localnet: str, entries: list[str], routers: list[PortAddress]) -> Attachment:
    """`entries` are the `addresses` of the switch's VMs."""
    addresses = [*routers, *(address for entry in entries for address in addresses_in((entry,)))]
    macs = {address.mac for address in routers} | {mac_in((entry,)) for entry in entries}
    ips = {ipv6: merge([(each.ip, each.ip) for each in addresses if each.ipv6 == ipv6]) for ipv6 in (False, True)}
    return Attachment(localnet, merge([(mac, mac) for mac in macs - {UNKNOWN_MAC}]), ips, bool(routers), bool(entries))


def is_foreign(network: ReadNetwork, localnet: LogicalPort, mac: Bits) -> bool:
    """Whether a switch drops the frames for `mac` that enter by `localnet`: the address belongs to an external machine
    or only to other switches of the segment, and no port takes unknown addresses.
    """
    if not isinstance(mac, int) or _floods(network, localnet):
        return False
    owners = [each.localnet for each in attachments(network, network.segment(localnet)) if contains(each.macs, mac)]
    return localnet.name not in owners and (bool(owners) or mac == UNKNOWN_MAC)


@remembered
def _floods(network: ReadNetwork, localnet: LogicalPort) -> bool:
    return any("unknown" in port.addresses for port in network.ports(localnet.datapath) if port is not localnet)


@remembered
def vm_addresses(network: ReadNetwork, ipv6: bool) -> Sequence[Range]:
    """The IPv4 or IPv6 addresses of all VMs."""
    rows = network.southbound.where(sb.PortBinding, "type", "", columns="mac")
    return merge((each.ip, each.ip) for row in rows for each in addresses_in(row.mac) if each.ipv6 == ipv6)


@remembered
def _floating_macs(network: ReadNetwork) -> Sequence[Range]:
    return merge((mac, mac) for mac in external_macs(network))


class Distribution(NamedTuple):
    """The destinations of frames that have left by a localnet port."""

    inside: list[tuple[LogicalPort, list[Box]]]
    """The localnet ports by which frames enter OVN again, each with its frames."""
    outside: list[Box]
    """The frames that an external host may receive."""


def distribute(context: WalkContext, packets: PacketSet, localnet: LogicalPort) -> Distribution:
    """Split unicast frames by their destination MAC address, and ARP and ND requests by their target IP address."""
    network = context.network
    mac = packets.fields[slot.ETH_DST]
    is_request = cut(mac, MULTICAST_BIT, 1) == 1
    asked = packets.fields[slot.ND_TARGET] or packets.destination
    switches = attachments(network, network.segment(localnet))
    outside = packets.boxes
    # The frames that enter by each localnet port.
    entering: dict[str, list[Box]] = {}

    for switch in switches:
        if is_request:
            boxes, _ = within(asked, switch.ips[packets.ipv6], packets.boxes)
        else:
            boxes, _ = within(mac, switch.macs, packets.boxes)
        if boxes:
            entering[switch.localnet] = boxes
            outside = subtract(outside, boxes)

    # Also pass frames whose destination belongs to no known port to the switches with routers, because routers answer
    # for their NAT and load balancer addresses too.
    for_routers: list[Box] = []
    if outside and is_request and not _is_external_next_hop(network, asked, ipv6=packets.ipv6):
        for_routers = outside
    elif outside and not is_request and mac != UNKNOWN_MAC:
        for_routers, outside = within(mac, _floating_macs(network), outside)
    for switch in switches:
        if switch.has_routers and for_routers:
            entering[switch.localnet] = entering.get(switch.localnet, []) + for_routers

    # Also follow the remaining frames to the receiver's switch, because the receiver may have addresses that are in no
    # database.
    if outside:
        for port, boxes in _to_receivers_on_segment(context, packets, localnet, outside):
            earlier = entering.get(port.name, [])
            entering[port.name] = earlier + subtract(boxes, earlier)

    # A frame from an unbound port need not enter the sending switch again, which has already delivered it to all of its
    # own ports. The exception is a router whose gateway is bound, because it accepts the frame only on that host.
    skips_own_switch = packets.fields[HOST] == NO_HOST and not _has_bound_gateway(network, localnet.datapath)
    inside = []
    for name, boxes in entering.items():
        entry = network.port(name) if boxes else None
        if entry is None or (skips_own_switch and entry.datapath == localnet.datapath):
            continue
        # A physical router may forward a frame to any segment of its switch. Only the copy on the segment of the
        # receiver's host gets there.
        for port in network.localnets(entry.datapath):
            inside.append((port, boxes))
    return Distribution(inside, outside)


def _to_receivers_on_segment(
    context: WalkContext, packets: PacketSet, localnet: LogicalPort, boxes: list[Box]
) -> Iterator[tuple[LogicalPort, list[Box]]]:
    """Those of the `boxes` whose receiver is a VM on the segment of `localnet`, by the localnet port of its switch."""
    network = context.network
    for port, receivers in on_segments(network, context.receiver).items():
        if l2_segment(network, port) != l2_segment(network, localnet):
            continue
        direct = boxes
        if hops := next_hops(network, packets):
            # A frame for an external next hop is not for the receiver, unless the receiver is that next hop.
            direct, _ = within(packets.destination, merge((hop, hop) for hop in hops), boxes)
        for_receivers, _ = divide(direct, context.receiver.dimension, receivers)
        yield port, for_receivers


def next_hops(network: ReadNetwork, packets: PacketSet) -> set[int]:
    """The external IP addresses for which the sender of some packets has resolved their destination MAC address.

    Empty for ARP and ND.
    """
    mac = packets.fields[slot.ETH_DST]
    if packets.fields[slot.ETH_TYPE] == ETH_ARP or packets.fields[slot.ND_TARGET]:
        return set()
    if mac == UNKNOWN_MAC:
        # The address is that of the last machine that was assumed to answer.
        return {address for address, _ in packets.assumed[-1:] if isinstance(address, int)}
    inport = network.port_at(packets.fields[INPORT])
    router_port = network.peer(inport) if inport else None
    if router_port is None:
        return set()
    bindings = network.mac_bindings(router_port.name)
    return {ip for (ip, ipv6), learned in bindings.items() if learned == mac and ipv6 == packets.ipv6}


@remembered
def _has_bound_gateway(network: ReadNetwork, switch: str) -> bool:
    """Whether a router is attached to a switch by a distributed gateway port that is bound to a host."""
    names = (PortOptions.chassis_redirect_port(port.options) for port, _ in network.routers(switch))
    return any(network.host_of(gateway) > NO_HOST for name in names if name and (gateway := network.port(name)))


def _is_external_next_hop(network: ReadNetwork, address: Bits, *, ipv6: bool) -> bool:
    """Whether an address is the next hop of a route, and no router answers for it as a NAT address or VIP."""
    if not isinstance(address, int):
        return False
    northbound = network.northbound
    text = text_of(address, ipv6=ipv6)
    if not northbound.where(nb.LogicalRouterStaticRoute, "nexthop", text, columns=""):
        return False
    # Look for a VIP in the routers' address sets, which avoids reading all load balancers.
    is_translated = bool(northbound.where(nb.NAT, "external_ip", text, columns=""))
    return not is_translated and not network.southbound.where(sb.AddressSet, "addresses", text, columns="")
