"""An example of each OpenFlow message, in each version that has it."""

from __future__ import annotations

from pyovn.core.value import replace
from pyovn.openflow import message as m
from pyovn.openflow import ports
from pyovn.openflow.action import Controller, Output, Resubmit, load, set_field
from pyovn.openflow.fields import FIELDS, parse_subfield
from pyovn.openflow.match import ANY, Match
from pyovn.openflow.message import OF10, OF13, OF14, OF15, Message
from pyovn.openflow.message_codec import VERSIONS
from pyovn.openflow.messages import connection_records as records
from pyovn.openflow.text.match_text import parse_match
from pyovn.openflow.versions import OF11, OF12
from pyovn.packet import connection_record

UDP = parse_match("udp,reg14=0x1,metadata=0x1,tp_src=68")
PORT = m.PortDesc(3, "vm1", 0x0A0B0C0D0E0F, m.PortConfig.DOWN, m.PortState.LIVE, 1, 2, 3, 4, 10_000_000, 10_000_000)
ACTS = (set_field("reg15", 5), Resubmit(table=9), Output(7))
FLOW = m.FlowStats(UDP, ACTS, 5, 100, 0xABCD, 7, 8, 9, 10, 11, packets=12, bytes=13)
PACKET = m.PacketIn(b"frame", 1, 17, 0x1234, Match.of({"in_port": 5, "reg0": 7}), 1500, None, b"user", b"continues")
MASTER = m.AsyncConfig((3, 1), (7, 0), (7, 2))
TLV = m.TlvMapping(0x0102, 0x80, 4, 0)
ALL = set(VERSIONS)
EXTENSIBLE = ALL - {OF11}
NEW = {OF13, OF14, OF15}
SESSION: list[tuple[Message, set[int]]] = [
    (m.Hello((1, 4, 6)), {OF15}),
    (m.Hello((1, 2)), {OF11}),
    (m.FlowAge(), ALL),
    (m.FeaturesReply(5, 254, 0, 0, 0x4F, 0, (PORT,)), {OF11, OF12}),
    (m.SetAsync(m.AsyncConfig(role_status=(1, 2)), kept=(0, 3)), ALL),
    (m.Error(1, 6, b"xyz"), ALL),
    (m.Error(5, 3), ALL),
    (m.Error(21, 0, b"", 0x2320), ALL),
    (m.Error(35, 0, b"x", 0x2320), ALL),
    (m.Error(17, 4, b"x"), NEW),
    (m.EchoRequest(b"hi"), ALL),
    (m.EchoReply(b"hi"), ALL),
    (m.BarrierRequest(), ALL),
    (m.BarrierReply(), ALL),
    (m.RoleRequest(m.Role.MASTER, 5), NEW),
    (m.RoleRequest(m.Role.SLAVE), ALL),
    (m.RoleReply(m.Role.EQUAL), ALL),
    (m.RoleStatus(m.Role.SLAVE, 0, 7), NEW),
    (m.FeaturesRequest(), ALL),
    (m.FeaturesReply(5, 254, 0, 1, 0x4F, 0), NEW),
    (
        m.FeaturesReply(5, 254, 0, 0, 0x4F, 0xFFF, (replace(PORT, state=0, current_speed_kbps=0, max_speed_kbps=0),)),
        {OF10},
    ),
    (m.GetConfigRequest(), ALL),
    (m.GetConfigReply(1, 2), ALL),
    (m.SetConfig(0, 65535), ALL),
    (m.SetAsync(MASTER), ALL),
    (m.GetAsyncRequest(), NEW),
    (m.GetAsyncReply(MASTER), NEW),
    (m.PortStatus(m.PortReason.ADD, PORT), NEW),
    (m.PortMod(5, 0xAA, 1, 5, 4), ALL),
    (m.PortMod(5, 0xAA, 1, 5), ALL),
    (m.SetPacketInFormat(m.PacketInFormat.NXT_PACKET_IN2), ALL),
    (m.SetFlowFormat(2), {OF10}),
    (m.FlowModTableId(True), ALL),
    (m.SetControllerId(7), ALL),
    (m.TlvTableMod(m.TlvCommand.ADD, (TLV,)), ALL),
    (m.TlvTableMod(m.TlvCommand.CLEAR), ALL),
    (m.TlvTableRequest(), ALL),
    (m.TlvTableReply((TLV,)), ALL),
]
BUCKETS = (m.Bucket(ACTS, 5, 0), m.Bucket((), 7, 1, 3, 9))
SELECTED = tuple((FIELDS[name], FIELDS[name].full) for name in ("ip_src", "tcp_dst", "udp_dst", "sctp_dst"))
HASHED = m.GroupMod(m.GroupCommand.ADD, 5, m.GroupType.SELECT, BUCKETS, 0xFFFFFFFF, "hash", 3, SELECTED)
OLD_BUCKETS = tuple(replace(bucket, bucket_id=None) for bucket in BUCKETS)
FLUSHED = m.CtTuple(0x0A000001, 0x0A000002, 1, 2)
COMMANDS: list[tuple[Message, set[int]]] = [
    (m.FlowMod(UDP, ACTS, m.FlowCommand.ADD, 5, 100, 0xABCD, 0, 7, 8, m.FlowFlag.SEND_FLOW_REM), NEW),
    (m.FlowMod(UDP, (), m.FlowCommand.DELETE, 5, 100, 0xCD, 0xFF, out_port=7), EXTENSIBLE),
    (m.FlowMod(ANY, (), m.FlowCommand.DELETE_STRICT, m.ALL_TABLES, out_group=5), NEW),
    (m.FlowMod(ANY, (), importance=5), {OF14, OF15}),
    (
        m.FlowMod(UDP, (load(parse_subfield("reg15[0..3]"), 5), Controller(userdata=b"x")), table=3, cookie=5),
        {OF10, OF13, OF14},
    ),
    (m.FlowRemoved(UDP, 100, m.RemovedReason.DELETE, 5, 0xABCD, 1, 2, 3, 0, 5, 6), EXTENSIBLE),
    (m.FlowRemoved(UDP, 100, m.RemovedReason.HARD_TIMEOUT, 5, 0xABCD, 1, 2, 3, 4, 5, 6), NEW),
    (PACKET, ALL),
    (m.Resume(PACKET), ALL),
    (m.PacketIn(b"frame", 1, 3, 4, Match.of({"in_port": 5, "reg0": 7}), 2000), ALL),
    (m.PacketOut(b"frame", ACTS, 5), NEW),
    (m.PacketOut(b"frame", (Output(7),), ports.CONTROLLER), ALL),
    (m.PacketOut(b"frame", (), 5, None, Match.of({"tun_id": 7})), {OF15}),
    (HASHED, {OF15}),
    (m.GroupMod(m.GroupCommand.ADD, 5, m.GroupType.SELECT, OLD_BUCKETS), {OF13, OF14}),
    (m.GroupMod(m.GroupCommand.DELETE, m.ALL_GROUPS), ALL),
    (m.GroupMod(m.GroupCommand.INSERT_BUCKET, 5, m.GroupType.SELECT, BUCKETS, 3), {OF15}),
    (m.MeterMod(m.MeterCommand.ADD, 5, 5, (m.Band(100, 10), m.Band(200, 0, 2, 3))), NEW),
    (m.BundleControl(5, m.BundleKind.OPEN_REQUEST), NEW),
    (m.BundleAdd(5, m.FlowMod(UDP, (Output(3),))), NEW),
    (m.CtFlushZone(5), ALL),
    (m.CtFlush(4, 6, 3, FLUSHED, m.CtTuple(), (1, 3), (5, 7)), ALL),
    (m.CtFlush(), ALL),
    (m.CtFlush(6, 58, None, m.CtTuple(src=1 << 100, icmp_id=3, icmp_type=8, icmp_code=0)), ALL),
]
GROUP = m.GroupDesc(5, m.GroupType.SELECT, BUCKETS, "dp_hash")
STATISTICS: list[tuple[Message, set[int]]] = [
    (m.DescRequest(), ALL),
    (m.DescReply("a", "b", "c", "d", "e"), ALL),
    (m.FlowStatsRequest(UDP, 3, 5, 6, 7, 8), NEW),
    (m.FlowStatsRequest(UDP, 3, 5), EXTENSIBLE),
    (m.AggregateRequest(UDP), EXTENSIBLE),
    (m.FlowStatsReply((FLOW,), True), {OF15}),
    (m.FlowStatsReply((replace(FLOW, idle_s=None),)), {OF14, OF15}),
    (m.FlowStatsReply((replace(FLOW, actions=(Output(7),), flags=0, importance=0),)), {OF10, OF15}),
    (m.AggregateReply(1, 2, 3), ALL),
    (m.TableStatsRequest(), ALL),
    (m.TableStatsReply((m.TableStats(1, 2, 3, 4, "table1"),)), ALL - NEW),
    (m.TableStatsReply((m.TableStats(1, 2, 3, 4),)), NEW),
    (m.TableFeaturesRequest(), NEW),
    (
        m.TableFeaturesReply(
            (
                m.TableFeatures(1, "t", properties=((0, b"\0\1\0\4"), (2, b""))),
                m.TableFeatures(2, properties=((2, b""),)),
            ),
        ),
        NEW,
    ),
    (m.PortStatsRequest(), ALL),
    (m.PortStatsRequest(5), ALL),
    (m.PortStatsReply((m.PortStats(5, 1, 2, 3, 4, 5, 6, 7, 8),)), ALL),
    (m.PortStatsReply((m.PortStats(5, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10),), True), NEW),
    (m.PortDescRequest(), ALL),
    (m.PortDescRequest(5), {OF15}),
    (m.PortDescReply((PORT, replace(PORT, number=ports.LOCAL))), NEW),
    (m.GroupDescRequest(), ALL),
    (m.GroupDescRequest(5), {OF10, OF15}),
    (m.GroupDescReply((GROUP,)), {OF15}),
    (m.GroupDescReply((m.GroupDesc(5, m.GroupType.ALL, OLD_BUCKETS),)), {OF13, OF14}),
    (m.GroupStatsRequest(5), ALL),
    (m.GroupStatsReply((m.GroupStats(1, 2, 3, 4, 5, 6, ((7, 8), (9, 10))),)), {OF10, *NEW}),
    (m.GroupFeaturesRequest(), ALL),
    (m.GroupFeaturesReply(actions=(1, 1, 1, 1)), ALL),
    (m.MeterConfigRequest(5), NEW),
    (m.MeterStatsRequest(), NEW),
    (m.MeterConfigReply((m.MeterConfig(1, 5, (m.Band(9),)),)), NEW),
    (m.MeterFeaturesRequest(), NEW),
    (m.MeterFeaturesReply(1, 2, 3, 4, 5), NEW),
    (m.MeterStatsReply((m.MeterStats(1, 2, 3, 4, 5, 6, ((7, 8),)),)), NEW),
]
PLAIN = parse_match("tcp,in_port=LOCAL,dl_vlan=5,nw_src=10.0.0.0/8,tp_dst=80")
TABLE = m.TableDesc(3, 12, 2, (20, 80, 50))
QUEUES = (m.QueueConfig(3, 1, 500), m.QueueConfig(3, 2, max_rate=1001))
UPDATES = (
    m.FlowUpdate(m.FlowEvent.DELETED, UDP, (Output(7),), 1, 2, 3, 4, 5, 2),
    m.FlowUpdate(m.FlowEvent.ABBREV, xid=9),
)
RECORD = bytes(connection_record.SIZE)
EXPORTER = m.IpfixStats(tuple(range(10)), 4)
OTHERS: list[tuple[Message, set[int]]] = [
    (m.FlowMod(PLAIN, (Output(7),), cookie=5), ALL),
    (m.FlowMod(PLAIN, command=m.FlowCommand.MODIFY, cookie=1, cookie_mask=3, new_cookie=9), {OF10}),
    (m.FlowRemoved(PLAIN, 100, m.RemovedReason.DELETE), ALL),
    (m.FlowStatsRequest(PLAIN, is_plain=True), {OF10}),
    (m.FlowStatsRequest(PLAIN, cookie=1, cookie_mask=3), ALL),
    (m.FlowStatsReply((m.FlowStats(PLAIN, (Output(7),), packets=3),)), ALL),
    (m.FlowStatsReply((m.FlowStats(PLAIN, ()),), is_plain=True), {OF10}),
    (m.FlowStatsReply((m.FlowStats(PLAIN, (), duration_s=9, idle_s=1, hard_s=2),)), {OF10}),
    (m.GroupStatsReply((m.GroupStats(1, 2, 3, 4, buckets=((7, 8),)),)), {OF11, OF12}),
    (m.PortStatsReply((m.PortStats(5, collisions=2, custom=(("rx_q0_bytes", 7),)),)), {OF14, OF15}),
    (m.TableMod(3, m.TableMiss.DROP), {OF11, OF12}),
    (m.TableMod(3), {OF13}),
    (m.TableMod(3, None, 8, None, (20, 80, 0)), {OF14, OF15}),
    (m.TableDescRequest(), {OF14, OF15}),
    (m.TableDescReply((TABLE, m.TableDesc(4))), {OF14, OF15}),
    (m.TableStatus(m.TableReason.VACANCY_UP, TABLE), {OF14, OF15}),
    (m.QueueStatsRequest(3, 4), ALL),
    (m.QueueStatsReply((m.QueueStats(1, 2, 3, 4, 5),)), ALL),
    (m.QueueConfigRequest(3), ALL),
    (m.QueueConfigReply(QUEUES, 3), ALL - {OF14, OF15}),
    (m.QueueConfigReply(QUEUES), {OF14, OF15}),
    (m.FlowMonitorRequest((m.FlowMonitor(1, match=UDP, table=2, out_port=3), m.FlowMonitor(2))), ALL),
    (m.FlowMonitorReply(UPDATES), ALL),
    (m.FlowMonitorReply((m.FlowUpdate(m.FlowEvent.PAUSED),)), {OF14, OF15}),
    *(
        (message, ALL - {OF14, OF15})
        for message in (m.FlowMonitorCancel(1), m.FlowMonitorPaused(), m.FlowMonitorResumed())
    ),
    (m.RequestForward(m.GroupMod(m.GroupCommand.ADD, 5)), ALL),
    (m.RequestForward(m.MeterMod(m.MeterCommand.ADD, 5)), NEW),
    *((message, ALL) for message in (m.IpfixBridgeRequest(), m.IpfixBridgeReply(EXPORTER))),
    *((message, ALL) for message in (m.IpfixFlowRequest(), m.IpfixFlowReply((EXPORTER,)))),
    (records.LastingRequest(7, b"\0\1"), ALL),
    (records.LastingReply(7, 1, RECORD), ALL),
    (records.ConnectionsMod(1, 600, RECORD), ALL),
    (records.ConnectionsModReply(RECORD), ALL),
    (records.EventsRequest(7), ALL),
    (records.EventsReply(8, 10, 400, 1, connection_record.key_of(RECORD) + b"\1"), ALL),
    (records.LookupRequest(connection_record.key_of(RECORD)), ALL),
    (records.LookupReply(RECORD + b"\2"), ALL),
]
CASES = [
    (message, version)
    for message, versions in (*SESSION, *COMMANDS, *STATISTICS, *OTHERS)
    for version in sorted(versions)
]
