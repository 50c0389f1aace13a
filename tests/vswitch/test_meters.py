"""Meters: how many packets of a burst, and of a steady stream, pass."""

from __future__ import annotations

import pytest

from pyovn.openflow.message import Band, MeterFlag
from pyovn.vswitch.model.meters import admits, make

PKTPS, KBPS, BURST = MeterFlag.PKTPS, MeterFlag.KBPS, MeterFlag.BURST
CASES = [
    # Each case: flags, bands, packet size, packets per second, duration in seconds, and the number of packets that pass.
    (PKTPS, (Band(10),), 100, 100, 1, 20),
    (PKTPS | BURST, (Band(10, 3),), 100, 100, 1, 13),
    (PKTPS, (Band(10),), 100, 5, 4, 20),
    (KBPS, (Band(8),), 1000, 10, 1, 2),
    (KBPS | BURST, (Band(80, 80),), 1000, 5, 2, 10),
    (PKTPS, (Band(10), Band(2)), 100, 100, 1, 4),
    (PKTPS, (), 100, 100, 1, 100),
]


@pytest.mark.parametrize("case", CASES)
def test_meter_passes_its_rate(case: tuple[int, tuple[Band, ...], int, int, int, int]) -> None:
    flags, bands, size, rate, seconds, passing = case
    meter = make(1, flags, bands, 0.0)
    passed = sum(admits(meter, size, number / rate) for number in range(rate * seconds))
    assert abs(passed - passing) <= 1
    assert meter.packets == rate * seconds and sum(bucket.packets for bucket in meter.buckets) == meter.packets - passed
