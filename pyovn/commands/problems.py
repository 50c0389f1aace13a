"""`pyovn problems`: lists the errors in the databases, with the commands that fix them."""

from __future__ import annotations

import gc
from collections.abc import Collection
from typing import NamedTuple

from pyovn.cli.client import CommandError
from pyovn.cli.nbctl.problems import ProblemEntry, all_clear, examine, examined, failure_of, of_this_host, report
from pyovn.cli.options import Option
from pyovn.commands import databases
from pyovn.commands.call import Call
from pyovn.commands.databases import NORTHBOUND, SOUTHBOUND
from pyovn.commands.syntax import Syntax
from pyovn.diagnostics.model.database.scratch import rows_without_flows
from pyovn.diagnostics.model.zones.agreement import ComparedRows, missing_zones
from pyovn.diagnostics.model.zones.rows import ZoneRows
from pyovn.diagnostics.tools.problems.faults import of_hosts
from pyovn.diagnostics.tools.problems.zones import faults_between, faults_of_zone, out_of_step

USAGE = """\
usage: pyovn problems [OPTIONS]

Print errors and unused rows in the northbound database, and problems of hosts,
with commands that fix them. This is the same as `ovn-nbctl problems`.
"""
OPTIONS = (
    Option("json", help="print the problems as JSON"),
    Option("fail-on-error", help="exit with 1 if there is an error; warnings do not count"),
)
NOTES = """\
For several zones, repeat --nb and --sb, or name a directory or an archive. The zones are also compared.
Without --fail-on-error, the exit status is 0 if the databases were examined, even if they have problems.
"""
SYNTAX = Syntax(USAGE, OPTIONS, NOTES, databases.OPTIONS, error_status=1, finds_installation=True)


class Findings(NamedTuple):
    entries: list[ProblemEntry]
    has_hosts: bool
    incomplete: Collection[str] = ()
    """A sentence for each port that leads to a missing zone."""


def run(call: Call) -> int:
    call.refuse_operands()
    is_json = "json" in call.options
    if call.databases.bundle:
        examine_databases = _of_zones
    elif call.databases.has_southbound and all(map(call.databases.is_file, (NORTHBOUND, SOUTHBOUND))):
        examine_databases = _of_two_files
    else:
        examine_databases = _of_one_zone
    found, has_hosts, incomplete = examine_databases(call, is_json=is_json)

    call.out.write(report(found, has_hosts=has_hosts, is_json=is_json, incomplete=incomplete, style=call.host.style()))
    if not found and not is_json and call.host.has_reader():
        call.err.write(all_clear(has_hosts=has_hosts))
    if "fail-on-error" in call.options and (failure := failure_of(found)):
        raise CommandError(failure)
    if "fail-on-error" in call.options and call.databases.has_unread_files and not has_hosts:
        raise CommandError("hosts were not examined, because a file could not be read")
    return 0


def _of_one_zone(call: Call, *, is_json: bool) -> Findings:
    northbound = call.databases.client(NORTHBOUND)
    southbound = call.databases.southbound_beside(northbound)
    notes = list[str]()
    found, has_hosts = examine(northbound, southbound, notes, is_for_people=not is_json)
    for note in notes:
        call.note(note)
    if not call.databases.is_file(NORTHBOUND):
        found = [*of_this_host(call.host.ask_controller), *found]
    return Findings(found, has_hosts)


def _of_two_files(call: Call, *, is_json: bool) -> Findings:
    """Two files may be from different moments, so they are compared too."""
    found = list(map(ProblemEntry, out_of_step(call.databases.network())))
    hosts = of_hosts(rows_without_flows(call.databases.file(SOUTHBOUND)))
    # Reading the network has already given the note on a newer release.
    found += examined(rows_without_flows(call.databases.file(NORTHBOUND)), hosts, [], is_for_people=not is_json)
    return Findings(found, bool(hosts))


def _of_zones(call: Call, *, is_json: bool) -> Findings:
    """Examine one zone after the other, and keep only the rows that are compared between them."""
    zones = call.databases.zones()
    found = list[ProblemEntry]()
    compared = list[ZoneRows]()
    notes = list[str]()
    several = len(zones.catalog.zones) > 1
    kept = ComparedRows()
    for number, zone in enumerate(zones.catalog.zones, 1):
        call.host.progress(f"examining zone {number} of {len(zones.catalog.zones)}: {zone.name}")
        rows = zones.read(zone)
        own = map(ProblemEntry, faults_of_zone(rows, notes, is_for_people=not is_json))
        found += (each.in_zone(zone.name) if several else each for each in own)
        compared.append(kept.of(rows))
        # A zone's databases and its ovn-northd have reference cycles, and automatic collections are
        # rare. Only young objects are examined, so that the work does not grow with the rows that are kept.
        del rows
        gc.collect(1)
    call.host.progress("")
    found += (ProblemEntry(fault).in_zone(name) for name, fault in faults_between(compared))
    missing = missing_zones(compared)
    if missing:
        others = (
            f"; {len(missing) - 1:,} more ports lead to missing zones, and --json lists them"
            if len(missing) > 2
            else ""
        )
        notes += [f"not examined: {gap}{others}" for gap in (missing[:1] if others else missing)]
    for note in dict.fromkeys(notes):
        call.note(note)
    return Findings(found, all(zone.has_hosts for zone in compared), missing)
