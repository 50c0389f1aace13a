"""IPv6 prefix delegation: the gateway's chassis requests prefixes from a DHCPv6 server on the physical network (RFC
8415 6.3).

Requests are sent from ports with `prefix_delegation`; ports with `prefix` get one prefix each. The result is stored in
Port_Binding as `ipv6_ra_pd_list=NUMBER:PREFIX`, so that a new gateway chassis requests the same prefix. When the lease
ends, only `NUMBER:` is left.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple
from zlib import crc32

from pyovn.controller.addresses import first_mac
from pyovn.controller.binding.links import gateway_of, peer_of
from pyovn.controller.binding.local_datapaths import datapath_key
from pyovn.controller.binding.ports import is_here
from pyovn.controller.host.chassis import set_keys
from pyovn.controller.pinctrl.dhcp6 import parse_message
from pyovn.controller.pinctrl.frame import IPV6, UDP, ethernet, ipv6, with_checksum
from pyovn.controller.pinctrl.prefix_client import Prefix, PrefixClient
from pyovn.controller.pinctrl.request import Request, enter
from pyovn.controller.pinctrl.timers import Timers
from pyovn.openflow.message import PacketOut
from pyovn.ovsdb.operation import Operation
from pyovn.packet.address import link_local, parse_ipv6
from pyovn.packet.checksum import pseudo_header
from pyovn.query import Engine, each, index, some
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions

SERVERS = 0xFF02 << 112 | 0x10002
SERVERS_MAC = bytes.fromhex("333300010002")
PORTS = (546).to_bytes(2, "big") + (547).to_bytes(2, "big")
GIVEN = PortOptions.ipv6_ra_pd_list


class Uplink(NamedTuple):
    """The entry point for a router port's DHCPv6 requests: the tunnel keys of its peer switch port, and the router
    port's MAC address.
    """

    datapath: int
    port: int
    mac: int


class PrefixRequest(NamedTuple):
    """A port that needs a prefix."""

    port: str
    name: str
    mac: int
    uplink: Uplink


def _uplink(db: Engine, ref: str) -> Iterator[tuple[str, Uplink]]:
    row = db.get(sb.PortBinding, ref)
    if row is None or row.options.get(PortOptions.ipv6_prefix_delegation) != "true":
        return
    gateway = gateway_of(db, row)
    beside = db.get(sb.PortBinding, peer_of(db, ref) or "")
    mac = first_mac(row.mac)
    key = datapath_key(db, beside.datapath) if beside else None
    if gateway is not None and is_here(db, gateway) and beside is not None and key is not None and mac is not None:
        yield row.datapath, Uplink(key, beside.tunnel_key, mac)


UPLINKS = index((sb.PortBinding, _uplink))
"""For each router, the ports on which this chassis sends DHCPv6 prefix requests."""


def _wish(db: Engine, ref: str) -> Iterator[PrefixRequest]:
    row = db.get(sb.PortBinding, ref)
    if row is None or not PortOptions.ipv6_prefix(row.options):
        return
    mac = first_mac(row.mac)
    if mac is not None and (uplinks := UPLINKS(db, row.datapath)):
        yield PrefixRequest(ref, row.logical_port, mac, uplinks[0])


WISHES = each((some(sb.PortBinding, lambda row: PortOptions.ipv6_prefix in row.options), _wish))
"""The router ports for which this chassis requests prefixes."""


class Delegations:
    """The DHCPv6 clients of all ports."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._timers = Timers(db, WISHES)
        self._clients: dict[PrefixRequest, PrefixClient] = {}

    def tick(self, now: float) -> Iterator[PacketOut]:
        """The messages that are due."""
        for wish, times in self._timers.pop_expired(now):
            if times == 1:
                self._clients[wish] = client_of(self._db, wish)
            client = self._clients[wish]
            message = client.next_message(now)
            self._timers.schedule(wish, client.due)
            if message:
                yield enter(frame_of(wish.uplink, message), wish.uplink.datapath, wish.uplink.port)

    def due(self) -> float:
        return self._timers.due()

    def receive(self, request: Request, now: float) -> bool:
        """Pass a server's message to the client that awaits it; False if there is none."""
        message = parse_message(request.frame)
        if not message:
            return False
        for wish in self._db.items(WISHES):
            client = self._clients.get(wish)
            if client and client.receive(message, now):
                self._timers.schedule(wish, client.due)
                return True
        return False

    def operations(self) -> Iterator[Operation]:
        """The operations that store delegated prefixes, and withdraw them."""
        wishes = self._db.items(WISHES)
        for wish in [wish for wish in self._clients if wish not in wishes]:
            del self._clients[wish]
        for wish, client in self._clients.items():
            row = self._db.get(sb.PortBinding, wish.port)
            text = f"{client.number}:{client.grant.prefix if client.grant else ''}"
            if row is not None and (client.grant or client.has_lost) and row.options.get(GIVEN) != text:
                yield set_keys(sb.PortBinding, wish.port, "options", row.options, {GIVEN: text})


def client_of(db: Engine, wish: PrefixRequest) -> PrefixClient:
    """A client that requests the port's previous prefix, if it had one."""
    row = db.get(sb.PortBinding, wish.port)
    stored = re.match(r"(\d{1,9}):([0-9a-fA-F:.]+)/(\d{1,3})(?!\d)", row.options.get(GIVEN, "")) if row else None
    client = PrefixClient(wish.mac, crc32(wish.name.encode()) & 0xFFFF)
    address = parse_ipv6(stored[2]) if stored else None
    if stored and address is not None and int(stored[3]) <= 128:
        client.prefix = Prefix(address, int(stored[3]))
        client.number = int(stored[1])
    return client


def frame_of(uplink: Uplink, message: bytes) -> bytes:
    """A message to all servers from the port's link-local address (RFC 8415 18.2)."""
    mac = uplink.mac.to_bytes(6, "big")
    source = link_local(int.from_bytes(mac))
    length = 8 + len(message)
    datagram = with_checksum(
        PORTS + length.to_bytes(2, "big") + b"\0\0" + message, 6, pseudo_header(source, SERVERS, UDP, length)
    )
    return ethernet(SERVERS_MAC, mac, IPV6, ipv6(source, SERVERS, UDP, datagram))
