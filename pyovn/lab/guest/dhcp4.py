"""A DHCP client (RFC 2131, 4.4) with the output of dhclient(8)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum
from ipaddress import IPv4Address, IPv4Interface, IPv4Network

from pyovn.core.machine import NEVER
from pyovn.packet import dhcp4
from pyovn.packet.dhcp4 import Dhcp4

INTERVAL_S = 3.0
"""Seconds until a message is sent again."""
MTU = 26
NAME_SERVERS = 6
CLASSLESS_ROUTES = 121

WANTED = bytes((1, 28, 2, 3, 15, 6, 119, 12, 44, 47, 26, 121, 42))
"""The options that dhclient requests."""


class State(Enum):
    SELECTING = "discover"
    REQUESTING = "request"
    BOUND = "bound"
    GIVEN_UP = "no answer"


@dataclass(frozen=True, slots=True)
class Lease:
    """The granted lease; `until` is the time at which it ends."""

    interface: IPv4Interface
    router: IPv4Address | None
    server: IPv4Address
    seconds: int
    until: float
    name_servers: tuple[IPv4Address, ...] = ()
    mtu: int = 0
    options: Mapping[int, bytes] = field(default_factory=dict)
    """All options of the server's DHCPACK, keyed by code."""

    @property
    def routes(self) -> list[tuple[IPv4Network, IPv4Address | None]]:
        """The routes to install, each with its next hop or None for the link.

        Classless routes replace the router (RFC 3442).
        """
        if classless := _classless_routes(self.options.get(CLASSLESS_ROUTES, b"")):
            return classless
        return [(IPv4Network("0.0.0.0/0"), self.router)] if self.router else []


def _classless_routes(data: bytes) -> list[tuple[IPv4Network, IPv4Address | None]]:
    """Decode option 121. A route has its prefix length, the significant bytes of its prefix, and its next hop."""
    routes: list[tuple[IPv4Network, IPv4Address | None]] = []
    while data:
        length = data[0]
        prefix_end = 1 + (length + 7) // 8
        end = prefix_end + 4
        if length > 32 or len(data) < end:
            return []
        network = IPv4Network((data[1:prefix_end].ljust(4, b"\0"), length), strict=False)
        next_hop = IPv4Address(data[prefix_end:end])
        routes.append((network, None if next_hop.is_unspecified else next_hop))
        data = data[end:]
    return routes


@dataclass(slots=True)
class Dhcp4Client:
    """A DHCP client that obtains a lease and renews it."""

    mac: int
    xid: int
    started: float
    limit_s: float = 60.0
    """Seconds after which the client gives up, as `dhclient -1` does."""
    state: State = State.SELECTING
    lease: Lease | None = None
    log: list[str] = field(default_factory=list)
    """The log of sent and received messages, in dhclient's format. `{device}` is a placeholder for the device name."""
    _offer: Dhcp4 | None = None
    _due: float = field(init=False)

    def __post_init__(self) -> None:
        self._due = self.started

    @property
    def address(self) -> IPv4Interface | None:
        """The leased address."""
        return self.lease.interface if self.lease else None

    def resume(self, lease: Lease, renewal: float) -> None:
        """Take over the lease of an earlier client, and renew it at the time `renewal`."""
        self.lease = lease
        self.state = State.BOUND
        self._due = renewal

    def due(self) -> float:
        """When the next message is to be sent."""
        return self._due

    def tick(self, now: float) -> list[Dhcp4]:
        """Send or repeat the current message, or give up."""
        if now < self._due:
            return []
        if self.lease is not None and self.state is State.BOUND:
            return self._renew(self.lease, now)
        if now >= self.started + self.limit_s:
            self.state = State.GIVEN_UP
            self._due = NEVER
            self.log.append("No DHCPOFFERS received.")
            return []
        self._due = now + INTERVAL_S
        if self._offer is None:
            self.log.append(
                f"DHCPDISCOVER on {{device}} to 255.255.255.255 port 67 interval {INTERVAL_S:.0f} (xid=0x{self.xid:x})"
            )
            return [self._message(dhcp4.DISCOVER, {})]
        return [self._request(self._offer)]

    def receive(self, message: Dhcp4, now: float) -> list[Dhcp4]:
        """Receive a server's message. Messages for other clients or transactions are ignored."""
        if message.xid != self.xid or message.chaddr != self.mac or message.op != dhcp4.BOOT_REPLY:
            return []
        server = IPv4Address(message.address_option(dhcp4.SERVER_ID) or 0)
        if message.message_type == dhcp4.OFFER and self.state is State.SELECTING:
            self.log.append(f"DHCPOFFER of {IPv4Address(message.yiaddr)} from {server}")
            self.state = State.REQUESTING
            self._offer = message
            self._due = now + INTERVAL_S
            return [self._request(message)]
        if message.message_type == dhcp4.ACK and self.state in (State.REQUESTING, State.BOUND):
            self._bind(message, server, now)
        elif message.message_type == dhcp4.NAK and self.state in (State.REQUESTING, State.BOUND):
            self.log.append(f"DHCPNAK from {server} (xid=0x{self.xid:x})")
            self.state = State.SELECTING
            self._offer = None
            self.lease = None
            self.started = now
            self._due = now + INTERVAL_S
        return []

    def _bind(self, message: Dhcp4, server: IPv4Address, now: float) -> None:
        address = IPv4Address(message.yiaddr)
        self.log.append(f"DHCPACK of {address} from {server} (xid=0x{self.xid:x})")
        mask = IPv4Address(message.address_option(dhcp4.NETMASK) or 0xFFFFFFFF)
        router = message.address_option(dhcp4.ROUTER)
        seconds = message.address_option(dhcp4.LEASE_TIME) or 0
        names = message.options.get(NAME_SERVERS, b"")
        mtu = int.from_bytes(message.options.get(MTU, b""), "big")
        servers = tuple(IPv4Address(names[at : at + 4]) for at in range(0, len(names) - 3, 4))
        interface = IPv4Interface(f"{address}/{mask}")
        gateway = IPv4Address(router) if router else None
        self.lease = Lease(interface, gateway, server, seconds, now + seconds, servers, mtu, message.options)
        self.log.append(f"bound to {address} -- renewal in {seconds // 2} seconds.")
        self.state = State.BOUND
        self._due = now + seconds / 2 if seconds else NEVER

    def _renew(self, lease: Lease, now: float) -> list[Dhcp4]:
        """Renew the lease, retrying after half the remaining time; when the lease expires, start over."""
        left = lease.until - now
        if left <= 0:
            self.state = State.SELECTING
            self._offer = None
            self.lease = None
            self.started = now
            self._due = now
            return self.tick(now)
        self._due = now + min(max(left / 2, INTERVAL_S), left)
        self.log.append(
            f"DHCPREQUEST for {lease.interface.ip} on {{device}} to 255.255.255.255 port 67 (xid=0x{self.xid:x})"
        )
        return [self._message(dhcp4.REQUEST, {}, ciaddr=int(lease.interface.ip))]

    def _request(self, offer: Dhcp4) -> Dhcp4:
        address = offer.yiaddr
        self.log.append(
            f"DHCPREQUEST for {IPv4Address(address)} on {{device}} to 255.255.255.255 port 67 (xid=0x{self.xid:x})"
        )
        server = offer.options.get(dhcp4.SERVER_ID, b"")
        options = {dhcp4.SERVER_ID: server, dhcp4.REQUESTED_ADDRESS: address.to_bytes(4, "big")}
        return self._message(dhcp4.REQUEST, options)

    def _message(self, kind: int, options: dict[int, bytes], *, ciaddr: int = 0) -> Dhcp4:
        asked = {dhcp4.MESSAGE_TYPE: bytes((kind,)), **options, dhcp4.PARAMETERS: WANTED}
        return Dhcp4(dhcp4.BOOT_REQUEST, self.xid, self.mac, asked, ciaddr=ciaddr)
