"""Parses and formats MAC, IPv4 and IPv6 addresses as integers, and derives IPv6 addresses from MAC addresses."""

from __future__ import annotations

_OCTETS = {str(octet): octet for octet in range(256)}


def parse_ipv4(text: str) -> int | None:
    """Parse a dotted-decimal IPv4 address without leading zeros. Returns None if it is invalid."""
    try:
        first, second, third, fourth = text.split(".")
        return _OCTETS[first] << 24 | _OCTETS[second] << 16 | _OCTETS[third] << 8 | _OCTETS[fourth]
    except KeyError, ValueError:
        return None


def format_ipv4(value: int) -> str:
    return f"{value >> 24 & 255}.{value >> 16 & 255}.{value >> 8 & 255}.{value & 255}"


def _groups(text: str) -> list[int] | None:
    """Parse the 16-bit groups on one side of `::` in an IPv6 address. The last part may be a dotted IPv4 address."""
    if not text:
        return []
    groups: list[int] = []
    parts = text.split(":")
    for part in parts:
        if "." in part and part is parts[-1]:
            quad = parse_ipv4(part)
            if quad is None:
                return None
            groups += [quad >> 16, quad & 0xFFFF]
        elif 1 <= len(part) <= 4 and all(c in "0123456789abcdefABCDEF" for c in part):
            groups.append(int(part, 16))
        else:
            return None
    return groups


def parse_ipv6(text: str) -> int | None:
    """An IPv6 address (RFC 4291 2.2), or None."""
    if text.count("::") > 1:
        return None
    head, gap, tail = text.partition("::")
    if gap and "." in head:
        return None  # A dotted IPv4 address can only be the end.
    before = _groups(head)
    after = _groups(tail)
    if before is None or after is None:
        return None
    missing = 8 - len(before) - len(after)
    if (missing < 1) if gap else (missing != 0):
        return None
    value = 0
    for group in (*before, *[0] * missing, *after):
        value = value << 16 | group
    return value


def format_ipv6(value: int) -> str:
    """Format an IPv6 address as in RFC 5952.

    IPv4-mapped and IPv4-compatible addresses end in dotted form, as C libraries print them.
    """
    value &= (1 << 128) - 1
    if value >> 32 == 0xFFFF or (value >> 32 == 0 and value >> 16):
        return f"::{'ffff:' if value >> 32 else ''}{format_ipv4(value & 0xFFFFFFFF)}"
    text = ":" + ":".join([group.lstrip("0") or "0" for group in value.to_bytes(16).hex(":", 2).split(":")]) + ":"
    for zeros in range(8, 1, -1):
        head, run, tail = text.partition(":0" * zeros + ":")
        if run:
            return f"{head[1:]}::{tail[:-1]}"
    return text[1:-1]


def parse_mac(text: str, *, long_groups: bool = False) -> int | None:
    """Parse a MAC address with one or two hexadecimal digits per group, or return None.

    With `long_groups`, longer groups are accepted and only their last two digits are used.
    """
    parts = text.split(":")
    if (
        len(parts) != 6
        or text.strip("0123456789abcdefABCDEF:")
        or not all(parts)
        or (max(map(len, parts)) > 2 and not long_groups)
    ):
        return None
    is_standard = len(text) == 17 and text[2::3] == ":::::"
    return int("".join(parts if is_standard else [part[-2:].zfill(2) for part in parts]), 16)


def format_mac(value: int) -> str:
    """Format a MAC address as in `00:11:22:33:44:55`."""
    return (value & 0xFFFF_FFFF_FFFF).to_bytes(6).hex(":")


def interface_id(mac: int) -> int:
    """The modified EUI-64 interface identifier of a MAC address (RFC 4291, appendix A)."""
    return (mac >> 24 ^ 0x020000) << 40 | 0xFFFE << 24 | mac & 0xFFFFFF


def link_local(mac: int) -> int:
    """The IPv6 link-local address of a MAC address (RFC 4291 2.5.6)."""
    return 0xFE80 << 112 | interface_id(mac)
