"""Replies to requests for flows, ports, queues, groups and meters with their statistics."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from pyovn.core.budget import Steps
from pyovn.core.coverage import counter
from pyovn.openflow import message as of
from pyovn.openflow import ports
from pyovn.openflow.action import Group, Meter
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message import ALL_GROUPS, ALL_METERS, ANY_GROUP, Message, MeterFlag
from pyovn.openflow.messages.port_stats import POLICED
from pyovn.openflow.messages.queues import ALL_QUEUES
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6
from pyovn.vswitch.model.bridge import Bridge, GroupEntry
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.model.rule import Rule, leading_to
from pyovn.vswitch.sampling.ipfix import WHOLE_BRIDGE, Exporter
from pyovn.vswitch.sessions.descriptions import asked_ports, describe_port, lasted
from pyovn.vswitch.sessions.session import Call, Handlers
from pyovn.vswitch.tables.flow_mods import select

QUEUE_REQUESTS = counter("ofproto_queue_req")
METERS_READ = counter("dpif_meter_get")

FLOWS_AT_ONCE = 100
GROUPS_AT_ONCE = 200
"""The numbers of entries that a dump sends between two pauses."""

NOT_COUNTED = (1 << 64) - 1


def _selected(bridge: Bridge, message: of.FlowStatsRequest | of.AggregateRequest) -> Iterator[list[Rule]]:
    for rules in select(bridge, message.match, message.table, cookie=(message.cookie, message.cookie_mask)):
        yield leading_to(rules, message.out_port, message.out_group)


class RestOfDump(Message, frozen=True):
    """The unsent part of a dump. It blocks this session's later requests, but not other sessions."""

    items: deque[Any]
    at_once: int
    describe: Callable[[Any, float], object]
    """Returns the reply's entry for an item, at a time."""
    reply: Callable[[tuple[Any, ...], bool], Message]
    """Makes a reply from its entries and its flag `more`."""


def _continue_dump(call: Call, rest: RestOfDump) -> None:
    count = min(rest.at_once, len(rest.items))
    entries = [rest.describe(rest.items.popleft(), call.now) for _ in range(count)]
    call.reply(rest.reply(tuple(entries), bool(rest.items)))
    if rest.items and call.is_awaited:
        call.session.waiting.appendleft((call.xid, rest))


def _flows(call: Call, message: of.FlowStatsRequest) -> Steps:
    rules: deque[Rule] = deque()
    yield from sort_rules(_selected(call.bridge, message), rules)
    reply = partial(of.FlowStatsReply, is_plain=message.is_plain)
    _continue_dump(call, RestOfDump(rules, FLOWS_AT_ONCE, flow_stats, reply))


def sort_rules(selected: Iterator[list[Rule]], rules: deque[Rule]) -> Steps:
    """Append the selected flows to `rules`, by table and then by descending priority."""
    by_table_and_priority: defaultdict[tuple[int, int], list[Rule]] = defaultdict(list)
    for some in selected:
        for rule in some:
            by_table_and_priority[rule.table, -rule.priority].append(rule)
        yield
    for key in sorted(by_table_and_priority):
        rules += by_table_and_priority.pop(key)
        yield


def flow_stats(rule: Rule, now: float) -> of.FlowStats:
    """The statistics entry of a flow, for a flow dump."""
    seconds, nanoseconds = lasted(now - rule.created)
    return of.FlowStats(
        rule.match,
        rule.actions,
        rule.table,
        rule.priority,
        rule.cookie,
        seconds,
        nanoseconds,
        rule.idle_timeout,
        rule.hard_timeout,
        int(now - rule.used),
        rule.flags,
        rule.importance,
        rule.packets,
        rule.bytes,
        int(now - rule.modified),
    )


def _aggregate(call: Call, message: of.AggregateRequest) -> Steps:
    packets = length = flows = 0
    for rules in _selected(call.bridge, message):
        flows += len(rules)
        for rule in rules:
            packets += rule.packets
            length += rule.bytes
        yield
    call.reply(of.AggregateReply(packets, length, flows, message.is_plain))


def _port_stats(call: Call, message: of.PortStatsRequest) -> Message:
    call.ofproto.datapath.count_ports()
    return of.PortStatsReply(tuple(_counters(call, port) for port in asked_ports(call.bridge, message.port)))


def _counters(call: Call, port: BridgePort) -> of.PortStats:
    """A port's counters.

    For a port without a kernel device, the drop and error counters are reported as unknown while they are zero.
    """
    none = 0 if port.kind.is_device and call.ofproto.underlay is None else NOT_COUNTED
    return of.PortStats(
        port.number,
        port.rx_packets,
        port.tx_packets,
        port.rx_bytes,
        port.tx_bytes,
        port.all_rx_dropped or none,
        port.tx_dropped or none,
        port.all_rx_errors or none,
        port.device_counters.get("tx_errors", none),
        *lasted(call.now - port.created),
        port.device_counters.get("rx_frame_err", none),
        port.device_counters.get("rx_over_err", none),
        port.device_counters.get("rx_crc_err", none),
        port.device_counters.get("collisions", none),
        custom=_policed(port),
    )


def _policed(port: BridgePort) -> tuple[tuple[str, int], ...]:
    """The custom counter of a port that has ingress policing."""
    dropped = sum(bucket.packets for policer in port.policers for bucket in policer.drop_buckets)
    return ((POLICED, dropped),) if port.policers else ()


def _port_desc(call: Call, message: of.PortDescRequest) -> Message:
    return of.PortDescReply(tuple(map(describe_port, asked_ports(call.bridge, message.port))))


def _queues(bridge: Bridge, message: of.QueueStatsRequest | of.QueueConfigRequest) -> list[tuple[int, int]]:
    """The (port, queue) pairs that a request selects."""
    # OpenFlow 1.0 uses ALL where later versions use ANY.
    number = ports.NONE if message.port == ports.ALL else message.port
    if number != ports.NONE and number not in bridge.ports:
        raise OpenFlowError(Fault.OFPQOFC_BAD_PORT, f"port {message.port} does not exist")
    devices = (port for port in asked_ports(bridge, number) if port.kind.is_device)
    found = [
        (port.number, queue) for port in devices for queue in port.queues if message.queue_id in (ALL_QUEUES, queue)
    ]
    if not found and message.queue_id != ALL_QUEUES:
        raise OpenFlowError(Fault.OFPQOFC_BAD_QUEUE, f"queue {message.queue_id} does not exist")
    return found


def _queue_stats(call: Call, message: of.QueueStatsRequest) -> Message:
    """Reply with unknown counters, because only the kernel counts the packets of queues.

    `qos/show` prints its counts.
    """
    QUEUE_REQUESTS.count += 1
    return of.QueueStatsReply(
        tuple(of.QueueStats(*each, NOT_COUNTED, NOT_COUNTED, NOT_COUNTED) for each in _queues(call.bridge, message))
    )


def _queue_config(call: Call, message: of.QueueConfigRequest) -> Message:
    return of.QueueConfigReply(tuple(of.QueueConfig(*each) for each in _queues(call.bridge, message)), message.port)


def _ipfix_counters(exporter: Exporter) -> tuple[int, ...]:
    packets = sum(exporter.sampled.values()), exporter.sampled[ETH_IPV4], exporter.sampled[ETH_IPV6]
    return exporter.flows, len(exporter.records), *packets, 0, 0, 0, exporter.messages, NOT_COUNTED


def _ipfix_bridge(call: Call, message: object) -> Message:
    if (exporter := call.ofproto.exporters.get((call.bridge.name, WHOLE_BRIDGE))) is None:
        raise OpenFlowError(Fault.NXST_NOT_CONFIGURED, "the bridge has no IPFIX row")
    return of.IpfixBridgeReply(of.IpfixStats(_ipfix_counters(exporter), 0))


def _ipfix_flow(call: Call, message: object) -> Message:
    entries = []
    for (bridge, number), exporter in sorted(call.ofproto.exporters.items()):
        if bridge == call.bridge.name and number != WHOLE_BRIDGE:
            entries.append(of.IpfixStats(_ipfix_counters(exporter), number))
    if not entries:
        raise OpenFlowError(Fault.NXST_NOT_CONFIGURED, "the bridge has no Flow_Sample_Collector_Set")
    return of.IpfixFlowReply(tuple(entries))


def _asked_groups(bridge: Bridge, asked: int) -> deque[GroupEntry]:
    numbers = sorted(bridge.groups) if asked in (ALL_GROUPS, ANY_GROUP) else [asked]
    return deque(bridge.groups[number] for number in numbers if number in bridge.groups)


def _group_desc(call: Call, message: of.GroupDescRequest) -> None:
    groups = _asked_groups(call.bridge, message.group_id)
    _continue_dump(call, RestOfDump(groups, GROUPS_AT_ONCE, _describe_group, of.GroupDescReply))


def _describe_group(group: GroupEntry, now: float) -> of.GroupDesc:
    config = group.config
    selection = config.selection_method, config.selection_param, config.selection_fields
    return of.GroupDesc(config.group_id, config.type, config.buckets, *selection)


def _group_stats(call: Call, message: of.GroupStatsRequest) -> None:
    groups = _asked_groups(call.bridge, message.group_id)
    _continue_dump(call, RestOfDump(groups, GROUPS_AT_ONCE, partial(_group_counters, call.bridge), of.GroupStatsReply))


def _group_counters(bridge: Bridge, group: GroupEntry, now: float) -> of.GroupStats:
    number = group.config.group_id
    references = len(bridge.users.get(Group(number), ()))
    seconds, nanoseconds = lasted(now - group.created)
    tallies = [group.buckets[bucket.bucket_id] for bucket in group.config.buckets]
    counts = tuple((tally.packets, tally.bytes) for tally in tallies)
    return of.GroupStats(number, references, group.tally.packets, group.tally.bytes, seconds, nanoseconds, counts)


def _group_features(call: Call, message: of.GroupFeaturesRequest) -> Message:
    return of.GroupFeaturesReply(capabilities=0x7)


def _meter_numbers(bridge: Bridge, asked: int) -> list[int]:
    if asked == ALL_METERS:
        return sorted(bridge.meters)
    return [asked] if asked in bridge.meters else []


def _meter_config(call: Call, message: of.MeterConfigRequest) -> Message:
    wanted = (call.bridge.meters[number] for number in _meter_numbers(call.bridge, message.meter_id))
    return of.MeterConfigReply(
        tuple(of.MeterConfig(m.meter_id, m.flags, tuple(b.band for b in m.buckets)) for m in wanted)
    )


def _meter_stats(call: Call, message: of.MeterStatsRequest) -> Message:
    entries = []
    for number in _meter_numbers(call.bridge, message.meter_id):
        METERS_READ.count += 1
        meter = call.bridge.meters[number]
        users = len(call.bridge.users.get(Meter(number), ()))
        seconds, nanoseconds = lasted(call.now - meter.created)
        bands = tuple((bucket.packets, bucket.bytes) for bucket in meter.buckets)
        entries.append(of.MeterStats(number, users, meter.packets, meter.bytes, seconds, nanoseconds, bands))
    return of.MeterStatsReply(tuple(entries))


def _meter_features(call: Call, message: of.MeterFeaturesRequest) -> Message:
    offered = MeterFlag.KBPS | MeterFlag.PKTPS | MeterFlag.BURST | MeterFlag.STATS
    return of.MeterFeaturesReply(262144, 1 << 1, int(offered), 8, 0)


HANDLERS: Handlers = {
    of.FlowStatsRequest: _flows,
    RestOfDump: _continue_dump,
    of.AggregateRequest: _aggregate,
    of.PortStatsRequest: _port_stats,
    of.PortDescRequest: _port_desc,
    of.QueueStatsRequest: _queue_stats,
    of.QueueConfigRequest: _queue_config,
    of.IpfixBridgeRequest: _ipfix_bridge,
    of.IpfixFlowRequest: _ipfix_flow,
    of.GroupDescRequest: _group_desc,
    of.GroupStatsRequest: _group_stats,
    of.GroupFeaturesRequest: _group_features,
    of.MeterConfigRequest: _meter_config,
    of.MeterStatsRequest: _meter_stats,
    of.MeterFeaturesRequest: _meter_features,
}
