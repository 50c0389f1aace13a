"""Counts packets for megaflows at once, and for the flows behind them when somebody asks."""

from __future__ import annotations

from pyovn.vswitch.datapath.actions import Verdict, hit
from pyovn.vswitch.fastpath import carry
from pyovn.vswitch.model.ofproto import Datapath

MOST_UNSETTLED = 10_000


def count(datapath: Datapath, verdict: Verdict, length: int, now: float) -> None:
    """Count a packet of `length` bytes; the megaflow's flows count it when their statistics are requested."""
    if not verdict.packets and len(datapath.unsettled) > MOST_UNSETTLED:
        settle(datapath)
    hit(datapath.unsettled, verdict, 1, length, now)


def settle(datapath: Datapath) -> None:
    """Add the hits of megaflows to the counters of their flows, tables, groups and patch ports."""
    carry.settle(datapath)
    for verdict in datapath.unsettled:
        for first in verdict.rules:
            rule = first
            while rule.removed and rule.heir is not None:
                rule = rule.heir
            rule.packets += verdict.packets
            rule.bytes += verdict.bytes
            rule.used = max(rule.used, verdict.used)
        for tally in verdict.tallies:
            tally.packets += verdict.packets
            tally.bytes += verdict.bytes
        for near, far in verdict.patches:
            near.tx_packets += verdict.packets
            near.tx_bytes += verdict.bytes
            far.rx_packets += verdict.packets
            far.rx_bytes += verdict.bytes
        verdict.told_packets += verdict.packets
        verdict.told_bytes += verdict.bytes
        verdict.packets = verdict.bytes = 0
    datapath.unsettled.clear()
