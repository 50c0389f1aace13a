"""Generates pyovn-checks(7) from the checks of the diagnostics."""

from __future__ import annotations

from inspect import getdoc

from pyovn.catalogue.kinds import Kind
from pyovn.catalogue.upstream import Difference
from pyovn.diagnostics.tools.doctor.report import CHECKS
from pyovn.manual.page import Entry, Heading, Page, Paragraph, Part


def page() -> Page:
    """pyovn-checks(7)."""
    parts: list[Part] = [
        Heading("CHECKS OF PYOVN DOCTOR"),
        Paragraph("Each runs on the machines that follow its name. See pyovn-doctor(1)."),
    ]
    for name, check in CHECKS.items():
        parts.append(Entry(name, " ".join((getdoc(check.test) or "").split()), check.role.value))
    parts += (
        Heading("COMMON FAULTS"),
        Paragraph("pyovn-why(1) reports these on a path. Other tools report those that they can see."),
    )
    parts += (Entry(_title(kind.name), kind.value) for kind in Kind)
    parts += (
        Heading("UPSTREAM'S DAEMONS"),
        Paragraph("The tools know that upstream's daemons differ from pyovn's in these cases."),
    )
    parts += (Entry(_title(difference.name), f"Unlike pyovn's, {difference.sentence}.") for difference in Difference)
    return Page("pyovn-checks", 7, "the faults that the diagnostic commands find", tuple(parts))


def _title(name: str) -> str:
    return name.lower().replace("_", " ")
