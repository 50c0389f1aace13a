"""Nicira's actions that control processing: resubmit, clone, conjunction and others."""

from __future__ import annotations

from struct import Struct

from pyovn.openflow.action import (
    THIS_TABLE,
    Action,
    Clone,
    Conjunction,
    DebugRecirc,
    DebugSlow,
    Exit,
    FinTimeout,
    Note,
    OutputTruncated,
    PopQueue,
    Resubmit,
    SetTunnel,
    WriteMetadata,
    set_field,
)
from pyovn.openflow.actions.registry import decode_actions, decodes_nicira, encode_actions, encodes, nicira
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.versions import OF12

RESUBMIT = 1
SET_TUNNEL = 2
POP_QUEUE = 5
NOTE = 8
SET_TUNNEL64 = 9
RESUBMIT_TABLE = 14
EXIT = 17
FIN_TIMEOUT = 19
WRITE_METADATA = 22
CONJUNCTION = 34
OUTPUT_TRUNC = 39
CLONE = 42
RESUBMIT_TABLE_CT = 44

_RESUBMIT = Struct(">HHIHHB3x")
_CONJUNCTION = Struct(">BBI")
_SHORTS = Struct(">HH")
_TRUNC = Struct(">HI")


@encodes(Resubmit)
def _encode_resubmit(action: Resubmit, version: int) -> bytes:
    if action.ct:
        subtype = RESUBMIT_TABLE_CT
    elif action.table == THIS_TABLE:
        subtype = RESUBMIT
    else:
        subtype = RESUBMIT_TABLE
    return _RESUBMIT.pack(0xFFFF, 16, 0x2320, subtype, action.port, 0 if subtype == RESUBMIT else action.table)


@decodes_nicira(RESUBMIT, RESUBMIT_TABLE, RESUBMIT_TABLE_CT)
def _decode_resubmit(data: bytes, version: int) -> Action:
    _, _, _, subtype, port, table = _RESUBMIT.unpack(data)
    return Resubmit(port, THIS_TABLE if subtype == RESUBMIT else table, subtype == RESUBMIT_TABLE_CT)


@encodes(Conjunction)
def _encode_conjunction(action: Conjunction, version: int) -> bytes:
    return nicira(CONJUNCTION, _CONJUNCTION.pack(action.clause - 1, action.clauses, action.conj_id))


@decodes_nicira(CONJUNCTION)
def _decode_conjunction(data: bytes, version: int) -> Action:
    clause, clauses, conj_id = _CONJUNCTION.unpack_from(data, 10)
    if not 2 <= clauses <= 64 or clause >= clauses:
        raise OpenFlowError(Fault.OFPBAC_BAD_ARGUMENT, f"conjunction clause {clause + 1} of {clauses} is out of range")
    return Conjunction(conj_id, clause + 1, clauses)


@encodes(Clone)
def _encode_clone(action: Clone, version: int) -> bytes:
    return nicira(CLONE, bytes(6) + encode_actions(action.actions, version))


@decodes_nicira(CLONE)
def _decode_clone(data: bytes, version: int) -> Action:
    return Clone(decode_actions(data[16:], version))


@encodes(OutputTruncated)
def _encode_truncated(action: OutputTruncated, version: int) -> bytes:
    return nicira(OUTPUT_TRUNC, _TRUNC.pack(action.port, action.max_len))


@decodes_nicira(OUTPUT_TRUNC)
def _decode_truncated(data: bytes, version: int) -> Action:
    return OutputTruncated(*_TRUNC.unpack_from(data, 10))


@encodes(Note)
def _encode_note(action: Note, version: int) -> bytes:
    return nicira(NOTE, action.data.ljust(6, b"\0"))


@decodes_nicira(NOTE)
def _decode_note(data: bytes, version: int) -> Action:
    return Note(data[10:])


def _without_arguments(kind: type, subtype: int) -> None:
    encodes(kind)(lambda action, version: nicira(subtype, b""))
    decodes_nicira(subtype)(lambda data, version: kind())


for _kind, _subtype in ((Exit, EXIT), (PopQueue, POP_QUEUE), (DebugSlow, 254), (DebugRecirc, 255)):
    _without_arguments(_kind, _subtype)


@encodes(SetTunnel)
def _encode_set_tunnel(action: SetTunnel, version: int) -> bytes:
    if version >= OF12:
        return encode_actions((set_field("tun_id", action.tun_id),), version)
    if action.tun_id <= 0xFFFFFFFF and not action.wide:
        return nicira(SET_TUNNEL, bytes(2) + action.tun_id.to_bytes(4, "big"))
    return nicira(SET_TUNNEL64, bytes(6) + action.tun_id.to_bytes(8, "big"))


@decodes_nicira(SET_TUNNEL)
def _decode_set_tunnel(data: bytes, version: int) -> Action:
    return SetTunnel(int.from_bytes(data[12:16], "big"))


@decodes_nicira(SET_TUNNEL64)
def _decode_set_tunnel64(data: bytes, version: int) -> Action:
    return SetTunnel(int.from_bytes(data[16:24], "big"), wide=True)


@encodes(FinTimeout)
def _encode_fin_timeout(action: FinTimeout, version: int) -> bytes:
    return nicira(FIN_TIMEOUT, _SHORTS.pack(action.idle_timeout, action.hard_timeout))


@decodes_nicira(FIN_TIMEOUT)
def _decode_fin_timeout(data: bytes, version: int) -> Action:
    return FinTimeout(*_SHORTS.unpack_from(data, 10))


@encodes(WriteMetadata)
def _encode_write_metadata(action: WriteMetadata, version: int) -> bytes:
    return nicira(WRITE_METADATA, bytes(6) + action.value.to_bytes(8, "big") + action.mask.to_bytes(8, "big"))


@decodes_nicira(WRITE_METADATA)
def _decode_write_metadata(data: bytes, version: int) -> Action:
    return WriteMetadata(int.from_bytes(data[16:24], "big"), int.from_bytes(data[24:32], "big"))
