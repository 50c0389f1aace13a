"""The table: medians with their ranges, and how they stand beside the fastest peer and beside what is wanted."""

from __future__ import annotations

import statistics
from collections.abc import Iterator
from dataclasses import dataclass

OURS = ("ebpf", "vxlan", "python")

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
    "tcp-limited": Row("TCP with a rate limit above the rate, Gbit/s"),
    "udp-limited": Row("64-byte UDP with that limit, 1000/s"),
    "tcp-logged": Row("TCP with a logged ACL, Gbit/s"),
    "udp-logged": Row("64-byte UDP with that ACL, 1000/s"),
    "ping": Row("ping, median, µs", less_is_better=True),
    "ping99": Row("ping, 99th percentile, µs", less_is_better=True),
    "connect": Row("new TCP connections a second"),
    "connect-balanced": Row("the same to a load balancer"),
    "connect-snat": Row("the same through SNAT"),
    "connect-beside": Row("the same to a load balancer, beside another machine's stream"),
    "query": Row("UDP queries a second, each from a new port"),
    "query-balanced": Row("the same to a load balancer"),
    "query-snat": Row("the same through SNAT"),
    "query-beside": Row("the same to a load balancer, beside another machine's stream"),
    "fragments": Row("UDP queries of 3,000 bytes a second"),
    "failed": Row("connections and queries that failed in a measurement", comparable=False),
    "observed-tcp": Row("left of TCP while `pyovn observe` runs, %", comparable=False),
    "observed-connect": Row("left of new TCP connections meanwhile, %", comparable=False),
    "flood": Row("left of TCP beside 3,000 new connections a second, %", comparable=False),
    "flood-memory": Row("memory that the switch takes for them, MB", comparable=False),
    "scan": Row("left of TCP beside a scan of a network's ports, %", comparable=False),
    "scan-memory": Row("memory that the switch takes for it, MB", comparable=False),
    "full": Row("new TCP connections a second, beside a flood that keeps the table full"),
    "restart": Row("lost at 10,000/s while the switch is killed and started", comparable=False),
    "million": Row("left of the queries with a million connections, %", comparable=False),
    "million-memory": Row("bytes of all maps for each of them", comparable=False),
    "million-daemon": Row("the daemon's share of a core meanwhile, %", comparable=False),
}


@dataclass(frozen=True)
class Target:
    """What is wanted of one of ours: so many times what another does, or a value."""

    min_value: float | None = None
    max_value: float | None = None
    beside: str | None = None

    def judge(self, value: float, others: dict[str, float]) -> str | None:
        """How far it is, or None if that other was not measured."""
        sign, wanted = ("≥", self.min_value) if self.min_value is not None else ("≤", self.max_value)
        if self.beside is None:
            reached, said = value, f"wanted {sign} {wanted:g}"
        elif others.get(self.beside):
            reached = value / others[self.beside]
            said = f"{reached:.2g} × {self.beside}, wanted {sign} {wanted:g}"
        else:
            return None
        good = reached >= self.min_value if self.min_value is not None else reached <= (self.max_value or 0)
        return f"{said}: {'yes' if good else 'no'}"


PYTHON = dict.fromkeys(("tcp", "tcp4"), Target(min_value=1, beside="ovs")) | {"udp": Target(min_value=0.5, beside="ovs")}
EBPF = {
    **{row: Target(min_value=0.9, beside="kernel") for row in ROWS if row.startswith(("tcp", "udp", "connect", "query"))},
    "fragments": Target(min_value=0.25, beside="kernel"),
    "ping": Target(max_value=1.2, beside="kernel"),
    **dict.fromkeys(("observed-tcp", "observed-connect"), Target(min_value=95)),
    "restart": Target(max_value=0),
    "million": Target(min_value=80),
    "million-memory": Target(max_value=300),
    "million-daemon": Target(max_value=2),
}


def medians(found: dict[str, list[float]]) -> dict[str, float]:
    """By the peer's name."""
    return {peer: statistics.median(values) for peer, values in found.items() if values}


def standing(row: str, peer: str, values: dict[str, float]) -> str:
    """One of ours beside the fastest of the others, and beside its target."""
    others = {name: value for name, value in values.items() if name not in OURS}
    said = []
    if ROWS[row].comparable and others and peer in values:
        fastest = (min if ROWS[row].less_is_better else max)(others, key=others.__getitem__)
        said.append(f"{values[peer] / others[fastest]:.2g} × {fastest}")
    target = (PYTHON if peer == "python" else EBPF).get(row)
    if target and peer in values and (judged := target.judge(values[peer], others)):
        said = [judged] if said and judged.startswith(said[0]) else [*said, judged]
    return "; ".join(said)


def cell(values: list[float] | None) -> str:
    """The median and the range."""
    return f"{number(statistics.median(values))} ({number(min(values))} to {number(max(values))})" if values else ""


def number(value: float) -> str:
    """Three digits that count."""
    return f"{value:,.0f}" if abs(value) >= 100 or value == int(value) else f"{value:.3g}"


def table(measured: Measured, hosts: int, titles: dict[str, str]) -> Iterator[str]:
    """Lines of Markdown, one for each figure."""
    ours = [name for name in titles if name in OURS]
    heads = ["on one host" if hosts == 1 else "between two hosts", *titles.values(), *(f"{titles[name]}, beside others" for name in ours)]
    lines = [heads, ["---"] * len(heads)]
    for row in ROWS:
        if row in measured:
            values = medians(measured[row])
            stands = [standing(row, name, values) for name in ours]
            lines.append([ROWS[row].title, *(cell(measured[row].get(name)) for name in titles), *stands])
    widths = [max(map(len, column)) for column in zip(*lines)]
    for line in lines:
        yield "| " + " | ".join(text.ljust(width, "-" if text == "---" else " ") for text, width in zip(line, widths)) + " |"
