"""Reassembles IP fragments (RFC 791, 3.2; RFC 8200, 4.5)."""

from __future__ import annotations

from dataclasses import dataclass, field

from pyovn.lab.guest.packets import Address, Packet

PATIENCE_S = 30.0
MAX_DATAGRAM_BYTES = 65535

Key = tuple[Address, Address, int, int]


@dataclass(slots=True)
class Incomplete:
    """The fragments of one packet, keyed by offset. `length` is known once the last fragment has arrived."""

    since: float
    parts: dict[int, bytes] = field(default_factory=dict)
    length: int | None = None

    def payload(self) -> bytes | None:
        """The whole payload, if nothing is missing."""
        at = 0
        pieces = []
        while at in self.parts and at != self.length:
            pieces.append(self.parts[at])
            at += len(pieces[-1])
        return b"".join(pieces) if at == self.length else None


@dataclass(slots=True)
class Fragments:
    """The packets that are being reassembled."""

    incomplete: dict[Key, Incomplete] = field(default_factory=dict)

    def add(self, packet: Packet, now: float) -> Packet | None:
        """Add a fragment. Returns the reassembled packet once all fragments have arrived, and None until then."""
        assert packet.part is not None, "only fragments can be reassembled"
        self.incomplete = {
            key: datagram for key, datagram in self.incomplete.items() if now < datagram.since + PATIENCE_S
        }
        key = packet.src, packet.dst, packet.proto, packet.ident
        datagram = self.incomplete.setdefault(key, Incomplete(now))
        offset, more = packet.part
        if not packet.payload or offset + len(packet.payload) > MAX_DATAGRAM_BYTES:
            return None
        datagram.parts[offset] = packet.payload
        if not more:
            datagram.length = offset + len(packet.payload)
        payload = datagram.payload()
        if payload is None:
            return None
        del self.incomplete[key]
        largest = max(map(len, datagram.parts.values()))
        return packet._replace(payload=payload, part=None, fragment_size=largest)
