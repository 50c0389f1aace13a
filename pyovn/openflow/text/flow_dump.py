"""Prints a flow statistics reply directly from its bytes.

The text equals that of `format_flow_stats`, but is produced many times faster.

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
    from typing import Final

    from pyovn.openflow.message_registry import WireForm
    from pyovn.openflow.ports import Names

    Conditions = tuple[tuple[int, str], ...]
    """The formatted conditions of a match, as (sort key, text). The sort key gives the order in which conditions are
    printed.
    """

_NICIRA: Final = Struct(">HBx8sH4sHHHQQQ")
_STANDARD: Final = Struct(">HBx8sH8s2xQQQ2xH")
_HEAD15: Final = Struct(">H2xBxH8sQ2xH")
_COUNTERS15: Final = Struct(">II8sII4xIQIQ4x")
_TWO_WORDS: Final = Struct(">II")
_FOUR_SHORTS: Final = Struct(">4H")
_TOGETHER: Final = (slot.ETH_TYPE, slot.NW_PROTO, slot.VLAN_TCI, slot.PACKET_TYPE, slot.IN_PORT, slot.ACTSET_OUTPUT)
"""The slots (indexes into `PacketFields`) whose match entries cannot be formatted one at a time, because their text
depends on other entries or on port names.
"""
_APPLY_ACTIONS: Final = b"\0\4"


class _Unusual(Exception):
    """Raised when the optimized code cannot handle a reply, so that the general decoder is used instead."""


def _entry_formatter(header: bytes) -> Callable[[bytes], Conditions]:
    """Return a function that formats match entries with this NXM or OXM header.

    That function returns () for entries that must be formatted together with others (see `_TOGETHER`).
    """
    field, has_mask, size, start = read_header(header, 0)
    if field is None:
        raise _Unusual
    if field.slot in _TOGETHER or size != field.size << has_mask:
        return lambda entry: ()

    # A wide register, such as `xxreg0`, is printed as its 32-bit registers.
    parts = [field]
    if field.parts != 1:
        first_register = field.slot - slot.REG0
        parts = [FIELDS[f"reg{first_register + index}"] for index in range(field.parts)]
    styles = [(start + 4 * index, part.size, part.full, *condition_style(part)) for index, part in enumerate(parts)]
    from_bytes = int.from_bytes
    mask_offset = field.size

    if field.parts == 1 and not has_mask:
        # The most common kind of entry needs no loop.
        _, _, full, rank, label, show = styles[0]
        if show:
            return lambda entry: ((rank, label + show(from_bytes(entry[start:]), full, full)),)

    def format_entry(entry: bytes) -> Conditions:
        conditions: Conditions = ()
        for at, width, full, rank, label, show in styles:
            mask = full
            if has_mask:
                mask_at = at + mask_offset
                mask &= from_bytes(entry[mask_at : mask_at + width])
            if mask and show:
                value = from_bytes(entry[at : at + width])
                conditions += ((rank, label + show(value, mask, full)),)
        return conditions

    return format_entry


class FlowPrinter:
    """Prints flow statistics replies of one OpenFlow version, with caches that last across messages."""

    def __init__(self, version: int, names: Names = None, *, stats: bool = True) -> None:
        self._version = version
        self._names = names
        self._stats = stats

        self._entries: dict[bytes, Conditions] = {}
        self._entry_formatters = Memo(_entry_formatter)
        self._instructions = Memo(self._format_instructions)
        self._together = Memo(lambda key: self._format_together(*key))
        self._actions = Memo(lambda data: format_action(decode_action(data, version), names))
        self._durations = Memo(lambda data: format_duration(*_TWO_WORDS.unpack(data)))
        self._tables = Memo(lambda table: format_table(table, names))
        self._settings = Memo(self._format_settings)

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
            return "".join(self._fast_lines(data, start))
        except _Unusual, OpenFlowError, error, IndexError, RecursionError:
            return "".join(self._decoded_lines(form, data, start))

    def _decoded_lines(self, form: WireForm, data: bytes, start: int) -> Iterator[str]:
        """Format each flow with the general decoder, as a reply of its own."""
        at = start
        while at < len(data):
            # An entry with the invalid length 0 takes the rest of the message.
            size = int.from_bytes(data[at : at + 2]) or len(data)
            entry = data[at : at + size]
            at += size
            try:
                reply = form.read(data[:start] + entry, start)
            except OpenFlowError as problem:
                yield f" ***decode error: {problem.fault.name}*** {entry.hex()}\n"
            else:
                assert isinstance(reply, FlowStatsReply)
                for flow in reply.flows:
                    yield f" {format_flow_stats(flow, self._names, stats=self._stats)}\n"

    def _fast_lines(self, data: bytes, at: int) -> Iterator[str]:
        """Format the flows from offset `at` on, with the caches.

        An entry has a fixed header, a match that is padded to eight bytes, counters (in OpenFlow 1.5 only), and
        instructions. The loop reads all versions itself, to save a call for each flow.
        """
        version = self._version
        stats = self._stats
        end = len(data)
        while at < end:
            if version == OF10:
                header = _NICIRA.unpack_from(data, at)
                size, table, duration, priority, settings, match_size, idle, hard, cookie, packets, octets = header
                match_at = at + 48
                match_end = at + 48 + match_size
                # The ages are sent plus one, so that 0 can mean "unknown".
                ages = f"idle_age={idle - 1}, " if idle else ""
                if hard and hard - 1 != int.from_bytes(duration[:4]):
                    ages += f"hard_age={hard - 1}, "
            elif version < OF15:
                header = _STANDARD.unpack_from(data, at)
                size, table, duration, priority, settings, cookie, packets, octets, match_size = header
                match_at = at + 52
                match_end = at + 48 + match_size
                ages = ""
            else:
                size, table, priority, settings, cookie, match_size = _HEAD15.unpack_from(data, at)
                match_at = at + 28
                match_end = at + 24 + match_size

            instructions_at = match_end + -match_size % 8
            if version == OF15:
                # After the length, headers and values alternate.
                counters = _COUNTERS15.unpack_from(data, instructions_at)
                if counters[:1] + counters[1::2] != USUAL_COUNTERS:
                    raise _Unusual
                duration, idle, packets, octets = counters[2::2]
                instructions_at += _COUNTERS15.size
                ages = f"idle_age={idle}, "

            at += size
            if not match_at <= match_end <= instructions_at <= at <= end:
                raise _Unusual
            if packets | octets == ONES64:
                # The switch does not have one of these counters.
                raise _Unusual

            table = self._tables[table]
            if stats:
                counts = f"n_packets={packets}, n_bytes={octets}" if packets or octets else "n_packets=0, n_bytes=0"
                head = f"cookie={hex(cookie)}, duration={self._durations[duration]}, table={table}, {counts}, "
            else:
                head = f"cookie={cookie:#x}, " if cookie else ""
                if table != "0":
                    head += f"table={table}, "
                ages = ""

            match = self._format_match(data, match_at, match_end, priority)
            actions = self._instructions[data[instructions_at:at]]
            yield f" {head}{self._settings[settings]}{ages}{match}actions={actions}\n"

    def _format_settings(self, data: bytes) -> str:
        """Format a flow's timeouts, flags and importance. Older versions have padding in place of the last two."""
        idle_timeout, hard_timeout, flags, importance = _FOUR_SHORTS.unpack(data.ljust(8, b"\0"))
        if self._version < OF13:
            flags = 0
        if self._version < OF14:
            importance = 0
        return format_settings(idle_timeout, hard_timeout, flags, importance)

    def _format_match(self, data: bytes, at: int, end: int, priority: int) -> str:
        """Format the priority and the match entries between two offsets, followed by a space."""
        cache = self._entries
        together = b""
        parts: list[tuple[int, str]] = []
        while at < end:
            entry_end = at + 4 + data[at + 3]
            entry = data[at:entry_end]
            at = entry_end

            conditions = cache.get(entry)
            if conditions is None:
                is_experimenter = entry[0] == 0xFF
                header = entry[:8] if is_experimenter else entry[:4]
                conditions = cache[entry] = self._entry_formatters[header](entry)
            if conditions:
                parts += conditions
            else:
                together += entry

        parts += self._together[priority, together]
        if not parts:
            return ""
        parts.sort()
        return ",".join(dict(parts).values()) + " "

    def _format_together(self, priority: int, data: bytes) -> Conditions:
        """Format the priority, and the match entries that depend on each other."""
        match = decode_fields(data, loose=True)
        conditions = tuple(format_conditions(match, self._names))
        if priority == DEFAULT_PRIORITY:
            return conditions
        return ((0, f"priority={priority}"), *conditions)

    def _format_instructions(self, data: bytes) -> str:
        """Format a flow's instructions. Only a plain list of actions uses the cache of single actions."""
        end = len(data)
        if self._version == OF10:
            at = 0
        elif data[:4] == _APPLY_ACTIONS + end.to_bytes(2):
            at = 8
        else:
            return format_actions(decode_instructions(data, self._version), self._names)

        cache = self._actions
        texts = []
        while at < end:
            action_end = at + (data[at + 2] << 8 | data[at + 3])
            texts.append(cache[data[at:action_end]])
            at = action_end
        return ",".join(texts) or "drop"
