"""Health checks (Service_Monitor) of targets on this chassis by TCP, UDP or ICMP.

TCP: a target that answers a SYN with SYN-ACK is online; one that resets or does not answer is offline. UDP: a target is
offline only if an ICMP error is returned. ICMP: a target that answers an echo request is online, and so is a network
function that forwards one from one port to the other.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from msgspec import Struct, field

from pyovn.controller.addresses import ip_number
from pyovn.controller.binding.links import port_ref
from pyovn.controller.binding.local_datapaths import datapath_key
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.pinctrl.frame import (
    ICMP,
    ICMPV6,
    IPV4,
    IPV6,
    TCP,
    UDP,
    Ip,
    ethernet,
    ipv4,
    ipv6,
    parse_ip,
    with_checksum,
)
from pyovn.controller.pinctrl.request import INPORT, METADATA, Request, leave
from pyovn.core.machine import NEVER
from pyovn.core.number import whole_number
from pyovn.openflow.message import PacketOut
from pyovn.ovsdb.operation import Operation, Update, by_uuid
from pyovn.packet import icmp4, icmp6, tcp, udp
from pyovn.packet.address import parse_mac
from pyovn.packet.address_list import parse_address_lists
from pyovn.packet.checksum import pseudo_header
from pyovn.packet.malformed import Malformed
from pyovn.query import Engine, each
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import MonitorOptions

FUNCTION = "network-function"
PROTOCOLS = {"load-balancer": ("tcp", "udp"), "logical-switch-port": ("tcp", "udp", "icmp"), FUNCTION: ("icmp",)}
"""The protocols that each type of Service_Monitor supports."""
NUMBERS = {("tcp", 4): TCP, ("tcp", 6): TCP, ("udp", 4): UDP, ("udp", 6): UDP, ("icmp", 4): ICMP, ("icmp", 6): ICMPV6}
ECHO = {4: (icmp4.ECHO_REQUEST, icmp4.ECHO_REPLY), 6: (icmp6.ECHO_REQUEST, icmp6.ECHO_REPLY)}
INTERVAL_S = 5
TIMEOUT_S = 3
ENOUGH = 1
HOPS = 63
ECHO_HOPS = 255
WINDOW = 65160
EPHEMERAL = 49152
PORTS = 16384


class Target(NamedTuple):
    """One health check: its target, source and interval, and the number of consecutive results that change
    the status.
    """

    row: str
    datapath: int
    port: int
    """The tunnel key of the port from which replies come."""
    entry: int
    """The tunnel key of the port to which checks are sent. It equals `port`, except for network functions."""
    protocol: int
    version: int
    ip: int
    src_ip: int
    mac: int
    src_mac: int
    number: int
    """The destination port of TCP or UDP."""
    interval_s: float
    timeout_s: float
    successes: int
    failures: int


def _target(db: Engine, ref: str) -> Iterator[Target]:
    row = db.get(sb.ServiceMonitor, ref)
    if row is None or row.remote or (row.protocol or "tcp") not in PROTOCOLS.get(row.type or "load-balancer", ()):
        return
    binding = port_ref(db, row.logical_port)
    port = db.get(sb.PortBinding, binding) if binding else None
    if port is None or port.chassis is None or port.chassis != chassis_ref(db) or not port.up:
        return
    ip = ip_number(row.ip)
    src_ip = ip_number(row.src_ip)
    src_mac = parse_mac(row.src_mac)
    key = datapath_key(db, port.datapath)
    if ip is None or src_ip is None or ip[0] != src_ip[0] or src_mac is None or key is None:
        return
    is_function = row.type == FUNCTION
    mac, entry = (parse_mac(row.mac), _entry(db, row)) if is_function else (_mac_of(port, ip), port.tunnel_key)
    if mac is not None and entry is not None:
        protocol = NUMBERS[row.protocol or "tcp", ip[0]]
        yield Target(
            ref, key, port.tunnel_key, entry, protocol, *ip, src_ip[1], mac, src_mac, row.port, *_pace(row.options)
        )


def _entry(db: Engine, row: sb.ServiceMonitor) -> int | None:
    """The key of a network function's input port; None if that is not on this chassis."""
    binding = port_ref(db, row.logical_input_port)
    port = db.get(sb.PortBinding, binding) if binding else None
    return port.tunnel_key if port and port.chassis == chassis_ref(db) else None


def _mac_of(port: sb.PortBinding, ip: tuple[int, int]) -> int | None:
    """The MAC address for an IP address of the port, or the port's MAC address if its IP addresses are unknown."""
    for parsed in parse_address_lists(port.mac):
        if not parsed.ips or ip in ((own.version, own.number) for own in parsed.ips):
            return parsed.mac
    return None


def _pace(options: dict[str, str]) -> tuple[int, int, int, int]:
    keys = {
        MonitorOptions.interval: INTERVAL_S,
        MonitorOptions.timeout: TIMEOUT_S,
        MonitorOptions.success_count: ENOUGH,
        MonitorOptions.failure_count: ENOUGH,
    }
    interval, timeout, successes, failures = (
        whole_number(options.get(key, ""), default) for key, default in keys.items()
    )
    return interval, timeout, successes, failures


TARGETS = each((sb.ServiceMonitor, _target))
"""The health checks that this chassis must run."""


class Probe(Struct, eq=False):
    """The latest check of a target, and the results so far."""

    target: Target
    next_at: float
    until: float = NEVER
    """When the current check times out; NEVER if none is running."""
    asked: int = 0
    answers: int = 0
    misses: int = 0
    status: str | None = None

    @property
    def src_port(self) -> int:
        """The source port of the latest check.

        UDP checks always use the same port, because a server that connects to its first client would refuse others.
        """
        return EPHEMERAL + (int(self.target.row[:8], 16) + (0 if self.target.protocol == UDP else self.asked)) % PORTS

    @property
    def sequence(self) -> int:
        """The TCP sequence number, or the ICMP identifier and sequence number, of the latest check."""
        return (int(self.target.row[:8], 16) * 2654435761 + self.asked * 65537) & 0xFFFFFFFF

    def judge(self, answered: bool, now: float) -> None:
        """Record the result of a check, schedule the next one, and change the status once enough results have been
        counted.
        """
        self.until, self.next_at = NEVER, now + self.target.interval_s
        if answered:
            self.answers += 1
        else:
            self.misses += 1
        if answered and self.answers >= self.target.successes:
            self.status = "online"
            self.answers = 0
            self.misses = 0
        elif not answered and self.misses >= self.target.failures:
            self.status = "offline"
            self.answers = 0
            self.misses = 0


class Prober(Struct, eq=False):
    """Runs the health checks of this chassis and writes their results to Service_Monitor."""

    db: Engine
    probes: dict[str, Probe] = field(default_factory=dict)
    """The checks, keyed by the UUID of their Service_Monitor row."""
    _resets: list[PacketOut] = field(default_factory=list)

    def tick(self, now: float) -> Iterator[PacketOut]:
        """Count timeouts as results, and yield the checks and TCP resets that are due."""
        self._follow(now)
        yield from self._resets
        self._resets.clear()
        for probe in self.probes.values():
            if now >= probe.until:
                probe.judge(probe.target.protocol == UDP, now)
            if now >= probe.next_at:
                probe.next_at, probe.until = NEVER, now + probe.target.timeout_s
                probe.asked += 1
                yield _packet_out(probe.target, _question(probe))

    def _follow(self, now: float) -> None:
        gained, lost = self.db.take(TARGETS)
        for gone in lost:
            probe = self.probes.get(gone.row)
            if probe is not None and probe.target == gone:
                del self.probes[gone.row]
        for target in gained:
            self.probes[target.row] = Probe(target, now)

    def due(self) -> float:
        """When the next check or time-out is due."""
        return min((min(probe.next_at, probe.until) for probe in self.probes.values()), default=NEVER)

    def receive(self, request: Request, now: float) -> bool:
        """Process a reply to a health check. Returns False if the packet answers no running check."""
        ip = parse_ip(request.frame)
        probe = self._asked(request, ip) if ip is not None else None
        if ip is None or probe is None:
            return False
        if ip.protocol == TCP:
            return self._receive_tcp(probe, request.frame[ip.data : ip.end], now)
        probe.judge(probe.target.protocol != UDP, now)
        return True

    def _receive_tcp(self, probe: Probe, data: bytes, now: float) -> bool:
        """Handle the reply to a TCP check, and reset the connection if the target accepted it."""
        try:
            segment = tcp.parse(data)
        except Malformed:
            return False
        opened = segment.flags & (tcp.SYN | tcp.ACK) == tcp.SYN | tcp.ACK
        if segment.ack != probe.sequence + 1 & 0xFFFFFFFF or not (opened or segment.flags & tcp.RST):
            return False
        probe.judge(opened, now)
        if opened:
            self._resets.append(_packet_out(probe.target, _segment(probe, tcp.RST, segment.ack)))
        return True

    def _asked(self, request: Request, ip: Ip) -> Probe | None:
        """The running health check that a packet may answer, or None."""
        here = (request.read(METADATA), request.read(INPORT), ip.version)
        for probe in self.probes.values():
            of = probe.target
            is_near = (of.datapath, of.port, of.version) == here and of.ip in (ip.src, ip.dst)
            if is_near and probe.until < NEVER and _belongs(probe, request.frame, ip):
                return probe
        return None

    def operations(self) -> Iterator[Operation]:
        """The operations that write changed results to `Service_Monitor.status`."""
        for ref, probe in self.probes.items():
            row = self.db.get(sb.ServiceMonitor, ref)
            if row is not None and probe.status is not None and row.status != probe.status:
                yield Update(sb.ServiceMonitor, by_uuid(ref), {"status": probe.status})


def _belongs(probe: Probe, frame: bytes, ip: Ip) -> bool:
    """Whether a packet answers this check, judged by its TCP ports, its echo numbers, or the UDP header that an ICMP
    error quotes.
    """
    data = frame[ip.data : ip.end]
    of = probe.target
    if of.ip != ip.src and of.protocol in (TCP, UDP):
        return False
    if of.protocol == TCP:
        return ip.protocol == TCP and data[:4] == _ports(of.number, probe.src_port)
    if ip.protocol not in (ICMP, ICMPV6):
        return False
    if of.protocol == UDP:
        inner = data[8:]
        if not inner:
            return False
        head = 40 if of.version == 6 else (inner[0] & 15) * 4
        unreachable = b"\x03\x03" if of.version == 4 else b"\x01\x04"
        return data[:2] == unreachable and inner[head : head + 4] == _ports(probe.src_port, of.number)
    return _is_echo(probe, ip, data)


def _ports(src: int, dst: int) -> bytes:
    return src.to_bytes(2, "big") + dst.to_bytes(2, "big")


def _is_echo(probe: Probe, ip: Ip, data: bytes) -> bool:
    """Whether an ICMP message answers the check.

    A network function forwards the echo request itself; other targets send an echo reply.
    """
    request, reply = ECHO[probe.target.version]
    kind = request if probe.target.ip == ip.dst else reply
    return (
        probe.target.protocol in (ICMP, ICMPV6)
        and data[:2] == bytes((kind, 0))
        and data[4:8] == probe.sequence.to_bytes(4, "big")
    )


def _question(probe: Probe) -> bytes:
    """The IP payload of a check: a TCP SYN, a UDP datagram or an echo request."""
    of = probe.target
    if of.protocol == TCP:
        return _segment(probe, tcp.SYN, probe.sequence)
    if of.protocol == UDP:
        return udp.build(udp.Udp(probe.src_port, of.number, bytes(8)), of.src_ip, of.ip)
    kind, _ = ECHO[of.version]
    partial = 0 if of.version == 4 else pseudo_header(of.src_ip, of.ip, ICMPV6, 8)
    return with_checksum(bytes((kind, 0, 0, 0)) + probe.sequence.to_bytes(4, "big"), 2, partial)


def _segment(probe: Probe, flags: int, sequence: int) -> bytes:
    of = probe.target
    return tcp.build(tcp.Tcp(probe.src_port, of.number, sequence, 0, flags, WINDOW), of.src_ip, of.ip)


def _packet_out(of: Target, payload: bytes) -> PacketOut:
    hops = ECHO_HOPS if of.protocol in (ICMP, ICMPV6) else HOPS
    if of.version == 4:
        kind = IPV4
        packet = ipv4(of.src_ip, of.ip, of.protocol, payload, ttl=hops)
    else:
        kind = IPV6
        packet = ipv6(of.src_ip, of.ip, of.protocol, payload, hops=hops)
    return leave(
        ethernet(of.mac.to_bytes(6, "big"), of.src_mac.to_bytes(6, "big"), kind, packet), of.datapath, of.entry
    )
