"""Decides how long megaflows stay without packets.

A megaflow is *idle* after `max-idle`, and Open vSwitch then removes it. But health checks, metrics scrapes and cron
jobs repeat their connections later, and would miss each time. So unless `max-idle` is set, some datapaths keep a
bounded number of idle megaflows. A change deletes those that it affects, without translating them (`revalidator.py`).
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from pyovn.core.coverage import counter
from pyovn.vswitch.datapath.megaflow import LearnAddress, Learning, Megaflow
from pyovn.vswitch.datapath.revalidator import BATCH, is_worth_keeping, remove
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.model.port import BridgePort

KEPT_S, MAX_KEPT = 600.0, 12_000
"""Idle megaflows stay until they are unused for `KEPT_S`. `MAX_KEPT` of them take about 75 MB. A connection between two
VMs needs five, so they hold 2,400 such pairs. Beyond 16,384 megaflows, the eBPF table would become four times as large.
"""
CROWDED_S = 1.0
"""When the table is nearly full, the ports that hold at least an average share of it lose the megaflows that are unused
for this long.
"""
MOVING_S: Final = 2.0
"""A megaflow whose next packet would move a MAC address expires after this time, so that the packet misses and the
address moves at once. An address that keeps flapping does not send its traffic through the slow path.
"""
_SCANNED_AT_ONCE: Final = 256

EXPIRED = counter("megaflow_expired")
EVICTED = counter("megaflow_idle_evicted")


def is_expired(ofproto: Ofproto, megaflow: Megaflow, now: float) -> bool:
    """Whether a megaflow has been unused for too long."""
    rounds = ofproto.rounds
    if megaflow.used >= now - rounds.max_idle_s:
        is_quiet = megaflow.used < now - MOVING_S and not rounds.is_max_idle_set
        return is_quiet and any(_moves_address(learning) for learning in megaflow.learning)
    return (
        rounds.is_max_idle_set
        or not ofproto.datapath.keeps_idle_megaflows
        or megaflow.used < now - KEPT_S
        or not _may_wait(megaflow)
    )


def _moves_address(learning: Learning) -> bool:
    if not isinstance(learning, LearnAddress):
        return False
    known = learning.bridge.macs.learned.get((learning.vlan, learning.address))
    return known is not None and not known.is_static and known.port != learning.port


def _may_wait(megaflow: Megaflow) -> bool:
    """Whether it does no harm if the next packet of an idle megaflow causes no miss.

    The datapath's packets repeat their learning only at the next round. So the megaflow may stay only while that would
    change nothing.
    """
    for learning in megaflow.learning:
        if not _changes_nothing(learning):
            return False
    return not megaflow.is_slow and is_worth_keeping(megaflow)


def _changes_nothing(learning: Learning) -> bool:
    """Whether the tables are as this side effect would leave them.

    Only the entry of an Ethernet address qualifies, because a change to it deletes the idle megaflows that learn it. A
    learned flow or a multicast group can end unnoticed, and the lock after a gratuitous ARP is shorter than `max-idle`.
    """
    if not isinstance(learning, LearnAddress) or learning.hold:
        return False
    is_known = (learning.vlan, learning.address) in learning.bridge.macs.learned
    return is_known and not _moves_address(learning)


def remove_idle(ofproto: Ofproto, now: float) -> Iterator[None]:
    """Remove the expired megaflows, and the idle ones beyond their limit. Call this after reading the counters."""
    rounds = ofproto.rounds
    every = ofproto.changes.every
    is_full = 4 * len(every) >= 3 * rounds.limit
    crowding = {port for port, count in rounds.by_port.items() if is_full and count * len(rounds.by_port) >= len(every)}
    rounds.idle_before = now - rounds.max_idle_s
    left = list(every)
    kept: list[Megaflow] = []
    while left:
        expired: list[Megaflow] = []
        pause_at = max(0, len(left) - _SCANNED_AT_ONCE)
        while len(left) > pause_at and len(expired) < BATCH:
            megaflow = left.pop()
            if is_expired(ofproto, megaflow, now) or (megaflow.origin in crowding and megaflow.used < now - CROWDED_S):
                expired.append(megaflow)
            elif megaflow.used < rounds.idle_before:
                kept.append(megaflow)
        EXPIRED.count += _remove_if_present(ofproto, expired)
        yield None
    excess = _excess(kept, min(MAX_KEPT, rounds.limit // 4))
    rounds.idle_count = len(kept) - len(excess)
    for at in range(0, len(excess), BATCH):
        EVICTED.count += _remove_if_present(ofproto, excess[at : at + BATCH])
        yield None


def _remove_if_present(ofproto: Ofproto, megaflows: list[Megaflow]) -> int:
    present = [megaflow for megaflow in megaflows if megaflow in ofproto.changes.every]
    if present:
        remove(ofproto, present)
    return len(present)


def _excess(idle: list[Megaflow], limit: int) -> list[Megaflow]:
    """The oldest megaflows of the ports that have more than their share of the limit.

    The shares are equal, and a port passes on the part that it does not need. So one guest's scan cannot evict the
    megaflows of the others.
    """
    if len(idle) <= limit:
        return []
    by_port: dict[BridgePort | None, list[Megaflow]] = {}
    for megaflow in idle:
        by_port.setdefault(megaflow.origin, []).append(megaflow)
    excess: list[Megaflow] = []
    for position, own in enumerate(sorted(by_port.values(), key=len)):
        share = min(len(own), limit // (len(by_port) - position))
        limit -= share
        if share < len(own):
            excess += sorted(own, key=_last_use)[: len(own) - share]
    return excess


def _last_use(megaflow: Megaflow) -> float:
    return megaflow.used
