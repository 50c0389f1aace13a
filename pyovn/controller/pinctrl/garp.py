"""Gratuitous ARP (RFC 5227 3), RARP and unsolicited neighbor advertisements, here called announcements. They tell the
physical network that an address is on this host. Neighbor advertisements are sent only for routers, because VMs send
their own.

They are sent at once, then after 1, 2, 4 and 8 seconds. With `garp-max-timeout-sec`, they are repeated forever with at
most that interval.

While BFD is down between gateways, a backup also announces the router's addresses, and the physical switches follow it.
So the announcements restart with each change of a *rival*: another chassis that may have announced the same address.
They also restart when this host claims a gateway port, because a host that was paused has seen no rival come and go.

Physical switches learn MAC addresses, so the first announcement of each goes ahead of all others. These are paced, so
that ovs-vswitchd has time for the traffic of the routers that have just moved.

An announcement is a broadcast, which ovs-vswitchd copies to each local port. If all these ports announce themselves at
once, as after a reboot, the work would be quadratic. So announcements above a rate limit go only to the physical
network.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain, islice
from typing import NamedTuple

from pyovn.controller.binding.ha import flap_count, is_alive, members_of
from pyovn.controller.binding.links import peer_of, port_ref
from pyovn.controller.binding.local_datapaths import datapath_key, is_local
from pyovn.controller.binding.ports import is_active, is_here, is_main
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.settings import setting
from pyovn.controller.lflow.residence import RESIDENT
from pyovn.controller.physical.neighbors import RouterLink, routers_of
from pyovn.controller.physical.ports import L3GATEWAY, PATCH, VIF, localnet_of, port_keys
from pyovn.controller.pinctrl.frame import ARP, ethernet
from pyovn.controller.pinctrl.learning import Neighbor
from pyovn.controller.pinctrl.neighbors import unsolicited_advertisement
from pyovn.controller.pinctrl.request import enter
from pyovn.controller.pinctrl.timers import Timers
from pyovn.controller.tables import LogicalFlag
from pyovn.core.machine import NEVER
from pyovn.core.number import whole_number
from pyovn.logical.lexer import unquote
from pyovn.openflow.message import PacketOut
from pyovn.packet.address import format_ipv4, format_ipv6, format_mac
from pyovn.packet.address_list import parse_address_list
from pyovn.query import Engine, cross, each, index, some
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import RouterOptions, SwitchPortOptions
from pyovn.schemas.vswitch_settings import HostIds

FIRST_S, LAST_S = 1.0, 16.0
"""In seconds: the first interval, which doubles each time, and the interval at which announcements stop."""
LAST_WORD_S = 0.3
"""A standby that is cut off takes over until it notices that. Our announcements follow its own by this time."""
FLOODS_A_SECOND, FLOOD_BURST = 2.0, 16.0
"""The rate and burst size for GARPs and RARPs that are also flooded to this host's ports. Any others go only to the
physical network.
"""
BATCH, BATCH_S = 64, 0.1
"""The announcements of one turn, and the pause after it, unless a MAC address is still waiting for its first."""
DOUBLINGS = 40
"""The limit on the exponent of the backoff, so that the interval does not overflow when GARPs are repeated forever."""
RARP = 0x8035
REQUEST = 1
REVERSE_REQUEST = 3
BROADCAST = b"\xff" * 6


class Garp(NamedTuple):
    """An address to announce, with the tunnel keys of the datapath and port at which the packet enters the pipeline."""

    datapath: int
    port: int
    mac: int
    ip: int | None
    """The IP address, or None if only the MAC address is known."""
    resident: str = ""
    """The Port_Binding whose chassis currently owns the address."""
    is_ipv6: bool = False


def _announced(db: Engine, ref: str) -> Iterator[Garp]:
    row = db.get(sb.PortBinding, ref)
    if row is None or not is_local(db, row.datapath) or localnet_of(db, row.datapath) is None:
        return
    key = datapath_key(db, row.datapath)
    if key is None or is_disabled(db, row):
        return
    owned = _machine(db, row) if row.type == VIF else _translated(db, row)
    for resident, addresses in owned:
        for ip in addresses.ipv4 or (None,):
            yield Garp(key, row.tunnel_key, addresses.mac, ip, resident)
        for ip in addresses.ipv6:
            yield Garp(key, row.tunnel_key, addresses.mac, ip, resident, is_ipv6=True)


def is_disabled(db: Engine, row: sb.PortBinding) -> bool:
    """Whether the port, or the router behind it, has `disable_garp_rarp`."""
    peer = db.get(sb.PortBinding, peer_of(db, row.uuid) or "")
    router = db.get(sb.DatapathBinding, peer.datapath) if peer else None
    return SwitchPortOptions.disable_garp_rarp(row.options) or (
        router is not None and RouterOptions.disable_garp_rarp(router.external_ids)
    )


ANNOUNCED = each((some(sb.PortBinding, lambda row: row.type == VIF or bool(row.nat_addresses)), _announced))
"""All addresses that this host announces."""


def _by_resident(_: Engine, of: Garp) -> Iterator[tuple[str, Garp]]:
    yield of.resident, of


_BY_RESIDENT = index((ANNOUNCED, _by_resident))


class _Session(NamedTuple):
    is_up: bool
    flaps: tuple[str, ...]


class _Rival(NamedTuple):
    """Another chassis that may announce the addresses of a port: it has claimed the port, or is a standby."""

    resident: str
    chassis: str
    session: _Session | None = None
    """The BFD session with a standby."""


def _rivals(db: Engine, resident: str) -> Iterator[_Rival]:
    row = db.get(sb.PortBinding, resident)
    ours = chassis_ref(db)
    if row is None:
        return
    if row.chassis is not None and row.chassis != ours:
        yield _Rival(resident, row.chassis)
    if not row.ha_chassis_group:
        return
    for member in members_of(db, row.ha_chassis_group):
        if member.chassis != ours:
            yield _Rival(
                resident, member.chassis, _Session(is_alive(db, member.chassis), flap_count(db, member.chassis))
            )


RIVALS = each((_BY_RESIDENT, _rivals))


class _Sender(NamedTuple):
    """The tunnel key of the switch port at which a GARP enters, and the GARP's addresses as text."""

    port: int
    ip: str
    mac: str


def _sender(_: Engine, of: Garp) -> Iterator[tuple[int, _Sender]]:
    if of.ip is not None:
        yield (
            of.datapath,
            _Sender(of.port, format_ipv6(of.ip) if of.is_ipv6 else format_ipv4(of.ip), format_mac(of.mac)),
        )


def _switch_key(_: Engine, of: Garp) -> Iterator[int]:
    yield of.datapath


def _learning_routers(db: Engine, key: int) -> Iterator[tuple[int, RouterLink]]:
    for switch in db.find(sb.DatapathBinding, "tunnel_key", key):
        for link in routers_of(db, switch):
            if link.learns_requests:
                yield key, link


def _learned(sender: _Sender, link: RouterLink) -> Iterator[Neighbor]:
    if link.port != sender.port:
        yield Neighbor(link.router.datapath, link.router.port, sender.ip, sender.mac)


SENDERS = each((ANNOUNCED, _sender))
LEARNED = cross(index((ANNOUNCED, _sender)), index((each((ANNOUNCED, _switch_key)), _learning_routers)), _learned)
"""The MAC bindings that routers on this host would learn from this host's GARPs. They are written directly, because the
packets are not sent to the routers.
"""


def _corrections(db: Engine, switch_key: int, sender: _Sender) -> Iterator[Neighbor]:
    """The MAC bindings that a GARP changes, also in routers that learn no new ones from it.

    They are found by the address, because there may be millions of pairs of an address and a router.
    """
    for ref in db.find(sb.MACBinding, "ip", sender.ip):
        row = db.get(sb.MACBinding, ref)
        port = port_ref(db, row.logical_port) if row and row.mac != sender.mac else None
        keys = port_keys(db, port) if port else None
        side = db.get(sb.PortBinding, peer_of(db, port) or "") if port else None
        if keys and side and side.tunnel_key != sender.port and datapath_key(db, side.datapath) == switch_key:
            yield Neighbor(keys.datapath, keys.port, sender.ip, sender.mac, is_new=False)


class Addresses(NamedTuple):
    mac: int
    ipv4: tuple[int, ...]
    ipv6: tuple[int, ...] = ()


def _machine(db: Engine, row: sb.PortBinding) -> Iterator[tuple[str, Addresses]]:
    """The MAC address and first IPv4 address of a VM whose main chassis is this host."""
    found = next((addresses for addresses in map(parse_addresses, row.mac) if addresses), None)
    if found is not None and is_main(db, row.uuid):
        yield row.uuid, Addresses(found.mac, found.ipv4[:1])


def _translated(db: Engine, row: sb.PortBinding) -> Iterator[tuple[str, Addresses]]:
    """The external addresses of NAT rules that reside on this host, because the gateway or the rule's logical port is
    active here.
    """
    if row.type != PATCH and not (row.type == L3GATEWAY and is_here(db, row.uuid)):
        return
    for resident, addresses in nat_addresses(db, row):
        is_at_home = row.type == L3GATEWAY if resident == row.uuid else is_active(db, resident)
        if is_at_home:
            yield resident, addresses


def nat_addresses(db: Engine, row: sb.PortBinding) -> Iterator[tuple[str, Addresses]]:
    """The valid entries of `nat_addresses`, each with the Port_Binding that it names, or else with the row itself."""
    for text in row.nat_addresses:
        named = RESIDENT.search(text)
        resident = port_ref(db, unquote(named[1])) if named else row.uuid
        addresses = parse_addresses(RESIDENT.sub("", text))
        if addresses and resident:
            yield resident, addresses


def parse_addresses(text: str) -> Addresses | None:
    """The addresses in `MAC [IP…]`; None without a MAC address."""
    parsed = parse_address_list(text)
    if parsed is None:
        return None
    ipv4 = tuple(ip.number for ip in parsed.ips if ip.version == 4)
    ipv6 = tuple(ip.number for ip in parsed.ips if ip.version == 6)
    return Addresses(parsed.mac, ipv4, ipv6)


def announcement_frame(of: Garp) -> bytes:
    """Gratuitous ARP, a neighbor advertisement, or RARP without an IP address."""
    mac = of.mac.to_bytes(6, "big")
    fixed = b"\0\x01\x08\0\x06\x04"
    if of.ip is None:
        return ethernet(BROADCAST, mac, RARP, fixed + REVERSE_REQUEST.to_bytes(2, "big") + (mac + bytes(4)) * 2)
    if of.is_ipv6:
        return unsolicited_advertisement(mac, of.ip)
    ip = of.ip.to_bytes(4, "big")
    return ethernet(BROADCAST, mac, ARP, fixed + REQUEST.to_bytes(2, "big") + mac + ip + bytes(6) + ip)


def announcement(of: Garp, *, floods: bool = True) -> PacketOut:
    flags = 0 if floods else int(LogicalFlag.PHYSICAL_NETWORK_ONLY)
    return enter(announcement_frame(of), of.datapath, of.port, flags)


class _Writes(NamedTuple):
    """The reasons to write MAC bindings in one transaction."""

    neighbors: tuple[Neighbor, ...] = ()
    senders: tuple[tuple[int, _Sender], ...] = ()


class GarpSender:
    """Schedules announcements with exponential backoff."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._timers = Timers(db, ANNOUNCED, longest_wait)
        self._first: dict[Garp, int] = {}
        self._others: dict[Garp, int] = {}
        """The announcements that are due, each with its number in the series."""
        self._pauses_until = 0.0
        self._unwritten = _Writes()
        self._written = _Writes()
        self._floods, self._counted_at = FLOOD_BURST, 0.0
        """A token bucket that limits how many GARPs and RARPs are also flooded to local ports."""

    def tick(self, now: float) -> Iterator[PacketOut]:
        """The announcements that are due."""
        changed = self._db.take(RIVALS).lost
        silenced = {rival.resident for rival in changed if rival.session and rival.session.is_up}
        self.start_again({rival.resident for rival in changed} - silenced, now)
        self.start_again(silenced, now + LAST_WORD_S)
        self._queue_expired(now)
        for of, times in self._take_batch(now):
            yield announcement(of, floods=self._may_flood(now))
            limit, for_ever = longest_wait(self._db)
            wait_s = FIRST_S * 2 ** min(times - 1, DOUBLINGS)
            if for_ever or wait_s < limit:
                self._timers.schedule(of, now + min(wait_s, limit))

    def start_again(self, ports: Iterable[str], at: float) -> None:
        """Repeat the announcements of the addresses that reside on these Port_Bindings."""
        for port in sorted(ports):
            for of in _BY_RESIDENT(self._db, port):
                if self._timers.start_again(of, at):
                    self._others.pop(of, None)

    def _queue_expired(self, now: float) -> None:
        macs = set()
        for of, times in self._timers.pop_expired(now):
            is_first = times == 1 and (of.datapath, of.mac) not in macs
            if is_first:
                macs.add((of.datapath, of.mac))
            (self._first if is_first else self._others)[of] = times

    def _take_batch(self, now: float) -> list[tuple[Garp, int]]:
        """The announcements for this turn, without those whose address has left this host meanwhile."""
        batch = list(islice(self._first.items(), BATCH))
        for of, _ in batch:
            del self._first[of]
        if now >= self._pauses_until:
            others = list(islice(self._others.items(), BATCH - len(batch)))
            for of, _ in others:
                del self._others[of]
            self._pauses_until = now + BATCH_S if others and self._others else now
            batch += others
        return [(of, times) for of, times in batch if of in self._timers]

    def _may_flood(self, now: float) -> bool:
        tokens = min(self._floods + (now - self._counted_at) * FLOODS_A_SECOND, FLOOD_BURST)
        self._counted_at = now
        self._floods = tokens - 1 if tokens >= 1 else tokens
        return tokens >= 1

    def learned(self) -> tuple[Neighbor, ...]:
        """The MAC bindings to write for the addresses that were added to `ANNOUNCED` since the last call."""
        db = self._db
        # Repeat only the entries that are still valid, because an address may have moved elsewhere since the write
        # failed.
        again, self._unwritten = self._unwritten, _Writes()
        neighbors = set(db.items(LEARNED)).intersection(again.neighbors) if again.neighbors else ()
        senders = set(db.items(SENDERS)).intersection(again.senders) if again.senders else ()
        self._written = _Writes(
            (*sorted(neighbors), *db.take(LEARNED).gained), (*sorted(senders), *db.take(SENDERS).gained)
        )
        corrections = (_corrections(db, *sender) for sender in self._written.senders)
        return tuple(chain(self._written.neighbors, *corrections))

    def repeat(self) -> None:
        """Make `learned` return its last result again, as far as that is still valid."""
        self._unwritten = self._written

    def due(self) -> float:
        if self._first:
            return 0.0
        return min(self._timers.due(), self._pauses_until if self._others else NEVER)


def longest_wait(db: Engine) -> tuple[float, bool]:
    """The maximum interval between GARPs in seconds, and whether they are repeated forever."""
    longest_s = whole_number(setting(db, HostIds.garp_max_timeout_sec) or "")
    return (float(longest_s), True) if longest_s else (LAST_S, False)
