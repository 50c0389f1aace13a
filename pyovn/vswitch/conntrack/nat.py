"""NAT: chooses the translated addresses and ports of new connections, and rewrites packets."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count
from math import gcd
from zlib import crc32

from pyovn.packet import slot
from pyovn.packet.checksum import adjust, checksum
from pyovn.packet.flow import ETH_IPV4, ICMP, ICMPV6, TCP, UDP, Layers, PacketFields
from pyovn.vswitch.conntrack.key import WITH_PORTS, Inner, Key, make_key
from pyovn.vswitch.datapath.actions import Nat

_EPHEMERAL = ((512, 1, 511), (1024, 600, 1023), (65536, 1024, 65535))
"""Tuples of (limit, first, last): a source port below `limit` is remapped into `first`..`last`, so privileged ports
stay privileged.
"""


def candidates(key: Key, want: Nat) -> Iterator[Key]:
    """Every translated key that a new connection may get, in order of preference.

    As in Linux, DNAT also changes the source port if nothing else makes the key unique, and an SNAT port range also
    applies to ICMP identifiers.
    """
    zone, family, protocol, src, dst, _, dport = key
    has_range = want.first_port and (protocol in WITH_PORTS or (want.kind == "src" and protocol in (ICMP, ICMPV6)))
    for address in _addresses(key, want):
        if want.kind == "src":
            for sport in _ports(key, key.sport, want) if has_range else _source_ports(key):
                yield make_key((zone, family, protocol, address, dst, sport, dport))
            continue
        for sport in _source_ports(key):
            for port in _ports(key, dport, want) if has_range else (dport,):
                yield make_key((zone, family, protocol, src, address, sport, port))


def source_of(key: Key) -> tuple[int, ...]:
    """The part of a key that identifies an SNAT mapping: zone, family, protocol, source address and source port."""
    return key.zone, key.family, key.protocol, key.src, key.sport


def with_mapping(key: Key, other: Key, want: Nat) -> Key | None:
    """Reuse the source translation of `other`, another connection's translated key, if `want` allows it.

    A source address and port thus get the same translation for all destinations (RFC 4787, REQ-1).
    """
    if want.kind != "src" or not want.first or want.random or _allows(want, key) or not _allows(want, other):
        return None
    return key._replace(src=other.src, sport=other.sport)


def _allows(want: Nat, key: Key) -> bool:
    has_port = not want.first_port or want.first_port <= key.sport <= max(want.first_port, want.last_port)
    return has_port and want.first <= key.src <= max(want.first, want.last)


def _addresses(key: Key, want: Nat) -> Iterator[int]:
    """The addresses of the NAT range, in an order that is stable for a pair of hosts. 0.0.0.0 and :: keep the original
    address.
    """
    if want.last <= want.first:
        yield want.first or (key.src if want.kind == "src" else key.dst)
    else:
        yield from _scattered(want.first, want.last, key.src.to_bytes(16, "big") + key.dst.to_bytes(16, "big"))


def _ports(key: Key, own: int, want: Nat) -> Iterator[int]:
    """The ports of the NAT range, in order of preference.

    The original port comes first if it is in the range, unless `random` is set.
    """
    first = want.first_port
    last = max(want.first_port, want.last_port)
    if first < last and not want.random:
        if first <= own <= last:
            yield own
        elif not want.hashed:
            yield first
    yield from _scattered(first, last, repr(key).encode())


def _source_ports(key: Key) -> Iterator[int]:
    """The source ports (or ICMP identifiers) to try if NAT has no port range, starting with the original one."""
    yield key.sport
    if key.protocol in WITH_PORTS:
        first, last = next((first, last) for limit, first, last in _EPHEMERAL if key.sport < limit)
        yield from _scattered(first, last, repr(key).encode())
    elif key.protocol in (ICMP, ICMPV6):
        yield from _scattered(1, 0xFFFF, repr(key).encode())


def _scattered(first: int, last: int, seed: bytes) -> Iterator[int]:
    """Every number from `first` to `last`, with a start and step derived from `seed`, to avoid long runs of used
    numbers.
    """
    size = last - first + 1
    hashed = crc32(seed)
    step = next(step for step in count(hashed >> 16) if gcd(step, size) == 1)
    for number in range(size):
        yield first + (hashed + number * step) % size


def rewrite_flow(flow: PacketFields, old: Key, new: Key) -> None:
    """Replace the addresses and ports of `old` by those of `new`."""
    if flow[slot.ETH_TYPE] == ETH_IPV4:
        flow[slot.NW_SRC] = new.src
        flow[slot.NW_DST] = new.dst
    else:
        flow[slot.IPV6_SRC] = new.src
        flow[slot.IPV6_DST] = new.dst
    if old.protocol in WITH_PORTS:
        flow[slot.TP_SRC] = new.sport
        flow[slot.TP_DST] = new.dport


def rewrite_identifier(frame: bytes, layers: Layers, identifier: int) -> bytes:
    """Return the ICMP request or reply with its identifier replaced and its checksum adjusted."""
    out = bytearray(frame)
    _set_identifier(out, layers.l4, identifier)
    return bytes(out)


def _set_identifier(out: bytearray, at: int, identifier: int) -> None:
    """Replace the identifier of the ICMP message at an offset."""
    before = int.from_bytes(out[at + 4 : at + 6], "big")
    out[at + 4 : at + 6] = identifier.to_bytes(2, "big")
    _adjust(out, at + 2, before, identifier)


def rewrite_quote(frame: bytes, layers: Layers, inner: Inner, new: Key) -> bytes:
    """An ICMP error whose quoted packet has the addresses and ports of `new`, with correct checksums."""
    out = bytearray(frame)
    size, at = (4, inner.l3 + 12) if new.family == 4 else (16, inner.l3 + 8)
    before = int.from_bytes(out[at : at + 2 * size], "big"), int.from_bytes(out[inner.l4 : inner.l4 + 4], "big")
    out[at : at + 2 * size] = new.src.to_bytes(size, "big") + new.dst.to_bytes(size, "big")
    if new.family == 4:
        _adjust(out, inner.l3 + 10, before[0], int.from_bytes(out[at : at + 2 * size], "big"))
    if new.protocol in WITH_PORTS:
        out[inner.l4 : inner.l4 + 4] = new.sport.to_bytes(2, "big") + new.dport.to_bytes(2, "big")
    elif new.protocol in (ICMP, ICMPV6) and new.sport != inner.key.sport:
        _set_identifier(out, inner.l4, new.sport)
    checksum_at = inner.l4 + _CHECKSUMS.get(new.protocol, len(out))
    # Adjust the quoted packet's checksum only if it has one: the quote may end before the checksum, and UDP may have
    # none.
    if checksum_at + 2 <= layers.end and (new.protocol != UDP or any(out[checksum_at : checksum_at + 2])):
        _adjust(out, checksum_at, before[0], int.from_bytes(out[at : at + 2 * size], "big"))
        if new.protocol != ICMPV6:
            _adjust(out, checksum_at, before[1], int.from_bytes(out[inner.l4 : inner.l4 + 4], "big"))
    l4 = layers.l4
    out[l4 + 2 : l4 + 4] = bytes(2)
    partial = 0
    if new.family == 6:
        partial = int.from_bytes(out[layers.l3 + 8 : layers.l3 + 40], "big") + ICMPV6 + layers.end - l4
    out[l4 + 2 : l4 + 4] = checksum(bytes(out[l4 : layers.end]), partial).to_bytes(2, "big")
    return bytes(out)


_CHECKSUMS = {TCP: 16, UDP: 6, ICMPV6: 2}
"""The offset of a checksum that covers addresses, by protocol."""


def _adjust(out: bytearray, at: int, before: int, after: int) -> None:
    out[at : at + 2] = adjust(int.from_bytes(out[at : at + 2], "big"), before, after).to_bytes(2, "big")
