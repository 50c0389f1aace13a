"""The table: medians, and how they stand beside the fastest peer and beside what is wanted."""

from __future__ import annotations

import statistics
from collections.abc import Iterator
from dataclasses import dataclass

OURS = ("ebpf", "python")

Measured = dict[str, dict[str, list[float]]]
"""What each round found, by the row's name and the peer's."""


@dataclass(frozen=True)
class Row:
    """A line of the table."""

    title: str
    less_is_better: bool = False
    comparable: bool = True
    """Whether a ratio says anything."""


ROWS = {
    "tcp": Row("TCP, one stream, Gbit/s"),
    "tcp4": Row("TCP, four streams, Gbit/s"),
    "cpu": Row("processor seconds a Gbit", less_is_better=True),
    "udp": Row("64-byte UDP received, 1000/s"),
    "switch": Row("the switch's processor time for each of them, µs", less_is_better=True),
    "ping": Row("ping, median, µs", less_is_better=True),
    "ping99": Row("ping, 99th percentile, µs", less_is_better=True),
    "connect": Row("new TCP connections a second"),
    "connect-beside": Row("the same beside another machine's stream"),
    "flood": Row("left of TCP beside 3,000 new connections a second, %", comparable=False),
    "flood-memory": Row("memory that the switch takes for them, MB", comparable=False),
    "scan": Row("left of TCP beside a scan of a network's ports, %", comparable=False),
    "scan-memory": Row("memory that the switch takes for it, MB", comparable=False),
    "restart": Row("lost at 10,000/s while the switch is killed and started", comparable=False),
}


@dataclass(frozen=True)
class Target:
    """What is wanted of one of ours: so many times what another does, or a value."""

    least: float | None = None
    most: float | None = None
    beside: str | None = None

    def judge(self, value: float, others: dict[str, float]) -> str | None:
        """How far it is, or None if that other was not measured."""
        sign, wanted = ("≥", self.least) if self.least is not None else ("≤", self.most)
        if self.beside is None:
            reached, said = value, f"wanted {sign} {wanted:g}"
        elif others.get(self.beside):
            reached = value / others[self.beside]
            said = f"{reached:.2g} × {self.beside}, wanted {sign} {wanted:g}"
        else:
            return None
        good = reached >= self.least if self.least is not None else reached <= (self.most or 0)
        return f"{said}: {'yes' if good else 'no'}"


EVERYWHERE = {
    "connect": Target(least=1, beside="ovs"),
    "restart": Target(most=0),
}
PYTHON = EVERYWHERE | {"tcp": Target(least=1, beside="ovs"), "tcp4": Target(least=1, beside="ovs"), "udp": Target(least=0.5, beside="ovs")}


def like(peer: str, least: float, slowest_ping: float) -> dict[str, Target]:
    """What is wanted of the kernel's path."""
    rates = dict.fromkeys(("tcp", "tcp4", "udp"), Target(least=least, beside=peer))
    return EVERYWHERE | rates | {"ping": Target(most=slowest_ping, beside=peer)}


TARGETS = {
    (1, "ebpf"): like("kernel", 0.9, 1.2),
    (2, "ebpf"): like("ovs", 3, 1),
    (1, "python"): PYTHON,
    (2, "python"): PYTHON,
}


def medians(found: dict[str, list[float]]) -> dict[str, float]:
    """By the peer's name."""
    return {peer: statistics.median(values) for peer, values in found.items() if values}


def standing(row: str, peer: str, hosts: int, values: dict[str, float]) -> str:
    """One of ours beside the fastest of the others, and beside its target."""
    others = {name: value for name, value in values.items() if name not in OURS}
    said = []
    if ROWS[row].comparable and others and peer in values:
        fastest = (min if ROWS[row].less_is_better else max)(others, key=others.__getitem__)
        said.append(f"{values[peer] / others[fastest]:.2g} × {fastest}")
    target = TARGETS[hosts, peer].get(row)
    if target and peer in values and (judged := target.judge(values[peer], others)):
        said = [judged] if said and judged.startswith(said[0]) else [*said, judged]
    return "; ".join(said)


def number(value: float | None) -> str:
    """Three digits that count."""
    if value is None:
        return ""
    return f"{value:,.0f}" if abs(value) >= 100 or value == int(value) else f"{value:.3g}"


def table(measured: Measured, hosts: int, titles: dict[str, str]) -> Iterator[str]:
    """Lines of Markdown, one for each figure."""
    ours = [name for name in titles if name in OURS]
    heads = ["on one host" if hosts == 1 else "between two hosts", *titles.values(), *(f"{titles[name]}, beside others" for name in ours)]
    lines = [heads, ["---"] * len(heads)]
    for row in ROWS:
        if row in measured:
            values = medians(measured[row])
            stands = [standing(row, name, hosts, values) for name in ours]
            lines.append([ROWS[row].title, *(number(values.get(name)) for name in titles), *stands])
    widths = [max(map(len, column)) for column in zip(*lines)]
    for line in lines:
        yield "| " + " | ".join(cell.ljust(width, "-" if cell == "---" else " ") for cell, width in zip(line, widths)) + " |"
