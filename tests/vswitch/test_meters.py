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
from pyovn.vswitch.model.qos import Policing, police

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


def kernel_band(meter):
    """The rate and the burst that the kernel module gets for a meter with one band."""
    requests = []
    Meters(SimpleNamespace(meter=1, request=lambda family, command, body: requests.append(body))).id_of(meter)
    ((_, band),) = attributes(dict(attributes(requests[0]))[MeterAttr.BANDS])
    found = dict(attributes(band))
    return number_in(found[BandAttr.RATE]), number_in(found[BandAttr.BURST])


@pytest.mark.parametrize("rate", [1, 125, 1001, 10**7, 4 * 10**8, 2**31, 2**32 - 1, 2**63 - 1])
@pytest.mark.parametrize("burst", [0, 1, 1000, 2**29, 2**32 - 1, 2**63 - 1])
def test_kernel_refills_a_meter_of_any_rate_and_burst(rate, burst):
    for meter in police(Policing(rate, burst, rate, burst), 0.0):
        kernel_rate, kernel_burst = kernel_band(meter)
        # Linux computes both numbers in 32 bits. A token is a thousandth of the burst's unit.
        longest_pause_ms = kernel_burst * 1000 // kernel_rate % 2**32
        tokens = longest_pause_ms * kernel_rate % 2**32
        assert tokens > kernel_burst * 1000 / 2
        assert kernel_rate >= min(meter.buckets[0].band.rate, 2 * 10**9)


def test_kernel_gets_an_ordinary_rate_and_burst_unchanged():
    assert kernel_band(make(1, KBPS | BURST, (Band(1_000_000, 8000),), 0.0)) == (1_000_000, 8000)
    assert kernel_band(make(1, PKTPS | BURST, (Band(10, 1),), 0.0)) == (10, 1)


def test_policing_beyond_the_range_of_a_meter_gets_the_largest_meter():
    meters = police(Policing(2**63 - 1, 2**63 - 1, 2**32, 2**32), 0.0)
    assert [meter.buckets[0].band for meter in meters] == [Band(2**32 - 1, 2**32 - 1)] * 2
