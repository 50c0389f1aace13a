"""The Internet checksum (RFC 1071) and its incremental update (RFC 1624).

65536 is 1 modulo 65535. So the one's complement sum of the 16-bit words equals the whole data, read as one big integer,
modulo 65535.
"""

from __future__ import annotations

_HALF_BITS = 16 * 360
_HALF = (1 << _HALF_BITS) - 1
"""The mask of the low 720 bytes of an integer, about half of a full-size packet. `ones_sum` adds the two halves before
it divides.
"""


def ones_sum(data: bytes) -> int:
    """The one's complement sum of big-endian 16-bit words; an odd last byte is padded with zero."""
    number = int.from_bytes(data, "big")
    if len(data) > 1000:
        # Add the upper and lower halves of the integer first. The sum is unchanged, and the modulo operation gets
        # faster.
        number = (number >> _HALF_BITS) + (number & _HALF)
    if len(data) & 1:
        number <<= 8
    return number % 0xFFFF or (0xFFFF if number else 0)


def checksum(data: bytes, partial: int = 0) -> int:
    """The checksum of `data`; `partial` is the sum of a pseudo-header, for example."""
    total = ones_sum(data) + partial
    return ~(total % 0xFFFF or (0xFFFF if total else 0)) & 0xFFFF


def pseudo_header(src: int, dst: int, protocol: int, length: int) -> int:
    """The one's complement sum of the pseudo-header for UDP, TCP and ICMPv6.

    Addresses of both families are integers.
    """
    return (src + dst + protocol + length) % 0xFFFF


def adjust(old: int, removed: int, added: int) -> int:
    """Update the checksum `old` incrementally, after 16-bit aligned values with sum `removed` were replaced by values
    with sum `added`.
    """
    return 0xFFFF - (((~old & 0xFFFF) + added - removed) % 0xFFFF or 0xFFFF)
