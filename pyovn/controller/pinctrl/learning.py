"""Learns MAC bindings (MAC_Binding), FDB entries (FDB) and the locations of virtual ports (Port_Binding) from packets.

The number of entries that wait to be written is limited.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from ipaddress import IPv4Address, IPv6Address
from typing import NamedTuple

from pyovn.controller.addresses import ip_number
from pyovn.controller.binding.links import peer_of, port_ref
from pyovn.controller.binding.ports import has_port
from pyovn.controller.host.chassis import chassis_ref, set_keys
from pyovn.controller.lflow.names import PORTS_BY_KEY
from pyovn.controller.pinctrl.request import INPORT, METADATA, Request
from pyovn.core.coverage import counter
from pyovn.core.number import whole_number
from pyovn.openflow.fields import FIELDS
from pyovn.ovsdb.operation import Condition, Insert, Operation, Update, by_uuid
from pyovn.packet.address_list import parse_address_list
from pyovn.query import Engine
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions

log = logging.getLogger("pinctrl")

LIMIT = 1024
"""Maximum number of learned entries that wait to be written."""


class Neighbor(NamedTuple):
    """A MAC binding that was learned on a router port. `datapath` and `port` are tunnel keys."""

    datapath: int
    port: int
    ip: str
    mac: str
    is_new: bool = True
    """Whether to create a MAC_Binding row if there is none. If False, only an existing row is updated."""


class FdbEntry(NamedTuple):
    """A MAC address that was learned on a logical switch port. `datapath` and `port` are tunnel keys."""

    datapath: int
    port: int
    mac: str


class VportClaim(NamedTuple):
    """A virtual port, and the port of the VM that has claimed it."""

    datapath: int
    port: int
    parent: int


LearnedEntry = Neighbor | FdbEntry | VportClaim
DROPPED = {
    Neighbor: counter("pinctrl_drop_put_mac_binding"),
    FdbEntry: counter("pinctrl_drop_put_fdb"),
    VportClaim: counter("pinctrl_drop_put_vport_binding"),
}

BACKOFF_MS, MAX_BACKOFF_MS = 1000, 10_000
"""A virtual port can be claimed again only after a delay, which grows with each claim."""

Postpone = Callable[[VportClaim, float], None]
"""A function that retries a virtual port's claim later. It takes the claim, and the seconds until the port's backoff
ends.
"""


def neighbor4(request: Request) -> Neighbor | None:
    """The MAC binding that a `put_arp` action reports: the input port, the IPv4 address in reg0, and the frame's source
    MAC address.
    """
    address = str(IPv4Address(request.read(FIELDS["reg0"])))
    return _neighbor(request, address)


def neighbor6(request: Request) -> Neighbor | None:
    """The MAC binding that a `put_nd` action reports: the input port, the IPv6 address in xxreg0, and the frame's
    source MAC address.
    """
    address = str(IPv6Address(request.read(FIELDS["xxreg0"])))
    return _neighbor(request, address)


def _neighbor(request: Request, address: str) -> Neighbor | None:
    if len(request.frame) < 12:
        return None
    return Neighbor(request.read(METADATA), request.read(INPORT), address, request.frame[6:12].hex(":"))


def fdb_entry(request: Request) -> FdbEntry | None:
    """The FDB entry that a `put_fdb` action reports: the input port and the frame's source MAC address."""
    if len(request.frame) < 12:
        return None
    return FdbEntry(request.read(METADATA), request.read(INPORT), request.frame[6:12].hex(":"))


def vport_claim(request: Request) -> VportClaim | None:
    """The claim that a `bind_vport` action reports: the virtual port's key, and the input port as its parent."""
    if len(request.payload) < 4:
        return None
    return VportClaim(request.read(METADATA), int.from_bytes(request.payload[:4], "big"), request.read(INPORT))


def remember(waiting: dict[LearnedEntry, None], thing: LearnedEntry | None) -> None:
    """Add an entry to be written; if there are too many, the oldest is dropped."""
    if thing is None:
        return
    waiting.pop(thing, None)
    waiting[thing] = None
    while len(waiting) > LIMIT:
        oldest = next(iter(waiting))
        DROPPED[type(oldest)].count += 1
        del waiting[oldest]


def port_by_key(db: Engine, datapath: int, key: int) -> sb.PortBinding | None:
    """The port with these datapath and port keys."""
    for ref in db.find(sb.DatapathBinding, "tunnel_key", datapath):
        for name in PORTS_BY_KEY(db, (ref, key)):
            return db.get(sb.PortBinding, port_ref(db, name) or "")
    return None


def learning_operations(
    db: Engine, waiting: Iterable[LearnedEntry], wall_ms: int, postpone: Postpone
) -> Iterator[Operation]:
    """The operations for learned entries; none for rows that exist already."""
    for entry in _latest_of_each_row(waiting):
        if isinstance(entry, Neighbor):
            yield from _neighbor_row(db, entry, wall_ms)
        elif isinstance(entry, FdbEntry):
            yield from _station_row(db, entry, wall_ms)
        else:
            yield from _virtual_row(db, entry, wall_ms, postpone)


def _latest_of_each_row(waiting: Iterable[LearnedEntry]) -> Iterable[LearnedEntry]:
    """The server would refuse a transaction that inserts the same row twice."""
    latest: dict[tuple[object, ...], LearnedEntry] = {}
    for entry in waiting:
        if isinstance(entry, Neighbor):
            row = entry.datapath, entry.port, entry.ip
            earlier = latest.get(row)
            is_new = entry.is_new or (isinstance(earlier, Neighbor) and earlier.is_new)
            latest[row] = entry._replace(is_new=is_new)
        elif isinstance(entry, FdbEntry):
            latest[entry.datapath, entry.mac] = entry
        else:
            latest[entry.datapath, entry.port] = entry
    return latest.values()


def find_neighbor(db: Engine, logical_port: str, ip: str) -> sb.MACBinding | None:
    """The MAC_Binding row for an IP address on a logical port, or None."""
    for ref in db.find(sb.MACBinding, "ip", ip):
        row = db.get(sb.MACBinding, ref)
        if row and row.logical_port == logical_port:
            return row
    return None


def _neighbor_row(db: Engine, learned: Neighbor, wall_ms: int) -> Iterator[Operation]:
    if not learned.is_new and not db.find(sb.MACBinding, "ip", learned.ip):
        return
    port = port_by_key(db, learned.datapath, learned.port)
    if port is None:
        return
    row = find_neighbor(db, port.logical_port, learned.ip)
    columns = {"mac": learned.mac, "timestamp": wall_ms}
    if row is None and learned.is_new and not _is_own_announcement(db, port, learned):
        yield Insert(
            sb.MACBinding, {"logical_port": port.logical_port, "ip": learned.ip, "datapath": port.datapath, **columns}
        )
    elif row is not None and row.mac != learned.mac:
        yield Update(sb.MACBinding, by_uuid(row.uuid), columns)


def _is_own_announcement(db: Engine, port: sb.PortBinding, learned: Neighbor) -> bool:
    """Whether a router port has heard another host announce one of the port's own NAT addresses.

    The logical flows keep such a gratuitous ARP from the router, but not a neighbor advertisement.
    """
    side = peer_of(db, port.uuid)
    row = db.get(sb.PortBinding, side) if side else None
    if row is None:
        return False
    entries = (
        parse_address_list(text.partition(" is_chassis_resident")[0])
        for text in row.nat_addresses
        if learned.mac in text.lower()
    )
    return any((ip.version, ip.number) == ip_number(learned.ip) for entry in entries if entry for ip in entry.ips)


def _station_row(db: Engine, learned: FdbEntry, wall_ms: int) -> Iterator[Operation]:
    for ref in db.find(sb.FDB, "mac", learned.mac):
        row = db.get(sb.FDB, ref)
        if row and row.dp_key == learned.datapath:
            if row.port_key != learned.port:
                yield from _moved_station(db, learned, row, wall_ms)
            return
    columns = {"mac": learned.mac, "dp_key": learned.datapath, "port_key": learned.port, "timestamp": wall_ms}
    yield Insert(sb.FDB, columns)


def _moved_station(db: Engine, learned: FdbEntry, row: sb.FDB, wall_ms: int) -> Iterator[Operation]:
    """Move an FDB entry to a new port, but never from a VM's port to a localnet port: other hosts see a VM's packets
    arrive from the physical network. The update's condition covers a concurrent write by the VM's own host.
    """
    old, new = (
        port.type if (port := port_by_key(db, learned.datapath, key)) else None for key in (row.port_key, learned.port)
    )
    unchanged = [Condition("port_key", "==", row.port_key)] if new == "localnet" else []
    if (old, new) != ("", "localnet"):
        yield Update(sb.FDB, [*by_uuid(row.uuid), *unchanged], {"port_key": learned.port, "timestamp": wall_ms})


def _virtual_row(db: Engine, learned: VportClaim, wall_ms: int, postpone: Postpone) -> Iterator[Operation]:
    row = port_by_key(db, learned.datapath, learned.port)
    parent = port_by_key(db, learned.datapath, learned.parent)
    ours = chassis_ref(db)
    if row is None or parent is None or ours is None or row.type != "virtual":
        return
    if has_port(row, ours) and row.virtual_parent == parent.logical_port:
        return
    last = _number(row.options, PortOptions.vport_last_claim)
    backoff = _number(row.options, PortOptions.vport_backoff)
    if wall_ms >= last + backoff:
        log.info(
            "Claiming virtual lport %s for this chassis with the virtual parent %s",
            row.logical_port,
            parent.logical_port,
        )
        yield Update(sb.PortBinding, by_uuid(row.uuid), {"chassis": ours, "virtual_parent": parent.logical_port})
        options: dict[str, str] = {
            PortOptions.vport_last_claim: str(wall_ms),
            PortOptions.vport_backoff: str(BACKOFF_MS),
        }
    else:
        longer = min(backoff + BACKOFF_MS, MAX_BACKOFF_MS)
        log.info("Postponing virtual lport %s claim by %d ms", row.logical_port, longer)
        options = {PortOptions.vport_backoff: str(longer)}
        # Limit the delay, because the clock of the host that made the last claim may be ahead.
        postpone(learned, min(last + longer - wall_ms + 1, MAX_BACKOFF_MS) / 1000)
    # Set only these keys, because the other options belong to ovn-northd.
    yield set_keys(sb.PortBinding, row.uuid, "options", row.options, options)


def _number(options: Mapping[str, str], key: str) -> int:
    return whole_number(options.get(key, ""))
