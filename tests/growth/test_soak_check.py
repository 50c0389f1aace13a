"""The soak's check tells a leak from a cache that fills, from a step, and from a cloud whose size varies."""

from collections import Counter
from random import Random

import pytest

from pyovn.runtime.process.census import CACHES
from tests.clouds.soak.growth import MB, History
from tests.growth.census import Census

SAMPLES = 20


def complaints(*, leaked=0, unowned=0, cached=0, fragmented=0, step=0):
    """The complaints about a daemon that gains these bytes in a run: evenly, or in a step before the last quarter."""
    random = Random(1)
    history = History()
    for number in range(SAMPLES):
        share = number / SAMPLES
        owners = Counter({"Engine._cells": random.randrange(2 * MB, 3 * MB), "parse": share * leaked})
        without_caches = 30 * MB + owners.total() + share * unowned
        owners[CACHES] = share * cached
        in_use = without_caches + owners[CACHES]
        resident = in_use + share * fragmented + (step if share >= 0.75 else 0)
        history.censuses.append(Census(resident, in_use, without_caches, 0, owners, Counter()))
        history.resident.append(resident)
        history.descriptors.append(20)
    return list(history.complaints())


@pytest.mark.parametrize("gain", [{}, {"cached": 7 * MB}, {"step": 4 * MB}])
def test_bounded_growth_passes(gain):
    assert not complaints(**gain)


@pytest.mark.parametrize(
    ("gain", "complaint"),
    [
        ({"leaked": 100_000, "cached": 7 * MB}, "parse grows"),
        ({"unowned": 3 * MB}, "its memory in use grows"),
        ({"fragmented": 6 * MB}, "its resident memory grows"),
        ({"cached": 10 * MB}, f"{CACHES} exceeded the bound"),
    ],
)
def test_leak_is_named(gain, complaint):
    assert complaints(**gain)[0].startswith(complaint)


@pytest.mark.parametrize(
    ("entries", "is_leak"),
    [(lambda number: 900 + 100 * (number % 3), False), (lambda number: 900 + 10 * number, True), (lambda _: 1, True)],
    ids=["entries come and go", "entries add up", "one buffer"],
)
def test_rising_bytes_are_a_leak_unless_the_entries_come_and_go(entries, is_leak):
    history = History()
    for number in range(SAMPLES):
        sizes = Counter(routes=60_000 + 4_000 * number)
        history.censuses.append(Census(30 * MB, 30 * MB, 30 * MB, 0, sizes, Counter(routes=entries(number))))
        history.resident.append(30 * MB)
        history.descriptors.append(20)
    assert bool(list(history.complaints())) is is_leak
