"""Real daemons keep nothing of the tenants, names and clients that have gone.

Resident memory would show a small leak only after days. So this test counts objects by their owners, with
`memory/census`, whenever the network is back in its first state. The daemons have small bounds (`daemon.py`), and start
through each shipped launcher. `PYOVN_TENANTS` sets the number of tenants between two counts.
"""

import os
from itertools import count, pairwise

import pytest

from pyovn.runtime.process.census import CACHES, GARBAGE
from tests.growth.host import DAEMONS
from tests.growth.site import LASTING_TENANTS, Site
from tests.integration.needs import need

pytestmark = [pytest.mark.integration, pytest.mark.long]

TENANTS = int(os.environ.get("PYOVN_TENANTS", "8"))
ROUNDS = 5
"""Each round ends with a count."""
FURTHER_ROUNDS = 3
"""A count that only fluctuates may rise in every round by chance. These rounds follow if there is a complaint, and must
confirm it.
"""

MAX_BYTES = {
    CACHES: 1_000_000,
    "History": 2_000_000,
    "LogRate": 100_000,
    "Past": 1_000_000,
    "PortNumbers": 20_000,
    "SharedValues": 300_000,
    "Stopwatch": 50_000,
    "Upcalls": 200_000,
}
"""The containers that may grow up to a bound, each with the bytes that all its instances may keep alive in
one daemon.
"""

MAX_NEW_BLOCKS = 3000
"""The memory blocks that a daemon may gain after the second round. They include objects without owner, such as immortal
strings.
"""


def live_through_tenant(site, number):
    site.add_tenant(number)
    site.replace_names()
    site.kill_clients(number)
    if number % 2:
        site.reconnect()
    site.delete_tenant(number)


def complaints_about(censuses):
    """A line for each sign of a leak in the censuses of one daemon."""
    last = censuses[-1]
    for owner in last.entries:
        entries = [census.entries[owner] for census in censuses]
        sizes = [census.bytes[owner] for census in censuses]
        least_gain = 1 if owner.startswith(GARBAGE) else TENANTS // 4
        if owner in MAX_BYTES:
            if max(sizes) > MAX_BYTES[owner]:
                yield f"{owner} exceeds its bound: {sizes} bytes"
        elif all(after - before >= least_gain for before, after in pairwise(entries)):
            yield f"{owner} grows: {entries} entries"
        elif all(after - before >= 100 * TENANTS for before, after in pairwise(sizes)):
            yield f"{owner} grows: {sizes} bytes"
    if last.blocks - censuses[1].blocks > MAX_NEW_BLOCKS:
        yield f"its memory blocks grow: {[census.blocks for census in censuses]}"


@pytest.fixture(params=[pytest.param("bundle", marks=pytest.mark.essential), "pip"])
def site(request, own_namespace, tmp_path):
    need()
    site = Site(tmp_path, request.param)
    try:
        site.create()
        yield site
    finally:
        site.end()


def test_daemons_do_not_grow_as_tenants_names_and_clients_come_and_go(site):
    numbers = count(LASTING_TENANTS)
    censuses = {daemon: [] for daemon in DAEMONS}
    for finished_rounds in range(1, ROUNDS + FURTHER_ROUNDS + 1):
        for _ in range(TENANTS):
            live_through_tenant(site, next(numbers))
        for daemon in DAEMONS:
            censuses[daemon].append(site.census(daemon))
        if finished_rounds < ROUNDS:
            continue
        complaints = [f"{daemon}: {line}" for daemon in DAEMONS for line in complaints_about(censuses[daemon])]
        if not complaints:
            return
    pytest.fail("\n".join(complaints))
