"""Encodes and decodes the standard actions that write fields.

OpenFlow 1.0 and 1.1 have a dedicated action for some fields, and later versions have Set-Field. Nicira's load action is
the fallback.
"""

from __future__ import annotations

from struct import Struct

from pyovn.core.caches import clearable_dict
from pyovn.openflow.action import MODIFIERS, ModField, Move, PushVlan, SetField, SetVlanPcp, SetVlanVid
from pyovn.openflow.actions.bitmap import action_types
from pyovn.openflow.actions.registry import (
    ONF_COPY_FIELD,
    decodes,
    decodes_nicira,
    encode_actions,
    encodes,
    nicira,
    standard,
)
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.nicira.registers import decode_move, decode_written_entry, encode_entry, encode_load, encode_move
from pyovn.openflow.versions import OF10, OF11, OF12, OF15
from pyovn.openflow.wire.subfield import oxm_header
from pyovn.packet import slot

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from pyovn.openflow.action import Action, Actions
    from pyovn.openflow.fields import Field

_SET_FIELD = 25
_COPY_FIELD = 28
_COPY = Struct(">HHH2x")
_NICIRA10 = {"set_mpls_label": 30, "set_mpls_tc": 31, "set_mpls_ttl": 25}
"""The Nicira subtypes that express these OpenFlow 1.1 actions in OpenFlow 1.0."""
_TYPES = {version: action_types(version) for version in (OF10, OF11, OF12)}
_WORDS = {name: word for word, name in MODIFIERS.items() if name != "nw_ttl" and "mpls" not in name}
_WORDS |= {"udp_src": "mod_tp_src", "udp_dst": "mod_tp_dst"}
"""For each field, the name of the action that sets it before OpenFlow 1.2, where Set-Field does not exist."""

MAX_REMEMBERED = 4096
_encoded: dict[tuple[Field, int, int, int], bytes] = clearable_dict()
"""A cache of recently encoded Set-Field actions. A flow that floods to a logical switch's ports has two such actions
per port, and is sent again whenever a port is added.
"""


@encodes(SetField)
def _encode_set_field(action: SetField, version: int) -> bytes:
    field = action.field
    if version < OF15 and (action.load or action.mask != field.full):
        return encode_load(field, action.value, action.mask)
    if version >= OF12:
        return _set_field(field, action.value, action.mask, version)
    older = _older(field.name, action.value)
    return encode_actions(older, version) if older else encode_load(field, action.value, action.mask)


def _older(name: str, value: int) -> Actions:
    if name == "ip_dscp":
        name = "nw_tos"
        value = value << 2
    if name in _WORDS:
        return (ModField(FIELDS[name], value, FIELDS[name].full, word=_WORDS[name]),)
    if name == "vlan_vid":
        return (SetVlanVid(value, False),)
    if name == "vlan_pcp":
        return (SetVlanPcp(value, False),)
    return ()


def _set_field(field: Field, value: int, mask: int, version: int) -> bytes:
    key = field, value, mask, version
    data = _encoded.get(key)
    if data is None:
        if len(_encoded) >= MAX_REMEMBERED:
            _encoded.clear()
        if field.name == "vlan_vid" and mask == field.full:
            value |= slot.VLAN_PRESENT
        data = _encoded[key] = standard(_SET_FIELD, encode_entry(field, oxm_header(field, version), value, mask))
    return data


@decodes(_SET_FIELD)
def _decode_set_field(data: bytes, version: int) -> Action:
    action = decode_written_entry(data, 4)
    if action.mask != action.field.full and version < OF15:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_MASK, "Set-Field with a mask requires OpenFlow 1.5")
    return action


@encodes(ModField)
def _encode_modifier(action: ModField, version: int) -> bytes:
    field = action.field
    word = action.word
    is_vague = word.startswith("mod_tp") and not action.knows_protocol
    kind = _TYPES[min(version, OF11 if is_vague else OF12)].get(word)
    if kind is not None:
        return standard(kind, action.value.to_bytes(field.size))
    if version >= OF12:
        field, value = (FIELDS["ip_dscp"], action.value >> 2) if word == "mod_nw_tos" else (field, action.value)
        return _set_field(field, value, field.full, version)
    if word in _NICIRA10:
        return nicira(_NICIRA10[word], bytes(-10 % field.size) + action.value.to_bytes(field.size))
    return encode_load(field, action.value, field.full)


def _value(data: bytes, field: Field) -> int:
    """Decode an action's only argument, which is the first aligned number after the action header."""
    at = 10 + -10 % field.size if data[0] == 0xFF else 4
    value = int.from_bytes(data[at : at + field.size])
    if not 0 <= len(data) - at - field.size < 8:
        raise OpenFlowError(Fault.OFPBAC_BAD_LEN, f"bad length {len(data)} for an action that sets {field.name}")
    if value & ~field.full:
        raise OpenFlowError(Fault.OFPBAC_BAD_ARGUMENT, f"value {value} is out of range for {field.name}")
    return value


def _register(word: str, decoder: Callable[[bytes, int], Action]) -> None:
    decodes(_TYPES[OF11][word])(decoder)
    if word in _TYPES[OF10]:
        decodes(_TYPES[OF10][word], of10=True)(decoder)
    elif word in _NICIRA10:
        decodes_nicira(_NICIRA10[word])(decoder)


def _modifier(word: str, field: Field) -> Callable[[bytes, int], Action]:
    return lambda data, version: ModField(field, _value(data, field), field.full, word=word)


for _word, _name in MODIFIERS.items():
    _register(_word, _modifier(_word, FIELDS[_name]))
_register("set_vlan_vid", lambda data, version: SetVlanVid(_value(data, FIELDS["vlan_vid"]), version == OF10))
_register("set_vlan_pcp", lambda data, version: SetVlanPcp(_value(data, FIELDS["vlan_pcp"]), version == OF10))


@encodes(SetVlanVid, SetVlanPcp)
def _encode_vlan(action: SetVlanVid | SetVlanPcp, version: int) -> bytes:
    """From OpenFlow 1.1 on, the VLAN id and priority can be set only in an existing tag, so push a tag first if the
    packet may be untagged.
    """
    field, value = (
        (FIELDS["vlan_vid"], action.vid) if isinstance(action, SetVlanVid) else (FIELDS["vlan_pcp"], action.pcp)
    )
    push = encode_actions((PushVlan(),), version) if action.pushes and not action.is_tagged else b""
    if version >= OF12:
        return push + _set_field(field, value, field.full, version)
    return push + standard(_TYPES[version][f"set_{field.name}"], value.to_bytes(field.size))


@encodes(Move)
def _encode_move(action: Move, version: int) -> bytes:
    if version < OF15:
        return encode_move(action)
    body = _COPY.pack(action.source.bits, action.source.offset, action.target.offset)
    return standard(_COPY_FIELD, body + oxm_header(action.source.field).exact + oxm_header(action.target.field).exact)


decodes(_COPY_FIELD)(lambda data, version: decode_move(data, 4, 12))
decodes_nicira(ONF_COPY_FIELD)(lambda data, version: decode_move(data, 12, 20))
