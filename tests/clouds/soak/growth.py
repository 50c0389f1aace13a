"""Tells whether the daemons that never restart keep growing.

Resident memory alone cannot tell that: it rises while a cache fills, and in a step after a large download, although the
daemon has freed those objects. So the daemons take turns with a `memory/census`, and each measure is judged by itself.
The first quarter of the run is left out, because the cloud is still filling. `growth.csv` keeps each sample, and
`census/` each census.
"""

import os
import re
import time
from collections import defaultdict
from itertools import cycle, islice, pairwise
from pathlib import Path
from statistics import median

from pyovn.runtime.process.census import CACHES
from tests.growth.census import BOUNDED, BOUNDED_CLASSES, parse_census

MIN_RUN_S = 3000
"""A shorter run has only three or four censuses of a daemon in each quarter, so one step can pass for a leak."""
CENSUSES_AT_ONCE = 2
MB = 1_000_000

OWNER_BYTES = 10_000
IN_USE_BYTES = 250_000
RESIDENT_BYTES = 750_000
"""What an owner, the memory in use and the resident memory may gain from quarter to quarter, without the containers
that have a bound. A leak exceeds that twice in a row, and a step only once.
"""
STEP_BYTES = 1_500_000
"""What the memory in use may gain in the last quarter, even in one step."""
DESCRIPTORS = 8
MAX_BOUNDED_BYTES = 8 * MB
"""What the caches, or one of the other containers with a bound, may hold in so small a cloud."""


class Growth:
    def __init__(self, cloud, *, has_census):
        self._daemons = [(cloud.cluster.members[0], "ovn-northd")]
        for host in (cloud.steady_host, cloud.steady_gateway):
            self._daemons += [(host, daemon) for daemon in ("ovsdb-server", "ovs-vswitchd", "ovn-controller")]
        self._turns = cycle(self._daemons if has_census else ())
        self._histories = defaultdict(History)
        self._began = time.monotonic()
        self._directory = cloud.site.directory
        (self._directory / "census").mkdir()

    def sample(self):
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        for node, daemon in self._daemons:
            process = Path("/proc", str(node.pid_of(daemon)))
            resident = 1024 * int(re.search(r"RssAnon:\s*(\d+)", (process / "status").read_text())[1])
            descriptors = len(os.listdir(process / "fd"))
            history = self._histories[f"{daemon} of {node}"]
            history.resident.append(resident)
            history.descriptors.append(descriptors)
            with (self._directory / "growth.csv").open("a") as file:
                file.write(f"{now},{daemon} of {node},{resident},{descriptors}\n")
        for node, daemon in islice(self._turns, CENSUSES_AT_ONCE):
            text = node.sh(f"ovs-appctl -t {daemon} memory/census {' '.join(BOUNDED_CLASSES)}")
            (self._directory / f"census/{node}-{daemon}-{now}").write_text(text)
            self._histories[f"{daemon} of {node}"].censuses.append(parse_census(text))

    @property
    def is_conclusive(self):
        return time.monotonic() - self._began >= MIN_RUN_S

    def complaints(self):
        if self.is_conclusive:
            for daemon, history in self._histories.items():
                yield from (f"{daemon}: {line}" for line in history.complaints())

    def report(self):
        for daemon, history in self._histories.items():
            yield f"  {daemon}"
            yield from (f"    {line}" for line in history.report())


class History:
    """The samples of one daemon."""

    def __init__(self):
        self.resident = []
        self.descriptors = []
        self.censuses = []

    def complaints(self):
        descriptors = _medians(self.descriptors)
        if descriptors[3] - descriptors[2] > DESCRIPTORS:
            yield f"its descriptors grow: {descriptors}"
        resident = _medians(self.resident)
        if self.censuses:
            yield from self._complaints_about_owners()
            in_use = _quarters(self._in_use_without_bounded())
            if _leaks(in_use, IN_USE_BYTES) or min(in_use[3]) - median(in_use[2]) > STEP_BYTES:
                yield f"its memory in use grows, apart from the caches: {_in_megabytes(map(min, in_use))}"
            # The memory of a cleared cache stays resident, so the fullest state so far counts.
            fullest = 0
            for number, quarter in enumerate(_quarters(self._bounded())):
                fullest = max(fullest, *quarter)
                resident[number] -= fullest
        if _keeps_rising(resident, RESIDENT_BYTES):
            yield f"its resident memory grows, apart from the caches: {_in_megabytes(resident)}"

    def _complaints_about_owners(self):
        for owner in self.censuses[-1].bytes:
            sizes = [census.bytes[owner] for census in self.censuses]
            if owner in BOUNDED:
                if max(sizes) > MAX_BOUNDED_BYTES:
                    yield f"{owner} exceeded the bound: {max(sizes)} bytes"
            elif _leaks(quarters := _quarters(sizes), OWNER_BYTES) and not self._has_emptied_again(owner):
                yield f"{owner} grows: {list(map(min, quarters))} bytes"

    def _has_emptied_again(self, owner):
        """Whether an owner has had fewer entries in the last quarter than in the second.

        A dictionary keeps the room for its former entries, so its bytes rise in steps while its contents come and go.
        """
        quarters = _quarters([census.entries[owner] for census in self.censuses])
        return min(quarters[3]) < max(quarters[1])

    def _in_use_without_bounded(self):
        return [census.in_use - bounded for census, bounded in zip(self.censuses, self._bounded())]

    def _bounded(self):
        """For each census, the bytes in the caches and in the other containers that have a bound."""
        sizes = []
        for census in self.censuses:
            in_caches = census.in_use - census.in_use_without_caches
            sizes.append(in_caches + sum(census.bytes[owner] for owner in BOUNDED if owner != CACHES))
        return sizes

    def report(self):
        """The medians of the quarters, for the totals and for the owners that have gained most."""
        yield f"descriptors: {_medians(self.descriptors)}"
        yield f"resident: {_in_megabytes(_medians(self.resident))}"
        if not self.censuses:
            return
        yield f"free in the heap: {_in_megabytes(_medians([each.resident - each.in_use for each in self.censuses]))}"
        yield f"in use, without bounded containers: {_in_megabytes(_medians(self._in_use_without_bounded()))}"
        owners = {owner: _medians([each.bytes[owner] for each in self.censuses]) for owner in self.censuses[-1].bytes}
        yield f"{CACHES}: {_in_megabytes(owners.pop(CACHES, [0]))}"
        for owner in sorted(owners, key=lambda owner: owners[owner][1] - owners[owner][3])[:3]:
            yield f"{owner}: {[round(size / 1000) for size in owners[owner]]} kB"


def _quarters(values):
    starts = [len(values) * number // 4 for number in range(5)]
    return [values[start : max(end, start + 1)] for start, end in pairwise(starts)]


def _medians(values):
    return [median(quarter) for quarter in _quarters(values)]


def _leaks(quarters, step):
    """The cloud's size varies, because guests go to random hosts. A leak raises even the smallest samples."""
    floors = [min(quarter) for quarter in quarters]
    return _keeps_rising(floors, step) and floors[3] > max(quarters[1])


def _keeps_rising(quarters, step):
    return all(later - earlier > step for earlier, later in pairwise(quarters[1:]))


def _in_megabytes(sizes):
    return f"{[round(size / MB, 2) for size in sizes]} MB"
