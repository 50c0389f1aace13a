"""UDP sockets for tunnels: one port on all local addresses, with source and destination address of each datagram.

Similar datagrams are passed between socket and kernel together (UDP_SEGMENT, UDP_GRO).
"""

from __future__ import annotations

import errno
import os
import select
import socket
import struct
from contextlib import suppress
from functools import lru_cache
from ipaddress import ip_address
from typing import NamedTuple

from pyovn.core.caches import clearable_cache
from pyovn.runtime.linux.netdev import socket_drops
from pyovn.runtime.linux.socket_buffers import set_buffer_size
from pyovn.runtime.linux.socket_filter import REUSEPORT_SELECTOR, Program, attach_filter

BATCH = 16
MAX_DATAGRAM = 65535
BUFFER_SIZE = 4 * 1024 * 1024
MAX_QUEUES = 100
SENDERS = 32
"""The number of sending sockets, each with its own UDP source port. Routers hash the source port to spread tunnel
traffic over several paths (RFC 8926, 3.3).
"""

_IP = socket.IPPROTO_IP
_IPV6 = socket.IPPROTO_IPV6
_UDP = socket.IPPROTO_UDP
_IP_TOS = 1
_IP_TTL = 2
_IP_PKTINFO = 8
_IP_MTU_DISCOVER = 10
_IP_RECVTTL = 12
_IP_RECVTOS = 13
_IP_MTU = 14
_IPV6_MTU_DISCOVER = 23
_IPV6_MTU = 24
_IPV6_V6ONLY = 26
_IPV6_RECVPKTINFO = 49
_IPV6_PKTINFO = 50
_IPV6_RECVHOPLIMIT = 51
_IPV6_HOPLIMIT = 52
_IPV6_RECVTCLASS = 66
_IPV6_TCLASS = 67
_MAY_FRAGMENT = 0
_MAY_NOT = 2
_NO_CHECK6_RX = 102
_SEGMENT = 103
_GRO = 104

type Ancillary = tuple[tuple[int, int, bytes], ...]
"""Control messages: level, type, data."""


class UdpError(Exception):
    """The port cannot be opened; the text is the system's message."""


class Datagram(NamedTuple):
    """A received datagram with its source, destination and IP header fields.

    If `size` is not 0, the kernel has merged several datagrams of that length (GRO); the last one may be shorter.
    """

    payload: bytes
    source: str
    source_port: int
    destination: str
    tos: int = 0
    ttl: int = 0
    size: int = 0
    device: int = 0
    """The ifindex of the receiving device."""


class SendOptions(NamedTuple):
    """How to send datagrams: the source address (empty: chosen by routing) and IP header fields."""

    source: str = ""
    tos: int = 0
    ttl: int = 64
    may_fragment: bool = False
    priority: int = 0
    """The socket priority (SO_PRIORITY), which selects the device's QoS queue."""
    flags: int = 0
    """The flags of sendmsg(2)."""


DEFAULT_OPTIONS = SendOptions()


class UdpPort:
    """The sockets that receive and send on one UDP tunnel port, for IPv4 or IPv6."""

    def __init__(self, sock: socket.socket, version: int) -> None:
        self._sock = sock
        self._version = version
        self._poll = select.poll()
        """Used to check for further datagrams, which is cheaper than the exception from reading an empty socket."""
        self._poll.register(sock, select.POLLIN)
        self._senders: dict[tuple[int, bool], socket.socket] = {}
        self._queues: dict[int, socket.socket] = {}
        """A separate sending socket for each priority, so that a full queue does not delay other priorities."""

    def fileno(self) -> int:
        """The descriptor to watch for datagrams."""
        return self._sock.fileno()

    @property
    def port(self) -> int:
        return int(self._sock.getsockname()[1])

    def join_datagrams(self, is_wanted: bool) -> None:
        """Enable or disable GRO for received datagrams."""
        with suppress(OSError):
            self._sock.setsockopt(_UDP, _GRO, is_wanted)

    def read(self) -> list[Datagram]:
        """Read up to `BATCH` waiting datagrams."""
        datagrams: list[Datagram] = []
        receive = self._sock.recvmsg
        try:
            for _ in range(BATCH):
                payload, ancillary, _, address = receive(MAX_DATAGRAM, 256)
                destination, tos, ttl, size, device = _parse_control_messages(tuple(ancillary))
                datagrams.append(
                    Datagram(
                        payload, address[0], address[1], destination, tos, ttl, size * (size < len(payload)), device
                    )
                )
                if not self._poll.poll(0):
                    break
        except OSError:
            pass
        return datagrams

    def split(self, count: int, selector: Program) -> list[UdpPort]:
        """Open `count` more sockets on this UDP port (SO_REUSEPORT); raises `UdpError`.

        The classic BPF program `selector` picks the socket for each datagram, and 0 means this socket. The port was
        first bound exclusively, so no other process shares it.
        """
        others: list[UdpPort] = []
        try:
            self._sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
            others += (open_udp(self.port, version=self._version, is_shared=True) for _ in range(count))
            attach_filter(self._sock, selector, REUSEPORT_SELECTOR)
        except (OSError, UdpError) as error:
            for other in others:
                other.close()
            raise UdpError(str(error)) from None
        return others

    def dropped(self) -> int:
        """How many datagrams the kernel has dropped so far instead of queueing them for `read`."""
        return socket_drops(self._sock)

    def send(
        self,
        payload: bytes,
        to: tuple[str, int],
        options: SendOptions = DEFAULT_OPTIONS,
        *,
        flow: int = 0,
        size: int = 0,
    ) -> None:
        """Send a datagram, or with `size` segments of that length; `OSError` if the kernel does not accept all of it.

        Datagrams of one `flow` have the same source port, which keeps their order.
        """
        if options.priority:
            sender = self._queue(options)
            ancillary = _control_messages(self._version, options.source, None, options.ttl)
        else:
            sender = self._sender(flow % SENDERS, options.may_fragment)
            ancillary = _control_messages(self._version, options.source, options.tos, options.ttl)
        try:
            if size and size < len(payload):
                sender.sendmsg((payload,), (*ancillary, (_UDP, _SEGMENT, struct.pack("H", size))), options.flags, to)
            else:
                sender.sendmsg((payload,), ancillary, options.flags, to)
        except OSError as error:
            if not size or size >= len(payload) or error.errno not in _SEGMENTATION_ERRORS:
                raise
            for at in range(0, len(payload), size):
                self.send(payload[at : at + size], to, options, flow=flow)

    def close(self) -> None:
        for sock in (self._sock, *self._senders.values(), *self._queues.values()):
            sock.close()

    def _sender(self, number: int, may_fragment: bool) -> socket.socket:
        sender = self._senders.get((number, may_fragment))
        if sender is None:
            sender = self._senders[number, may_fragment] = self._new_sender()
            sender.setsockopt(*_FRAGMENTS[self._version], _MAY_FRAGMENT if may_fragment else _MAY_NOT)
        return sender

    def _queue(self, options: SendOptions) -> socket.socket:
        """The socket for a priority.

        The type of service is set on the socket, because as a control message it would change the priority.
        """
        sender = self._queues.pop(options.priority, None)
        if sender is None:
            if len(self._queues) >= MAX_QUEUES:
                self._queues.pop(next(iter(self._queues))).close()
            sender = self._new_sender()
        self._queues[options.priority] = sender
        sender.setsockopt(*_FRAGMENTS[self._version], _MAY_FRAGMENT if options.may_fragment else _MAY_NOT)
        sender.setsockopt(*_SERVICE[self._version], options.tos)
        sender.setsockopt(socket.SOL_SOCKET, socket.SO_PRIORITY, options.priority)
        return sender

    def _new_sender(self) -> socket.socket:
        sender = socket.socket(self._sock.family, self._sock.type | socket.SOCK_NONBLOCK, self._sock.proto)
        sender.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, BUFFER_SIZE)
        # This socket needs no receive buffer, because peers send to the tunnel port and never to this source port.
        sender.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 0)
        return sender


def path(version: int, to: tuple[str, int], source: str) -> tuple[int, str]:
    """The path MTU to `to`, less the overhead of the host's IPsec, and the source address that datagrams would have.

    Raises `OSError` if there is no route.
    """
    with socket.socket(_FAMILIES[version], socket.SOCK_DGRAM) as probe:
        probe.bind((source, 0))
        probe.connect(to)
        return probe.getsockopt(*_PATH_MTU[version]), probe.getsockname()[0]


_FAMILIES = {4: socket.AF_INET, 6: socket.AF_INET6}
_FRAGMENTS: dict[int, tuple[int, int]] = {4: (_IP, _IP_MTU_DISCOVER), 6: (_IPV6, _IPV6_MTU_DISCOVER)}
_PATH_MTU = {4: (_IP, _IP_MTU), 6: (_IPV6, _IPV6_MTU)}
_SERVICE: dict[int, tuple[int, int]] = {4: (_IP, _IP_TOS), 6: (_IPV6, _IPV6_TCLASS)}


_SEGMENTATION_ERRORS = (errno.EINVAL, errno.EIO, errno.EMSGSIZE, errno.EOPNOTSUPP)
"""The errors with which the kernel reports that it, the device or the path does not support UDP segmentation."""


def open_udp(port: int, *, version: int = 4, is_shared: bool = False) -> UdpPort:
    """Open `port` on all addresses of IP `version`; `UdpError` if it is in use."""
    sock = bound_socket(socket.SOCK_DGRAM, 0, port, version, is_shared=is_shared)
    if version == 6:
        # Accept a zero UDP checksum. Tunnels may omit it (RFC 6935, RFC 7348), but Linux drops such IPv6 datagrams by
        # default.
        sock.setsockopt(_UDP, _NO_CHECK6_RX, 1)
    opened = UdpPort(sock, version)
    opened.join_datagrams(True)
    return opened


def bound_socket(kind: int, protocol: int, port: int, version: int, *, is_shared: bool = False) -> socket.socket:
    """A socket that reports each packet's destination address and header fields; `UdpError` if it cannot be opened."""
    try:
        sock = socket.socket(_FAMILIES[version], kind | socket.SOCK_NONBLOCK, protocol)
    except OSError as error:
        raise UdpError(os.strerror(error.errno or 0)) from None
    try:
        if version == 6 and kind != socket.SOCK_RAW:
            # A raw socket has only one IP version and does not accept this option.
            sock.setsockopt(_IPV6, _IPV6_V6ONLY, 1)
        for level, option in _RECEIVE_OPTIONS[version]:
            sock.setsockopt(level, option, 1)
        set_buffer_size(sock, socket.SO_RCVBUF, BUFFER_SIZE)
        if is_shared:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        sock.bind(("", port))
    except OSError as error:
        sock.close()
        raise UdpError(os.strerror(error.errno or 0)) from None
    return sock


_RECEIVE_OPTIONS = {
    4: ((_IP, _IP_PKTINFO), (_IP, _IP_RECVTOS), (_IP, _IP_RECVTTL)),
    6: ((_IPV6, _IPV6_RECVPKTINFO), (_IPV6, _IPV6_RECVTCLASS), (_IPV6, _IPV6_RECVHOPLIMIT)),
}
"""The socket options that request control messages."""


@clearable_cache(4096)
def _control_messages(version: int, source: str, tos: int | None, ttl: int) -> Ancillary:
    """The control messages that set a sent datagram's source address, type of service and TTL."""
    service = () if tos is None else ((*_SERVICE[version], struct.pack("i", tos)),)
    if version == 6:
        address = ((_IPV6, _IPV6_PKTINFO, ip_address(source).packed + struct.pack("I", 0)),) if source else ()
        return (*address, *service, (_IPV6, _IPV6_HOPLIMIT, struct.pack("i", ttl)))
    address = ((_IP, _IP_PKTINFO, struct.pack("I4s4s", 0, ip_address(source).packed, b"")),) if source else ()
    return (*address, *service, (_IP, _IP_TTL, struct.pack("i", ttl)))


@lru_cache(maxsize=4096)
def _parse_control_messages(ancillary: Ancillary) -> tuple[str, int, int, int, int]:
    """Parse control messages: destination address, type of service, TTL, segment size, and device."""
    destination = ""
    tos = 0
    ttl = 0
    size = 0
    device = 0
    for level, kind, data in ancillary:
        match level, kind:
            case (0, 8):
                destination = socket.inet_ntoa(data[8:12])
                (device,) = struct.unpack_from("i", data)
            case (41, 50):
                destination = socket.inet_ntop(socket.AF_INET6, data[:16])
                (device,) = struct.unpack_from("i", data, 16)
            case (0, 1):
                tos = data[0]
            case (41, 67):
                (tos,) = struct.unpack("i", data)
            case (0, 2) | (41, 52):
                (ttl,) = struct.unpack("i", data)
            case (17, 104):
                (size,) = struct.unpack_from("i", data)
    return destination, tos, ttl, size, device


class GreSocket(UdpPort):
    """Receives all GRE packets for this host, for one IP version."""

    def read(self) -> list[Datagram]:
        """The received GRE packets. The kernel includes the IPv4 header, which is removed here."""
        packets = super().read()
        return (
            packets
            if self._version == 6
            else [one._replace(payload=one.payload[4 * (one.payload[0] & 0xF) :]) for one in packets]
        )


def open_gre(*, version: int = 4) -> GreSocket:
    """Receive GRE for IP `version`; `UdpError` without permission."""
    return GreSocket(bound_socket(socket.SOCK_RAW, socket.IPPROTO_GRE, 0, version), version)
