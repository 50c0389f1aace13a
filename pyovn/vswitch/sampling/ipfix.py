"""An IPFIX exporter (RFC 7011) with a cache of flow records. Information elements have IANA's numbers and names."""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ICMP, ICMPV6, SCTP, TCP, UDP, PacketFields, dissect, empty_flow
from pyovn.vswitch.datapath.actions import FlowSample
from pyovn.vswitch.effects import Export

VERSION = 10
TEMPLATE_SET = 2
FIRST_TEMPLATE = 256
WHOLE_BRIDGE = -1
"""Stands for `Bridge.ipfix` among the ids of collector sets."""
ACTIVE_TIMEOUT, FORCED_END, LACK_OF_RESOURCES = 2, 4, 5
"""Values of flowEndReason."""
MAX_DOMAINS = 1 << 16
"""The maximum number of observation domains. It is needed because flows can take the domain id from any field. Beyond
it, all sequence numbers restart.
"""

type Element = tuple[int, int]
"""An information element's number and length."""
_COUNTERS = (158, 4), (159, 4), (2, 8), (352, 8), (136, 1)
"""flowStartDeltaMicroseconds, flowEndDeltaMicroseconds, packetDeltaCount, layer2OctetDeltaCount, flowEndReason."""
_OCTET_DELTA_COUNT = 1, 8
_HEADER = struct.Struct(">HHIII")
_SET = struct.Struct(">HH")


class BridgeSampling(NamedTuple):
    """The columns of `IPFIX` that apply only to `Bridge.ipfix`."""

    rate: int = 400
    domain: int = 0
    point: int = 0
    of_input: bool = True
    of_output: bool = True


class Settings(NamedTuple):
    """A row of `IPFIX`; a target is (address, port)."""

    targets: tuple[tuple[str, int], ...]
    active_timeout_s: int = 0
    max_flows: int = 0
    template_interval_s: int = 600
    of_bridge: BridgeSampling = BridgeSampling()


class Key(NamedTuple):
    """The fields that identify a flow record."""

    domain: int
    elements: tuple[Element, ...]
    values: bytes


@dataclass(slots=True)
class Record:
    """The counters of one flow record, scaled up by the sampling probability."""

    first: float
    last: float
    packets: float = 0
    frame_bytes: float = 0
    ip_bytes: float = 0


@dataclass(slots=True)
class Domain:
    """An observation domain, which has sequence numbers and templates of its own."""

    sequence: int = 0
    templates_at: dict[int, float] = field(default_factory=dict)
    """When each template must be sent again."""


class Exporter:
    """The IPFIX exporter of a collector set or a bridge.

    `read_epoch_s` returns the time of day when the event loop's clock was 0.
    """

    def __init__(self, settings: Settings, read_epoch_s: Callable[[], float]) -> None:
        self.settings = settings
        self._read_epoch_s = read_epoch_s
        self.records: dict[Key, Record] = {}
        """The cached flow records, oldest first."""
        self.flows = self.messages = 0
        self.sampled = {0: 0, ETH_IPV4: 0, ETH_IPV6: 0}
        """The number of sampled packets by Ethernet type. The key 0 counts non-IP packets."""
        self._templates: dict[tuple[Element, ...], int] = {}
        self._domains: dict[int, Domain] = {}

    def count(self, sample: FlowSample, probability: float, frame: bytes, now: float) -> list[Export]:
        """Count a sampled frame. Returns the datagrams to send now."""
        flow = empty_flow()
        layers = dissect(frame, flow)
        fields = [*_fields(sample, flow)]
        key = Key(
            sample.domain,
            tuple(element for element, _ in fields),
            b"".join(value.to_bytes(size, "big") for (_, size), value in fields),
        )
        if key not in self.records:
            self.records[key] = Record(now, now)
            self.flows += 1
        record = self.records[key]
        kind = flow[slot.ETH_TYPE] if flow[slot.ETH_TYPE] in self.sampled else 0
        record.last = now
        record.packets += 1 / probability
        record.frame_bytes += len(frame) / probability
        record.ip_bytes += (layers.end - layers.l3) / probability if kind else 0
        self.sampled[kind] += 1
        return self.expire(now)

    def due(self) -> float:
        """When the oldest record has to be sent."""
        return next(iter(self.records.values())).first + self.settings.active_timeout_s if self.records else NEVER

    def expire(self, now: float, *, is_final: bool = False) -> list[Export]:
        """Export the records that have timed out or exceed `max_flows`; with `is_final`, export all.

        Returns the datagrams to send.
        """
        sent: list[Export] = []
        while self.records and (is_final or self.due() <= now or len(self.records) > self.settings.max_flows):
            if is_final:
                reason = FORCED_END
            elif self.due() <= now:
                reason = ACTIVE_TIMEOUT
            else:
                reason = LACK_OF_RESOURCES
            key = next(iter(self.records))
            message = self._message(key, self.records.pop(key), reason, now)
            sent += (Export(address, port, message) for address, port in self.settings.targets)
        self.messages += len(sent)
        return sent

    def _message(self, key: Key, record: Record, reason: int, now: float) -> bytes:
        if key.domain not in self._domains and len(self._domains) >= MAX_DOMAINS:
            self._domains.clear()
        domain = self._domains.setdefault(key.domain, Domain())
        epoch_s = self._read_epoch_s()
        export_time = int(epoch_s + now) + 1
        ages = (min(int((export_time - epoch_s - at) * 1e6), 0xFFFFFFFF) for at in (record.first, record.last))
        counters = dict(zip(_COUNTERS, (*ages, round(record.packets), round(record.frame_bytes), reason)))
        if record.ip_bytes:
            counters[_OCTET_DELTA_COUNT] = round(record.ip_bytes)
        elements = (*key.elements, *counters)
        number = self._templates.setdefault(elements, FIRST_TEMPLATE + len(self._templates))
        sets = b""
        if domain.templates_at.get(number, now) <= now:
            domain.templates_at[number] = now + self.settings.template_interval_s
            sets = _set(TEMPLATE_SET, b"".join(_SET.pack(*pair) for pair in ((number, len(elements)), *elements)))
        sets += _set(
            number, key.values + b"".join(value.to_bytes(size, "big") for (_, size), value in counters.items())
        )
        header = _HEADER.pack(
            VERSION, _HEADER.size + len(sets), export_time & 0xFFFFFFFF, domain.sequence & 0xFFFFFFFF, key.domain
        )
        domain.sequence += 1
        return header + sets


def _set(number: int, body: bytes) -> bytes:
    return _SET.pack(number, _SET.size + len(body)) + body


def _fields(sample: FlowSample, flow: PacketFields) -> Iterator[tuple[Element, int]]:
    tag = flow[slot.VLAN_TCI]
    yield (138, 4), sample.point  # observationPointId
    yield (61, 1), sample.is_egress  # flowDirection
    yield (10, 4), 0 if sample.in_port is None else sample.in_port.ifindex  # ingressInterface
    if sample.out_port is not None:
        yield (14, 4), sample.out_port.ifindex  # egressInterface
    yield (56, 6), flow[slot.ETH_SRC]  # sourceMacAddress
    yield (80, 6), flow[slot.ETH_DST]  # destinationMacAddress
    yield (256, 2), flow[slot.ETH_TYPE]  # ethernetType
    yield (240, 1), 18 if tag else 14  # ethernetHeaderLength
    if tag:
        yield (58, 2), tag & 0xFFF  # vlanId
        yield (244, 1), tag >> 13  # dot1qPriority
    if flow[slot.ETH_TYPE] in (ETH_IPV4, ETH_IPV6):
        yield from _ip_fields(flow, is_ipv4=flow[slot.ETH_TYPE] == ETH_IPV4)


def _ip_fields(flow: PacketFields, *, is_ipv4: bool) -> Iterator[tuple[Element, int]]:
    protocol = flow[slot.NW_PROTO]
    yield (60, 1), 4 if is_ipv4 else 6  # ipVersion
    yield (192, 1), flow[slot.NW_TTL]  # ipTTL
    yield (4, 1), protocol  # protocolIdentifier
    yield (5, 1), flow[slot.NW_TOS]  # ipClassOfService
    if is_ipv4:
        yield (8, 4), flow[slot.NW_SRC]  # sourceIPv4Address
        yield (12, 4), flow[slot.NW_DST]  # destinationIPv4Address
    else:
        yield (27, 16), flow[slot.IPV6_SRC]  # sourceIPv6Address
        yield (28, 16), flow[slot.IPV6_DST]  # destinationIPv6Address
        yield (31, 4), flow[slot.IPV6_LABEL]  # flowLabelIPv6
    if protocol in (TCP, UDP, SCTP):
        yield (7, 2), flow[slot.TP_SRC]  # sourceTransportPort
        yield (11, 2), flow[slot.TP_DST]  # destinationTransportPort
    elif protocol == (ICMP if is_ipv4 else ICMPV6):
        yield (176 if is_ipv4 else 178, 1), flow[slot.TP_SRC]  # icmpTypeIPv4, icmpTypeIPv6
        yield (177 if is_ipv4 else 179, 1), flow[slot.TP_DST]  # icmpCodeIPv4, icmpCodeIPv6
