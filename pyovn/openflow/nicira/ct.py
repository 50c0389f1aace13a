"""Connection tracking actions: NXAST_CT, containing NXAST_NAT and the actions of `exec`, and NXAST_CT_CLEAR."""

from __future__ import annotations

from struct import Struct

from pyovn.openflow.action import Action, Ct, CtClear, Nat
from pyovn.openflow.actions.registry import decode_actions, decodes_nicira, encode_actions, encodes, nicira
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.fields import Subfield
from pyovn.openflow.text.value_text import parse_ipv4, parse_ipv6
from pyovn.openflow.wire.subfield import header_of_32_bits, pack_range, subfield_of
from pyovn.packet.address import format_ipv4, format_ipv6

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Final

CT: Final = 35
NAT: Final = 36
CT_CLEAR: Final = 43
_COMMIT: Final = 1
_FORCE: Final = 2
_SRC: Final = 1
_DST: Final = 2
_PERSISTENT: Final = 4
_HASH: Final = 8
_RANDOM: Final = 16
_KINDS: Final = {"": 0, "src": _SRC, "dst": _DST}
_PRESENT: Final = ((1, 4), (2, 4), (4, 16), (8, 16), (16, 2), (32, 2))
"""The presence bit and size in bytes of each optional NAT field, in wire order: first and last IPv4 address, IPv6
address and port.
"""

_CT: Final = Struct(">HIHB3xH")
_NAT: Final = Struct(">2xHH")


@encodes(Ct)
def _encode_ct(action: Ct, version: int) -> bytes:
    flags = (_COMMIT if action.commit else 0) | (_FORCE if action.force else 0)
    if isinstance(action.zone, Subfield):
        header = int.from_bytes(header_of_32_bits(action.zone.field), "big")
        zone = pack_range(action.zone)
    else:
        header = 0
        zone = action.zone
    return nicira(CT, _CT.pack(flags, header, zone, action.table, action.alg) + encode_actions(action.actions, version))


@decodes_nicira(CT)
def _decode_ct(data: bytes, version: int) -> Action:
    flags, header, zone, table, alg = _CT.unpack_from(data, 10)
    if flags & _FORCE and not flags & _COMMIT:
        raise OpenFlowError(Fault.OFPBAC_BAD_ARGUMENT, "the force flag of a ct action requires the commit flag")
    source = subfield_of(header, zone) if header else zone
    if isinstance(source, Subfield) and source.bits != 16:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_LEN, f"a conntrack zone field must have 16 bits, not {source.bits}")
    actions = decode_actions(data[24:], version)
    return Ct(bool(flags & _COMMIT), bool(flags & _FORCE), source, table, alg, actions)


@encodes(CtClear)
def _encode_ct_clear(action: CtClear, version: int) -> bytes:
    return nicira(CT_CLEAR, bytes(6))


@decodes_nicira(CT_CLEAR)
def _decode_ct_clear(data: bytes, version: int) -> Action:
    return CtClear()


@encodes(Nat)
def _encode_nat(action: Nat, version: int) -> bytes:
    flags = _KINDS[action.kind]
    flags |= (
        (_PERSISTENT if action.persistent else 0) | (_HASH if action.hash else 0) | (_RANDOM if action.random else 0)
    )
    present = 0
    body = b""
    for place, address in enumerate((action.address, action.last_address)):
        if ":" in address:
            present |= 4 << place
            body += parse_ipv6(address).to_bytes(16)
        elif address:
            present |= 1 << place
            body += parse_ipv4(address).to_bytes(4)
    for place, port in enumerate((action.port, action.last_port)):
        if port and action.address:
            present |= 16 << place
            body += port.to_bytes(2)
    return nicira(NAT, _NAT.pack(flags, present) + body)


def _format_nat_address(ipv4: int | None, ipv6: int | None) -> str:
    if ipv4 is not None:
        return format_ipv4(ipv4)
    if ipv6 is not None:
        return format_ipv6(ipv6)
    return ""


@decodes_nicira(NAT)
def _decode_nat(data: bytes, version: int) -> Action:
    flags, present = _NAT.unpack_from(data, 10)
    if (flags & _SRC and flags & _DST) or flags > 31:
        raise OpenFlowError(Fault.OFPBAC_BAD_ARGUMENT, f"invalid nat flags {flags:#x}")
    at = 16
    parts = {}
    for bit, size in _PRESENT:
        if present & bit:
            parts[bit] = int.from_bytes(data[at : at + size], "big")
            at += size
    if at > len(data) or (present & 3 and present & 12):
        raise OpenFlowError(
            Fault.OFPBAC_BAD_ARGUMENT, f"nat range (fields {present:#x}) is truncated or mixes IPv4 and IPv6"
        )
    if any(high in parts and parts.get(low, 1 << 128) > parts[high] for low, high in ((1, 2), (4, 8), (16, 32))):
        raise OpenFlowError(Fault.OFPBAC_BAD_ARGUMENT, "the end of the nat range is lower than its start")
    first = _format_nat_address(parts.get(1), parts.get(4))
    last = _format_nat_address(parts.get(2), parts.get(8))
    kind = ""
    if flags & _SRC:
        kind = "src"
    elif flags & _DST:
        kind = "dst"
    return Nat(
        kind,
        first,
        last,
        parts.get(16, 0),
        parts.get(32, 0),
        bool(flags & _PERSISTENT),
        bool(flags & _HASH),
        bool(flags & _RANDOM),
    )
