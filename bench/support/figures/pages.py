"""Puts measured tables into the manual, and repeats three of its figures in the README.

A table's place in a page is between `<!--table:NAME-->` and `<!--end-->`.
"""

from __future__ import annotations

import re

from pyovn import __version__
from support.figures.layouts import markdown

METHOD = re.compile(r"(?<=it was measured on a machine with ).*")
"""The conditions of all tables whose captions name none."""

IN_README = (
    ("Throughput of one TCP stream on one host, on eBPF (Gbit/s)", "one-host", "Linux routing"),
    ("CPU time for a cache miss in a burst of packets (µs)", "slow-path", "Open vSwitch"),
    ("Time to compile 1,000 tenants (s)", "cloud", "OVN"),
)
"""The title, table and peer of each figure. The README shows the first two medians of that table's first row."""


def _place(name: str) -> re.Pattern[str]:
    return re.compile(rf"(?<=<!--table:{name}-->\n).*?(?=<!--end-->)", re.DOTALL)


def with_table(page: str, name: str, text: str) -> str:
    changed, count = _place(name).subn(lambda _: f"\n{text}\n", page)
    assert count == 1, f"the page must have exactly one place for the table {name}"
    return changed


def caption(command: str, rounds: int) -> str:
    runs = "one run" if rounds == 1 else f"{rounds} runs"
    return f"Version {__version__}, {runs} of `{command}`."


def with_conditions(page: str, conditions: str) -> str:
    """Make `conditions` those of the page's method. Each table that has other ones then names them in its caption."""
    before = METHOD.search(page)[0]
    page = re.sub(r"^(Version .*`)\.$", lambda found: f"{found[1]}, with {before}", page, flags=re.MULTILINE)
    page = page.replace(f"`, with {conditions}\n", "`.\n")
    return METHOD.sub(lambda _: conditions, page)


def readme_table(page: str) -> str:
    rows = []
    for title, name, peer in IN_README:
        _headings, _rule, first_row, *_ = _place(name).search(page)[0].strip().splitlines()
        ours, theirs = (cell.split()[0] for cell in first_row.split("|")[2:4])
        rows.append([title, ours, f"{peer}: {theirs}"])
    return markdown(["", "pyovn", "Compared with"], rows)
