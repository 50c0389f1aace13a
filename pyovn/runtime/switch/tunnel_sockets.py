"""The sockets by which a switch's tunnels send and receive, for IPv4 and IPv6."""

from __future__ import annotations

import errno
import logging
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from ipaddress import IPv4Address, IPv6Address, ip_address
from itertools import groupby
from typing import NamedTuple

from pyovn.runtime.linux.shaping import priority_of
from pyovn.runtime.linux.udp import UdpError, UdpPort, Way, open_gre, open_udp
from pyovn.vswitch.effects import Datagram, Udp, Unsent
from pyovn.vswitch.tunnel.arrivals import PREFIX_SIZE
from pyovn.vswitch.tunnel.encap import MAX_BYTES, MAX_SEGMENTS

log = logging.getLogger("bridge")


class Receiver(NamedTuple):
    """The receiving side of a UDP port, for one IP version."""

    port: UdpPort
    number: int
    version: int

    def fileno(self) -> int:
        """The descriptor to watch."""
        return self.port.fileno()

    def read(self) -> list[Datagram]:
        """Some received datagrams."""
        port, number, version = self
        return [
            Datagram(_number(source), _number(destination), version, number, payload, tos, ttl, size)
            for payload, source, _, destination, tos, ttl, size in port.read()
        ]

    def dropped(self) -> int:
        """See `UdpPort`."""
        return self.port.dropped()


class TunnelSockets:
    """The open UDP ports; port 0 is GRE."""

    def __init__(self) -> None:
        self._ports: dict[tuple[int, int], UdpPort] = {}
        self._joins = True

    def open(self, number: int) -> list[Receiver]:
        """Open a port."""
        opened = []
        for version in (4, 6):
            try:
                port = open_udp(number, version=version) if number else open_gre(version=version)
            except UdpError as error:
                log.warning("could not listen on %s of IPv%d (%s)", f"UDP port {number}" if number else "GRE", version, error)
                continue
            port.join_datagrams(self._joins)
            self._ports[number, version] = port
            opened.append(Receiver(port, number, version))
        return opened

    def join_datagrams(self, is_wanted: bool) -> None:
        """Enable or disable GRO for received datagrams."""
        self._joins = is_wanted
        for port in self._ports.values():
            port.join_datagrams(is_wanted)

    def send(self, datagrams: Sequence[Udp]) -> list[Unsent]:
        """Send datagrams in order; returns those that the kernel refused."""
        unsent = []
        for datagram in joined(datagrams) if len(datagrams) > 1 else datagrams:
            local, remote, family, number, payload, source, tos, ttl, may_fragment, size, queue, _, _ = datagram
            port = self._ports.get((number, family))
            if port is None:
                unsent.append(Unsent(datagram))
                continue
            to, way = (_text(remote, family), number), _way(local, family, (tos, ttl, may_fragment), queue)
            try:
                port.send(payload, to, way, flow=source, size=size)
            except OSError as error:
                unsent.append(_too_long(datagram, port, to, way) if error.errno == errno.EMSGSIZE else Unsent(datagram))
        return unsent

    def close_port(self, number: int, forget: Callable[[Receiver], None]) -> None:
        """Close a port; `forget` gets its receivers first."""
        for version in (4, 6):
            port = self._ports.pop((number, version), None)
            if port is not None:
                forget(Receiver(port, number, version))
                port.close()

    def close(self, forget: Callable[[Receiver], None]) -> None:
        """Close all ports."""
        for number, _ in list(self._ports):
            self.close_port(number, forget)


def joined(datagrams: Sequence[Udp]) -> Iterator[Udp]:
    """Join successive datagrams with the same headers and length, which the kernel then segments."""
    for (_, _, _, size), group in groupby(datagrams, lambda each: (each[:4], each[5:], each.payload[:PREFIX_SIZE], len(each.payload))):
        alike = list(group)
        most = min(MAX_SEGMENTS, MAX_BYTES // size)
        if len(alike) == 1 or most < 2 or alike[0].size or not alike[0].port:
            yield from alike
            continue
        for at in range(0, len(alike), most):
            yield alike[0]._replace(payload=b"".join([each.payload for each in alike[at : at + most]]), size=size)


def _too_long(datagram: Udp, port: UdpPort, to: tuple[str, int], way: Way) -> Unsent:
    with suppress(OSError):
        mtu, source = port.path(to, way)
        return Unsent(datagram, mtu, _number(source))
    return Unsent(datagram)


@lru_cache(maxsize=4096)
def _way(local: int, family: int, fields: tuple[int, int, bool], queue: int) -> Way:
    return Way(_text(local, family) if local else "", *fields, priority_of(queue))


@lru_cache(maxsize=4096)
def _number(address: str) -> int:
    return int(ip_address(address)) if address else 0


@lru_cache(maxsize=4096)
def _text(address: int, family: int) -> str:
    return str(IPv4Address(address) if family == 4 else IPv6Address(address))
