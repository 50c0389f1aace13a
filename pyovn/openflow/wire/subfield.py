"""Encodes and decodes the bit ranges (`Subfield`) in Nicira's actions.

A range is a field's header with an offset and a width. Some actions pack offset and width into one 16-bit number.
"""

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
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_TYPE, f"{field.name} has no NXM or OXM encoding")
    return header


def oxm_header(field: Field, version: int = OF15) -> Header:
    """The header of a field in standard OpenFlow actions."""
    header = field.header_in(version)
    if header is None:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_TYPE, f"{field.name} has no NXM or OXM encoding")
    return header


def header_of_32_bits(field: Field) -> bytes:
    """The field's header, for an action that has room for only 32 bits.

    Raises `OpenFlowError` for an experimenter's field, whose header has 64 bits.
    """
    header = nxm_header(field)
    if header.experimenter:
        raise OpenFlowError(
            Fault.OFPBAC_BAD_SET_TYPE, f"{field.name} cannot be used in this action, which needs a 32-bit field header"
        )
    return header.exact


def make_subfield(field: Field | None, offset: int, bits: int) -> Subfield:
    """Build the `Subfield` for a decoded bit range.

    Raises `OpenFlowError` if the field is unknown or the range exceeds its width.
    """
    if field is None:
        raise OpenFlowError(Fault.OFPBAC_BAD_SET_TYPE, "unknown field")
    if bits < 1 or offset + bits > field.bits:
        raise OpenFlowError(
            Fault.OFPBAC_BAD_SET_LEN,
            f"{field.name} has no bits {offset} to {offset + bits - 1}: its width is {field.bits}",
        )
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
