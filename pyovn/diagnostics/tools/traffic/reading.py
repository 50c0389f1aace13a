"""Reads the counters of the flows that matter from the switch.

Most flows of a bridge count nothing of interest, so it is never dumped. The few tables of the ports are read whole, and
tell which datapaths are local. The counted logical flows of these datapaths are then requested by their cookies, for
which every switch has an index. That needs no table numbers, which change with each release of OVN.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple, Protocol

from pyovn.diagnostics.model.network.errors import CannotCheck
from pyovn.diagnostics.tools.traffic.attribution import Attribution, FlowOrigin
from pyovn.diagnostics.tools.traffic.ports import METADATA
from pyovn.diagnostics.tools.traffic.series import Amount, Count, Kind, Series, Subject, Vip, subject_of
from pyovn.logical.tables import Table
from pyovn.openflow.action import Actions, Ct, Group, Meter, Nat
from pyovn.openflow.large_groups import MANUFACTURER, MAX_COUNTED_BUCKETS, joined, safe_description_requests
from pyovn.openflow.match import Match
from pyovn.openflow.message import (
    DescRequest,
    FlowStats,
    FlowStatsRequest,
    GroupDesc,
    GroupDescRequest,
    GroupStats,
    GroupStatsRequest,
    Message,
    MeterStats,
    MeterStatsRequest,
    PortStats,
    PortStatsRequest,
)
from pyovn.openflow.messages.port_stats import POLICED
from pyovn.openflow.wire.layout import ONES64
from pyovn.packet import slot
from pyovn.packet.address_list import canonical_ip, join_port

_MULTICAST_BIT = 1 << 40
_UNICAST = Match.of({"eth_dst": (0, _MULTICAST_BIT)})
_PORT_SECURITY = (Table.CHECK_IN_PORT_SECURITY, Table.CHECK_IN_PORT_SECURITY_ND, Table.CHECK_OUT_PORT_SECURITY)


class Switch(Protocol):
    """A session with the integration bridge. Its methods raise `CannotCheck`."""

    def ask(self, requests: Sequence[Message]) -> list[list[Any]]:
        """Send requests, and return the parts of each reply."""

    def catch_up(self) -> None:
        """Wait until the switch has reported the flows that it has deleted so far."""


class FlowKey(NamedTuple):
    """The place of a flow in the switch. Its successor has the same."""

    table: int
    priority: int
    match: Match


class BucketKey(NamedTuple):
    """The place of a bucket. If its group is modified, the successor inherits its counters."""

    group: int
    position: int


class DropKey(NamedTuple):
    """The number of a meter, or of a port with ingress policing."""

    events: Count
    number: int


class Sample(NamedTuple):
    """The counters of one flow or bucket of a group, or the drops of a meter or policer."""

    key: FlowKey | BucketKey | DropKey
    age_s: float
    amount: Amount
    series: tuple[Series, ...]


class Reading(NamedTuple):
    """All samples, which were taken between two times."""

    samples: list[Sample]
    began: float
    ended: float


def read(switch: Switch, attribution: Attribution, clock: Callable[[], float]) -> Reading:
    began = clock()
    ports = attribution.ports
    requests = [
        FlowStatsRequest(table=Table.PHYSICAL_TO_LOGICAL),
        FlowStatsRequest(table=Table.LOGICAL_TO_PHYSICAL),
        FlowStatsRequest(table=Table.INGRESS, match=_UNICAST),
        *(FlowStatsRequest(table=table) for table in _PORT_SECURITY),
    ]
    inputs, outputs, admissions, *checks = map(_flows_in, switch.ask(requests))
    samples = [_sample(flow, ports.of_input(flow)) for flow in inputs]
    if any(sample.series for sample in samples) and not any(map(ports.is_output, outputs)):
        raise CannotCheck("ovn-controller uses other OpenFlow tables than the releases from 24.03 to 26.03")
    samples += _policers(switch, samples)
    samples += [_sample(flow, ports.of_output(flow)) for flow in outputs]
    samples += [_sample(flow, ports.of_admission(flow)) for flow in admissions]
    samples += [_sample(flow, ports.of_port_security(flow)) for flows in checks for flow in flows]

    wanted = set[int]()
    for datapath_key in {flow.match.at(METADATA.slot) for flow in outputs}:
        wanted.update(origin.cookie for origin in attribution.counted_on(datapath_key))
    replies = switch.ask([FlowStatsRequest(cookie=cookie, cookie_mask=ONES64) for cookie in sorted(wanted)])
    vips_by_group: dict[int, set[Vip]] = defaultdict(set)
    rules_by_meter: dict[int, Subject] = {}
    seen = {sample.key for sample in samples}
    for reply in replies:
        for flow in _flows_in(reply):
            counted = attribution.counted_on(flow.match.at(METADATA.slot))
            sample = _sample(flow, counted.get(FlowOrigin(flow.cookie, flow.priority), ()))
            # A flow that is replaced during the reading can be returned for both cookies.
            if sample.key not in seen:
                seen.add(sample.key)
                samples.append(sample)
            for group in _groups_in(flow.actions):
                vips_by_group[group].update(_vips_of(sample))
            for action in flow.actions:
                if isinstance(action, Meter) and sample.series and sample.series[0].subject.kind is Kind.QOS_RULE:
                    rules_by_meter[action.meter_id] = sample.series[0].subject

    if rules_by_meter:
        samples += _meters(switch, rules_by_meter)
    if vips_by_group:
        statistics, descriptions = _read_groups(switch, attribution.most_backends)
        samples += _buckets(statistics, descriptions, vips_by_group, clock() - began)
    return Reading(samples, began, clock())


def _flows_in(parts: Iterable[Any]) -> list[FlowStats]:
    return [flow for part in parts for flow in part.flows]


def _age_of(stats: FlowStats | GroupStats | MeterStats | PortStats) -> float:
    return stats.duration_s + stats.duration_ns / 1e9


def _sample(flow: FlowStats, series: tuple[Series, ...]) -> Sample:
    key = FlowKey(flow.table, flow.priority, flow.match)
    return Sample(key, _age_of(flow), Amount(flow.packets, flow.bytes), series)


def _policers(switch: Switch, inputs: Iterable[Sample]) -> list[Sample]:
    """The drops of the interfaces that have ingress policing, if the switch counts them.

    Each belongs to the logical port of the flow that takes the interface's untagged frames.
    """
    port_by_number: dict[int, Subject] = {}
    for sample in inputs:
        if sample.series and isinstance(sample.key, FlowKey) and not sample.key.match.at(slot.VLAN_TCI):
            port_by_number[sample.key.match.at(slot.IN_PORT)] = sample.series[0].subject
    (parts,) = switch.ask([PortStatsRequest()])
    samples = []
    for port in (port for part in parts for port in part.ports):
        dropped = dict(port.custom).get(POLICED)
        if dropped is not None and port.port in port_by_number:
            series = Series(port_by_number[port.port], Count.POLICED)
            samples.append(Sample(DropKey(Count.POLICED, port.port), _age_of(port), Amount(dropped), (series,)))
    return samples


def _meters(switch: Switch, rules_by_meter: Mapping[int, Subject]) -> Iterator[Sample]:
    """The drops of the meters of QoS rules."""
    (parts,) = switch.ask([MeterStatsRequest()])
    for meter in (meter for part in parts for meter in part.meters):
        if rule := rules_by_meter.get(meter.meter_id):
            dropped = Amount(sum(packets for packets, _ in meter.bands))
            series = Series(rule, Count.DROPPED)
            yield Sample(DropKey(Count.DROPPED, meter.meter_id), _age_of(meter), dropped, (series,))


def _groups_in(actions: Actions) -> list[int]:
    return [action.group_id for action in actions if isinstance(action, Group)]


def _vips_of(sample: Sample) -> list[Vip]:
    return [owner for series in sample.series for owner in series.subject.owners if isinstance(owner, Vip)]


def _read_groups(switch: Switch, most_backends: int) -> tuple[list[GroupStats], list[GroupDesc]]:
    """The statistics and descriptions of all groups, except those that would abort upstream's switch."""
    ((description,),) = switch.ask([DescRequest()])
    is_pyovn = description.manufacturer == MANUFACTURER
    if not is_pyovn and most_backends > MAX_COUNTED_BUCKETS:
        return [], []
    statistics = joined(_groups_of(switch.ask([GroupStatsRequest()])))
    requests = [GroupDescRequest()] if is_pyovn else safe_description_requests(statistics)
    return statistics, joined(_groups_of(switch.ask(requests)))


def _groups_of(replies: Iterable[Iterable[Any]]) -> Iterator[Any]:
    return (group for parts in replies for part in parts for group in part.groups)


def _buckets(
    statistics: list[GroupStats], descriptions: list[GroupDesc], vips_by_group: dict[int, set[Vip]], reading_s: float
) -> Iterator[Sample]:
    """The samples of the backends, and of the buckets for other purposes, from which a backend might inherit."""
    buckets = {group.group_id: group.buckets for group in descriptions}
    for group in statistics:
        # The number of a group that is newer than the reading may have meant another group when the flows were read.
        if _age_of(group) < reading_s:
            continue
        vips = vips_by_group.get(group.group_id)
        for position, (bucket, counts) in enumerate(zip(buckets.get(group.group_id, ()), group.buckets)):
            sample = Sample(BucketKey(group.group_id, position), _age_of(group), Amount(*counts), ())
            backend = _backend_of(bucket.actions)
            if not backend:
                yield sample
            elif vips:
                subject = subject_of(Kind.BACKEND, (vip._replace(backend=backend) for vip in vips))
                yield sample._replace(series=(Series(subject, Count.NEW_PACKETS),))


def _backend_of(actions: Actions) -> str:
    """The address to which a bucket translates; empty if it has none."""
    for action in actions:
        if isinstance(action, Ct):
            for inner in action.actions:
                if isinstance(inner, Nat) and inner.address:
                    return join_port(canonical_ip(inner.address), inner.port)
    return ""
