"""Encodes and decodes bit ranges: a field's header, with offset and width packed into 16 bits or separate."""

from __future__ import annotations

from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.fields import BY_HEADER, Field, Header, Subfield
from pyovn.openflow.versions import OF15
from pyovn.openflow.wire.oxm import read_header


def pack_range(subfield: Subfield) -> int:
    """Offset and width as one 16-bit number; the width is at most 64."""
    return subfield.offset << 6 | (subfield.bits - 1)


def nxm_header(field: Field) -> Header:
    """The header of a field in Nicira's actions."""
    header = field.nxm or field.oxm
    if header is None:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_TYPE, f"{field.name} cannot be sent")
    return header


def oxm_header(field: Field, version: int = OF15) -> Header:
    """The header of a field in standard OpenFlow actions."""
    header = field.header_in(version)
    if header is None:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_TYPE, f"{field.name} cannot be sent")
    return header


def header_of_32_bits(field: Field) -> bytes:
    """The header for actions with room for only 32 bits, which cannot name an experimenter's fields."""
    header = nxm_header(field)
    if header.experimenter:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_TYPE, f"{field.name} has no header of 32 bits")
    return header.exact


def make_subfield(field: Field | None, offset: int, bits: int) -> Subfield:
    """A decoded bit range; OpenFlowError if the field or bits do not exist."""
    if field is None:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_TYPE, "unknown field")
    if bits < 1 or offset + bits > field.bits:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_LEN, f"bits {offset} to {offset + bits - 1} of {field.name}, which has {field.bits}")
    return Subfield(field, offset, bits)


def subfield_of(header: int, packed: int) -> Subfield:
    """The bit range for a 32-bit header with packed offset and width."""
    field = BY_HEADER.get((header >> 16, header >> 9 & 0x7F, 0))
    return make_subfield(field, packed >> 6, (packed & 0x3F) + 1)


def read_field(data: bytes, at: int) -> tuple[Field, int]:
    """The field for a header of 4 or 8 bytes, and the end of the header."""
    field, _, _, end = read_header(data, at)
    if field is None:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_TYPE, "unknown field")
    return field, end
