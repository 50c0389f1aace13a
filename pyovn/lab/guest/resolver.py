"""A guest's DNS stub resolver (RFC 1035, 7)."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv6Address, ip_address

from pyovn.core.machine import NEVER
from pyovn.lab.guest.packets import Address
from pyovn.packet import dns
from pyovn.packet.malformed import Malformed

PATIENCE_S = 5.0
ATTEMPTS = 2
TYPES = {"A": dns.A, "AAAA": dns.AAAA, "PTR": dns.PTR, "CNAME": dns.CNAME, "ANY": dns.ANY}
ADDRESSES = {4: dns.A, 6: dns.AAAA}


@dataclass(slots=True)
class Lookup:
    """One DNS query, sent to each server in turn until one replies."""

    name: str
    type: int
    servers: Sequence[Address]
    ident: int
    due: float
    asked: int = 0
    reply: dns.Reply | None = None
    server: Address | None = None
    """The server that replied."""
    size: int = 0
    """Bytes of the reply."""
    finished: bool = field(default=False)

    def tick(self, now: float) -> tuple[Address, bytes] | None:
        """The next query and its server, if one is due.

        Ends the lookup when the retries for all servers are used up.
        """
        if self.finished or now < self.due:
            return None
        if self.asked == ATTEMPTS * len(self.servers):
            self.finished = True
            self.due = NEVER
            return None
        server = self.servers[self.asked % len(self.servers)]
        self.asked = self.asked + 1
        self.due = now + PATIENCE_S
        return server, dns.build(dns.Dns(self.ident, dns.RECURSION_DESIRED, self.name, self.type))

    def receive(self, server: Address, payload: bytes) -> None:
        """Accept the reply to this query; unrelated datagrams are ignored."""
        try:
            reply = dns.parse_reply(payload)
        except Malformed:
            return
        if (reply.ident, reply.name, reply.type) == (self.ident, self.name.rstrip(".").lower(), self.type):
            self.reply = reply
            self.server = server
            self.size = len(payload)
            self.finished = True
            self.due = NEVER

    def addresses(self) -> list[Address]:
        """The addresses in the reply."""
        records = self.reply.answers if self.reply else ()
        return [
            IPv4Address(record.data) if record.type == dns.A else IPv6Address(record.data)
            for record in records
            if (record.type, len(record.data)) in ((dns.A, 4), (dns.AAAA, 16))
        ]


def hosts(text: str, name: str) -> list[Address]:
    """The addresses of a name in a text like /etc/hosts."""
    matches: list[Address] = []
    for line in text.splitlines():
        words = line.partition("#")[0].split()
        if name in words[1:]:
            with suppress(ValueError):
                matches.append(ip_address(words[0]))
    return matches
