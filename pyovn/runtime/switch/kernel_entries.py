"""Keeps the maps of the kernel fast path in step with the switch: shortcuts as entries, and connections as records for the next process."""

from __future__ import annotations

from collections.abc import Callable

from pyovn.runtime.linux import bpf
from pyovn.runtime.switch.ebpf_maps import FLOWS, NUMBER, RECORDS, TCP_STATES, USAGE, items_of
from pyovn.runtime.switch.inherited import Inherited
from pyovn.vswitch.conntrack import record
from pyovn.vswitch.conntrack.entry import UNSHARED, CtEntry, catch_up, connections
from pyovn.vswitch.fastpath import carry
from pyovn.vswitch.fastpath.entries import (
    COUNTERS,
    MAX_PASSES,
    STATES,
    USAGE_WORDS,
    EntryTemplate,
    encode_entry,
    encode_key,
    read_numbers,
)
from pyovn.vswitch.fastpath.numbers import NumberPool
from pyovn.vswitch.fastpath.shortcut import Lane, Shortcut, drop_chains
from pyovn.vswitch.userspace.state import DatapathState


class KernelEntries:
    """The contents of the maps. `locate` encodes a lane for its devices, or returns None if the kernel cannot carry it."""

    def __init__(self, maps: dict[str, bpf.Map], dp: DatapathState, locate: Callable[[Lane], EntryTemplate | None], now: float) -> None:
        self._datapath, self._table, self._tracker, self._locate = dp, dp.shortcuts, dp.conntrack, locate
        self._flows, self._records = maps[FLOWS], maps[RECORDS]
        drop_chains(self._table, lambda chain: True)
        self._table.usage, self._tracker.states = maps[USAGE].memory().cast("Q"), maps[TCP_STATES].memory().cast("I")
        self._table.has_kernel = self._tracker.is_recorded = True
        self._keys: dict[Shortcut, bytes] = {}
        self._installed: set[bytes] = set()
        self.inherited = Inherited(now)
        counters, states = set(), set()
        for key, entry in items_of(self._flows):
            self.inherited.add(key, entry)
            number, passes = read_numbers(entry)
            counters.add(number)
            states.update(passes)
        self._counters, self._numbers = NumberPool(COUNTERS, set(), counters), NumberPool(STATES, self._restore(now), states)
        self._tracker.news += (connection for connection in connections(self._tracker) if not connection.has_record)

    def _restore(self, now: float) -> set[int]:
        """Restore the connections of a previous process; returns their numbers."""
        numbers, useless = set(), []
        for key, stored in items_of(self._records):
            (number,), connection = NUMBER.unpack(key), record.restore(self._tracker, stored, now)
            if connection is None or number >= STATES:
                useless.append(key)
                continue
            connection.number, connection.has_record = number, True
            numbers.add(number)
        self._records.remove_many(useless)
        return numbers

    def follow(self, now: float) -> None:
        """Delete invalid entries and add new ones: before frames are sent, and before a change is reported as done."""
        table = self._table
        if table.void:
            void, table.void = table.void, []
            self._flows.remove_many([self._keys[shortcut] for shortcut in void])
            for shortcut in void:
                carry.collect(self._datapath, shortcut, now)
                self._forget(shortcut)
        if table.fresh:
            fresh, table.fresh = table.fresh, []
            entries: dict[bytes, bytes] = {}
            for shortcut in fresh:
                self._prepare(shortcut, entries)
            done = self._flows.put_many(entries, entries.values())
            if done < len(entries):
                for shortcut in [each for each in fresh if each.number][done:]:
                    self._forget(shortcut)
                    shortcut.is_offered = False

    def _prepare(self, shortcut: Shortcut, entries: dict[bytes, bytes]) -> None:
        """Assign a key and numbers to a shortcut and add its entry, if it can have one."""
        lane = shortcut.lane
        if not shortcut.live:
            return
        template = lane.template = lane.template or self._locate(lane)
        # Shortcuts that differ only in IPv4's "don't fragment" have the same entry.
        if template is None or (key := encode_key(template, shortcut.key)) in self._installed:
            return
        passes = []
        for connection, is_reply in shortcut.passes:
            if connection.progress is None:
                continue
            if not (connection.number or self._number(connection)):
                return
            passes.append(2 * connection.number + is_reply)
        if len(passes) > MAX_PASSES or not (number := self._counters.take()):
            return
        usage, at = self._table.usage, number * USAGE_WORDS
        shortcut.number, shortcut.packets, shortcut.bytes = number, usage[at], usage[at + 1]
        self._keys[shortcut] = key
        self._installed.add(key)
        entries[key] = encode_entry(template, shortcut.key, number, shortcut.segments, passes)

    def _number(self, connection: CtEntry) -> int:
        """Assign a number to a connection; 0 if there is none."""
        number = connection.number = self._numbers.take()
        if connection.progress is not None:
            self._tracker.states[2 * number] = self._tracker.states[2 * number + 1] = connection.progress.bits
        return number

    def _forget(self, shortcut: Shortcut) -> None:
        """The kernel no longer has a shortcut's entry."""
        self._installed.remove(self._keys.pop(shortcut))
        self._counters.give_back(shortcut.number)
        shortcut.number = 0
        for connection, _ in shortcut.passes:
            self._release(connection)

    def _release(self, connection: CtEntry) -> None:
        """Free a connection's number if nothing refers to it."""
        if connection.number and not connection.shortcuts and not connection.has_record:
            catch_up(self._tracker, connection)
            self._numbers.give_back(connection.number)
            connection.number = 0

    def store(self, now: float) -> None:
        """Write the records of established connections while there is room, and delete those of others."""
        self.follow(now)
        news, self._tracker.news = dict.fromkeys(self._tracker.news), []
        wanted, ended = [], []
        for connection in news:
            if record.needs_record(self._tracker, connection) and (connection.number or self._number(connection)):
                wanted.append(connection)
            elif connection.has_record:
                connection.has_record = False
                ended.append(NUMBER.pack(connection.number))
        self._records.remove_many(ended)
        # Existing records go first, because a full map still accepts replacements.
        wanted.sort(key=lambda connection: not connection.has_record)
        done = self._records.put_many([NUMBER.pack(each.number) for each in wanted], [record.encode(each) for each in wanted])
        for connection in wanted[:done]:
            connection.has_record = True
        for connection in news:
            self._release(connection)

    def remove_inherited(self, keys: list[bytes]) -> None:
        """Delete entries that were taken from `inherited`, unless this process has replaced them."""
        self._flows.remove_many([key for key in keys if key not in self._installed])
        if keys and not self.inherited.keys:
            self._counters.disinherit()
            self._numbers.disinherit()
            # Connections may have ended while the previous process's entries forwarded them.
            self._tracker.news += [each for each in connections(self._tracker) if each.progress is not None and each.progress.is_over]

    def leave(self, now: float) -> None:
        """The switch goes on without the maps, which keep their contents."""
        table, tracker = self._table, self._tracker
        table.void, table.fresh = [], []
        for shortcut in self._keys:
            carry.collect(self._datapath, shortcut, now)
            shortcut.number = 0
        self.store(now)
        for connection in connections(tracker):
            connection.number, connection.has_record = 0, False
        table.has_kernel = tracker.is_recorded = False
        table.usage = tracker.states = UNSHARED
        tracker.news.clear()
