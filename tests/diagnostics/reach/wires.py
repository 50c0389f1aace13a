"""Simulated VMs that are independent of the logical flows: they send real frames through the simulated hosts, answer
ARP, and record the frames that they receive.
"""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_address
from typing import NamedTuple

from pyovn.lab import Network
from pyovn.packet import arp, ethernet, icmp4, icmp6, ipv4, ipv6, slot, tcp, udp
from pyovn.packet.ethernet import Ethernet
from pyovn.packet.flow import ETH_ARP, ETH_IPV6, ICMP, ICMPV6, TCP, UDP, PacketFields, parse_flow
from tests.lab.networks import Machine, Plan, _solicitation


class Packet(NamedTuple):
    """An IP packet; the protocol of pings is ICMP in both families."""

    source: int
    target: int
    protocol: int
    source_port: int
    port: int
    is_reply: bool = False
    is_ack: bool = False
    """Whether it is a TCP segment without SYN."""

    def turned(self) -> Packet:
        return Packet(self.target, self.source, self.protocol, self.port, self.source_port, not self.is_reply)

    def frame(self, hop: int, mac: int) -> bytes:
        src = self.source
        dst = self.target
        protocol = self.protocol
        wide = self.source >> 32
        body = bytes(20)
        if protocol == TCP:
            numbers_and_flags = (2, 2, 0x10) if self.is_ack else (1, 2, 0x12) if self.is_reply else (1, 0, 0x02)
            body = tcp.build(tcp.Tcp(self.source_port, self.port, *numbers_and_flags, 1024), src, dst)
        elif protocol == UDP:
            body = udp.build(udp.Udp(self.source_port, self.port, b"hello"), src, dst)
        elif protocol == ICMP and wide:
            protocol = ICMPV6
            body = icmp6.build(icmp6.Icmp6(128 + self.is_reply, 0, 1), src, dst)
        elif protocol == ICMP:
            body = icmp4.build(icmp4.echo(0 if self.is_reply else 8, 1, 1, b"hello"))
        if wide:
            return ethernet.build(Ethernet(hop, mac, ETH_IPV6, ipv6.build(ipv6.Ipv6(src, dst, protocol, body))))
        return ethernet.build(Ethernet(hop, mac, ethernet.TYPE_IPV4, ipv4.build(ipv4.Ipv4(src, dst, protocol, body))))


def packet_in(flow: PacketFields, *, is_reply: bool) -> Packet | None:
    """The packet in a frame; None for ARP, errors, resets and the like."""
    ends = (
        (flow[slot.IPV6_SRC], flow[slot.IPV6_DST])
        if flow[slot.ETH_TYPE] == ETH_IPV6
        else (flow[slot.NW_SRC], flow[slot.NW_DST])
    )
    if flow[slot.ETH_TYPE] == ETH_ARP or flow[slot.TCP_FLAGS] & 4:
        return None
    if flow[slot.NW_PROTO] in (ICMP, ICMPV6):
        return (
            Packet(*ends, ICMP, 0, 0, flow[slot.TP_SRC] in (0, 129)) if flow[slot.TP_SRC] in (0, 8, 128, 129) else None
        )
    return Packet(*ends, flow[slot.NW_PROTO], flow[slot.TP_SRC], flow[slot.TP_DST], is_reply)


class Wires:
    """Sends and receives frames on behalf of the VMs of a planned network, in its lab."""

    def __init__(self, network: Network, plan: Plan) -> None:
        self.network = network
        self.plan = plan
        self.machines = {machine.name: machine for machine in plan.machines}
        self._heard: list[tuple[Machine, PacketFields]] = []
        for node in network.nodes.values():
            node.taps[:] = [self._tap]

    def _tap(self, device: str, data: bytes) -> None:
        if device in self.machines:
            self._heard.append((self.machines[device], parse_flow(data)))

    def _inject(self, machine: Machine, frame: bytes) -> None:
        self.network.nodes[machine.node].inject(machine.name, frame)

    def _on_link_as(self, machine: Machine) -> Machine:
        """The addresses with which a machine takes part in ARP and neighbor discovery."""
        return machine

    def _accepts(self, machine: Machine, flow: PacketFields) -> bool:
        return True

    def _send(self, sender: Machine, frame: bytes) -> list[tuple[Machine, PacketFields]]:
        """Send a frame, and return the frames that VMs then receive at their own MAC addresses. VMs answer ARP and ND
        requests meanwhile.
        """
        frames = [(sender, frame)]
        found = []
        while frames:
            for machine, each in frames:
                self._inject(machine, each)
            self.network.world.run(0.05)
            heard, self._heard = self._heard, []
            found += [(machine, flow) for machine, flow in heard if flow[slot.ETH_DST] == machine.mac]
            frames = [(machine, each) for machine, flow in heard for each in _answers(self._on_link_as(machine), flow)]
        return found

    def _mac_of(self, sender: Machine, address: int) -> int:
        if address >> 32:
            heard = [
                flow
                for machine, flow in self._send(sender, _solicitation(sender, self._on_link_as(sender), address))
                if machine is sender
            ]
            return next((flow[slot.ARP_THA] for flow in heard if flow[slot.TP_SRC] == 136), 0)
        request = Ethernet(
            ethernet.BROADCAST,
            sender.mac,
            ETH_ARP,
            arp.build(arp.Arp(1, sender.mac, self._on_link_as(sender).v4, 0, address)),
        )
        heard = [flow for machine, flow in self._send(sender, ethernet.build(request)) if machine is sender]
        return next((flow[slot.ARP_SHA] for flow in heard if flow[slot.NW_PROTO] == 2), 0)

    def _hops(self, sender: Machine, target: int) -> Iterator[int]:
        """The MAC address of the target if it is in the sender's subnet, else that of each router there."""
        is_near = target >> 64 == sender.v6 >> 64 if target >> 32 else target >> 8 == sender.v4 >> 8
        routers = [each[2 if target >> 32 else 1] for each in self.plan.gateways.get(sender.switch, ())]
        configured = [
            each for each in routers if any(f" {ip_address(each)}/" in command for command in self.plan.commands)
        ]
        return filter(None, (self._mac_of(sender, address) for address in ([target] if is_near else configured)))

    def carry(
        self, sender: Machine, packet: Packet, receiver: Machine | None, hop: int = 0
    ) -> tuple[Machine, Packet] | None:
        """Send a packet, and return the VM that receives it, with the packet as received.

        If `receiver` is given, other VMs are ignored.
        """
        for mac in [hop] if hop else self._hops(sender, packet.target):
            for machine, flow in self._send(sender, packet.frame(mac, sender.mac)):
                arrived = packet_in(flow, is_reply=packet.is_reply)
                if arrived and receiver in (None, machine) and self._accepts(machine, flow):
                    return machine, arrived
        return None

    def exchange(self, sender: Machine, packet: Packet, receiver: Machine | None, hop: int = 0) -> tuple[bool, bool]:
        """Whether the first packet of a new connection arrives, and whether it is answered.

        For TCP, one more segment must also pass in each direction.
        """
        for name, node in self.network.nodes.items():
            if node.vswitchd.running:
                self.network.must(name, "ovs-appctl dpctl/flush-conntrack")
        there = self.carry(sender, packet, receiver, hop)
        back = there if there is None or there[1].is_reply else self.carry(there[0], there[1].turned(), sender)
        is_answered = back == (sender, packet.turned())
        if is_answered and packet.protocol == TCP:
            is_answered = self.carry(sender, packet._replace(is_ack=True), receiver, hop) == there
            is_answered = is_answered and self.carry(there[0], there[1].turned()._replace(is_ack=True), sender) == back
        return there is not None, is_answered


def _answers(machine: Machine, flow: PacketFields) -> Iterator[bytes]:
    """The reply to a request for a machine's MAC address."""
    if flow[slot.ETH_TYPE] == ETH_ARP and (flow[slot.NW_PROTO], flow[slot.NW_DST]) == (1, machine.v4):
        reply = arp.build(arp.Arp(2, machine.mac, machine.v4, flow[slot.ARP_SHA], flow[slot.NW_SRC]))
        yield ethernet.build(Ethernet(flow[slot.ARP_SHA], machine.mac, ETH_ARP, reply))
    if flow[slot.ETH_TYPE] == ETH_IPV6 and (flow[slot.TP_SRC], flow[slot.ND_TARGET]) == (135, machine.v6):
        body = icmp6.build_neighbor(icmp6.Neighbor(machine.v6, ((2, machine.mac.to_bytes(6, "big")),)))
        message = icmp6.build(icmp6.Icmp6(136, 0, 0x60000000, body), machine.v6, flow[slot.IPV6_SRC])
        reply = ipv6.build(ipv6.Ipv6(machine.v6, flow[slot.IPV6_SRC], ICMPV6, message, hops=255))
        yield ethernet.build(Ethernet(flow[slot.ARP_SHA] or flow[slot.ETH_SRC], machine.mac, ETH_IPV6, reply))
