"""Generates pyovn(1), and a page for each of its commands."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from pyovn.commands import COMMANDS, usage
from pyovn.commands.call import module_of
from pyovn.commands.syntax import help_text
from pyovn.manual import features, replacing
from pyovn.manual.page import Example, Page, Paragraph, Part

_JSON = Paragraph("pyovn-json(7) describes the output of `--json`.")
_DETAILS: Mapping[str, Sequence[Part]] = {
    "why": [_JSON],
    "problems": [_JSON],
    "check": [Paragraph("See pyovn-why(1), and pyovn-json(7) for the output of `--json`.")],
    "preview": [_JSON],
    "apply": [Paragraph("The manual's pages `Topology files` and `Keeping a network in a file` have the details.")],
    "doctor": [Paragraph("pyovn-checks(7) describes each check.")],
    "map": features.MAP,
    "traffic": features.TRAFFIC,
    "metrics": [Paragraph("pyovn-alerts(7) lists the alerts and their metrics, and pyovn-traffic(1) the counters.")],
    "replace": [_JSON, *replacing.REPLACE],
    "restore": [_JSON, *replacing.RESTORE],
}
"""The text that follows a command's help."""


def pages() -> Iterator[Page]:
    references = Paragraph(f"See {', '.join(f'pyovn-{name}(1)' for name in COMMANDS)}.")
    yield Page("pyovn", 1, "simulates, checks and explains virtual networks", (Example(usage()), references))
    for name, command in COMMANDS.items():
        parts = (Example(help_text(module_of(name).SYNTAX)), *_DETAILS.get(name, ()))
        yield Page(f"pyovn-{name}", 1, command.summary, parts)
