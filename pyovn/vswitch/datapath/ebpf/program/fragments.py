"""Fragment reassembly for `ct`. Fragments wait in a reassembly buffer (a *slot*) until their datagram is complete. The
datagram then continues as one packet (RFC 815).

An eBPF program cannot make a frame longer than about 16 KB. So the frame of the last fragment becomes only the *head*
of the reassembled packet: its headers, and as much payload as actions can change. The rest stays in the slot while the
program runs. For each output, the frame is rewritten into one fragment after another, none longer than the longest
fragment that arrived. An upcall lends the slot to ovs-vswitchd, which appends the rest of the payload.

The hash of a datagram's `Name` selects a *shelf*: a group of slots with one lock. If fragments overlap, their datagram
is dropped (RFC 5722). Malformed fragments are treated as `pyovn.vswitch.conntrack.fragments` describes.
"""

from __future__ import annotations

from enum import IntEnum, auto
from typing import Annotated

from pyovn.ebpf.language import (
    Array,
    Atomic,
    PerCpu,
    Struct,
    below,
    clear,
    i64,
    random32,
    separate,
    sizeof,
    u8,
    u32,
    view,
)
from pyovn.vswitch.datapath.ebpf.program.connections import NOWHERE, SECOND, digest_of
from pyovn.vswitch.datapath.ebpf.program.counters import AGAIN, COUNTERS, GO_ON, STOP, Reason, drop
from pyovn.vswitch.datapath.ebpf.program.headers import FragmentHeader, Ipv4, Ipv6, Vlan
from pyovn.vswitch.datapath.ebpf.program.index import scaled
from pyovn.vswitch.datapath.ebpf.program.key import Packet, Tuple
from pyovn.vswitch.datapath.ebpf.program.parse import FRAGMENT, Cursor, find_fragment_header
from pyovn.vswitch.datapath.ebpf.program.rewrite import sum_of_header, update_header_checksum
from pyovn.vswitch.datapath.ebpf.program.settings import SETTINGS, Tally
from pyovn.vswitch.datapath.ebpf.program.skb import RECOMPUTE_CSUM, Skb

SHELVES = 8
SHELF = 16
LIFE_NS = 30 * SECOND
"""The reassembly timeout."""
LOAN_NS = 10 * SECOND
"""The time for which a complete datagram's buffer is reserved for ovs-vswitchd."""
HEAD = 1280
"""The number of payload bytes of a reassembled packet that are in the frame. The rest stays in the
reassembly buffer.
"""

_LONGEST = 0xFFFF
_LONGEST_FRAGMENT = 15000
_LONGEST_HEADER = 1536

_UNIT = 8
"""Fragment offsets count in units of this many bytes."""
_CHUNK = 2048
"""Bytes are copied in chunks, because the verifier adds the largest size to the largest offset."""
_UNITS = (_LONGEST + 1) // _UNIT

# The masks of IPv4's more-fragments flag and offset. `place` arguments use this encoding in both families; 0 means
# unfragmented.
_MORE = 0x2000
_OFFSET = 0x1FFF

_FRESH = 1
_SEEN = 2


class FragmentResult(IntEnum):
    """The outcomes of fragments, as `dpctl/ipf-get-status` counts them."""

    ACCEPTED = 0
    COMPLETED = auto()
    EXPIRED = auto()
    TOO_SMALL = auto()
    OVERLAPPED = auto()
    PURGED = auto()


class Name(Struct):
    """The identity that the fragments of a datagram share."""

    ends: Tuple
    identification: u32


class Datagram(Struct):
    """The state of the datagram in one reassembly buffer."""

    until: i64
    users: Atomic
    returned: i64
    """The number of times that ovs-vswitchd has released the buffer. A complete datagram's buffer is free when this
    equals `users`.
    """
    name: Name
    in_port: u32
    """The input port of the first fragment to arrive. Later fragments may arrive on other ports, such as other members
    of a bond.
    """
    waiting: u32
    """The number of fragments stored so far; 0 once the datagram is complete."""
    received: u32
    reach: u32
    size: u32
    """The payload size, known once the last fragment has arrived. `received` counts the bytes so far, and `reach` is
    the highest end offset.
    """
    mru: u32
    link_size: u32
    header_size: u32
    """The size of the first fragment's IP header; for IPv6, of everything before the fragment header."""
    named_at: u32
    protocol: u32
    """For IPv6, the Next Header value of the reassembled packet. `named_at` is the offset of the byte that holds it."""


class _Seen(Struct):
    words: Annotated[list[i64], _UNITS // 64]


class _Header(Struct):
    at: Annotated[list[u8], _LONGEST_HEADER]


class _Unit(Struct):
    value: i64


class Contents(Struct):
    """The bytes of one reassembly buffer."""

    seen: _Seen
    """A bitmap of the 8-byte units that have been received."""
    header: _Header
    payload: Annotated[list[_Unit], _UNITS + _CHUNK // _UNIT]


class _Part(Struct):
    """The current fragment, and its candidate reassembly slots."""

    name: Name
    in_port: i64
    start: i64
    end: i64
    has_more: i64
    payload_at: i64
    header_size: i64
    named_at: i64
    protocol: i64
    free: i64
    oldest: i64
    oldest_own: i64
    own: i64
    """The number of reassembly buffers in the fragment's hash group that hold datagrams from the same input port."""


DATAGRAMS = Array("ipf_slots", Datagram, SHELVES * SHELF)
CONTENTS = Array("ipf_bytes", Contents, DATAGRAMS.length)
FATES = Array("ipf_fates", Tally, 2 * len(FragmentResult))
_LOCKS = Array("ipf_locks", Atomic, SHELVES)
_PART = PerCpu("ipf_part", _Part, 1)


def tally_of(family: int, fate: int) -> int:
    """The index in `FATES` of the counter for an IP version and a `FragmentResult`."""
    return 2 * fate + (family == 6)


@separate
def gather(skb: Skb, packet: Packet, zone: int) -> int:
    """Store a fragment. Its frame must already be rewritten from the flow key.

    Returns GO_ON if the datagram is now complete; the packet then holds the reassembly buffer until `release`.
    """
    part = _PART[0]
    if packet.datagram != NOWHERE or not _read(skb, packet, part):
        return drop(Reason.DROP_FRAGMENT_INVALID)
    settings = SETTINGS[0]
    if part.has_more and packet.layers.end < settings.shortest_fragments[part.name.ends.family == 6]:
        FATES[tally_of(part.name.ends.family, FragmentResult.TOO_SMALL)].total.add(1)
        return drop(Reason.DROP_FRAGMENT_INVALID)
    part.name.ends.zone = zone
    part.in_port = packet.current.key.in_port
    shelf = scaled(digest_of(part.name.ends, settings.secret ^ part.name.identification), SHELVES)
    lock = _LOCKS[shelf]
    if not lock.change(0, 1):
        return AGAIN
    number = _slot_for(part, shelf * SHELF, packet.now)
    outcome = drop(Reason.DROP_FRAGMENT_NO_ROOM) if number == NOWHERE else _add(skb, packet, part, number)
    lock.release()
    return outcome


@separate
def _read(skb: Skb, packet: Packet, part: _Part) -> bool:
    """Parse a fragment into `part`. Returns False if the fragment must be ignored."""
    ends = packet.wire.ends
    l3 = packet.layers.l3
    clear(part)
    part.name.ends.src = ends.src
    part.name.ends.dst = ends.dst
    part.name.ends.family = ends.family
    if ends.family == 4:
        ip = Ipv4()
        skb.load_bytes(l3, ip, sizeof(ip))
        part.name.ends.protocol = ip.protocol
        part.name.identification = ip.identification
        part.start = (ip.fragment & _OFFSET) * _UNIT
        part.has_more = ip.fragment & _MORE
        part.header_size = (ip.version & 0xF) * 4
        part.payload_at = l3 + part.header_size
    elif not _read_ipv6(skb, packet, part):
        return False
    size = l3 + packet.layers.end - part.payload_at
    if ends.family == 4:
        part.end = part.start + (size & -_UNIT if part.has_more else size)
        return True
    part.end = part.start + size
    return size > 0 and part.end <= _LONGEST and part.header_size <= _LONGEST_HEADER


@separate
def _read_ipv6(skb: Skb, packet: Packet, part: _Part) -> bool:
    l3 = packet.layers.l3
    cursor = Cursor(l3, l3 + packet.layers.end)
    named_at = find_fragment_header(skb, cursor)
    header = FragmentHeader()
    if not named_at or skb.load_bytes(cursor.at, header, sizeof(header)):
        return False
    part.name.identification = header.identification
    part.start = header.place & ~(_UNIT - 1)
    part.has_more = header.place & 1
    part.header_size = cursor.at - l3
    part.payload_at = cursor.at + sizeof(header)
    part.named_at = named_at - l3
    part.protocol = header.protocol
    return True


@separate
def _slot_for(part: _Part, first: int, now: int) -> int:
    """The reassembly buffer of the fragment's datagram, or an empty buffer, among the `SHELF` buffers from index
    `first`.

    If none is empty, the oldest datagram is evicted, or the input port's oldest if that port occupies half of the
    buffers. Returns NOWHERE if all buffers hold complete datagrams.
    """
    part.free = NOWHERE
    part.oldest = NOWHERE
    part.oldest_own = NOWHERE
    for position in range(SHELF):
        if _consider(part, first + position, now):
            return first + position
    if part.free != NOWHERE:
        number = part.free
    else:
        number = part.oldest_own if part.own >= SHELF // 2 else part.oldest
    if number == NOWHERE:
        return NOWHERE
    datagram = DATAGRAMS[number]
    if part.free == NOWHERE:
        _discard(datagram, FragmentResult.PURGED, Reason.DROP_FRAGMENT_NO_ROOM)
    elif datagram.waiting:
        _discard(datagram, FragmentResult.EXPIRED, Reason.DROP_FRAGMENT_EXPIRED)
    clear(datagram)
    clear(CONTENTS[number].seen)
    datagram.name = part.name
    datagram.in_port = part.in_port
    return number


@separate
def _consider(part: _Part, number: int, now: int) -> bool:
    """Whether slot `number` holds the fragment's datagram.

    If not, record the slot in `part` as a candidate for reuse.
    """
    datagram = DATAGRAMS[number]
    if datagram.until <= now or (not datagram.waiting and datagram.users.acquire() == datagram.returned):
        # Prefer the lowest free slot, which is probably still in the CPU cache.
        if part.free == NOWHERE:
            part.free = number
    elif datagram.waiting:
        if datagram.name == part.name:
            return True
        if _is_older(datagram, part.oldest):
            part.oldest = number
        if datagram.in_port == part.in_port:
            part.own += 1
            if _is_older(datagram, part.oldest_own):
                part.oldest_own = number
    return False


def _is_older(datagram: Datagram, other: int) -> bool:
    return other == NOWHERE or datagram.until < DATAGRAMS[other].until


@separate
def _discard(datagram: Datagram, fate: int, reason: int) -> int:
    FATES[tally_of(datagram.name.ends.family, fate)].total.add(datagram.waiting)
    COUNTERS[reason].add(datagram.waiting)
    datagram.waiting = 0
    datagram.until = 0
    return STOP


@separate
def _add(skb: Skb, packet: Packet, part: _Part, number: int) -> int:
    datagram = DATAGRAMS[number]
    found = _place(part, number)
    if found == _SEEN:
        return drop(Reason.DROP_FRAGMENT_INVALID)
    if found != _FRESH:
        _discard(datagram, FragmentResult.OVERLAPPED, Reason.DROP_FRAGMENT_INVALID)
        return drop(Reason.DROP_FRAGMENT_INVALID)
    if not datagram.waiting:
        datagram.until = packet.now + LIFE_NS
    datagram.waiting += 1
    datagram.reach = max(datagram.reach, part.end)
    datagram.mru = max(datagram.mru, packet.layers.end)
    if not part.start:
        datagram.header_size = part.header_size
        datagram.named_at = part.named_at
        datagram.protocol = part.protocol
    FATES[tally_of(part.name.ends.family, FragmentResult.ACCEPTED)].total.add(1)
    if part.end <= _LONGEST:
        if not _load(skb, part.payload_at, number, part.start, part.end) or not (
            part.start or _load_header(skb, packet, number)
        ):
            return _discard(datagram, FragmentResult.PURGED, Reason.DROP_FRAGMENT_INVALID)
        datagram.received += part.end - part.start
        if datagram.received == datagram.size:
            return _complete(skb, packet, number)
    if datagram.waiting > SETTINGS[0].max_fragments:
        return _discard(datagram, FragmentResult.PURGED, Reason.DROP_FRAGMENT_NO_ROOM)
    return STOP


@separate
def _place(part: _Part, number: int) -> int:
    """Record a fragment's range.

    Returns `_FRESH` to accept it, `_SEEN` to ignore it, and anything else to drop the datagram.
    """
    datagram = DATAGRAMS[number]
    if part.end <= part.start or (part.has_more and part.end & _UNIT - 1):
        return 0
    if (datagram.size and part.end > datagram.size) or (not part.has_more and datagram.reach > part.end):
        return _SEEN if part.name.ends.family == 6 else 0
    if not part.has_more:
        datagram.size = part.end
    # An oversized fragment is accepted but not stored, so that its datagram never completes.
    return _FRESH if part.end > _LONGEST else _mark(CONTENTS[number].seen, part.start // _UNIT, (part.end - 1) // _UNIT)


@separate
def _mark(seen: _Seen, first: int, last: int) -> int:
    """Mark the units from `first` to `last` as received.

    The result has `_FRESH` if any were new, and `_SEEN` if any were already set.
    """
    bits = -1 << (first & 63)
    fresh = 0
    old = 0
    for step in range(_UNITS // 64):
        at = (first >> 6) + step
        if at >= last >> 6:
            bits &= ~(-2 << (last & 63))
        word = seen.words[at]
        seen.words[at] = word | bits
        fresh |= ~word & bits
        old |= word & bits
        if at >= last >> 6:
            break
        bits = -1
    return _FRESH * (fresh != 0) | _SEEN * (old != 0)


@separate
def _complete(skb: Skb, packet: Packet, number: int) -> int:
    datagram = DATAGRAMS[number]
    if datagram.header_size - sizeof(Ipv6) * (datagram.name.ends.family == 6) + datagram.size > _LONGEST:
        return _discard(datagram, FragmentResult.PURGED, Reason.DROP_FRAGMENT_INVALID)
    FATES[tally_of(datagram.name.ends.family, FragmentResult.COMPLETED)].total.add(datagram.waiting)
    datagram.waiting = 0
    datagram.until = packet.now + LOAN_NS
    datagram.users.value = 1
    datagram.link_size = packet.layers.l3 + sizeof(Vlan) * skb.vlan_present
    _label(datagram, CONTENTS[number].header, datagram.size, 0)
    packet.datagram = number
    packet.current.mru = datagram.mru
    return GO_ON


def release(packet: Packet) -> None:
    """Release the packet's reassembly buffer."""
    DATAGRAMS[packet.datagram].users.fetch_add(-1)
    packet.datagram = NOWHERE


def size_of(packet: Packet) -> int:
    """The size of the packet's whole payload."""
    return DATAGRAMS[packet.datagram].size


@separate
def become_head(skb: Skb, packet: Packet) -> bool:
    """Rewrite the frame into the headers and first `HEAD` payload bytes of its reassembled packet.

    Returns False if the kernel refuses.
    """
    size = size_of(packet)
    packet.layers.rest = max(size - HEAD, 0)
    packet.length = DATAGRAMS[packet.datagram].link_size + DATAGRAMS[packet.datagram].header_size + size
    return _write(skb, packet, 0, min(size, HEAD), 0)


@separate
def keep_head(skb: Skb, packet: Packet) -> bool:
    """Copy the frame's headers and payload, with the changes made by actions, back to the reassembly buffer.

    Call this before the first `become_fragment`.
    """
    datagram = DATAGRAMS[packet.datagram]
    datagram.name.identification = random32()
    datagram.link_size = packet.layers.l3 + sizeof(Vlan) * skb.vlan_present
    at = packet.layers.l3 + datagram.header_size
    return _load_header(skb, packet, packet.datagram) and _load(skb, at, packet.datagram, 0, min(datagram.size, HEAD))


@separate
def become_fragment(skb: Skb, packet: Packet) -> bool:
    """Turn the frame into the fragment at `cut_at`, and advance `cut_at` (to 0 after the last fragment).

    False if the kernel refuses.
    """
    datagram = DATAGRAMS[packet.datagram]
    headers = datagram.header_size + sizeof(FragmentHeader) * (datagram.name.ends.family == 6)
    start = packet.cut_at
    end = min(start + max(min(datagram.mru, _LONGEST_FRAGMENT) - headers & -_UNIT, _UNIT), datagram.size)
    packet.cut_at = end if end < datagram.size else 0
    packet.layers.rest = 0
    packet.length = datagram.link_size + headers + end - start
    return _write(skb, packet, start, end, start // _UNIT | _MORE * (end < datagram.size))


@separate
def _write(skb: Skb, packet: Packet, start: int, end: int, place: int) -> bool:
    """Replace the frame's IP packet with the reassembly buffer's header and its payload bytes from `start` to `end`."""
    datagram = DATAGRAMS[packet.datagram]
    header = CONTENTS[packet.datagram].header
    extension = sizeof(FragmentHeader) if place and datagram.name.ends.family == 6 else 0
    _label(datagram, header, extension + end - start if place else datagram.size, place)
    at = packet.layers.l3 + datagram.header_size
    if skb.change_tail(at + extension + end - start, 0):
        return False
    failed = skb.store_bytes(
        packet.layers.l3, header, below(datagram.header_size - 1, _LONGEST_HEADER) + 1, RECOMPUTE_CSUM
    )
    if extension:
        fragment = FragmentHeader(datagram.protocol, 0, start | (place & _MORE != 0), datagram.name.identification)
        failed |= skb.store_bytes(at, fragment, sizeof(fragment), RECOMPUTE_CSUM)
    return not failed and _store(skb, at + extension, packet.datagram, start, end)


@separate
def _label(datagram: Datagram, header: _Header, size: int, place: int) -> None:
    """Update the length and fragment fields of an IP header for `size` bytes of payload.

    `place` holds the fragment offset and more-fragments flag, and is 0 for the reassembled packet.
    """
    if datagram.name.ends.family == 4:
        ip = view(header, Ipv4)
        before = sum_of_header(ip)
        ip.length = datagram.header_size + size
        ip.fragment = place
        update_header_checksum(ip, before)
    else:
        view(header, Ipv6).length = datagram.header_size - sizeof(Ipv6) + size
        header.at[datagram.named_at] = FRAGMENT if place else datagram.protocol


@separate
def _load_header(skb: Skb, packet: Packet, number: int) -> bool:
    return not skb.load_bytes(
        packet.layers.l3, CONTENTS[number].header, below(DATAGRAMS[number].header_size - 1, _LONGEST_HEADER) + 1
    )


@separate
def _load(skb: Skb, at: int, number: int, start: int, end: int) -> bool:
    """Copy bytes from offset `at` of the frame to the payload range `start`..`end` of reassembly buffer `number`."""
    for chunk in range(_UNITS * _UNIT // _CHUNK):
        offset = start + chunk * _CHUNK
        if offset >= end:
            break
        if skb.load_bytes(at + chunk * _CHUNK, unit_at(number, offset), _chunk_of(end - offset)):
            return False
    return True


@separate
def _store(skb: Skb, at: int, number: int, start: int, end: int) -> bool:
    """Copy the payload range `start`..`end` of reassembly buffer `number` to offset `at` of the frame."""
    for chunk in range(_LONGEST_FRAGMENT // _CHUNK + 1):
        offset = start + chunk * _CHUNK
        if offset >= end:
            break
        if skb.store_bytes(at + chunk * _CHUNK, unit_at(number, offset), _chunk_of(end - offset), RECOMPUTE_CSUM):
            return False
    return True


def unit_at(number: int, offset: int) -> _Unit:
    """The address of a byte offset in a reassembly buffer's payload, for the kernel helpers that copy bytes."""
    return CONTENTS[number].payload[below(offset // _UNIT, _UNITS)]


def _chunk_of(left: int) -> int:
    return below(min(left, _CHUNK) - 1, _CHUNK) + 1
