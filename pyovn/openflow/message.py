"""Re-exports all OpenFlow message classes from `messages`.

Command-line tools import only the modules of `messages` that they need.
"""

from __future__ import annotations

from pyovn.openflow.message_registry import Message
from pyovn.openflow.messages.bundles import BundleAdd, BundleControl, BundleFlag, BundleKind
from pyovn.openflow.messages.conntrack import CtFlush, CtFlushZone, CtTuple
from pyovn.openflow.messages.controllers import (
    AsyncConfig,
    GetAsyncReply,
    GetAsyncRequest,
    RequestForward,
    Role,
    RoleReply,
    RoleRequest,
    RoleStatus,
    SetAsync,
    SetControllerId,
)
from pyovn.openflow.messages.errors import Error
from pyovn.openflow.messages.flow_mods import FlowCommand, FlowFlag, FlowMod
from pyovn.openflow.messages.flow_parts import ALL_GROUPS, ALL_TABLES, ANY_GROUP, NO_BUFFER
from pyovn.openflow.messages.flow_stats import (
    AggregateReply,
    AggregateRequest,
    FlowSelection,
    FlowStats,
    FlowStatsReply,
    FlowStatsRequest,
)
from pyovn.openflow.messages.groups import (
    Bucket,
    GroupCommand,
    GroupDesc,
    GroupDescReply,
    GroupDescRequest,
    GroupFeaturesReply,
    GroupFeaturesRequest,
    GroupMod,
    GroupStats,
    GroupStatsReply,
    GroupStatsRequest,
    GroupType,
)
from pyovn.openflow.messages.ipfix import (
    IpfixBridgeReply,
    IpfixBridgeRequest,
    IpfixFlowReply,
    IpfixFlowRequest,
    IpfixStats,
)
from pyovn.openflow.messages.meters import (
    ALL_METERS,
    Band,
    MeterCommand,
    MeterConfig,
    MeterConfigReply,
    MeterConfigRequest,
    MeterFeaturesReply,
    MeterFeaturesRequest,
    MeterFlag,
    MeterMod,
    MeterStats,
    MeterStatsReply,
    MeterStatsRequest,
)
from pyovn.openflow.messages.monitors import (
    FlowEvent,
    FlowMonitor,
    FlowMonitorCancel,
    FlowMonitorPaused,
    FlowMonitorReply,
    FlowMonitorRequest,
    FlowMonitorResumed,
    FlowRemoved,
    FlowUpdate,
    MonitorCommand,
    MonitorFlag,
    RemovedReason,
)
from pyovn.openflow.messages.packets import (
    NO_COOKIE,
    PacketIn,
    PacketInFormat,
    PacketInReason,
    PacketOut,
    Resume,
    SetPacketInFormat,
)
from pyovn.openflow.messages.port_stats import PortStats, PortStatsReply, PortStatsRequest
from pyovn.openflow.messages.ports import (
    PortConfig,
    PortDesc,
    PortDescReply,
    PortDescRequest,
    PortMod,
    PortReason,
    PortState,
    PortStatus,
)
from pyovn.openflow.messages.queues import (
    ALL_QUEUES,
    QueueConfig,
    QueueConfigReply,
    QueueConfigRequest,
    QueueSelection,
    QueueStats,
    QueueStatsReply,
    QueueStatsRequest,
)
from pyovn.openflow.messages.session import (
    BarrierReply,
    BarrierRequest,
    EchoReply,
    EchoRequest,
    FlowAge,
    FlowModTableId,
    Hello,
    SetFlowFormat,
)
from pyovn.openflow.messages.switch import (
    DescReply,
    DescRequest,
    FeaturesReply,
    FeaturesRequest,
    GetConfigReply,
    GetConfigRequest,
    SetConfig,
)
from pyovn.openflow.messages.table_features import (
    TableFeatures,
    TableFeaturesReply,
    TableFeaturesRequest,
    TableStats,
    TableStatsReply,
    TableStatsRequest,
)
from pyovn.openflow.messages.tables import (
    EVICTION,
    VACANCY_EVENTS,
    TableDesc,
    TableDescReply,
    TableDescRequest,
    TableMiss,
    TableMod,
    TableReason,
    TableStatus,
)
from pyovn.openflow.messages.tunnel_options import TlvCommand, TlvMapping, TlvTableMod, TlvTableReply, TlvTableRequest
from pyovn.openflow.text.match_text import DEFAULT_PRIORITY
from pyovn.openflow.versions import OF10, OF11, OF12, OF13, OF14, OF15

__all__ = [
    "ALL_GROUPS", "ALL_METERS", "ALL_QUEUES", "ALL_TABLES", "ANY_GROUP", "DEFAULT_PRIORITY", "EVICTION", "NO_BUFFER",
    "NO_COOKIE", "OF10", "OF11", "OF12", "OF13", "OF14", "OF15", "VACANCY_EVENTS", "AggregateReply", "AggregateRequest",
    "AsyncConfig", "Band", "BarrierReply", "BarrierRequest", "Bucket", "BundleAdd", "BundleControl", "BundleFlag",
    "BundleKind", "CtFlush", "CtFlushZone", "CtTuple", "DescReply", "DescRequest", "EchoReply", "EchoRequest", "Error",
    "FeaturesReply", "FeaturesRequest", "FlowAge", "FlowCommand", "FlowEvent", "FlowFlag", "FlowMod", "FlowModTableId",
    "FlowMonitor", "FlowMonitorCancel", "FlowMonitorPaused", "FlowMonitorReply", "FlowMonitorRequest",
    "FlowMonitorResumed", "FlowRemoved", "FlowSelection", "FlowStats", "FlowStatsReply", "FlowStatsRequest",
    "FlowUpdate", "GetAsyncReply", "GetAsyncRequest", "GetConfigReply", "GetConfigRequest", "GroupCommand", "GroupDesc",
    "GroupDescReply", "GroupDescRequest", "GroupFeaturesReply", "GroupFeaturesRequest", "GroupMod", "GroupStats",
    "GroupStatsReply", "GroupStatsRequest", "GroupType", "Hello", "IpfixBridgeReply", "IpfixBridgeRequest",
    "IpfixFlowReply", "IpfixFlowRequest", "IpfixStats", "Message", "MeterCommand", "MeterConfig", "MeterConfigReply",
    "MeterConfigRequest", "MeterFeaturesReply", "MeterFeaturesRequest", "MeterFlag", "MeterMod", "MeterStats",
    "MeterStatsReply", "MeterStatsRequest", "MonitorCommand", "MonitorFlag", "PacketIn", "PacketInFormat",
    "PacketInReason", "PacketOut", "PortConfig", "PortDesc", "PortDescReply", "PortDescRequest", "PortMod",
    "PortReason", "PortState", "PortStats", "PortStatsReply", "PortStatsRequest", "PortStatus", "QueueConfig",
    "QueueConfigReply", "QueueConfigRequest", "QueueSelection", "QueueStats", "QueueStatsReply", "QueueStatsRequest",
    "RemovedReason", "RequestForward", "Resume", "Role", "RoleReply", "RoleRequest", "RoleStatus", "SetAsync",
    "SetConfig", "SetControllerId", "SetFlowFormat", "SetPacketInFormat", "TableDesc", "TableDescReply",
    "TableDescRequest", "TableFeatures", "TableFeaturesReply", "TableFeaturesRequest", "TableMiss", "TableMod",
    "TableReason", "TableStats", "TableStatsReply", "TableStatsRequest", "TableStatus", "TlvCommand", "TlvMapping",
    "TlvTableMod", "TlvTableReply", "TlvTableRequest",
]  # fmt: skip
