"""The network stack of one device, as a state machine: Ethernet, ARP, IPv4, IPv6, ICMP, UDP and TCP."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address
from typing import Any

from pyovn.core.machine import NEVER
from pyovn.lab.capture import Seen, Tap
from pyovn.lab.guest import discovery, errors
from pyovn.lab.guest.autoconf import Autoconf
from pyovn.lab.guest.connections import Connections
from pyovn.lab.guest.echo import REPLY, REQUEST, Answer, Ping
from pyovn.lab.guest.errors import Failure
from pyovn.lab.guest.fragments import Fragments
from pyovn.lab.guest.leases import Leases
from pyovn.lab.guest.neighbors import Neighbors, Question
from pyovn.lab.guest.packets import HEADER, ICMP, ICMP6, SMALLEST_MTU, Address, Packet, build, is_bound, parse, verify
from pyovn.lab.guest.routing import Routing, Way, link_local
from pyovn.lab.guest.tcp import Ends
from pyovn.lab.guest.udp import Datagram, Socket, Sockets
from pyovn.packet import dhcp4, ethernet, icmp4, icmp6, tcp, udp
from pyovn.packet.ethernet import Ethernet
from pyovn.packet.malformed import Malformed

ETHERTYPES = {4: ethernet.TYPE_IPV4, 6: ethernet.TYPE_IPV6}
PATH_S = 600.0
"""How long the MTU of a path is remembered (RFC 1191, 6.3)."""


class Stack:
    """A network stack without I/O: `receive` takes frames in, and `take` returns the frames to send."""

    def __init__(self, name: str, mac: int) -> None:
        self.name = name
        self.mac = mac
        self.mtu = 1500
        self.up = False
        self.routing = Routing()
        self.neighbors = Neighbors()
        self.autoconf = Autoconf()
        self.leases = Leases(self.routing)
        self.tcp = Connections()
        self.udp = Sockets()
        self.pings: dict[int, Ping] = {}
        """Runs of ping by ICMP identifier."""
        self.paths: dict[Address, tuple[int, float]] = {}
        """The path MTUs that are below the device's, each with its expiry time."""
        self.send_elsewhere: Callable[[Packet], bool] = lambda packet: False
        """A hook that sends a packet through another device of the namespace if that device has a better route. It
        returns whether it did.
        """
        self.pass_on: Callable[[Packet], None] = lambda packet: None
        """Called with packets for addresses that this device does not have."""
        self.loopback_taps: list[Tap] = []
        """The captures of packets that the guest sends to itself."""
        self._fragments = Fragments()
        self._ident = 0
        self._frames: list[bytes] = []
        self._own: deque[Packet] = deque()
        """Packets from this guest to itself."""

    def set_up(self, up: bool, now: float) -> None:
        """Set the device up or down. As in Linux, setting it down removes its routes and IPv6 addresses."""
        if up == self.up:
            return
        self.up = up
        if up:
            self.routing.assign(link_local(self.mac))
            self.autoconf.start(now)
        else:
            self.autoconf.stop()
            self.neighbors = Neighbors()
            self.routing.added.clear()
            for interface in [interface for interface in self.routing.addresses if interface.version == 6]:
                self.routing.withdraw(interface)

    def set_mac(self, mac: int) -> None:
        """Change the MAC address, and the link-local address derived from it."""
        was_up = self.up
        old = link_local(self.mac)
        self.mac = mac
        if was_up and old in self.routing.addresses:
            self.routing.withdraw(old)
            self.routing.assign(link_local(mac))

    # The `Machine` interface

    def receive(self, port: Any, data: bytes, now: float) -> None:
        """Receive a frame. Malformed frames, frames for other MAC addresses and frames with a VLAN ID are ignored."""
        if not self.up:
            return
        try:
            frame = ethernet.parse(data)
            if (frame.dst != self.mac and not frame.dst >> 40 & 1) or (frame.vlan or 0) & 0xFFF:
                return
            if frame.type == ethernet.TYPE_ARP:
                self._receive_neighbor(discovery.parse_arp(frame.payload), now)
            elif frame.type in (ethernet.TYPE_IPV4, ethernet.TYPE_IPV6):
                self._receive(parse(frame.type, frame.payload), now)
        except Malformed:
            return
        self._settle(now)

    def tick(self, now: float) -> None:
        """Send the packets whose timers have expired."""
        for packet in self.neighbors.tick(now):
            way = self.way(packet.dst)
            if way is not None:
                self._failed(errors.local(packet, way.source, errors.HOST_UNREACHABLE), now)
        self.routing.expire(now)
        if self.up and now >= self.autoconf.due:
            solicitation = self.autoconf.tick(now, self.mac, link_local(self.mac).ip)
            if solicitation is not None:
                self.send(solicitation, now)
        for packet in self.leases.tick(now):
            self.send(packet, now)
        for ident, ping in self.pings.items():
            self._continue_ping(ident, ping, now)
        self.tcp.tick(now)
        self._settle(now)

    def due(self) -> float:
        """When `tick` is needed next."""
        pings = min((ping.due() for ping in self.pings.values()), default=NEVER)
        parts = (self.neighbors, self.routing, self.leases, self.tcp)
        return min(pings, self.autoconf.due, *(part.due() for part in parts))

    def take(self) -> list[bytes]:
        """The frames to send."""
        frames, self._frames = self._frames, []
        return frames if self.up else []

    def way(self, destination: Address) -> Way | None:
        """The route to a destination; None if there is none."""
        return self.routing.way(destination)

    def source(self, destination: Address) -> Address | None:
        """The address to send from; None without a route."""
        if destination.is_loopback or self.routing.is_own(destination):
            return destination
        way = self.way(destination)
        return way.source if way is not None else None

    def path_mtu(self, destination: Address, now: float) -> int:
        """The known path MTU to a destination."""
        mtu, until = self.paths.get(destination, (self.mtu, NEVER))
        advised = self.autoconf.mtu if destination.version == 6 else self.leases.mtu
        return min(self.mtu, mtu if now < until else self.mtu, advised or self.mtu)

    def send(self, packet: Packet, now: float) -> None:
        """Send a packet to its next hop, after resolving its MAC address; without a route it is dropped."""
        if packet.dst.is_loopback or self.routing.is_own(packet.dst):
            self._own.append(packet)
            for tap in tuple(self.loopback_taps):
                tap(Seen(now, ethernet.build(Ethernet(0, 0, ETHERTYPES[packet.dst.version], _bytes(packet))), True))
        elif self.routing.is_broadcast(packet.dst):
            self._transmit(ethernet.BROADCAST, packet, now)
        elif packet.dst.is_multicast:
            self._transmit(discovery.group_mac(packet.dst), packet, now)
        elif not self.send_elsewhere(packet) and (way := self.routing.way(packet.dst, source=packet.src)) is not None:
            mac = self.neighbors.resolve(way.hop, packet, now)
            if mac is not None:
                self._transmit(mac, packet, now)
            self._ask(now)

    def forward(self, packet: Packet, mtu: int, now: float) -> None:
        """Forward a received packet, or send an ICMP error; `mtu` is that of the next link, 0 without a route."""
        too_big = packet.whole and len(packet.payload) + HEADER[packet.dst.version] > mtu
        if packet.ttl <= 1:
            kind = errors.EXPIRED
        elif not mtu:
            kind = errors.NET_UNREACHABLE
        elif too_big:
            kind = errors.TOO_BIG
        else:
            self.send(packet._replace(ttl=packet.ttl - 1), now)
            return

        own = self.source(packet.src)
        if own is not None and not errors.is_error(packet):
            reported_mtu = mtu if kind is errors.TOO_BIG else 0
            self.send(errors.answer(packet._replace(dst=own), _bytes(packet), kind, reported_mtu), now)

    def send_udp(self, socket: Socket, to: tuple[Address, int], payload: bytes, now: float, *, ttl: int = 64) -> None:
        """Send a datagram from a socket; without a route it is dropped."""
        source = socket.address if socket.address and not socket.address.is_unspecified else self.source(to[0])
        if source is not None:
            data = udp.build(udp.Udp(socket.port, to[1], payload), int(source), int(to[0]))
            self.send(Packet(source, to[0], udp.PROTOCOL, data, ttl), now)

    def _transmit(self, mac: int, packet: Packet, now: float) -> None:
        self._ident += 1
        kind = ETHERTYPES[packet.dst.version]
        for data in build(packet._replace(ident=self._ident), self.path_mtu(packet.dst, now)):
            self._frames.append(ethernet.build(Ethernet(mac, self.mac, kind, data)))

    def _ask(self, now: float) -> None:
        """Send the pending ARP and ND requests."""
        for question in self.neighbors.take():
            self._ask_for(question, now)

    def _ask_for(self, question: Question, now: float) -> None:
        address, mac = question
        way = self.way(address)
        if isinstance(address, IPv4Address):
            payload = discovery.arp_request(self.mac, way.source if way else discovery.NOBODY, address)
            self._frames.append(
                ethernet.build(Ethernet(mac or ethernet.BROADCAST, self.mac, ethernet.TYPE_ARP, payload))
            )
        elif way is not None and isinstance(way.source, IPv6Address):
            packet = discovery.solicitation(self.mac, way.source, address, at_once=mac is not None)
            self._transmit(mac or discovery.group_mac(packet.dst), packet, now)

    def _settle(self, now: float) -> None:
        """Send the queued segments of all TCP connections, and deliver the packets that this guest sends to itself."""
        while True:
            for ends, segment in self.tcp.take():
                data = tcp.build(segment, int(ends.local), int(ends.remote))
                self.send(Packet(ends.local, ends.remote, tcp.PROTOCOL, data), now)
            if not self._own:
                break
            with suppress(Malformed):
                self._receive(self._own.popleft(), now)
        self._ask(now)

    def _receive_neighbor(self, received: discovery.NeighborMessage, now: float) -> None:
        is_for_us = received.asked is not None and self.routing.is_own(received.asked)
        known = self.neighbors.known.get(received.address)
        is_news = is_for_us if known is None else received.overrides or known.mac in (None, received.mac)
        if received.mac and int(received.address) and is_news:
            for packet in self.neighbors.learn(
                received.address, received.mac, now, answered=received.answered, router=received.router
            ):
                self.send(packet, now)
        if not is_for_us or received.asked is None:
            return
        if isinstance(received.asked, IPv4Address):
            reply = discovery.arp_reply(self.mac, received.asked, received)
            self._frames.append(ethernet.build(Ethernet(received.mac, self.mac, ethernet.TYPE_ARP, reply)))
        else:
            self.send(discovery.advertisement(self.mac, received.asked, received.address), now)

    def _receive(self, packet: Packet, now: float) -> None:
        whole = packet if packet.part is None else self._fragments.add(packet, now)
        if whole is None:
            return
        if whole is not packet:
            verify(whole)
        own = self.routing.is_own(whole.dst) or whole.dst.is_loopback
        is_for_others = not (own or whole.dst.is_multicast or self.routing.is_broadcast(whole.dst))
        if is_for_others:
            self.pass_on(whole if whole is packet else whole._replace(whole=False))
        if whole.proto == udp.PROTOCOL:
            self._receive_udp(whole, own, now)
        elif is_for_others:
            return
        elif whole.proto == ICMP and whole.src.version == 4:
            self._receive_icmp(whole, icmp4.parse(whole.payload), own, now)
        elif whole.proto == ICMP6 and whole.src.version == 6:
            self._receive_icmp6(whole, icmp6.parse(whole.payload), own, now)
        elif whole.proto == tcp.PROTOCOL and own:
            self._receive_tcp(whole, tcp.parse(whole.payload), now)

    def _receive_icmp6(self, packet: Packet, message: icmp6.Icmp6, own: bool, now: float) -> None:
        if message.type in (icmp6.NEIGHBOR_SOLICIT, icmp6.NEIGHBOR_ADVERT) and packet.ttl == discovery.HOPS:
            received = discovery.parse_neighbor(packet, message)
            if received is not None:
                self._receive_neighbor(received, now)
        elif (
            message.type == icmp6.ROUTER_ADVERT and packet.ttl == discovery.HOPS and isinstance(packet.src, IPv6Address)
        ):
            self.autoconf.receive(packet.src, message, self.mac, self.routing, now)
        else:
            self._receive_icmp(packet, message, own, now)

    def _receive_icmp(self, packet: Packet, message: icmp4.Icmp4 | icmp6.Icmp6, own: bool, now: float) -> None:
        version = packet.src.version
        if message.type == REQUEST[version] and (own or version == 6):
            source = packet.dst if own else self.source(packet.src) or packet.dst
            reply = message._replace(type=REPLY[version])
            data = (
                icmp4.build(reply)
                if isinstance(reply, icmp4.Icmp4)
                else icmp6.build(reply, int(source), int(packet.src))
            )
            self.send(Packet(source, packet.src, packet.proto, data), now)
        elif message.type == REPLY[version]:
            self._answered(message.rest, packet, None, now)
        elif (failure := errors.read(packet, message)) is not None:
            self._failed(failure, now)

    def _receive_udp(self, packet: Packet, own: bool, now: float) -> None:
        message = udp.parse(packet.payload)
        datagram = Datagram(packet.src, message.src, message.payload, now)
        # Give the datagram to the DHCP clients before the destination address is checked, because they have no address
        # yet.
        for answer in self.leases.receive(message.dst, datagram, now):
            self.send(answer, now)
        socket = self.udp.bound.get(message.dst)
        if not own and not packet.dst.is_multicast and not self.routing.is_broadcast(packet.dst):
            return
        if socket is not None and is_bound(socket.address, packet.dst):
            socket.received.append(datagram)
            reply = socket.answer(datagram) if socket.answer else None
            if reply is not None:
                self.send_udp(socket, (packet.src, message.src), reply, now)
        elif own and message.dst != dhcp4.CLIENT_PORT:
            self.send(errors.answer(packet, _bytes(packet), errors.PORT_UNREACHABLE), now)

    def _receive_tcp(self, packet: Packet, segment: tcp.Tcp, now: float) -> None:
        ends = Ends(packet.dst, segment.dst, packet.src, segment.src)
        refusal = self.tcp.receive(ends, segment, self.path_mtu(packet.src, now), now)
        if refusal is not None:
            data = tcp.build(refusal, int(packet.dst), int(packet.src))
            self.send(Packet(packet.dst, packet.src, tcp.PROTOCOL, data), now)

    def _continue_ping(self, ident: int, ping: Ping, now: float) -> None:
        """Send the ping's next request, if it is due."""
        if now < ping.due():
            return
        source = ping.source or self.source(ping.destination)
        request = ping.tick(ident, source or ping.destination, now)
        if request is None or source is None:
            return
        mtu = self.path_mtu(ping.destination, now)
        if not ping.fragments and len(request.payload) + HEADER[request.dst.version] > mtu:
            self._answered(ident << 16 | len(ping.sent), request, f"message too long, mtu={mtu}", now)
        else:
            self.send(request, now)

    def _answered(self, rest: int, packet: Packet, error: str | None, now: float) -> None:
        """Handle an echo reply, or an ICMP error about an echo request."""
        ping = self.pings.get(rest >> 16)
        sequence = rest & 0xFFFF
        if ping is not None and sequence in ping.sent:
            ping.answered(
                Answer(sequence, str(packet.src), packet.ttl, now - ping.sent[sequence], error, len(packet.payload)),
                now,
            )

    def _failed(self, failure: Failure, now: float) -> None:
        """Handle an ICMP error about a packet that this guest sent."""
        about = failure.about
        if failure.too_big and failure.mtu:
            self.paths[about.dst] = max(failure.mtu, SMALLEST_MTU[about.dst.version]), now + PATH_S
        if about.proto in (ICMP, ICMP6) and about.payload[0] == REQUEST[about.dst.version]:
            rest = int.from_bytes(about.payload[4:8], "big")
            self._answered(rest, about._replace(src=failure.reporter), failure.text, now)
        elif about.proto == udp.PROTOCOL:
            socket = self.udp.bound.get(int.from_bytes(about.payload[:2], "big"))
            if socket is not None:
                socket.failures.append(failure)
        elif about.proto == tcp.PROTOCOL:
            self.tcp.failed(failure, self.path_mtu(about.dst, now), now)


def _bytes(packet: Packet) -> bytes:
    """Encode a packet without fragmenting it."""
    return build(packet._replace(fragment_size=0), 1 << 16)[0]
