"""Nicira's actions that copy, load and hash fields."""

from __future__ import annotations

from struct import Struct

from pyovn.openflow import ports
from pyovn.openflow.action import (
    Action,
    Bundle,
    CheckPktLarger,
    DeleteField,
    Move,
    Multipath,
    OutputField,
    Pop,
    Push,
    SetField,
)
from pyovn.openflow.actions.registry import decodes_nicira, encodes, nicira
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.fields import Field, Subfield, load_runs
from pyovn.openflow.wire.oxm import read_entry
from pyovn.openflow.wire.subfield import (
    header_of_32_bits,
    make_subfield,
    nxm_header,
    pack_range,
    read_field,
    subfield_of,
)
from pyovn.packet import slot

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.fields import Header

(
    MOVE,
    LOAD,
    MULTIPATH,
    BUNDLE,
    BUNDLE_LOAD,
    OUTPUT_REG,
    PUSH,
    POP,
    OUTPUT_REG2,
    LOAD2,
    CHECK_PKT_LARGER,
    DELETE_FIELD,
) = (
    6,
    7,
    10,
    12,
    13,
    15,
    27,
    28,
    32,
    33,
    49,
    50,
)

_LOAD = Struct(">HIQ")
_THREE = Struct(">HHH")
_TWO = Struct(">HH")
_OUTPUT = Struct(">HIH6x")
_MULTIPATH = Struct(">HH2xHHI2xHI")
_BUNDLE = Struct(">HHHIHHI4x")
_IN_PORT_HEADER = 0x00000002

HASH_FIELDS = (
    "eth_src",
    "symmetric_l4",
    "symmetric_l3l4",
    "symmetric_l3l4+udp",
    "nw_src",
    "nw_dst",
    "symmetric_l3",
)
"""The names of the sets of packet fields that `Multipath` and `Bundle` can hash, indexed by their number on
the wire.
"""
LINK_ALGORITHMS = ("modulo_n", "hash_threshold", "hrw", "iter_hash")
MEMBER_ALGORITHMS = ("active_backup", "hrw")


def encode_move(action: Move) -> bytes:
    """Encode a `Move` as NXAST_REG_MOVE."""
    body = _THREE.pack(action.source.bits, action.source.offset, action.target.offset)
    return nicira(MOVE, body + nxm_header(action.source.field).exact + nxm_header(action.target.field).exact)


def decode_move(data: bytes, numbers_at: int, headers_at: int) -> Action:
    """Decode any action that copies bits.

    The variants differ only in the positions of the bit ranges and of the field headers.
    """
    bits, source_at, target_at = _THREE.unpack_from(data, numbers_at)
    source, at = read_field(data, headers_at)
    target, _ = read_field(data, at)
    if not target.writable:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_ARGUMENT, f"{target.name} is read-only")
    return Move(make_subfield(source, source_at, bits), make_subfield(target, target_at, bits))


decodes_nicira(MOVE)(lambda data, version: decode_move(data, 10, 16))


def encode_load(field: Field, value: int, mask: int) -> bytes:
    """Encode a write to a field as one NXAST_REG_LOAD for each run of up to 64 bits in `mask`.

    Use NXAST_REG_LOAD2 for a tunnel option or a field without a 32-bit header.
    """
    header = nxm_header(field)
    if header.experimenter or header.size == 124:
        return nicira(LOAD2, encode_entry(field, header, value, mask))
    return b"".join(
        nicira(LOAD, _LOAD.pack(pack_range(run), header.value, value >> run.offset & ((1 << run.bits) - 1)))
        for run in (
            [Subfield(field, 0, field.bits)] if mask == field.full and field.bits <= 64 else load_runs(field, mask)
        )
    )


def encode_entry(field: Field, header: Header, value: int, mask: int) -> bytes:
    """Encode the value and mask that an action writes to a field, in the format of a match entry.

    A tunnel option is encoded without its leading zero bytes.
    """
    size = header.size
    is_whole = mask == field.full
    head = header.exact if is_whole else header.masked
    if size == 124:
        size = ((value if is_whole else mask).bit_length() + 7) // 8 or 1
        head = head[:3] + bytes([size if is_whole else 2 * size])
    elif size == 4 and field.slot == slot.IN_PORT and value <= ports.NONE:
        value = ports.to_wide(value)
    return head + value.to_bytes(size) + (b"" if is_whole else mask.to_bytes(size))


def decode_written_entry(data: bytes, at: int) -> SetField:
    """Decode the entry at offset `at`; the inverse of `encode_entry`. Only zero padding may follow the entry."""
    try:
        entry = read_entry(data, at)
    except OpenFlowError as problem:
        fault = Fault.OFPBAC_BAD_SET_LEN if problem.fault is Fault.OFPBMC_BAD_LEN else Fault.OFPBAC_BAD_SET_ARGUMENT
        raise OpenFlowError(fault, problem.fact) from None
    field = entry.field
    if field is None:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_TYPE, "the action sets an unknown field")
    if not field.writable:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_ARGUMENT, f"{field.name} is read-only")
    if any(data[entry.end :]):
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_ARGUMENT, f"nonzero padding after the value of {field.name}")
    mask = entry.mask & field.full if data[at + 2] & 1 else field.full
    return SetField(field, entry.value & mask, mask)


@decodes_nicira(LOAD)
def _decode_load(data: bytes, version: int) -> Action:
    packed, header, value = _LOAD.unpack_from(data, 10)
    target = subfield_of(header, packed)
    if not target.field.writable:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_ARGUMENT, f"{target.field.name} is read-only")
    if value >> target.bits:
        raise OpenFlowError(Fault.OFPBAC_BAD_ARGUMENT, f"{value:#x} does not fit into {target}")
    return SetField(target.field, value << target.offset, target.mask, load=True)


@decodes_nicira(LOAD2)
def _decode_load2(data: bytes, version: int) -> Action:
    return decode_written_entry(data, 10)


@encodes(Push, Pop)
def _encode_stack(action: Push | Pop, version: int) -> bytes:
    subfield, subtype = (action.source, PUSH) if isinstance(action, Push) else (action.target, POP)
    body = subfield.offset.to_bytes(2, "big") + nxm_header(subfield.field).exact + subfield.bits.to_bytes(2, "big")
    return nicira(subtype, body.ljust(14, b"\0"))


@decodes_nicira(PUSH, POP)
def _decode_stack(data: bytes, version: int) -> Action:
    field, at = read_field(data, 12)
    subfield = make_subfield(field, int.from_bytes(data[10:12], "big"), int.from_bytes(data[at : at + 2], "big"))
    return Push(subfield) if int.from_bytes(data[8:10], "big") == PUSH else Pop(subfield)


@encodes(OutputField)
def _encode_output_field(action: OutputField, version: int) -> bytes:
    source = action.source
    if nxm_header(source.field).experimenter:
        body = _TWO.pack(pack_range(source), action.max_len) + nxm_header(source.field).exact
        return nicira(OUTPUT_REG2, body.ljust(14, b"\0"))
    return nicira(OUTPUT_REG, _OUTPUT.pack(pack_range(source), nxm_header(source.field).value, action.max_len))


@decodes_nicira(OUTPUT_REG)
def _decode_output_field(data: bytes, version: int) -> Action:
    packed, header, max_len = _OUTPUT.unpack_from(data, 10)
    return OutputField(subfield_of(header, packed), max_len)


@decodes_nicira(OUTPUT_REG2)
def _decode_output_field2(data: bytes, version: int) -> Action:
    packed, max_len = _TWO.unpack_from(data, 10)
    field, _ = read_field(data, 14)
    return OutputField(make_subfield(field, packed >> 6, (packed & 0x3F) + 1), max_len)


@encodes(DeleteField)
def _encode_delete_field(action: DeleteField, version: int) -> bytes:
    return nicira(DELETE_FIELD, nxm_header(action.field).exact.ljust(14, b"\0"))


@decodes_nicira(DELETE_FIELD)
def _decode_delete_field(data: bytes, version: int) -> Action:
    return DeleteField(read_field(data, 10)[0])


@encodes(CheckPktLarger)
def _encode_check_pkt_larger(action: CheckPktLarger, version: int) -> bytes:
    body = _TWO.pack(action.length, action.target.offset) + nxm_header(action.target.field).exact
    return nicira(CHECK_PKT_LARGER, body.ljust(14, b"\0"))


@decodes_nicira(CHECK_PKT_LARGER)
def _decode_check_pkt_larger(data: bytes, version: int) -> Action:
    length, offset = _TWO.unpack_from(data, 10)
    return CheckPktLarger(length, make_subfield(read_field(data, 14)[0], offset, 1))


@encodes(Multipath)
def _encode_multipath(action: Multipath, version: int) -> bytes:
    fields = _index(HASH_FIELDS, action.fields)
    algorithm = _index(LINK_ALGORITHMS, action.algorithm)
    target = header_of_32_bits(action.target.field)
    body = _MULTIPATH.pack(fields, action.basis, algorithm, action.links - 1, action.arg, pack_range(action.target), 0)
    return nicira(MULTIPATH, body[:-4] + target)


@decodes_nicira(MULTIPATH)
def _decode_multipath(data: bytes, version: int) -> Action:
    fields, basis, algorithm, links, arg, packed, header = _MULTIPATH.unpack_from(data, 10)
    name = _name(HASH_FIELDS, fields)
    way = _name(LINK_ALGORITHMS, algorithm)
    return Multipath(name, basis, way, links + 1, arg, subfield_of(header, packed))


@encodes(Bundle)
def _encode_bundle(action: Bundle, version: int) -> bytes:
    algorithm = _index(MEMBER_ALGORITHMS, action.algorithm)
    fields = _index(HASH_FIELDS, action.fields)
    packed = pack_range(action.target) if action.target else 0
    target = nxm_header(action.target.field).value if action.target else 0
    body = _BUNDLE.pack(algorithm, fields, action.basis, _IN_PORT_HEADER, len(action.members), packed, target)
    members = b"".join(port.to_bytes(2, "big") for port in action.members)
    return nicira(BUNDLE_LOAD if action.target else BUNDLE, body + members)


@decodes_nicira(BUNDLE, BUNDLE_LOAD)
def _decode_bundle(data: bytes, version: int) -> Action:
    algorithm, fields, basis, kind, count, packed, header = _BUNDLE.unpack_from(data, 10)
    if kind != _IN_PORT_HEADER or len(data) < 32 + 2 * count:
        raise OpenFlowError(
            Fault.OFPBAC_BAD_ARGUMENT, f"bundle has a bad member type or is too short for {count} members"
        )
    members = tuple(int.from_bytes(data[at : at + 2], "big") for at in range(32, 32 + 2 * count, 2))
    target = subfield_of(header, packed) if int.from_bytes(data[8:10], "big") == BUNDLE_LOAD else None
    return Bundle(_name(HASH_FIELDS, fields), basis, _name(MEMBER_ALGORITHMS, algorithm), members, target)


def _index(names: tuple[str, ...], name: str) -> int:
    if name not in names:
        raise OpenFlowError(Fault.OFPBAC_BAD_ARGUMENT, f"{name} is invalid; the valid values are {', '.join(names)}")
    return names.index(name)


def _name(names: tuple[str, ...], number: int) -> str:
    if number >= len(names):
        raise OpenFlowError(Fault.OFPBAC_BAD_ARGUMENT, f"number {number} is not the code of any of {', '.join(names)}")
    return names[number]
