"""Periodic router advertisements (RFC 4861 6.2.4), sent by each chassis to its own VMs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple
from zlib import crc32

from pyovn.controller.addresses import ip_number
from pyovn.controller.binding.links import gateway_of, peer_of
from pyovn.controller.binding.local_datapaths import datapath_key, is_local
from pyovn.controller.binding.ports import is_here
from pyovn.controller.pinctrl.frame import IPV6, ethernet, icmpv6
from pyovn.controller.pinctrl.request import enter
from pyovn.controller.pinctrl.timers import Timers
from pyovn.controller.tables import LogicalFlag
from pyovn.core.number import whole_number
from pyovn.logical.actions.router_advertisement import advertisement
from pyovn.logical.lexer import LogicalError, quote
from pyovn.openflow.message import PacketOut
from pyovn.packet.address import parse_mac
from pyovn.query import Engine, each, some
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import RouterAdvertisements
from pyovn.schemas.sb_settings import PortOptions

ALL_NODES = 0xFF02 << 112 | 1
ALL_NODES_MAC = bytes.fromhex("333300000001")
FIRST, FIRST_S = 3, 16.0
"""The first three advertisements are at most 16 seconds apart, so that hosts soon learn of a new router (RFC 4861
6.2.4).
"""
MAX_INTERVAL_S = 600
MIN_INTERVAL_S = 200
TEXTS = (RouterAdvertisements.dnssl, RouterAdvertisements.route_info)


class Advertised(NamedTuple):
    """The router advertisement to send at a logical switch port, and the minimum and maximum interval between two of
    them.
    """

    datapath: int
    port: int
    flags: int
    mac: int
    src: int
    options: str
    """The options in the syntax of the arguments of `put_nd_ra_opts`."""
    shortest_s: float
    longest_s: float


def _advertised(db: Engine, ref: str) -> Iterator[Advertised]:
    row = db.get(sb.PortBinding, ref)
    if row is None or row.options.get(PortOptions.ipv6_ra_send_periodic) != "true":
        return
    peer = db.get(sb.PortBinding, peer_of(db, ref) or "")
    key = datapath_key(db, peer.datapath) if peer and is_local(db, peer.datapath) else None
    ra_options = {
        name.removeprefix("ipv6_ra_"): value for name, value in row.options.items() if name.startswith("ipv6_ra_")
    }
    mac = parse_mac(ra_options.get("src_eth", ""))
    source = ip_number(ra_options.get("src_addr", ""))
    if peer is None or key is None or mac is None or source is None or source[0] != 6:
        return
    # The advertisement stays on this host, because each chassis serves its own VMs. Only the gateway chassis also sends
    # it to the physical network.
    gateway = gateway_of(db, row)
    flags = LogicalFlag.LOCAL_ONLY | (LogicalFlag.NOT_LOCAL_ONLY if gateway and is_here(db, gateway) else 0)
    pace = (
        _number(ra_options, RouterAdvertisements.min_interval, MIN_INTERVAL_S),
        _number(ra_options, RouterAdvertisements.max_interval, MAX_INTERVAL_S),
    )
    yield Advertised(key, peer.tunnel_key, int(flags), mac, source[1], ", ".join(_options(ra_options)), *pace)


def _number(ra_options: Mapping[str, str], key: str, default: int) -> int:
    return whole_number(ra_options.get(key, ""), default)


def _options(ra_options: Mapping[str, str]) -> Iterator[str]:
    yield f"addr_mode = {quote(ra_options.get('address_mode', ''))}"
    if ra_options.get("prf", "MEDIUM") != "MEDIUM":
        yield f"router_preference = {quote(ra_options['prf'])}"
    yield f"slla = {ra_options['src_eth']}"
    if "mtu" in ra_options:
        yield f"mtu = {ra_options['mtu']}"
    yield from (f"prefix = {prefix}" for prefix in ra_options.get("prefixes", "").split())
    if "rdnss" in ra_options:
        yield f"rdnss = {ra_options['rdnss']}"
    yield from (f"{name} = {quote(ra_options[name])}" for name in TEXTS if name in ra_options)


ADVERTISED = each((some(sb.PortBinding, lambda row: PortOptions.ipv6_ra_send_periodic in row.options), _advertised))
"""All periodic router advertisements that this chassis sends."""


def announcement(of: Advertised) -> PacketOut | None:
    """The packet-out that injects the advertisement at its switch port; None if the options are invalid."""
    try:
        message = advertisement(of.options)
    except LogicalError:
        return None
    frame = ethernet(ALL_NODES_MAC, of.mac.to_bytes(6, "big"), IPV6, icmpv6(of.src, ALL_NODES, message))
    return enter(frame, of.datapath, of.port, of.flags)


class Advertiser:
    """Schedules the periodic router advertisements of all local router ports."""

    def __init__(self, db: Engine) -> None:
        self._timers = Timers(db, ADVERTISED)

    def tick(self, now: float) -> Iterator[PacketOut]:
        """The advertisements that are due."""
        for of, times in self._timers.pop_expired(now):
            self._timers.schedule(of, now + _wait_s(of, times))
            packet = announcement(of)
            if packet is not None:
                yield packet

    def due(self) -> float:
        return self._timers.due()


def _wait_s(of: Advertised, count: int) -> float:
    """A pseudo-random delay in seconds between the minimum and maximum interval, so that routers do not synchronize."""
    draw = crc32(f"{of.mac} {count}".encode()) / 2**32
    wait = of.shortest_s + draw * max(0.0, of.longest_s - of.shortest_s)
    return min(wait, FIRST_S) if count < FIRST else wait
