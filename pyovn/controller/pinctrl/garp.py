"""Gratuitous ARP (RFC 5227 3), RARP and unsolicited neighbor advertisements, here called announcements. They tell the
physical network that an address is on this host. Neighbor advertisements are sent only for routers, because VMs send
their own.

They are sent at once, then after 1, 2, 4 and 8 seconds. With `garp-max-timeout-sec`, they are repeated forever with at
most that interval.

While BFD is down between gateways, a backup also announces the router's addresses, and the physical switches follow it.
So the announcements restart when a *rival* disappears: another chassis that may have announced the same address.
On a gateway that may yield, they also restart when a rival appears. A standby that is cut off loses its BFD sessions
one by one, so it can announce the addresses once before it knows that it is alone.

An announcement is a broadcast, which ovs-vswitchd copies to each local port. If all these ports announce themselves at
once, as after a reboot, the work would be quadratic. So announcements above a rate limit go only to the physical
network.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.ha import is_alive, members_of
from pyovn.controller.binding.local_datapaths import datapath_key, is_local, peer_of, port_ref
from pyovn.controller.binding.ports import is_active, is_here, is_main
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.settings import may_yield, setting
from pyovn.controller.physical.neighbors import RouterLink, routers_of
from pyovn.controller.physical.ports import L3GATEWAY, PATCH, VIF, localnet_of
from pyovn.controller.pinctrl.frame import ARP, ethernet
from pyovn.controller.pinctrl.learning import Neighbor
from pyovn.controller.pinctrl.neighbors import unsolicited_advertisement
from pyovn.controller.pinctrl.request import enter
from pyovn.controller.pinctrl.timers import Timers
from pyovn.controller.tables import LogicalFlag
from pyovn.core.number import whole_number
from pyovn.logical.lexer import STRING_LITERAL, unquote
from pyovn.openflow.message import PacketOut
from pyovn.packet.address import format_ipv4, format_ipv6, format_mac
from pyovn.packet.address_list import parse_address_list
from pyovn.query import Engine, cross, each, index, some
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import RouterOptions, SwitchPortOptions
from pyovn.schemas.vswitch_settings import HostIds

FIRST_S, LAST_S = 1.0, 16.0
"""In seconds: the first interval, which doubles each time, and the interval at which announcements stop."""
FLOODS_A_SECOND, FLOOD_BURST = 2.0, 16.0
"""The rate and burst size for GARPs and RARPs that are also flooded to this host's ports. Any others go only to the
physical network.
"""
DOUBLINGS = 40
"""The limit on the exponent of the backoff, so that the interval does not overflow when GARPs are repeated forever."""
RARP = 0x8035
REQUEST = 1
REVERSE_REQUEST = 3
BROADCAST = b"\xff" * 6
RESIDENT = re.compile(rf"is_chassis_resident\(({STRING_LITERAL})\)")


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
    if key is None or _is_disabled(db, row):
        return
    owned = _machine(db, row) if row.type == VIF else _translated(db, row)
    for resident, addresses in owned:
        for ip in addresses.ipv4 or (None,):
            yield Garp(key, row.tunnel_key, addresses.mac, ip, resident)
        for ip in addresses.ipv6:
            yield Garp(key, row.tunnel_key, addresses.mac, ip, resident, is_ipv6=True)


def _is_disabled(db: Engine, row: sb.PortBinding) -> bool:
    """Whether the port, or the router behind it, has `disable_garp_rarp`."""
    peer = db.get(sb.PortBinding, peer_of(db, row.uuid) or "")
    router = db.get(sb.DatapathBinding, peer.datapath) if peer else None
    return SwitchPortOptions.disable_garp_rarp(row.options) or (
        router is not None and RouterOptions.disable_garp_rarp(router.external_ids)
    )


ANNOUNCED = each((some(sb.PortBinding, lambda row: row.type == VIF or bool(row.nat_addresses)), _announced))
"""All addresses that this host announces."""


def _rivals(db: Engine, of: Garp) -> Iterator[tuple[Garp, str, bool]]:
    """The other chassis that may send GARPs for the same address.

    The last item is True for a chassis that has claimed the port, and False for a standby gateway whose BFD session is
    down.
    """
    row = db.get(sb.PortBinding, of.resident)
    ours = chassis_ref(db)
    if row is None:
        return
    if row.chassis is not None and row.chassis != ours:
        yield of, row.chassis, True
    if not row.ha_chassis_group:
        return
    for member in members_of(db, row.ha_chassis_group):
        if member.chassis != ours and not is_alive(db, member.chassis):
            yield of, member.chassis, False


RIVALS = each((ANNOUNCED, _rivals))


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


def _routers(db: Engine, key: int) -> Iterator[tuple[int, RouterLink]]:
    for switch in db.find(sb.DatapathBinding, "tunnel_key", key):
        for link in routers_of(db, switch):
            yield key, link


def _learned(sender: _Sender, link: RouterLink) -> Iterator[Neighbor]:
    if link.port != sender.port:
        yield Neighbor(link.router.datapath, link.router.port, sender.ip, sender.mac, link.learns_requests)


LEARNED = cross(index((ANNOUNCED, _sender)), index((each((ANNOUNCED, _switch_key)), _routers)), _learned)
"""The MAC bindings that routers on this host would learn from this host's GARPs. They are written directly, because the
packets are not sent to the routers.
"""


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
    for text in row.nat_addresses:
        named = RESIDENT.search(text)
        resident = port_ref(db, unquote(named[1])) if named else row.uuid
        addresses = parse_addresses(RESIDENT.sub("", text))
        at_home = resident is not None and (row.type == L3GATEWAY if named is None else is_active(db, resident))
        if addresses and resident and at_home:
            yield resident, addresses


def parse_addresses(text: str) -> Addresses | None:
    """The addresses in `MAC [IP…]`; None without a MAC address."""
    parsed = parse_address_list(text)
    if parsed is None:
        return None
    ipv4 = tuple(ip.number for ip in parsed.ips if ip.version == 4)
    ipv6 = tuple(ip.number for ip in parsed.ips if ip.version == 6)
    return Addresses(parsed.mac, ipv4, ipv6)


def announcement(of: Garp, *, floods: bool = True) -> PacketOut:
    """The packet: gratuitous ARP, a neighbor advertisement, or RARP without an IP address."""
    mac = of.mac.to_bytes(6, "big")
    fixed = b"\0\x01\x08\0\x06\x04"
    if of.ip is None:
        frame = ethernet(BROADCAST, mac, RARP, fixed + REVERSE_REQUEST.to_bytes(2, "big") + (mac + bytes(4)) * 2)
    elif of.is_ipv6:
        frame = unsolicited_advertisement(mac, of.ip)
    else:
        ip = of.ip.to_bytes(4, "big")
        frame = ethernet(BROADCAST, mac, ARP, fixed + REQUEST.to_bytes(2, "big") + mac + ip + bytes(6) + ip)
    return enter(frame, of.datapath, of.port, 0 if floods else int(LogicalFlag.PHYSICAL_NETWORK_ONLY))


class GarpSender:
    """Schedules announcements with exponential backoff."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._timers = Timers(db, ANNOUNCED, longest_wait)
        self._last_learned: tuple[Neighbor, ...] = ()
        self._again: tuple[Neighbor, ...] = ()
        self._floods, self._counted_at = FLOOD_BURST, 0.0
        """A token bucket that limits how many GARPs and RARPs are also flooded to local ports."""

    def tick(self, now: float) -> Iterator[PacketOut]:
        """The announcements that are due."""
        rivals = self._db.take(RIVALS)
        for of, _, _ in rivals.lost:
            self._timers.start_again(of, now)
        for of, _, has_claimed in rivals.gained:
            if not has_claimed and may_yield(self._db):
                self._timers.start_again(of, now)
        for of, times in self._timers.pop_expired(now):
            yield announcement(of, floods=self._may_flood(now))
            limit, for_ever = longest_wait(self._db)
            wait_s = FIRST_S * 2 ** min(times - 1, DOUBLINGS)
            if for_ever or wait_s < limit:
                self._timers.schedule(of, now + min(wait_s, limit))

    def _may_flood(self, now: float) -> bool:
        tokens = min(self._floods + (now - self._counted_at) * FLOODS_A_SECOND, FLOOD_BURST)
        self._counted_at = now
        self._floods = tokens - 1 if tokens >= 1 else tokens
        return tokens >= 1

    def learned(self) -> tuple[Neighbor, ...]:
        """The MAC bindings to write for the addresses that were added to `ANNOUNCED` since the last call."""
        # Repeat only the entries that are still valid, because an address may have moved elsewhere since the write
        # failed.
        valid = set(self._db.items(LEARNED) if self._again else ())
        again = [neighbor for neighbor in self._again if neighbor in valid]
        self._last_learned = (*again, *self._db.take(LEARNED).gained)
        self._again = ()
        return self._last_learned

    def repeat(self) -> None:
        """Make `learned` return its last result again, as far as that is still valid."""
        self._again = self._last_learned

    def due(self) -> float:
        return self._timers.due()


def longest_wait(db: Engine) -> tuple[float, bool]:
    """The maximum interval between GARPs in seconds, and whether they are repeated forever."""
    longest_s = whole_number(setting(db, HostIds.garp_max_timeout_sec) or "")
    return (float(longest_s), True) if longest_s else (LAST_S, False)
