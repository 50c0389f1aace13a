"""A DHCPv6 client (RFC 8415, 18.2) with the output of `dhclient -6`."""

from __future__ import annotations

from dataclasses import dataclass, field
from ipaddress import IPv6Address, IPv6Interface

from pyovn.controller.pinctrl.dhcp6 import (
    ADVERTISE,
    CLIENT_ID,
    IA_ADDRESS,
    IA_NA,
    LINK_LAYER_DUID,
    REPLY,
    REQUEST,
    SERVER_ID,
    SOLICIT,
    format_option,
    parse_options,
)
from pyovn.core.machine import NEVER
from pyovn.lab.guest.dhcp4 import State
from pyovn.lab.guest.routing import Lifetime

SERVER_PORT = 547
CLIENT_PORT = 546
SERVERS = IPv6Address("ff02::1:2")
"""The multicast address of all DHCPv6 servers and relays."""
OPTION_REQUEST = 6
ELAPSED = 8
NAME_SERVERS = 23
FIRST_S = 1.0
MAX_S = 120.0
FOR_EVER = 0xFFFFFFFF
NAMES = {SOLICIT: "Solicit", REQUEST: "Request", ADVERTISE: "Advertise", REPLY: "Reply"}


@dataclass(slots=True)
class Dhcp6Client:
    """A DHCPv6 client that makes one attempt to obtain an address. It does not renew it."""

    mac: int
    xid: int
    started: float
    limit_s: float = 60.0
    state: State = State.SELECTING
    address: IPv6Interface | None = None
    lifetime: Lifetime | None = None
    name_servers: tuple[IPv6Address, ...] = ()
    log: list[str] = field(default_factory=list)
    """The log of sent and received messages, in dhclient's format. `{device}` is a placeholder for the device name."""
    _server: bytes = b""
    _offered: bytes = b""
    """The identity association that the server has offered."""
    _interval: float = FIRST_S
    _due: float = field(init=False)

    def __post_init__(self) -> None:
        self._due = self.started

    def resume(self, address: IPv6Interface, name_servers: tuple[IPv6Address, ...]) -> None:
        """Take over the address of an earlier client."""
        self.address = address
        self.name_servers = name_servers
        self.state = State.BOUND
        self._due = NEVER

    def due(self) -> float:
        """When the next message is to be sent."""
        return self._due

    def tick(self, now: float) -> list[bytes]:
        """Send or repeat the current message, or give up."""
        if now < self._due:
            return []
        if now >= self.started + self.limit_s:
            self.state = State.GIVEN_UP
            self._due = NEVER
            return []
        kind = SOLICIT if self.state is State.SELECTING else REQUEST
        self.log.append(f"XMT: {NAMES[kind]} on {{device}}, interval {self._interval * 1000:.0f}ms.")
        self._due, self._interval = now + self._interval, min(self._interval * 2, MAX_S)
        return [self._message(kind, now)]

    def receive(self, data: bytes, source: IPv6Address, now: float) -> list[bytes]:
        """Receive a server's message. Messages of other transactions are ignored."""
        options = dict(parse_options(data[4:]) or ())
        if int.from_bytes(data[1:4], "big") != self.xid or options.get(CLIENT_ID) != self._duid or data[0] not in NAMES:
            return []
        self.log.append(f"RCV: {NAMES[data[0]]} message on {{device}} from {source}.")
        if data[0] == ADVERTISE and self.state is State.SELECTING and IA_NA in options:
            self.state, self._server, self._offered = State.REQUESTING, options.get(SERVER_ID, b""), options[IA_NA]
            self._interval = FIRST_S
            self._due = now
            return self.tick(now)
        if data[0] == REPLY and self.state is State.REQUESTING:
            self._bind(options, now)
        return []

    def _bind(self, options: dict[int, bytes], now: float) -> None:
        granted = dict(parse_options(options.get(IA_NA, b"")[12:]) or ()).get(IA_ADDRESS, b"")
        if len(granted) < 24:
            self.state = State.SELECTING
            self._due = now + self._interval
            return
        preferred, valid = (int.from_bytes(granted[at : at + 4], "big") for at in (16, 20))
        self.address = IPv6Interface((granted[:16], 128))
        self.lifetime = Lifetime(*(NEVER if seconds == FOR_EVER else now + seconds for seconds in (valid, preferred)))
        names = options.get(NAME_SERVERS, b"")
        self.name_servers = tuple(IPv6Address(names[at : at + 16]) for at in range(0, len(names) - 15, 16))
        self.state = State.BOUND
        self._due = NEVER

    @property
    def _duid(self) -> bytes:
        return LINK_LAYER_DUID + self.mac.to_bytes(6, "big")

    def _message(self, kind: int, now: float) -> bytes:
        association = self._offered or (self.mac & 0xFFFFFFFF).to_bytes(4, "big") + bytes(8)
        elapsed = min(int((now - self.started) * 100), 0xFFFF).to_bytes(2, "big")
        options = [
            (CLIENT_ID, self._duid),
            (IA_NA, association),
            (ELAPSED, elapsed),
            (OPTION_REQUEST, NAME_SERVERS.to_bytes(2, "big")),
        ]
        if kind == REQUEST:
            options.append((SERVER_ID, self._server))
        return bytes((kind,)) + self.xid.to_bytes(3, "big") + b"".join(format_option(*option) for option in options)
