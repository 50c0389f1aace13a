"""Prints and parses field values in the syntax of `ovs-ofctl`."""

from __future__ import annotations

from pyovn.openflow.fields import Field, Format
from pyovn.openflow.ports import format_port, parse_port
from pyovn.openflow.text.tokens import integer, parse_number, require
from pyovn.packet import address
from pyovn.packet.address import format_ipv4, format_ipv6, format_mac

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from pyovn.openflow.fields import Subfield
    from pyovn.openflow.ports import Names

CT_STATES = {0x01: "new", 0x02: "est", 0x04: "rel", 0x08: "rpl", 0x10: "inv", 0x20: "trk", 0x40: "snat", 0x80: "dnat"}
TCP_FLAGS = {
    0x001: "fin", 0x002: "syn", 0x004: "rst", 0x008: "psh", 0x010: "ack", 0x020: "urg", 0x040: "ece", 0x080: "cwr",
    0x100: "ns", 0x200: "[200]", 0x400: "[400]", 0x800: "[800]",
}  # fmt: skip
TUNNEL_FLAGS = {1: "oam", 2: "df", 4: "csum", 8: "key"}
FRAGMENTS = {"no": (0, 3), "yes": (1, 1), "first": (1, 3), "later": (3, 3), "not_later": (0, 2)}


def hexadecimal(value: int) -> str:
    """A number as C's `%#x` prints it: zero has no prefix."""
    return f"{value:#x}" if value else "0"


def _prefix(mask: int, bits: int) -> int | None:
    """The prefix length of a mask; None if it is not a prefix."""
    rest = ~mask & ((1 << bits) - 1)
    return bits - rest.bit_length() if rest & (rest + 1) == 0 else None


def masked_address(value: int, mask: int, bits: int) -> str:
    """An address of 32 or 128 bits, with `/length` or `/mask` unless the mask is full."""
    form = format_ipv4 if bits == 32 else format_ipv6
    length = _prefix(mask, bits)
    if length == bits:
        return form(value)
    return f"{form(value)}/{form(mask) if length is None else length}"


def masked_mac(value: int, mask: int) -> str:
    """A MAC address, with `/mask` unless it is full."""
    return format_mac(value) if mask == 0xFFFFFFFFFFFF else f"{format_mac(value)}/{format_mac(mask)}"


def masked_hex(value: int, mask: int, full: int) -> str:
    """A hexadecimal number, with `/mask` unless it is full."""
    return hexadecimal(value) if mask == full else f"{hexadecimal(value)}/{hexadecimal(mask)}"


def masked_decimal(value: int, mask: int, full: int) -> str:
    """Format a value in decimal, or as hexadecimal `value/mask` if the mask is partial."""
    return str(value) if mask == full else f"{value:#x}/{mask:#x}"


def masked_flags(value: int, mask: int, names: Mapping[int, str], full: int) -> str:
    """Format flags as `+est-new`, or as `est|trk` if the mask covers all flags."""
    if mask == full:
        return "|".join(_flag_names(value, names)) or "0"
    if not mask:
        return "0/0"
    out = ""
    for bit in (1 << n for n in range(mask.bit_length())):
        if mask & bit:
            out += ("+" if value & bit else "-") + (names.get(bit) or f"[{bit}]")
    return out


def _flag_names(value: int, names: Mapping[int, str]) -> list[str]:
    found = [name for bit, name in names.items() if value & bit]
    rest = value & ~sum(names)
    return [*found, f"{rest:#x}"] if rest else found


def format_value(field: Field, value: int, mask: int | None = None, names: Mapping[int, str] | None = None) -> str:
    """A field's value in the field's format, with its mask unless that is full."""
    if field.format is Format.PORT:
        return format_port(value, names)
    if field.format is Format.TUNNEL_FLAGS and mask == 1:
        mask = None  # Only the `oam` flag can be set, so a mask of 1 counts as the full mask.
    return VALUE_PRINTERS[field.format](value, field.full if mask is None else mask, field.full)


def _fragment(value: int, mask: int, full: int) -> str:
    return next((name for name, found in FRAGMENTS.items() if found == (value, mask)), f"{value:#x}/{mask:#x}")


VALUE_PRINTERS: dict[Format, Callable[[int, int, int], str]] = {
    Format.HEX: masked_hex,
    Format.DECIMAL: masked_decimal,
    Format.MAC: lambda value, mask, full: value.to_bytes(6).hex(":") if mask == full else masked_mac(value, mask),
    Format.IPV4: lambda value, mask, full: format_ipv4(value) if mask == full else masked_address(value, mask, 32),
    Format.IPV6: lambda value, mask, full: masked_address(value, mask, 128),
    Format.CT_STATE: lambda value, mask, full: masked_flags(value, mask, CT_STATES, full),
    Format.TCP_FLAGS: lambda value, mask, full: masked_flags(value, mask, TCP_FLAGS, full),
    Format.TUNNEL_FLAGS: lambda value, mask, full: masked_flags(value, mask & 15, TUNNEL_FLAGS, 15),
    Format.FRAG: _fragment,
    Format.PACKET_TYPE: lambda value, mask, full: f"({value >> 16},{hexadecimal(value & 0xFFFF)})",
}
"""The printer for each value format. It takes the value, its mask, and the mask of the whole field."""


def parse_mac(text: str) -> int:
    """Parse a MAC address such as `00:11:22:33:44:55`. Raises ValueError if it is invalid."""
    return _valid(address.parse_mac(text), text, "Ethernet")


def parse_ipv4(text: str) -> int:
    """Parse a dotted-decimal IPv4 address, allowing leading zeros. Raises ValueError if it is invalid."""
    if (number := address.parse_ipv4(text)) is not None:
        return number
    unpadded = ".".join(part.lstrip("0") or "0" if 1 < len(part) <= 3 else part for part in text.split("."))
    return _valid(address.parse_ipv4(unpadded), text, "IP")


def parse_ipv6(text: str) -> int:
    """Parse an IPv6 address. Raises ValueError if it is invalid."""
    return _valid(address.parse_ipv6(text), text, "IPv6")


def _valid(number: int | None, text: str, kind: str) -> int:
    if number is None:
        raise ValueError(f"{text}: invalid {kind} address")
    return number


def _parse_address(text: str, bits: int, address: Callable[[str], int]) -> tuple[int, int]:
    """Parse an address with an optional `/length` or `/mask` into (value, mask)."""
    value, slash, mask = text.partition("/")
    if slash and (bits == 48 or not mask.isdecimal()):
        return address(value), address(mask)
    length = int(mask) if slash else bits
    if length > bits:
        version = 4 if bits == 32 else 6
        raise ValueError(f"{text}: IPv{version} network prefix bits not between 0 and {bits}, inclusive")
    return address(value), (1 << bits) - (1 << bits - length)


def _parse_numbers(text: str, field: Field) -> tuple[int, int]:
    if (plain := integer(text)) is not None and not plain >> field.bits:
        return plain, field.full
    numbers = []
    for part, what in zip(text.split("/", 1), ("value", "mask")):
        number = (1 << 8 * field.size) - 1 if part == "-1" else integer(part)
        if number is None:
            raise ValueError(f"{text}: bad syntax for {field.name} {what}")
        require(not number >> 8 * field.size, f"{text}: {what} too large for {field.size}-byte field {field.name}")
        numbers.append(number)
    require(
        field.maskable or numbers[1:] in ([], [0], [(1 << 8 * field.size) - 1]),
        f"{text}: invalid mask for field {field.name}",
    )
    # Ignore bit 0x1000, with which OpenFlow's vlan_vid marks a tagged packet, because dl_vlan already implies a tag.
    if field.name == "dl_vlan":
        numbers[0] &= ~0x1000
    require(
        not numbers[0] >> (13 if field.name == "vlan_vid" else field.bits),
        f"{text} is not a valid value for field {field.name}",
    )
    return numbers[0], numbers[1] if numbers[1:] else field.full


def _parse_flags(text: str, names: Mapping[int, str], full: int, kind: str) -> tuple[int, int]:
    """Parse flags into (value, mask): `+a-b`, `a|b` (with a full mask), or a number with an optional mask."""
    bits = {name: bit for bit, name in names.items()}

    def flag(word: str) -> int:
        found = bits.get(word, integer(word))
        if found is None or found & ~sum(names):
            raise ValueError(f"{word}: unknown {kind} flag(s)")
        return found

    value = mask = 0
    if text[:1] not in ("+", "-"):
        words, slash, mask_text = text.partition("/")
        for word in words.split("|"):
            value |= flag(word)
        return value, flag(mask_text) if slash else full
    for token in text.replace("+", " +").replace("-", " -").split():
        bit = flag(token[1:])
        require(not mask & bit, f"{token[1:]}: Each {kind} flag can be specified only once")
        value = value | (bit if token[0] == "+" else 0)
        mask = mask | bit
    return value, mask


_FLAGS = {
    Format.CT_STATE: (CT_STATES, 0xFF, "ct_state"),
    Format.TCP_FLAGS: (TCP_FLAGS, 0xFFF, "TCP"),
    Format.TUNNEL_FLAGS: (TUNNEL_FLAGS, 1, "tunnel"),
}
_ADDRESSES = {Format.MAC: parse_mac, Format.IPV4: parse_ipv4, Format.IPV6: parse_ipv6}


def parse_value(field: Field, text: str, names: Names = None) -> tuple[int, int]:
    """The inverse of `format_value`; ValueError names the part that is wrong."""
    if parse_address := _ADDRESSES.get(field.format):
        return _parse_address(text, field.bits, parse_address)
    if field.format in _FLAGS:
        return _parse_flags(text, *_FLAGS[field.format])
    if field.format is Format.FRAG:
        require(
            text in FRAGMENTS,
            f'{text}: unknown fragment type (valid types are "no", "yes", "first", "later", "not_later")',
        )
        return FRAGMENTS[text]
    if field.format is Format.PORT:
        return parse_port(text, names, f"{{}}: invalid or unknown port for {field.name}"), field.full
    if field.format is Format.PACKET_TYPE:
        space, _, kind = text.strip("()").partition(",")
        return parse_number(space, 16, "packet type") << 16 | parse_number(kind, 16, "packet type"), field.full
    return _parse_numbers(text, field)


def parse_bits(target: Subfield, text: str, context: str) -> int:
    """Parse a number that must fit into the subfield `target`. `context` is the prefix of error messages."""
    value = integer(text)
    if value is None or value >> 8 * target.field.size:
        raise ValueError(f"{context}: cannot parse integer value")
    if value >> target.bits:
        raise ValueError(f"{context}: value {format_value(target.field, value)} does not fit into {target.bits} bits")
    return value
