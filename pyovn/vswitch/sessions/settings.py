"""Requests about the switch and the session itself: features, configuration, roles and asynchronous messages."""

from __future__ import annotations

from pyovn.core.value import replace
from pyovn.openflow import message as of
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.large_groups import MANUFACTURER
from pyovn.openflow.message import Message
from pyovn.openflow.messages.switch import INVALID_TTL_TO_CONTROLLER
from pyovn.vswitch.model.bridge import FragmentMode
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.sessions.descriptions import asked_ports, describe_port
from pyovn.vswitch.sessions.notices import flush_packet_ins
from pyovn.vswitch.sessions.session import Call, Handlers, Session

VERSION = "3.7.0"
"""The Open vSwitch version that bridges report in their OpenFlow description."""

_INVALID_TTL = 1 << of.PacketInReason.INVALID_TTL
_FRAGMENT_BITS = 0b11

DEFAULT_ASYNC = of.AsyncConfig(
    packet_in=(0b111111 & ~_INVALID_TTL, 0), port_status=(0b111, 0b111), flow_removed=(0b111111, 0)
)
DEFAULT_MISS_SEND_LEN = 128


def begin(session: Session) -> None:
    """Reset a session to the default settings after its connection was established."""
    session.epoch = session.channel.epoch
    session.role = of.Role.EQUAL
    session.controller_id = 0
    session.held = None
    session.miss_send_len = 0 if session.service else DEFAULT_MISS_SEND_LEN
    session.async_config = DEFAULT_ASYNC
    for pending in (
        session.bundles,
        session.waiting,
        session.resumed,
        session.withheld,
        session.packet_ins,
        session.monitors,
        session.table_features,
    ):
        pending.clear()


def _barrier(call: Call, message: object) -> None:
    flush_packet_ins(call.session)
    call.confirm(of.BarrierReply())


def _features(call: Call, message: object) -> Message:
    return of.FeaturesReply(call.bridge.datapath_id, ports=tuple(map(describe_port, asked_ports(call.bridge))))


def _get_config(call: Call, message: object) -> Message:
    flags = INVALID_TTL_TO_CONTROLLER if call.session.async_config.packet_in[0] & _INVALID_TTL else 0
    return of.GetConfigReply(flags | call.bridge.fragments.value, call.session.miss_send_len)


def _set_config(call: Call, message: of.SetConfig) -> None:
    session = call.session
    try:
        fragments = FragmentMode(message.flags & _FRAGMENT_BITS)
    except ValueError:
        raise OpenFlowError(
            Fault.OFPSCFC_BAD_FLAGS,
            "the fragment mode reassemble is not supported: only connection tracking reassembles fragments",
        ) from None
    if fragments is not call.bridge.fragments and session.role is not of.Role.SLAVE:
        call.bridge.fragments = fragments
        invalidate_all(call.ofproto.changes)
    session.miss_send_len = message.miss_send_len
    asked = _INVALID_TTL if message.flags & INVALID_TTL_TO_CONTROLLER else 0
    master, slave = session.async_config.packet_in
    session.async_config = replace(session.async_config, packet_in=(master & ~_INVALID_TTL | asked, slave))


def _role(call: Call, message: of.RoleRequest) -> Message:
    generation = call.agent.generation_ids.get(call.bridge.name)
    if message.role in (of.Role.MASTER, of.Role.SLAVE) and message.generation_id is not None:
        # Compare the ids modulo 2**64 (OpenFlow 1.3.5, 6.3.6).
        if generation is not None and (message.generation_id - generation) & 1 << 63:
            raise OpenFlowError(Fault.OFPRRFC_STALE, "stale generation id")
        generation = call.agent.generation_ids[call.bridge.name] = message.generation_id
    if message.role is of.Role.MASTER:
        for other in call.agent.sessions_of(call.bridge):
            if other is not call.session and other.role is of.Role.MASTER:
                other.role = of.Role.SLAVE
                other.notify(of.RoleStatus(of.Role.SLAVE, 0, generation))
    if message.role is not of.Role.NOCHANGE:
        call.session.role = message.role
    return of.RoleReply(call.session.role, generation)


def _controller_id(call: Call, message: of.SetControllerId) -> None:
    call.session.controller_id = message.controller_id


def _set_async(call: Call, message: of.SetAsync) -> None:
    """Set the asynchronous message configuration. This also enables such messages on a service connection."""
    call.session.async_config = message.applied_to(call.session.async_config)
    if call.session.service and not call.session.miss_send_len:
        call.session.miss_send_len = DEFAULT_MISS_SEND_LEN


def _ignore(call: Call, message: object) -> None:
    """Ignore a message that the connection has already handled."""


HANDLERS: Handlers = {
    **dict.fromkeys(
        (of.Hello, of.EchoReply, of.Error, of.SetPacketInFormat, of.SetFlowFormat, of.FlowModTableId, of.FlowAge),
        _ignore,
    ),
    of.EchoRequest: lambda call, message: of.EchoReply(message.data),
    of.BarrierRequest: _barrier,
    of.DescRequest: lambda call, message: of.DescReply(MANUFACTURER, "Open vSwitch", VERSION, "None", "None"),
    of.FeaturesRequest: _features,
    of.GetConfigRequest: _get_config,
    of.SetConfig: _set_config,
    of.RoleRequest: _role,
    of.SetControllerId: _controller_id,
    of.SetAsync: _set_async,
    of.GetAsyncRequest: lambda call, message: of.GetAsyncReply(call.session.async_config),
}
