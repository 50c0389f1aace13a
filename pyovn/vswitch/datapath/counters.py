"""Packet counters. A packet updates its megaflow's counters immediately. The counters of ports, groups and mirrors are
updated in batches (`settle`), and the counters of OpenFlow flows only on demand (`credit_flows`).

With OVN, a megaflow is translated from about a hundred OpenFlow flows, so updating their counters is the most expensive
part of a revalidator round.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from pyovn.vswitch.datapath.megaflow import Megaflow, hit
from pyovn.vswitch.model.classifier import Partition
from pyovn.vswitch.model.ofproto import Ofproto

MAX_UNSETTLED: Final = 1000


def count(ofproto: Ofproto, megaflow: Megaflow, length: int, now: float) -> None:
    """Count a packet of `length` bytes."""
    if not megaflow.packets and len(ofproto.unsettled) > MAX_UNSETTLED:
        settle(ofproto)
    hit(ofproto.unsettled, megaflow, 1, length, now)


def settle(ofproto: Ofproto) -> None:
    """Add the hits of megaflows to the counters of their groups, mirrors and patch ports."""
    uncredited = ofproto.uncredited
    gone = []
    for megaflow in ofproto.unsettled:
        packets = megaflow.packets
        length = megaflow.bytes
        for tally in megaflow.tallies:
            tally.packets += packets
            tally.bytes += length
        if megaflow.drops is not None:
            megaflow.drops.count += packets
        for near, far in megaflow.patches:
            near.tx_packets += packets
            near.tx_bytes += length
            far.rx_packets += packets
            far.rx_bytes += length
        uncredited.setdefault(megaflow, (megaflow.settled_packets, megaflow.settled_bytes))
        megaflow.settled_packets += packets
        megaflow.settled_bytes += length
        megaflow.packets = megaflow.bytes = 0
        if megaflow not in ofproto.changes.every:
            gone.append(megaflow)
    ofproto.unsettled.clear()
    credit_flows(ofproto, gone)


def credit_flows(ofproto: Ofproto, megaflows: Iterable[Megaflow]) -> None:
    """Add the hits of these megaflows to the counters of their OpenFlow flows and tables.

    Only hits that `settle` has processed are added.
    """
    by_route: dict[tuple[Partition, ...], int] = {}
    for megaflow in megaflows:
        if (before := ofproto.uncredited.pop(megaflow, None)) is None:
            continue
        packets = megaflow.settled_packets - before[0]
        length = megaflow.settled_bytes - before[1]
        used = megaflow.used
        by_route[megaflow.partitions] = by_route.get(megaflow.partitions, 0) + packets
        for table in megaflow.missed:
            table.misses += packets
        for first in megaflow.rules:
            rule = first
            while rule.replacement is not None and rule.removed:
                rule = rule.replacement
            rule.packets += packets
            rule.bytes += length
            if rule.used < used:
                rule.used = used
    for partitions, packets in by_route.items():
        for partition in partitions:
            partition.table.lookups += packets


def credit_all(ofproto: Ofproto) -> None:
    """Bring the counters of all OpenFlow flows up to date with the hits that the datapath has reported so far."""
    settle(ofproto)
    credit_flows(ofproto, list(ofproto.uncredited))
