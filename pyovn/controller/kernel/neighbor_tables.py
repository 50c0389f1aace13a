"""Exchanges EVPN addresses with routing daemons through the kernel's neighbor tables and FDBs.

It writes the addresses of local ports, and reads the addresses that the daemons have added. An entry belongs to OVN if
it is static, and neither permanent nor marked as externally learned.
"""

from __future__ import annotations

import logging
import os
import socket
import struct
from collections.abc import Collection, Iterator
from contextlib import suppress
from ipaddress import ip_address
from typing import NamedTuple

from pyovn.controller.evpn.neighbors import FLOOD, Address, Family, Neighbor, Table
from pyovn.packet.address import format_mac
from pyovn.packet.ethernet import mac_from_text
from pyovn.runtime.linux.netlink import (
    CREATE,
    DUMP,
    LINKS,
    NEIGHBORS,
    REPLACE,
    Netlink,
    Reply,
    Watch,
    attribute,
    attributes,
)

log = logging.getLogger("neighbor_exchange_netlink")

_NEW = 28
_DELETE = 29
_GET = 30
_NEIGHBOR = struct.Struct("=BxHiHBB")
_NUMBER = struct.Struct("=I")
_PORT = struct.Struct("!H")
_DESTINATION = 1
_MAC = 2
_VLAN_ID = 5
_UDP_PORT = 6
_DEVICE = 8
_SOURCE_VNI = 11
_STATIC = 0x40
_PERMANENT = 0x80
_LEARNED_ELSEWHERE = 0x10
_FAMILIES = {Family.FDB: 7, Family.IPV4: socket.AF_INET, Family.IPV6: socket.AF_INET6}


class Entry(NamedTuple):
    """An entry of a kernel neighbor table or FDB."""

    state: int
    flags: int
    mac: str
    ip: str
    port: int
    vni: int | None

    @property
    def is_ours(self) -> bool:
        """Whether OVN has written the entry. The kernel itself adds static entries for multicast addresses."""
        is_static = self.state & (_STATIC | _PERMANENT) == _STATIC and not self.flags & _LEARNED_ELSEWHERE
        return is_static and bool(self.mac) and not mac_from_text(self.mac) >> 40 & 1

    def as_neighbor(self, table: Table) -> Neighbor | None:
        """The entry as ovn-controller sees it: an address learned by a routing daemon, or a remote VTEP for BUM
        traffic.
        """
        floods = table.family is Family.FDB and self.mac == FLOOD and self.state & _STATIC and self.state & _PERMANENT
        is_learned = self.flags & _LEARNED_ELSEWHERE and (
            table.family is Family.FDB or (self.state & _STATIC and self.mac != FLOOD)
        )
        if not self.ip or not self.mac or not (floods or is_learned):
            return None
        return Neighbor(table.family, table.device, self.mac, self.ip, self.port, self.vni)


class NeighborTables:
    """Writes the desired entries to the neighbor tables, and reports the entries of other programs."""

    def __init__(self) -> None:
        self._netlink = Netlink(is_strict=True)
        self._watch = Watch(LINKS | NEIGHBORS)
        self._tables: frozenset[Table] = frozenset()
        self._foreign: set[Neighbor] = set()

    def fileno(self) -> int:
        return self._watch.fileno()

    def follow(self, wanted: Collection[Table]) -> dict[str, Neighbor | None] | None:
        """Write the wanted addresses.

        Returns the changes to other programs' entries, with None as the value of a removed entry, or None if nothing
        has changed.
        """
        tables = frozenset(wanted)
        news = self._watch.news()
        if tables == self._tables and news is not None and not self._concerns(news):
            return None
        wanted_keys = {(table.family, table.device) for table in tables}
        for table in self._tables:
            if (table.family, table.device) not in wanted_keys:
                self._update(table._replace(addresses=()))
        foreign = {neighbor for table in sorted(tables) for neighbor in self._update(table)}
        changed: dict[str, Neighbor | None] = {repr(neighbor): None for neighbor in self._foreign - foreign}
        changed.update((repr(neighbor), neighbor) for neighbor in foreign - self._foreign)
        self._tables = tables
        self._foreign = foreign
        return changed

    def close(self) -> None:
        """Stop monitoring, and leave the kernel's entries unchanged."""
        self._netlink.close()
        self._watch.close()

    def _concerns(self, news: Collection[Reply]) -> bool:
        """Whether any netlink notification in `news` concerns the neighbors of a monitored device, or is about a device
        itself.
        """
        devices = {_index(table.device) for table in self._tables}
        for kind, body, _ in news:
            if kind not in (_NEW, _DELETE) or (
                len(body) >= _NEIGHBOR.size and _NEIGHBOR.unpack_from(body)[2] in devices
            ):
                return True
        return False

    def _update(self, table: Table) -> Iterator[Neighbor]:
        """Write the wanted addresses to a table; returns the entries of other programs."""
        device = _index(table.device)
        if not device:
            return iter(())
        entries = list(self._read(table.family, device))
        ours = {entry for entry in entries if entry.is_ours}
        held = {Address(entry.mac, entry.ip) for entry in ours if not entry.port}
        for entry in sorted(ours):
            if entry.port or Address(entry.mac, entry.ip) not in table.addresses:
                self._change(_DELETE, table, device, entry)
        for mac, ip in table.addresses:
            if Address(mac, ip) not in held:
                self._change(_NEW, table, device, Entry(_STATIC, 0, mac, ip, 0, None))
        return (neighbor for entry in entries if (neighbor := entry.as_neighbor(table)))

    def _read(self, family: Family, device: int) -> Iterator[Entry]:
        """The entries of a device, without those that have a VLAN, which are duplicates."""
        question = _NEIGHBOR.pack(_FAMILIES[family], 0, 0, 0, 0, 0) + attribute(_DEVICE, _NUMBER.pack(device))
        # Ignore errors, because the device may have been deleted meanwhile.
        with suppress(OSError):
            for _, body, _ in self._netlink.request(_GET, question, DUMP):
                kind, _, index, state, flags, _ = _NEIGHBOR.unpack_from(body)
                attrs = dict(attributes(body[_NEIGHBOR.size :]))
                if kind == _FAMILIES[family] and index == device and _VLAN_ID not in attrs:
                    yield _entry(state, flags, attrs)

    def _change(self, kind: int, table: Table, device: int, entry: Entry) -> None:
        header = _NEIGHBOR.pack(_FAMILIES[table.family], 0, device, _STATIC, 0, 0)
        body = attribute(_MAC, mac_from_text(entry.mac).to_bytes(6, "big"))
        body += attribute(_DESTINATION, ip_address(entry.ip).packed) if entry.ip else b""
        body += attribute(_UDP_PORT, _PORT.pack(entry.port)) if entry.port else b""
        try:
            self._netlink.request(kind, header + body, CREATE | REPLACE if kind == _NEW else 0)
        except OSError as error:
            what = "add" if kind == _NEW else "delete"
            reason = os.strerror(error.errno or 0)
            log.warning(
                "Unable to %s neighbor %s of %s: %s", what, f"{entry.mac} {entry.ip}".strip(), table.device, reason
            )


def _entry(state: int, flags: int, attrs: dict[int, bytes]) -> Entry:
    mac = attrs.get(_MAC, b"")
    ip = attrs.get(_DESTINATION, b"")
    port = _PORT.unpack(attrs[_UDP_PORT])[0] if len(attrs.get(_UDP_PORT, b"")) == 2 else 0
    vni = _NUMBER.unpack(attrs[_SOURCE_VNI])[0] if len(attrs.get(_SOURCE_VNI, b"")) == 4 else None
    mac_shown = format_mac(int.from_bytes(mac, "big")) if len(mac) == 6 else ""
    return Entry(state, flags, mac_shown, str(ip_address(ip)) if len(ip) in (4, 16) else "", port, vni)


def _index(device: str) -> int:
    """The ifindex of a device; 0 if it does not exist."""
    try:
        return socket.if_nametoindex(device)
    except OSError:
        return 0
