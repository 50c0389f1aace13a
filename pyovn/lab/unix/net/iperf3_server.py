"""The iperf3 server, which counts received bytes and reports them to the client.

The lab uses its own protocol on the TCP connection: `send N` requests N bytes, and `count PORT` requests the counters
of the UDP datagrams that came from PORT. Any other data is test traffic, and is counted.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from struct import Struct

from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.tcp import TcpSocket
from pyovn.lab.guest.udp import Datagram
from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolError
from pyovn.lab.unix.shell.jobs import Job

SENT_AT = Struct("!d")
"""The send timestamp at the start of each datagram."""
UNITS = ("", "K", "M", "G", "T")


@dataclass(slots=True)
class Received:
    """The receive counters of one test."""

    size: int = 0
    """The number of bytes received."""
    packets: int = 0
    seconds: float = 0.0
    jitter: float = 0.0
    began: float = 0.0
    transit: float = 0.0

    def add(self, data: bytes, now: float, *, timed: bool = False) -> None:
        """Count received data; for a datagram, also update the jitter (RFC 3550, A.8)."""
        if not self.size:
            self.began = now
        if timed and len(data) >= SENT_AT.size:
            transit = now - SENT_AT.unpack_from(data)[0]
            self.jitter += (abs(transit - self.transit) - self.jitter) / 16 if self.size else 0.0
            self.transit = transit
        self.size = self.size + len(data)
        self.packets = self.packets + 1
        self.seconds = now - self.began

    def text(self) -> bytes:
        """The counters as the server sends them to the client."""
        return json.dumps([self.size, self.packets, self.seconds, self.jitter]).encode()


@dataclass(slots=True)
class Server:
    """The iperf3 server on one device, with the counters of its tests."""

    tests: list[Received] = field(default_factory=list)
    datagrams: dict[int, Received] = field(default_factory=dict)
    """The counters of UDP tests, keyed by the client's port."""
    streams: dict[int, Received] = field(default_factory=dict)
    """The counters of TCP tests, keyed by connection."""

    def hear(self, datagram: Datagram) -> None:
        """Count a datagram."""
        if datagram.port not in self.datagrams:
            self.tests.append(self.datagrams.setdefault(datagram.port, Received()))
        self.datagrams[datagram.port].add(datagram.payload, datagram.at, timed=True)

    def serve(self, connection: TcpSocket, now: float) -> None:
        """Handle the data received on a TCP connection."""
        request = bytes(connection.received)
        words = bytes(connection.received[:40]).split()
        if not connection.done and request.endswith(b"\n") and words[0] in (b"count", b"send"):
            number = int(words[1])
            connection.send(
                self.datagrams.pop(number, Received()).text() if words[0] == b"count" else bytes(number), now
            )
            connection.close(now)
            return
        if request and not connection.done:
            if id(connection) not in self.streams:
                self.tests.append(self.streams.setdefault(id(connection), Received()))
            self.streams[id(connection)].add(request, now)
            connection.received.clear()
        if connection.peer_done and not connection.done:
            connection.send(self.streams.pop(id(connection), Received()).text(), now)
            connection.close(now)


def serve(call: Call, port: int) -> Outcome:
    """Serve in the background, on every device of the namespace."""
    servers = [_start(guest, port) for guest in call.devices]

    def end() -> Outcome:
        for guest in call.devices:
            guest.stack.tcp.servers.pop(port, None)
            guest.stack.udp.bound.pop(port, None)
        lines = [line(0.0, test.seconds, test.size) for server in servers for test in server.tests]
        return Outcome(
            "".join(f"{each}                  receiver\n" for each in lines),
            "iperf3: interrupt - the server has terminated\n",
        )

    call.names.jobs.add(Job(f"iperf3 {' '.join(call.words)}", end))
    bar = "-" * 59
    return Outcome(f"{bar}\nServer listening on {port} (test #1)\n{bar}\n")


def _start(guest: Guest, port: int) -> Server:
    if port in guest.stack.tcp.servers or port in guest.stack.udp.bound:
        raise ToolError("error - unable to start listener for connections: Address already in use")
    server = Server()
    guest.stack.tcp.servers[port] = server.serve
    guest.serve_udp(port, server.hear)
    return server


def line(begin: float, end: float, size: int) -> str:
    """A line of a report: the amount transferred in an interval."""
    rate = size * 8 / (end - begin) if end > begin else 0.0
    return f"[  5] {begin:6.2f}-{end:<6.2f} sec  {_scaled(size, 1024)}Bytes  {_scaled(rate, 1000)}bits/sec"


def _scaled(value: float, step: int) -> str:
    """Format a number with three significant digits and a unit prefix such as K or M."""
    unit = 0
    while value >= step and unit < len(UNITS) - 1:
        value = value / step
        unit = unit + 1
    if value < 9.995:
        digits = 2
    elif value < 99.95:
        digits = 1
    else:
        digits = 0
    return f"{value:4.{digits}f} {UNITS[unit]}"
