"""Numbers in matches and actions: decimal, hexadecimal, Ethernet, IPv4 and IPv6, each with an optional mask."""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple

from pyovn.core.number import whole_number
from pyovn.packet.address import format_ipv4, format_ipv6, format_mac, parse_ipv4, parse_ipv6, parse_mac


class Format(Enum):
    """The notation of a number. For addresses, the member's value is their width in bits."""

    DECIMAL = 0
    HEX = 1
    ETHERNET = 48
    IPV4 = 32
    IPV6 = 128


class Constant(NamedTuple):
    """A number with the format it is printed in; `mask` is None where none was written."""

    value: int
    mask: int | None
    format: Format

    @property
    def width(self) -> int:
        """The width in bits that a field needs for the constant."""
        if self.mask is not None:
            return self.mask.bit_length()
        return self.format.value if self.format.value > 1 else self.value.bit_length()


class BadConstant(ValueError):
    """Text that looks like a number but is invalid. The message is the same as upstream's."""


INVALID = "Invalid numeric constant."
INCOMPATIBLE = "Value and mask have incompatible formats."


def _parse_value(text: str) -> tuple[int, Format]:
    """Parse a number that has no mask, and return it with its notation."""
    if text[:2] in ("0x", "0X"):
        digits = text[2:]
        if not digits:
            raise BadConstant(f"Hex digits expected following {text[:2]}.")
        if not all(c in "0123456789abcdefABCDEF" for c in digits):
            raise BadConstant("Invalid syntax in hexadecimal constant.")
        return int(digits, 16), Format.HEX
    if text.isascii() and text.isdecimal():
        if text[0] == "0" and text != "0":
            raise BadConstant("Decimal constants must not have leading zeros.")
        if whole_number(text, 1 << 64) >= 1 << 64:
            raise BadConstant("Decimal constants must be less than 2**64.")
        return int(text), Format.DECIMAL
    for parse, form in ((parse_ipv4, Format.IPV4), (parse_mac, Format.ETHERNET), (parse_ipv6, Format.IPV6)):
        value = parse(text)
        if value is not None:
            return value, form
    raise BadConstant(INVALID)


def _prefix_mask(length: int, bits: int) -> int:
    return (1 << bits) - 1 & ~((1 << bits - length) - 1)


def parse_constant(text: str) -> Constant:
    """Parse a number with or without `/mask`; bits outside the mask are cleared.

    Raises BadConstant with the message for the user.
    """
    head, slash, tail = text.partition("/")
    value, form = _parse_value(head)
    if not slash:
        return Constant(value, None, form)
    if not tail:
        raise BadConstant("Integer constant expected.")
    number, mask_format = _parse_value(tail)
    if form in (Format.IPV4, Format.IPV6) and mask_format is Format.DECIMAL and number <= form.value:
        number = _prefix_mask(number, form.value)
    elif mask_format is not form:
        raise BadConstant(INCOMPATIBLE)
    return Constant(value & number, number, form)


def is_prefix(mask: int, bits: int) -> bool:
    """Whether `mask` is a prefix mask: all of its 1-bits precede its 0-bits."""
    hole = mask ^ (1 << bits) - 1
    return hole & hole + 1 == 0


def format_number(value: int, form: Format) -> str:
    """Format a number in the given notation. Zero is written without `0x`."""
    if form is Format.IPV4:
        return format_ipv4(value)
    if form is Format.IPV6:
        return format_ipv6(value)
    if form is Format.ETHERNET:
        return format_mac(value)
    return str(value) if form is Format.DECIMAL or not value else hex(value)


def format_constant(constant: Constant) -> str:
    """Format a constant so that `parse_constant` reads it back.

    An IP address's mask is written as a prefix length if possible.
    """
    value, mask, form = constant
    text = format_number(value, form)
    if mask is None:
        return text
    if form in (Format.IPV4, Format.IPV6) and is_prefix(mask, form.value):
        return f"{text}/{mask.bit_count()}"
    return f"{text}/{format_number(mask, form)}"
