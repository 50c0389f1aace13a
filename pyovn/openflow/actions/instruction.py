"""Encodes and decodes instructions (OpenFlow 1.5.1, 7.2.5).

In memory, a flow's instructions are one flat tuple: the actions of Apply-Actions, and one object for each other
instruction. In OpenFlow 1.5 the meter is an action, not an instruction.
"""

from __future__ import annotations

from struct import Struct

from pyovn.core.caches import clearable_dict
from pyovn.openflow.action import Action, Actions, ClearActions, GotoTable, Meter, WriteActions, WriteMetadata
from pyovn.openflow.actions.registry import decode_actions, encode_actions
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.versions import OF10, OF13, OF15

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Final

_HEAD: Final = Struct(">HH")
_LIST: Final = Struct(">HH4x")
_GOTO: Final = Struct(">HHB3x")
_METADATA: Final = Struct(">HH4xQQ")
_METER: Final = Struct(">HHI")
_GOTO_TABLE: Final = 1
_WRITE_METADATA: Final = 2
_WRITE: Final = 3
_APPLY: Final = 4
_CLEAR: Final = 5
_METER_KIND: Final = 6


INSTRUCTION_ORDER: Final[dict[type, int]] = {Meter: 0, ClearActions: 2, WriteActions: 3, WriteMetadata: 4, GotoTable: 5}
"""Each instruction's position in the order of execution. Apply-Actions has position 1."""
_POSITIONS: Final = 6


_MAX_KEPT: Final = 1 << 14
_MAX_KEPT_BYTES: Final = 512
_decoded: Final[dict[tuple[bytes, int], Actions | None]] = clearable_dict()
"""A cache of decoded instructions, keyed by bytes and version. Most never recur, so the first occurrence stores only
None and the second stores the result.
"""
_last_long: Final[dict[tuple[bytes, int], Actions]] = clearable_dict()
"""The last instructions that were too long for `_decoded`. Consecutive flows have the same ones if many ACLs share the
addresses of a set.
"""
_kept: Final[dict[tuple[int, int], tuple[Actions, bytes]]] = clearable_dict()
"""A cache of encoded instructions, keyed by the `id` of their actions. It keeps the actions alive, so that the `id` is
not reused.
"""


def encode_instructions(actions: Actions, version: int) -> bytes:
    """Encode `actions` as instructions, in their order of execution.

    The result is cached, because many flows share their actions.
    """
    key = id(actions), version
    known = _kept.get(key)
    if known is None:
        if len(_kept) >= _MAX_KEPT:
            _kept.clear()
        known = _kept[key] = actions, _encode(actions, version)
    return known[1]


def _encode(actions: Actions, version: int) -> bytes:
    if version == OF10:
        return encode_actions(actions, version)
    if version < OF13:
        actions = tuple(action for action in actions if type(action) is not Meter)
    instructions: list[Action] | None = None
    for action in actions:
        if type(action) in INSTRUCTION_ORDER and not (type(action) is Meter and version >= OF15):
            instructions = instructions or []
            instructions.append(action)
    if instructions is None:
        return _apply(actions, version) if actions else b""
    applied = tuple(action for action in actions if action not in instructions)
    parts = {INSTRUCTION_ORDER[type(action)]: _encode_one(action, version) for action in instructions}
    if len(parts) < len(instructions):
        raise OpenFlowError(Fault.OFPBIC_DUP_INST, "an instruction type appears more than once")
    if applied:
        parts[1] = _apply(applied, version)
    return b"".join(parts[place] for place in sorted(parts))


def _apply(actions: Actions, version: int) -> bytes:
    encoded = encode_actions(actions, version)
    return _LIST.pack(_APPLY, 8 + len(encoded)) + encoded


def _encode_one(action: Action, version: int) -> bytes:
    match action:
        case GotoTable(table):
            return _GOTO.pack(_GOTO_TABLE, 8, table)
        case WriteMetadata(value, mask):
            return _METADATA.pack(_WRITE_METADATA, 24, value, mask)
        case WriteActions(actions):
            encoded = encode_actions(actions, version)
            return encoded and _LIST.pack(_WRITE, 8 + len(encoded)) + encoded
        case ClearActions():
            return _LIST.pack(_CLEAR, 8)
        case Meter(meter_id):
            return _METER.pack(_METER_KIND, 8, meter_id)
        case _:
            raise OpenFlowError(Fault.OFPBIC_UNKNOWN_INST, f"{type(action).__name__} is not an instruction")


def decode_instructions(data: bytes, version: int) -> Actions:
    """Decode instructions into one tuple in order of execution.

    Flows with the same instructions share the tuple, to save memory.
    """
    key = data, version
    if len(data) > _MAX_KEPT_BYTES:
        actions = _last_long.get(key)
        if actions is None:
            _last_long.clear()
            actions = _last_long[key] = _decode(data, version)
        return actions

    actions = _decoded.get(key)
    if actions is None:
        if len(_decoded) >= _MAX_KEPT:
            _decoded.clear()
        actions = _decode(data, version)
        _decoded[key] = actions if key in _decoded else None
    return actions


def _decode(data: bytes, version: int) -> Actions:
    if version == OF10:
        return decode_actions(data, version)
    if len(data) % 8:
        raise OpenFlowError(
            Fault.OFPBIC_BAD_LEN,
            f"OpenFlow message instructions length {len(data)} is not a multiple of 8",
            "ofp_actions",
        )
    parts: list[Actions | None] = [None] * _POSITIONS
    at = 0
    while at < len(data):
        kind, size = _HEAD.unpack_from(data, at)
        if size < 8 or size % 8 or at + size > len(data):
            raise OpenFlowError(
                Fault.OFPBIC_BAD_LEN, f"bad instruction length {size}, with {len(data) - at} bytes left"
            )
        position, actions = _decode_one(data[at : at + size], kind, version)
        if parts[position] is not None:
            raise OpenFlowError(Fault.OFPBIC_DUP_INST, "an instruction type appears more than once")
        parts[position] = actions
        at += size
    found: Actions = ()
    for part in parts:
        if part:
            found += part
    return found


_SIZES: Final = {_GOTO_TABLE: 8, _WRITE_METADATA: 24, _CLEAR: 8, _METER_KIND: 8}


def _decode_one(data: bytes, kind: int, version: int) -> tuple[int, Actions]:
    """Decode one instruction. Returns its position in the order of execution, and its actions."""
    if kind in _SIZES and len(data) != _SIZES[kind]:
        raise OpenFlowError(Fault.OFPBIC_BAD_LEN, f"bad length {len(data)} for an instruction of type {kind}")
    if kind == _APPLY:
        return 1, decode_actions(data[8:], version)
    if kind == _WRITE:
        return 3, (WriteActions(decode_actions(data[8:], version)),)
    if kind == _CLEAR:
        return 2, (ClearActions(),)
    if kind == _GOTO_TABLE:
        return 5, (GotoTable(data[4]),)
    if kind == _WRITE_METADATA:
        _, _, value, mask = _METADATA.unpack(data)
        return 4, (WriteMetadata(value, mask),)
    if kind == _METER_KIND and version < OF15:
        return 0, (Meter(_METER.unpack(data)[2]),)
    raise OpenFlowError(
        Fault.OFPBIC_BAD_EXPERIMENTER if kind == 0xFFFF else Fault.OFPBIC_UNKNOWN_INST,
        f"unknown instruction type {kind}",
    )
