"""Counts packets for megaflows at once, and for the flows behind them when somebody asks."""

from __future__ import annotations

from pyovn.vswitch.datapath.megaflow import Megaflow, hit
from pyovn.vswitch.model.ofproto import Ofproto

MAX_UNSETTLED = 10_000


def count(ofproto: Ofproto, megaflow: Megaflow, length: int, now: float) -> None:
    """Count a packet of `length` bytes; the megaflow's flows count it when their statistics are requested."""
    if not megaflow.packets and len(ofproto.unsettled) > MAX_UNSETTLED:
        settle(ofproto)
    hit(ofproto.unsettled, megaflow, 1, length, now)


def settle(ofproto: Ofproto) -> None:
    """Add the hits of megaflows to the counters of their flows, tables, groups, mirrors and patch ports."""
    for megaflow in ofproto.unsettled:
        for first in megaflow.rules:
            rule = first
            while rule.removed and rule.heir is not None:
                rule = rule.heir
            rule.packets += megaflow.packets
            rule.bytes += megaflow.bytes
            rule.used = max(rule.used, megaflow.used)
        for tally in megaflow.tallies:
            tally.packets += megaflow.packets
            tally.bytes += megaflow.bytes
        for near, far in megaflow.patches:
            near.tx_packets += megaflow.packets
            near.tx_bytes += megaflow.bytes
            far.rx_packets += megaflow.packets
            far.rx_bytes += megaflow.bytes
        megaflow.told_packets += megaflow.packets
        megaflow.told_bytes += megaflow.bytes
        megaflow.packets = megaflow.bytes = 0
    ofproto.unsettled.clear()
