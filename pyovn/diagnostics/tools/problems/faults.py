"""Finds the faults that `pyovn problems` lists, by running the checks of ovn-northd on a copy of the rows."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.catalogue.fault import Fault
from pyovn.core.printable import printable
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.diagnostics.model.database.versions import newer_release_in, note_on
from pyovn.diagnostics.model.endpoints.problems import with_owners_fixes, with_readable_names
from pyovn.northd.northd import Northd
from pyovn.northd.problems.finder import in_release, shown
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.foreign import Origin
from pyovn.schemas import nb as northbound
from pyovn.schemas import sb as southbound

HOSTS = (
    "Chassis",
    "Chassis_Private",
    "Datapath_Binding",
    "Encap",
    "IGMP_Group",
    "Learned_Route",
    "Port_Binding",
    "SB_Global",
    "Service_Monitor",
)
"""The southbound tables that describe the chassis, the addresses that they have learned, their health checks, and the
release of their logical flows.
"""


def of_hosts(rows: list[Change]) -> list[Change]:
    """Those rows of a southbound database that `faults_in` needs."""
    return [row for row in rows if row.table.__table__ in HOSTS or row.table is Origin]


def faults_in(
    rows: list[Change], southbound_changes: list[Change], notes: list[str], *, is_for_people: bool
) -> list[Fault]:
    """The faults of the rows of a northbound database, and of those of the southbound tables `HOSTS`, if there are any.

    A remark about the databases is added to `notes`.
    """
    copy = scratch(northbound, rows)
    root = next(iter(copy.rows(northbound.NBGlobal).values()), None)
    # Read the problems that hosts have reported before ovn-northd runs on the copy. It has no Chassis rows, and would
    # remove them.
    reported, left_out = (root.external_ids.get(key, "") if root else "" for key in ("ovn-problems", "ovn-left-out"))
    other_problems = shown([*rows, *southbound_changes])
    northd = Northd(copy, scratch(southbound))
    northd.collections = ()
    northd.tick(0.0)
    hosts = scratch(
        southbound, (row for row in southbound_changes if row.table in (southbound.Chassis, southbound.Encap, Origin))
    )
    if release := newer_release_in((fetch_in(copy), fetch_in(hosts))):
        notes.append(printable(note_on(release)))

    def findings(some: Iterable[Fault]) -> list[Fault]:
        safe = list(with_owners_fixes(in_release(some, release), copy, hosts))
        return list(with_readable_names(safe, fetch_in(copy))) if is_for_people else safe

    found = [Fault(line) for line in left_out.splitlines()]
    found += findings(northd.problems)
    if not southbound_changes:
        found += (Fault(f"Chassis {fact}") for fact in reported.splitlines())
    found += findings(other_problems)
    return found
