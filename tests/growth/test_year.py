"""An old cloud equals a new one.

A cloud lives through a simulated year: ever new names and addresses, large rows that change by one member, monthly
restarts of all daemons, and one long outage. Then a new cloud gets the same final configuration. Each way in which the
old one may differ has a bound and a reason here. The short calendar has fewer days, and divides some bounds of the
daemons so that it reaches them too.
"""

from contextlib import closing
from typing import NamedTuple

import pytest

from pyovn.daemons.dbserver import COMPACT_SIZE
from pyovn.daemons.real.log_rate import MAX_LINES
from pyovn.logical.vxlan import MAX_VXLAN_DATAPATH_KEY
from pyovn.northd.southbound.global_rows import MAX_PORT_KEY
from pyovn.ovsdb.engine.history import MIN_BYTES
from pyovn.runtime.process.census import CACHES
from pyovn.vswitch.model.port_numbers import HIGHEST_GIVEN
from tests.growth.census import BOUNDED
from tests.growth.host import DAEMONS, SERVERS
from tests.growth.year import MONTHLY_NOTES, Age, Calendar, Cloud

pytestmark = pytest.mark.long

SHORT = Calendar(months=4, days_in_month=2, outage_hours=1, divisor=64)
YEAR = Calendar(months=12, days_in_month=30, outage_hours=24, divisor=1)
BUSY_HOUR_CHANGES = 20
KB = 1000
MB = 1000 * KB


class Allowance(NamedTuple):
    """The old cloud's figure may be `factor` times the new one's, plus `extra`."""

    reason: str
    factor: float = 1
    extra: int = 0


ANY_OWNER = Allowance("a dictionary or set keeps the room of its deleted entries until it is rebuilt", 2, 40 * KB)
OWNERS = {
    CACHES: Allowance("they are cleared only when much has changed", extra=6 * MB),
    "History": Allowance("a server keeps transactions for clients that reconnect", extra=MIN_BYTES),
    "SharedValues": Allowance("each table remembers a fixed number of recent values", extra=3 * MB),
    "Stopwatch": Allowance("each stopwatch keeps its last 1,000 samples", extra=400 * KB),
    "Past": Allowance("each counter keeps its rates of the last hour", extra=400 * KB),
    "PortNumbers": Allowance("the numbers of deleted ports wait in a queue of at most 32,767", extra=200 * KB),
    "DatapathKeys._resting": Allowance("the last 500 freed keys rest", extra=100 * KB),
    "Ofproto.recirc_points": Allowance("unused ids are looked for only when there are 100", extra=100 * KB),
    "Connection._recent": Allowance("it keeps up to 256 requests, which an error may quote", extra=300 * KB),
    "Connection._earlier": Allowance("it has the 256 requests before those", extra=300 * KB),
    "RecircPoint.origin": Allowance("it belongs to those unused ids", extra=100 * KB),
    "pyovn.ovsdb.data.batch._writing": Allowance("an encoder for each set of columns that was written", extra=200 * KB),
    "TableData.rows": Allowance("rows share equal strings with an index only if they were inserted together", 4),
}
IN_USE = Allowance("the sum of the owners' spare room", extra=1500 * KB)
PEAK_AT_START = Allowance("the largest record of the log is in memory, and the heap has gaps", extra=2 * MB)
CALLS = Allowance("timers may fall due during a change, and messages arrive in varying pieces", 1.2, 2000)
LOG_LINES = Allowance("reports that the switch sums up over some seconds may fall into either day", extra=5)
NUMBERS = {
    "port key": Allowance("it returns only after the whole range, for hosts that are down", 0, MAX_PORT_KEY),
    "OpenFlow port": Allowance("it returns only after the whole range, for flows that name it", 0, HIGHEST_GIVEN),
}
OTHER_NUMBERS = Allowance("the old owners may have had their numbers until the new ones got theirs", 2)


def differences(old, new, calendar):
    """Yield a line for each figure of the old cloud that exceeds its allowance."""

    def compare(subject, old_figure, new_figure, allowance):
        bound = allowance.factor * new_figure + allowance.extra
        if old_figure > bound:
            yield f"{subject}: {old_figure} instead of {new_figure}; {bound:.0f} is allowed, because {allowance.reason}"

    for daemon in DAEMONS:
        old_census = old.censuses[daemon]
        new_census = new.censuses[daemon]
        for owner, size in old_census.bytes.items():
            allowance = OWNERS.get(owner, ANY_OWNER)
            yield from compare(f"{daemon}: bytes of {owner}", size, new_census.bytes[owner], allowance)
        yield from compare(f"{daemon}: bytes in use", unbounded_bytes(old_census), unbounded_bytes(new_census), IN_USE)
        for subject, field, allowance in (
            ("peak bytes at start", "peak_at_start", PEAK_AT_START),
            ("calls for a change", "calls", CALLS),
            ("log lines in a day", "log_lines", LOG_LINES),
        ):
            figures = getattr(old, field)[daemon], getattr(new, field)[daemon]
            yield from compare(f"{daemon}: {subject}", *figures, allowance)

    one_day = MONTHLY_NOTES // calendar.days_in_month + 300 * KB
    file = Allowance("a smaller file is not compacted, and the check comes once a day here", 0, COMPACT_SIZE + one_day)
    for server in SERVERS:
        yield from compare(f"{server}: bytes of its file", old.file_bytes[server], new.file_bytes[server], file)

    cycle = Allowance("keys cycle within the range of VXLAN", 0, MAX_VXLAN_DATAPATH_KEY // calendar.divisor)
    for kind, number in old.numbers.items():
        allowance = (NUMBERS | {"datapath key": cycle}).get(kind, OTHER_NUMBERS)
        yield from compare(f"largest {kind}", number, new.numbers[kind], allowance)


def unbounded_bytes(census):
    """The memory in use without the containers that have their own allowance. It includes memory without owner."""
    return census.in_use_without_caches - sum(census.bytes[owner] for owner in BOUNDED if owner != CACHES)


def complaints_about_outage(lines, hours):
    """A daemon repeats two messages for each of its two databases: a burst, and then a line and a note an hour."""
    bound = 4 * MAX_LINES + 10 * hours + 20
    for daemon, count in lines.items():
        if count > bound:
            yield f"{daemon}: {count} log lines in an outage of {hours} hours; {bound} are allowed"


@pytest.mark.parametrize(
    ("calendar", "launcher"),
    [
        pytest.param(SHORT, "bundle", marks=pytest.mark.essential, id="short-bundle"),
        pytest.param(SHORT, "pip", id="short-pip"),
        pytest.param(YEAR, "bundle", id="year-bundle"),
    ],
)
def test_old_cloud_equals_a_new_one(tmp_path, calendar, launcher):
    with closing(Cloud(tmp_path / "old", launcher, calendar, Age(day=0, first_member=0))) as cloud:
        cloud.build()
        for month in range(calendar.months):
            if month:
                cloud.restart()
            # These come after the last restart, so that anything that they leave behind is counted.
            if month == calendar.months - 1:
                outage_lines = cloud.suffer_outage()
                for _ in range(BUSY_HOUR_CHANGES):
                    cloud.replace_member()
            for _ in range(calendar.days_in_month):
                cloud.live_a_day()
        age = cloud.age
        old = cloud.measure()
    with closing(Cloud(tmp_path / "new", launcher, calendar, age)) as cloud:
        cloud.build()
        cloud.restart()
        new = cloud.measure()

    print(f"log lines in the outage: {outage_lines}")
    for field in old._fields[1:]:
        print(f"{field}:\n  old: {getattr(old, field)}\n  new: {getattr(new, field)}")
    for daemon in DAEMONS:
        print(f"{daemon}: {unbounded_bytes(old.censuses[daemon])} and {unbounded_bytes(new.censuses[daemon])} bytes")
    complaints = [*differences(old, new, calendar), *complaints_about_outage(outage_lines, calendar.outage_hours)]
    assert not complaints, "\n".join(complaints)
