"""The upkeep of shortcuts: makes them from packets that went through the pipeline, counts their packets, and removes them."""

from __future__ import annotations

from pyovn.machine import NEVER
from pyovn.packet.flow import TCP
from pyovn.vswitch.conntrack.entry import Conntrack, catch_up, stand_in
from pyovn.vswitch.conntrack.table import ESTABLISHED, NEW, REPLY
from pyovn.vswitch.datapath.learning import learn
from pyovn.vswitch.datapath.megaflow import hit
from pyovn.vswitch.datapath.revalidator import revalidate
from pyovn.vswitch.fastpath.entries import USAGE_WORDS
from pyovn.vswitch.fastpath.headers import BEGINNING, CONTINUING
from pyovn.vswitch.fastpath.shortcut import (
    SOON_S,
    Came,
    Chain,
    Lane,
    Passes,
    Shortcut,
    Shortcuts,
    Trail,
    chain_of,
    drop,
    keep,
    lane_of,
)
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.userspace.state import DatapathState

LATER_S = 0.9
"""Seconds between looks at a shortcut that is not busy."""
BATCH_S = 0.02
"""Shortcuts that are due within this time are looked at together."""
NANOSECONDS = 1e9
BUSY = 100
"""The number of packets between two looks from which a shortcut is busy."""
IDLE_S = 10.0
"""Seconds after which an unused shortcut is removed, unless room is short; the next packet creates it again."""


def offer(dp: DatapathState, came: Came, trail: Trail, now: float) -> None:
    """After a packet went through the pipeline: make a shortcut, if all packets like it are treated the same."""
    table = dp.shortcuts
    if len(table.every) >= table.limit:
        return
    passes = _steady(dp.conntrack, trail)
    if passes is not None and (lane := lane_of(chain_of(table, trail), came, trail)) is not None:
        passes += [(stand_in(dp.conntrack, key, now), False) for key in trail.unknown if key is not None]
        keep(table, came.key, lane, passes, now, segments=CONTINUING & BEGINNING if trail.unknown else CONTINUING)


def _steady(tracker: Conntrack, trail: Trail) -> Passes | None:
    """The packet's connections, if its successors will get the same answers from them."""
    if any(key is None or key in tracker.by_key for key in trail.unknown):
        return None
    passes: Passes = []
    for (connection, heard), (how, (state, _, _)) in zip(trail.connections, trail.tracks):
        # Without a connection, TCP segments are new or invalid by their flags.
        if connection is None and not how.commit and (state & NEW or not any(key and key.protocol == TCP for key in trail.unknown)):
            continue
        if connection is None or not connection.is_steady or connection.state != heard:
            return None
        if tracker.by_key.get(connection.key) is not connection:
            return None
        if connection.progress is not None and (connection.progress.is_over or not state & ESTABLISHED):
            return None
        if (this := (connection, bool(state & REPLY))) not in passes[-1:]:
            passes.append(this)
    return passes


def _count(table: Shortcuts, lane: Lane, packets: int, length: int, now: float) -> None:
    """Count packets that the kernel has forwarded, which had `length` bytes in total when they were received."""
    count_received(table, lane.source, lane.chain, length, now, packets=packets)
    target = lane.exit.port
    target.tx_packets += packets
    target.tx_bytes += length + packets * (lane.rewriting.network - lane.rewriting.skip)


def count_received(table: Shortcuts, port: BridgePort, chain: Chain, length: int, now: float, *, packets: int = 1) -> None:
    """Count packets for their input port and their chain."""
    port.rx_packets += packets
    port.rx_bytes += length
    if not chain.packets:
        table.active.append(chain)
        table.look_at = min(table.look_at, now + LATER_S)
    chain.packets += packets
    chain.bytes += length
    chain.used = now if now > chain.used else chain.used


def collect(dp: DatapathState, shortcut: Shortcut, now: float) -> int:
    """Count what the kernel has forwarded by a shortcut, and update its connections; returns the number of packets."""
    table, at = dp.shortcuts, shortcut.number * USAGE_WORDS
    packets = table.usage[at] - shortcut.packets if at else 0
    if not packets:
        return 0
    length, used = table.usage[at + 1] - shortcut.bytes, table.usage[at + 2] / NANOSECONDS
    shortcut.packets += packets
    shortcut.bytes += length
    shortcut.used = used = now if used > now else used if used > shortcut.used else shortcut.used
    for connection, _ in shortcut.passes:
        if connection.progress is not None and not connection.progress.is_over:
            catch_up(dp.conntrack, connection)
        if used > connection.used:
            connection.used = used
    _count(table, shortcut.lane, packets, length, used)
    return packets


def collect_all(dp: DatapathState, now: float) -> None:
    """Read the kernel's counters before something expires, unless that was done just now."""
    table = dp.shortcuts
    if table.has_kernel and now >= table.collected_at + SOON_S:
        table.collected_at = now
        for shortcut in table.every:
            collect(dp, shortcut, now)


def settle(dp: DatapathState) -> None:
    """Add the counts of chains to megaflows and learned addresses."""
    chains, dp.shortcuts.active = dp.shortcuts.active, []
    for chain in chains:
        dp.ofproto.hits += chain.packets * len(chain.megaflows)
        for megaflow, growth in zip(chain.megaflows, chain.growth):
            hit(dp.ofproto.unsettled, megaflow, chain.packets, chain.bytes + growth * chain.packets, chain.used)
            if chain.live and megaflow not in dp.ofproto.changes.invalidated:
                learn(dp.ofproto, megaflow, chain.used)
        chain.packets = chain.bytes = 0


def sweep(dp: DatapathState) -> None:
    """Remove invalid shortcuts; must run before the next packet, and before a change is reported as done."""
    if dp.ofproto.changes.invalidated:
        revalidate(dp.ofproto)
    while dp.conntrack.changed:
        for shortcut in tuple(dp.shortcuts.by_connection.get(dp.conntrack.changed.pop(), ())):
            drop(dp.shortcuts, shortcut)


def tick(dp: DatapathState, now: float) -> None:
    """Update the counters, and remove the shortcuts of idle and closed connections."""
    table, tracker = dp.shortcuts, dp.conntrack
    if now < min(table.look_at, tracker.sweep_at):
        return
    if tracker.policies and now >= tracker.sweep_at:
        # Their time-outs may be as short as the time between two looks.
        collect_all(dp, now)
    for queue in (table.soon, table.later):
        while queue and queue[0].look_at <= now:
            shortcut = queue.popleft()
            if shortcut.live:
                _look_at(dp, shortcut, now)
    settle(dp)
    table.look_at = min((queue[0].look_at + BATCH_S for queue in (table.soon, table.later) if queue), default=NEVER)


def _look_at(dp: DatapathState, shortcut: Shortcut, now: float) -> None:
    table, packets = dp.shortcuts, collect(dp, shortcut, now)
    progress = shortcut.passes[0][0].progress if shortcut.passes else None
    if (progress is not None and progress.is_over) or shortcut.used + (IDLE_S if 2 * len(table.every) < table.limit else LATER_S) <= now:
        drop(table, shortcut)
        return
    queue, wait_s = (table.soon, SOON_S) if packets >= BUSY else (table.later, LATER_S)
    shortcut.look_at = now + wait_s
    queue.append(shortcut)
