"""The packets that a twin's machines exchange: the first ones of a connection, and those of ARP and
neighbor discovery.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.packet import arp, ethernet, icmp4, icmp6, ipv4, ipv6, slot, tcp, udp
from pyovn.packet.compose import NEIGHBOR6, compose
from pyovn.packet.flow import ETH_ARP, ETH_IPV4, ETH_IPV6, ICMP, ICMPV6, SCTP, TCP, UDP, empty_flow, parse_flow
from pyovn.packet.ipv6 import solicited_node
from pyovn.packet.malformed import Malformed

MARK = b"\xfe\x0cpyovn twin"
"""Each packet of the connection has these bytes, also inside a tunnel. They have the form of an experimental TCP
option.
"""
_SOLICITATION, _ADVERTISEMENT = NEIGHBOR6
_IPV6_MULTICAST_MAC = 0x3333_FF00_0000
_LOW_BITS = 0xFF_FFFF
_SEQUENCE_NUMBERS = ((1000, 0, tcp.SYN), (5000, 1001, tcp.SYN | tcp.ACK), (1001, 5001, tcp.ACK), (5001, 1001, tcp.ACK))
"""The sequence number, acknowledgment and flags of each step of a TCP connection."""


class Packet(NamedTuple):
    """A packet of the connection. A ping has the protocol ICMP in both families, and its identifier in both ports."""

    is_ipv6: bool
    source: int
    destination: int
    protocol: int
    source_port: int
    destination_port: int
    step: int = 0
    """0 for the request, 1 for the reply, and 2 and 3 for the next TCP segment in each direction."""

    def reply(self) -> Packet:
        return Packet(
            self.is_ipv6,
            self.destination,
            self.source,
            self.protocol,
            self.destination_port,
            self.source_port,
            self.step + 1,
        )

    def frame(self, source_mac: int, destination_mac: int) -> bytes:
        if self.is_ipv6:
            protocol = ICMPV6 if self.protocol == ICMP else self.protocol
            kind = ETH_IPV6
            data = ipv6.build(ipv6.Ipv6(self.source, self.destination, protocol, self._payload()))
        else:
            kind = ETH_IPV4
            data = ipv4.build(ipv4.Ipv4(self.source, self.destination, self.protocol, self._payload()))
        return ethernet.build(ethernet.Ethernet(destination_mac, source_mac, kind, data))

    def _payload(self) -> bytes:
        ports = (self.source_port, self.destination_port)
        addresses = (self.source, self.destination)
        if self.protocol == TCP:
            return tcp.build(tcp.Tcp(*ports, *_SEQUENCE_NUMBERS[self.step], window=0xFFFF, options=MARK), *addresses)
        if self.protocol == UDP:
            return udp.build(udp.Udp(*ports, MARK), *addresses)
        if self.protocol == SCTP:
            return b"".join(port.to_bytes(2) for port in ports) + bytes(8) + MARK
        if self.protocol != ICMP:
            return MARK
        # The identifier is the upper half of the header's second word, and the sequence number 0 its lower half.
        identifier = self.source_port << 16
        if self.is_ipv6:
            kind = icmp6.ECHO_REPLY if self.step else icmp6.ECHO_REQUEST
            return icmp6.build(icmp6.Icmp6(kind, 0, identifier, MARK), *addresses)
        kind = icmp4.ECHO_REPLY if self.step else icmp4.ECHO_REQUEST
        return icmp4.build(icmp4.Icmp4(kind, 0, identifier, MARK))


def packet_in(frame: bytes, like: Packet) -> Packet | None:
    """The packet in a frame, if it is the same step of the connection as `like`, with any addresses and ports."""
    try:
        header = ethernet.parse(frame)
        packet = ipv6.parse(header.payload) if like.is_ipv6 else ipv4.parse(header.payload)
    except Malformed:
        return None
    protocol = ICMPV6 if like.is_ipv6 and like.protocol == ICMP else like.protocol
    if MARK not in packet.payload or packet.proto != protocol:
        return None
    found = like._replace(source=packet.src, destination=packet.dst)
    if like.protocol == ICMP:
        identifier = int.from_bytes(packet.payload[4:6])
        is_same_type = packet.payload[0] == like._payload()[0]
        return found._replace(source_port=identifier, destination_port=identifier) if is_same_type else None
    if like.protocol in (TCP, UDP, SCTP):
        return found._replace(
            source_port=int.from_bytes(packet.payload[:2]), destination_port=int.from_bytes(packet.payload[2:4])
        )
    return found


class Neighbor(NamedTuple):
    """A message of ARP or neighbor discovery. Its sender has the addresses `mac` and `ip`."""

    is_ipv6: bool
    is_request: bool
    mac: int
    ip: int
    other_ip: int
    """The address that a request asks for, or that of the machine to which a reply goes."""

    def frame(self, destination_mac: int = ethernet.BROADCAST) -> bytes:
        flow = empty_flow()
        flow[slot.ETH_SRC] = self.mac
        flow[slot.ETH_DST] = destination_mac
        if not self.is_ipv6:
            flow[slot.ETH_TYPE] = ETH_ARP
            flow[slot.NW_PROTO] = arp.REQUEST if self.is_request else arp.REPLY
            flow[slot.ARP_SHA], flow[slot.NW_SRC], flow[slot.NW_DST] = self.mac, self.ip, self.other_ip
            flow[slot.ARP_THA] = 0 if self.is_request else destination_mac
            return compose(flow)
        flow[slot.ETH_TYPE] = ETH_IPV6
        flow[slot.NW_PROTO] = ICMPV6
        flow[slot.NW_TTL] = 255
        flow[slot.IPV6_SRC] = self.ip
        if self.is_request:
            group = self.other_ip & _LOW_BITS
            flow[slot.ETH_DST] = _IPV6_MULTICAST_MAC | group
            flow[slot.IPV6_DST] = solicited_node(group)
            flow[slot.TP_SRC], flow[slot.ND_TARGET], flow[slot.ARP_SHA] = _SOLICITATION, self.other_ip, self.mac
        else:
            flow[slot.TP_SRC], flow[slot.ND_TARGET], flow[slot.ARP_THA] = _ADVERTISEMENT, self.ip, self.mac
            flow[slot.IPV6_DST] = self.other_ip
        return compose(flow)


def neighbor_in(frame: bytes) -> Neighbor | None:
    flow = parse_flow(frame)
    if flow[slot.ETH_TYPE] == ETH_ARP:
        return Neighbor(
            False, flow[slot.NW_PROTO] == arp.REQUEST, flow[slot.ARP_SHA], flow[slot.NW_SRC], flow[slot.NW_DST]
        )
    if flow[slot.ETH_TYPE] != ETH_IPV6 or flow[slot.NW_PROTO] != ICMPV6 or flow[slot.TP_SRC] not in NEIGHBOR6:
        return None
    if flow[slot.TP_SRC] == _SOLICITATION:
        return Neighbor(True, True, flow[slot.ARP_SHA] or flow[slot.ETH_SRC], flow[slot.IPV6_SRC], flow[slot.ND_TARGET])
    return Neighbor(True, False, flow[slot.ARP_THA] or flow[slot.ETH_SRC], flow[slot.ND_TARGET], flow[slot.IPV6_DST])
