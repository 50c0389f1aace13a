"""Shortcuts: exact-match entries for one direction of a connection, which replace all tables and connection tracking.

A shortcut applies only to the headers of the packet that it was made from. It becomes invalid as soon as one of its megaflows does, or
one of its connections ends or gets another mark or label. It also carries the segments that open and close a TCP connection, except the
first SYN: they all have the same ct_state.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import NamedTuple, TypeAlias

from pyovn.machine import NEVER
from pyovn.packet import slot
from pyovn.vswitch.conntrack.entry import SILENCE_S, UNSHARED, CtEntry, State
from pyovn.vswitch.conntrack.forecast import Answer
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.datapath.actions import CheckPktLen, Clone, Ct, CtClear, DpAction, Output, Recirc, Reshape, SetFields, TunnelOutput
from pyovn.vswitch.datapath.megaflow import LearnAddress, Megaflow
from pyovn.vswitch.fastpath.entries import EntryTemplate
from pyovn.vswitch.fastpath.headers import CONTINUING, FIXED, ONLY_ACK, Headers, read_headers
from pyovn.vswitch.fastpath.rewriting import Rewriting, apply, compare
from pyovn.vswitch.model.frozen_state import is_header
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.tunnel.arrivals import Arrival

MAX_SHORTCUTS = 100_000
"""Maximum number of shortcuts; further packets go through the pipeline."""

MAX_CHAINS = 10_000
"""The maximum number of chains; beyond it, those without shortcuts are deleted, so that a port scan does not exhaust the memory."""

SOON_S = 0.1
"""Seconds until a new or busy shortcut is looked at. Short connections are over by then."""

Passes: TypeAlias = list[tuple[CtEntry, bool]]
"""The connections that a packet passes, each with whether it is a reply there."""


class Came(NamedTuple):
    """How a packet arrived: its port, key, frame and tunnel header."""

    port: BridgePort
    key: bytes
    frame: bytes
    arrival: Arrival | None = None


@dataclass(slots=True, eq=False)
class Trail:
    """What a packet met in the pipeline: megaflows, operations and connections."""

    megaflows: list[Megaflow] = field(default_factory=list)
    actions: list[DpAction] = field(default_factory=list)
    lengths: list[int] = field(default_factory=list)
    """The frame's length at each megaflow, in bytes."""
    connections: list[tuple[CtEntry | None, State | None]] = field(default_factory=list)
    """The connections found by each pass through connection tracking, with their state at that time."""
    tracks: list[tuple[Ct, Answer]] = field(default_factory=list)
    """The passes through connection tracking and their results."""
    unknown: list[Key | None] = field(default_factory=list)
    """The keys of the passes that found no valid connection."""
    is_longer: bool = False
    """Whether the packet exceeded a port's MTU."""
    is_refused: bool = False
    """Whether a commit failed, which says nothing about the next packet."""
    sent: bytes = b""
    """The last frame sent."""
    is_open: bool = False
    """Whether its checksum was unfinished."""

    @property
    def written(self) -> set[int]:
        """The header slots that were set. The frame does not show it if it had these values before."""
        return {at for op in self.actions if isinstance(op, SetFields) for at, _, _ in op.slots if is_header(at)}


@dataclass(slots=True, eq=False)
class Chain:
    """A sequence of megaflows that packets pass, and what follows from them alone."""

    megaflows: tuple[Megaflow, ...]
    is_fixed: bool
    """Whether headers and connections determine everything; otherwise packets must go through the pipeline."""
    exit: Output | TunnelOutput | None
    """The output port, if the packet leaves unchanged afterwards; None if there is none or it is unknown."""
    longest: int
    """The maximum length to which this applies; 0: any."""
    growth: tuple[int, ...]
    """By how many bytes frames have grown at each megaflow."""
    is_routed: bool = False
    """Whether entries in the kernel depend on the host's routes."""
    live: bool = True
    shortcuts: set[Shortcut] = field(default_factory=set)
    packets: int = 0
    bytes: int = 0
    used: float = 0.0
    """Packets that the megaflows have not counted yet."""


@dataclass(slots=True, eq=False)
class Lane:
    """The way from an input to an output port. Shortcuts without NAT share it if they differ only in addresses and ports."""

    chain: Chain
    source: BridgePort
    arrival: Arrival | None
    before: Headers
    after: Headers
    """The headers of its first packet."""
    rewriting: Rewriting
    exit: Output | TunnelOutput
    flags_at: int
    """See `Headers`."""
    template: EntryTemplate | None = None
    """What its entries in the kernel have in common, once there was one."""


@dataclass(slots=True, eq=False)
class Shortcut:
    """One direction of one connection. Times are seconds of the switch's clock."""

    key: bytes
    lane: Lane
    passes: Passes
    segments: int
    """The TCP segments that it carries: some or all of `CONTINUING`."""
    used: float
    look_at: float = 0.0
    live: bool = True
    is_offered: bool = False
    number: int = 0
    """The number of its counters in the kernel; 0 if it has no entry there."""
    packets: int = 0
    bytes: int = 0
    """These counters when they were last read."""


@dataclass(slots=True, eq=False)
class Shortcuts:
    """All shortcuts of a datapath."""

    chains: dict[tuple[Megaflow, ...], Chain] = field(default_factory=dict)
    every: set[Shortcut] = field(default_factory=set)
    by_port: dict[BridgePort, dict[bytes, Shortcut]] = field(default_factory=dict)
    """By input port and `exact_key`."""
    by_connection: dict[CtEntry, list[Shortcut]] = field(default_factory=dict)
    limit: int = MAX_SHORTCUTS
    soon: deque[Shortcut] = field(default_factory=deque)
    later: deque[Shortcut] = field(default_factory=deque)
    """New and busy shortcuts, and the others, by `look_at`."""
    active: list[Chain] = field(default_factory=list)
    """The chains used since the last update of the counters."""
    has_kernel: bool = False
    """Whether there is a kernel fast path that takes the following two."""
    alone: str = ""
    """Why the kernel fast path is off."""
    fresh: list[Shortcut] = field(default_factory=list)
    """New entries for the kernel."""
    void: list[Shortcut] = field(default_factory=list)
    """Entries that the kernel must delete before a change is reported as done."""
    usage: memoryview = UNSHARED
    """The kernel's counters; see `USAGE_WORDS`."""
    collected_at: float = 0.0
    """When all of them were last read at once."""
    look_at: float = NEVER
    """When counters and idle shortcuts need attention next."""


def chain_of(table: Shortcuts, trail: Trail) -> Chain:
    """The chain for the megaflows that a packet passed, created if necessary. Each megaflow's `handle` has its chains."""
    megaflows = tuple(trail.megaflows)
    chain = table.chains.get(megaflows)
    if chain is None:
        if len(table.chains) >= MAX_CHAINS:
            drop_chains(table, lambda chain: not chain.shortcuts)
        chain = table.chains[megaflows] = _analysed(megaflows, trail)
        for megaflow in megaflows:
            megaflow.handle = megaflow.handle or {}
            megaflow.handle[chain] = None
    return chain


def _analysed(megaflows: tuple[Megaflow, ...], trail: Trail) -> Chain:
    exits = [op for op in trail.actions if isinstance(op, (Output, TunnelOutput))]
    lengths = [op.length for op in trail.actions if isinstance(op, CheckPktLen)]
    simple = len(exits) <= 1 and not any(op.max_len for op in exits) and not trail.is_longer and trail.written <= FIXED
    simple = simple and not any(map(_needs_daemon, megaflows))
    fixed = simple and all(isinstance(op, _SIMPLE) for op in trail.actions) and all(_is_fixed(megaflow.mask) for megaflow in megaflows)
    growth = tuple(length - trail.lengths[0] for length in trail.lengths)
    return Chain(megaflows, fixed, exits[0] if fixed and exits else None, min(lengths, default=0), growth)


_SIMPLE = (SetFields, Output, TunnelOutput, Clone, Ct, CtClear, CheckPktLen, Reshape, Recirc)
"""Operations that do the same to every packet of an established connection."""


def _needs_daemon(megaflow: Megaflow) -> bool:
    return megaflow.is_slow or not all(isinstance(each, LearnAddress) for each in megaflow.learning)


def _is_fixed(read: Iterable[tuple[int, int]]) -> bool:
    """Whether a packet's headers, tunnel and connection determine everything that was read."""
    return all((at in FIXED or not is_header(at)) and at != slot.TUN_TTL for at, _ in read)


def lane_of(chain: Chain, came: Came, trail: Trail) -> Lane | None:
    """The lane of a packet that went through the pipeline; None if more happened to it than a lane can do."""
    if chain.exit is None:
        return None
    before, after = read_headers(came.frame), read_headers(trail.sent)
    if before is None or after is None or (before.eth_type, before.protocol) != (after.eth_type, after.protocol):
        return None
    rewriting = compare(before, after)
    if apply(rewriting, came.frame, is_open=trail.is_open) != trail.sent:
        return None
    return Lane(chain, came.port, came.arrival, before, after, rewriting, chain.exit, before.flags_at)


def keep(table: Shortcuts, key: bytes, lane: Lane, passes: Passes, now: float, *, segments: int = CONTINUING) -> None:
    """Add a shortcut, if there is room. A port gets at most eight times what is still free, so that it cannot take all."""
    of_port = table.by_port[lane.source]
    if key in of_port or len(of_port) >= 8 * (table.limit - len(table.every)):
        return
    shortcut = of_port[key] = Shortcut(key, lane, passes, segments, now, now + SOON_S)
    for connection, _ in passes:
        table.by_connection.setdefault(connection, []).append(shortcut)
        connection.shortcuts += 1
        if connection.policy is not SILENCE_S:
            shortcut.segments = ONLY_ACK
    lane.chain.shortcuts.add(shortcut)
    table.every.add(shortcut)
    if not table.soon:
        table.look_at = min(table.look_at, shortcut.look_at)
    table.soon.append(shortcut)
    if lane.flags_at:
        # More segments will follow. Other protocols wait for a second packet.
        hand_over(table, shortcut)


def hand_over(table: Shortcuts, shortcut: Shortcut) -> None:
    """Offer a shortcut to the kernel."""
    shortcut.is_offered = True
    if table.has_kernel:
        table.fresh.append(shortcut)


def drop(table: Shortcuts, shortcut: Shortcut) -> None:
    """Remove a shortcut."""
    if not shortcut.live:
        return
    shortcut.live = False
    table.every.discard(shortcut)
    shortcut.lane.chain.shortcuts.discard(shortcut)
    del table.by_port[shortcut.lane.source][shortcut.key]
    for connection, _ in shortcut.passes:
        table.by_connection[connection].remove(shortcut)
        connection.shortcuts -= 1
        if not connection.shortcuts:
            del table.by_connection[connection]
    if shortcut.number:
        table.void.append(shortcut)


def drop_chains(table: Shortcuts, meant: Callable[[Chain], bool]) -> None:
    """Remove some chains. They are created again when needed."""
    for chain in list(filter(meant, table.chains.values())):
        drop_chain(table, chain)


def drop_chain(table: Shortcuts, chain: Chain) -> None:
    """Remove a chain with its shortcuts and courses."""
    chain.live = False
    del table.chains[chain.megaflows]
    for megaflow in chain.megaflows:
        megaflow.handle.pop(chain, None)
    for shortcut in tuple(chain.shortcuts):
        drop(table, shortcut)
