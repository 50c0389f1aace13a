"""Prints the results of the wide benchmark, the worst first."""

from __future__ import annotations

import statistics
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import pairwise

from support.wide import features

NOTICEABLE_MS = 10
"""A row that takes less is left out of the rankings, because nobody waits for it, and its ratio is mostly noise."""


@dataclass
class Row:
    """The CPU milliseconds of one process for one step of a case, by size."""

    case: str
    step: str
    process: str
    ours: dict[int, float] = field(default_factory=dict)
    upstream: dict[int, float] = field(default_factory=dict)

    @property
    def title(self) -> str:
        return f"{self.case}{': ' if self.step else ''}{self.step} ({self.process})"

    def ratio(self, size: int) -> float | None:
        return self.ours[size] / self.upstream[size] if size in self.ours and self.upstream.get(size) else None

    def worst_ratio(self) -> float:
        return max((self.ratio(size) or 0 for size, ms in self.ours.items() if ms >= NOTICEABLE_MS), default=0)

    def growth(self) -> float:
        """The most that one size costs more than the one before, where ten means in proportion."""
        sizes = sorted(self.ours)
        return max(
            (
                self.ours[large] / max(self.ours[small], 1) * 10 * small / large
                for small, large in pairwise(sizes)
                if self.ours[large] >= NOTICEABLE_MS
            ),
            default=0,
        )

    def figures(self) -> str:
        cells = []
        for size, ms in sorted(self.ours.items()):
            ratio = self.ratio(size)
            cells.append(f"{size}: {ms:.0f}" + ("" if ratio is None else f"/{self.upstream[size]:.0f} = {ratio:.1f}"))
        return "; ".join(cells)


def print_report(rows: list[Row], top: int) -> None:
    print("Each figure is SIZE: OURS/UPSTREAM = RATIO, in milliseconds of CPU time.")
    _print_ranking("The worst ratios", ((row.worst_ratio(), row) for row in rows), top)
    _print_ranking("The worst growth for ten times the size", ((row.growth(), row) for row in rows), top)
    print("\nMedian ratios")
    sizes = sorted({size for row in rows for size in row.ours})
    in_bulk = [row for row in rows if row.case.startswith(features.GROUP.name) and row.step == features.IN_BULK]
    parts = {f"features in bulk, {name}": [row for row in in_bulk if row.process == name] for name in features.DAEMONS}
    for row in rows:
        parts.setdefault(row.case.partition(":")[0], []).append(row)
    for title, part in parts.items():
        ratios = {size: [ratio for row in part if (ratio := row.ratio(size))] for size in sizes}
        if cells := [f"{size}: {statistics.median(some):.1f}" for size, some in ratios.items() if some]:
            print(f"  {title:36}{'; '.join(cells)}")


def _print_ranking(heading: str, scored: Iterable[tuple[float, Row]], top: int) -> None:
    ranked = sorted((pair for pair in scored if pair[0]), key=lambda pair: -pair[0])
    if ranked:
        print(f"\n{heading}")
    for score, row in ranked[:top]:
        print(f"{score:6.1f}  {row.title:82} {row.figures()}")
