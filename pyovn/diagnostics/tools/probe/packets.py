"""The kinds of probes. Each builds its frame, and recognises itself and its reply.

A probe carries a mark of 16 bits in a field that NAT keeps and that the reply repeats. The mark finds it anywhere on
its path, also on another host. Only the sender's addresses and source port identify the reply that counts.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

from pyovn.diagnostics.model.network.addresses import PortAddress, text_of
from pyovn.diagnostics.tools.probe.headers import ARP, Headers, quoted
from pyovn.packet import arp, dhcp4, dns, ethernet, icmp4, icmp6, ipv4, ipv6, tcp, udp
from pyovn.packet.address import format_ipv4, link_local
from pyovn.packet.checksum import checksum, pseudo_header
from pyovn.packet.flow import ETH_ARP, ETH_IPV4, ETH_IPV6, ICMP, ICMPV6, TCP, UDP
from pyovn.packet.malformed import Malformed

SIGNATURE = b"pyovn probe "
NAME_SERVERS = 2
"""The DNS record type NS."""
_DONT_FRAGMENT = 0x4000
_MSS_OPTION = 2
_SOLICITED_NODE = 0xFF0200000000000000000001FF << 24
_SOLICITED_MAC = 0x3333FF << 24
_ERRORS = {
    (False, icmp4.UNREACHABLE): {
        0: "network unreachable",
        1: "host unreachable",
        2: "protocol unreachable",
        3: "port unreachable",
    },
    (True, icmp6.UNREACHABLE): {0: "no route", 3: "address unreachable", 4: "port unreachable"},
    (False, icmp4.TIME_EXCEEDED): {0: "time exceeded"},
    (True, icmp6.TIME_EXCEEDED): {0: "time exceeded"},
}
"""The names of the codes of ICMP errors, by whether they are IPv6 and by their type. The other codes are those of
filters.
"""
_DNS_ERRORS = {1: "FORMERR", 2: "SERVFAIL", 3: "NXDOMAIN", 4: "NOTIMP", 5: "REFUSED"}


class ReplyKind(Enum):
    ANSWER = "the reply that the probe asks for"
    RESET = "a TCP reset"
    TOO_BIG = "an ICMP error with the MTU of the path"
    ERROR = "any other ICMP error"
    DAMAGED = "an answer with a wrong checksum"


class Reply(NamedTuple):
    kind: ReplyKind
    text: str
    mtu: int = 0
    """The MTU that an ICMP error or a TCP option names."""
    mac: int = 0
    """The MAC address in a neighbor's reply."""
    addresses: tuple[str, ...] = ()
    """The addresses in a DNS or DHCP reply."""
    error: str = ""
    """The response code of a DNS reply that has one."""


@dataclass(frozen=True)
class Probe(ABC):
    source: PortAddress
    target: PortAddress
    """The destination, with the MAC address of the next hop."""
    mark: int = 0
    port: int = 0
    """The source port, or the identifier of a ping."""
    size: int = 0
    """The length of the IP packet; 0 for a small one."""

    subject = "the probe"
    """Its name in the sentences about a loss."""

    @property
    @abstractmethod
    def title(self) -> str: ...

    @abstractmethod
    def frame(self) -> bytes: ...

    @abstractmethod
    def is_request(self, packet: Headers) -> bool:
        """Whether a packet is this probe, after any NAT."""

    @abstractmethod
    def is_reply(self, packet: Headers) -> bool:
        """Whether a packet answers this probe, after any NAT."""

    @abstractmethod
    def reply_in(self, packet: Headers) -> Reply | None:
        """The reply, if the sender would accept this packet as one."""

    @property
    def marks(self) -> tuple[int, ...]:
        """Values of 16 bits, of which the probe, its reply and an error about it each have one."""
        return (self.mark,)

    @property
    def ip_header(self) -> int:
        return 40 if self.source.ipv6 else 20

    def _ip_frame(self, protocol: int, body: bytes, hops: int = 64) -> bytes:
        source = self.source
        target = self.target
        if source.ipv6:
            packet = ipv6.build(ipv6.Ipv6(source.ip, target.ip, protocol, body, hops))
            return ethernet.build(ethernet.Ethernet(target.mac, source.mac, ETH_IPV6, packet))
        packet = ipv4.build(ipv4.Ipv4(source.ip, target.ip, protocol, body, hops, fragment=_DONT_FRAGMENT))
        return ethernet.build(ethernet.Ethernet(target.mac, source.mac, ETH_IPV4, packet))

    def _udp_frame(self, source_port: int, port: int, payload: bytes) -> bytes:
        return self._ip_frame(UDP, udp.build(udp.Udp(source_port, port, payload), self.source.ip, self.target.ip))

    def _is_to_sender(self, packet: Headers) -> bool:
        return packet.destination == self.source.ip and packet.destination_mac == self.source.mac

    def _is_from_target(self, packet: Headers) -> bool:
        return self._is_to_sender(packet) and packet.source == self.target.ip and self.is_reply(packet)

    def _error_in(self, packet: Headers, protocol: int, port_offset: int) -> Reply | None:
        """The ICMP error about this probe, whose L4 header has the source port at an offset."""
        error = icmp_error_in(packet) if self._is_to_sender(packet) else None
        original = quoted(packet) if error else None
        if original is None or original.protocol != protocol or original.number(port_offset) != self.port:
            return None
        return error


def icmp_error_in(packet: Headers) -> Reply | None:
    """The ICMP error that a packet is, whichever packet it quotes."""
    if packet.protocol != ICMP:
        return None
    kind = packet.icmp_type
    code = packet.icmp_code
    sender = text_of(packet.source, ipv6=packet.ipv6)
    is_too_big = kind == icmp6.TOO_BIG if packet.ipv6 else (kind, code) == (icmp4.UNREACHABLE, 4)
    if is_too_big:
        mtu = packet.number(6)
        return Reply(ReplyKind.TOO_BIG, f"an ICMP error from {sender}: the MTU is {mtu}", mtu)
    if (packet.ipv6, kind) not in _ERRORS:
        return None
    reason = _ERRORS[packet.ipv6, kind].get(code, "prohibited")
    return Reply(ReplyKind.ERROR, f"an ICMP error from {sender}: {reason}")


def anonymous(mac: int, *, ipv6: bool) -> PortAddress:
    """The source of a `NeighborQuery` that claims no address.

    An ARP request from 0.0.0.0 changes no neighbor's cache (RFC 5227). A solicitation from :: would be answered to all
    nodes.
    """
    return PortAddress(link_local(mac) if ipv6 else 0, ipv6, -1, mac)


def has_wrong_checksum(packet: Headers) -> bool:
    """Whether a TCP segment or UDP datagram is damaged."""
    if packet.protocol not in (TCP, UDP) or (packet.protocol == UDP and not packet.number(6)):
        return False
    if packet.protocol == UDP and packet.number(4) != len(packet.body):
        # This is the first of several fragments.
        return False
    return bool(
        checksum(packet.body, pseudo_header(packet.source, packet.destination, packet.protocol, len(packet.body)))
    )


@dataclass(frozen=True)
class Ping(Probe):
    """An ICMP echo request. Its sequence number is the mark."""

    serial: int = 0
    """Tells apart pings that must belong to one tracked connection."""

    @property
    def title(self) -> str:
        return f"a ping of {self.size} bytes" if self.size else "a ping"

    @property
    def _start(self) -> bytes:
        return SIGNATURE + self.serial.to_bytes(2)

    def frame(self) -> bytes:
        payload = self._start.ljust(self.size - self.ip_header - 8, b"\0")
        numbers = self.port << 16 | self.mark
        if self.source.ipv6:
            message = icmp6.Icmp6(icmp6.ECHO_REQUEST, 0, numbers, payload)
            return self._ip_frame(ICMPV6, icmp6.build(message, self.source.ip, self.target.ip))
        return self._ip_frame(ICMP, icmp4.build(icmp4.Icmp4(icmp4.ECHO_REQUEST, 0, numbers, payload)))

    def _is_echo(self, packet: Headers, kind: int) -> bool:
        if packet.protocol != ICMP or packet.icmp_type != kind:
            return False
        return packet.number(6) == self.mark and packet.body[8:].startswith(self._start)

    def is_request(self, packet: Headers) -> bool:
        return self._is_echo(packet, icmp6.ECHO_REQUEST if packet.ipv6 else icmp4.ECHO_REQUEST)

    def is_reply(self, packet: Headers) -> bool:
        return self._is_echo(packet, icmp6.ECHO_REPLY if packet.ipv6 else icmp4.ECHO_REPLY)

    def reply_in(self, packet: Headers) -> Reply | None:
        if self._is_from_target(packet) and packet.number(4) == self.port:
            return Reply(ReplyKind.ANSWER, "its reply")
        return self._error_in(packet, ICMP, 4)


@dataclass(frozen=True)
class Syn(Probe):
    """The first segment of a TCP connection, whose sequence number begins with the mark.

    A large one is padded with data, which the receiver discards because the connection is never completed.
    """

    service: int = 0
    mtu: int = 1500
    """The sender's MTU, for the option MSS."""

    @property
    def title(self) -> str:
        return f"a TCP SYN of {self.size} bytes" if self.size else "a TCP SYN"

    @property
    def _sequence(self) -> int:
        return self.mark << 16 | 1

    @property
    def _padding(self) -> int:
        return max(0, self.size - self.ip_header - 24)

    def frame(self) -> bytes:
        option = bytes((_MSS_OPTION, 4)) + (self.mtu - self.ip_header - 20).to_bytes(2)
        return self._segment(
            tcp.Tcp(self.port, self.service, self._sequence, 0, tcp.SYN, 0xFFFF, bytes(self._padding), option)
        )

    def reset(self) -> bytes:
        """The frame that makes the receiver forget the half-open connection."""
        return self._segment(tcp.Tcp(self.port, self.service, self._sequence + 1, 0, tcp.RST, 0))

    def _segment(self, segment: tcp.Tcp) -> bytes:
        return self._ip_frame(TCP, tcp.build(segment, self.source.ip, self.target.ip))

    def is_request(self, packet: Headers) -> bool:
        return packet.protocol == TCP and packet.tcp_sequence == self._sequence and packet.tcp_flags == tcp.SYN

    def is_reply(self, packet: Headers) -> bool:
        if packet.protocol != TCP or not packet.tcp_flags & (tcp.SYN | tcp.RST):
            return False
        return packet.tcp_acknowledgment in (self._sequence + 1, self._sequence + 1 + self._padding)

    def reply_in(self, packet: Headers) -> Reply | None:
        if not self._is_from_target(packet) or (packet.source_port, packet.destination_port) != (
            self.service,
            self.port,
        ):
            return self._error_in(packet, TCP, 0)
        if packet.tcp_flags & tcp.RST:
            return Reply(ReplyKind.RESET, "a reset")
        return Reply(ReplyKind.ANSWER, "a SYN-ACK", mtu_in(packet))


def mtu_in(syn: Headers) -> int:
    """The size of the largest packets that the sender of a SYN or SYN-ACK accepts; 0 if it does not say."""
    mss = _mss_in(syn.body[20 : syn.tcp_header_bytes])
    return mss and mss + (60 if syn.ipv6 else 40)


def _mss_in(options: bytes) -> int:
    while len(options) >= 4 and options[0]:
        if options[0] == _MSS_OPTION:
            return int.from_bytes(options[2:4])
        length = 1 if options[0] == 1 else max(2, options[1])
        options = options[length:]
    return 0


@dataclass(frozen=True)
class DnsQuery(Probe):
    """A query whose identifier is the mark. By default it asks for the name servers of the root."""

    name: str = ""
    record_type: int = NAME_SERVERS

    @property
    def title(self) -> str:
        return f"a DNS query for {self.name}" if self.name else "a DNS query"

    @property
    def marks(self) -> tuple[int, ...]:
        # An ICMP error may quote only the UDP header.
        return self.mark, self.port

    def frame(self) -> bytes:
        query = dns.Dns(self.mark, dns.RECURSION_DESIRED, self.name, self.record_type)
        return self._udp_frame(self.port, dns.PORT, dns.build(query))

    def _is_message(self, packet: Headers, *, is_response: bool) -> bool:
        if (
            packet.protocol != UDP
            or packet.number(8) != self.mark
            or bool(packet.number(10) & dns.RESPONSE) != is_response
        ):
            return False
        # A server that refuses a query may leave the question out.
        return not packet.number(12) or packet.body[20:].lower().startswith(dns.encode_name(self.name))

    def is_request(self, packet: Headers) -> bool:
        return self._is_message(packet, is_response=False)

    def is_reply(self, packet: Headers) -> bool:
        return self._is_message(packet, is_response=True)

    def reply_in(self, packet: Headers) -> Reply | None:
        if not self._is_from_target(packet) or (packet.source_port, packet.destination_port) != (dns.PORT, self.port):
            return self._error_in(packet, UDP, 0)
        if code := packet.number(10) & 15:
            error = _DNS_ERRORS.get(code, f"the error {code}")
            return Reply(ReplyKind.ANSWER, f"the reply {error}", error=error)
        try:
            records = dns.parse_reply(packet.body[8:]).answers
        except Malformed:
            records = ()
        found = (record for record in records if record.type in (dns.A, dns.AAAA))
        addresses = tuple(text_of(int.from_bytes(record.data), ipv6=record.type == dns.AAAA) for record in found)
        return Reply(ReplyKind.ANSWER, "its reply", addresses=addresses)


@dataclass(frozen=True)
class DhcpDiscover(Probe):
    """The first message of a DHCPv4 client. A lease would change only with the request that follows an offer."""

    @property
    def title(self) -> str:
        return "a DHCP discovery"

    @property
    def _transaction(self) -> int:
        return self.mark << 16 | self.port

    def frame(self) -> bytes:
        options = {dhcp4.MESSAGE_TYPE: bytes([dhcp4.DISCOVER]), dhcp4.PARAMETERS: bytes([dhcp4.NETMASK, dhcp4.ROUTER])}
        message = dhcp4.build(dhcp4.Dhcp4(dhcp4.BOOT_REQUEST, self._transaction, self.source.mac, options))
        return self._udp_frame(dhcp4.CLIENT_PORT, dhcp4.SERVER_PORT, message.ljust(300, b"\0"))

    def _is_message(self, packet: Headers, operation: int) -> bool:
        return packet.protocol == UDP and packet.number(8, 1) == operation and packet.number(12, 4) == self._transaction

    def is_request(self, packet: Headers) -> bool:
        return self._is_message(packet, dhcp4.BOOT_REQUEST)

    def is_reply(self, packet: Headers) -> bool:
        return self._is_message(packet, dhcp4.BOOT_REPLY)

    def reply_in(self, packet: Headers) -> Reply | None:
        if not self.is_reply(packet) or packet.number(24, 4) <= 0:
            return None
        address = format_ipv4(packet.number(24, 4))
        return Reply(ReplyKind.ANSWER, f"an offer of {address}", addresses=(address,))


@dataclass(frozen=True)
class DhcpSolicit(Probe):
    """The first message of a DHCPv6 client. It lacks the option Rapid Commit, so no lease changes."""

    SOLICIT = 1
    ADVERTISE = 2
    CLIENT_ID = 1
    ASSOCIATION = 3
    ADDRESS = 5
    ELAPSED = 8

    @property
    def title(self) -> str:
        return "a DHCPv6 solicitation"

    def _header(self, kind: int) -> bytes:
        return bytes((kind, self.port & 0xFF)) + self.mark.to_bytes(2)

    def frame(self) -> bytes:
        link_layer_id = b"\0\3\0\1" + self.source.mac.to_bytes(6)
        options = {self.CLIENT_ID: link_layer_id, self.ELAPSED: bytes(2), self.ASSOCIATION: b"\0\0\0\1" + bytes(8)}
        encoded = b"".join(code.to_bytes(2) + len(value).to_bytes(2) + value for code, value in options.items())
        return self._udp_frame(546, 547, self._header(self.SOLICIT) + encoded)

    def is_request(self, packet: Headers) -> bool:
        return packet.protocol == UDP and packet.body[8:12] == self._header(self.SOLICIT)

    def is_reply(self, packet: Headers) -> bool:
        return packet.protocol == UDP and packet.body[8:12] == self._header(self.ADVERTISE)

    def reply_in(self, packet: Headers) -> Reply | None:
        if not self.is_reply(packet):
            return None
        association = _dhcp6_option(packet.body[12:], self.ASSOCIATION)
        offered = _dhcp6_option(association[12:], self.ADDRESS)[:16]
        if len(offered) < 16:
            return None
        address = text_of(int.from_bytes(offered), ipv6=True)
        return Reply(ReplyKind.ANSWER, f"an offer of {address}", addresses=(address,))


def _dhcp6_option(options: bytes, code: int) -> bytes:
    while len(options) >= 4:
        end = 4 + int.from_bytes(options[2:4])
        if int.from_bytes(options[:2]) == code:
            return options[4:end]
        options = options[end:]
    return b""


@dataclass(frozen=True)
class NeighborQuery(Probe):
    """An ARP request or a neighbor solicitation. It has no mark, because captures always include these protocols."""

    @property
    def title(self) -> str:
        return "a neighbor solicitation" if self.target.ipv6 else "an ARP request"

    @property
    def marks(self) -> tuple[int, ...]:
        return ()

    def frame(self) -> bytes:
        source = self.source
        wanted = self.target.ip
        if not source.ipv6:
            request = arp.build(arp.Arp(arp.REQUEST, source.mac, source.ip, 0, wanted))
            return ethernet.build(ethernet.Ethernet(ethernet.BROADCAST, source.mac, ETH_ARP, request))
        low = wanted & 0xFFFFFF
        asked = icmp6.build_neighbor(icmp6.Neighbor(wanted, ((icmp6.SOURCE_LINK, source.mac.to_bytes(6)),)))
        message = icmp6.build(icmp6.Icmp6(icmp6.NEIGHBOR_SOLICIT, 0, 0, asked), source.ip, _SOLICITED_NODE | low)
        packet = ipv6.build(ipv6.Ipv6(source.ip, _SOLICITED_NODE | low, ICMPV6, message, hops=255))
        return ethernet.build(ethernet.Ethernet(_SOLICITED_MAC | low, source.mac, ETH_IPV6, packet))

    def _is_discovery(self, packet: Headers, kind: int) -> bool:
        return (
            packet.ipv6
            and packet.protocol == ICMP
            and packet.icmp_type == kind
            and packet.neighbor_target == self.target.ip
        )

    def is_request(self, packet: Headers) -> bool:
        if packet.source != self.source.ip:
            return False
        if packet.protocol == ARP:
            return packet.number(6) == arp.REQUEST and packet.destination == self.target.ip
        return self._is_discovery(packet, icmp6.NEIGHBOR_SOLICIT)

    def is_reply(self, packet: Headers) -> bool:
        if packet.destination != self.source.ip:
            return False
        if packet.protocol == ARP:
            return packet.number(6) == arp.REPLY and packet.source == self.target.ip
        return self._is_discovery(packet, icmp6.NEIGHBOR_ADVERT)

    def reply_in(self, packet: Headers) -> Reply | None:
        if not self.is_reply(packet) or packet.destination_mac not in (self.source.mac, ethernet.BROADCAST):
            return None
        mac = packet.source_mac
        if packet.protocol == ARP:
            mac = packet.number(8, 6)
        elif packet.number(24, 1) == icmp6.TARGET_LINK:
            mac = packet.number(26, 6)
        return Reply(ReplyKind.ANSWER, "its reply", mac=mac)
