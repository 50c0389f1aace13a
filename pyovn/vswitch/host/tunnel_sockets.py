"""The sockets through which tunnel ports send and receive, for IPv4 and IPv6."""

from __future__ import annotations

import errno
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address
from itertools import groupby
from typing import NamedTuple

from pyovn.core.caches import clearable_cache
from pyovn.runtime.linux.udp import Datagram as UdpDatagram
from pyovn.runtime.linux.udp import SendOptions, UdpError, UdpPort, open_gre, open_udp, path
from pyovn.vswitch.effects import Datagram, Udp, Unsent
from pyovn.vswitch.host.shaping import priority_of
from pyovn.vswitch.host.steering import BY_GUEST, GUEST_QUEUES
from pyovn.vswitch.tunnel.arrivals import PREFIX_SIZE
from pyovn.vswitch.tunnel.encap import MAX_BYTES, MAX_SEGMENTS


class Receiver(NamedTuple):
    """The receiving side of a UDP port, for one IP version."""

    port: UdpPort
    number: int
    version: int
    is_urgent: bool = False
    """Whether this socket receives the BFD packets."""

    def fileno(self) -> int:
        return self.port.fileno()

    def read(self) -> list[Datagram]:
        """Read a batch of datagrams."""
        port, number, version, _ = self
        return [
            Datagram(_number(source), _number(destination), version, number, payload, tos, ttl, size, device)
            for payload, source, _, destination, tos, ttl, size, device in port.read()
        ]

    def arrival(self, read: UdpDatagram) -> Datagram:
        """What `read` returns for a datagram that another process has read from the socket."""
        ends = _number(read.source), _number(read.destination), self.version, self.number
        return Datagram(*ends, read.payload, read.tos, read.ttl, read.size, read.device)

    def dropped(self) -> int:
        return self.port.dropped()


class TunnelSockets:
    """The open UDP sockets of tunnels, by port number and IP version. Port 0 stands for GRE."""

    def __init__(self, *, joins_datagrams: bool = True) -> None:
        """`joins_datagrams` enables GRO for received datagrams."""
        self._ports: dict[tuple[int, int], UdpPort] = {}
        self._receivers: dict[int, list[Receiver]] = {}
        self._joins = joins_datagrams

    def open(self, number: int, *, receives: bool = True) -> list[Receiver]:
        """Open a UDP port for IPv4 and, if the kernel supports it, IPv6. Without `receives`, it is only for sending.

        Raises `UdpError` if the port is in use.
        """
        opened = {4: open_udp(number * receives) if number else open_gre()}
        try:
            opened[6] = open_udp(number * receives, version=6) if number else open_gre(version=6)
        except UdpError as error:
            if str(error) == os.strerror(errno.EADDRINUSE):
                opened[4].close()
                raise
        self._ports |= {(number, version): port for version, port in opened.items()}
        receivers: list[Receiver] = []
        self._receivers[number] = receivers
        if not receives:
            return receivers
        for version, port in opened.items():
            ports = [port]
            if number:
                with suppress(UdpError):
                    ports += port.split(GUEST_QUEUES, BY_GUEST)
            receivers += (Receiver(each, number, version, at == GUEST_QUEUES) for at, each in enumerate(ports))
        for receiver in receivers:
            receiver.port.join_datagrams(self._joins)
        return receivers

    def send(self, datagrams: Sequence[Udp]) -> list[Unsent]:
        """Send datagrams in order; returns those that the kernel refused."""
        unsent = []
        for datagram in joined(datagrams) if len(datagrams) > 1 else datagrams:
            local, remote, family, number, payload, source, tos, ttl, may_fragment, size, queue, _, _ = datagram
            port = self._ports.get((number, family))
            if port is None:
                unsent.append(Unsent(datagram))
                continue
            to = (_text(remote, family), number)
            way = _way(local, family, (tos, ttl, may_fragment), queue)
            try:
                port.send(payload, to, way, flow=source, size=size)
            except OSError as error:
                unsent.append(_too_long(datagram, to, way) if error.errno == errno.EMSGSIZE else Unsent(datagram))
        return unsent

    def close_port(self, number: int, forget: Callable[[Receiver], None]) -> None:
        """Close a UDP port. `forget` is called for each of its receivers first."""
        for receiver in self._receivers.pop(number, ()):
            forget(receiver)
            receiver.port.close()
        for version in (4, 6):
            if (port := self._ports.pop((number, version), None)) is not None:
                port.close()

    def close(self, forget: Callable[[Receiver], None]) -> None:
        """Close all UDP ports, like `close_port`."""
        for number, _ in list(self._ports):
            self.close_port(number, forget)


def joined(datagrams: Sequence[Udp]) -> Iterator[Udp]:
    """Join successive datagrams with the same headers and length, which the kernel then segments."""
    for (_, _, _, size), group in groupby(
        datagrams, lambda each: (each[:4], each[5:], each.payload[:PREFIX_SIZE], len(each.payload))
    ):
        alike = list(group)
        max_segments = min(MAX_SEGMENTS, MAX_BYTES // size)
        if len(alike) == 1 or max_segments < 2 or alike[0].size or not alike[0].port:
            yield from alike
            continue
        for at in range(0, len(alike), max_segments):
            yield alike[0]._replace(
                payload=b"".join([each.payload for each in alike[at : at + max_segments]]), size=size
            )


def _too_long(datagram: Udp, to: tuple[str, int], way: SendOptions) -> Unsent:
    with suppress(OSError):
        mtu, source = path(datagram.family, to, way.source)
        return Unsent(datagram, mtu, _number(source))
    return Unsent(datagram)


@clearable_cache(4096)
def _way(local: int, family: int, fields: tuple[int, int, bool], queue: int) -> SendOptions:
    return SendOptions(_text(local, family) if local else "", *fields, priority_of(queue))


@clearable_cache(4096)
def _number(address: str) -> int:
    return int(ip_address(address)) if address else 0


@clearable_cache(4096)
def _text(address: int, family: int) -> str:
    return str(IPv4Address(address) if family == 4 else IPv6Address(address))
