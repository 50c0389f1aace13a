"""Packets that wait until their next hop's MAC address is resolved.

Limited in number and time; the oldest are dropped first.
"""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Address, IPv6Address
from typing import NamedTuple

from msgspec import Struct, field

from pyovn.controller.pinctrl.learning import find_neighbor, port_by_key
from pyovn.controller.pinctrl.request import METADATA, OUTPORT, Request
from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.message import PacketIn, Resume
from pyovn.packet.address import parse_mac
from pyovn.query import Engine
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions

OVERFLOW = counter("pinctrl_drop_buffered_packets_map")

WAIT_S = 10.0
"""Maximum seconds that a packet waits."""
MAX_HOPS = 1000
MIN_DEPTH, MAX_DEPTH = 4, 32
"""The number of packets queued for one next hop: `MAX_DEPTH` while few next hops are unresolved, down to `MIN_DEPTH`
when many are. The newest packets are kept (RFC 1122 2.3.2.2).
"""


class Hop(NamedTuple):
    """A next hop's IP address, with the tunnel keys of the router and its output port."""

    datapath: int
    port: int
    ip: str


class Queue(Struct):
    """The packets for one next hop."""

    until: float
    packets: list[PacketIn] = field(default_factory=list)


Buffers = dict[Hop, Queue]


def hop_of(request: Request, version: int) -> Hop:
    """The next hop for which a packet triggered ARP (4) or ND (6)."""
    address = IPv4Address(request.read(FIELDS["reg0"])) if version == 4 else IPv6Address(request.read(FIELDS["xxreg0"]))
    return Hop(request.read(METADATA), request.read(OUTPORT), str(address))


def hold(buffers: Buffers, hop: Hop, packet: PacketIn, now: float) -> None:
    """Buffer a paused packet."""
    queue = buffers.setdefault(hop, Queue(now + WAIT_S))
    while len(buffers) > MAX_HOPS:
        OVERFLOW.count += 1
        del buffers[next(iter(buffers))]
    depth = min(MIN_DEPTH * MAX_HOPS // len(buffers), MAX_DEPTH)
    queue.packets = [*queue.packets, packet][-depth:]


def release(db: Engine, buffers: Buffers, now: float) -> Iterator[Resume]:
    """Take the packets whose next hop is resolved, and drop those that waited too long."""
    for hop, queue in list(buffers.items()):
        # Before the full lookup, check cheaply for any MAC binding of the address: an address scan leaves hundreds of
        # next hops without one.
        mac = _resolve(db, hop) if db.find(sb.MACBinding, "ip", hop.ip) else None
        if mac is not None:
            del buffers[hop]
            for packet in queue.packets:
                yield Resume(_addressed(packet, mac))
        elif queue.until <= now:
            del buffers[hop]


def _resolve(db: Engine, hop: Hop) -> bytes | None:
    """The next hop's MAC address, or None.

    For a gateway port (`cr-PORT`), the MAC binding is looked up on its router port.
    """
    port = port_by_key(db, hop.datapath, hop.port)
    row = find_neighbor(db, port.options.get(PortOptions.distributed_port, port.logical_port), hop.ip) if port else None
    mac = parse_mac(row.mac) if row else None
    return None if mac is None else mac.to_bytes(6)


def _addressed(packet: PacketIn, mac: bytes) -> PacketIn:
    return PacketIn(
        mac + packet.data[6:],
        packet.reason,
        packet.table,
        packet.cookie,
        packet.metadata,
        packet.total_len,
        None,
        packet.userdata,
        packet.continuation,
    )


def next_expiry(buffers: Buffers) -> float:
    """The time at which the oldest queue expires, or NEVER."""
    return min((queue.until for queue in buffers.values()), default=NEVER)
