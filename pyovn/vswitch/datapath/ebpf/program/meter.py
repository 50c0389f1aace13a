"""Meters. A band is a token bucket, stored as a theoretical arrival time (the generic cell rate algorithm)."""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Array, Atomic, Struct, i64, monotonic_ns, separate

MAX_METERS = 1 << 14
MAX_BANDS = 4
_TRIES = 16


class Band(Struct):
    """A meter band: a rate, with counters for the packets that exceeded it."""

    paid_until: Atomic
    rate: i64
    """The rate in packets or kilobits per second."""
    burst_ns: i64
    packets: Atomic
    octets: Atomic
    settled_packets: i64
    reported_octets: i64
    """With `settled_packets`, the counter values that ovs-vswitchd read last."""


class Meter(Struct):
    """A meter, with its bands sorted by descending rate. A packet is counted by the first band that it exceeds."""

    is_by_packets: i64
    count: i64
    step_ns: i64
    """If not 0, the interval at which tokens are added, so that a flood passes in bursts."""
    packets: Atomic
    octets: Atomic
    settled_packets: i64
    reported_octets: i64
    """With `settled_packets`, the counter values that ovs-vswitchd read last."""
    bands: Annotated[list[Band], MAX_BANDS]


METERS = Array("meters", Meter, MAX_METERS)


@separate
def admits(meter: Meter, length: int) -> bool:
    """Whether a packet may pass the meter. If so, it is charged to all bands."""
    meter.packets.add(1)
    meter.octets.add(length)
    now = monotonic_ns()
    if meter.step_ns:
        now -= now % meter.step_ns
    amount = 1_000_000_000 if meter.is_by_packets else 8_000_000 * length
    for position in range(MAX_BANDS):
        band = meter.bands[position]
        if position < meter.count and (
            not band.rate or max(band.paid_until.value - now, 0) + amount // band.rate > band.burst_ns
        ):
            band.packets.add(1)
            band.octets.add(length)
            return False
    for position in range(MAX_BANDS):
        if position < meter.count:
            _charge(meter.bands[position], amount, now)
    return True


@separate
def _charge(band: Band, amount: int, now: int) -> None:
    cost = amount // band.rate
    for _ in range(_TRIES):
        paid = band.paid_until.value
        if paid >= now:
            break
        if band.paid_until.change(paid, now + cost):
            return
    band.paid_until.add(cost)
