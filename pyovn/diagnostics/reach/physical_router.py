"""Models a physical router that forwards between the subnets of one logical switch, such as those of a provider network."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pyovn.diagnostics.network.addresses import UNKNOWN_MAC, PortAddress
from pyovn.diagnostics.network.memory import remembered
from pyovn.diagnostics.network.prefixes import subnets
from pyovn.diagnostics.network.view import ANY_HOST, ReadNetwork
from pyovn.diagnostics.outside.leases import leases
from pyovn.diagnostics.outside.routers import external_gateways
from pyovn.diagnostics.reach.neighbors import Resolution
from pyovn.diagnostics.reach.packets import PacketSet, entering
from pyovn.diagnostics.reach.physical import next_hops
from pyovn.diagnostics.reach.values import having, within
from pyovn.diagnostics.reach.walk import WalkContext
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.logical.sets import Range
from pyovn.packet import slot


def forwarded(context: WalkContext, packets: PacketSet, localnet: LogicalPort) -> Iterator[tuple[LogicalPort, PacketSet]]:
    """Of the packets that have left by a localnet port, those that the physical router sends back to the same switch. Each set has
    the MAC address of its receiver, and comes with the port by which it enters.
    """
    network, switch = context.network, localnet.datapath
    boxes = within(packets.destination, _subnets_of(network, switch, packets.ipv6), packets.boxes)[0]
    hops = next_hops(network, packets) if boxes else set()
    gateways = [each for each in external_gateways(network, switch) if each.ipv6 == packets.ipv6] if hops else []
    for gateway in gateways if any(each.ip in hops for each in gateways) else ():
        near, boxes = having(packets.destination, gateway.ip & gateway.mask, gateway.mask, boxes)
        # Forward a packet to each subnet only once, so that a routing loop ends.
        for entry in network.localnets(switch) if near and all(ip != gateway.ip for ip, _ in packets.assumed) else ():
            yield from ((entry, each) for each in _resolved(context, packets.copy(near), entry, gateway))


@remembered
def _subnets_of(network: ReadNetwork, switch: str, ipv6: bool) -> Sequence[Range]:
    """The subnets of a switch's routers and DHCP options."""
    return subnets([*(own for _, own in network.routers(switch)), *(each.subnet for each in leases(network, switch))], ipv6=ipv6).ranges()


def _resolved(context: WalkContext, packets: PacketSet, entry: LogicalPort, gateway: PortAddress) -> Iterator[PacketSet]:
    """The packets for which OVN or one of its VMs answers the physical router's ARP request, as that router sends them."""
    asker = entering(packets.datapath, context.network.port_number(entry.name), ANY_HOST, packets.boxes)
    asker.fields[slot.ETH_SRC], asker.fields[slot.ETH_TYPE], asker.hops = UNKNOWN_MAC, packets.fields[slot.ETH_TYPE], packets.hops + 1
    asker.fields[slot.IPV6_SRC if gateway.ipv6 else slot.NW_SRC] = gateway.ip
    for mac, boxes, assumed in Resolution(context, asker, packets.destination).found:
        if not assumed:
            again = packets.copy(boxes)
            again.fields[slot.ETH_SRC], again.fields[slot.ETH_DST] = UNKNOWN_MAC, mac
            again.assumed += ((gateway.ip, entry.name),)
            yield again
