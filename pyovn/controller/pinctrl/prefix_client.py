"""A DHCPv6 client that requests a prefix (RFC 8415 18.2) and renews it."""

from __future__ import annotations

from enum import Enum
from ipaddress import IPv6Address
from typing import NamedTuple
from zlib import crc32

from msgspec import Struct

from pyovn.controller.pinctrl.dhcp6 import (
    ADVERTISE,
    CLIENT_ID,
    LINK_LAYER_DUID,
    REBIND,
    RENEW,
    REPLY,
    REQUEST,
    SERVER_ID,
    SOLICIT,
    STATUS,
    Message,
    format_option,
    parse_options,
)
from pyovn.core.machine import NEVER

ELAPSED, PREFIXES, PREFIX = 8, 25, 26
"""Options: elapsed time, IA_PD and IA prefix."""
FIRST_S, MAX_S = 1.0, 30.0
"""In seconds: the first interval between retransmissions, which doubles each time, and the maximum interval."""
MAX_REQUESTS = 10
FOR_EVER = 0xFFFFFFFF


class Prefix(NamedTuple):
    """An IPv6 prefix."""

    address: int
    length: int

    def __str__(self) -> str:
        """The prefix in CIDR notation."""
        return f"{IPv6Address(self.address)}/{self.length}"


class State(Enum):
    """The client's state. Its value is the type of message that the client sends in that state."""

    ASKING = SOLICIT
    ACCEPTING = REQUEST
    HAVING = None
    RENEWING = RENEW
    REBINDING = REBIND


class Grant(NamedTuple):
    """The server's answer: times for renewal and rebinding, and the lifetime, in seconds."""

    prefix: Prefix
    renew_s: float
    rebind_s: float
    valid_s: float


class PrefixClient(Struct):
    """The client of one port; `number` is the IAID, which distinguishes the port's prefixes."""

    mac: int
    number: int
    prefix: Prefix | None = None
    """The prefix to request."""
    state: State = State.ASKING
    due: float = 0.0
    """The time of the client's next message."""
    server: bytes = b""
    transaction: bytes = b""
    tries: int = 0
    began: float = 0.0
    """The time at which the current exchange began."""
    given: float = 0.0
    grant: Grant | None = None
    """The lease, while it is valid."""
    has_lost: bool = False
    """Whether a lease has ended since the client started. Until then, a prefix stored by an earlier run may still be
    valid.
    """

    def next_message(self, now: float) -> bytes | None:
        """The message that is due; None if there is none."""
        self._go_on(now)
        if self.state is State.HAVING:
            return None
        if not self.tries:
            # Retransmissions keep the transaction id (RFC 8415 16.1).
            self.began = now
            self.transaction = crc32(f"{self.mac} {self.number} {now} {self.state}".encode()).to_bytes(4, "big")[1:]
        self.tries += 1
        self.due = min(now + min(FIRST_S * 2 ** min(self.tries - 1, 9), MAX_S), self._expiry())
        options = format_option(CLIENT_ID, LINK_LAYER_DUID + self.mac.to_bytes(6, "big"))
        options += format_option(SERVER_ID, self.server) if self.server else b""
        options += format_option(PREFIXES, self.number.to_bytes(4, "big") + bytes(8) + self._wanted())
        options += format_option(ELAPSED, min(int(100 * (now - self.began)), 0xFFFF).to_bytes(2, "big"))
        return bytes((self.state.value or 0,)) + self.transaction + options

    def _wanted(self) -> bytes:
        """The IA Prefix option with the prefix that the client has, had or was offered; empty if there is none."""
        if self.prefix is None:
            return b""
        return format_option(PREFIX, bytes(8) + bytes((self.prefix.length,)) + self.prefix.address.to_bytes(16, "big"))

    def _go_on(self, now: float) -> None:
        """Change the state when a timer expires."""
        if now >= self._expiry():
            self.grant = None
            self.has_lost = True
            self._turn(State.ASKING, now, b"")
        if self.grant is not None and self.state is not State.ASKING:
            if now >= self.given + self.grant.rebind_s and self.state is not State.REBINDING:
                self._turn(State.REBINDING, now, b"")
            elif now >= self.given + self.grant.renew_s and self.state is State.HAVING:
                self._turn(State.RENEWING, now, self.server)
        if self.state is State.ACCEPTING and self.tries >= MAX_REQUESTS:
            self._turn(State.ASKING, now, b"")

    def _expiry(self) -> float:
        """The end of the lease's valid lifetime (RFC 8415 18.2.5)."""
        return self.given + self.grant.valid_s if self.grant else NEVER

    def _turn(self, state: State, due: float, server: bytes) -> None:
        self.state, self.due, self.server, self.tries = state, min(due, self._expiry()), server, 0

    def receive(self, message: Message, now: float) -> bool:
        """Receive a message; returns whether it answers the latest request."""
        if message.transaction != self.transaction or SERVER_ID not in message.options:
            return False
        grant = read_grant(message.options.get(PREFIXES, b""), self.number)
        if message.kind == ADVERTISE and self.state is State.ASKING and grant is not None:
            self.prefix = grant.prefix
            self._turn(State.ACCEPTING, now, message.options[SERVER_ID])
        elif message.kind == REPLY and self.state not in (State.ASKING, State.HAVING):
            if grant is None:
                # The reply has no valid prefix, so solicit again. Keep the current lease until it expires, unless the
                # server has revoked it (RFC 8415 18.2.10.1).
                if self.grant is None or is_revoked(message.options.get(PREFIXES, b"")):
                    self.grant = None
                    self.has_lost = True
                self._turn(State.ASKING, now + FIRST_S, b"")
            else:
                self.prefix = grant.prefix
                self.grant = grant
                self.given = now
                self._turn(State.HAVING, now + grant.renew_s, message.options[SERVER_ID])
        return True


def read_grant(option: bytes, number: int) -> Grant | None:
    """The prefix in a server's IA_PD option with this IAID; None if there is none or it is invalid (RFC 8415 21.21,
    21.22).
    """
    inner = parse_options(option[12:])
    if len(option) < 12 or inner is None or int.from_bytes(option[:4], "big") != number:
        return None
    suboptions = dict(reversed(inner))
    value = suboptions.get(PREFIX, b"")
    if len(value) < 25 or value[8] > 128 or suboptions.get(STATUS, b"\0\0")[:2] != b"\0\0":
        return None
    preferred, valid = (int.from_bytes(value[at : at + 4], "big") for at in (0, 4))
    renew, rebind = (int.from_bytes(option[at : at + 4], "big") for at in (4, 8))
    if not valid or preferred > valid or (renew > rebind > 0):
        return None
    # A server may leave the renewal times to the client (RFC 8415 14.2).
    renew_s = _seconds(renew) or _seconds(preferred) * 0.5
    rebind_s = _seconds(rebind) or _seconds(preferred) * 0.8
    return Grant(
        Prefix(int.from_bytes(value[9:25], "big"), value[8]),
        max(renew_s, FIRST_S),
        max(rebind_s, FIRST_S),
        _seconds(valid),
    )


def is_revoked(option: bytes) -> bool:
    """Whether a server's IA_PD option has a prefix with a valid lifetime of 0."""
    return any(kind == PREFIX and value[4:8] == bytes(4) for kind, value in parse_options(option[12:]) or ())


def _seconds(number: int) -> float:
    return float("inf") if number == FOR_EVER else float(number)
