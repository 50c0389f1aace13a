"""Meters: each drop band is a token bucket; a packet that exceeds one is dropped (OpenFlow 1.3.5, 5.7)."""

from __future__ import annotations

from dataclasses import dataclass, field

from pyovn.core.coverage import counter
from pyovn.openflow.message import Band, MeterFlag
from pyovn.openflow.messages.meters import DROP_BAND

DROPPED = counter("datapath_drop_meter")

CONTROLLER_METER = 0xFFFFFFFE
"""The meter for all packet-ins that have none of their own."""

_PKTPS = int(MeterFlag.PKTPS)

DEFAULT_BURST_S = 1.0
"""A band without a burst size may burst for this many seconds at its rate."""


@dataclass(slots=True, eq=False)
class Bucket:
    """The tokens of a band, in packets or kilobits, and its counters."""

    band: Band
    capacity: float
    tokens: float
    packets: int = 0
    bytes: int = 0


@dataclass(slots=True, eq=False)
class MeterState:
    """One meter of a bridge."""

    meter_id: int
    flags: int
    buckets: list[Bucket] = field(default_factory=list)
    drop_buckets: list[Bucket] = field(default_factory=list)
    """The buckets of the drop bands, by descending rate. The datapaths apply only these, so a `dscp_remark` band has no
    effect.
    """
    filled: float = 0.0
    """When tokens were last added, in seconds."""
    created: float = 0.0
    packets: int = 0
    bytes: int = 0
    step_s: float = 0.0
    """If nonzero, a datapath may add tokens in steps of this many seconds instead of continuously."""


def make(meter_id: int, flags: int, bands: tuple[Band, ...], now: float) -> MeterState:
    """A new meter with full buckets."""
    buckets = []
    for band in bands:
        capacity = float(band.burst if flags & MeterFlag.BURST and band.burst else band.rate * DEFAULT_BURST_S)
        buckets.append(Bucket(band, capacity, capacity))
    drop_buckets = sorted(
        (bucket for bucket in buckets if bucket.band.kind == DROP_BAND), key=lambda bucket: -bucket.band.rate
    )
    return MeterState(meter_id, flags, buckets, drop_buckets, filled=now, created=now)


def _cost(meter: MeterState, length: int) -> float:
    return 1.0 if meter.flags & _PKTPS else length * 8 / 1000


def has_tokens(meter: MeterState, length: int, now: float) -> bool:
    """Whether `admits` would let this packet pass. It changes nothing."""
    elapsed = max(0.0, now - meter.filled)
    cost = _cost(meter, length)
    # A generator would be slower.
    for bucket in meter.drop_buckets:
        if bucket.capacity < cost or bucket.tokens + elapsed * bucket.band.rate < cost:
            return False
    return True


def admits(meter: MeterState, length: int, now: float) -> bool:
    """Whether a packet of `length` bytes may pass the meter. The meter's counters include the packet either way."""
    meter.packets += 1
    meter.bytes += length
    elapsed = max(0.0, now - meter.filled)
    meter.filled = now
    cost = _cost(meter, length)
    exceeded: Bucket | None = None
    for bucket in meter.drop_buckets:
        bucket.tokens = min(bucket.capacity, bucket.tokens + elapsed * bucket.band.rate)
        if bucket.tokens < cost and exceeded is None:
            exceeded = bucket
    if exceeded is None:
        for bucket in meter.drop_buckets:
            bucket.tokens -= cost
        return True
    exceeded.packets += 1
    exceeded.bytes += length
    DROPPED.count += 1
    return False
