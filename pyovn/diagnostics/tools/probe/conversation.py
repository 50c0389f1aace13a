"""Recognizes the real traffic that `pyovn why --capture` waits for.

Unlike a probe, it has no mark. It is known by the addresses and ports that its predicted path has, before and after
each NAT. Other VMs can share the addresses after a NAT, so a packet is followed through the host by its `fingerprint`.

For example, for `--capture vm1 10.0.9.9 tcp/80`, with SNAT to 172.16.0.10 and a VIP whose backend is 10.0.2.2:8080, a
request is any TCP segment from 10.0.1.2 or 172.16.0.10, to 10.0.9.9 or 10.0.2.2, and to port 80 or 8080.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.endpoints.lookup import INTERNET
from pyovn.diagnostics.model.network.addresses import PROTOCOLS, address_of
from pyovn.diagnostics.tools.probe.headers import Headers, quoted
from pyovn.diagnostics.tools.probe.host import Field, Pattern
from pyovn.diagnostics.tools.probe.packets import Probe, Reply, icmp_error_in
from pyovn.packet import icmp4, icmp6, slot
from pyovn.packet.flow import ETH_ARP, ICMP, TCP

_IP_OFFSETS = (14, 18, *range(64, 104, 4))
"""The offsets that an IP header can have: in a frame with or without a tag, and inside each kind of tunnel."""
_ECHO_TYPES = {False: (icmp4.ECHO_REQUEST, icmp4.ECHO_REPLY), True: (icmp6.ECHO_REQUEST, icmp6.ECHO_REPLY)}
_ERROR_CODES = {
    False: [*((icmp4.UNREACHABLE, code) for code in (0, 1, 2, 3, 4, 9, 10, 13)), (icmp4.TIME_EXCEEDED, 0)],
    True: [*((icmp6.UNREACHABLE, code) for code in (0, 1, 3, 4)), (icmp6.TOO_BIG, 0), (icmp6.TIME_EXCEEDED, 0)],
}


@dataclass(frozen=True)
class Conversation(Probe):
    """The packets of one question. `source` and `target` are the addresses that it names."""

    protocol: int = ICMP
    senders: frozenset[int] = frozenset()
    """The source addresses of requests; empty if any address counts."""
    targets: frozenset[int] = frozenset()
    services: frozenset[int] = frozenset()
    """The destination ports of requests."""
    name: str = ""

    subject = "the request"

    @property
    def title(self) -> str:
        return f"{self.name} of {self.size} bytes" if self.size else self.name

    def frame(self) -> bytes:
        raise AssertionError("a capture sends nothing")

    def is_request(self, packet: Headers) -> bool:
        return self._is_between(packet, packet.source, packet.destination, is_reply=False)

    def is_reply(self, packet: Headers) -> bool:
        return self._is_between(packet, packet.destination, packet.source, is_reply=True)

    def _is_between(self, packet: Headers, sender: int, target: int, *, is_reply: bool) -> bool:
        if packet.ipv6 != self.source.ipv6 or packet.protocol != self.protocol or target not in self.targets:
            return False
        if self.senders and sender not in self.senders:
            return False
        if self.protocol == ICMP:
            return packet.icmp_type == _ECHO_TYPES[packet.ipv6][is_reply]
        return (packet.source_port if is_reply else packet.destination_port) in self.services

    def reply_in(self, packet: Headers) -> Reply | None:
        """The ICMP error about one of the requests."""
        error = icmp_error_in(packet)
        original = quoted(packet) if error else None
        return error if original and self.is_request(original) else None

    def patterns(self) -> list[Pattern]:
        """The kernel's filter for the packets, for errors about them, and for ARP or ND of their addresses."""
        return [*(each for offset in _IP_OFFSETS for each in self._ip_patterns(offset)), *self._neighbor_patterns()]

    def _ip_patterns(self, start: int) -> Iterator[Pattern]:
        """The patterns for a request, a reply and an ICMP error whose IP header is at an offset."""
        ipv6 = self.source.ipv6
        # A field has two bytes, so only the end of each address is compared.
        source = start + (22 if ipv6 else 14)
        destination = start + (38 if ipv6 else 18)
        body = start + self.ip_header
        senders = _endings(self.senders)
        targets = _endings(self.targets)
        if self.protocol == ICMP:
            request, reply = (Field(body, frozenset({kind << 8})) for kind in _ECHO_TYPES[ipv6])
        else:
            request, reply = Field(body + 2, self.services), Field(body, self.services)
        error = Field(body, frozenset(kind << 8 | code for kind, code in _ERROR_CODES[ipv6]))
        # An ICMP error has a header of 8 bytes, and then the request's IP header.
        quoted_target = Field(body + 8 + destination - start, targets)

        for fields in (
            (Field(source, senders), Field(destination, targets), request),
            (Field(source, targets), Field(destination, senders), reply),
            (Field(destination, senders), error, quoted_target),
        ):
            yield tuple(field for field in fields if field.values)

    def _neighbor_patterns(self) -> Iterator[Pattern]:
        """The patterns for ARP and ND that have one of the addresses as their sender, destination or target."""
        endings = _endings({self.source.ip, self.target.ip, *self.targets})
        for start in _IP_OFFSETS[:2]:
            if self.source.ipv6:
                kind = Field(start + 40, frozenset({icmp6.NEIGHBOR_SOLICIT << 8, icmp6.NEIGHBOR_ADVERT << 8}))
                offsets: tuple[int, ...] = (22, 38, 62)
            else:
                kind = Field(start - 2, frozenset({ETH_ARP}))
                offsets = (16, 26)
            for offset in offsets:
                yield kind, Field(start + offset, endings)


def _endings(addresses: frozenset[int] | set[int]) -> frozenset[int]:
    """The last two bytes of each address."""
    return frozenset(address & 0xFFFF for address in addresses)


def conversation_of(attempts: Sequence[Question]) -> Conversation:
    """The conversation of a question that has been traced through each backend or route."""
    question = attempts[0]
    ipv6 = question.ipv6
    assert question.there is not None
    source = address_of(question.there.source)
    target = address_of(question.there.destination)
    senders = {source.ip}
    targets = {target.ip}
    services = {question.traffic.port}
    for leg in (each.there for each in attempts):
        if leg is None or not leg.resolved:
            continue
        senders.add(address_of(leg.seen_source).ip)
        targets.add(address_of(leg.seen_destination).ip)
        if leg.is_answered_by_router:
            # Its tables include those of the reply.
            continue
        for step in leg.tables:
            senders.add(step.packet[slot.IPV6_SRC if ipv6 else slot.NW_SRC])
            targets.add(step.packet[slot.IPV6_DST if ipv6 else slot.NW_DST])
            services.add(step.packet[slot.TP_DST])

    if question.start.key == INTERNET.key:
        senders = set()
    name = "a ping" if question.traffic.number == ICMP else f"a packet to {question.traffic}"
    return Conversation(
        source,
        target,
        protocol=question.traffic.number,
        senders=frozenset(senders),
        targets=frozenset(targets),
        services=frozenset(services),
        name=name,
    )


def can_be_watched(protocol: int) -> bool:
    return protocol == ICMP or protocol in PROTOCOLS.values()


def fingerprint(request: Headers) -> tuple[int, ...]:
    """The fields of a request that no NAT changes, and that differ between most packets."""
    if request.protocol == ICMP:
        # The sequence number, the beginning of the payload, and the size.
        return request.number(6), request.number(8, 8), request.size
    if request.protocol == TCP:
        return (request.tcp_sequence,)
    # For UDP, the length and the beginning of the payload.
    return request.number(4), request.number(8, 4)


def client_port(packet: Headers, *, is_reply: bool) -> int:
    """The sender's port, or the identifier of a ping."""
    if packet.protocol == ICMP:
        return packet.number(4)
    return packet.destination_port if is_reply else packet.source_port
