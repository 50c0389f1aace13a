"""The exact-match cache. One entry replaces all megaflows and conntrack passes for one direction of a connection.

An entry is recorded from the processing of a packet, and applies only to the same headers. Nothing invalidates an
entry; instead each packet checks that the megaflows still exist, and that the connections have the same version.

An entry covers only the usual result of a meter: a rate limit admits the packet, and the meter of a `Controller`
action, as for a logged ACL, refuses the copy. A packet with the other result goes through the megaflows.

A `Pattern` is an entry that ignores the L4 port bits that its megaflows do not read. It serves the first packets of new
connections of the same two hosts, and creates their entries.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import islice
from struct import Struct
from typing import NamedTuple

from pyovn.packet import offload as offloads
from pyovn.packet import slot
from pyovn.packet.checksum import ones_sum
from pyovn.packet.flow import TCP, UDP
from pyovn.packet.offload import Offload, completed, whole_frames
from pyovn.vswitch.conntrack.entry import Conntrack, advance_all, advance_datagram, join
from pyovn.vswitch.conntrack.key import Key, make_key
from pyovn.vswitch.conntrack.prediction import advance_usual
from pyovn.vswitch.conntrack.repetition import Repetition, find_alike, has_one_choice, may_begin, repeat, repetition_of
from pyovn.vswitch.conntrack.table import Visit, Visits
from pyovn.vswitch.conntrack.validation import NO_SEGMENT, is_intact, new_segment, read_segment
from pyovn.vswitch.datapath.actions import (
    CheckPktLen,
    Controller,
    Ct,
    CtClear,
    DpAction,
    Meter,
    Output,
    Recirc,
    Reshape,
    SetFields,
    TunnelOutput,
    flattened,
)
from pyovn.vswitch.datapath.ebpf.program.stages import ACK, kind_of
from pyovn.vswitch.datapath.learning import learn
from pyovn.vswitch.datapath.megaflow import LearnAddress, Megaflow, hit
from pyovn.vswitch.datapath.python.headers import FIXED, exact_key, header_reader, read_headers
from pyovn.vswitch.datapath.python.rewriting import Rewriting, apply, compare
from pyovn.vswitch.datapath.revalidator import is_current
from pyovn.vswitch.effects import OffloadedFrame, make_transmit
from pyovn.vswitch.model.frozen_state import is_header
from pyovn.vswitch.model.meters import MeterState, admits, has_tokens
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.tunnel import encap

MAX_PATTERNS = 32
"""The maximum number of patterns for one direction between two hosts."""
MAX_ENTRIES, LIFE_S = 8192, 10.0
"""A port's entries are dropped when it has `MAX_ENTRIES`, and all entries every `LIFE_S` seconds. Later packets
recreate them.
"""
MAX_CHAINS = 2 * MAX_ENTRIES
"""The whole cache is cleared when it has this many `Chain`s, which bounds the time that clearing takes."""

_SIMPLE = (SetFields, Output, TunnelOutput, Ct, CtClear, CheckPktLen, Reshape, Recirc)
"""Actions that do the same to every packet of a connection."""
_ENDS = frozenset((slot.NW_SRC, slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST, slot.TP_SRC, slot.TP_DST))
_PORTS = slot.TP_SRC, slot.TP_DST, slot.CT_TP_SRC, slot.CT_TP_DST
_read_ports = Struct(">HH").unpack
_SEGMENT = new_segment()
"""Scratch space for the TCP segment of the current frame."""


class MeterUse(NamedTuple):
    """A meter on a packet's path, and the result that it must have for a cache entry to apply."""

    meter: MeterState
    growth: int
    """The number of bytes by which the frame has grown when it reaches the meter."""
    must_admit: bool


@dataclass(slots=True, eq=False)
class Trail:
    """The record of a packet's path through the megaflows."""

    key: bytes
    received: bytes
    offload: Offload | None
    passes: list[tuple[Megaflow, int]] = field(default_factory=list)
    """The megaflows that the packet passed, each with the number of bytes by which the frame had grown at
    that point.
    """
    visits: Visits = field(default_factory=Visits)
    meters: list[MeterUse] = field(default_factory=list)
    sent: bytes = b""
    """The last frame sent."""


@dataclass(slots=True, eq=False)
class Chain:
    """A sequence of megaflows that packets pass, with the results that depend only on them."""

    passes: tuple[tuple[Megaflow, int], ...]
    exit: Output | TunnelOutput | None
    """The single output action; None if the megaflows cannot be cached, or one of them has been deleted."""
    longest: int
    """The maximum frame length for which the chain is valid; 0 for any length."""
    allows_patterns: bool
    """Whether the megaflows set no addresses or L4 ports except by NAT, and do not match on `dp_hash`, so that a
    `Pattern` may use them.
    """
    has_one_choice: bool
    """Whether each NAT action of the megaflows has only one possible result."""
    port_bits: tuple[int, ...]
    """For each L4 port field in `_PORTS`, the bits that the megaflows match."""
    meters: list[MeterUse]
    packets: int = 0
    bytes: int = 0
    used: float = 0.0
    """With `packets` and `bytes`, the usage that has not been added to the megaflows yet."""


class Entry:
    """One direction of one connection. `found` and `absent` are its conntrack look-ups, as in `Visits`."""

    __slots__ = ("absent", "chain", "found", "rewriting", "source")

    def __init__(
        self, source: BridgePort, chain: Chain, rewriting: Rewriting, found: list[Visit], absent: Sequence[Key] = ()
    ) -> None:
        self.source = source
        self.chain = chain
        self.rewriting = rewriting
        self.found = found
        self.absent = absent


class Pattern(NamedTuple):
    """A template for the cache entries of all connections between two hosts whose L4 ports equal `ports`
    under `masks`.
    """

    ports: tuple[int, int]
    masks: tuple[int, int]
    tracking: Repetition
    entry: Entry
    """The cache entry to copy. Its list of connections is empty."""


class ExactMatchCache:
    """Creates and uses exact-match entries, and owns their chains and patterns.

    The entries themselves are in each port's `PortCache`.
    """

    def __init__(self, ofproto: Ofproto) -> None:
        self.is_enabled = True
        self._ofproto = ofproto
        self._chains: dict[tuple[tuple[Megaflow, int], ...], Chain] = {}
        self._patterns: dict[tuple[BridgePort, bytes], list[Pattern]] = {}
        """Patterns, keyed by input port and the exact-match key without its transport ports."""
        self._uncounted: list[Chain] = []
        self._filled: list[dict[bytes, Entry]] = []
        self._clear_at = 0.0

    def follow(self, tracker: Conntrack, source: BridgePort, entries: dict[bytes, Entry], trail: Trail) -> None:
        """Cache the path of a packet that has just been sent, as an entry and as a pattern, if later packets will be
        treated the same.
        """
        visits = trail.visits
        chain = self._chain_of(trail) if self.is_enabled and not visits.is_unique else None
        if chain is None or chain.exit is None:
            return
        if len(pair := visits.made or [each for each, _, _ in visits.found]) == 2:
            join(*pair)
        is_fresh = all(
            each.version == version for each, _, version in visits.found
        ) and tracker.by_key.keys().isdisjoint(visits.absent)
        tracking = (
            repetition_of(visits) if chain.allows_patterns and (chain.has_one_choice or not visits.made) else None
        )
        if not (is_fresh or tracking) or (how := _rewriting_of(trail)) is None:
            return
        if is_fresh:
            self._keep(entries, trail.key, Entry(source, chain, how, visits.found, visits.absent))
        sport, dport = _read_ports(trail.key[-4:])
        if tracking and how.protocol in (TCP, UDP) and sport != dport:
            masks = _port_masks(chain, visits)
            self._keep_pattern(
                trail.key, Pattern((sport & masks[0], dport & masks[1]), masks, tracking, Entry(source, chain, how, []))
            )

    def _keep(self, entries: dict[bytes, Entry], key: bytes, entry: Entry) -> None:
        if not entries:
            self._filled.append(entries)
        elif len(entries) >= MAX_ENTRIES:
            entries.clear()
        entries[key] = entry

    def _keep_pattern(self, key: bytes, pattern: Pattern) -> None:
        if len(self._patterns) >= MAX_ENTRIES:
            self._patterns.clear()
        known = self._patterns.setdefault((pattern.entry.source, key[:-4]), [])
        known[:] = [
            each for each in known[1 - MAX_PATTERNS :] if each.entry.chain.exit is not None and each[:3] != pattern[:3]
        ]
        known.append(pattern)

    def forward_by_pattern(
        self,
        tracker: Conntrack,
        source: BridgePort,
        entries: dict[bytes, Entry],
        received: tuple[bytes, bytes, Offload | None],
        now: float,
    ) -> bool:
        """Like `forward`, for a frame without an exact-match entry: use a `Pattern` from another connection between the
        same hosts.
        """
        key, frame, offload = received
        ports = sport, dport = _read_ports(key[-4:])
        if sport == dport:
            return False
        for wanted, masks, tracking, entry in self._patterns.get((source, key[:-4]), ()):
            if sport & masks[0] != wanted[0] or dport & masks[1] != wanted[1]:
                continue
            if (passes := find_alike(tracker, tracking, ports, now)) is None:
                continue
            how = entry.rewriting
            segment = NO_SEGMENT
            if tracking.absent:
                read = read_segment(_SEGMENT, frame, how.tcp_at, _end_of(how, frame)) if how.tcp_at else NO_SEGMENT
                if read is None or (offload is None and not _is_intact(how, frame)):
                    return False
                segment = read
                if not may_begin(how.protocol, segment.kind):
                    continue
            own = Entry(source, entry.chain, how, passes)
            if not self.forward(tracker, own, frame, offload, now):
                continue
            if tracking.made:
                repeat(tracker, tracking, ports, segment, now=now)
                return True
            own.found = [(each, is_reply, each.version) for each, is_reply, _ in passes]
            if tracking.absent:
                own.absent = [make_key(hosts + ports) for hosts in tracking.absent]
            if len(passes) == 2 and passes[0][0].twin is None:
                join(passes[0][0], passes[1][0])
            self._keep(entries, key, own)
            return True
        return False

    def _chain_of(self, trail: Trail) -> Chain | None:
        """Find or create the chain for the trail's megaflows, and list it in their `handle`.

        Returns None if one is not installed.
        """
        passes = tuple(trail.passes)
        chain = self._chains.get(passes)
        if chain is None and all(megaflow in self._ofproto.changes.every for megaflow, _ in passes):
            if len(self._chains) >= MAX_CHAINS:
                self._clear()
            chain = self._chains[passes] = _analysed(passes, trail.meters)
            for megaflow, _ in passes:
                megaflow.handle = megaflow.handle or []
                megaflow.handle.append(chain)
        return chain

    def forward(self, tracker: Conntrack, entry: Entry, frame: bytes, offload: Offload | None, now: float) -> bool:
        """Forward a frame that matches an exact-match entry. Returns False if the frame must go through the megaflows
        instead.

        In that case nothing has changed, except the TCP state described in `advance_all`.
        """
        chain = entry.chain
        how = entry.rewriting
        passes = entry.found
        output = chain.exit
        changes = self._ofproto.changes
        size = len(frame)
        if output is None or (offload is not None and (offload.start, offload.offset) != how.offloaded):
            return False
        if changes.revalidated != changes.version and not _is_current(self._ofproto, chain):
            return False
        for connection, _, version in passes:
            if connection.version != version or connection.expires <= now:
                return False
        if chain.longest and (size if offload is None else offloads.longest(frame, offload)) > chain.longest:
            return False
        if chain.meters and not _meters_agree(chain, size, now):
            return False
        if entry.absent and not _stays_absent(tracker, entry, frame):
            return False
        if offload is None and (passes or entry.absent) and not _is_intact(how, frame):
            return False
        if not how.tcp_at:
            for connection, is_reply, _ in passes:
                advance_datagram(tracker, connection, is_reply, now)
        elif passes and not advance_usual(tracker, passes, how.layout, frame, now):
            if read_segment(_SEGMENT, frame, how.tcp_at, _end_of(how, frame)) is None or not advance_all(
                tracker, passes, _SEGMENT, now
            ):
                return False
        if chain.meters:
            _charge_meters(chain, size, now)
        source = entry.source
        source.rx_packets += 1
        source.rx_bytes += size
        if not chain.packets:
            self._uncounted.append(chain)
        chain.packets += 1
        chain.bytes += size
        chain.used = now
        frame = apply(how, frame, offload is not None)
        if how.network != how.skip and offload is not None:
            offload = _moved(how, offload)
        if isinstance(output, Output):
            port = output.port
            port.tx_packets += 1
            port.tx_bytes += len(frame)
            self._ofproto.effects.append(make_transmit((port.name, frame, offload, output.queue)))
        else:
            self._ofproto.effects += encap.datagrams(
                output, [frame] if offload is None else whole_frames(frame, offload), now
            )
        return True

    def forward_alike(
        self,
        tracker: Conntrack,
        entries: dict[bytes, Entry],
        received: Sequence[bytes | OffloadedFrame],
        prefix: bytes,
        now: float,
    ) -> int:
        """Forward in one batch the leading frames that are UDP datagrams with the same headers and length, and return
        their number.

        `prefix` is the key prefix of the tunnel that they arrived through, or empty.
        """
        first, offload = received[0] if isinstance(received[0], OffloadedFrame) else (received[0], None)
        entry = entries.get(prefix + exact_key(first))
        if entry is None or entry.rewriting.protocol != UDP or (offload is not None and offload.kind):
            return 0
        if not self.forward(tracker, entry, first, offload, now):
            return 0
        how = entry.rewriting
        output = entry.chain.exit
        frames = []
        read = header_reader(how.skip, how.is_ipv4)
        length = len(first)
        headers = read(first)
        is_checked = offload is None and bool(entry.found or entry.absent)
        # Precompute the checksum test of `_is_intact`. The UDP length needs no check, because it equals that of the
        # first frame.
        covered = slice(how.addresses.start, end := _end_of(how, first))
        right_sum = -(UDP + end - how.offloaded[0]) % 0xFFFF
        for got in islice(received, 1, None):
            frame, own = got if isinstance(got, OffloadedFrame) else (got, None)
            if own != offload or len(frame) != length or read(frame) != headers:
                break
            if is_checked and ones_sum(frame[covered]) != right_sum and not _is_intact(how, frame):
                break
            if entry.chain.meters:
                if not _meters_agree(entry.chain, length, now):
                    break
                _charge_meters(entry.chain, length, now)
            frames.append(apply(how, frame, offload is not None))
        entry.source.rx_packets += len(frames)
        entry.source.rx_bytes += len(frames) * length
        entry.chain.packets += len(frames)
        entry.chain.bytes += len(frames) * length
        offload = offload and _moved(how, offload)
        if isinstance(output, Output):
            output.port.tx_packets += len(frames)
            output.port.tx_bytes += sum(map(len, frames))
            self._ofproto.effects += [
                make_transmit((output.port.name, frame, offload, output.queue)) for frame in frames
            ]
        elif output is not None and frames:
            self._ofproto.effects += encap.datagrams(
                output, frames if offload is None else [completed(each, offload) for each in frames], now
            )
        return 1 + len(frames)

    def forget(self, megaflows: Iterable[Megaflow]) -> None:
        """Remove the entries that use these deleted megaflows."""
        for megaflow in megaflows:
            for chain in megaflow.handle or ():
                chain.exit = None
                self._chains.pop(chain.passes, None)
            megaflow.handle = None
        self._settle()
        if not self._chains:
            self._clear()

    def turn(self, now: float) -> None:
        """Bring the megaflows' counters up to date, and clear the cache every `LIFE_S` seconds."""
        self._settle()
        if now >= self._clear_at:
            self._clear_at = now + LIFE_S
            self._clear()

    def _settle(self) -> None:
        ofproto, chains, self._uncounted = self._ofproto, self._uncounted, []
        for chain in chains:
            ofproto.hits += chain.packets * len(chain.passes)
            for megaflow, growth in chain.passes:
                hit(ofproto.unsettled, megaflow, chain.packets, chain.bytes + growth * chain.packets, chain.used)
                if chain.exit is not None and megaflow.learning and is_current(ofproto, megaflow):
                    learn(ofproto, megaflow, chain.used)
            chain.packets = chain.bytes = 0

    def _clear(self) -> None:
        self._patterns.clear()
        while self._filled:
            self._filled.pop().clear()
        while self._chains:
            for megaflow, _ in self._chains.popitem()[0]:
                megaflow.handle = None


def _end_of(how: Rewriting, frame: bytes) -> int:
    """The end of a frame's IP packet."""
    l3 = how.skip
    return l3 + frame[l3 + 2] * 256 + frame[l3 + 3] if how.is_ipv4 else l3 + 40 + frame[l3 + 4] * 256 + frame[l3 + 5]


def _is_intact(how: Rewriting, frame: bytes) -> bool:
    """Whether connection tracking accepts the checksum of a frame without offloads."""
    end = _end_of(how, frame)
    # Fast path: the addresses directly precede the transport header, so a single sum verifies most checksums.
    if how.tcp_at and not (ones_sum(frame[how.addresses.start : end]) + TCP + end - how.tcp_at) % 0xFFFF:
        return True
    return is_intact(frame, how.addresses, how.offloaded[0], end, how.protocol)


def _stays_absent(tracker: Conntrack, entry: Entry, frame: bytes) -> bool:
    """Whether the entry's failed conntrack lookups give the same result for this frame: still no connection, and for
    TCP a plain ACK.
    """
    at = entry.rewriting.tcp_at
    return tracker.by_key.keys().isdisjoint(entry.absent) and (not at or kind_of(frame[at + 13]) == ACK)


def _meters_agree(chain: Chain, length: int, now: float) -> bool:
    """Whether each meter would give a frame of this length the result that the chain covers."""
    for meter, growth, must_admit in chain.meters:  # noqa: SIM110 (a generator is slower)
        if has_tokens(meter, length + growth, now) != must_admit:
            return False
    return True


def _charge_meters(chain: Chain, length: int, now: float) -> None:
    for meter, growth, _ in chain.meters:
        admits(meter, length + growth, now)


def _is_current(ofproto: Ofproto, chain: Chain) -> bool:
    return all(is_current(ofproto, each) for each, _ in chain.passes)


def _rewriting_of(trail: Trail) -> Rewriting | None:
    """The header changes that turned the received frame into the sent one."""
    before = read_headers(trail.received)
    after = read_headers(trail.sent)
    if before is None or after is None or (before.eth_type, before.protocol) != (after.eth_type, after.protocol):
        return None
    how = compare(before, after)
    return how if apply(how, trail.received, trail.offload is not None) == trail.sent else None


def _moved(how: Rewriting, offload: Offload) -> Offload:
    """The offload offsets, adjusted for a VLAN tag that was pushed or popped."""
    return offload if how.network == how.skip else offload._replace(start=offload.start + how.network - how.skip)


def _is_cacheable(action: DpAction) -> bool:
    return isinstance(action, _SIMPLE) or (isinstance(action, Meter | Controller) and action.meter is not None)


def _analysed(passes: tuple[tuple[Megaflow, int], ...], meters: list[MeterUse]) -> Chain:
    actions = [action for megaflow, _ in passes for action in flattened(megaflow.actions)]
    exits = [action for action in actions if isinstance(action, Output | TunnelOutput)]
    # Take the written fields from the actions, because a field that was set to its old value shows no change in the
    # frame.
    written = {at for action in actions if isinstance(action, SetFields) for at, _, _ in action.slots}
    read = {at for megaflow, _ in passes for at, _ in megaflow.mask}
    is_fixed = all(at in FIXED or not is_header(at) for at in read | written) and slot.TUN_TTL not in read
    is_simple = all(map(_is_cacheable, actions)) and not any(_needs_each_packet(each) for each, _ in passes)
    # A second use of a meter depends on the tokens that the first has taken, which `_meters_agree` does not foresee.
    is_simple = is_simple and len({use.meter for use in meters}) == len(meters)
    way = exits[0] if is_fixed and is_simple and len(exits) == 1 and not exits[0].max_len else None
    longest = min((action.length for action in actions if isinstance(action, CheckPktLen)), default=0)
    tracks = [each for each in actions if isinstance(each, Ct)]
    allows_patterns = not any(each.force for each in tracks) and written.isdisjoint(_ENDS) and slot.DP_HASH not in read
    bits = dict.fromkeys(_PORTS, 0)
    for at, mask in (term for megaflow, _ in passes for term in megaflow.mask if term[0] in bits):
        bits[at] |= mask
    if any(each.nat and each.nat.first_port and each.nat.kind == "dst" for each in tracks):
        # Match the whole destination port: DNAT to a port leaves the packet's port unchanged only if the two are equal.
        bits[slot.TP_DST] = 0xFFFF
    return Chain(
        passes,
        way,
        longest,
        allows_patterns,
        all(has_one_choice(each.nat) for each in tracks),
        tuple(bits.values()),
        meters,
    )


def _port_masks(chain: Chain, visits: Visits) -> tuple[int, int]:
    """The masks for a packet's source and destination port: the bits that its megaflows read directly or in the ct
    original tuple.
    """
    source, target, first_source, first_target = chain.port_bits
    if any(is_reply for _, is_reply, _ in visits.found):
        first_source = first_target = first_source | first_target
    return source | first_source, target | first_target


def _needs_each_packet(megaflow: Megaflow) -> bool:
    return megaflow.is_slow or not all(isinstance(each, LearnAddress) for each in megaflow.learning)
