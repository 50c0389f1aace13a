"""Nicira's messages that flush connection tracking entries."""

from __future__ import annotations

from pyovn.core.value import Value, replace
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.text.value_text import masked_hex
from pyovn.openflow.wire.layout import ONES32, Derived, PropertyList, WireLayout, nested
from pyovn.packet.address import format_ipv4, format_ipv6

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.wire.layout import Members

_MAPPED = 0xFFFF << 32
"""The prefix of an IPv4-mapped IPv6 address (::ffff:0:0/96)."""
_MASKED = {"mark": ONES32, "labels": (1 << 128) - 1}
_SIDES = ("original", "reply")


class CtFlushZone(Message, frozen=True):
    """Delete all connections of a zone."""

    zone: int


class CtTuple(Value, frozen=True):
    """A filter on one direction of the connections to delete. None matches any value."""

    src: int | None = None
    dst: int | None = None
    src_port: int | None = None
    dst_port: int | None = None
    icmp_id: int | None = None
    icmp_type: int | None = None
    icmp_code: int | None = None


class CtFlush(Message, frozen=True):
    """Delete the matching connections.

    `family` is 4, 6, or 0 for both; a `zone` of None means all zones; `mark` and `labels` are (value, mask).
    """

    family: int = 0
    protocol: int = 0
    zone: int | None = None
    original: CtTuple = CtTuple()
    reply: CtTuple = CtTuple()
    mark: tuple[int, int] | None = None
    labels: tuple[int, int] | None = None


def _toggle_prefix(members: Members) -> None:
    """Add the IPv4-mapped prefix to IPv4 addresses, or remove it. On the wire, all addresses have 128 bits."""
    if members["family"] != 4:
        return
    for name in _SIDES:
        ends = {end: getattr(members[name], end) for end in ("src", "dst")}
        toggled = {end: address ^ _MAPPED for end, address in ends.items() if address is not None}
        members[name] = replace(members[name], **toggled)


def _read(members: Members, version: int) -> None:
    addresses = (
        address for name in _SIDES for address in (members[name].src, members[name].dst) if address is not None
    )
    families = {4 if address & ~ONES32 == _MAPPED else 6 for address in addresses}
    if len(families) > 1:
        raise OpenFlowError(Fault.OFPBPC_BAD_VALUE, "the filter mixes IPv4 and IPv6 addresses")
    members["family"] = max(families, default=0)
    _toggle_prefix(members)
    for name, full in _MASKED.items():
        value = members[name]
        mask = members[f"{name}_mask"]
        if mask is not None:
            members[name] = (value or 0, mask)
        elif value is not None:
            members[name] = (value, full)


def _write(members: Members, version: int) -> None:
    _toggle_prefix(members)
    for name in _MASKED:
        members[name], members[f"{name}_mask"] = members[name] or (None, None)


def _tuple(m: CtFlush, side: CtTuple) -> str:
    prefix, form = ("ct_nw", format_ipv4) if m.family == 4 else ("ct_ipv6", format_ipv6)
    src, dst = ("::" if address is None else form(address) for address in (side.src, side.dst))
    numbers = {"ct_tp_src": side.src_port, "ct_tp_dst": side.dst_port}
    if m.protocol in (1, 58):
        numbers = {"icmp_id": side.icmp_id, "icmp_type": side.icmp_type, "icmp_code": side.icmp_code}
    return f"{prefix}_src={src},{prefix}_dst={dst}" + "".join(
        f",{name}={number or 0}" for name, number in numbers.items()
    )


def _flush(m: CtFlush, how: Printing) -> str:
    masked = "".join(
        f"{name}={masked_hex(pair[0], pair[1], full)} " for name, full in _MASKED.items() if (pair := getattr(m, name))
    )
    return f" zone={m.zone or 0} {masked}'{_tuple(m, m.original)},ct_nw_proto={m.protocol}' '{_tuple(m, m.reply)}'"


_ENDS = ("src:u128", "dst:u128", "src_port:H 2x", "dst_port:H 2x", "icmp_id:H 2x", "icmp_type:B", "icmp_code:B")
_TUPLE = WireLayout(
    CtTuple, "4x", PropertyList(dict(enumerate(_ENDS)), dict.fromkeys(CtTuple.__struct_fields__), "NXT_CT_TUPLE")
)
_PROPERTIES = PropertyList(
    {
        0: nested("original", _TUPLE),
        1: nested("reply", _TUPLE),
        2: "zone:H 2x",
        3: "mark:I",
        4: "mark_mask:I",
        5: "labels:u128",
        6: "labels_mask:u128",
    },
    {**dict.fromkeys(_SIDES, CtTuple()), **dict.fromkeys(("zone", "mark", "mark_mask", "labels", "labels_mask"))},
    "NXT_CT_FLUSH",
)
declare(CtFlushZone, lambda m, how: f" zone_id={m.zone}", WireForm("NXT_CT_FLUSH_ZONE", "1.0+", 29, "6x zone:H"))
declare(CtFlush, _flush, WireForm("NXT_CT_FLUSH", "1.0+", 32, "protocol:B 7x", _PROPERTIES, Derived(_read, _write)))
