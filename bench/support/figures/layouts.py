"""Turns the JSON that a benchmark has printed in each round into a Markdown table."""

from __future__ import annotations

import re
from statistics import median
from typing import Any, NamedTuple

from support.forwarding.report import number


class NotMeasured(Exception):
    """A table lacks a valid figure. It is then not written, so that no table hides a failed measurement."""


def markdown(headings: list[str], rows: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(cells)} |\n" for cells in (headings, ["---"] * len(headings), *rows))


def cell(values: list[float]) -> str:
    """The median, and the range if there are several rounds."""
    if len(values) == 1:
        return number(values[0])
    return f"{number(median(values))} ({number(min(values))}–{number(max(values))})"


class Grid(NamedTuple):
    """A table in which each cell is one value of the JSON."""

    path: str
    """The keys that lead to a value, separated by `|`. A number is a position in a list or in an object."""
    columns: dict[str, str]
    """The title for each key that stands for `{column}` in the path."""
    rows: dict[str, str]

    def __call__(self, rounds: list[Any]) -> str:
        rows = []
        for row, title in self.rows.items():
            cells = [cell([self._value(each, row, column) for each in rounds]) for column in self.columns]
            rows.append([title, *cells])
        return markdown(["", *self.columns.values()], rows)

    def _value(self, found: Any, row: str, column: str) -> float:
        path = self.path.format(row=row, column=column)
        try:
            for key in path.split("|"):
                found = _member(found, key)
        except LookupError:
            raise NotMeasured(f"it did not measure '{path}'") from None
        if found < 0:
            raise NotMeasured(f"its noise exceeds '{path}'")
        return found


def _member(whole: Any, key: str) -> Any:
    if not key.isdigit():
        return whole[key]
    members = list(whole.values()) if isinstance(whole, dict) else whole
    return members[int(key)]


FAULT_GROUPS = {
    "A database server or `ovn-northd` fails, or a host loses the databases": "leader|members|northd|the databases",
    "A host's disk is full, or the logs are rotated": "disk full|Logs rotated",
    "A gateway fails, restarts or is upgraded": "^Gateway.* (cut off|killed|stopped|restarted|upgraded)",
    "A host's daemon is killed, restarted or upgraded": "^Host.* (killed|restarted|upgraded)",
    "A host's daemon hangs": "^Host.* stopped",
    "A host changes from upstream's daemons back to pyovn's": "^Host swapped",
    "A host's tunnels are cut": "tunnels cut",
    "A gateway's uplink is cut": "uplink cut",
    "A gateway's uplink is on a wrong VLAN": "wrong VLAN",
    "A gateway is drained": "drained",
}
"""For each row of the soak's table, a pattern for the names of its faults."""


def outages(rounds: list[Any]) -> str:
    """The longest outages in both soaks, for each group of faults."""
    (soaks,) = rounds
    for name in soaks["ours"] | soaks["reference"]:
        if not any(re.search(pattern, name) for pattern in FAULT_GROUPS.values()):
            raise NotMeasured(f"the fault '{name}' is in none of the FAULT_GROUPS")
    columns = [(kind, soaks[daemons]) for kind in ("open", "new") for daemons in ("ours", "reference")]
    rows = []
    for title, pattern in FAULT_GROUPS.items():
        cells = [_longest_outage(faults, pattern, kind) for kind, faults in columns]
        if any(cells):
            rows.append([title, *cells])
    headings = ["Fault", "Open connections: pyovn", "Upstream", "New connections and DHCP: pyovn", "Upstream"]
    return markdown(headings, rows)


def _longest_outage(faults: dict[str, dict[str, float]], pattern: str, kind: str) -> str:
    """Empty if the soak has caused none of these faults."""
    seconds = [outage[kind] for name, outage in faults.items() if re.search(pattern, name)]
    return f"{max(seconds):.1f} s" if seconds else ""
