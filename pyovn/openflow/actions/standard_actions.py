"""Encodes and decodes the standard OpenFlow actions for each version."""

from __future__ import annotations

from struct import Struct

from pyovn.openflow import ports
from pyovn.openflow.action import (
    Action,
    ClearActions,
    DecMplsTtl,
    DecTtl,
    Enqueue,
    GotoTable,
    Group,
    Meter,
    Output,
    PopMpls,
    PopQueue,
    PopVlan,
    PushMpls,
    PushVlan,
    Resubmit,
    SetQueue,
    WriteActions,
)
from pyovn.openflow.actions.registry import decodes, decodes_nicira, encode_actions, encodes, nicira, standard
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.ports import format_port
from pyovn.openflow.versions import OF10, OF15

_OUTPUT10 = Struct(">HHHH")
_ENQUEUE = Struct(">HHH6xI")
_OUTPUT = Struct(">HHIH6x")
_SHORT = Struct(">HHH2x")
_WORD = Struct(">HHI")
_NX_SHORT = Struct(">H4x")
_NX_WORD = Struct(">2xI")


@encodes(Output)
def _encode_output(action: Output, version: int) -> bytes:
    if version == OF10:
        return _OUTPUT10.pack(0, 8, action.port, action.max_len)
    return _OUTPUT.pack(0, 16, ports.to_wide(action.port), action.max_len)


@decodes(0, of10=True)
def _decode_output10(data: bytes, version: int) -> Action:
    _, _, port, max_len = _OUTPUT10.unpack(data)
    return _output(port, max_len)


def _output(port: int, max_len: int) -> Output:
    if ports.MAX <= port < ports.IN_PORT or port == ports.NONE:
        raise OpenFlowError(Fault.OFPBAC_BAD_OUT_PORT, f"invalid output port {format_port(port)}")
    return Output(port, max_len)


@decodes(0)
def _decode_output(data: bytes, version: int) -> Action:
    _, _, port, max_len = _OUTPUT.unpack(data)
    try:
        return _output(ports.from_wide(port), max_len)
    except ValueError as error:
        raise OpenFlowError(Fault.OFPBAC_BAD_OUT_PORT, str(error)) from None


@encodes(Group)
def _encode_group(action: Group, version: int) -> bytes:
    return nicira(40, _NX_WORD.pack(action.group_id)) if version == OF10 else _WORD.pack(22, 8, action.group_id)


@encodes(SetQueue)
def _encode_set_queue(action: SetQueue, version: int) -> bytes:
    return nicira(4, _NX_WORD.pack(action.queue_id)) if version == OF10 else _WORD.pack(21, 8, action.queue_id)


@encodes(Meter)
def _encode_meter(action: Meter, version: int) -> bytes:
    if version == OF10:
        return b""
    if version < OF15:
        raise OpenFlowError(Fault.OFPBAC_BAD_TYPE, "a meter is an instruction before OpenFlow 1.5")
    return _WORD.pack(29, 8, action.meter_id)


@encodes(WriteActions, ClearActions)
def _encode_instruction(action: WriteActions | ClearActions, version: int) -> bytes:
    """OpenFlow 1.0 cannot express Write-Actions or Clear-Actions, so they are encoded as nothing."""
    if version != OF10:
        raise OpenFlowError(Fault.OFPBAC_BAD_TYPE, f"{type(action).__name__} is an instruction, not an action")
    return b""


@encodes(GotoTable)
def _encode_goto_table(action: GotoTable, version: int) -> bytes:
    """OpenFlow 1.0 has no Goto-Table, so encode it as a resubmit."""
    if version != OF10:
        raise OpenFlowError(Fault.OFPBAC_BAD_TYPE, "GotoTable is an instruction, not an action")
    return encode_actions((Resubmit(ports.IN_PORT, action.table),), version)


@encodes(Enqueue)
def _encode_enqueue(action: Enqueue, version: int) -> bytes:
    """Only OpenFlow 1.0 has Enqueue. For later versions, set the queue, output, and restore the queue."""
    if version == OF10:
        return _ENQUEUE.pack(11, 16, action.port, action.queue_id)
    return encode_actions((SetQueue(action.queue_id), Output(action.port), PopQueue()), version)


@decodes(11, of10=True)
def _decode_enqueue(data: bytes, version: int) -> Action:
    return Enqueue(*_ENQUEUE.unpack(data)[2:])


@decodes(22)
def _decode_group(data: bytes, version: int) -> Action:
    return Group(_WORD.unpack(data)[2])


@decodes(21)
def _decode_set_queue(data: bytes, version: int) -> Action:
    return SetQueue(_WORD.unpack(data)[2])


@decodes(29)
def _decode_meter(data: bytes, version: int) -> Action:
    if version < OF15:
        raise OpenFlowError(Fault.OFPBAC_BAD_TYPE, "a meter is an instruction before OpenFlow 1.5")
    return Meter(_WORD.unpack(data)[2])


@decodes_nicira(40)
def _decode_nicira_group(data: bytes, version: int) -> Action:
    return Group(int.from_bytes(data[12:16], "big"))


@decodes_nicira(4)
def _decode_nicira_set_queue(data: bytes, version: int) -> Action:
    return SetQueue(int.from_bytes(data[12:16], "big"))


# Actions on VLAN tags, MPLS labels and TTLs.


@encodes(PushVlan)
def _encode_push_vlan(action: PushVlan, version: int) -> bytes:
    """OpenFlow 1.0 has no Push-VLAN and needs none: setting the VLAN id or priority adds a tag."""
    return b"" if version == OF10 else _SHORT.pack(17, 8, action.eth_type)


@encodes(PushMpls)
def _encode_push_mpls(action: PushMpls, version: int) -> bytes:
    return nicira(23, _NX_SHORT.pack(action.eth_type)) if version == OF10 else _SHORT.pack(19, 8, action.eth_type)


@encodes(PopMpls)
def _encode_pop_mpls(action: PopMpls, version: int) -> bytes:
    return nicira(24, _NX_SHORT.pack(action.eth_type)) if version == OF10 else _SHORT.pack(20, 8, action.eth_type)


@encodes(PopVlan)
def _encode_pop_vlan(action: PopVlan, version: int) -> bytes:
    return standard(3 if version == OF10 else 18, b"")


@encodes(DecMplsTtl)
def _encode_dec_mpls_ttl(action: DecMplsTtl, version: int) -> bytes:
    return nicira(26, bytes(6)) if version == OF10 else standard(16, b"")


@decodes(17)
def _decode_push_vlan(data: bytes, version: int) -> Action:
    eth_type = _SHORT.unpack(data)[2]
    if eth_type not in (0x8100, 0x88A8):
        raise OpenFlowError(
            Fault.OFPBAC_BAD_ARGUMENT, f"push_vlan needs Ethernet type 0x8100 or 0x88a8, not {eth_type:#06x}"
        )
    return PushVlan(eth_type)


@decodes(18)
@decodes(3, of10=True)
def _decode_pop_vlan(data: bytes, version: int) -> Action:
    return PopVlan(strips=version == OF10)


@decodes(19)
def _decode_push_mpls(data: bytes, version: int) -> Action:
    return PushMpls(_mpls_type(_SHORT.unpack(data)[2]))


@decodes_nicira(23)
def _decode_nicira_push_mpls(data: bytes, version: int) -> Action:
    return PushMpls(_mpls_type(int.from_bytes(data[10:12], "big")))


def _mpls_type(eth_type: int) -> int:
    if eth_type not in (0x8847, 0x8848):
        raise OpenFlowError(
            Fault.OFPBAC_BAD_ARGUMENT, f"push_mpls needs Ethernet type 0x8847 or 0x8848, not {eth_type:#06x}"
        )
    return eth_type


@decodes(20)
def _decode_pop_mpls(data: bytes, version: int) -> Action:
    return PopMpls(_SHORT.unpack(data)[2])


@decodes_nicira(24)
def _decode_nicira_pop_mpls(data: bytes, version: int) -> Action:
    return PopMpls(int.from_bytes(data[10:12], "big"))


@decodes(16)
@decodes_nicira(26)
def _decode_dec_mpls_ttl(data: bytes, version: int) -> Action:
    return DecMplsTtl()


@encodes(DecTtl)
def _encode_dec_ttl(action: DecTtl, version: int) -> bytes:
    if action.controllers == (0,):
        return nicira(18, bytes(6)) if version == OF10 else standard(24, b"")
    ids = b"".join(number.to_bytes(2, "big") for number in action.controllers)
    return nicira(21, len(action.controllers).to_bytes(2, "big") + bytes(4) + ids)


@decodes(24)
@decodes_nicira(18)
def _decode_dec_ttl(data: bytes, version: int) -> Action:
    return DecTtl()


@decodes_nicira(21)
def _decode_dec_ttl_controllers(data: bytes, version: int) -> Action:
    if any(data[12:16]):
        raise OpenFlowError(Fault.NXBRC_MUST_BE_ZERO, "dec_ttl action has nonzero padding")
    count = int.from_bytes(data[10:12], "big")
    ids = data[16 : 16 + 2 * count]
    if len(ids) < 2 * count:
        raise OpenFlowError(
            Fault.OFPBAC_BAD_LEN, f"dec_ttl of {len(data)} bytes is too short for {count} controller ids"
        )
    return DecTtl(tuple(int.from_bytes(ids[n : n + 2], "big") for n in range(0, len(ids), 2)))
