"""The requests by which ovn-controller copies connections between gateways."""

from __future__ import annotations

from pyovn.core.budget import Steps
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.messages.connection_records import (
    ConnectionsMod,
    ConnectionsModReply,
    LastingReply,
    LastingRequest,
)
from pyovn.packet import connection_record
from pyovn.packet.connection_record import Change
from pyovn.vswitch.datapath.interface import ConnectionRecords
from pyovn.vswitch.sessions.session import Call, Handlers

RECORDS_IN_A_REPLY = 640
WRITES_AT_ONCE = 32
MAX_TIMEOUT_S = 30 * 86400


def _records_of(call: Call) -> ConnectionRecords:
    records = call.ofproto.datapath.connections.records
    if records is None:
        raise OpenFlowError(Fault.OFPBRC_BAD_TYPE, "the kernel module's connections are reached by ctnetlink")
    return records


def _read(call: Call, message: LastingRequest) -> None:
    zones = set(connection_record.split(message.zones, 2))
    page = _records_of(call).lasting(zones, message.position, call.now)
    starts = range(0, max(len(page.records), 1), RECORDS_IN_A_REPLY)
    for start in starts:
        part = b"".join(page.records[start : start + RECORDS_IN_A_REPLY])
        call.reply(LastingReply(page.position, start != starts[-1], part))


def _write(call: Call, message: ConnectionsMod) -> Steps:
    call.refuse_secondary()
    table = _records_of(call)
    records = list(connection_record.split(message.records))
    if len(message.records) % connection_record.SIZE:
        raise OpenFlowError(Fault.OFPBRC_BAD_LEN, "the last record is incomplete")
    is_known = message.change <= max(Change) and message.timeout_s <= MAX_TIMEOUT_S
    if not is_known or not all(map(connection_record.is_valid, records)):
        raise OpenFlowError(Fault.OFPBPC_BAD_VALUE, "the change, its timeout or a record is invalid")

    refused = []
    for number, record in enumerate(records, 1):
        if message.change == Change.REMOVE:
            table.remove(record, call.now)
        else:
            exists = table.renew(record, message.timeout_s, call.now)
            if message.change == Change.ADD and not exists and not table.add(record, message.timeout_s, call.now):
                refused.append(record)
        if not number % WRITES_AT_ONCE:
            yield
    call.reply(ConnectionsModReply(b"".join(refused)))


HANDLERS: Handlers = {LastingRequest: _read, ConnectionsMod: _write}
