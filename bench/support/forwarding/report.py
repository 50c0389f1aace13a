"""The result table: medians and ranges, compared with the fastest other implementation and with the targets."""

from __future__ import annotations

import statistics
from collections.abc import Iterator
from dataclasses import dataclass

OURS = ("ebpf", "vxlan", "python")
BASELINE = "baseline-"
"""The prefix for one of `OURS` when it runs another version's ovs-vswitchd."""

Measured = dict[str, dict[str, list[float]]]
"""The value of each round, by row name and implementation name."""


@dataclass(frozen=True)
class Row:
    """A row of the result table."""

    title: str
    less_is_better: bool = False
    comparable: bool = True
    """Whether a ratio to another implementation is meaningful."""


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
    """A bound on one of pyovn's figures: absolute, or relative to the implementation named by `beside`."""

    min_value: float | None = None
    max_value: float | None = None
    beside: str | None = None

    def judge(self, value: float, others: dict[str, float]) -> str | None:
        """Text that says whether the target is met, or None if the `beside` implementation was not measured."""
        sign, wanted = ("≥", self.min_value) if self.min_value is not None else ("≤", self.max_value)
        if self.beside is None:
            reached = value
            text = f"wanted {sign} {wanted:g}"
        elif others.get(self.beside):
            reached = value / others[self.beside]
            text = f"{reached:.2g} × {self.beside}, wanted {sign} {wanted:g}"
        else:
            return None
        good = reached >= self.min_value if self.min_value is not None else reached <= (self.max_value or 0)
        return f"{text}: {'yes' if good else 'no'}"


PYTHON = dict.fromkeys(("tcp", "tcp4"), Target(min_value=1, beside="ovs")) | {
    "udp": Target(min_value=0.5, beside="ovs")
}
EBPF = {
    **{
        row: Target(min_value=0.9, beside="kernel")
        for row in ROWS
        if row.startswith(("tcp", "udp", "connect", "query"))
    },
    "fragments": Target(min_value=0.25, beside="kernel"),
    "ping": Target(max_value=1.2, beside="kernel"),
    **dict.fromkeys(("observed-tcp", "observed-connect"), Target(min_value=95)),
    "restart": Target(max_value=0),
    "million": Target(min_value=80),
    "million-memory": Target(max_value=300),
    "million-daemon": Target(max_value=2),
}


def medians(found: dict[str, list[float]]) -> dict[str, float]:
    """The median of each implementation that has values."""
    return {peer: statistics.median(values) for peer, values in found.items() if values}


def standing(row: str, peer: str, values: dict[str, float]) -> str:
    """Text that compares one of pyovn's figures with the fastest other implementation and with its target."""
    others = {name: value for name, value in values.items() if name.removeprefix(BASELINE) not in OURS}
    remarks = []
    if ROWS[row].comparable and others and peer in values:
        fastest = (min if ROWS[row].less_is_better else max)(others, key=others.__getitem__)
        remarks.append(f"{values[peer] / others[fastest]:.2g} × {fastest}")
    target = (PYTHON if peer == "python" else EBPF).get(row)
    if target and peer in values and (judged := target.judge(values[peer], others)):
        remarks = [judged] if remarks and judged.startswith(remarks[0]) else [*remarks, judged]
    return "; ".join(remarks)


def change(found: dict[str, list[float]], peer: str) -> str:
    """Text that compares one of pyovn's figures with its baseline: the median and the quartiles of the
    rounds' ratios.
    """
    ratios = [
        value / baseline for value, baseline in zip(found.get(peer, []), found.get(BASELINE + peer, [])) if baseline
    ]
    if len(ratios) < 2:
        return ""
    low, median, high = statistics.quantiles(ratios, method="inclusive")
    return f"{median:.2f} ({low:.2f} to {high:.2f}) × baseline"


def cell(values: list[float] | None) -> str:
    """The median and the range."""
    return f"{number(statistics.median(values))} ({number(min(values))} to {number(max(values))})" if values else ""


def number(value: float) -> str:
    """Format a value with three significant digits, or as a whole number from 100 up."""
    return f"{value:,.0f}" if abs(value) >= 100 or value == int(value) else f"{value:.3g}"


def table(measured: Measured, hosts: int, titles: dict[str, str]) -> Iterator[str]:
    """Lines of Markdown, one for each figure."""
    ours = [name for name in titles if name in OURS]
    heads = [
        "on one host" if hosts == 1 else "between two hosts",
        *titles.values(),
        *(f"{titles[name]}, beside others" for name in ours),
    ]
    lines = [heads, ["---"] * len(heads)]
    for row in ROWS:
        if row in measured:
            values = medians(measured[row])
            changes = {name: change(measured[row], name) if ROWS[row].comparable else "" for name in ours}
            comparisons = ["; ".join(filter(None, (changes[name], standing(row, name, values)))) for name in ours]
            lines.append([ROWS[row].title, *(cell(measured[row].get(name)) for name in titles), *comparisons])
    widths = [max(map(len, column)) for column in zip(*lines)]
    for line in lines:
        yield (
            "| "
            + " | ".join(text.ljust(width, "-" if text == "---" else " ") for text, width in zip(line, widths))
            + " |"
        )
