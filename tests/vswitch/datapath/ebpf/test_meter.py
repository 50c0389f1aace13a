"""The eBPF datapath's meter, run by CPython in simulated time."""

from __future__ import annotations

from collections import Counter

from pyovn.vswitch.datapath.ebpf.program import meter

MS = 1_000_000


def flood(monkeypatch, step_ns):
    """Offer one packet per millisecond for four seconds to a meter of 50 packets/s, and return the times in ms of those
    that pass.
    """
    state = meter.Meter(is_by_packets=True, count=1, step_ns=step_ns)
    passed = []
    state.bands[0].rate = 50
    state.bands[0].burst_ns = 1000 * MS
    for now in range(4000):
        monkeypatch.setattr(meter, "monotonic_ns", lambda now=now: (10_000 + now) * MS)
        passed += [now] * meter.admits(state, 100)
    assert state.bands[0].packets.value == 4000 - len(passed)
    return passed


def test_meter_passes_a_flood_at_a_steady_rate_after_the_initial_burst(monkeypatch):
    assert [now for now in flood(monkeypatch, 0) if now >= 100] == [*range(100, 4000, 20)]


def test_stepped_meter_passes_bursts_at_the_same_average_rate(monkeypatch):
    passed = flood(monkeypatch, 500 * MS)
    assert Counter(now // 50 for now in passed) == {0: 50, **dict.fromkeys(range(10, 80, 10), 25)}
