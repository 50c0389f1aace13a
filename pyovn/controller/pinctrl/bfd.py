"""BFD sessions of router ports (RFC 5880, 5881). The chassis that has the port runs the session and writes its state to
the southbound BFD table.

A new session starts in the state Down, but its row may say `up` from before a restart or a failover. The row then keeps
`up` for one detection time, so that a live peer's routes are not withdrawn. After that the row is kept equal to the
session's state, even if another client changes it.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from msgspec import Struct, field

from pyovn.controller.addresses import first_mac, ip_number
from pyovn.controller.binding.links import peer_of, port_ref
from pyovn.controller.binding.local_datapaths import datapath_key
from pyovn.controller.binding.ports import is_here
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.physical.ports import L3GATEWAY
from pyovn.controller.pinctrl.frame import IPV4, IPV6, UDP, ethernet, ipv4, ipv6, parse_ip
from pyovn.controller.pinctrl.request import METADATA, Request, enter
from pyovn.core.machine import NEVER
from pyovn.openflow.message import PacketOut
from pyovn.ovsdb.operation import Operation, Update, by_uuid
from pyovn.packet import bfd, udp
from pyovn.packet.address_list import parse_address_lists
from pyovn.packet.bfd_session import SLOW_US, STATES, Session, Terms
from pyovn.packet.malformed import Malformed
from pyovn.packet.udp import Udp
from pyovn.query import Engine, each
from pyovn.schemas import sb

BROADCAST = b"\xff" * 6
"""The destination MAC address, which the router's pipeline replaces by the next hop's."""
HOPS = 255
"""The TTL of packets that have not crossed a router (RFC 5881 5)."""
MIN_SETTLING_S = 3.0
"""The minimum number of seconds that a new session gets for its three-way handshake."""


class Watch(NamedTuple):
    """The settings of a BFD session that this chassis runs, with the header fields of its packets."""

    row: str
    datapath: int
    port: int
    mac: int
    version: int
    src: int
    dst: int
    src_port: int
    discriminator: int
    terms: Terms
    status: str
    is_claimed_elsewhere: bool
    """Whether another chassis has bound the port. This chassis then does not write the status, or the two would
    overwrite each other without end.
    """


def _watched(db: Engine, ref: str) -> Iterator[Watch]:
    row = db.get(sb.BFD, ref)
    if row is None or row.status == "admin_down":
        return
    binding = port_ref(db, row.logical_port)
    port = db.get(sb.PortBinding, binding) if binding else None
    destination = ip_number(row.dst_ip)
    if (
        port is None
        or binding is None
        or destination is None
        or peer_of(db, binding) is None
        or not (gateway := _local_gateway(db, port))
    ):
        return
    key = datapath_key(db, port.datapath)
    mac = first_mac(port.mac)
    source = _source(port, destination[0])
    if key is not None and mac is not None and source is not None:
        terms = Terms(row.min_tx * 1000, row.min_rx * 1000, row.detect_mult).clamped()
        discriminator = row.disc & 0xFFFFFFFF or 1
        headers = mac, destination[0], source, destination[1], row.src_port
        yield Watch(
            ref,
            key,
            port.tunnel_key,
            *headers,
            discriminator,
            terms,
            row.status,
            gateway.chassis not in (None, chassis_ref(db)),
        )


def _local_gateway(db: Engine, port: sb.PortBinding) -> sb.PortBinding | None:
    """The port or its `chassisredirect` port, if that is on this chassis."""
    ref = port.uuid if port.type == L3GATEWAY else port_ref(db, f"cr-{port.logical_port}")
    return db.get(sb.PortBinding, ref) if ref is not None and is_here(db, ref) else None


def _source(port: sb.PortBinding, version: int) -> int | None:
    """The port's first address of an IP version."""
    return next(
        (ip.number for parsed in parse_address_lists(port.mac[:1]) for ip in parsed.ips if ip.version == version), None
    )


WATCHED = each((sb.BFD, _watched))
"""The BFD sessions that this chassis must run."""


class Running(Struct, eq=False):
    watch: Watch
    session: Session
    settles_at: float = NEVER
    """Until this time, the row keeps the status `up` that it had when the session started."""


class Sessions(Struct, eq=False):
    """Runs this chassis' BFD sessions and writes their state to the BFD table."""

    db: Engine
    running: dict[str, Running] = field(default_factory=dict)
    """The sessions, keyed by the UUID of their BFD row."""
    to_write: dict[str, None] = field(default_factory=dict)
    """The UUIDs of the BFD rows whose status may need an update."""

    def receive(self, request: Request, now: float) -> bool:
        """Pass a BFD packet to its session.

        Returns False if it belongs to no session, or if its TTL shows that it may have crossed a router.
        """
        ip = parse_ip(request.frame)
        if ip is None or ip.protocol != UDP or request.frame[ip.at + (8 if ip.version == 4 else 7)] != HOPS:
            return False
        try:
            packet = bfd.parse(udp.parse(request.frame[ip.data : ip.end]).payload)
        except Malformed:
            return False
        for running in self.running.values():
            watch = running.watch
            here = (watch.datapath, watch.version, watch.dst) == (request.read(METADATA), ip.version, ip.src)
            if here and packet.your_discriminator in (0, watch.discriminator):
                running.session.receive(packet, now)
                return True
        return False

    def tick(self, now: float) -> Iterator[PacketOut]:
        """Start and stop sessions to match the BFD table, and yield the packets that are due."""
        gained, lost = self.db.take(WATCHED)
        kept = {watch.row for watch in gained}
        for gone in lost:
            if gone.row not in kept:
                del self.running[gone.row]
        for watch in gained:
            self._run(watch, now)
        for running in self.running.values():
            running.session.tick(now)
            if running.settles_at < NEVER and (now >= running.settles_at or running.session.state == bfd.UP):
                running.settles_at = NEVER
                self.to_write[running.watch.row] = None
            for packet in running.session.take():
                yield enter(_frame(running.watch, packet), running.watch.datapath, running.watch.port)

    def _run(self, watch: Watch, now: float) -> None:
        running = self.running.get(watch.row)
        if running is None:
            session = Session(watch.discriminator, watch.terms, next_at=now)
            session.on_change = lambda: self.to_write.__setitem__(watch.row, None)
            # Allow at least one second per packet, because the peer sends no faster to a session that is not up.
            detection_s = watch.terms.multiplier * max(watch.terms.min_rx_us, SLOW_US) / 1e6
            self.running[watch.row] = Running(
                watch, session, now + max(detection_s, MIN_SETTLING_S) if watch.status == "up" else NEVER
            )
        else:
            running.watch = watch
            running.session.offer(watch.terms, now)
        self.to_write[watch.row] = None

    def due(self) -> float:
        """The next deadline of any session."""
        return min((min(running.session.due(), running.settles_at) for running in self.running.values()), default=NEVER)

    def operations(self) -> Iterator[Operation]:
        """The operations that update the sessions' states."""
        for running in filter(None, map(self.running.get, self.to_write)):
            row = self.db.get(sb.BFD, running.watch.row)
            status = STATES[running.session.state]
            if (
                row is not None
                and row.status != status
                and running.settles_at == NEVER
                and not running.watch.is_claimed_elsewhere
            ):
                yield Update(sb.BFD, by_uuid(row.uuid), {"status": status})
        self.to_write.clear()

    def repeat(self) -> None:
        """Make the next call of `operations` check the rows of all sessions, after a lost transaction."""
        self.to_write.update(dict.fromkeys(self.running))


def _frame(watch: Watch, packet: bfd.Bfd) -> bytes:
    datagram = udp.build(Udp(watch.src_port, bfd.PORT, bfd.build(packet)), watch.src, watch.dst)
    build, kind = (ipv4, IPV4) if watch.version == 4 else (ipv6, IPV6)
    return ethernet(BROADCAST, watch.mac.to_bytes(6, "big"), kind, build(watch.src, watch.dst, UDP, datagram))
