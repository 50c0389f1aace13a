"""OpenFlow port numbers.

Here they have 16 bits, as in OpenFlow 1.0. OpenFlow 1.1 and later use 32 bits with other numbers for reserved ports;
`to_wide` and `from_wide` translate.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Final

    Names = Mapping[int, str] | None
    """The names of ports and tables, for printing and parsing. A port's key is its number; a table's key is its number
    plus `TABLE_NAMES`.
    """

TABLE_NAMES = 1 << 16

MAX: Final = 0xFF00
"""The start of the reserved range: ordinary ports have lower numbers."""

UNSET: Final = 0xFFF7
IN_PORT: Final = 0xFFF8
TABLE: Final = 0xFFF9
NORMAL: Final = 0xFFFA
FLOOD: Final = 0xFFFB
ALL: Final = 0xFFFC
CONTROLLER: Final = 0xFFFD
LOCAL: Final = 0xFFFE
NONE: Final = 0xFFFF
"""No port. In the filter of a request, this number is called ANY and selects all ports."""

RESERVED: dict[str, int] = {
    "UNSET": UNSET, "IN_PORT": IN_PORT, "TABLE": TABLE, "NORMAL": NORMAL, "FLOOD": FLOOD, "ALL": ALL,
    "CONTROLLER": CONTROLLER, "LOCAL": LOCAL, "NONE": NONE, "ANY": NONE,
}  # fmt: skip
_NAMES: dict[int, str] = {number: name for name, number in RESERVED.items()}


def to_wide(port: int) -> int:
    """The 32-bit number of a 16-bit port."""
    return port if port < MAX else port + 0xFFFF0000


def from_wide(port: int) -> int:
    """The 16-bit number of a 32-bit port; ValueError if it has none."""
    if port < MAX:
        return port
    if port >= 0xFFFF0000 + MAX:
        return port - 0xFFFF0000
    raise ValueError(f"port {port} is outside the supported range")


def format_port(port: int, names: Mapping[int, str] | None = None) -> str:
    """The port's reserved name, its interface name from `names` (quoted if necessary), or its number."""
    if port in _NAMES:
        return _NAMES[port]
    name = names.get(port) if names else None
    return str(port) if name is None else _quoted(name)


def format_table(table: int, names: Names = None) -> str:
    """The table's name from `names`, or its number."""
    name = names.get(TABLE_NAMES + table) if names else None
    return str(table) if name is None else _quoted(name)


def _quoted(name: str) -> str:
    if name.isascii() and name.isalnum() and name[0].isalpha() and name.upper() not in RESERVED:
        return name
    escaped = "".join(map(_escape, name))
    return f'"{escaped}"'


def _escape(letter: str) -> str:
    if letter in '"\\':
        return f"\\{letter}"
    if letter < " ":
        return f"\\u{ord(letter):04x}"
    return letter


def _named(text: str, names: Names, first: int) -> int | None:
    """The number of the port or table with this name, which may be quoted. None if the name is unknown or ambiguous."""
    found = [number - first for number, name in (names or {}).items() if text in (name, f'"{name}"', _quoted(name))]
    found = [number for number in found if 0 <= number < TABLE_NAMES]
    return found[0] if len(found) == 1 else None


def parse_port(text: str, names: Names = None, error: str = "{}: unknown or out of range port") -> int:
    """Parse a port name or number. Raises ValueError with the text `error` if it is unknown or out of range."""
    try:
        number = int(text, 10 if text.isdecimal() else 0)
        port: int | None = number if number <= NONE else from_wide(number)
    except ValueError:
        port = RESERVED.get(text.removeprefix("OFPP_").upper()) or _named(text, names, 0)
    if port is None or port < 0:
        raise ValueError(error.format(text))
    return port


def parse_table(text: str, names: Names = None, error: str = 'unknown table "{}"') -> int:
    """Parse a table name or number. Raises ValueError with the text `error` if it is unknown or out of range."""
    table = int(text) if text.isdecimal() and len(text) < 10 else _named(text, names, TABLE_NAMES)
    if table is None or table > 0xFF:
        raise ValueError(error.format(text))
    return table
