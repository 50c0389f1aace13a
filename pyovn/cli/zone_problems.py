"""`pyovn problems` for a directory, an archive or several zones."""

from __future__ import annotations

from pyovn.cli.nbctl.problems import ERROR, HOSTS, Finding, examined, report
from pyovn.cli.why.invocation import QuestionRun
from pyovn.diagnostics.zones.agreement import disagreements, missing_zones
from pyovn.diagnostics.zones.rows import ZoneRows
from pyovn.northd.flow import Problem
from pyovn.ovsdb.foreign import Origin
from pyovn.schemas import nb


def problems_of_zones(call: QuestionRun) -> int:
    """Examine one zone after the other, and keep only the rows that are compared between them. Returns the exit status."""
    zones, is_json = call.zones(), "json" in call.options
    found, compared, notes = list[Finding](), list[ZoneRows](), list[str]()
    several = len(zones.catalog.zones) > 1
    for number, zone in enumerate(zones.catalog.zones, 1):
        call.host.progress(f"examining zone {number} of {len(zones.catalog.zones)}: {zone.name}")
        rows = zones.read(zone)
        hosts = [row for row in rows.southbound if row.table.__table__ in HOSTS or row.table is Origin]
        own = examined(rows.northbound, hosts if rows.has_hosts else [], notes, is_for_people=not is_json)
        found += (each.in_zone(zone.name) if several else each for each in own)
        northbound = [row for row in rows.northbound if row.table in (nb.LogicalSwitch, nb.AddressSet)]
        compared.append(ZoneRows(zone.name, northbound, hosts, has_hosts=rows.has_hosts))
    call.host.progress("")
    for each in disagreements(compared):
        problem = Problem(each.table, each.row, each.fact)
        found.append(Finding(problem.text, problem).in_zone(each.zone))
    missing = missing_zones(compared)
    if missing:
        others = f"; {len(missing) - 1:,} more ports lead to missing zones, and --json lists them" if len(missing) > 2 else ""
        notes += [f"not examined: {gap}{others}" for gap in (missing[:1] if others else missing)]
    for note in dict.fromkeys(notes):
        call.note(note)
    call.out.write(report(found, has_hosts=all(zone.has_hosts for zone in compared), is_json=is_json, incomplete=missing))
    return int("fail-on-error" in call.options and any(each.severity == ERROR for each in found))
