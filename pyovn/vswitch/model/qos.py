"""QoS: queues of a device (`Port.qos`) and ingress policing (`Interface.ingress_policing_…`)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from types import MappingProxyType
from typing import NamedTuple

from pyovn.core.number import whole_number
from pyovn.openflow.message import Band, MeterFlag
from pyovn.ovsdb.store import Store
from pyovn.schemas import vswitch as db
from pyovn.schemas.vswitch_settings import QoSConfig, QueueConfig
from pyovn.vswitch.model.meters import MeterState, make

HTB = "linux-htb"
NOOP = "linux-noop"
TYPES = (HTB, NOOP)
"""The supported values of `QoS.type`."""
MAX_QUEUES = 0xF000

_DEFAULT_BURST_KBIT = 8000
_DEFAULT_BURST_KPKTS = 16


class Queue(NamedTuple):
    """A queue's settings, with rates in bit/s and the burst in bits. 0 means not set."""

    min_rate: int = 0
    max_rate: int = 0
    burst: int = 0
    priority: int = 0


class Qos(NamedTuple):
    """The QoS of a device."""

    kind: str = HTB
    max_rate: int = 0
    """The maximum rate of all queues together, in bit/s; 0: unlimited."""
    queues: tuple[tuple[int, Queue], ...] = ((0, Queue()),)
    """The queues with their numbers. Queue 0 always exists, and is the default."""


class Policing(NamedTuple):
    """The ingress policing settings. A rate of 0 is unlimited, and a burst of 0 selects the default."""

    kbits: int = 0
    kbits_burst: int = 0
    kpackets: int = 0
    kpackets_burst: int = 0


class Service(NamedTuple):
    """QoS and policing of one interface."""

    qos: Qos | None = None
    marks: Mapping[int, int] = MappingProxyType({})
    """The DSCP value for IP packets by queue."""
    policing: Policing = Policing()


def wanted_service(store: Store, port: db.Port, interface: db.Interface) -> Service:
    """Read an interface's QoS and policing settings from the database. A bond's queues apply to each of its devices."""
    policing = Policing(
        interface.ingress_policing_rate,
        interface.ingress_policing_burst,
        interface.ingress_policing_kpkts_rate,
        interface.ingress_policing_kpkts_burst,
    )
    row = store.rows(db.QoS).get(port.qos) if port.qos is not None else None
    if row is None or not row.type:
        return Service(policing=policing)
    rows = {number: store.rows(db.Queue)[uuid] for number, uuid in row.queues.items() if uuid in store.rows(db.Queue)}
    queues = {0: Queue()} | {
        number: _queue(queue.other_config) for number, queue in rows.items() if number < MAX_QUEUES
    }
    marks = {number: queue.dscp for number, queue in rows.items() if queue.dscp is not None}
    qos = Qos(row.type, QoSConfig.max_rate(row.other_config), tuple(sorted(queues.items())))
    return Service(qos, marks, policing)


def _queue(config: Mapping[str, str]) -> Queue:
    return Queue(
        *(
            whole_number(config.get(key, ""))
            for key in (QueueConfig.min_rate, QueueConfig.max_rate, QueueConfig.burst, QueueConfig.priority)
        )
    )


def police(policing: Policing, now: float) -> tuple[MeterState, ...]:
    """The meters for ingress policing."""
    return tuple(_meters(policing, now))


def _meters(policing: Policing, now: float) -> Iterator[MeterState]:
    if policing.kbits:
        band = _band(policing.kbits, policing.kbits_burst or _DEFAULT_BURST_KBIT)
        yield make(0, MeterFlag.KBPS | MeterFlag.BURST, (band,), now)
    if policing.kpackets:
        band = _band(policing.kpackets * 1000, (policing.kpackets_burst or _DEFAULT_BURST_KPKTS) * 1000)
        yield make(0, MeterFlag.PKTPS | MeterFlag.BURST, (band,), now)


def _band(rate: int, burst: int) -> Band:
    """The database's numbers have 64 bits, but the datapaths expect those of a meter, which have 32."""
    return Band(min(rate, 0xFFFFFFFF), min(burst, 0xFFFFFFFF))
