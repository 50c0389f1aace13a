"""Prints a flow statistics reply directly from its bytes. The text equals that of `format_flow_stats`, but is produced
many times faster.

A host can have hundreds of thousands of flows, but they share few distinct match entries and actions. Each distinct
entry and action is decoded and formatted once, then cached.
"""

from __future__ import annotations

from struct import Struct, error

from pyovn.openflow.actions.instruction import decode_instructions
from pyovn.openflow.actions.registry import decode_action
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.message_registry import find_form
from pyovn.openflow.messages.flow_parts import USUAL_COUNTERS
from pyovn.openflow.messages.flow_stats import FlowStatsReply, format_flow_stats, format_settings
from pyovn.openflow.ports import format_table
from pyovn.openflow.text.action_text import format_action, format_actions
from pyovn.openflow.text.match_text import DEFAULT_PRIORITY, condition_style, format_conditions
from pyovn.openflow.text.memo import MAX_KEPT, Memo
from pyovn.openflow.text.message_text import format_duration
from pyovn.openflow.versions import OF10, OF12, OF13, OF14, OF15
from pyovn.openflow.wire.layout import ONES64
from pyovn.openflow.wire.oxm import decode_fields, read_header
from pyovn.packet import slot

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from pyovn.openflow.message_registry import WireForm
    from pyovn.openflow.ports import Names

    Conditions = tuple[tuple[int, str], ...]
    """The formatted conditions of a match, as (sort key, text). The sort key gives the order in which conditions are
    printed.
    """

_NICIRA = Struct(">HBx8sH4sHHHQQQ")
_STANDARD = Struct(">HBx8sH8s2xQQQ2xH")
_HEAD15 = Struct(">H2xBxH8sQ2xH")
_COUNTERS15 = Struct(">II8sII4xIQIQ4x")
_TWO_WORDS = Struct(">II")
_FOUR_SHORTS = Struct(">4H")
_TOGETHER = (slot.ETH_TYPE, slot.NW_PROTO, slot.VLAN_TCI, slot.PACKET_TYPE, slot.IN_PORT, slot.ACTSET_OUTPUT)
"""The slots (indexes into `PacketFields`) whose match entries cannot be formatted one at a time, because their text
depends on other entries or on port names.
"""
_APPLY_ACTIONS = b"\0\4"


class _Unusual(Exception):
    """Raised when the optimized code cannot handle a reply, so that the general decoder is used instead."""


def _reader(header: bytes) -> Callable[[bytes], Conditions]:
    """Return a function that formats match entries with this NXM or OXM header.

    That function returns () for entries that must be formatted together with others (see `_TOGETHER`).
    """
    field, has_mask, size, start = read_header(header, 0)
    if field is None:
        raise _Unusual
    if field.slot in _TOGETHER or size != field.size << has_mask:
        return lambda entry: ()
    fields = (
        [field] if field.parts == 1 else [FIELDS[f"reg{field.slot - slot.REG0 + part}"] for part in range(field.parts)]
    )
    places = [(start + 4 * part, each.size, each.full, *condition_style(each)) for part, each in enumerate(fields)]
    number = int.from_bytes
    to_mask = field.size
    if field.parts == 1 and not has_mask:
        full, rank, label, show = places[0][2:]
        if show:
            return lambda entry: ((rank, label + show(number(entry[start:]), full, full)),)

    def read(entry: bytes) -> Conditions:
        conditions: Conditions = ()
        for at, width, full, rank, label, show in places:
            mask = number(entry[at + to_mask : at + to_mask + width]) & full if has_mask else full
            if mask and show:
                conditions += ((rank, label + show(number(entry[at : at + width]), mask, full)),)
        return conditions

    return read


class FlowPrinter:
    """Prints the messages of a flow statistics reply for one OpenFlow version, with caches that last across
    messages.
    """

    def __init__(self, version: int, names: Names = None, *, stats: bool = True) -> None:
        self._version = version
        self._names = names
        self._stats = stats
        self._entries: dict[bytes, Conditions] = {}
        self._readers, self._lists = Memo(_reader), Memo(self._list)
        self._together = Memo(lambda key: self._conditions(*key))
        self._actions = Memo(lambda data: format_action(decode_action(data, version), names))
        self._durations = Memo(lambda data: format_duration(*_TWO_WORDS.unpack(data)))
        self._tables = Memo(lambda table: format_table(table, names))
        kept = 8 if version >= OF14 else 6 if version == OF13 else 4
        self._settings = Memo(lambda data: format_settings(*_FOUR_SHORTS.unpack(data[:kept].ljust(8, b"\0"))))

    def lines(self, data: bytes) -> str:
        """A line for each flow of a message.

        A flow that cannot be decoded is reported, and the other flows are still printed.
        """
        form, start = find_form(data)
        if len(self._entries) > MAX_KEPT:
            self._entries.clear()
        try:
            if self._version < OF12 and not form.vendor:
                raise _Unusual
            return "".join(self._lines(data, start))
        except (_Unusual, OpenFlowError, error, IndexError, RecursionError):
            return "".join(self._one_by_one(form, data, start))

    def _one_by_one(self, form: WireForm, data: bytes, start: int) -> Iterator[str]:
        at = start
        while entry := data[at : (at := at + (int.from_bytes(data[at : at + 2]) or len(data)))]:
            try:
                reply = form.read(data[:start] + entry, start)
            except OpenFlowError as problem:
                yield f" ***decode error: {problem.fault.name}*** {entry.hex()}\n"
            else:
                assert isinstance(reply, FlowStatsReply)
                yield from (f" {format_flow_stats(flow, self._names, stats=self._stats)}\n" for flow in reply.flows)

    def _lines(self, data: bytes, at: int) -> Iterator[str]:
        version = self._version
        stats = self._stats
        end = len(data)
        while at < end:
            if version == OF10:
                size, table, duration, priority, settings, length, idle, hard, cookie, packets, octets = (
                    _NICIRA.unpack_from(data, at)
                )
                first = at + 48
                last = at + 48 + length
                ages = f"idle_age={idle - 1}, " if idle else ""
                if hard and hard - 1 != int.from_bytes(duration[:4]):
                    ages += f"hard_age={hard - 1}, "
            elif version < OF15:
                size, table, duration, priority, settings, cookie, packets, octets, length = _STANDARD.unpack_from(
                    data, at
                )
                first = at + 52
                last = at + 48 + length
                ages = ""
            else:
                size, table, priority, settings, cookie, length = _HEAD15.unpack_from(data, at)
                first = at + 28
                last = at + 24 + length
            rest = last + -length % 8
            if version == OF15:
                counters = _COUNTERS15.unpack_from(data, rest)
                if counters[:1] + counters[1::2] != USUAL_COUNTERS:
                    raise _Unusual
                duration, idle, packets, octets = counters[2::2]
                rest = rest + _COUNTERS15.size
                ages = f"idle_age={idle}, "
            at += size
            if not first <= last <= rest <= at <= end or packets | octets == ONES64:
                raise _Unusual
            table = self._tables[table]
            if stats:
                counts = f"n_packets={packets}, n_bytes={octets}" if packets or octets else "n_packets=0, n_bytes=0"
                head = f"cookie={hex(cookie)}, duration={self._durations[duration]}, table={table}, {counts}, "
            else:
                head = (f"cookie={cookie:#x}, " if cookie else "") + ("" if table == "0" else f"table={table}, ")
                ages = ""
            yield (
                f" {head}{self._settings[settings]}{ages}{self._match(data, first, last, priority)}"
                f"actions={self._lists[data[rest:at]]}\n"
            )

    def _match(self, data: bytes, at: int, last: int, priority: int) -> str:
        known = self._entries
        together = b""
        parts: list[tuple[int, str]] = []
        while at < last:
            entry = data[at : (at := at + 4 + data[at + 3])]
            conditions = known.get(entry)
            if conditions is None:
                conditions = known[entry] = self._readers[entry[: 8 if entry[0] == 0xFF else 4]](entry)
            if conditions:
                parts += conditions
            else:
                together += entry
        parts += self._together[priority, together]
        parts.sort()
        return ",".join(dict(parts).values()) + " " if parts else ""

    def _conditions(self, priority: int, data: bytes) -> Conditions:
        found = tuple(format_conditions(decode_fields(data, loose=True), self._names))
        return found if priority == DEFAULT_PRIORITY else ((0, f"priority={priority}"), *found)

    def _list(self, data: bytes) -> str:
        at = 0 if self._version == OF10 else 8
        last = len(data)
        known = self._actions
        found = []
        if at and data[:4] != _APPLY_ACTIONS + last.to_bytes(2):
            return format_actions(decode_instructions(data, self._version), self._names)
        while at < last:
            found.append(known[data[at : (at := at + (data[at + 2] << 8 | data[at + 3]))]])
        return ",".join(found) or "drop"
