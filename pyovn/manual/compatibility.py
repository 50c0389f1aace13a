"""Generates pyovn-compatibility(7), the man page that lists the options and commands that are ignored or refused."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.cli.without_effect import TABLE
from pyovn.manual.page import Entry, Heading, Page, Paragraph, Part
from pyovn.vswitch.commands.refused import SENTENCES


def page() -> Page:
    """pyovn-compatibility(7)."""
    return Page(
        "pyovn-compatibility", 7, "options and commands of OVN and Open vSwitch that pyovn ignores", tuple(_parts())
    )


def _parts() -> Iterator[Part]:
    yield Heading("WITHOUT EFFECT")
    yield Paragraph(
        "These are accepted, so that existing scripts run. All other options and commands work, or report an error."
    )
    for row in TABLE:
        yield Entry(", ".join(row.usages), f"No effect: {row.reason}.", ", ".join(row.programs))
    yield Heading("REFUSED BY THE SWITCH")
    for sentence, names in SENTENCES.items():
        yield Entry(", ".join(names.split()), f"Refused: {sentence}.")
    yield Heading("WITH ANOTHER MEANING")
    yield Paragraph(
        "ovn-northd and ovn-controller never recompute everything. "
        "In pyovn, a recompute compares the desired state with the actual one."
    )
    yield Entry("recompute, inc-engine/recompute", "Sends all flows and groups to the switch again.", "ovn-controller")
    yield Entry(
        "lflow_run",
        "This counter of `coverage/show` is the number of times that all flows were sent.",
        "ovn-controller",
    )
    yield Entry("inc-engine/recompute", "Compares all southbound rows with the desired ones.", "ovn-northd")
    yield Entry(
        "inc-engine/show-stats",
        "A node of OVN's engine stands for the queries that do its work here: `compute` is the number of rounds in "
        "which one of them ran, `recompute` the number of comparisons. The queries follow under their own names.",
        "ovn-northd",
    )
