"""The exact-match cache: for one direction of a connection, all its megaflows and passes through connection tracking as one entry.

An entry is made from what happened to a packet, and applies only to the same headers. Nothing tells it of changes: each packet checks that
the megaflows are still there, and that the connections have the same version. Connections that keep their addresses and ports share a
`Rewriting` with all others of their chain, so that their first packets are cheap too.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import islice

from pyovn.kernel_datapath.stages import ACK, FIN, RST, SYN
from pyovn.packet import offload as offloads
from pyovn.packet import slot
from pyovn.packet.flow import UDP
from pyovn.packet.offload import Offload, completed, whole_frames
from pyovn.packet.packet import Packet
from pyovn.vswitch.conntrack.entry import NO_SEGMENT, Conntrack, advance, read_segment
from pyovn.vswitch.conntrack.table import Visits
from pyovn.vswitch.datapath.actions import CheckPktLen, Ct, CtClear, Output, Recirc, Reshape, SetFields, TunnelOutput, flattened
from pyovn.vswitch.datapath.learning import learn
from pyovn.vswitch.datapath.megaflow import LearnAddress, Megaflow, hit
from pyovn.vswitch.effects import OffloadedFrame, make_transmit
from pyovn.vswitch.model.frozen_state import is_header
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.tunnel import encap
from pyovn.vswitch.userspace.headers import FIXED, exact_key, header_reader, read_headers
from pyovn.vswitch.userspace.rewriting import Rewriting, apply, compare

MAX_ENTRIES, LIFE_S = 8192, 10.0
"""A port's entries are dropped when there are so many, and all at this interval. The next packet makes an entry again."""

_FLAGS = FIN | SYN | RST | ACK
_CONTINUING, _PICKING_UP = frozenset((ACK, FIN | ACK, RST, RST | ACK)), frozenset((ACK,))
"""The TCP segments that get the same answer from a connection in any stage, and those that do from a zone without it."""
_SIMPLE = (SetFields, Output, TunnelOutput, Ct, CtClear, CheckPktLen, Reshape, Recirc)
"""Actions that do the same to every packet of a connection."""
_ENDS = frozenset((slot.NW_SRC, slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST, slot.TP_SRC, slot.TP_DST))
_BUT_ENDS = slice(-12)
"""A key without its ports and, for IPv4, its addresses."""


@dataclass(slots=True, eq=False)
class Trail:
    """What happens to a packet on its way through the megaflows."""

    key: bytes
    received: bytes
    offload: Offload | None
    passes: list[tuple[Megaflow, int]] = field(default_factory=list)
    """The megaflows, each with the bytes that the frame had gained by then."""
    visits: Visits = field(default_factory=Visits)
    sent: bytes = b""
    """The last frame sent."""


@dataclass(slots=True, eq=False)
class Chain:
    """Megaflows that packets pass one after the other, and what follows from them alone."""

    passes: tuple[tuple[Megaflow, int], ...]
    exit: Output | TunnelOutput | None
    """None if they allow no entries, or one of them is gone."""
    longest: int
    """The maximum length to which this applies; 0: any."""
    keeps_ends: bool
    """Whether only NAT can change addresses and ports."""
    rewritings: dict[bytes, Rewriting] = field(default_factory=dict)
    """Those of packets that it has not changed, by the rest of their keys."""
    packets: int = 0
    bytes: int = 0
    used: float = 0.0
    """Packets that the megaflows have not counted yet."""


@dataclass(slots=True, eq=False)
class Entry:
    """One direction of one connection."""

    source: BridgePort
    chain: Chain
    visits: Visits
    rewriting: Rewriting


class ExactMatchCache:
    """The chains, and the ways to make and use entries. Each port has a dictionary of these."""

    def __init__(self, ofproto: Ofproto) -> None:
        self.is_enabled = True
        self._ofproto = ofproto
        self._chains: dict[tuple[tuple[Megaflow, int], ...], Chain] = {}
        self._uncounted: list[Chain] = []
        self._filled: list[dict[bytes, Entry]] = []
        self._clear_at = 0.0

    def as_sent(self, trail: Trail, packet: Packet) -> tuple[bytes, Offload | None]:
        """The frame of a packet that leaves, and its offloads."""
        how = _shared_rewriting(self._chains.get(tuple(trail.passes)), trail)
        if how is None:
            trail.sent = packet.frame
            return trail.sent, packet.offload
        trail.sent = apply(how, trail.received, is_open=trail.offload is not None)
        return trail.sent, trail.offload and _moved(how, trail.offload)

    def follow(self, tracker: Conntrack, source: BridgePort, entries: dict[bytes, Entry], trail: Trail) -> None:
        """Add the entry for packets like one that has just been sent to those of its port, if they will all be treated alike."""
        visits = trail.visits
        if not self.is_enabled or (visits.is_unique and visits.is_translated):
            return
        chain = self._chain_of(tuple(trail.passes))
        if chain is None or chain.exit is None:
            return
        how = _shared_rewriting(chain, trail) or _new_rewriting(chain, trail)
        if how is None or visits.is_unique or not _is_current(tracker, visits, 0.0):
            return
        if not entries:
            self._filled.append(entries)
        elif len(entries) >= MAX_ENTRIES:
            entries.clear()
        entries[trail.key] = Entry(source, chain, visits, how)

    def _chain_of(self, passes: tuple[tuple[Megaflow, int], ...]) -> Chain | None:
        """None if a megaflow was not kept. Each megaflow's `handle` has its chains."""
        chain = self._chains.get(passes)
        if chain is None and all(megaflow in self._ofproto.changes.every for megaflow, _ in passes):
            chain = self._chains[passes] = _analysed(passes)
            for megaflow, _ in passes:
                megaflow.handle = megaflow.handle or []
                megaflow.handle.append(chain)
        return chain

    def forward(self, tracker: Conntrack, entry: Entry, frame: bytes, offload: Offload | None, now: float) -> bool:
        """Forward a frame with the entry's key; False, with nothing done, if it has to pass the megaflows."""
        chain, how, visits = entry.chain, entry.rewriting, entry.visits
        way, segment = chain.exit, read_segment(frame, how.tcp_at) if how.tcp_at else NO_SEGMENT
        if way is None or (how.tcp_at and segment[2] & _FLAGS not in (_PICKING_UP if visits.absent else _CONTINUING)):
            return False
        if (offload is not None and offload[:2] != how.offloaded) or not _is_current(tracker, visits, now):
            return False
        if chain.longest and (len(frame) if offload is None else offloads.longest(frame, offload)) > chain.longest:
            return False
        for connection, is_reply, _ in visits.found:
            advance(tracker, connection, is_reply, segment, now)
        self._count(entry, 1, len(frame), now)
        frame, offload = apply(how, frame, is_open=offload is not None), offload and _moved(how, offload)
        if isinstance(way, Output):
            way.port.tx_packets += 1
            way.port.tx_bytes += len(frame)
            self._ofproto.effects.append(make_transmit((way.port.name, frame, offload, way.queue)))
        else:
            self._ofproto.effects += encap.datagrams(way, [frame] if offload is None else whole_frames(frame, offload), now)
        return True

    def forward_alike(
        self, tracker: Conntrack, entries: dict[bytes, Entry], received: Sequence[bytes | OffloadedFrame], prefix: bytes, now: float
    ) -> int:
        """Forward the first frames together, as far as they are short datagrams with the same entry and length; returns their number.
        `prefix` is that of their tunnel."""
        first, offload = received[0] if isinstance(received[0], OffloadedFrame) else (received[0], None)
        entry = entries.get(prefix + exact_key(first))
        if entry is None or entry.rewriting.protocol != UDP or (offload is not None and offload.kind):
            return 0
        if not self.forward(tracker, entry, first, offload, now):
            return 0
        how, way, frames = entry.rewriting, entry.chain.exit, []
        read = header_reader(how.skip, how.is_ipv4)
        length, headers = len(first), read(first)
        for got in islice(received, 1, None):
            frame, own = got if isinstance(got, OffloadedFrame) else (got, None)
            if own != offload or len(frame) != length or read(frame) != headers:
                break
            frames.append(apply(how, frame, is_open=offload is not None))
        self._count(entry, len(frames), len(frames) * length, now)
        offload = offload and _moved(how, offload)
        if isinstance(way, Output):
            way.port.tx_packets += len(frames)
            way.port.tx_bytes += sum(map(len, frames))
            self._ofproto.effects += [make_transmit((way.port.name, frame, offload, way.queue)) for frame in frames]
        elif way is not None and frames:
            self._ofproto.effects += encap.datagrams(way, frames if offload is None else [completed(each, offload) for each in frames], now)
        return 1 + len(frames)

    def _count(self, entry: Entry, packets: int, length: int, now: float) -> None:
        chain = entry.chain
        entry.source.rx_packets += packets
        entry.source.rx_bytes += length
        if not chain.packets:
            self._uncounted.append(chain)
        chain.packets += packets
        chain.bytes += length
        chain.used = now

    def forget(self, megaflows: Iterable[Megaflow]) -> None:
        """These megaflows are gone."""
        for megaflow in megaflows:
            for chain in megaflow.handle or ():
                chain.exit = None
                self._chains.pop(chain.passes, None)
            megaflow.handle = None
        self._settle()
        if not self._chains:
            self._clear()

    def turn(self, now: float) -> None:
        """Bring the megaflows' counters up to date."""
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
                if chain.exit is not None and megaflow not in ofproto.changes.invalidated:
                    learn(ofproto, megaflow, chain.used)
            chain.packets = chain.bytes = 0

    def _clear(self) -> None:
        while self._filled:
            self._filled.pop().clear()
        while self._chains:
            for megaflow, _ in self._chains.popitem()[0]:
                megaflow.handle = None


def _shared_rewriting(chain: Chain | None, trail: Trail) -> Rewriting | None:
    return None if chain is None or trail.visits.is_translated else chain.rewritings.get(trail.key[_BUT_ENDS])


def _new_rewriting(chain: Chain, trail: Trail) -> Rewriting | None:
    """What has turned the received frame into the sent one; the chain keeps it if it can be shared."""
    before, after = read_headers(trail.received), read_headers(trail.sent)
    if before is None or after is None or (before.eth_type, before.protocol) != (after.eth_type, after.protocol):
        return None
    how = compare(before, after)
    if apply(how, trail.received, is_open=trail.offload is not None) != trail.sent:
        return None
    if chain.keeps_ends and not trail.visits.is_translated:
        chain.rewritings[trail.key[_BUT_ENDS]] = how
    return how


def _is_current(tracker: Conntrack, visits: Visits, now: float) -> bool:
    for connection, _, version in visits.found:
        if connection.version != version or connection.expires <= now:
            return False
    return not visits.absent or tracker.by_key.keys().isdisjoint(visits.absent)


def _moved(how: Rewriting, offload: Offload) -> Offload:
    """The offloads after a tag was pushed or popped."""
    return offload if how.network == how.skip else offload._replace(start=offload.start + how.network - how.skip)


def _analysed(passes: tuple[tuple[Megaflow, int], ...]) -> Chain:
    actions = [action for megaflow, _ in passes for action in flattened(megaflow.actions)]
    exits = [action for action in actions if isinstance(action, Output | TunnelOutput)]
    # A frame does not show that a field was set to the value that it had.
    written = {at for action in actions if isinstance(action, SetFields) for at, _, _ in action.slots}
    read = {at for megaflow, _ in passes for at, _ in megaflow.mask}
    is_fixed = all(at in FIXED or not is_header(at) for at in read | written) and slot.TUN_TTL not in read
    is_simple = all(isinstance(action, _SIMPLE) for action in actions) and not any(_needs_each_packet(each) for each, _ in passes)
    way = exits[0] if is_fixed and is_simple and len(exits) == 1 and not exits[0].max_len else None
    longest = min((action.length for action in actions if isinstance(action, CheckPktLen)), default=0)
    return Chain(passes, way, longest, written.isdisjoint(_ENDS))


def _needs_each_packet(megaflow: Megaflow) -> bool:
    return megaflow.is_slow or not all(isinstance(each, LearnAddress) for each in megaflow.learning)
