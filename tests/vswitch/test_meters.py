"""Meters: how many packets of a burst, and of a steady stream, pass."""

from __future__ import annotations

import struct
from types import SimpleNamespace

import pytest

from pyovn.openflow.message import Band, MeterFlag
from pyovn.openflow.messages.meters import REMARK_BAND
from pyovn.runtime.linux.netlink import attribute, attributes
from pyovn.vswitch.datapath.module.families import number_in
from pyovn.vswitch.datapath.module.meters import Meters
from pyovn.vswitch.datapath.module.uapi import BandAttr, MeterAttr
from pyovn.vswitch.model.meters import admits, make

PKTPS = MeterFlag.PKTPS
KBPS = MeterFlag.KBPS
BURST = MeterFlag.BURST
CASES = [
    # Each case: flags, bands, packet size, packets per second, duration in seconds, and the number of packets that
    # pass.
    (PKTPS, (Band(10),), 100, 100, 1, 20),
    (PKTPS | BURST, (Band(10, 3),), 100, 100, 1, 13),
    (PKTPS, (Band(10),), 100, 5, 4, 20),
    (KBPS, (Band(8),), 1000, 10, 1, 2),
    (KBPS | BURST, (Band(80, 80),), 1000, 5, 2, 10),
    (PKTPS, (Band(10), Band(2)), 100, 100, 1, 4),
    (PKTPS, (), 100, 100, 1, 100),
    (PKTPS, (Band(2, kind=REMARK_BAND),), 100, 100, 1, 100),
    (PKTPS, (Band(2, kind=REMARK_BAND), Band(10)), 100, 100, 1, 20),
    (PKTPS | BURST, (Band(10, 10), Band(20, 1, REMARK_BAND)), 100, 100, 1, 20),
]


@pytest.mark.parametrize("case", CASES)
def test_meter_admits_packets_at_its_configured_rate(case: tuple[int, tuple[Band, ...], int, int, int, int]) -> None:
    flags, bands, size, rate, seconds, passing = case
    meter = make(1, flags, bands, 0.0)
    passed = sum(admits(meter, size, number / rate) for number in range(rate * seconds))
    assert abs(passed - passing) <= 1
    assert meter.packets == rate * seconds and sum(bucket.packets for bucket in meter.buckets) == meter.packets - passed


def test_kernel_meter_gets_only_the_drop_bands_and_its_counters_go_to_those_bands() -> None:
    rates = []

    def request(family: int, command: int, body: bytes) -> bytes:
        for _, band in attributes(dict(attributes(body)).get(MeterAttr.BANDS, b"")):
            rates.append(number_in(dict(attributes(band))[BandAttr.RATE]))
        bands = attribute(0, attribute(BandAttr.STATS, struct.pack("=QQ", 3, 300))) * len(rates)
        return bytes(8) + attribute(MeterAttr.STATS, struct.pack("=QQ", 9, 900)) + attribute(MeterAttr.BANDS, bands)

    meters = Meters(SimpleNamespace(meter=1, request=request))
    meter = make(1, PKTPS, (Band(2, kind=REMARK_BAND), Band(10)), 0.0)
    meters.id_of(meter)
    meters.count({meter})
    assert rates == [10]
    assert (meter.packets, [bucket.packets for bucket in meter.buckets]) == (9, [0, 3])
