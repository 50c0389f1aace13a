"""Messages that query the statistics of a switch's IPFIX exporters.

An exporter receives the packets of `sample` actions.
"""

from __future__ import annotations

from pyovn.core.value import Value
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.text.message_text import format_counters
from pyovn.openflow.wire.layout import WireLayout, entries, nested

_NAMES = (
    "flows",
    "current flows",
    "sampled pkts",
    "ipv4 ok",
    "ipv6 ok",
    "pkts errs",
    "ipv4 errs",
    "ipv6 errs",
    "tx pkts",
    "tx errs",
)


class IpfixStats(Value, frozen=True):
    """The counters of an IPFIX exporter, in the order of `_NAMES`."""

    counters: tuple[int, ...]
    collector_set_id: int = 0


class IpfixBridgeRequest(Message, frozen=True):
    """A request for the statistics of the bridge's exporter."""


class IpfixBridgeReply(Message, frozen=True):
    exporter: IpfixStats


class IpfixFlowRequest(Message, frozen=True):
    """A request for the statistics of collector sets."""


class IpfixFlowReply(Message, frozen=True):
    """The statistics of each collector set's exporter."""

    exporters: tuple[IpfixStats, ...] = ()
    more: bool = False


def _lines(title: str, stats: IpfixStats) -> str:
    good = {name: count for name, count in zip(_NAMES, stats.counters) if not name.endswith("errs")}
    bad = {name: count for name, count in zip(_NAMES, stats.counters) if name not in good}
    return f"\n  {title}: {format_counters(**good)}\n    {'':{len(title)}}{format_counters(**bad)}"


_STATS = WireLayout(IpfixStats, "counters:10Q collector_set_id:I 4x")
declare(IpfixBridgeRequest, None, WireForm("NXST_IPFIX_BRIDGE request", "1.0+", 3))
declare(
    IpfixBridgeReply,
    lambda m, how: _lines("bridge ipfix", m.exporter),
    WireForm("NXST_IPFIX_BRIDGE reply", "1.0+", 3, nested("exporter", _STATS)),
)
declare(IpfixFlowRequest, None, WireForm("NXST_IPFIX_FLOW request", "1.0+", 4))
declare(
    IpfixFlowReply,
    lambda m, how: (
        f" {len(m.exporters)} ids" + "".join(_lines(f"id {stats.collector_set_id:3}", stats) for stats in m.exporters)
    ),
    WireForm("NXST_IPFIX_FLOW reply", "1.0+", 4, entries("exporters", _STATS)),
)
