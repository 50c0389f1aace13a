"""The requests by which ovn-controller copies connections between gateways."""

from __future__ import annotations

from pyovn.core.budget import Steps
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.messages.connection_records import (
    ConnectionsMod,
    ConnectionsModReply,
    EventsReply,
    EventsRequest,
    LastingReply,
    LastingRequest,
    LookupReply,
    LookupRequest,
)
from pyovn.packet import connection_record
from pyovn.packet.connection_record import KEY_SIZE, OWN_TIMEOUT, Change, Progress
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


def _read_events(call: Call, message: EventsRequest) -> None:
    table = _records_of(call)
    events, position = table.events(message.position, call.now)
    used, size = table.usage()
    body = b"".join(events.keys) + bytes(events.ended)
    call.reply(EventsReply(position, used, min(size, 0xFFFFFFFF), events.are_lost, body))


def _look_up(call: Call, message: LookupRequest) -> Steps:
    table = _records_of(call)
    if len(message.keys) % KEY_SIZE or len(message.keys) > RECORDS_IN_A_REPLY * KEY_SIZE:
        raise OpenFlowError(Fault.OFPBRC_BAD_LEN, "the last key is incomplete, or there are too many")
    entries = []
    for number, key in enumerate(connection_record.split(message.keys, KEY_SIZE), 1):
        if found := table.find(key, call.now):
            entries.append(found.record + bytes((found.progress,)))
        if not number % WRITES_AT_ONCE:
            yield
    call.reply(LookupReply(b"".join(entries)))


def write_record(table: ConnectionRecords, change: Change, record: bytes, timeout_s: int, now: float) -> bool:
    """Returns False if the record is refused."""
    found = table.find(connection_record.key_of(record), now)
    is_lasting = found is not None and found.record == record and found.progress is Progress.LASTING
    if change in (Change.RENEW, Change.REMOVE):
        if is_lasting and change is Change.RENEW:
            table.renew(record, timeout_s, now)
        elif is_lasting:
            table.remove(record, now)
        return True

    if found is not None:
        if not found.gives_way(change, record):
            if is_lasting and change is Change.ADD:
                table.renew(record, timeout_s, now)
            return found.record == record
        table.remove(found.record, now)
    if table.add(record, timeout_s, now):
        return True

    rival = table.find(connection_record.reply_key_of(record), now)
    if rival is None or not rival.gives_way(change, record):
        return False
    table.remove(rival.record, now)
    return table.add(record, timeout_s, now)


def _write(call: Call, message: ConnectionsMod) -> Steps:
    call.refuse_secondary()
    table = _records_of(call)
    records = list(connection_record.split(message.records))
    if len(message.records) % connection_record.SIZE:
        raise OpenFlowError(Fault.OFPBRC_BAD_LEN, "the last record is incomplete")
    is_known = message.change <= max(Change) and message.timeout_s <= MAX_TIMEOUT_S
    has_timeout = message.timeout_s != OWN_TIMEOUT or message.change in (Change.RENEW, Change.REMOVE)
    if not is_known or not has_timeout or not all(map(connection_record.is_valid, records)):
        raise OpenFlowError(Fault.OFPBPC_BAD_VALUE, "the change, its timeout or a record is invalid")

    refused = []
    for number, record in enumerate(records, 1):
        if not write_record(table, Change(message.change), record, message.timeout_s, call.now):
            refused.append(record)
        if not number % WRITES_AT_ONCE:
            yield
    call.reply(ConnectionsModReply(b"".join(refused)))


HANDLERS: Handlers = {
    LastingRequest: _read,
    EventsRequest: _read_events,
    LookupRequest: _look_up,
    ConnectionsMod: _write,
}
