"""The tables for the JSON of `bench/wide.py`: the median ratio of each part, and the worst rows."""

from __future__ import annotations

import re
from statistics import median
from typing import Any, NamedTuple

from support.figures.layouts import NotMeasured, markdown
from support.forwarding.report import number
from support.wide.features import DAEMONS, IN_BULK
from support.wide.report import NOTICEABLE_MS

HIGH_RATIO = 4
WORST_ROWS = 5
GROUPS = {
    "commands": "Commands on a northbound database with 1,000 ports",
    "southbound": "Commands on its southbound database",
    "server": "Requests to `ovsdb-server`",
    "replies": "Packets that `ovn-controller` answers",
    "switch": "OpenFlow requests and the switch's commands",
}


class Comparison(NamedTuple):
    """The CPU milliseconds of one process for one step of a case."""

    group: str
    case: str
    step: str
    process: str
    ours: float
    upstream: float

    @property
    def ratio(self) -> float:
        return self.ours / self.upstream

    def cells(self) -> list[str]:
        operation = f"{self.case}: {self.step}" if self.step else self.case
        figures = map(number, (self.ours, self.upstream, self.ratio))
        return [operation.replace("|", "\\|"), self.process, *figures]


def with_numbers(title: str, size: int) -> str:
    """A case's title for one size: `size/10 ports` becomes `100 ports`."""
    numbers = {"10 * size": 10 * size, "size/10": size // 10, "size": size}
    return re.sub(r"\b(10 \* size|size/10|size)\b", lambda found: f"{numbers[found[0]]:,}", title)


def comparisons(rows: list[Any]) -> list[Comparison]:
    """The rows that both implementations have completed, in a run with one size."""
    found = []
    for row in rows:
        group, _, case = row["case"].partition(": ")
        for size, upstream in row["upstream"].items():
            if upstream > 0:
                title = with_numbers(case, int(size))
                found.append(Comparison(group, title, row["step"], row["process"], row["ours"][size], upstream))
    return found


def medians(compared: list[Comparison]) -> str:
    in_bulk = [each for each in compared if each.group == "features" and each.step == IN_BULK]
    parts = {}
    for daemon in DAEMONS:
        parts[f"Adding the rows of a feature in bulk: `{daemon}`"] = [
            each for each in in_bulk if each.process == daemon
        ]
    for group, title in GROUPS.items():
        parts[title] = [each for each in compared if each.group == group]
    rows = []
    for title, part in parts.items():
        if not part:
            raise NotMeasured(f"it compared no case of '{title}'")
        rows.append([title, f"{median(each.ratio for each in part):.1f}"])
    return markdown(["Part", "pyovn's CPU time divided by upstream's, median"], rows)


def worst(compared: list[Comparison]) -> str:
    noticeable = [each for each in compared if each.ours >= NOTICEABLE_MS]
    noticeable.sort(key=lambda each: each.ratio, reverse=True)
    high = sum(each.ratio > HIGH_RATIO for each in noticeable)
    rows = [each.cells() for each in noticeable[:WORST_ROWS]]
    return (
        f"Of the {len(noticeable)} rows that take pyovn at least {NOTICEABLE_MS} ms, {high} have a ratio above "
        f"{HIGH_RATIO}. These are the worst:\n\n"
        f"{markdown(['Operation', 'Process', 'pyovn (ms)', 'Upstream (ms)', 'Ratio'], rows)}"
    )


def ratios(rounds: list[Any]) -> str:
    (rows,) = rounds
    compared = comparisons(rows)
    return f"{medians(compared)}\n{worst(compared)}"
