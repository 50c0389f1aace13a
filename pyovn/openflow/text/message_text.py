"""Prints messages as `ovs-ofctl ofp-print` does, and provides formatting functions that the message families share."""

from __future__ import annotations

from pyovn.core.value import replace
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.message_registry import HEAD, Printing, find_form
from pyovn.openflow.versions import OF10, VERSIONS
from pyovn.openflow.wire.layout import ONES64

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from pyovn.openflow.message_registry import WireForm

_USUAL = Printing()
_WITH_BYTES = 5
"""From this verbosity on, a hex dump follows the text."""


def format_bytes(data: bytes, how: Printing = _USUAL) -> str:
    """Format an encoded message. If it cannot be decoded, the text has the error and a hex dump."""
    if not data:
        return "OpenFlow message is empty\n"
    if len(data) < HEAD.size:
        return f"OpenFlow packet too short (only {len(data)} bytes):\n{hex_dump(data)}"
    size = HEAD.unpack_from(data)[2]
    if size < len(data):
        return f"(***only uses {size} bytes out of {len(data)}***)\n{hex_dump(data)}"
    if size > len(data):
        return f"{_title_if_known(data)}(***truncated to {len(data)} bytes from {size}***)\n{hex_dump(data)}"
    title = ""
    try:
        form, start = find_form(data)
        title = format_title(form, data)
        message = form.read(data, start)
        body = form.text(message, replace(how, version=data[0], form=form.name, data=data)) if form.text else ""
    except OpenFlowError as problem:
        if how.log and problem.module:
            how.log(problem.module, "WARN", problem.fact)
        return f"{title} ***decode error: {problem.fault.name}***\n".lstrip() + hex_dump(data)
    return (
        (title + body).removesuffix(" ").removesuffix("\n")
        + "\n"
        + (hex_dump(data) if how.verbosity >= _WITH_BYTES else "")
    )


def _title_if_known(data: bytes) -> str:
    try:
        return format_title(find_form(data)[0], data) + "\n"
    except OpenFlowError:
        return ""


def format_title(form: WireForm, data: bytes) -> str:
    """Format a message's header, such as `OFPST_FLOW reply (OF1.3) (xid=0x2):`."""
    version, _, _, xid = HEAD.unpack_from(data)
    if version == OF10:
        named = ""
    elif version in VERSIONS:
        named = f" (OF1.{version - 1})"
    else:
        named = f" (OF {version:#04x})"
    return f"{form.name}{named} (xid={xid:#x}):{' flags=[more]' if form.has_more(data) else ''}"


def hex_dump(data: bytes, *, letters: bool = True) -> str:
    """Lines of 16 bytes with their offsets; with `letters`, also as ASCII."""
    lines = []
    for at in range(0, len(data), 16):
        row = data[at : at + 16]
        digits = row[:8].hex(" ") + ("-" if len(row) >= 8 else "") + row[8:].hex(" ")
        shown = "".join(chr(byte) if 32 <= byte < 127 else "." for byte in row)
        lines.append(f"{at:08x}  {digits:47} |{shown:16}|\n" if letters else f"{at:08x}  {digits}\n")
    return "".join(lines)


def format_bits(bits: int, names: Sequence[str], separator: str = " ") -> str:
    """Format a bitmap. `names` begins with the lowest bit, and unnamed bits are printed as one number."""
    named = {1 << at: name for at, name in enumerate(names) if name and bits >> at & 1}
    rest = int(bits) - sum(named)
    return separator.join([*named.values(), *([f"{rest:#x}"] if rest else [])]) or "0"


def name_or_number(number: int, names: Sequence[str]) -> str:
    """`names[number]`, or the number as text if it is out of range."""
    return names[number] if number < len(names) else str(number)


def format_counters(**counters: int) -> str:
    """Format counters as in `pkts=5, errs=?`. A value of all ones means unknown and is printed as `?`."""
    return ", ".join(f"{name}={'?' if count == ONES64 else count}" for name, count in counters.items())


def format_duration(seconds: int, nanoseconds: int) -> str:
    """Format a duration as `3s` or `3.020s`, with more than three decimals only if needed."""
    if not nanoseconds:
        return f"{seconds}s"
    whole, rest = divmod(nanoseconds, 1_000_000)
    return f"{seconds}." + (f"{nanoseconds:09d}".rstrip("0") if rest else f"{whole:03d}") + "s"
