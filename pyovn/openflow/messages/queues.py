"""The queues of ports: their rates and statistics."""

from __future__ import annotations

from itertools import groupby

from pyovn.core.value import Value, replace
from pyovn.openflow import ports
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.ports import format_port
from pyovn.openflow.text.message_text import format_counters, format_duration
from pyovn.openflow.wire.layout import ONES32, Derived, PropertyList, WireLayout, entries, implied

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.wire.layout import CodedPart, Conversion, Members

ALL_QUEUES = 0xFFFFFFFF
_NO_RATE = 0xFFFF
_ALL_FOR_ANY: Conversion = (
    lambda port: ports.NONE if port == ports.ALL else port,
    lambda port: ports.ALL if port == ports.NONE else port,
)


class QueueSelection(Message, frozen=True):
    """The filter that selects the queues for a request. The defaults select all queues of all ports."""

    port: int = ports.NONE
    queue_id: int = ALL_QUEUES


class QueueStatsRequest(QueueSelection, frozen=True):
    """A request for the transmit counters of the selected queues."""


class QueueStats(Value, frozen=True):
    """The transmit counters of a queue; all ones if unknown."""

    port: int
    queue_id: int
    bytes: int = 0
    packets: int = 0
    errors: int = 0
    duration_s: int = ONES32
    duration_ns: int = ONES32


class QueueStatsReply(Message, frozen=True):
    queues: tuple[QueueStats, ...] = ()
    more: bool = False


class QueueConfigRequest(QueueSelection, frozen=True):
    """A request for the rates of queues. Before OpenFlow 1.4, it covers all queues of a port."""


class QueueConfig(Value, frozen=True):
    """A queue with its rates, in thousandths of the port's speed."""

    port: int
    queue_id: int
    min_rate: int = _NO_RATE
    max_rate: int = _NO_RATE


class QueueConfigReply(Message, frozen=True):
    """The rates of queues. Before OpenFlow 1.4, the reply repeats the request's `port`."""

    queues: tuple[QueueConfig, ...] = ()
    port: int = ports.NONE
    more: bool = False


def _id(queue_id: int) -> str:
    return "ALL" if queue_id == ALL_QUEUES else str(queue_id)


def _request(m: QueueSelection, how: Printing) -> str:
    return f" port={format_port(m.port, how.names)} queue={_id(m.queue_id)}"


def _stats(m: QueueStatsReply, how: Printing) -> str:
    text = f" {len(m.queues)} queues\n"
    if not how.verbosity:
        return text
    for s in m.queues:
        counters = format_counters(bytes=s.bytes, pkts=s.packets, errors=s.errors)
        duration = "?" if s.duration_s == ONES32 else format_duration(s.duration_s, s.duration_ns)
        text += f"  port {format_port(s.port, how.names)} queue {_id(s.queue_id)}: {counters}, duration={duration}\n"
    return text


def _rate(name: str, rate: int) -> str:
    if rate == _NO_RATE:
        return ""
    if rate > 1000:
        return f" {name}:(disabled)"
    return f" {name}:{rate / 10:.1f}%"


def _config(m: QueueConfigReply, how: Printing) -> str:
    text = " "
    for port, queues in groupby(sorted(m.queues, key=lambda q: (q.port, q.queue_id)), lambda q: q.port):
        text += f"port={format_port(port, how.names)}\n"
        text += "".join(
            f"queue {q.queue_id}:{_rate('min_rate', q.min_rate)}{_rate('max_rate', q.max_rate)}\n" for q in queues
        )
    return text


def _spread_port(members: Members, version: int) -> None:
    members["queues"] = tuple(replace(queue, port=members["port"]) for queue in members["queues"])


def _queues(head: str, rate: str, **conversions: Conversion) -> CodedPart:
    rates = PropertyList(
        {1: rate.format("min_rate"), 2: rate.format("max_rate")}, {"min_rate": _NO_RATE, "max_rate": _NO_RATE}
    )
    return entries("queues", WireLayout(QueueConfig, implied(port=ports.NONE), head, rates, **conversions))


declare(
    QueueStatsRequest,
    _request,
    WireForm("OFPST_QUEUE request", "1.0", 5, "port:H 2x queue_id:I", port=_ALL_FOR_ANY),
    WireForm("OFPST_QUEUE request", "1.1+", 5, "port:port queue_id:I"),
)
_COUNTS = "queue_id:I bytes:Q packets:Q errors:Q"
_STATS = {
    "1.0": f"port:H 2x {_COUNTS}",
    "1.1-1.2": f"port:port {_COUNTS}",
    "1.3": f"port:port {_COUNTS} duration_s:I duration_ns:I",
    "1.4+": f"length:H 6x port:port {_COUNTS} duration_s:I duration_ns:I",
}
declare(
    QueueStatsReply,
    _stats,
    *(
        WireForm("OFPST_QUEUE reply", versions, 5, entries("queues", WireLayout(QueueStats, text)))
        for versions, text in _STATS.items()
    ),
)
declare(
    QueueConfigRequest,
    lambda m, how: _request(m, how).removesuffix(" queue=ALL"),
    WireForm("OFPT_QUEUE_GET_CONFIG_REQUEST", "1.0", 20, "port:H 2x"),
    WireForm("OFPT_QUEUE_GET_CONFIG_REQUEST", "1.1-1.3", 22, "port:port 4x"),
    WireForm("OFPST_QUEUE_DESC request", "1.4+", 15, "port:port queue_id:I"),
)
_QUEUES10 = (_queues("queue_id:I length:H 2x", "4x {}:H 6x"), Derived(_spread_port))
_QUEUES12 = (_queues("queue_id:I port:I length:H 6x", "4x {}:H 6x", port=(int, ports.to_wide)), Derived(_spread_port))
declare(
    QueueConfigReply,
    _config,
    WireForm("OFPT_QUEUE_GET_CONFIG_REPLY", "1.0", 21, "port:H 6x", *_QUEUES10),
    WireForm("OFPT_QUEUE_GET_CONFIG_REPLY", "1.1", 23, "port:port 4x", *_QUEUES10),
    WireForm("OFPT_QUEUE_GET_CONFIG_REPLY", "1.2-1.3", 23, "port:port 4x", *_QUEUES12),
    WireForm("OFPST_QUEUE_DESC reply", "1.4+", 15, _queues("port:port queue_id:I length:H 6x", "{}:H 2x")),
)
